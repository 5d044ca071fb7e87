// Lists offsets and deletes records at the leaders, for a kafkajs client that has asked its gateway.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { deleteRecords } from '../../../../protocol/messages/delete-records.ts'
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import type { RequestOf, ResponseDraft, ResponseOf } from '../../../../protocol/schema.ts'
import type { TopicPartition } from '../../../../protocol/types.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { type Role, roleOf } from '../../../coordination/while-leader.ts'
import { CONSUMER } from '../../../partitions/local-replica.ts'
import { type Client, RESPONSE_MS } from '../clients/client.ts'
import { RETRY_MS, UNREACHED_MS } from '../clients/surroundings.ts'

type Listed = ResponseOf<typeof listOffsets>['topics'][number]['partitions'][number]

/** The second code is that of a new leader whose high watermark is still behind (KIP-207). */
const MOVING: readonly unknown[] = [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.LEADER_NOT_AVAILABLE]

/** Fills in the partitions of a ListOffsets that another broker leads. */
export async function completeListOffsets(
  client: Client,
  request: RequestOf<typeof listOffsets>,
  response: ResponseDraft<typeof listOffsets>
): Promise<void> {
  const lookups = (response.topics ?? []).flatMap(({ name: topic = '', partitions = [] }) => {
    const moved = partitions.filter(each => MOVING.includes(each.errorCode))
    const asked = moved.length === 0 ? [] : (request.topics.find(each => each.name === topic)?.partitions ?? [])
    const timestamps = new Map(asked.map(each => [each.partitionIndex, each.timestamp]))
    return moved.map(async result => {
      const partition = result.partitionIndex ?? 0
      const timestamp = timestamps.get(partition)
      if (timestamp === undefined) return
      Object.assign(result, await offsetAtLeader(client, { topic, partition }, timestamp, request.isolationLevel))
    })
  })
  await Promise.all(lookups)
}

/** Resolves with null if no leader answers in time. */
export function offsetAtLeader(
  client: Client,
  { topic, partition }: TopicPartition,
  timestamp: number,
  isolationLevel: number
): Promise<Listed | null> {
  const topics = [{ name: topic, partitions: [{ partitionIndex: partition, timestamp }] }]
  return askLeader(client, { topic, partition }, async role => {
    const response = await client.ask(role, listOffsets, { replicaId: CONSUMER, isolationLevel, topics })
    return response?.topics[0]?.partitions[0]
  })
}

/** Fills in the partitions of a DeleteRecords that another broker leads. */
export async function completeDeleteRecords(
  client: Client,
  { topics: asked, timeoutMs }: RequestOf<typeof deleteRecords>,
  response: ResponseDraft<typeof deleteRecords>
): Promise<void> {
  const deletions = (response.topics ?? []).flatMap(({ name = '', partitions: results = [] }) => {
    const wanted = asked.filter(each => each.name === name).flatMap(each => each.partitions)
    const moved = results.filter(each => MOVING.includes(each.errorCode))
    return moved.map(async result => {
      const partition = result.partitionIndex ?? 0
      const topics = [{ name, partitions: wanted.filter(each => each.partitionIndex === partition) }]
      const options = { timeoutMs: Math.max(0, timeoutMs) + RESPONSE_MS }
      const deleted = await askLeader(client, { topic: name, partition }, async role => {
        const answer = await client.ask(role, deleteRecords, { topics, timeoutMs }, options)
        return answer?.topics[0]?.partitions[0]
      })
      Object.assign(result, deleted)
    })
  })
  await Promise.all(deletions)
}

async function askLeader<Result extends { readonly errorCode: number }>(
  client: Client,
  { topic, partition }: TopicPartition,
  ask: (role: Role) => Promise<Result | undefined>
): Promise<Result | null> {
  const { clock } = client.broker
  const untilMs = clock.monotonicMs() + UNREACHED_MS
  while (clock.monotonicMs() < untilMs) {
    const role = roleOf(client.broker, topic, partition)
    if (!client.canReach(role.leader)) break
    const result = await ask(role)
    if (result && !MOVING.includes(result.errorCode)) return result
    await pause(clock, RETRY_MS)
  }
  return null
}
