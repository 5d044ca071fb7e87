// Tells a partition what its follower has synced. A fetch offset says so, and in a continued session also SyncedEnds.
import type { syncedEnds } from '../../protocol/cluster/synced-ends.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import type { BrokerId } from '../../protocol/types.ts'
import type { Partition } from '../partitions/partition/partition.ts'
import type { Partitions } from '../partitions/partitions.ts'
import type { FetchSessions, FetchTarget } from './sessions.ts'

export function noteFollower(partition: Partition, target: FetchTarget, by: BrokerId, brokerEpoch: number): void {
  const { fetchOffset, logStartOffset, partitionMaxBytes, window } = target
  partition.followerFetched({
    by,
    from: window?.syncedEndOffset ?? fetchOffset,
    sentEndOffset: fetchOffset,
    logStartOffset,
    brokerEpoch,
    // A follower with a full disk asks for 0 bytes (broker/partitions/fetchers/replica-fetcher.ts).
    takesRecords: partitionMaxBytes > 0
  })
}

/** A report counts only for records that this leader has sent in this session and in this leader epoch. The follower's
 *  log is known to agree with the leader's up to these. */
export function takeSyncedEnds(
  request: RequestOf<typeof syncedEnds>,
  connectionId: number,
  { fetchSessions, partitions }: { readonly fetchSessions: FetchSessions; readonly partitions: Partitions }
): void {
  for (const { topicId, partition: index, leaderEpoch, syncedEndOffset } of request.partitions) {
    const target = fetchSessions.continuedTarget(request.sessionId, connectionId, topicId, index)
    const partition = partitions.get(topicId, index)
    if (!target?.window || target.currentLeaderEpoch !== leaderEpoch) continue
    if (partition?.leadership?.leaderEpoch !== leaderEpoch) continue
    const wasFull = target.window.isFull
    if (!target.window.synced(syncedEndOffset)) continue
    noteFollower(partition, target, request.replicaId, request.replicaEpoch)
    if (wasFull) partition.followers.wake()
  }
}
