// What an isolated broker (health/isolation.ts) does in place of the usual handlers, to send its clients to the other
// brokers. It ends their connections, because after an error code they might ask this broker for its stale metadata.
// In case it is the others that have failed, it still serves stored records, descriptions, and partitions of its own.
import { ErrorCode } from '../../protocol/errors.ts'
import { consumerGroupHeartbeat } from '../../protocol/messages/consumer-group-heartbeat.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { heartbeat } from '../../protocol/messages/heartbeat.ts'
import { joinGroup } from '../../protocol/messages/join-group.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { offsetCommit } from '../../protocol/messages/offset-commit.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { shareFetch } from '../../protocol/messages/share-fetch.ts'
import { shareGroupHeartbeat } from '../../protocol/messages/share-group-heartbeat.ts'
import { streamsGroupHeartbeat } from '../../protocol/messages/streams-group-heartbeat.ts'
import type { Api, RequestOf, ResponseDraft } from '../../protocol/schema.ts'
import type { Uuid } from '../../protocol/types.ts'
import type { Answer, Handle } from '../features/kafkajs/clients/surroundings.ts'
import type { Connection } from '../net/connection.ts'
import { CONSUMER } from '../partitions/local-replica.ts'
import { recordBytesOf } from '../quotas/metered-request.ts'
import { andThen } from '../runtime/later.ts'
import type { Handler } from './base/handler.ts'
import type { Services } from './base/services.ts'
import { uncommitted } from './groups/offsets.ts'
import { replicaOf } from './records/fetch.ts'

interface Call<A extends Api> {
  readonly connection: Connection
  readonly services: Services
  readonly handle: Handle<A>
}

type Run<A extends Api> = (request: RequestOf<A>, call: Call<A>) => Answer<A>

const rule = <A extends Api>(api: A, run: NoInfer<Run<A>>) => [api.key, run as unknown as Run<Api>] as const

const onProduce = rule(produce, (request, { connection, services, handle }) =>
  isReplicated(request, services) ? end(connection) : handle(request)
)

const onFetch = rule(fetch, (request, { connection, services, handle }) => {
  const named = request.topics.flatMap(({ topic, topicId, partitions }) =>
    partitions.map(({ partition }) => ({ topic, topicId, partition }))
  )
  const all = [...named, ...services.fetchSessions.targetsOf(request.sessionId)]
  const mayHaveMoved = all.some(each => hasOtherReplica(services, each.topic ?? '', each.topicId, each.partition))
  if (replicaOf(request) !== CONSUMER || !mayHaveMoved) return handle(request)
  // A response without records would tell of a stale end of the log, or make a consumer beyond it reset its position.
  return andThen(handle({ ...request, maxWaitMs: 0 }), response =>
    recordBytesOf(response) > 0 ? response : end(connection)
  )
})

const onMetadata = rule(metadata, (request, { handle }) =>
  andThen(handle(request), (response): ResponseDraft<typeof metadata> => ({ ...response, isIsolated: true }))
)

/** Nobody could store the acknowledgements of the records. */
const onShareFetch = rule(shareFetch, (_, { connection }) => end(connection))

/** kafkajs would connect to the same coordinator again. Transactions need no rule, because their requests time out
 *  with an error after which clients look for the coordinator. */
const OF_MEMBERS = [joinGroup, heartbeat, consumerGroupHeartbeat, shareGroupHeartbeat, streamsGroupHeartbeat].map(api =>
  rule(api, () => ({ errorCode: ErrorCode.NOT_COORDINATOR }))
)

const onOffsetCommit = rule(offsetCommit, ({ topics }) => ({
  topics: topics.map(each => uncommitted(each, ErrorCode.NOT_COORDINATOR))
}))

const RULES = new Map([onProduce, onFetch, onMetadata, onShareFetch, onOffsetCommit, ...OF_MEMBERS])

export function whileIsolated(usual: Handler, connection: Connection): Handler {
  const run = RULES.get(usual.api.key)
  if (run === undefined) return usual
  return {
    ...usual,
    handle: (request, context, services) => {
      const handle: Handle<Api> = changed => usual.handle(changed, context, services) as Answer<Api>
      return run(request, { connection, services, handle }) as ReturnType<Handler['handle']>
    }
  }
}

/** Called when the isolation has begun. Requests that already wait for followers would wait for their time limit. */
export function sendProducersAway(connections: Iterable<Connection>): void {
  for (const each of connections) if (each.hasReplicatedWrites) each.endResponses()
}

/** Returns a response that is never sent. */
function end(connection: Connection): Record<string, never> {
  connection.endResponses()
  return {}
}

/** True if another broker could take over one of the request's partitions. */
export function isReplicated({ topicData }: RequestOf<typeof produce>, services: Services): boolean {
  return topicData.some(({ name, topicId, partitionData }) =>
    partitionData.some(each => hasOtherReplica(services, name, topicId, each.index))
  )
}

/** A request has either the name or the id of a topic. */
function hasOtherReplica(
  { metadata: { image }, nodeId }: Services,
  name: string,
  topicId: Uuid,
  index: number
): boolean {
  const topic = image.topicsByName.get(name) ?? image.topicsById.get(topicId)
  return topic?.partitions[index]?.isr.some(id => id !== nodeId) === true
}
