// The copy of one partition while this broker leads it, in one leader epoch. Performs the decisions of step.ts on the log.

import assert from 'node:assert/strict'
import { backoffMs } from '../../../../protocol/backoff.ts'
import type { PartitionReport } from '../../../../protocol/calls/mirror.ts'
import type { Stop } from '../../../../protocol/calls/mirror-description.ts'
import { ErrorCode, errorName } from '../../../../protocol/errors.ts'
import { isBug } from '../../../../protocol/failure.ts'
import { baseOffset as baseOffsetOf } from '../../../../protocol/records/batch.ts'
import { emptyBatch } from '../../../../protocol/records/empty-batch.ts'
import { type LeaderEpoch, type Offset, type TimestampMs, type Uuid, ZERO_UUID } from '../../../../protocol/types.ts'
import { abortMirroredTransactions, openMirroredTransactions } from '../../../partitions/mirrored-transactions.ts'
import type { FetchedPartition } from '../../../partitions/partition/following.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { MirrorParts } from '../parts.ts'
import { type BatchSummary, overlapBytes, receive, SPAN_MAX, summaryOf } from './batches.ts'
import { type Lag, lagAtStart } from './lag.ts'
import { type CopyRules, keepsLonger } from './rules.ts'
import { beginCopy, type Copy, fetchOffsetOf, type Input, settleAcceptance, step } from './step.ts'

export interface CopyOwner extends Pick<MirrorParts, 'clock' | 'measures' | 'tiering'> {
  /** The source's leader is to be looked up again, or the stop has changed. */
  hurry(): void
  copied(bytes: number): void
}

export interface CopyStart {
  readonly sourceTopicId: Uuid
  readonly stop: Stop | null
  readonly createdMs: TimestampMs
  readonly rules: CopyRules
  /** For a read from the object store, on the monotonic clock. */
  readonly deadlineMs: number
}

/** The copy waits for its replicas when this many bytes are not committed. */
const UNCOMMITTED_BYTES_MAX = 8 * 1024 * 1024
const BUSY_MS = 5
const SHORTEST_BACKOFF_MS = 50
const LONGEST_BACKOFF_MS = 1000
const STOPPED_BACKOFF_MS = 10_000
/** After this long without a fetch, a source without leader epochs or topic ids may have changed unnoticed. */
const TRUSTED_MS = 10_000
const OUTDATED_MS = 30_000
const NO_BYTES = Buffer.alloc(0)
export const LACKS_READ = "the source's user lacks the permission Read on the topic"

export class PartitionCopy {
  readonly partition: Partition
  readonly leaderEpoch: LeaderEpoch
  readonly sourceTopicId: Uuid
  /** Of the source's leader. The source refuses requests with another epoch. */
  sourceEpoch: LeaderEpoch = -1
  /** Why the source's leader is not known. */
  missing: string | null = 'the source has not been asked yet'
  isDeleted = false
  rules: CopyRules
  /** When the source's end was last heard, on the monotonic clock. */
  heardMs = Number.NEGATIVE_INFINITY
  /** Rises with each interruption. An answer to an earlier request is ignored. */
  turn = 0
  readonly #owner: CopyOwner
  readonly #copy: Copy
  readonly #lag: Lag
  readonly #uncommitted: { readonly endOffset: Offset; readonly bytes: number }[] = []
  #uncommittedBytes = 0
  #problem: string | null = null
  /** Whether the problem is a missing permission, which will not pass soon. */
  #isDenied = false
  #failures = 0
  #retryMs = 0
  #epochSeenMs = 0
  /** Infinite until the first answer after a comparison, so that a slow copy does more than compare. */
  #answeredMs = Number.POSITIVE_INFINITY
  #sourceEnd: Offset = -1
  #sourceStart: Offset = 0
  #hasAppended = false
  #hasEnded = false

  /** Rejects if the log cannot be read. */
  static async open(partition: Partition, start: CopyStart, owner: CopyOwner) {
    const { leaderEpoch, logEndOffset: endOffset } = partition
    const limits = { upto: endOffset, maxBytes: 1, minOneMessage: true }
    const read =
      endOffset > Math.min(partition.logStartOffset, partition.log.localStartOffset)
        ? await owner.tiering.reads.readEitherTier(partition, endOffset - 1, limits, start.deadlineMs)
        : null
    const last = read?.records[0] ? summaryOf(read.records[0], 0) : null
    const copy = beginCopy({ endOffset, last, stop: start.stop, beganMs: start.createdMs })
    return new PartitionCopy(partition, leaderEpoch, start, copy, owner, last)
  }

