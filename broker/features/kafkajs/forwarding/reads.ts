// Reads from the leader for a kafkajs consumer that asks the wrong broker. NOT_LEADER_OR_FOLLOWER would make it drop
// the whole response and join its group again. A follower that is in sync serves the consumer by itself
// (fetch/nearest-replica.ts), so this is needed at a gateway without a replica, after a reassignment and around a restart.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import { fetch } from '../../../../protocol/messages/fetch.ts'
import type { RequestOf, ResponseDraft } from '../../../../protocol/schema.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { type Role, roleOf } from '../../../coordination/while-leader.ts'
import type { ResponseMemory } from '../../../net/memory/responses.ts'
import { CONSUMER } from '../../../partitions/local-replica.ts'
import { recordBytesOf } from '../../../quotas/metered-request.ts'
import type { Client } from '../clients/client.ts'
import { UNREACHED_MS } from '../clients/surroundings.ts'

type Fetch = RequestOf<typeof fetch>
type Fetched = ResponseDraft<typeof fetch>

/** A partition of a Fetch that another broker leads. */
interface Moved extends Role {
  readonly topic: string
  readonly asked: Fetch['topics'][number]['partitions'][number]
  /** The entry of the response, which is overwritten. */
  readonly result: { readonly errorCode?: number | undefined }
}

/** A fetch cannot wait at several brokers at once. So one without records is answered after this time. */
const POLL_MS = 50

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
