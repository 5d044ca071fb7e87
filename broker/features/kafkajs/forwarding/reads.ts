// Reads from the leader for a kafkajs consumer that asks the wrong broker. NOT_LEADER_OR_FOLLOWER would make it drop
// the whole response and join its group again. A follower that is in sync serves the consumer by itself
// (fetch/nearest-replica.ts), so this is needed after a reassignment and around a restart.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import { fetch } from '../../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import type { RequestOf, ResponseDraft, ResponseOf } from '../../../../protocol/schema.ts'
import type { TopicPartition } from '../../../../protocol/types.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { type Role, roleOf } from '../../../coordination/while-leader.ts'
import type { ResponseMemory } from '../../../net/memory/responses.ts'
import { CONSUMER } from '../../../partitions/local-replica.ts'
import { recordBytesOf } from '../../../quotas/metered-request.ts'
import type { Client } from '../clients/client.ts'
import { RETRY_MS } from '../clients/surroundings.ts'

type Fetch = RequestOf<typeof fetch>
type Fetched = ResponseDraft<typeof fetch>
type Listed = ResponseOf<typeof listOffsets>['topics'][number]['partitions'][number]

/** A partition of a Fetch that another broker leads. */
interface Moved extends Role {
  readonly topic: string
  readonly asked: Fetch['topics'][number]['partitions'][number]
  /** The entry of the response, which is overwritten. */
  readonly result: { readonly errorCode?: number | undefined }
}

/** A fetch cannot wait at several brokers at once. So one without records is answered after this time. */
const POLL_MS = 50
/** For how long a leader that cannot be reached is hidden from the consumer. */
const UNREACHED_MS = 2000
/** The second code is that of a new leader whose high watermark is still behind (KIP-207). */
const MOVING: readonly unknown[] = [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.LEADER_NOT_AVAILABLE]

const hasMoved = ({ errorCode }: Moved['result']): boolean => errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER

/** Fills in the partitions that this broker has refused. */
export function completeFetch(
  client: Client,
  request: Fetch,
  response: Fetched,
  memory: ResponseMemory
): Fetched | Promise<Fetched> {
  if (!response.responses?.some(each => each.partitions?.some(hasMoved))) {
    client.unreadSinceMs = null
    return response
  }
  const moved = movedIn(client, request, response)
  if (!moved.every(each => client.canForwardTo(each.leader))) return response
  return fetchMoved(client, request, response, moved, memory)
}

function movedIn({ broker }: Client, request: Fetch, { responses = [] }: Fetched): Moved[] {
  const all = new Map(
    request.topics.flatMap(({ topic, partitions }) => partitions.map(each => [`${each.partition} ${topic}`, each]))
  )
  return responses.flatMap(({ topic = '', partitions = [] }) =>
    partitions.filter(hasMoved).flatMap(result => {
      const asked = all.get(`${result.partitionIndex} ${topic}`)
      return asked ? { ...roleOf(broker, topic, asked.partition), topic, asked, result } : []
    })
  )
}

async function fetchMoved(
  client: Client,
  request: Fetch,
  response: Fetched,
  moved: readonly Moved[],
  memory: ResponseMemory
): Promise<Fetched> {
  const { clock, nodeId } = client.broker
  const startMs = clock.monotonicMs()
  const elsewhere = moved.filter(each => each.leader !== nodeId)
  const byLeader = [...groupedBy(elsewhere, each => String(each.leader)).values()]
  const maxBytes = Math.ceil(Math.max(1, request.maxBytes - recordBytesOf(response)) / byLeader.length)
  await Promise.all(byLeader.map(each => fetchFromLeader(client, { ...request, maxBytes }, each, memory)))
  const unread = moved.filter(each => hasMoved(each.result))
  client.unreadSinceMs = unread.length === 0 ? null : (client.unreadSinceMs ?? startMs)
  if (clock.monotonicMs() - (client.unreadSinceMs ?? Number.POSITIVE_INFINITY) >= UNREACHED_MS) return response
  for (const { result, asked } of unread) {
    const { fetchOffset } = asked
    Object.assign(result, { errorCode: ErrorCode.NONE, highWatermark: fetchOffset, lastStableOffset: fetchOffset })
  }
  if (recordBytesOf(response) === 0) await pause(clock, Math.min(POLL_MS, request.maxWaitMs))
  return response
}

async function fetchFromLeader(
  client: Client,
  { isolationLevel, maxBytes: wanted }: Fetch,
  moved: readonly [Moved, ...Moved[]],
  memory: ResponseMemory
): Promise<void> {
  const maxBytes = memory.ask(wanted, true)
  const byTopic = groupedBy(moved, each => each.topic)
  const topics = [...byTopic].map(([topic, all]) => ({ topic, partitions: all.map(each => each.asked) }))
  const request = { replicaId: CONSUMER, maxWaitMs: 0, maxBytes, isolationLevel, sessionEpoch: -1, topics }
  const fetched = await client.ask({ ...moved[0], partitions: moved.flatMap(each => each.partitions) }, fetch, request)
  memory.settle(maxBytes, recordBytesOf(fetched ?? {}))
  for (const { topic, partitions } of fetched?.responses ?? []) {
    const results = new Map(partitions.map(each => [each.partitionIndex, each]))
    for (const { asked, result } of byTopic.get(topic) ?? []) Object.assign(result, results.get(asked.partition))
  }
}

/** Fills in the partitions of a ListOffsets whose leader has moved. */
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
export async function offsetAtLeader(
  client: Client,
  { topic, partition }: TopicPartition,
  timestamp: number,
  isolationLevel: number
): Promise<Listed | null> {
  const { clock } = client.broker
  const untilMs = clock.monotonicMs() + UNREACHED_MS
  const topics = [{ name: topic, partitions: [{ partitionIndex: partition, timestamp }] }]
  while (clock.monotonicMs() < untilMs) {
    const role = roleOf(client.broker, topic, partition)
    if (!client.canReach(role.leader)) break
    const response = await client.ask(role, listOffsets, { replicaId: CONSUMER, isolationLevel, topics })
    const listed = response?.topics[0]?.partitions[0]
    if (listed && !MOVING.includes(listed.errorCode)) return listed
    await pause(clock, RETRY_MS)
  }
  return null
}
