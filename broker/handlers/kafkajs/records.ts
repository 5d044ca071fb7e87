// What differs for kafkajs in the APIs for records and their leaders. `RequestBatches` forwards the batches.
import { ErrorCode } from '../../../protocol/errors.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { codecNumber, producerId } from '../../../protocol/records/batch.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { pause } from '../../../storage/files/pause.ts'
import { type Client, NEVER } from '../../features/kafkajs/clients/client.ts'
import { FETCH_WAIT_MS } from '../../features/kafkajs/clients/defaults.ts'
import { type Answer, isInCluster } from '../../features/kafkajs/clients/surroundings.ts'
import { firstBatchOf } from '../../features/kafkajs/clients/versions.ts'
import { completeFetch, completeListOffsets } from '../../features/kafkajs/forwarding/reads.ts'
import { WITHOUT_ACCOUNT } from '../../net/memory/responses.ts'
import { CONSUMER } from '../../partitions/local-replica.ts'
import { andThen } from '../../runtime/later.ts'
import { registeredEndpoint } from '../base/endpoints.ts'
import type { Services } from '../base/services.ts'
import { type Call, workaround } from './workaround.ts'

const FETCH_WAIT_DURING_STOP_MS = 100
const WITHOUT_SESSION = -1

const onProduce = workaround(produce, (request, { client, services: { kafkajs }, handle }) => {
  if (client.isForwarded) return handle(request)
  noteProducer(client, request)
  if (kafkajs.departure) return kafkajs.departure.producers.produce(client, request, handle)
  if (kafkajs.stopping.isEmpty && kafkajs.slowBroker.isSlow) {
    return andThen(handle(request), response => kafkajs.slowBroker.responseFor(client, request, response))
  }
  if (kafkajs.stopping.isEmpty) return handle(request)
  return andThen(handle(request), async response => {
    await kafkajs.stopping.released()
    return response
  })
})

function noteProducer(client: Client, request: RequestOf<typeof produce>): void {
  const { transactionalId, acks, topicData } = request
  client.wroteMs = client.connection.receivedMs
  client.transactionalId = transactionalId
  client.awaitsResponses = acks !== 0
  const records = firstBatchOf(request)
  if (records === null) return
  client.producerId = producerId(records, 0)
  if (codecNumber(records, 0) === 0) return
  const bytes = topicData
    .flatMap(each => each.partitionData)
    .reduce((sum, each) => sum + (each.records?.length ?? 0), 0)
  client.compressedBytes = Math.max(client.compressedBytes, bytes)
}

const onFetch = workaround(fetch, (request, call) => {
  const { client, services, handle } = call
  const { kafkajs } = services
  const isOfConsumer = request.replicaId === CONSUMER && request.sessionEpoch === WITHOUT_SESSION
  if (client.isForwarded || !isOfConsumer || !isInCluster(client.broker)) return handle(request)
  client.fetchedMs = client.connection.receivedMs
  if (kafkajs.departure?.endsFetches) {
    client.connection.endResponses()
    return {}
  }
  return kafkajs.lostMembers.fetch(client, request, () => serveFetch(request, call))
})

function serveFetch(
  request: RequestOf<typeof fetch>,
  { client, context, services, handle }: Call<typeof fetch>
): Answer<typeof fetch> {
  const { kafkajs } = services
  const usualMs = request.minBytes > 1 ? request.maxWaitMs : FETCH_WAIT_MS
  const maxWaitMs = Math.min(request.maxWaitMs, kafkajs.stopping.isEmpty ? usualMs : FETCH_WAIT_DURING_STOP_MS)
  if (kafkajs.slowBroker.isSlow) {
    // A follower refuses any other client, which then looks for the leader.
    context.kafkajs = undefined
    return handle({ ...request, maxWaitMs })
  }
  const { fetchedMs } = client
  const completed = andThen(handle({ ...request, maxWaitMs }), response =>
    completeFetch(client, request, response, context.responseMemory ?? WITHOUT_ACCOUNT)
  )
  return andThen(completed, response =>
    kafkajs.grownTopics.isEmpty ? response : withRebalance(response, fetchedMs, services)
  )
}

/** Makes the consumer of a topic that has just got partitions join again. Only moldau's coordinator would start it at
 *  their beginning. */
async function withRebalance(
  response: ResponseDraft<typeof fetch>,
  receivedMs: number,
  { kafkajs, clock }: Services
): Promise<ResponseDraft<typeof fetch>> {
  if (!kafkajs.isKnownToAll) return response
  for (const { topic = '', partitions = [] } of response.responses ?? []) {
    const refusalMs = kafkajs.grownTopics.refusalMs(topic, receivedMs)
    const served = partitions.find(each => !each.errorCode)
    if (refusalMs === null || served === undefined) continue
    await pause(clock, Math.max(0, refusalMs - clock.monotonicMs()))
    Object.assign(served, { errorCode: ErrorCode.REBALANCE_IN_PROGRESS })
  }
  return response
}

const onListOffsets = workaround(listOffsets, async (request, { client, services: { kafkajs }, handle }) => {
  const response = await handle(request)
  if (request.replicaId !== CONSUMER) return response
  if (client.needsForwarding) await completeListOffsets(client, request, response)
  kafkajs.startOffsets.noteListed(client, request, response)
  return response
})

const onMetadata = workaround(metadata, (request, call) => {
  const { stopping, departure, staleProducers } = call.services.kafkajs
  if (staleProducers.mustFailOnce(call.client)) return andThen(call.handle(request), withFailedTopics)
  staleProducers.noteRefresh(call.client)
  if (stopping.isEmpty && departure === null) return call.handle(request)
  return andThen(call.handle(request), response => withStoppingBrokers(response, call))
})

/** kafkajs does not retry this error, so the sends that wait for the metadata reject. */
function withFailedTopics(response: ResponseDraft<typeof metadata>): ResponseDraft<typeof metadata> {
  const topics = response.topics?.map(each => ({ ...each, errorCode: ErrorCode.BROKER_NOT_AVAILABLE, partitions: [] }))
  return { ...response, topics: topics ?? [] }
}

/** kafkajs disconnects from a broker that is not listed, and loses the parts of sends that were about to go there. So a
 *  producer still sees a stopping broker. A consumer must not: it sleeps for 5 s for a broker without its partitions. Nor
 *  must a transactional producer: it asks any listed broker for its coordinator, and waits longer after each refused
 *  connection. Its parts wait while it refreshes (`DepartingProducers.mustRefreshOnce`), unless they are being compressed. */
function withStoppingBrokers(
  response: ResponseDraft<typeof metadata>,
  { client, context, services }: Call<typeof metadata>
): ResponseDraft<typeof metadata> {
  if (client.wroteMs === NEVER || (client.transactionalId !== null && client.compressedBytes === 0)) return response
  const { stopping, departure } = services.kafkajs
  const { brokers = [] } = response
  const missing = [...stopping.ids, ...(departure ? [services.nodeId] : [])]
    .filter(id => !brokers.some(each => each.nodeId === id))
    .flatMap(id => registeredEndpoint(id, context, services) ?? [])
  return { ...response, brokers: [...brokers, ...missing] }
}

export const FOR_RECORDS = [onProduce, onFetch, onListOffsets, onMetadata]
