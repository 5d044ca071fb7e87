// Reads the partitions of one fetch, within the limits of the request. Whole batches are read from memory or from the
// disk, and for consumers also from the cache of the object store. Followers can read up to the log end offset, consumers up to the high watermark, or with read_committed up to
// the last stable offset. A follower's fetch offset also confirms that the follower has synced all earlier records.
// Followers serve only kafkajs, consumers in their rack (nearest-replica.ts) and debugging consumers (replica id -2).
import { REPLACING_CLIENT_ID } from '../../protocol/calls/replacement.ts'
import { READ_COMMITTED } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Holds } from '../../protocol/memory-pool.ts'
import type { fetch } from '../../protocol/messages/fetch.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import type { Offset } from '../../protocol/types.ts'
import { isAwaited, isStaleBrokerEpoch } from '../../replication/leader.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import {
  type DamagedRange,
  damageOf,
  inOrderOfRecords,
  type Log,
  type ReadResult,
  type SpanRead
} from '../../storage/log/log.ts'
import type { BrokerConfig } from '../config/config.ts'
import { type ResponseMemory, SMALL_ANSWER_BYTES, SPAN_BYTES_PER_BYTE } from '../net/memory/responses.ts'
import type { RequestContext } from '../net/request-context.ts'
import { refusalOf } from '../partitions/epoch-check.ts'
import { CONSUMER, DEBUGGING_CONSUMER, localReplica } from '../partitions/local-replica.ts'
import type { Partition } from '../partitions/partition/partition.ts'
import type { Located, Partitions } from '../partitions/partitions.ts'
import type { ByteLimit, ReplicationThrottle } from '../quotas/replication.ts'
import type { Clock } from '../runtime/clock.ts'
import type { PacedWaiters } from '../runtime/waiters.ts'
import { noteFollower } from './follower-progress.ts'
import type { IdleTargets } from './idle-targets.ts'
import { isServedByFollower, NO_REPLICA, nearestFollower } from './nearest-replica.ts'
import { failed, movedToStore, nothingFrom, type Result, resultOf, unreadable } from './result.ts'
import type { FetchTarget } from './sessions.ts'
import { isRemote, type StoreReads } from './store-reads.ts'
import { StoreWaits } from './store-waits.ts'
import type { SharedRead, WokenFetches } from './woken.ts'

// Reads large ranges for consumers as spans of a segment file, which sendfile(2) sends without a copy in this process.
// When memory is short, a large batch is sent from its file in any case, so that a consumer that does not read holds none.

interface SpanPlan {
  readonly context: { readonly holds?: Holds | undefined }
  readonly responseMemory: ResponseMemory
}

interface BatchPlan extends SpanPlan {
  readonly replicaId: number
  readonly sendsFiles: boolean
}

/** Decides about a first batch that is larger than the memory reserved for its read. */
export class FirstBatch {
  reservedBytes: number
  /** Set if the batch is sent from its file. */
  span: SpanRead | null = null
  readonly #plan: BatchPlan
  readonly #log: Log
  readonly #from: Offset

  constructor(plan: BatchPlan, log: Log, from: Offset, reservedBytes: number) {
    this.#plan = plan
    this.#log = log
    this.#from = from
    this.reservedBytes = reservedBytes
  }

  /** Returns true if the batch may be read into memory. */
  readonly mayExceed = (bytes: number): boolean => {
    if (bytes <= this.reservedBytes) return true
    const { context, responseMemory, replicaId, sendsFiles } = this.#plan
    // Followers also read records that are not in the file yet.
    if (replicaId < 0 && context.holds && !responseMemory.isPlenty(bytes)) {
      this.span ??= this.#log.readBatchSpan(this.#from, { holds: context.holds, isDirect: sendsFiles })
      // The file has another batch there if the read has skipped compacted batches.
      if (this.span?.sizeInBytes === bytes && bytes > SMALL_ANSWER_BYTES) return false
      this.span = null
    }
    if (!responseMemory.exceed(this.reservedBytes, bytes)) return false
    this.reservedBytes = bytes
    return true
  }
}

