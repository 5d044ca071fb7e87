// The rounds of one partition during one leadership: retention of both tiers, uploads, and the deletion of objects.
// Retention needs no request to the store, so it goes on while an upload waits for one (KAFKA-19952).
// Sweeps run beside the rounds, so that no upload waits for a listing.

import { isList, type RemoteLog, rangesOf } from '../../../../protocol/cluster/remote-log.ts'
import { isBug, isFailure, MoldauError } from '../../../../protocol/failure.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { expiryMs } from '../../../../storage/files/storage-clock.ts'
import { LocalPart } from '../../../../storage/remote/local-part.ts'
import { nextUploadEnd, type RetainedRange, retainedStart } from '../../../../storage/remote/rules.ts'
import type { ListPart } from '../../../../storage/remote/segment-lists.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import { Rounds } from '../../../runtime/rounds.ts'
import type { UploadStatus } from '../ports.ts'
import { AppendTimes } from './append-times.ts'
import { LedRemoteLog } from './led-remote-log.ts'
import type { UploadParts } from './parts.ts'

export class PartitionUploads {
  readonly remote: LedRemoteLog
  readonly #o: UploadParts
  readonly #partition: Partition
  readonly #local: LocalPart
  readonly #appendTimes: AppendTimes
  readonly #rounds: Rounds
  /** The first segment of the first list. While it is retained, the list need not be read. */
  #oldest: ListPart | null = null
  #sweptMs: number
  #sweeping: Promise<void> | null = null
  /** Of the last sweep. The rounds report it. */
  #sweepFailure: unknown = null
  /** The records below this offset are uploaded whatever their age is. */
  #wantedEnd: Offset = 0

