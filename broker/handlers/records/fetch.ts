// Fetch, versions 4-18. Responds at once if enough records can be read (fetch/read.ts). Otherwise, the fetch waits for
// more records (fetch/long-poll.ts). Version 7 adds sessions (KIP-227), version 12 the fetcher's last epoch, version 13
// topic ids, and version 16 addresses of new leaders (KIP-951).

import { READ_COMMITTED } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { selectsReplicas } from '../../config/settings/replication.ts'
import type { KafkajsContext } from '../../features/kafkajs/clients/client.ts'
import { isDone, LongPoll } from '../../fetch/long-poll.ts'
import { type FetchPlan, readAll, type TopicRefusal } from '../../fetch/read.ts'
import type { Result } from '../../fetch/result.ts'
import { type FetchContext, type FetchTarget, newTarget } from '../../fetch/sessions.ts'
import { WITHOUT_ACCOUNT } from '../../net/memory/responses.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { CONSUMER, DEBUGGING_CONSUMER } from '../../partitions/local-replica.ts'
import { REFUSED_JOIN } from '../../quorum/kafka-joins.ts'
import type { MeteredContext } from '../../quotas/metered-request.ts'
import type { Measures, TopicCounts } from '../../runtime/measures.ts'
import type { Answer, Response } from '../base/answer.ts'
import { on } from '../base/check.ts'
import { endpointOf } from '../base/endpoints.ts'
import { ALL_THAT_FIT, handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<
  Services,
  | 'nodeId'
  | 'config'
  | 'hostGateway'
  | 'clock'
  | 'metadata'
  | 'controller'
  | 'partitions'
  | 'fetchSessions'
  | 'wokenFetches'
  | 'measures'
  | 'leaderThrottle'
  | 'tiering'
>

type Request = RequestOf<typeof fetch>

const STORAGE_ERROR_SINCE = 6
const TOPIC_IDS_SINCE = 13

export const onFetch = handler({
  api: fetch,
  elementsMax: ALL_THAT_FIT,
  isBulky: true,
  isOfBroker,
  permissions: {
    topic: on('TOPIC', 'READ', 'for consumers'),
    node: on('CLUSTER', 'CLUSTER_ACTION', 'for followers, and on a controller listener')
  },
  /**
   * A consumer's permissions on its topics are checked at every read, because an incremental fetch does not name the topics,
   * and a permission may be revoked while the request waits.
   */
  guard: (request, check) => {
    const { listener, apiVersion } = check.context
    const hasIds = apiVersion >= TOPIC_IDS_SINCE
    if (listener === 'broker' && replicaOf(request) < 0) {
      // A broker that repairs its log needs no more permissions than one that follows.
      if (replicaOf(request) === DEBUGGING_CONSUMER && check.has('node')) return check.pass(request)
      return check.pass(request, name =>
        hasIds ? check.refusalById('topic', name) : check.refusal('topic', name ?? '')
      )
    }
    const errorCode = check.refusal('node')
    if (errorCode === ErrorCode.NONE) {
      if (listener === 'controller') check.services.authorizer.expectSuperUser(check.context)
      return check.pass(request)
    }
    if (listener === 'controller') return { errorCode, responses: hasIds ? [] : unreadTopics(request, errorCode) }
    // An unauthorized follower gets no fetch session, because follower sessions can evict consumer sessions from the
    // cache.
    if (request.sessionEpoch > 0) return { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND }
    return { responses: unreadTopics(request, ErrorCode.TOPIC_AUTHORIZATION_FAILED) }
  },
  handle: answer
})

function answer(
  request: Request,
  context: KafkajsContext,
  services: Needs,
  topicRefusal?: TopicRefusal
): Answer<typeof fetch> {
  // On a controller's listener, only the metadata log can be fetched. Brokers do not serve this log.
  if (context.listener === 'controller') {
    const { metadataLog } = services.controller
    if (metadataLog.kafkaJoins.isRefused(context.clientId)) return REFUSED_JOIN
    return metadataLog.serveFetch(request, context.signal)
  }
  const nowMs = services.clock.monotonicMs()
  const session = openSession(request, context, services, nowMs)
  if ('errorCode' in session) return { errorCode: session.errorCode }
  const plan: FetchPlan = {
    request,
    context,
    services,
    targets: session.targets,
    idle: session.idle,
    topicRefusal,
    maxBytes: Math.min(request.maxBytes, services.config.get('fetch.max.bytes')),
    responseMemory: context.responseMemory ?? WITHOUT_ACCOUNT,
    replicaId: replicaOf(request),
    // The fetches of a continued session queue behind each other, and their waits must not add up.
    deadlineMs: (isContinued(request) ? (context.arrivedMs ?? nowMs) : nowMs) + request.maxWaitMs,
    isKafkajs: context.kafkajs !== undefined,
    sendsFiles: context.canSendFiles === true && services.config.get('moldau.sendfile'),
    selectsReplicas: selectsReplicas(services.config.get('replica.selector.class'))
  }
  if (plan.replicaId >= 0) session.idle?.followerFetched(plan.replicaId, services.partitions.lagMs())
  const reportedCount = session.targets.length
  const respondWith = (results: readonly Result[]): Response<typeof fetch> => {
    const response = respond(request, context, session, results, services)
    if (plan.replicaId < 0) {
      // Whether a consumer is sent to its rack also depends on the followers, whose progress wakes no consumer.
      const mayBeSentAway = plan.selectsReplicas && request.rackId !== ''
      if (!mayBeSentAway) session.idle?.markForConsumer(session.targets, results, services.clock)
    } else session.idle?.markForFollower(session.targets.slice(0, reportedCount), results)
    return response
  }
  const pass = readAll(plan, true)
  if (!(pass instanceof Promise) && pass.restsWith === null && isDone(pass)) return respondWith(pass.results)
  return new LongPoll(plan, respondWith).begin(pass)
}

function openSession(
  request: Request,
  context: RequestContext,
  services: Needs,
  nowMs: number
): FetchContext | { errorCode: number } {
  const byId = context.apiVersion >= TOPIC_IDS_SINCE
  const { topicsById } = services.metadata.image
  const nameOf = (topic: { topic: string; topicId: string }): string | null =>
    byId ? (topicsById.get(topic.topicId)?.name ?? null) : topic.topic
  const targets: FetchTarget[] = []
  for (const topic of request.topics) {
    const name = nameOf(topic)
    for (const each of topic.partitions) targets.push(newTarget(name, topic.topicId, each))
  }
  const forgotten = request.forgottenTopicsData.flatMap(topic =>
    topic.partitions.map(partition => ({ topic: nameOf(topic), topicId: topic.topicId, partition }))
  )
  const { sessionId, sessionEpoch } = request
  const isFollower = replicaOf(request) >= 0
  const asked = {
    sessionId,
    sessionEpoch,
    usesTopicIds: byId,
    isFollower,
    principal: context.principal,
    continuedOn: isContinued(request) ? context.connectionId : undefined,
    metadataOffset: services.metadata.endOffset,
    targets,
    forgotten
  }
  return services.fetchSessions.open(asked, nowMs)
}

function isContinued(request: Request): boolean {
  return request.isContinued && replicaOf(request) >= 0
}

export function replicaOf(request: Request): number {
  return request.replicaState.replicaId === CONSUMER ? request.replicaId : request.replicaState.replicaId
}

/** Whether the request claims to come from another registered broker, with a broker epoch that is not stale. A client
 *  can make the same claim. A false claim is harmless, because the result only selects the memory limit for the
 *  response. Whether the sender may read uncommitted records is checked in fetch/read.ts (isServed). */
function isOfBroker({ replicaState: { replicaId, replicaEpoch } }: Request, { metadata, nodeId }: Needs): boolean {
  const broker = metadata.image.brokers.get(replicaId)
  return broker !== undefined && replicaId !== nodeId && replicaEpoch >= broker.brokerEpoch
}

type TopicResponse = NonNullable<ResponseDraft<typeof fetch>['responses']>[number]
type PartitionResponse = NonNullable<TopicResponse['partitions']>[number]

function respond(
  request: Request,
  context: MeteredContext,
  session: FetchContext,
  results: readonly Result[],
  services: Needs
): Response<typeof fetch> & { readonly responses: readonly TopicResponse[] } {
  const { targets } = session
  if (context.isOverQuota?.()) {
    // A client over its quota gets an empty response, so the session must not record the results as sent.
    return { sessionId: request.sessionEpoch > 0 && targets.length > 0 ? request.sessionId : 0, responses: [] }
  }
  const { sessionId, include } = session.finish(results)
  count(targets, results, replicaOf(request) >= 0, services.measures)
  const responses: { topic: string; topicId: string; partitions: PartitionResponse[] }[] = []
  let last: (typeof responses)[number] | null = null
  const leaders = new Set<number>()
  const { apiVersion } = context
  for (let index = 0; index < targets.length; index++) {
    if (!include[index]) continue
    const target = targets[index]!
    const result = results[index]!
    const topic = target.topic ?? ''
    if (last === null || last.topicId !== target.topicId || last.topic !== topic) {
      last = { topic, topicId: target.topicId, partitions: [] }
      responses.push(last)
    }
    const hasMoved = isLeaderChange(result.errorCode)
    if (hasMoved && result.leaderId >= 0) leaders.add(result.leaderId)
    last.partitions.push(partitionResponse(target, result, hasMoved, request, apiVersion))
  }
  const response = { sessionId, responses, isContinued: sessionId !== 0 && isContinued(request) }
  if (leaders.size === 0) return response
  return { ...response, nodeEndpoints: [...leaders].flatMap(id => endpointOf(id, context, services) ?? []) }
}

function partitionResponse(
  target: FetchTarget,
  result: Result,
  hasMoved: boolean,
  request: Request,
  apiVersion: number
): PartitionResponse {
  const response = {
    partitionIndex: target.partition,
    errorCode: knownCode(result.errorCode, apiVersion),
    highWatermark: result.highWatermark,
    lastStableOffset: result.lastStableOffset,
    logStartOffset: result.logStartOffset,
    abortedTransactions:
      request.isolationLevel === READ_COMMITTED || isUnknown(result.errorCode) ? result.aborted : null,
    preferredReadReplica: result.preferredReadReplica,
    nextOffset: target.window !== null && result.sizeInBytes > 0 ? target.fetchOffset : -1,
    logVersion: result.logVersion,
    // A file span can stand in for a Buffer: the encoder only reads its length and passes it on to net/outlet.ts.
    records: result.span ? [result.span as unknown as Buffer] : result.records
  }
  if (result.damage)
    return { ...response, damageStartOffset: result.damage.start.offset, damageEndOffset: result.damage.endOffset }
  if (result.deletedTime) return { ...response, deletedTime: result.deletedTime }
  if (!hasMoved && result.divergingEpoch === null) return response
  return {
    ...response,
    ...(result.divergingEpoch ? { divergingEpoch: result.divergingEpoch } : {}),
    ...(hasMoved ? { currentLeader: { leaderId: result.leaderId, leaderEpoch: result.leaderEpoch } } : {})
  }
}

/** Counts the request in the topic metrics, once for each partition. Skips partitions that this broker does not lead or
 *  does not know. */
function count(
  targets: readonly FetchTarget[],
  results: readonly Result[],
  isFollower: boolean,
  measures: Measures
): void {
  let topic: string | null = null
  let counts: TopicCounts | null = null
  for (let index = 0; index < targets.length; index++) {
    const { errorCode, sizeInBytes, partition } = results[index]!
    if (isLeaderChange(errorCode) || isUnknown(errorCode)) continue
    const name = targets[index]!.topic ?? ''
    if (counts === null || name !== topic) {
      topic = name
      counts = measures.topic(name)
    }
    counts.fetchRequests++
    if (errorCode !== ErrorCode.NONE) counts.failedFetchRequests++
    if (isFollower) measures.replicationBytesOut += sizeInBytes
    else if (sizeInBytes > 0 && partition !== null) {
      counts.bytesOut += sizeInBytes
      partition.traffic.bytesOut += sizeInBytes
      partition.traffic.requests++
    }
  }
}

/** Older clients do not know the error code for a storage error. They get NOT_LEADER_OR_FOLLOWER instead, and look for
 *  the leader again (KafkaApis.scala, maybeDownConvertStorageError). */
function knownCode(errorCode: number, apiVersion: number): number {
  const isUnknownToClient = errorCode === ErrorCode.KAFKA_STORAGE_ERROR && apiVersion < STORAGE_ERROR_SINCE
  return isUnknownToClient ? ErrorCode.NOT_LEADER_OR_FOLLOWER : errorCode
}

/** Whether the error means that the partition does not exist, or that the client may not read it. In these cases, Kafka
 *  returns an empty list of aborted transactions (FetchResponse.java). */
function isUnknown(errorCode: number): boolean {
  return (
    errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ||
    errorCode === ErrorCode.UNKNOWN_TOPIC_ID ||
    errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
  )
}

function isLeaderChange(errorCode: number): boolean {
  return errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER || errorCode === ErrorCode.FENCED_LEADER_EPOCH
}

function unreadTopics({ topics }: RequestOf<typeof fetch>, errorCode: number) {
  return topics.map(({ topic, topicId, partitions }) => ({
    topic,
    topicId,
    partitions: partitions.map(each => ({ partitionIndex: each.partition, errorCode, highWatermark: -1, records: [] }))
  }))
}
