// A follower's report must fit the size that its leader accepts, however many partitions one sync has covered.
import { test } from 'tap'
import type { LeaderLink } from '../../../broker/partitions/fetchers/leader-link.ts'
import type { ReplicaSession } from '../../../broker/partitions/fetchers/replica-session.ts'
import { SyncedReports } from '../../../broker/partitions/fetchers/synced-reports.ts'
import { TestClock } from '../../harness/clock.ts'

type Member = Parameters<SyncedReports['note']>[0]

test('the synced ends of 50,000 partitions go into several reports', async t => {
  const clock = new TestClock()
  const atEndOfTurn: (() => void)[] = []
  clock.endOfTurn = work => void atEndOfTurn.push(work)
  const counts: (number | undefined)[] = []
  const leader: Pick<LeaderLink, 'report'> = { report: ({ partitions }) => void counts.push(partitions?.length) }
  const session = { id: 1, isContinued: true } as ReplicaSession
  const reports = new SyncedReports({ nodeId: 2, brokerEpoch: () => 1, clock }, session, leader as LeaderLink)
  for (let index = 0; index < 50_000; index++)
    reports.note({ index, sent: {}, reportedOffset: 0, following: { syncedEndOffset: 1 } } as Member)
  for (const work of atEndOfTurn) work()
  t.strictSame(counts, [20_000, 20_000, 10_000])
})
