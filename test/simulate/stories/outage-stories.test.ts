// Runs the scenarios of outage-stories.ts with the program as it is, and with planted bugs.
import { type Test, test } from 'tap'
import { longOnly } from '../../form.ts'
import { one, type Plant } from '../plants/planted.ts'
import * as stories from './outage-stories.ts'
import { storiesWithBug } from './stories-with-bug.ts'

const withBug = (t: Test, changes: Plant['changes']) => storiesWithBug<typeof stories>(t, 'outage-stories', changes)
const NOTHING_LOST = { nextOffset: 5, areReplicasEqual: true, quarantinedBy: [] }
const ONLY_COPY_IS_LATE = { minIsr: 2, isSecondBehind: true, thirdDelayMs: 40_000 }

test('a node on an old snapshot does not truncate replicas that return in time', async t => {
  const outages: stories.Outage[] = [
    { minIsr: 2, thirdDelayMs: 0 },
    { minIsr: 1, thirdDelayMs: 30_000 },
    { minIsr: 2, thirdDelayMs: 30_000, secondRecoveryMs: 25_000 },
    { minIsr: 1, thirdDelayMs: 0, shutdownOrder: [3, 2, 1] },
    { minIsr: 2, thirdDelayMs: 1000, isSecondBehind: true },
    { minIsr: 2, thirdDelayMs: 6000, isSecondBehind: true }
  ]
  for (const outage of outages)
    t.strictSame(await stories.returnOnOldSnapshot(outage), NOTHING_LOST, JSON.stringify(outage))
})

test('a replica that returns too late quarantines its acknowledged records, and then agrees with the others', async t => {
  t.strictSame(await stories.returnOnOldSnapshot(ONLY_COPY_IS_LATE), {
    nextOffset: 2,
    areReplicasEqual: true,
    quarantinedBy: [3]
  })
})

test('a late node reports a possible loss only if its records can have been acknowledged', async t => {
  t.strictSame(await stories.lateLeader(false), { possibleLoss: 0, uncommitted: 1 })
  t.strictSame(await stories.lateLeader(true), { possibleLoss: 1, uncommitted: 0 })
})

test('after a power failure, a partition gets a leader whichever broker stays away', async t => {
  for (const missing of [1, 2, 3]) t.equal(await stories.powerFailure({ nodes: 3, missing }), 1)
  for (const missing of [5, 6, 7]) t.equal(await stories.powerFailure({ nodes: 7, missing }), 1)
})

test('the scenarios find planted bugs', longOnly, async t => {
  const hasty = await withBug(
    t,
    one('replication/controller/elections/log-comparison.ts', 'missing.length === 0', 'usable.length > 0')
  )
  t.equal((await hasty.returnOnOldSnapshot({ ...ONLY_COPY_IS_LATE, thirdDelayMs: 6000 })).nextOffset, 2)
  const certain = await withBug(t, one('replication/controller/elections/leaderless.ts', '!choice.isInDoubt && ', ''))
  t.strictSame((await certain.returnOnOldSnapshot(ONLY_COPY_IS_LATE)).quarantinedBy, [])
  const inTurn = await withBug(
    t,
    one('replication/controller/elections/isr-departure.ts', '? others : []', '? others : others')
  )
  t.equal(await inTurn.powerFailure({ nodes: 3, missing: 3 }), null)
})
