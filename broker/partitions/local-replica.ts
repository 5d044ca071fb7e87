// Finds this broker's own replica of a partition, even if another broker is the leader. This serves tools that compare
// or examine replicas (kafka-replica-verification, kafka-transactions describe-producers). On a follower, only records
// below the high watermark are final.
import { ErrorCode } from '../../protocol/errors.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { Located, Partitions } from './partitions.ts'

/** The replica id of an ordinary consumer. Followers send their broker ids. */
export const CONSUMER = -1
/** The replica id of a consumer that reads from a specific replica (FetchRequest.java, ListOffsetsRequest.java). */
export const DEBUGGING_CONSUMER = -2

/** Returns `located`, or this broker's replica if another broker leads the partition (Partition.scala, getLocalLog). */
export function localReplica(
  located: Located,
  index: number,
  { metadata, partitions }: { readonly metadata: MetadataCache; readonly partitions: Partitions }
): Located {
  if (located.errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER) return located
  const topic = metadata.image.topicsByName.get(located.topic)
  const partition = topic && partitions.get(topic.topicId, index)
  if (partition === undefined) return located
  return { ...located, errorCode: ErrorCode.NONE, partition, leaderEpoch: partition.leaderEpoch }
}
