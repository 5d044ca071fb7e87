// ListOffsets, versions 1-11: returns the offset for a timestamp. Negative timestamps have a special meaning: -1 latest
// (as far as the isolation level allows), -2 earliest, -3 the record with the largest timestamp (version 7), -4
// earliest local (version 8), -5 last tiered (version 9), -6 earliest not uploaded (version 11). For a topic
// that is not tiered, -4 returns the log start offset, and -5 and -6 return no offset, as in Kafka. With moldau's own field
// `shareGroupId`, the response also has the state of that share group in each partition, and with `timeRange` the
// offsets that a reader of that range can skip.

import { EARLIEST, EARLIEST_LOCAL, LATEST, MAX_TIMESTAMP, READ_COMMITTED } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import type { TimeRange } from '../../../protocol/records/time-bounds.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { Limiter } from '../../../storage/files/limiter.ts'
import { isDeletionKnown, mayBeDeleted, skippedRanges } from '../../features/tiering/reads/time-ranges.ts'
import { maxTimestampOffset, offsetForTimestamp } from '../../features/tiering/reads/times.ts'
import { errorCodeOf } from '../../net/error-code.ts'
import { hasLeft, type RequestContext } from '../../net/request-context.ts'
import { whenAcknowledgedIsCommitted } from '../../partitions/acknowledged.ts'
import { refusalOf } from '../../partitions/epoch-check.ts'
import { CONSUMER, DEBUGGING_CONSUMER, localReplica } from '../../partitions/local-replica.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import { divide, on, partitionErrors } from '../base/check.ts'
import { ALL_THAT_FIT, handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'config' | 'metadata' | 'partitions' | 'shares' | 'tiering' | 'clock'>

type Request = RequestOf<typeof listOffsets>
type TopicResult = NonNullable<ResponseDraft<typeof listOffsets>['topics']>[number]
type Asked = Request['topics'][number]['partitions'][number]

const LATEST_TIERED = -5
const EARLIEST_PENDING_UPLOAD = -6
/** The first version in which each special timestamp is allowed. */
const SINCE_VERSION: Readonly<Record<number, number>> = {
  [MAX_TIMESTAMP]: 7,
  [EARLIEST_LOCAL]: 8,
  [LATEST_TIERED]: 9,
  [EARLIEST_PENDING_UPLOAD]: 11
}
/** The first version with the error code OFFSET_NOT_AVAILABLE (KIP-207). */
const NOT_AVAILABLE_SINCE = 5
const LOOKUPS_AT_ONCE = 32
const SCANS_AT_ONCE = 4
/** How long a request may search for offsets to skip. A later request continues the search. */
const SCAN_MS_MAX = 5000

interface Call {
  readonly request: Request
  readonly context: RequestContext
  /** Spreads the request's lookups by time over several turns. */
  readonly lookups: Limiter
  readonly scans: Limiter
  readonly deadlineMs: number
  readonly scanDeadlineMs: number
}

interface Found {
  readonly timestamp: number
  readonly offset: number
  readonly leaderEpoch: number
}
const NOTHING: Found = { timestamp: -1, offset: -1, leaderEpoch: -1 }

export const onListOffsets = handler({
  api: listOffsets,
  elementsMax: ALL_THAT_FIT,
  permissions: {
    topic: on('TOPIC', 'DESCRIBE'),
    group: on('GROUP', 'DESCRIBE', 'to see the state of a share group'),
    keys: on('TOPIC', 'READ', 'to see the blocked keys and job errors of a share group')
  },
  guard: async (request, check) => {
    const ofGroup = request.shareGroupId === '' ? ErrorCode.NONE : check.refusal('group', request.shareGroupId)
    const { allowed, merged } = divide(
      request.topics,
      ({ name }) => ofGroup || check.refusal('topic', name),
      ({ name, partitions }, errorCode) => ({ name, partitions: partitionErrors(partitions, errorCode) })
    )
    const { topics } = await check.responseTo({ ...request, topics: allowed })
    if (request.shareGroupId === '') return { topics: merged(topics) }
    return { topics: merged(topics?.map(each => (check.has('keys', each.name) ? each : withoutRecordData(each)))) }
  },
  handle: async (request, context, services: Needs) => {
    const call = callOf(request, context, services)
    const seen = new Map<string, number>()
    for (const { name, partitions } of request.topics) {
      for (const { partitionIndex } of partitions) {
        const key = `${name}/${partitionIndex}`
        seen.set(key, (seen.get(key) ?? 0) + 1)
      }
    }
    const topics = await Promise.all(
      request.topics.map(async ({ name, partitions }) => ({
        name,
        partitions: await Promise.all(
          distinct(partitions).map(async each => {
            const isTwice = (seen.get(`${name}/${each.partitionIndex}`) ?? 0) > 1
            const answer = isTwice
              ? { errorCode: ErrorCode.INVALID_REQUEST }
              : await answerOne(call, name, each, services)
            return { partitionIndex: each.partitionIndex, ...answer }
          })
        )
      }))
    )
    return { topics }
  }
})

function callOf(request: Request, context: RequestContext, { clock, config }: Needs): Call {
  const timeoutMs = request.timeoutMs > 0 ? request.timeoutMs : config.get('remote.list.offsets.request.timeout.ms')
  const nowMs = clock.monotonicMs()
  return {
    request,
    context,
    lookups: new Limiter(LOOKUPS_AT_ONCE, { clock }),
    scans: new Limiter(SCANS_AT_ONCE, { clock }),
    deadlineMs: nowMs + timeoutMs,
    scanDeadlineMs: nowMs + Math.min(SCAN_MS_MAX, timeoutMs / 2)
  }
}

/** Describe does not permit to see record data. Keys are such data, and errors often quote it. */
function withoutRecordData(topic: TopicResult): TopicResult {
  const partitions = (topic.partitions ?? []).map(partition => ({
    ...partition,
    sharePartitions: (partition.sharePartitions ?? []).map(view => ({
      ...view,
      lastErrors: [],
      blockedKeys: (view.blockedKeys ?? []).map(each => ({ ...each, key: null, isTruncated: false }))
    }))
  }))
  return { ...topic, partitions }
}

function distinct(partitions: readonly Asked[]): Asked[] {
  return [...new Map(partitions.map(each => [each.partitionIndex, each])).values()]
}

async function answerOne(call: Call, topic: string, asked: Asked, services: Needs) {
  const { request, context } = call
  const { timestamp, partitionIndex, currentLeaderEpoch } = asked
  const since = SINCE_VERSION[timestamp]
  if (since !== undefined && context.apiVersion < since) return { errorCode: ErrorCode.UNSUPPORTED_VERSION }
  if (timestamp < EARLIEST_PENDING_UPLOAD) return { errorCode: ErrorCode.UNSUPPORTED_VERSION }
  if (request.timeRange.length > 1) return { errorCode: ErrorCode.INVALID_REQUEST }
  const leader = services.partitions.locate(topic, null, partitionIndex)
  const located = request.replicaId === DEBUGGING_CONSUMER ? localReplica(leader, partitionIndex, services) : leader
  const errorCode = refusalOf(currentLeaderEpoch, located)
  if (located.partition === null || errorCode !== ErrorCode.NONE) return { errorCode }
  try {
    const found = await find(located.partition, timestamp, call, services)
    if ('errorCode' in found) return found
    const [range] = request.timeRange
    const answer = range
      ? { ...found, timeRanges: [await describeRange(located.partition, range, call, services)] }
      : found
    if (request.shareGroupId === '') return answer
    return {
      ...answer,
      sharePartitions: [
        await services.shares.partitions.describe(request.shareGroupId, located.partition, request.includeLastErrors)
      ]
    }
  } catch (error) {
    if (!isFailure(error)) throw error
    return { errorCode: errorCodeOf(error) }
  }
}

async function find(
  partition: Partition,
  timestamp: number,
  { request, context, lookups, deadlineMs }: Call,
  services: Needs
): Promise<Found | { errorCode: number }> {
  if (timestamp === EARLIEST) return at(partition, partition.logStartOffset)
  if (timestamp === EARLIEST_LOCAL) return at(partition, partition.log.localStartOffset)
  if (timestamp === LATEST_TIERED) return latestTiered(partition)
  if (timestamp === EARLIEST_PENDING_UPLOAD) return earliestPendingUpload(partition)
  const knowsCode = context.apiVersion >= NOT_AVAILABLE_SINCE
  const notAvailable = { errorCode: knowsCode ? ErrorCode.OFFSET_NOT_AVAILABLE : ErrorCode.LEADER_NOT_AVAILABLE }
  if (isClient(request)) {
    const errorCode = await whenAcknowledgedIsCommitted(partition, services.config.get('request.timeout.ms'), services)
    if (errorCode === ErrorCode.REQUEST_TIMED_OUT) return notAvailable
    if (errorCode !== ErrorCode.NONE) return { errorCode }
  }
  const upto = visibleEnd(partition, request)
  // Until the first offset of this leader's epoch is committed, the end offset may be lower than the end offset that
  // clients got from the previous leader (Partition.scala).
  const mayGoBack = isClient(request) && partition.highWatermark < (partition.epochStartOffset ?? 0)
  if (timestamp === LATEST) {
    return mayGoBack ? notAvailable : { ...at(partition, upto), leaderEpoch: partition.leaderEpoch }
  }
  const checkLeader = leaderCheck(partition)
  const lookup = { reads: services.tiering.reads, partition, upto, deadlineMs, isAbandoned: () => hasLeft(context) }
  const found = await lookups.run(() => {
    checkLeader()
    return timestamp === MAX_TIMESTAMP ? maxTimestampOffset(lookup) : offsetForTimestamp(lookup, timestamp)
  })
  return found ?? (mayGoBack ? notAvailable : NOTHING)
}

async function describeRange(partition: Partition, range: TimeRange, call: Call, { tiering, clock }: Needs) {
  const { context, deadlineMs, scanDeadlineMs } = call
  const checkLeader = leaderCheck(partition)
  const isAbandoned = (): boolean => hasLeft(context)
  const isOver = (): boolean => isAbandoned() || clock.monotonicMs() >= scanDeadlineMs
  const lookup = { reads: tiering.reads, partition, upto: partition.highWatermark, deadlineMs, isAbandoned }
  const skipped = await call.scans.run(() => skippedRanges({ ...lookup, deadlineMs: scanDeadlineMs }, range, isOver))
  const isPartial = isOver()
  const isUncertain = await call.lookups.run(() => {
    checkLeader()
    return mayBeDeleted(lookup, range)
  })
  checkLeader()
  const isKnown = isUncertain && (await isDeletionKnown(lookup, range.since, clock.nowMs()))
  return { skipped, isPartial, mayBeDeleted: isUncertain, isDeletionKnown: isKnown }
}

/** Returns a function that throws if the log may have been truncated or closed since this call. */
function leaderCheck(partition: Partition): () => void {
  const { leaderEpoch, isLeader } = partition
  return () => {
    if (partition.leaderEpoch !== leaderEpoch || partition.isLeader !== isLeader)
      throw new MoldauError('ERR_NOT_LEADER', `the leader of ${partition} has changed`)
  }
}

function latestTiered({ remote, log }: Partition): Found {
  if (log.config.tiering === undefined || remote.endOffset <= remote.startOffset) return NOTHING
  return { timestamp: -1, offset: remote.endOffset - 1, leaderEpoch: remote.lastEpoch }
}

function earliestPendingUpload(partition: Partition): Found {
  const { remote, log } = partition
  if (log.config.tiering === undefined) return NOTHING
  const offset = Math.max(remote.endOffset, log.logStartOffset)
  // Records that have left the disk are in the store, so this broker's metadata is behind.
  return offset < log.localStartOffset ? NOTHING : at(partition, offset)
}

function isClient({ replicaId }: Request): boolean {
  return replicaId === CONSUMER
}

function visibleEnd(partition: Partition, request: Request): number {
  if (!isClient(request)) return partition.logEndOffset
  return request.isolationLevel === READ_COMMITTED ? partition.lastStableOffset : partition.highWatermark
}

function at(partition: Partition, offset: number): Found {
  return { timestamp: -1, offset, leaderEpoch: partition.log.epochs.epochForOffset(offset) ?? -1 }
}
