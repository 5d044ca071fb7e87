// The APIs with which the members of share groups fetch and acknowledge records.
import { ErrorCode } from '../../../protocol/errors.ts'
import { shareAcknowledge } from '../../../protocol/messages/share-acknowledge.ts'
import { shareFetch, WITHDRAWN_FETCHES_MAX } from '../../../protocol/messages/share-fetch.ts'
import type { Api, RequestOf } from '../../../protocol/schema.ts'
import type { Uuid } from '../../../protocol/types.ts'
import { DONE, type Outcome, refused } from '../../../replication/controller/decision.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Acknowledged } from '../../features/shares/pipeline.ts'
import {
  CLOSING_EPOCH,
  type Member,
  OPENING_EPOCH,
  partitionKey,
  type Session
} from '../../features/shares/sessions.ts'
import { shareVersion } from '../../features/shares/settings.ts'
import { type PartitionId, SharePartition } from '../../features/shares/share-partition.ts'
import { AcquireMode, type Fetched, SharePoll } from '../../features/shares/share-poll.ts'
import { type AcknowledgementBatch, formRefusal } from '../../features/shares/window/acknowledge.ts'
import type { AcquiredRange } from '../../features/shares/window/acquire.ts'
import type { TopicRefusal } from '../../fetch/read.ts'
import { MEMBER_ID_MAX } from '../../groups/share/heartbeat.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Response } from '../base/answer.ts'
import { type Guard, on } from '../base/check.ts'
import { endpointOf } from '../base/endpoints.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<
  Services,
  'nodeId' | 'config' | 'clock' | 'hostGateway' | 'metadata' | 'partitions' | 'measures' | 'shares'
>

type Request = RequestOf<typeof shareFetch>

/** A session may name partitions that this broker does not know yet. This limit keeps the session's memory bounded. */
const UNKNOWN_PARTITIONS_MAX = 1000

/** ShareFetch, versions 1-2 (KIP-932). Stores the acknowledgements of the request, and then acquires records
 *  (features/shares/share-poll.ts). Version 2 adds the renewal of locks (KIP-1222) and record_limit (KIP-1206). */
export const onShareFetch = handler({
  api: shareFetch,
  isBulky: true,
  permissions: { group: on('GROUP', 'READ'), topic: on('TOPIC', 'READ') },
  guard: guardOfMember<typeof shareFetch>(request => request.groupId),
  handle: answer
})

async function answer(
  request: Request,
  context: RequestContext,
  services: Needs,
  topicRefusal?: TopicRefusal
): Promise<Response<typeof shareFetch>> {
  const { sessions, parts } = services.shares
  const arrivedMs = services.clock.monotonicMs()
  const member = memberOf(request, services)
  if ('errorCode' in member) return member
  const refusal = requestRefusal(request)
  if (refusal !== null) return refused(ErrorCode.INVALID_REQUEST, refusal)
  const epoch = request.shareSessionEpoch
  const session = epoch === OPENING_EPOCH ? sessions.open(member, context.signal) : sessions.resume(member, epoch)
  if ('errorCode' in session) {
    // Delay the error response, because clients retry a refused request without a backoff.
    if (session.errorCode === ErrorCode.SHARE_SESSION_LIMIT_REACHED)
      await pause(services.clock, request.maxWaitMs, context.signal)
    return session
  }
  if (!updateTargets(session, request, services)) {
    sessions.close(session)
    return refused(ErrorCode.INVALID_REQUEST, `a session can have at most ${UNKNOWN_PARTITIONS_MAX} unknown partitions`)
  }
  const tooLarge = sessions.resize(session)
  if (tooLarge !== null) return await pause(services.clock, request.maxWaitMs, context.signal).then(() => tooLarge)
  const locate = locator(member, services, topicRefusal)
  const { isPipelined } = request
  const { pipeline } = session
  // This comes first, because a request that closes the session releases its locks as failed deliveries.
  if (isPipelined) pipeline.withdraw(member.memberId, request.withdrawnFetches)
  const pending = acknowledgeAll(request, session, locate, services)
  const wantsRecords = request.maxRecords > 0 && request.maxBytes > 0 && session.targets.size > 0
  const mayWait = wantsRecords || isPipelined
  const poll = mayWait ? new SharePoll({ parts, request, context, session, arrivedMs, locate }) : null
  if (isPipelined) {
    const reported = Promise.all(pending.splice(0).map(each => pipeline.report(epoch, each)))
    // The member would wait for a result that never comes.
    reported.catch(error => {
      parts.logger.error({ api: shareFetch.name, err: error }, 'request-failed')
      if (session.isOpen) sessions.close(session)
    })
    if (pipeline.isFull) await reported
  }
  const acknowledged = pending.length === 0 ? [] : await Promise.all(pending)
  const fetched: Fetched = poll === null ? new Map() : await poll.begin(pending.length > 0)
  count(fetched, services)
  return {
    ...responseOf(listPartitions(acknowledged, fetched, request, session), member, context, services),
    groupRules: request.wantsRules ? [services.shares.partitions.settingsOf(member.groupId)] : [],
    results: isPipelined ? pipeline.results.splice(0) : [],
    hasBacklog: isPipelined && pipeline.hasBacklog
  }
}

