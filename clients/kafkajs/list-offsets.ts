// Asks the leaders of partitions for offsets.

import { ErrorCode } from '../../protocol/errors.ts'
import { groupedBy } from '../../protocol/grouped.ts'
import { listOffsets as api } from '../../protocol/messages/list-offsets.ts'
import type { RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import type { TopicPartition } from '../../protocol/types.ts'
import { withBigint } from '../cluster/bigints.ts'
import { type ByKey, byName, flattenNamed, keyOf } from '../cluster/by-topic.ts'
import { decisiveCode, mayPass, ResponseError } from '../cluster/errors.ts'
import type { Cluster } from './cluster.ts'
import { kafkajsErrorOf } from './errors.ts'

export type Fields = Pick<RequestDraft<typeof api>, 'isolationLevel' | 'timeRange'>
export type Listed = Pick<ResponseOf<typeof api>['topics'][number]['partitions'][number], 'offset' | 'timeRanges'>

const LIST_OFFSETS = withBigint(api, 'timestamp')

/** One attempt. The result omits the partitions whose leaders could not respond. `timestamp` may be LATEST or EARLIEST. */
export async function listOffsets(
  cluster: Cluster,
  places: TopicPartition[],
  timestamp: number,
  isolationLevel: number
): Promise<ByKey<number>> {
  const results = await askLeaders(cluster, places, timestamp, { isolationLevel })
  return new Map(Array.from(results, ([key, { offset }]) => [key, offset]))
}

/** Like `listOffsets`, with whole results. */
export async function askLeaders(
  cluster: Cluster,
  places: TopicPartition[],
  timestamp: number,
  fields: Fields
): Promise<ByKey<Listed>> {
  const offsets = new Map<string, Listed>()
  // Tagged fields need version 6.
  const upTo = fields.timeRange ? 6 : 5
  const byLeader = groupedBy(places, each => cluster.leaderOf(each) ?? -1)
  const queryOf = (place: TopicPartition) => ({
    partitionIndex: place.partition,
    currentLeaderEpoch: cluster.topics.partition(place)?.leaderEpoch,
    timestamp: BigInt(Math.trunc(timestamp))
  })
  const requests = Array.from(byLeader, async ([nodeId, led]) => {
    const topics = byName(led, queryOf)
    try {
      const request = { replicaId: -1, ...fields, topics }
      const response = await cluster.send(nodeId, LIST_OFFSETS, request, { upTo, partitions: led })
      const results = flattenNamed(response.topics)
      for (const each of results) if (each.errorCode === ErrorCode.NONE) offsets.set(keyOf(each), each)
      const code = decisiveCode(results.map(each => each.errorCode))
      if (code !== ErrorCode.NONE) throw new ResponseError(code, `broker ${nodeId}`)
    } catch (error) {
      if (!mayPass(error)) throw kafkajsErrorOf(error)
      cluster.expireMetadata()
    }
  })
  await Promise.all(requests)
  return offsets
}