/** Returns null if the records have to be read into memory. */
export function readAsSpan(
  { context: { holds }, responseMemory }: SpanPlan,
  log: Log,
  o: { readonly from: Offset; readonly upto: Offset; readonly wanted: number; readonly isReadCommitted: boolean }
): SpanRead | null {
  const { from, upto, wanted, isReadCommitted } = o
  if (!holds || !log.isLargeRead(from, upto, wanted)) return null
  const asked = responseMemory.ask(Math.ceil(wanted / SPAN_BYTES_PER_BYTE), false)
  if (asked === 0) return null
  const maxBytes = Math.min(wanted, asked * SPAN_BYTES_PER_BYTE)
  const read = log.readSpan(from, { upto, maxBytes, holds, isReadCommitted })
  responseMemory.settle(asked, Math.ceil((read?.sizeInBytes ?? 0) / SPAN_BYTES_PER_BYTE))
  return read
}

/** The first version of the request with which clients may read from followers (KIP-392; FetchParams.java,
 *  fetchOnlyLeader). */
const REPLICAS_SINCE = 11
/** A read up to this size is copied into one buffer that several fetches share. For so few bytes, one copy is cheaper
 *  than sending the pieces separately. */
const SHARED_BYTES_MAX = 64 * 1024
/** Older clients are not told about trouble with the object store or about damaged records, and just get no records. One of them is kafkajs, which
 *  drops the whole response if one partition has an error, and ends its consumer after five such responses. */
const STORE_ERRORS_SINCE = 12
/** A response counts as full after this many batches have not fitted into its remainder. Each attempt can read as much
 *  as that remainder from the disk, and a fetch can have thousands of partitions. */
const MISFITS_MAX = 4
/** Checking this many bytes of spans blocks the event loop for about a millisecond, and a fetch can have 25 times as many.
 *  Producers can write less in a turn (net/turn-work.ts), so a consumer still catches up. */
const SPAN_BYTES_PER_TURN = 2 * 1024 * 1024

/** The parts of the broker that a fetch uses. */
export interface FetchServices {
  readonly nodeId: number
  readonly clock: Clock
  readonly leaderThrottle: ReplicationThrottle
  readonly metadata: MetadataCache
  readonly partitions: Partitions
  readonly wokenFetches: WokenFetches
  readonly config: BrokerConfig
  readonly tiering: { readonly reads: StoreReads }
}

/** Returns the error code if the client may not read a topic, otherwise NONE. `name` is null if the request has an
 *  unknown topic id. */
export type TopicRefusal = (name: string | null) => number

/** What a fetch asks for, and its limits. These values do not change while the fetch waits. */
export interface FetchPlan {
  readonly request: RequestOf<typeof fetch>
  readonly context: RequestContext
  readonly services: FetchServices
  readonly targets: FetchTarget[]
  /** The partitions of the session that are not in `targets`. */
  readonly idle: IdleTargets<FetchTarget> | undefined
  /** Undefined if the client may read all topics. */
  readonly topicRefusal: TopicRefusal | undefined
  readonly maxBytes: number
  readonly responseMemory: ResponseMemory
  /** The id of a follower, -1 for a consumer, -2 for a debugging consumer. */
  readonly replicaId: number
  readonly deadlineMs: number
  /** Whether consumers are sent to the followers in their racks. */
  readonly selectsReplicas: boolean
  /** kafkajs stays with a former leader, and would join its group again after NOT_LEADER_OR_FOLLOWER. */
  readonly isKafkajs: boolean
  /** Whether large reads for a consumer may go from the file directly to the socket. */
  readonly sendsFiles: boolean
}

/** One attempt to read all partitions of a fetch. A fetch that has to wait needs several passes. */
export class Pass {
  readonly plan: FetchPlan
  /** Whether this is the first pass of the fetch. Only the first pass records a follower's fetch offset in the leader's
   *  state. */
  readonly isFirst: boolean
  /** The results so far, one for each target, in the requested order. */
  readonly results: Result[] = []
  /** The unused part of `maxBytes`. */
  leftBytes: number
  /** The number of partitions whose next batch was larger than `leftBytes`. */
  misfits = 0
  /** The set in which this consumer has to wait for the next round of wake-ups, even if there are records to read
   *  already. Null if the consumer need not wait for a round. */
  restsWith: PacedWaiters | null = null
  /** Time until the throttle allows reading a partition that this pass skipped. */
  throttledMs = Number.POSITIVE_INFINITY
  /** True if the response must not wait for more bytes. */
  isUrgent = false
  /** Null unless a partition waits for the object store. */
  storeWaits: StoreWaits | null = null