function requestRefusal(request: Request): string | null {
  const { shareAcquireMode: mode, isRenewAck, maxWaitMs, minBytes, maxBytes, maxRecords } = request
  if (mode !== AcquireMode.BATCH_OPTIMIZED && mode !== AcquireMode.RECORD_LIMIT) return `${mode} is not an acquire mode`
  if (isRenewAck && !request.isPipelined && [maxWaitMs, minBytes, maxBytes, maxRecords].some(limit => limit !== 0)) {
    return 'MaxWaitMs, MinBytes, MaxBytes and MaxRecords must be 0 if IsRenewAck is set'
  }
  if (request.withdrawnFetches < 0 || request.withdrawnFetches > WITHDRAWN_FETCHES_MAX) {
    return `a request can withdraw 0 to ${WITHDRAWN_FETCHES_MAX} fetches`
  }
  if (request.shareSessionEpoch !== OPENING_EPOCH) return null
  const acknowledges = request.topics.some(topic =>
    topic.partitions.some(each => each.acknowledgementBatches.length > 0)
  )
  return acknowledges ? 'the request that opens a session must have no acknowledgements' : null
}

/** Returns false if the session has too many unknown partitions after the update. */
function updateTargets({ targets }: Session, request: Request, { metadata }: Needs): boolean {
  const isUnknown = ({ topicId, partitionIndex }: PartitionId): boolean =>
    metadata.image.topicsById.get(topicId)?.partitions[partitionIndex] === undefined
  let addedUnknown = 0
  for (const { topicId, partitions } of request.topics) {
    for (const { partitionIndex } of partitions) {
      const key = partitionKey(topicId, partitionIndex)
      if (targets.has(key)) continue
      const target = { key, topicId, partitionIndex, share: null, verification: null, reportedError: ErrorCode.NONE }
      if (isUnknown(target) && ++addedUnknown > UNKNOWN_PARTITIONS_MAX) return false
      targets.set(key, target)
    }
  }
  for (const { topicId, partitions } of request.forgottenTopicsData) {
    for (const partitionIndex of partitions) targets.delete(partitionKey(topicId, partitionIndex))
  }
  return addedUnknown === 0 || [...targets.values()].filter(isUnknown).length <= UNKNOWN_PARTITIONS_MAX
}

function count(fetched: Fetched, { measures }: Needs): void {
  for (const [{ share }, result] of fetched) {
    if (share === null || 'errorCode' in result) continue
    const counts = measures.topic(share.partition.topicPartition.topic)
    counts.fetchRequests++
    counts.bytesOut += result.bytes
  }
}

