// Answers the requests that brokers send each other for their kafkajs clients, pings, and the reports of followers. The sender needs ClusterAction. A
// refusal closes the connection, so that no forwarded request runs with the permissions of its sender.
import { CLUSTER_NAME } from '../../protocol/acls.ts'
import * as messages from '../../protocol/cluster/kafkajs-messages.ts'
import { syncedEnds } from '../../protocol/cluster/synced-ends.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { decodeRequest, encodeResponse, parseRequestHeader } from '../../protocol/frame.ts'
import { ping } from '../../protocol/health.ts'
import type { Api, RequestOf, ResponseDraft } from '../../protocol/schema.ts'
import { takeSyncedEnds } from '../fetch/follower-progress.ts'
import type { Connection } from '../net/connection.ts'
import type { Response } from '../net/slot.ts'
import type { Services } from './base/services.ts'

type Needs = Pick<Services, 'authorizer' | 'clock' | 'kafkajs' | 'groups' | 'health' | 'fetchSessions' | 'partitions'>
type Answer<A extends Api> = (request: RequestOf<A>, services: Needs, connection: Connection) => ResponseDraft<A> | null

const entry = <A extends Api>(api: A, answer: Answer<A>) =>
  [api.key, { api, answer } as unknown as { api: Api; answer: Answer<Api> }] as const

const ANSWERS = new Map([
  entry(ping, (request, { health }) => health.answer(request)),
  entry(syncedEnds, (request, services, connection) => {
    takeSyncedEnds(request, connection.id, services)
    return null
  }),
  entry(messages.forwardFor, ({ principal, clientHost, groupId }, { kafkajs }, connection) => {
    // `isDelegated` keeps the connection from creating or reading the user's delegation tokens.
    connection.forwardedFor = { principal, clientHost, isDelegated: true }
    connection.mayBeKafkajs = true
    kafkajs.clientOf(connection).groupId = groupId
    return {}
  }),
  entry(messages.stopNotice, (request, { kafkajs }) => {
    kafkajs.stopping.noticed(request)
    return { isStopping: kafkajs.isStopping }
  }),
  entry(messages.forwardStamp, ({ stamps: [stamp] }, { kafkajs, clock }, connection) => {
    if (connection.forwardedFor !== null) kafkajs.clientOf(connection).nextStamp = stamp
    return { clockMs: clock.monotonicMs() }
  }),
  entry(messages.findListedOffsets, (request, { kafkajs }) => ({ offsets: kafkajs.startOffsets.listedFor(request) })),
  entry(messages.findConsumers, ({ clientId }, { kafkajs }) => kafkajs.lostMembers.reportOn(clientId)),
  entry(messages.findClients, (request, { kafkajs }) => kafkajs.lookups.reportOn(request)),
  entry(messages.memberMoved, ({ memberId }, { kafkajs }) => {
    kafkajs.lostMembers.memberMoved(memberId)
    return {}
  }),
  entry(messages.storeStartOffsets, ({ groupId, starts }, { groups }) => {
    groups.storeStartOffsets(groupId, starts)
    return {}
  })
])

/** A header up to the length of the client id. */
const FIXED_HEADER_BYTES = 10
const REQUEST_BYTES_MAX = 1024 * 1024

/** Returns undefined for any other request. The keys of Kafka's APIs all begin with a zero byte. */
export function answerBroker(frame: Buffer, connection: Connection, services: Needs): Response | undefined {
  if (frame[0] === 0 || frame.length < FIXED_HEADER_BYTES || frame.length > REQUEST_BYTES_MAX) return undefined
  const { apiKey, apiVersion, correlationId } = parseRequestHeader(frame)
  const found = ANSWERS.get(apiKey)
  if (!found || apiVersion !== 0) return undefined
  const { api, answer } = found
  // A stamp comes from the forwarder itself, between the requests of its client.
  const sender = api === messages.forwardStamp ? connection.caller : connection.requester
  if (!services.authorizer.allows(sender, 'CLUSTER_ACTION', 'CLUSTER', CLUSTER_NAME, api.name)) {
    throw new MoldauError('ERR_CLOSED', `${api.name} needs ClusterAction on the cluster`)
  }
  const position = FIXED_HEADER_BYTES + Math.max(0, frame.readInt16BE(FIXED_HEADER_BYTES - 2))
  const response = answer(decodeRequest(api, 0, frame, position), services, connection)
  return response && encodeResponse(api, 0, correlationId, response)
}