  constructor(plan: FetchPlan, isFirst: boolean) {
    this.plan = plan
    this.isFirst = isFirst
    this.leftBytes = plan.maxBytes
  }

  add(result: Result): void {
    this.leftBytes -= result.sizeInBytes
    this.results.push(result)
  }
}

export function locate(target: FetchTarget, { services, replicaId, context, request, isKafkajs }: FetchPlan): Located {
  if (target.topic === null && target.topicId !== '') {
    target.topic = services.metadata.image.topicsById.get(target.topicId)?.name ?? null
  }
  const located = services.partitions.locateTarget(target.topic, target.topicId, target.partition)
  if (located.partition !== null || replicaId >= 0 || context.apiVersion < REPLICAS_SINCE) return located
  const local = localReplica(located, target.partition, services)
  if (replicaId === DEBUGGING_CONSUMER || local.partition === null) return local
  const { nodeId, metadata } = services
  const isInRack = request.rackId !== '' && metadata.image.brokers.get(nodeId)?.rack === request.rackId
  const mayServe = isKafkajs || isInRack
  return mayServe && isServedByFollower(nodeId, local.partition, metadata.image, target.fetchOffset) ? local : located
}

/** Reads partitions in the requested order. The first partition with records may exceed the byte limits, so that a
 *  batch larger than the limits can still be delivered. */
export function readAll(plan: FetchPlan, isFirst: boolean): Pass | Promise<Pass> {
  // Releases the records of an earlier pass, because this pass reads them again.
  plan.context.holds?.letGo()
  plan.responseMemory.clear()
  const pass = new Pass(plan, isFirst)
  const pending = readOn(pass)
  return pending === null ? pass : readRest(pass, pending)
}

async function readRest(pass: Pass, first: Promise<Result>): Promise<Pass> {
  for (let pending: Promise<Result> | null = first; pending !== null; pending = readOn(pass)) pass.add(await pending)
  return pass
}

/** Reads the partitions that have no result yet. Returns a promise if the rest has to wait for the disk or for another
 *  turn of the event loop, and null when all partitions have been read. */
function readOn(pass: Pass): Promise<Result> | null {
  const { targets, services } = pass.plan
  let spanBytes = 0
  for (let index = pass.results.length; index < targets.length; index++) {
    const result = readOne(pass, targets[index]!)
    if (result instanceof Promise) return result
    if (result.span) spanBytes += result.sizeInBytes
    if (spanBytes >= SPAN_BYTES_PER_TURN && index + 1 < targets.length) return atEndOfTurn(services.clock, result)
    pass.add(result)
  }
  return null
}

function atEndOfTurn(clock: Clock, result: Result): Promise<Result> {
  return new Promise(resolve => clock.endOfTurn(() => resolve(result)))
}