function emptyPartition({ topicId, partitionIndex }: PartitionId, acknowledged: Outcome) {
  return {
    topicId,
    partitionIndex,
    errorCode: DONE.errorCode,
    errorMessage: DONE.errorMessage,
    acknowledgeErrorCode: acknowledged.errorCode,
    acknowledgeErrorMessage: acknowledged.errorMessage,
    records: [] as Buffer[],
    acquiredRecords: [] as AcquiredRange[],
    isIsolated: false,
    deletedRecords: 0
  }
}

/** Lists the partitions that have acknowledgements, records, deletions or an error. */
function listPartitions(
  acknowledged: readonly Acknowledged[],
  fetched: Fetched,
  { wantsRules }: Request,
  { targets }: Session
) {
  const listed = new Map(
    acknowledged.map(each => [partitionKey(each.topicId, each.partitionIndex), emptyPartition(each, each)])
  )
  for (const [target, result] of fetched) {
    if (result === DONE) continue
    const partition = listed.get(target.key) ?? emptyPartition(target, DONE)
    listed.set(target.key, partition)
    if ('errorCode' in result) Object.assign(partition, result)
    else {
      partition.records = result.records
      partition.acquiredRecords = result.ranges
      partition.isIsolated = wantsRules && result.isIsolated
    }
  }
  if (!wantsRules) return listed.values()
  for (const target of targets.values()) {
    if (!target.share?.unreportedDeletions) continue
    const partition = listed.get(target.key) ?? emptyPartition(target, DONE)
    listed.set(target.key, { ...partition, deletedRecords: target.share.unreportedDeletions })
    target.share.unreportedDeletions = 0
  }
  return listed.values()
}

/** ShareAcknowledge, versions 1-2 (KIP-932). Responds when the acknowledgements are stored. Version 2 adds the
 *  renewal of locks (KIP-1222). */
export const onShareAcknowledge = handler({
  api: shareAcknowledge,
  permissions: { group: on('GROUP', 'READ'), topic: on('TOPIC', 'READ') },
  guard: guardOfMember<typeof shareAcknowledge>(request => request.groupId),
  handle: async (request, context, services: Needs, topicRefusal?: TopicRefusal) => {
    const member = memberOf(request, services)
    if ('errorCode' in member) return member
    const session = services.shares.sessions.resume(member, request.shareSessionEpoch)
    if ('errorCode' in session) return session
    const results = await Promise.all(
      acknowledgeAll(request, session, locator(member, services, topicRefusal), services)
    )
    // Clients expect a result for each partition of the request.
    for (const { topicId, partitions } of request.topics) {
      for (const { partitionIndex, acknowledgementBatches } of partitions) {
        if (acknowledgementBatches.length === 0) results.push({ topicId, partitionIndex, ...DONE })
      }
    }
    return responseOf(results, member, context, services)
  }
})

/** Topics are checked at each use, because a request does not name all topics of its session, and a permission may be revoked
 *  while the request waits. */
function guardOfMember<A extends Api>(groupOf: (request: RequestOf<A>) => string | null): Guard<A, 'group' | 'topic'> {
  return (request, check) => {
    const errorCode = check.refusal('group', groupOf(request) ?? '')
    if (errorCode !== ErrorCode.NONE) return check.refuse(request, errorCode)
    return check.pass(request, name => check.refusalById('topic', name))
  }
}

// What ShareFetch and ShareAcknowledge have in common: the member, its acknowledgements, and the list of partitions in
// the response, with the new leader of each partition that has moved.

type AcknowledgingRequest = RequestOf<typeof shareAcknowledge> | RequestOf<typeof shareFetch>
type Locate = (id: PartitionId) => SharePartition | Outcome

/** The longest string that a coordinator record can store. */
const GROUP_ID_LENGTH_MAX = 32_767

