// Bugs in snapshots, their history and restores. Like the bugs in planted.ts, they are injected into a copy of the sources.
import type { Disaster } from '../../../clients/simulate/world/fault-kinds.ts'
import { one, type Plant } from './planted.ts'

const TAKER = 'broker/features/backup/snapshots/snapshot-taker.ts'
const HISTORY = 'broker/features/backup/history/history.ts'
const OWNERSHIP = 'broker/features/tiering/access/ownership.ts'

const BUGS: readonly (Plant & { readonly disasters?: readonly Disaster[] })[] = [
  {
    name: 'backup: commits are not held back',
    expected: ['cut-consistent'],
    changes: one('broker/transactions/shard.ts', 'hold?.isHolding', 'false')
  },
  {
    name: 'backup: a snapshot does not wait for the markers of earlier commits',
    expected: ['cut-consistent'],
    changes: one('broker/transactions/shard.ts', "?.state === 'PrepareCommit'", ' === null'),
    kinds: ['slow-disk']
  },
  {
    name: 'backup: the offsets are read after the ends',
    expected: ['cut-consistent'],
    changes: [
      ...one(TAKER, "await askAll({ kind: 'offsets' })", ''),
      ...one(TAKER, 'const released =', "await askAll({ kind: 'offsets' }); const released =")
    ]
  },
  {
    name: 'backup: the leader epochs are not checked',
    expected: ['cut-consistent', 'cut-complete'],
    changes: one(TAKER, "return 'has a new leader'", 'return null')
  },
  {
    name: 'backup: the history sweeps by the current entry',
    expected: ['cut-restorable'],
    changes: [
      ...one(HISTORY, 'import { folderOf,', 'import { entryOf, folderOf,'),
      ...one(HISTORY, 'savedEntry(saved, kind)', 'entryOf(metadata.image, kind, saved)')
    ]
  },
  {
    name: 'backup: the history keeps only two snapshots',
    expected: ['history-kept'],
    changes: one(HISTORY, 'each.takenMs > limitMs', 'false')
  },
  {
    name: 'backup: the marks of progress are not checked',
    expected: ['one-writer'],
    changes: one('broker/features/tiering/access/progress.ts', 'age >= TOKENS_KEPT', 'true'),
    disasters: ['old-disks']
  },
  {
    name: 'backup: the leaders of a restored cluster delete before its first snapshot',
    expected: ['cut-restorable'],
    changes: one(OWNERSHIP, 'await this.#beginHistory()', ''),
    disasters: ['restore-earlier']
  },
  {
    name: 'backup: a restore commits the open transactions',
    expected: ['cut-restorable'],
    changes: one('storage/remote/tail-segment.ts', '...producer, commits', '...producer, commits: true'),
    disasters: ['restore']
  },
  {
    name: 'backup: a lost partition does not get the tail of the snapshot',
    expected: ['cut-complete'],
    changes: one('broker/features/backup/restore/lost-partitions.ts', 'saved?.kind !== kind', 'true'),
    disasters: ['lost-partition']
  }
]

/** Most need no faults, which only make snapshots rarer. */
export const BACKUP_PLANTS: readonly Plant[] = BUGS.map(({ disasters, ...each }) => ({
  kinds: [],
  ...each,
  layout: { hasDisasters: true, ...(disasters && { disasters }) }
}))