function readOne(pass: Pass, target: FetchTarget): Result | Promise<Result> {
  const { plan, leftBytes } = pass
  const minOneMessage = leftBytes === plan.maxBytes
  const located = locate(target, plan)
  // A session remembers the name, but a topic that is undeleted may get another one, with other ACLs.
  const denial = plan.topicRefusal?.(located.topic || target.topic) ?? ErrorCode.NONE
  if (denial !== ErrorCode.NONE) return failed(denial, -1, -1)
  const { leaderId, leaderEpoch, partition } = located
  // Any negative epoch means that there is no epoch (FetchRequest.java, optionalEpoch).
  const claimed = Math.max(-1, target.currentLeaderEpoch)
  const refusal = refusalOf(claimed, located)
  if (partition === null || refusal !== ErrorCode.NONE) return failed(refusal, leaderId, leaderEpoch)
  if (!isServed(plan, partition)) return failed(ErrorCode.NOT_LEADER_OR_FOLLOWER, leaderId, leaderEpoch)
  const upto = readableEnd(plan, partition)
  const { fetchOffset } = target
  // The position may be from another topic of this name, so it is not checked either.
  if (partition.areReadsPaused && plan.replicaId === CONSUMER && plan.context.clientId !== REPLACING_CLIENT_ID)
    return resultOf(partition, leaderId, upto, nothingFrom(upto), null)
  if (needsLostEpochs(target, partition)) return failed(ErrorCode.OFFSET_NOT_AVAILABLE, leaderId, leaderEpoch)
  const diverging = divergence(target, partition)
  if (diverging !== null && diverging !== 'unknown')
    return resultOf(partition, leaderId, upto, nothingFrom(upto), diverging)
  const isOutside = fetchOffset < partition.logStartOffset || fetchOffset > partition.logEndOffset
  if (isOutside || diverging) {
    const deletedTime = plan.replicaId >= 0 ? partition.log.deletedTime() : null
    const result = failed(ErrorCode.OFFSET_OUT_OF_RANGE, leaderId, leaderEpoch)
    return deletedTime === null ? result : { ...result, deletedTime }
  }
  const isInStore = fetchOffset < partition.log.localStartOffset
  if (isInStore && plan.replicaId >= 0) return movedToStore(partition)
  // Before the read, because records that are appended during the read would make the follower appear to lag.
  if (pass.isFirst && plan.replicaId >= 0) {
    noteFollower(partition, target, plan.replicaId, plan.request.replicaState.replicaEpoch)
  }
  // Pretend that the read has reached the end, so that the unread records do not count towards fetch.min.bytes.
  if (target.window?.isFull)
    return { ...resultOf(partition, leaderId, upto, nothingFrom(upto), null), isWindowFull: true }
  const nothing = (): Result => resultOf(partition, leaderId, upto, nothingFrom(fetchOffset), null)
  const preferredReadReplica = preferredReplica(plan, partition, fetchOffset)
  if (preferredReadReplica !== NO_REPLICA) {
    pass.isUrgent = true
    return { ...nothing(), preferredReadReplica }
  }
  const isFull = !minOneMessage && (leftBytes <= 0 || pass.misfits >= MISFITS_MAX)
  if (fetchOffset >= upto || isFull) return nothing()
  const end = unheldEnd(plan, partition, fetchOffset)
  if (fetchOffset >= end) return resultOf(partition, leaderId, upto, nothingFrom(upto), null)
  // Waiting for fetch.min.bytes would not add records.
  if (end < upto) pass.isUrgent = true
  if (pass.isFirst && isToRest(plan, target, partition)) {
    pass.restsWith = partition.consumers
    return nothing()
  }
  // Negative limits count as 0.
  const wanted = Math.max(0, Math.min(leftBytes, target.partitionMaxBytes))
  if (isInStore) return readRemote(pass, partition, fetchOffset, wanted)
  const limit = limitOf(plan, partition)
  if (limit === null) return readRecords(pass, partition, fetchOffset, end, wanted)
  return readThrottled(pass, partition, fetchOffset, wanted, limit)
}

function preferredReplica(plan: FetchPlan, { leadership }: Partition, fetchOffset: Offset): number {
  const { rackId } = plan.request
  if (!plan.selectsReplicas || plan.replicaId !== CONSUMER || rackId === '' || leadership === null) return NO_REPLICA
  const { listenerName } = plan.context
  return nearestFollower(leadership, plan.services.metadata.image, { rackId, listenerName, fetchOffset })
}

/** The leader's replication throttle for this follower, or null. A follower on which the high watermark depends is
 *  never throttled, because throttling it would delay producers. */
function limitOf({ replicaId, services }: FetchPlan, { leadership, topicPartition }: Partition): ByteLimit | null {
  if (replicaId < 0 || leadership === null || !services.leaderThrottle.isActive) return null
  const follower = leadership.followers.get(replicaId)
  if (follower === undefined || isAwaited(leadership, replicaId, follower)) return null
  return services.leaderThrottle.limitOf(topicPartition, replicaId)
}