function memberOf({ groupId, memberId }: AcknowledgingRequest, services: Needs): Member | Outcome {
  if (shareVersion(services) === 0) {
    return refused(ErrorCode.UNSUPPORTED_VERSION, 'share groups need the feature share.version at level 1 or higher')
  }
  if (!groupId || groupId.length > GROUP_ID_LENGTH_MAX) {
    return refused(ErrorCode.INVALID_REQUEST, `the group id must have 1 to ${GROUP_ID_LENGTH_MAX} characters`)
  }
  if (!memberId || memberId.length > MEMBER_ID_MAX) {
    return refused(ErrorCode.INVALID_REQUEST, `the member id must have 1 to ${MEMBER_ID_MAX} characters`)
  }
  return { groupId, memberId }
}

function locator({ groupId }: Member, services: Needs, topicRefusal: TopicRefusal | undefined): Locate {
  return ({ topicId, partitionIndex }) => {
    const { errorCode, partition, topic } = services.partitions.locate(null, topicId, partitionIndex)
    const denial = topicRefusal?.(errorCode === ErrorCode.UNKNOWN_TOPIC_ID ? null : topic)
    if (denial || partition === null) return refused(denial || errorCode)
    return services.shares.partitions.open(groupId, partition)
  }
}

/** Applies the acknowledgements of a request, and then closes the session if the request asks for that. Returns the
 *  result for each partition that has acknowledgements. */
function acknowledgeAll(
  request: AcknowledgingRequest,
  session: Session,
  locate: Locate,
  { shares }: Needs
): Promise<Acknowledged>[] {
  const byPartition = new Map<string, PartitionId & { batches: AcknowledgementBatch[] }>()
  for (const { topicId, partitions } of request.topics) {
    for (const { partitionIndex, acknowledgementBatches } of partitions) {
      if (acknowledgementBatches.length === 0) continue
      const key = partitionKey(topicId, partitionIndex)
      const entry = byPartition.get(key) ?? { topicId, partitionIndex, batches: [] }
      for (const batch of acknowledgementBatches) entry.batches.push(batch)
      byPartition.set(key, entry)
    }
  }
  const results = [...byPartition.values()].map(async ({ topicId, partitionIndex, batches }) => {
    const refusal = formRefusal(batches, request.isRenewAck)
    const found = refusal === null ? locate({ topicId, partitionIndex }) : refused(ErrorCode.INVALID_REQUEST, refusal)
    const { errorCode, errorMessage } =
      found instanceof SharePartition ? await found.acknowledge({ memberId: session.memberId, batches }) : found
    return { topicId, partitionIndex, errorCode, errorMessage }
  })
  if (request.shareSessionEpoch === CLOSING_EPOCH) shares.sessions.close(session)
  return results
}

interface Listed extends PartitionId {
  readonly errorCode: number
  readonly acknowledgeErrorCode?: number
  currentLeader?: { readonly leaderId: number; readonly leaderEpoch: number }
}

function responseOf<P extends Listed>(
  listed: Iterable<P>,
  { groupId }: Member,
  context: RequestContext,
  services: Needs
) {
  const topics = new Map<Uuid, { topicId: Uuid; partitions: P[] }>()
  const leaders = new Set<number>()
  for (const each of listed) {
    const { topicId, partitionIndex, errorCode, acknowledgeErrorCode } = each
    const hasMoved =
      errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER || acknowledgeErrorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (hasMoved) {
      each.currentLeader = services.partitions.locate(null, topicId, partitionIndex)
      if (each.currentLeader.leaderId >= 0) leaders.add(each.currentLeader.leaderId)
    }
    const topic = topics.get(topicId) ?? { topicId, partitions: [] }
    topic.partitions.push(each)
    topics.set(topicId, topic)
  }
  return {
    acquisitionLockTimeoutMs: services.shares.partitions.settingsOf(groupId).lockMs,
    responses: [...topics.values()],
    nodeEndpoints: [...leaders].flatMap(id => endpointOf(id, context, services) ?? [])
  }
}