  constructor(o: UploadParts, partition: Partition) {
    this.#o = o
    this.#partition = partition
    this.remote = new LedRemoteLog(o, partition)
    this.#local = new LocalPart(partition.log)
    const { uploadedMs } = this.remote.current
    // What an earlier leader has left waiting does not begin to wait anew.
    this.#appendTimes = new AppendTimes(uploadedMs >= 0 ? uploadedMs : this.#local.firstWrittenMs)
    this.#sweptMs = o.clock.monotonicMs()
    const { topicPartition } = partition
    this.#rounds = new Rounds({
      clock: o.clock,
      work: () => this.#work(),
      ignores: error => (error === null || !isBug(error)) && (!this.remote.isLed || isOvertaken(error)),
      onFirstFailure: err => o.logger.warn({ err, ...topicPartition }, 'remote-copy-failed'),
      onBug: err => o.logger.error({ err, ...topicPartition }, 'remote-copy-failed'),
      onResumed: () => o.logger.info(topicPartition, 'remote-copy-resumed')
    })
  }

  /** Resolves when nothing is left to do, or a step has failed. Never rejects. */
  async round(): Promise<void> {
    const { clock, dataClock, config } = this.#o
    this.#appendTimes.note(this.#partition.logEndOffset, dataClock.nowMs())
    if (clock.monotonicMs() - this.#sweptMs >= config.get('moldau.remote.sweep.interval.ms')) {
      this.remote.suspectGarbage()
    }
    this.#retain(this.#oldest === null ? [] : [this.#oldest])
    await this.#rounds.run()
    await this.#sweeping
  }

  /** Uploads all stable records if at least `bytes` are waiting. */
  async uploadTail(bytes: number): Promise<void> {
    const pendingOffset = (): Offset => this.#pendingOffset(this.remote.current)
    if ((await this.#local.bytesFrom(pendingOffset())) < bytes) return
    const wantedEnd = this.#partition.lastStableOffset
    this.#wantedEnd = wantedEnd
    if (this.#rounds.isRunning) await this.#rounds.run()
    await this.#rounds.run()
    if (pendingOffset() < wantedEnd)
      throw new MoldauError(
        'ERR_REQUEST_FAILED',
        this.#rounds.failure ?? `the upload of ${this.#partition} was interrupted`
      )
  }

  get status(): UploadStatus {
    const remote = this.remote.current
    const pendingOffset = this.#pendingOffset(remote)
    const pending = this.#local.from(pendingOffset)
    const closed = pending.filter(each => !each.isActive)
    const expired = rangesOf(remote).filter(each => each.endOffset <= this.#partition.logStartOffset)
    return {
      lagBytes: bytesOf(closed),
      lagSegments: closed.length,
      pendingBytes: bytesOf(pending),
      pendingOffset,
      pendingSinceMs: pending.length === 0 ? null : this.#appendTimes.earliestOf(pendingOffset),
      deleteLagBytes: bytesOf(expired),
      deleteLagSegments: expired.reduce((sum, each) => sum + ('count' in each ? each.count : 1), 0),
      failure: this.#rounds.failure
    }
  }

  async #work(): Promise<void> {
    const { uploads, deletions, sweeps } = this.#o.copyLimit
    // Each part goes on if the other fails: a store that is full or refuses writes can still delete, and the reverse.
    const failures: unknown[] = []
    const succeeds = <T>(step: Promise<T>): Promise<T | false> =>
      step.catch(error => {
        failures.push(error)
        this.remote.suspectGarbage()
        return false
      })
    for (let isBusy = true; isBusy;) {
      if (failures.length === 0) await succeeds(deletions.run(() => this.#expire()))
      isBusy = await succeeds(uploads.run(() => this.#upload()))
    }
    await succeeds(this.remote.giveUpFailedAttempts())
    if (this.remote.mayHaveGarbage)
      this.#sweeping ??= sweeps.run(() => this.#sweep()).finally(() => (this.#sweeping = null))
    if (this.#sweepFailure !== null) failures.push(this.#sweepFailure)
    if (failures.length > 0) throw failures.find(isBug) ?? failures.find(each => !isOvertaken(each)) ?? failures[0]
  }

  /** Raises the log start. `listed` are the first parts of the first list, as far as they are known. */
  #retain(listed: readonly ListPart[]): void {
    const partition = this.#partition
    if (!this.remote.isLed || !partition.log.config.tiering) return
    const remote = this.remote.current
    const ranges = [...withFirstSegments(remote, listed), ...this.#local.from(this.#pendingOffset(remote))]
    const { logStartOffset, lastStableOffset: stableOffset } = partition
    const view = { ranges, logStartOffset, stableOffset, nowMs: expiryMs(this.#o.dataClock) }
    const start = partition.log.deletableEnd(retainedStart(view, partition.log.config), () => this.#retain(listed))
    if (start > logStartOffset) partition.deleteRecordsBefore(start)
  }

  /** Returns whether the remote log has changed. */
  async #expire(): Promise<boolean> {
    if (!this.remote.isLed) return false
    await this.#local.measure(this.#pendingOffset(this.remote.current))
    this.#retain([])
    await this.#retainInLists()
    const remote = this.remote.current
    const { logStartOffset } = this.#partition
    if (!this.remote.isLed || remote.segments.length === 0 || logStartOffset <= remote.startOffset) return false
    await this.remote.expire(remote, logStartOffset)
    return true
  }

  /** Raises the log start segment by segment within a list. */
  async #retainInLists(): Promise<void> {
    const { log } = this.#partition
    if (log.config.retentionMs < 0 && log.config.retentionBytes < 0) return
    for (let readAt = -1; readAt !== log.logStartOffset;) {
      readAt = log.logStartOffset
      const list = this.remote.current.lists.find(each => each.endOffset > readAt)
      const isKnown = this.#oldest?.baseOffset === list?.baseOffset && (this.#oldest?.endOffset ?? 0) > readAt
      if (list === undefined || isKnown) return
      const parts = await this.remote.partsOf(list, readAt)
      this.#retain(parts)
      const oldest = parts.find(each => each.endOffset > log.logStartOffset)
      this.#oldest = oldest === undefined || isList(oldest) ? null : oldest
      if (this.#oldest !== null) return
    }
  }

  /** Null if no upload is due. */
  #dueRange(remote: RemoteLog): { from: Offset; end: Offset } | null {
    const { log, lastStableOffset: stableOffset } = this.#partition
    if (!this.remote.isLed || !log.config.tiering) return null
    // After the loss of its epochs, the log gets them back from the store (../replicas/).
    if (!this.#o.replicas.checkEpochs(this.#partition) || !log.continues(remote)) return null
    const from = this.#pendingOffset(remote)
    // The log start has passed the remote log, whose segments have to expire first.
    if (remote.segments.length > 0 && from > remote.endOffset) return null
    const pendingSinceMs = from < this.#wantedEnd ? Number.NEGATIVE_INFINITY : this.#appendTimes.earliestOf(from)
    const view = {
      from,
      ranges: this.#local.from(from),
      stableOffset,
      pendingSinceMs,
      nowMs: this.#o.dataClock.nowMs()
    }
    const end = nextUploadEnd(view, log.config.tiering)
    return end === null ? null : { from, end }
  }

  /** Returns whether there may be more to do. */
  async #upload(): Promise<boolean> {
    const { counts, dataClock } = this.#o
    const { log, topicPartition } = this.#partition
    const remote = this.remote.current
    const range = this.#dueRange(remote)
    if (range === null) {
      this.remote.abandonUpload()
      return false
    }
    counts.add(topicPartition.topic, 'copyRequests')
    this.#appendTimes.note(log.logEndOffset, dataClock.nowMs())
    try {
      const { sizeInBytes } = await this.remote.upload(remote, range.from, range.end)
      counts.add(topicPartition.topic, 'copyBytes', sizeInBytes)
      return true
    } catch (error) {
      counts.add(topicPartition.topic, 'copyErrors')
      throw error
    }
  }

  /** Never rejects. */
  async #sweep(): Promise<void> {
    try {
      if (this.remote.isLed) await this.remote.sweep()
      this.#sweptMs = this.#o.clock.monotonicMs()
      this.#sweepFailure = null
    } catch (error) {
      this.#sweepFailure = error
    }
  }

  #pendingOffset(remote: RemoteLog): Offset {
    return Math.max(remote.endOffset, this.#partition.log.localStartOffset)
  }
}

/** The log start has passed an upload, or the settings have changed during a step. */
function isOvertaken(error: unknown): boolean {
  return isFailure(error, 'ERR_OUT_OF_RANGE') || isFailure(error, 'ERR_NOT_LEADER')
}

function bytesOf(ranges: readonly { sizeInBytes: number }[]): number {
  return ranges.reduce((sum, each) => sum + each.sizeInBytes, 0)
}

/** The ranges of a remote log, in which `listed` stand for the beginning of the list that begins with them. */
function withFirstSegments(remote: RemoteLog, listed: readonly ListPart[]): RetainedRange[] {
  return rangesOf(remote).flatMap<RetainedRange>(range => {
    if (!('count' in range) || range.baseOffset !== listed[0]?.baseOffset) return [range]
    const inside = listed.filter(each => each.endOffset <= range.endOffset)
    if (inside.at(-1)?.endOffset === range.endOffset) return inside
    return [...inside, { ...range, sizeInBytes: range.sizeInBytes - bytesOf(inside) }]
  })
}