function readThrottled(
  pass: Pass,
  partition: Partition,
  from: Offset,
  wanted: number,
  limit: ByteLimit
): Result | Promise<Result> {
  const upto = partition.logEndOffset
  const reserved = limit.reserve(Math.max(1, wanted))
  if (reserved === 0) {
    pass.throttledMs = Math.min(pass.throttledMs, limit.waitMs)
    // Pretend that the read reached the log end offset, so that the unread records do not wake the delayed fetch.
    return resultOf(partition, partition.leaderId, upto, nothingFrom(upto), null)
  }
  const settled = (result: Result): Result => {
    limit.settle(reserved, result.sizeInBytes)
    // Respond now: a second read pass would charge these bytes to the throttle again.
    if (result.sizeInBytes > 0) pass.isUrgent = true
    return result
  }
  const result = readRecords(pass, partition, from, upto, reserved)
  return result instanceof Promise ? result.then(settled) : settled(result)
}

/** When a fetch that has nothing to return stops waiting for the object store. As in Kafka, this may be after the time
 *  limit of the request. */
export function storeDeadlineMs({ deadlineMs, request, services }: FetchPlan): number {
  return deadlineMs + Math.max(0, services.config.get('remote.fetch.max.wait.ms') - request.maxWaitMs)
}

/** Takes what the cache has. Otherwise the partition has no records in this pass, and the fetch is woken when they have
 *  arrived. */
function readRemote(pass: Pass, partition: Partition, from: Offset, wanted: number): Result | Promise<Result> {
  const { plan, leftBytes } = pass
  const { responseMemory, context, services } = plan
  const { leaderId, leaderEpoch } = partition
  if (plan.replicaId >= 0) return movedToStore(partition)
  const upto = unheldEnd(plan, partition, from)
  const minOneMessage = leftBytes === plan.maxBytes
  const maxBytes = responseMemory.ask(wanted, minOneMessage)
  if (maxBytes === 0 && wanted > 0) return resultOf(partition, leaderId, upto, nothingFrom(from), null)
  let reservedBytes = maxBytes
  const mayExceed = (bytes: number): boolean => {
    if (!responseMemory.exceed(reservedBytes, bytes)) return false
    reservedBytes = bytes
    return true
  }
  const { reads } = services.tiering
  const loading = pass.storeWaits?.nextLoading(leftBytes) ?? 'urgent'
  const o = { upto, maxBytes, minOneMessage, mayExceed, holds: context.holds, loading, isConsumer: true }
  const read = reads.read(partition, from, o)
  responseMemory.settle(reservedBytes, read.kind === 'records' ? read.sizeInBytes : 0)
  if (read.kind === 'local') return readRecords(pass, partition, read.from, upto, wanted)
  if (read.kind === 'records') {
    const result = resultOf(partition, leaderId, upto, read, null)
    if (plan.request.isolationLevel !== READ_COMMITTED) return result
    return { ...result, aborted: inOrderOfRecords(read.aborted, read.records) }
  }
  // The error comes only at the end of the wait, because clients would fetch again at once.
  const isTold = read.failure !== null && context.apiVersion >= STORE_ERRORS_SINCE
  if (isTold && services.clock.monotonicMs() >= storeDeadlineMs(plan))
    return unreadable(read.failure, leaderId, leaderEpoch)
  pass.storeWaits ??= new StoreWaits(reads)
  pass.storeWaits.add(read, wanted)
  // Pretend that the read has reached the end, so that the unread records do not count towards fetch.min.bytes.
  return resultOf(partition, leaderId, upto, nothingFrom(upto), null)
}

