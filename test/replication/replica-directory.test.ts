// The log directory in which a broker opens a replica whose files are not in the assigned directory.
import { test } from 'tap'
import { LOST_DIRECTORY } from '../../protocol/constants.ts'
import { planDirectory, type ReplicaFacts } from '../../replication/metadata/replica-directory.ts'

const ALL = ['a', 'b', 'c']
const FACTS: ReplicaFacts = {
  assigned: 'a',
  known: ALL,
  online: ALL,
  hasUnopened: false,
  open: null,
  holders: [],
  hasFuture: false,
  hasOtherLeader: true
}

test('a replica without files is new, and a replica with one copy is opened where the copy is', async t => {
  t.strictSame(planDirectory(FACTS), { kind: 'use', directory: 'a' })
  t.strictSame(planDirectory({ ...FACTS, holders: ['b'] }), { kind: 'use', directory: 'b' })
})

test('a replica is lost if only the partial copy of a move exists, or if two other directories have a copy', async t => {
  const lost = { kind: 'offline', report: LOST_DIRECTORY }
  t.strictSame(planDirectory({ ...FACTS, hasFuture: true }), lost)
  t.strictSame(planDirectory({ ...FACTS, holders: ['b', 'c'] }), lost)
})
