// Fetching from the nearest replica (KIP-392). A leader sends a consumer to an in-sync follower in the consumer's rack,
// and that follower serves the records below its own high watermark.
import type { BrokerId, Offset } from '../../protocol/types.ts'
import type { Leader } from '../../replication/leader.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { Partition } from '../partitions/partition/partition.ts'

export const NO_REPLICA = -1

export interface RackConsumer {
  readonly rackId: string
  readonly listenerName: string
  readonly fetchOffset: Offset
}

/** The follower from which the consumer should read, or NO_REPLICA if the leader serves the consumer. If the rack has
 *  several followers, the one with the highest log end offset is chosen (RackAwareReplicaSelector.java). */
export function nearestFollower(
  leader: Readonly<Leader>,
  { brokers }: MetadataImage,
  { rackId, listenerName, fetchOffset }: RackConsumer
): BrokerId {
  if (brokers.get(leader.nodeId)?.rack === rackId) return NO_REPLICA
  let nearest = NO_REPLICA
  let nearestEnd = fetchOffset - 1
  for (const [id, { logStartOffset, logEndOffset }] of leader.followers) {
    const broker = brokers.get(id)
    if (broker?.rack !== rackId || !leader.isr.has(id)) continue
    if (logStartOffset > fetchOffset || logEndOffset <= nearestEnd) continue
    if (!broker.endPoints.some(({ name }) => name === listenerName)) continue
    nearest = id
    nearestEnd = logEndOffset
  }
  return nearest
}

/** Whether this broker, as a follower, serves the consumer. The broker sends the consumer back to the leader in two
 *  cases. First, if this replica is out of sync, because the consumer would fall behind too. Second, if the fetch
 *  offset is outside this log: the leader may have that offset, and OFFSET_OUT_OF_RANGE could make the consumer reset
 *  its position. */
export function isServedByFollower(
  nodeId: BrokerId,
  partition: Partition,
  image: MetadataImage,
  fetchOffset: Offset
): boolean {
  if (!partition.isFollower) return false
  if (fetchOffset < partition.logStartOffset || fetchOffset > partition.logEndOffset) return false
  return image.partition(partition.topicId, partition.topicPartition.partition)?.isr.includes(nodeId) === true
}
