// The number of records and the cleanup policy of the topics in a list. Nothing is retried, so that the list appears
// while a broker is down.

import { ErrorCode } from '../../../../protocol/errors.ts'
import { ignoreFailure } from '../../../../protocol/failure.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import { describeConfigs } from '../../../../protocol/messages/describe-configs.ts'
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import type { BrokerId, Offset, TopicPartition } from '../../../../protocol/types.ts'
import { flattenNamed } from '../../../cluster/by-topic.ts'
import { RESOURCE_TYPES } from '../../../operations/requests/configs.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import { allPartitions, askInParts, END, keyOf, START, type TopicInfo } from '../../../operations/requests/topics.ts'
import type { TopicRow } from '../../contract/contract.ts'
import { OF_ONE_BROKER } from './one-broker.ts'

export type Contents = Pick<TopicRow, 'records' | 'isCompacted'>

/** The records of further partitions are not counted, because the list is loaded every few seconds. */
const PARTITIONS_MAX = 5000

/** Returns one entry for each topic, in their order. */
export async function contentsOf(remote: Remote, topics: readonly TopicInfo[]): Promise<readonly Contents[]> {
  const led = allPartitions(topics)
    .filter(each => each.leader >= 0)
    .slice(0, PARTITIONS_MAX)
  const offsetsAt = async (timestamp: number): Promise<ReadonlyMap<string, Offset>> => {
    const asked = [...groupedBy(led, each => each.leader)].map(([id, list]) => offsetsOn(remote, id, list, timestamp))
    return new Map((await Promise.all(asked)).flat())
  }
  const [starts, ends, policies] = await Promise.all([offsetsAt(START), offsetsAt(END), policiesOf(remote, topics)])
  return topics.map(({ name: topic, partitions }) => {
    const keys = partitions.map(({ partition }) => keyOf({ topic, partition }))
    const records = keys.reduce((sum, key) => sum + (ends.get(key) ?? Number.NaN) - (starts.get(key) ?? Number.NaN), 0)
    return {
      records: Number.isNaN(records) ? null : Math.max(0, records),
      isCompacted: policies.get(topic)?.includes('compact') ?? null
    }
  })
}

async function offsetsOn(
  remote: Remote,
  leader: BrokerId,
  partitions: readonly TopicPartition[],
  timestamp: number
): Promise<(readonly [key: string, Offset])[]> {
  const queries = partitions.map(each => ({ ...each, timestamp }))
  const found = await askInParts(queries, async topics => {
    const response = await remote.to(leader, listOffsets, { replicaId: -1, topics }, OF_ONE_BROKER)
    return flattenNamed(response.topics)
      .filter(each => each.errorCode === ErrorCode.NONE)
      .map(each => [keyOf(each), each.offset] as const)
  }).catch(ignoreFailure)
  return found ?? []
}

/** Leaves out the topics whose settings the caller may not read. */
async function policiesOf(remote: Remote, topics: readonly TopicInfo[]): Promise<ReadonlyMap<string, string | null>> {
  const resources = topics.map(({ name }) => ({
    resourceType: RESOURCE_TYPES.topic,
    resourceName: name,
    configurationKeys: ['cleanup.policy']
  }))
  const response = await remote.any(describeConfigs, { resources }, OF_ONE_BROKER).catch(ignoreFailure)
  return new Map(response?.results.map(each => [each.resourceName, each.configs[0]?.value ?? null]))
}