function readRecords(
  pass: Pass,
  partition: Partition,
  fetchOffset: Offset,
  upto: Offset,
  wanted: number
): Result | Promise<Result> {
  const { plan, leftBytes } = pass
  const { responseMemory } = plan
  const { leaderId, leaderEpoch } = partition
  const minOneMessage = leftBytes === plan.maxBytes
  const isReadCommitted = plan.request.isolationLevel === READ_COMMITTED
  const logVersion = plan.replicaId >= 0 ? partition.logVersion : undefined
  const resultWith = (read: ReadResult | SharedRead): Result => {
    const result = resultOf(partition, leaderId, upto, read, null, logVersion)
    return isReadCommitted ? withAborted(result, partition, fetchOffset, read) : result
  }
  if (plan.replicaId < 0 && plan.sendsFiles) {
    const span = readAsSpan(plan, partition.log, { from: fetchOffset, upto, wanted, isReadCommitted })
    if (span !== null) return resultWith(span)
  }
  const maxBytes = responseMemory.ask(wanted, minOneMessage)
  if (maxBytes === 0 && wanted > 0) return resultOf(partition, leaderId, upto, nothingFrom(fetchOffset), null)
  const first = new FirstBatch(plan, partition.log, fetchOffset, maxBytes)
  const done = (read: ReadResult | SharedRead): Result => {
    responseMemory.settle(first.reservedBytes, read.sizeInBytes)
    if (read.sizeInBytes === 0 && !minOneMessage && wanted === leftBytes) pass.misfits++
    // After a removal during the read, the records may be from either version of the log. The follower fetches again.
    if (logVersion && logVersion.removalCount !== partition.log.removals.count) {
      pass.isUrgent = true
      return resultWith(nothingFrom(fetchOffset))
    }
    return resultWith(read.sizeInBytes === 0 && first.span !== null ? first.span : read)
  }
  const refused = (error: unknown): Result => {
    responseMemory.settle(first.reservedBytes, 0)
    const damage = damageOf(error)
    return damage === null ? unreadable(error, leaderId, leaderEpoch) : damaged(plan, partition, upto, damage)
  }
  try {
    const read = readShared(plan, partition, fetchOffset, upto, maxBytes, minOneMessage ? first : null)
    if (!(read instanceof Promise)) return done(read)
    // If the segment has left the disk during the read, the store has the records and their aborted transactions.
    const fromStore = (): Result | Promise<Result> | null => {
      if (!isRemote(partition, fetchOffset)) return null
      responseMemory.settle(first.reservedBytes, 0)
      return readRemote(pass, partition, fetchOffset, wanted)
    }
    return read.then(
      found => fromStore() ?? done(found),
      error => fromStore() ?? refused(error)
    )
  } catch (error) {
    return refused(error)
  }
}

/** A consumer waits for the repair as it would for new records. It gets an error only after an attempt has failed. */
function damaged({ replicaId, context }: FetchPlan, partition: Partition, upto: Offset, damage: DamagedRange): Result {
  // Pretend that the read has reached the end, so that the unread records do not count towards fetch.min.bytes.
  const result = resultOf(partition, partition.leaderId, upto, nothingFrom(upto), null)
  const isTold = replicaId !== CONSUMER || (damage.whyUnrepaired !== null && context.apiVersion >= STORE_ERRORS_SINCE)
  return isTold ? { ...result, errorCode: ErrorCode.KAFKA_STORAGE_ERROR, damage } : result
}

function withAborted(
  result: Result,
  { log }: Partition,
  from: Offset,
  read: { readonly header?: Buffer; readonly endOffset: Offset }
): Result {
  const { records, readEnd: endOffset, leaderId, leaderEpoch } = result
  if (records.length === 0 && !result.span) return result
  // Retention may have deleted the segment, including its index of aborted transactions, during the read.
  if (from < log.logStartOffset) return failed(ErrorCode.OFFSET_OUT_OF_RANGE, leaderId, leaderEpoch)
  try {
    const aborted = log.abortedIn(from, { records: read.header ? [read.header] : records, endOffset })
    return aborted.length === 0 ? result : { ...result, aborted }
  } catch (error) {
    return unreadable(error, leaderId, leaderEpoch)
  }
}

function isToRest(
  { targets, services, deadlineMs, replicaId }: FetchPlan,
  target: FetchTarget,
  { consumers }: Partition
) {
  if (replicaId !== CONSUMER || targets.length !== 1) return false
  const restMs = consumers.restMs(target.fetchOffset)
  return restMs > 0 && services.clock.monotonicMs() + restMs < deadlineMs
}

/** Consumers at the end of a log are woken by the same append, and usually ask for the same records. These records are
 *  read once for all of them. */
