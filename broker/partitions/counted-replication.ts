// Counts replication traffic and changes of in-sync sets for /metrics. Received bytes are counted when this broker is
// the follower. A change is counted when this broker is the leader and the controller has accepted the change.
import { ErrorCode } from '../../protocol/errors.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import type { Api, ResponseOf } from '../../protocol/schema.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { Measures } from '../runtime/measures.ts'
import type { ReplicaLink } from './fetchers/leader-link.ts'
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
    openLink: brokerId => countedLink(measures, replication.openLink(brokerId)),
    alterPartition: countedChanges(measures, metadata, replication.alterPartition)
  }
}

function countedLink(measures: Measures, link: ReplicaLink): ReplicaLink {
  return {
    async send(api, version, request, timeoutMs, holds) {
      const response = await link.send(api, version, request, timeoutMs, holds)
      if (isFetched(api, response)) measures.replicationBytesIn += recordBytes(response)
      return response
    },
    close: () => link.close()
  }
}

function isFetched(api: Api, response: object): response is ResponseOf<typeof fetch> {
  return api.key === fetch.key && 'responses' in response
}

function recordBytes({ responses }: ResponseOf<typeof fetch>): number {
  let bytes = 0
  for (const { partitions } of responses) for (const { records } of partitions) bytes += records?.length ?? 0
  return bytes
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
