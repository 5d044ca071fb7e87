// The name of a partition, which is also the name of its directory and its key in maps.
import type { TopicPartition } from '../../../protocol/types.ts'

/** The topic of the metadata log (Topic.CLUSTER_METADATA_TOPIC_NAME). This log belongs to the quorum, and the catalog
 *  treats it differently. */

export function partitionName(topicPartition: TopicPartition): string {
  return `${topicPartition.topic}-${topicPartition.partition}`
}