function readShared(
  { services: { wokenFetches }, context: { holds }, replicaId, sendsFiles }: FetchPlan,
  partition: Partition,
  from: Offset,
  upto: Offset,
  maxBytes: number,
  first: FirstBatch | null
): SharedRead | ReadResult | Promise<ReadResult> {
  const minOneMessage = first !== null
  const o = {
    upto,
    maxBytes,
    minOneMessage,
    mayExceed: first?.mayExceed,
    holds,
    mayReadSync: sendsFiles && minOneMessage
  }
  // A follower cannot use the shared read: followers need every batch, but reads for consumers skip empty batches.
  // Debugging consumers compare and repair replicas, and need every batch too.
  if (replicaId >= 0 || replicaId === DEBUGGING_CONSUMER) return partition.log.read(from, o)
  if (!wokenFetches.isShared) return partition.log.readForConsumer(from, o)
  const { shared } = wokenFetches
  if (shared?.partition === partition && shared.from === from && shared.upto === upto && shared.maxBytes === maxBytes) {
    return shared
  }
  const read = partition.log.readForConsumer(from, o)
  if (read instanceof Promise) return read
  const { records, sizeInBytes, endOffset } = read
  // Do not share a result that exceeds `maxBytes`. Only the first partition of a request may exceed the limit, and this
  // partition may not be the first in another request.
  if (sizeInBytes === 0 || sizeInBytes > Math.min(maxBytes, SHARED_BYTES_MAX)) return read
  const joined = {
    partition,
    from,
    upto,
    maxBytes,
    sizeInBytes,
    endOffset,
    records: [Buffer.concat(records, sizeInBytes)]
  }
  wokenFetches.shared = joined
  return joined
}

/** Whether the leader serves this fetch. Consumers are always served. A follower must be a replica of the partition and
 *  must not send a stale broker epoch (Partition.scala, followerReplicaOrThrow; KIP-903). */
function isServed({ request, replicaId }: FetchPlan, { leadership }: Partition): boolean {
  if (replicaId < 0) return true
  if (leadership === null || !leadership.followers.has(replicaId)) return false
  return !isStaleBrokerEpoch(leadership, replicaId, request.replicaState.replicaEpoch)
}

export function readableEnd({ request, replicaId }: FetchPlan, partition: Partition): Offset {
  if (replicaId >= 0) return partition.logEndOffset
  return request.isolationLevel === READ_COMMITTED ? partition.lastStableOffset : partition.highWatermark
}

function unheldEnd(plan: FetchPlan, partition: Partition, from: Offset): Offset {
  const upto = readableEnd(plan, partition)
  const isExempt = plan.replicaId !== CONSUMER || plan.context.clientId === REPLACING_CLIENT_ID
  return isExempt ? upto : plan.services.partitions.readHolds.endOfRead(partition, from, upto)
}

/** Whether the fetcher's last epoch is among those that this log has yet to take from the store. */
function needsLostEpochs({ lastFetchedEpoch }: FetchTarget, { log }: Partition): boolean {
  return lastFetchedEpoch >= 0 && log.lacksEpochs && lastFetchedEpoch < (log.epochs.entries[0]?.epoch ?? Infinity)
}

/** Checks whether the fetcher's log diverges from this log (KIP-320): this log lacks the fetcher's last epoch, or that
 *  epoch ends before the fetch offset. Returns null if the logs agree. Returns 'unknown' if no end offset can be found
 *  for that epoch, in which case the fetcher gets OFFSET_OUT_OF_RANGE (Partition.scala, readRecords). */
function divergence(target: FetchTarget, partition: Partition): Result['divergingEpoch'] | 'unknown' {
  if (target.lastFetchedEpoch < 0) return null
  const found = partition.log.epochs.endOffsetFor(target.lastFetchedEpoch, partition.logEndOffset)
  const { leaderEpoch, endOffset } = found
  if (leaderEpoch < 0 || endOffset < 0) return 'unknown'
  const diverges = leaderEpoch < target.lastFetchedEpoch || endOffset < target.fetchOffset
  return diverges ? { epoch: leaderEpoch, endOffset } : null
}
