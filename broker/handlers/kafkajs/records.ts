// What differs for kafkajs in the APIs for records and their leaders. `RequestBatches` forwards the batches.
import { ErrorCode } from '../../../protocol/errors.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { pause } from '../../../storage/files/pause.ts'
import { FETCH_WAIT_MS } from '../../features/kafkajs/clients/defaults.ts'
import { type Answer, isGateway, isInCluster } from '../../features/kafkajs/clients/surroundings.ts'
import { completeDeleteRecords, completeListOffsets } from '../../features/kafkajs/forwarding/offsets.ts'
import { completeFetch } from '../../features/kafkajs/forwarding/reads.ts'
import { REFUSAL_OF_EMPTY_REQUEST, withReplacedBroker } from '../../features/kafkajs/gateway/mixed-up-seed.ts'
import { WITHOUT_ACCOUNT } from '../../net/memory/responses.ts'
import { CONSUMER } from '../../partitions/local-replica.ts'
import { andThen } from '../../runtime/later.ts'
import { registeredEndpoint } from '../base/endpoints.ts'
import type { Services } from '../base/services.ts'
import { refuseAll } from '../records/produce-responses.ts'
import { type Call, workaround } from './workaround.ts'

const FETCH_WAIT_DURING_STOP_MS = 100
const WITHOUT_SESSION = -1

const onProduce = workaround(produce, (request, { client, services: { kafkajs }, handle }) => {
  if (client.isForwarded || !isInCluster(client.broker)) return handle(request)
  client.awaitsResponses = request.acks !== 0
  if (request.topicData.length === 0) {
    client.hasMixedUpSeed = true
    return client.awaitsResponses ? REFUSAL_OF_EMPTY_REQUEST : handle(request)
  }
  kafkajs.gateways.noteWrite(client)
  if (kafkajs.slowBroker.isSlow && client.awaitsResponses && kafkajs.gateways.areInUse) {
    if (kafkajs.slowBroker.mustRefreshOnce(client)) return refuseAll(request, ErrorCode.NOT_LEADER_OR_FOLLOWER)!
  }
  if (kafkajs.stopping.isEmpty) return handle(request)
  return andThen(handle(request), async response => {
    await kafkajs.stopping.released()
    return response
  })
})

const onFetch = workaround(fetch, (request, call) => {
  const { client, services, handle } = call
  const { kafkajs } = services
  const isOfConsumer = request.replicaId === CONSUMER && request.sessionEpoch === WITHOUT_SESSION
  if (client.isForwarded || !isOfConsumer || !isInCluster(client.broker)) return handle(request)
  kafkajs.noteFetch(client, request)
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

const onDeleteRecords = workaround(deleteRecords, async (request, { client, handle }) => {
  const response = await handle(request)
  if (client.needsForwarding) await completeDeleteRecords(client, request, response)
  return response
})

const onMetadata = workaround(metadata, (request, call) => {
  const { client, services, handle } = call
  const { gateways, staleProducers } = services.kafkajs
  if (!isInCluster(client.broker)) return handle(request)
  staleProducers.noteRefresh(client)
  return andThen(handle(request), async truth => {
    const response = withStoppingBrokers(await gateways.responseFor(client, request, truth), call)
    const isOfConsumer = client.use === 'reader' && request.topics !== null && request.allowAutoTopicCreation
    if (isOfConsumer) return services.kafkajs.returned.hiddenIn(response)
    if (!client.hasMixedUpSeed) return response
    client.hasMixedUpSeed = false
    return withReplacedBroker(response, services.nodeId)
  })
})

/** kafkajs disconnects from a broker that is not listed. A producer that a broker of the previous release has told the
 *  true leaders would lose the parts of sends that were about to go there. */
function withStoppingBrokers(
  response: ResponseDraft<typeof metadata>,
  { client, context, services }: Call<typeof metadata>
): ResponseDraft<typeof metadata> {
  if (client.use !== 'producer') return response
  const { brokers = [] } = response
  const missing = services.kafkajs.stopping.ids
    .filter(id => !isGateway(client.broker, id) && !brokers.some(each => each.nodeId === id))
    .flatMap(id => registeredEndpoint(id, context, services) ?? [])
  return { ...response, brokers: [...brokers, ...missing] }
}

export const FOR_RECORDS = [onProduce, onFetch, onListOffsets, onDeleteRecords, onMetadata]
