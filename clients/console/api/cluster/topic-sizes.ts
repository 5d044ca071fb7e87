// The size of each topic and partition on the disks of all brokers, and in the object store.

import { ignoreFailure } from '../../../../protocol/failure.ts'
import { describeLogDirs } from '../../../../protocol/messages/describe-log-dirs.ts'
import type { ResponseOf } from '../../../../protocol/schema.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import { flattenNamed } from '../../../cluster/by-topic.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import { keyOf } from '../../../operations/requests/topics.ts'
import { OF_ONE_BROKER } from './one-broker.ts'

export interface Sizes {
  /** Bytes of all replicas. */
  readonly topics: ReadonlyMap<string, number>
  /** Bytes in the object store, for tiered topics. */
  readonly store: ReadonlyMap<string, number>
  /** Bytes by partition and broker. */
  readonly replicas: ReadonlyMap<string, ReadonlyMap<BrokerId, number>>
}

export async function topicSizes(remote: Remote): Promise<Sizes> {
  const { brokers } = await remote.metadata([])
  const topics = new Map<string, number>()
  const replicas = new Map<string, Map<BrokerId, number>>()
  const store = new Map<string, number>()
  const countedInStore = new Set<string>()
  await Promise.all(
    brokers.map(async ({ nodeId }) => {
      for (const { topic: name, partition, partitionSize, tiers } of flattenNamed(
        await replicasOn(remote, nodeId, null)
      )) {
        topics.set(name, (topics.get(name) ?? 0) + partitionSize)
        const key = keyOf({ topic: name, partition })
        replicas.set(key, (replicas.get(key) ?? new Map<BrokerId, number>()).set(nodeId, partitionSize))
        // All replicas of a partition report the same remote log.
        if (tiers[0] === undefined || countedInStore.has(key)) continue
        countedInStore.add(key)
        store.set(name, (store.get(name) ?? 0) + tiers[0].remoteBytes)
      }
    })
  )
  return { topics, store, replicas }
}

export function storeSizeOf(sizes: Sizes | null | undefined, topic: string): { storeBytes?: number } {
  const storeBytes = sizes?.store.get(topic)
  return storeBytes === undefined ? {} : { storeBytes }
}

export function totalBytes({ bytes, storeBytes = 0 }: { bytes: number | null; storeBytes?: number }): number {
  return (bytes ?? 0) + storeBytes
}

/** Returns the replicas on a broker's disks. The list is empty if the broker does not respond. */
export async function replicasOn(
  remote: Remote,
  broker: BrokerId,
  topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[] | null
): Promise<ResponseOf<typeof describeLogDirs>['results'][number]['topics']> {
  const request = { topics, includeOldestSegments: topics !== null, includeTiers: true }
  const response = await remote.to(broker, describeLogDirs, request, OF_ONE_BROKER).catch(ignoreFailure)
  return (response?.results ?? [])
    .flatMap(each => each.topics)
    .map(topic => ({ ...topic, partitions: topic.partitions.filter(each => !each.isFutureKey) }))
}
