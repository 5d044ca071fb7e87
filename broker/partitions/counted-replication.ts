// Counts replication traffic and changes of in-sync sets for /metrics. Received bytes are counted when this broker is
// the follower. A change is counted when this broker is the leader and the controller has accepted the change.
import { ErrorCode } from '../../protocol/errors.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { Measures } from '../runtime/measures.ts'
import type { ReplicationOptions } from './fetchers/replica-fetchers.ts'
import type { IsrUpdatesOptions } from './partition/isr-updates.ts'

type AlterPartition = IsrUpdatesOptions['alterPartition']

export function countedReplication(
  measures: Measures,
  metadata: MetadataCache,
  replication: ReplicationOptions
): ReplicationOptions {
  metadata.onChange((_, { deletedTopics }) => {
    for (const { name } of deletedTopics.values()) measures.topicDeleted(name)
  })
  return {
    ...replication,
    onFetched: bytes => {
      measures.replicationBytesIn += bytes
    },
    alterPartition: countedChanges(measures, metadata, replication.alterPartition)
  }
}

function countedChanges(measures: Measures, metadata: MetadataCache, alterPartition: AlterPartition): AlterPartition {
  return async request => {
    // Read the sizes of the old in-sync sets now, because the metadata may change before the response arrives.
    const before = new Map<string, number>()
    for (const { topicId = '', partitions = [] } of request.topics ?? []) {
      for (const { partitionIndex = 0 } of partitions) {
        const size = metadata.image.partition(topicId, partitionIndex)?.isr.length
        if (size !== undefined) before.set(`${topicId}:${partitionIndex}`, size)
      }
    }
    const response = await alterPartition(request)
    for (const { topicId, partitions } of response.topics) {
      for (const { partitionIndex, errorCode, isr } of partitions) {
        const size = before.get(`${topicId}:${partitionIndex}`)
        if (errorCode !== ErrorCode.NONE || size === undefined) continue
        if (isr.length < size) measures.isrShrinks++
        if (isr.length > size) measures.isrExpands++
      }
    }
    return response
  }
}
