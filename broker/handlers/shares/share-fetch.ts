// ShareFetch, versions 1-2 (KIP-932). Stores the acknowledgements of the request, and then acquires records
// (shares/share-poll.ts). Version 2 adds the renewal of locks (KIP-1222) and record_limit (KIP-1206).
import { ErrorCode } from '../../../protocol/errors.ts'
import { shareFetch } from '../../../protocol/messages/share-fetch.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { DONE, type Outcome, refused } from '../../../replication/controller/decision.ts'
import type { TopicRefusal } from '../../fetch/read.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { OPENING_EPOCH, type PartitionId, partitionKey, type Session } from '../../shares/sessions.ts'
import { AcquireMode, type Fetched, SharePoll } from '../../shares/share-poll.ts'
import type { AcquiredRange } from '../../shares/window/acquire.ts'
import { handler, type Response } from '../base/handler.ts'
import { type Acknowledged, acknowledgeAll, locator, memberOf, type Needs, responseOf } from './share-requests.ts'

type Request = RequestOf<typeof shareFetch>

/** A session may name partitions that this broker does not know yet. This limit keeps the session's memory bounded. */
const UNKNOWN_PARTITIONS_MAX = 1000

export const onShareFetch = handler(shareFetch, answer, true)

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
  const fault = requestFault(request)
  if (fault !== null) return refused(ErrorCode.INVALID_REQUEST, fault)
  const epoch = request.shareSessionEpoch
  const session = epoch === OPENING_EPOCH ? sessions.open(member, context.signal) : sessions.resume(member, epoch)
  if ('errorCode' in session) {
    // Delay the error response, because clients retry a refused request without a backoff.
    if (session.errorCode === ErrorCode.SHARE_SESSION_LIMIT_REACHED) await pause(request.maxWaitMs, context, services)
    return session
  }
  if (!updateTargets(session, request, services)) {
    sessions.close(session)
    return refused(ErrorCode.INVALID_REQUEST, `a session can have at most ${UNKNOWN_PARTITIONS_MAX} unknown partitions`)
  }
  const tooLarge = sessions.resize(session)
  if (tooLarge !== null) return await pause(request.maxWaitMs, context, services).then(() => tooLarge)
  const locate = locator(member, services, topicRefusal)
  const pending = acknowledgeAll(request, session, locate, services)
  const wantsRecords = request.maxRecords > 0 && request.maxBytes > 0 && session.targets.size > 0
  const poll = wantsRecords ? new SharePoll({ parts, request, context, session, arrivedMs, locate }) : null
  const acknowledged = pending.length === 0 ? [] : await Promise.all(pending)
  const fetched: Fetched = poll === null ? new Map() : await poll.begin(pending.length > 0)
  count(fetched, services)
  return responseOf(listPartitions(acknowledged, fetched), member, context, services)
}

function requestFault(request: Request): string | null {
  const { shareAcquireMode: mode, isRenewAck, maxWaitMs, minBytes, maxBytes, maxRecords } = request
  if (mode !== AcquireMode.BATCH_OPTIMIZED && mode !== AcquireMode.RECORD_LIMIT) return `${mode} is not an acquire mode`
  if (isRenewAck && [maxWaitMs, minBytes, maxBytes, maxRecords].some(limit => limit !== 0)) {
    return 'MaxWaitMs, MinBytes, MaxBytes and MaxRecords must be 0 if IsRenewAck is set'
  }
  if (request.shareSessionEpoch !== OPENING_EPOCH) return null
  const acknowledges = request.topics.some(topic =>
    topic.partitions.some(each => each.acknowledgementBatches.length > 0)
  )
  return acknowledges ? 'the request that opens a session must have no acknowledgements' : null
}

function pause(ms: number, { signal }: RequestContext, { clock }: Needs): Promise<void> {
  return new Promise(resolve => {
    const timer = clock.after(ms, end)
    signal.addEventListener('abort', end)
    function end(): void {
      timer.cancel()
      signal.removeEventListener('abort', end)
      resolve()
    }
  })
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
    acquiredRecords: [] as AcquiredRange[]
  }
}

/** Lists the partitions that have acknowledgements, records or an error. */
function listPartitions(acknowledged: readonly Acknowledged[], fetched: Fetched) {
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
      partition.acquiredRecords = result.acquisition.ranges
    }
  }
  return listed.values()
}