  private constructor(
    partition: Partition,
    leaderEpoch: LeaderEpoch,
    { sourceTopicId, rules }: CopyStart,
    copy: Copy,
    owner: CopyOwner,
    last: BatchSummary | null
  ) {
    this.partition = partition
    this.leaderEpoch = leaderEpoch
    this.sourceTopicId = sourceTopicId
    this.rules = rules
    this.#copy = copy
    this.#owner = owner
    const nowMs = owner.clock.nowMs()
    this.#lag =
      last === null
        ? lagAtStart(nowMs, nowMs)
        : lagAtStart(Math.min(nowMs, partition.log.lastAppendMs), last.maxTimestamp)
  }

  get isCurrent(): boolean {
    const { logEndOffset, log } = this.partition
    return this.#isWriter && logEndOffset === this.#copy.endOffset && !log.isOffline && !this.#hasEnded
  }

  get #isWriter(): boolean {
    const { isLeader, leaderEpoch, isReadOnly } = this.partition
    return isLeader && leaderEpoch === this.leaderEpoch && isReadOnly
  }

  get stop(): Stop | null {
    return this.#copy.stop
  }

  get isBehind(): boolean {
    return this.#copy.endOffset < this.#sourceEnd
  }

  /** True if the last fetch has shown nothing that the source's metadata could explain. */
  get isUntroubled(): boolean {
    return this.missing === null && this.#failures === 0 && this.stop === null
  }

  get isLocating(): boolean {
    return this.#copy.phase === 'locating'
  }

  get uncommittedBytes(): number {
    const { highWatermark } = this.partition
    while (this.#uncommitted[0] !== undefined && this.#uncommitted[0].endOffset <= highWatermark)
      this.#uncommittedBytes -= this.#uncommitted.shift()!.bytes
    return this.#uncommittedBytes
  }

  end(): void {
    this.#hasEnded = true
  }

  /** 0 if a request may be sent now. */
  waitMs(nowMs: number): number {
    if (!this.isCurrent || (!this.isLocating && fetchOffsetOf(this.#copy) === null)) return Number.POSITIVE_INFINITY
    if (this.#localProblem !== null) return LONGEST_BACKOFF_MS
    if (nowMs < this.#retryMs) return this.#retryMs - nowMs
    const isFenced = this.sourceEpoch >= 0 && this.sourceTopicId !== ZERO_UUID
    if (!isFenced && nowMs - this.#answeredMs > TRUSTED_MS) this.interrupt()
    return this.uncommittedBytes > UNCOMMITTED_BYTES_MAX ? BUSY_MS : 0
  }

  get fetchOffset(): Offset {
    return fetchOffsetOf(this.#copy)!
  }

  interrupt(): void {
    this.turn++
    this.#answeredMs = Number.POSITIVE_INFINITY
    this.#step({ kind: 'interrupted' })
  }

  /** The source's metadata has named this leader epoch. */
  sawEpoch(sourceEpoch: LeaderEpoch): void {
    if (sourceEpoch >= this.sourceEpoch) this.#epochSeenMs = this.#owner.clock.monotonicMs()
  }

  /** Whether this epoch comes from a broker with old metadata. Its leader could miss records, and look quiet. A lower epoch
   *  that lasts is that of a source that was restored. */
  isOutdated(sourceEpoch: LeaderEpoch): boolean {
    return sourceEpoch < this.sourceEpoch && this.#owner.clock.monotonicMs() - this.#epochSeenMs < OUTDATED_MS
  }

  /** The source's partition has another leader or epoch. */
  moved(sourceEpoch: LeaderEpoch): void {
    this.sourceEpoch = sourceEpoch
    this.#retryMs = 0
    this.interrupt()
  }

  failed(problem: string, { isDenied = false } = {}): void {
    this.#isDenied = isDenied
    this.#problem = problem
    this.interrupt()
    this.#backOff()
  }

  identified(isSameTopic: boolean): void {
    if (!isSameTopic) this.turn++
    this.#step({ kind: 'identified', isSameTopic })
  }

  accept(): void {
    this.turn++
    this.#step({ kind: 'accepted' })
  }

  located(errorCode: number, startOffset: Offset): void {
    if (errorCode !== ErrorCode.NONE || startOffset < 0) this.#refused(errorCode)
    else this.#step({ kind: 'located', startOffset, nowMs: this.#owner.clock.nowMs() })
  }

  /** An answer to ListOffsets, which may be older than the answer to a fetch. */
  endListed(errorCode: number, endOffset: Offset, askedMs: number): void {
    if (errorCode !== ErrorCode.NONE || endOffset < 0) this.#refused(errorCode)
    else this.#heard(this.#copy.phase === 'copying' ? Math.max(this.#sourceEnd, endOffset) : endOffset, askedMs)
  }

  /** Changes the bytes of the answer. */
  fetched({ errorCode, records, highWatermark, logStartOffset }: FetchedPartition, askedMs: number): void {
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
      this.#step({ kind: 'out-of-range' })
      return
    }
    if (errorCode !== ErrorCode.NONE) {
      this.#refused(errorCode)
      return
    }
    if (this.#localProblem !== null) return
    const wasCopying = this.#copy.phase === 'copying'
    if (wasCopying) this.#answeredMs = this.#owner.clock.monotonicMs()
    const bytes = records ?? NO_BYTES
    const compared = this.#copy.phase === 'comparing' ? overlapBytes(bytes, this.#copy.endOffset) : 0
    if (compared > 0) this.#receive(bytes.subarray(0, compared), highWatermark, askedMs)
    if (compared === 0 || this.#copy.phase === 'copying')
      this.#receive(bytes.subarray(compared), highWatermark, askedMs)
    const { phase, stop, endOffset } = this.#copy
    if (phase !== 'copying' || (stop !== null && !stop.isAccepted)) return
    this.#failures = 0
    this.#heard(Math.max(wasCopying ? this.#sourceEnd : -1, highWatermark), askedMs)
    if (logStartOffset <= endOffset) this.#sourceStart = logStartOffset
    this.#followLogStart()
    settleAcceptance(this.#copy, this.partition.highWatermark, this.#sourceEnd)
  }

  #receive(bytes: Buffer, highWatermark: Offset, askedMs: number): void {
    const received = receive(bytes, this.leaderEpoch)
    this.#problem = null
    this.#isDenied = false
    this.#step({
      kind: 'fetched',
      received,
      highWatermark,
      nowMs: this.#owner.clock.nowMs(),
      tookMs: this.#owner.clock.monotonicMs() - askedMs,
      tombstoneMs: this.rules.tombstoneMs,
      completeMs: this.#lag.completeMsAt(this.#copy.endOffset, this.rules.tombstoneMs),
      hasOpenTransactions: this.partition.log.producers.firstUndecidedOffset !== undefined,
      skipsDeleted: this.rules.skipsDeleted
    })
  }

  report(isPaused: boolean): PartitionReport {
    const { partition, stop } = this
    const { clock } = this.#owner
    const isComparing = this.#copy.phase !== 'copying' || this.#sourceEnd < 0 || this.#copy.doubtedMs !== null
    const reason =
      this.missing ??
      this.#localProblem ??
      this.#problem ??
      (isComparing ? 'comparing the last batch with the source' : null)
    const isStopped = stop !== null && !stop.isAccepted
    const state = isStopped
      ? 'stopped'
      : isPaused || this.rules.isExcluded
        ? 'paused'
        : this.isDeleted
          ? 'deleted'
          : reason
            ? 'waiting'
            : 'copying'
    return {
      ...partition.topicPartition,
      state,
      reason: isStopped ? stop.message : state === 'paused' ? null : reason,
      stop: isStopped ? stop : null,
      endOffset: partition.highWatermark,
      sourceEndOffset: this.#sourceEnd,
      heardAgoMs: this.#sourceEnd < 0 ? -1 : Math.round(clock.monotonicMs() - this.heardMs),
      lagMs: this.isDeleted ? 0 : Math.round(this.#lag.msAt(clock.nowMs(), this.#comparableEnd)),
      openTransactions: openMirroredTransactions(partition).length
    }
  }

  /** The offsets of a source with other records say nothing about the lag. */
  get #comparableEnd(): Offset {
    const reason = this.stop?.reason
    return reason === 'truncated' || reason === 'recreated' ? -1 : this.partition.highWatermark
  }

  /** As a produce request with acks=all would be refused. */
  get #localProblem(): string | null {
    if (this.partition.log.isDiskSpaceLow) return 'the disk has less free space than moldau.disk.reserve.bytes'
    return this.partition.hasTooFewWritableReplicas ? 'fewer replicas than min.insync.replicas are in sync' : null
  }

  /** An answer may have been long on its way, so it tells the end only as of its request, at the monotonic `askedMs`. */
  #heard(endOffset: Offset, askedMs: number): void {
    const { clock } = this.#owner
    this.#sourceEnd = endOffset
    this.heardMs = clock.monotonicMs()
    this.#lag.heard(endOffset, clock.nowMs() - (this.heardMs - askedMs), this.#comparableEnd)
  }

  #refused(errorCode: number): void {
    const isDenied = errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
    this.failed(isDenied ? LACKS_READ : `the source responds with ${errorName(errorCode)}`, { isDenied })
  }

  #backOff(): void {
    const { clock, hurry } = this.#owner
    const longestMs = this.stop || this.#isDenied ? STOPPED_BACKOFF_MS : LONGEST_BACKOFF_MS
    this.#retryMs = clock.monotonicMs() + backoffMs(++this.#failures, SHORTEST_BACKOFF_MS, longestMs)
    hurry()
  }

  #step(input: Input): void {
    const { stop } = this
    const effects = step(this.#copy, input)
    const changesLog = effects.some(each => each.kind !== 'back-off')
    if (changesLog) assert(this.#isWriter, 'a copy appends only in its leader epoch, and never after the promotion')
    for (const effect of effects) {
      if (effect.kind === 'back-off') this.#backOff()
      else if (effect.kind === 'skip') this.#skip(effect.to)
      else this.#append(effect.records)
    }
    if (changesLog) assert.equal(this.partition.logEndOffset, this.#copy.endOffset, 'the log ends where the copy does')
    if (this.stop !== stop) this.#owner.hurry()
  }

  #skip(to: Offset): void {
    abortMirroredTransactions(this.partition, this.#owner.clock.nowMs(), to - this.partition.logEndOffset)
    assert(this.partition.logEndOffset <= to, "no marker takes the offset of a source's record")
    this.#fill(to)
  }

  #fill(upto: Offset): void {
    const { partition } = this
    for (let from = partition.logEndOffset; from < upto; from += SPAN_MAX)
      partition.appendWithOffsets(emptyBatch(from, Math.min(upto, from + SPAN_MAX), this.leaderEpoch))
  }

  #append(records: Buffer): void {
    const { partition } = this
    const baseOffset = baseOffsetOf(records, 0)
    assert(baseOffset >= partition.logEndOffset, 'a batch that overlaps the copy has stopped it')
    // Followers take the start of an epoch from its first batch, and must find the same offset as the leader.
    if (!this.#hasAppended || baseOffset - partition.logEndOffset > SPAN_MAX) this.#fill(baseOffset)
    this.#hasAppended = true
    partition.appendWithOffsets(records)
    this.#uncommitted.push({ endOffset: partition.logEndOffset, bytes: records.length })
    this.#uncommittedBytes += records.length
    const counts = this.#owner.measures.topic(partition.topicPartition.topic)
    counts.recordsIn += partition.logEndOffset - baseOffset
    counts.bytesIn += records.length
    this.#owner.copied(records.length)
  }

  #followLogStart(): void {
    const { partition } = this
    const start = Math.min(this.#sourceStart, partition.highWatermark)
    // A copy with a longer retention is an archive, from the moment at which that is set.
    if (start <= partition.logStartOffset || keepsLonger(partition.log.config, this.rules.sourceRetention)) return
    partition.deleteRecordsBefore(start)
    // Storage reports a failed disk itself. A start that is lost in a crash is taken from the source again.
    partition.log.recordLogStart()?.catch(error => {
      if (isBug(error)) throw error
    })
  }
}
