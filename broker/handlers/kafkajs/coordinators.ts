// What differs for kafkajs in the APIs of groups and transactions.

import { ErrorCode } from '../../../protocol/errors.ts'
import { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import type { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import type { Api, RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Client } from '../../features/kafkajs/clients/client.ts'
import { isInCluster, RETRY_MS } from '../../features/kafkajs/clients/surroundings.ts'
import { askCoordinator, ROUTES, type Route } from '../../features/kafkajs/forwarding/coordinators.ts'
import type { Services } from '../base/services.ts'
import { type Call, type Workaround, workaround } from './workaround.ts'

const TRANSACTION_KEY = 1
/** kafkajs answers a coordinator that it does not know with a refresh of its metadata, and asks again. */
const UNKNOWN_NODE = -1
const MARKER_MS = 2000

const forwarded = <A extends Api>(route: Route<A>): Workaround =>
  workaround(route.api, (request, { client, handle }) => askCoordinator(client, route, request, handle))

/** After an error, a member looks for its coordinator again. */
function noteMember(client: Client, member: { groupId: string; memberId: string }, errorCode: number = ErrorCode.NONE) {
  client.groupId = member.groupId
  client.isCoordinatedHere = errorCode === ErrorCode.NONE
  client.memberId = member.memberId
  client.heardMs = client.broker.clock.monotonicMs()
}

/** Each fetcher of a consumer may join by itself. Handled at the same time, these requests would keep replacing each
 *  other until the consumer has no retries left. Apache Kafka handles the requests of a connection in turn. */
const onJoinGroup = workaround(ROUTES.joinGroup.api, (request, { client, services: { kafkajs }, handle }) =>
  client.rejoins.join(request, memberId =>
    client.inTurn(memberId, async () => {
      // A Fetch may have told the member to join before its first heartbeat.
      if (!kafkajs.grownTopics.isEmpty) await kafkajs.startOffsets.store(client)
      return await kafkajs.lostMembers.join(client, memberId, () =>
        askCoordinator(client, ROUTES.joinGroup, { ...request, memberId }, handle)
      )
    })
  )
)

const onSyncGroup = workaround(ROUTES.syncGroup.api, async (request, { client, handle }) => {
  const response = await client.inTurn(request.memberId, () =>
    askCoordinator(client, ROUTES.syncGroup, request, handle)
  )
  client.rejoins.note(request.groupId, response.errorCode)
  noteMember(client, request, response.errorCode)
  return response
})

/** A stopping or slow broker refuses only heartbeats. kafkajs then commits what it has handled, and joins at the new
 *  coordinator. It would repeat a refused commit at the same broker. */
const onHeartbeat = workaround(ROUTES.heartbeat.api, async (request, { client, services, handle }) => {
  await services.kafkajs.startOffsets.store(client)
  const isSentOn = services.kafkajs.departure !== null || services.kafkajs.slowBroker.isSlow
  const response = await (isSentOn ? handle(request) : askCoordinator(client, ROUTES.heartbeat, request, handle))
  noteMember(client, request, response.errorCode)
  return response
})

/** Only `moldau/kafkajs` gets here. */
const onConsumerHeartbeat = workaround(consumerGroupHeartbeat, (request, { client, handle }) => {
  noteMember(client, request)
  return handle(request)
})

const onOffsetCommit = workaround(ROUTES.offsetCommit.api, async (request, { client, services, handle }) => {
  services.kafkajs.lostMembers.noteCommit(client)
  const response = await askCoordinator(client, ROUTES.offsetCommit, request, handle)
  await services.kafkajs.startOffsets.store(client)
  if (request.memberId !== '') client.heardMs = client.broker.clock.monotonicMs()
  return response
})

const onLeaveGroup = workaround(ROUTES.leaveGroup.api, async (request, { client, services, handle }) => {
  client.isCoordinatedHere = false
  await services.kafkajs.startOffsets.store(client)
  return await askCoordinator(client, ROUTES.leaveGroup, request, handle)
})

const onOffsetFetch = workaround(ROUTES.offsetFetch.api, async (request, { client, services, handle }) => {
  const { groupId } = request
  const { lostMembers, startOffsets } = services.kafkajs
  const isMember = client.groupId === groupId
  if (isMember && !request.requireStable) await untilStable(request, services)
  const response = await askCoordinator(client, ROUTES.offsetFetch, request, handle)
  if (isMember) await lostMembers.restorePositions(client, response)
  if (isMember) await startOffsets.complete(client, groupId, response)
  if (isMember && !client.isForwarded) startOffsets.noteFetched(client, groupId, response)
  return response
})

/** kafkajs cannot ask for stable offsets (KIP-447). A member that joins again right after the commit of a transaction
 *  would get the offsets from before it, and do that work twice. */
async function untilStable({ groupId, topics }: RequestOf<typeof offsetFetch>, { groups, clock }: Services) {
  const untilMs = clock.monotonicMs() + MARKER_MS
  while (groups.hasUnstableOffsets(groupId, topics ?? []) && clock.monotonicMs() < untilMs) await pause(clock, RETRY_MS)
}

const onAddOffsetsToTxn = workaround(ROUTES.addOffsetsToTxn.api, (request, { client, handle }) => {
  client.transactionGroupId = request.groupId
  return askCoordinator(client, ROUTES.addOffsetsToTxn, request, handle)
})

const onFindCoordinator = workaround(findCoordinator, (request, call) =>
  request.keyType === TRANSACTION_KEY ? findForProducer(request, call) : findForGroup(request, call)
)

async function findForGroup(
  request: RequestOf<typeof findCoordinator>,
  { client, services: { kafkajs }, handle }: Call<typeof findCoordinator>
): Promise<ResponseDraft<typeof findCoordinator>> {
  const response = await handle(request)
  if (response.errorCode !== ErrorCode.NONE || client.isForwarded || !isInCluster(client.broker)) return response
  const action = await kafkajs.lookups.decide(client, request.key)
  if (action === 'close') client.connection.endResponses()
  if (action === 'refuse') return { errorCode: ErrorCode.NOT_COORDINATOR, nodeId: UNKNOWN_NODE }
  return action === 'refresh-reader' ? { ...response, nodeId: UNKNOWN_NODE } : response
}

/** A transactional producer asks any listed broker, several times in each transaction. */
async function findForProducer(
  request: RequestOf<typeof findCoordinator>,
  { client, services: { kafkajs }, handle }: Call<typeof findCoordinator>
): Promise<ResponseDraft<typeof findCoordinator>> {
  client.use = 'producer'
  const response = await handle(request)
  // During a hold, a part of this send may still reach a broker whose port has closed. A refresh would end its connection.
  if (response.errorCode !== ErrorCode.NONE || client.isForwarded || kafkajs.stopping.holdsResponses) return response
  const mustRefresh = kafkajs.staleProducers.mustRefreshOnce(client) || kafkajs.slowBroker.mustRefreshOnce(client)
  return mustRefresh ? { ...response, nodeId: UNKNOWN_NODE } : response
}

export const FOR_COORDINATORS = [
  onFindCoordinator,
  onJoinGroup,
  onSyncGroup,
  onHeartbeat,
  onConsumerHeartbeat,
  onLeaveGroup,
  onOffsetCommit,
  onOffsetFetch,
  forwarded(ROUTES.addPartitionsToTxn),
  onAddOffsetsToTxn,
  forwarded(ROUTES.txnOffsetCommit),
  forwarded(ROUTES.endTxn)
]
