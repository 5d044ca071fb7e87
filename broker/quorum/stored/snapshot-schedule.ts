// Decides when this node writes a snapshot of its committed metadata: after a number of bytes, or after some time with
// new records (KIP-630). Every node writes snapshots. The two newest snapshots are kept, and the log records covered by
// the older snapshot are deleted.
import type { Offset } from '../../../protocol/types.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { noLongerSoftDeleted } from '../../../replication/metadata/soft-deleted-topics.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'
import type { QuorumLog } from './quorum-log.ts'
import type { Uncommitted } from './uncommitted.ts'

export interface SnapshotScheduleOptions {
  readonly cache: MetadataCache
  readonly log: QuorumLog
  readonly clock: Clock
  readonly logger: Logger
  readonly highWatermark: () => Offset
  /** True while the cache has records that this node's log lacks, or does not know to be committed. */
  readonly isCacheAhead?: () => boolean
  readonly snapshotBytesMax: () => number
  readonly snapshotIntervalMs: () => number
  readonly snapshotEndOffset: Offset
  /** The size of the records after the newest snapshot. */
  readonly sizeInBytes: number
}

const TICK_MS = 500

export class SnapshotSchedule {
  readonly #o: SnapshotScheduleOptions
  #bytesSince: number
  #lastMs: number
  #endOffset: Offset
  #lastTimestamp = 0
  #writing: Promise<void> | null = null
  #isHeld = false
  /** True if a snapshot or the log is damaged. A new snapshot is then written without waiting for the size or time
   *  limit. */
  #isNeeded = false
  #timer: Timer | null = null
  /** A snapshot has to cover the last undelete or rename. Apache Kafka would replay the deletion, and
   *  delete the files. */
  #undeleteEnd: Offset = 0

  constructor(o: SnapshotScheduleOptions) {
    this.#o = o
    this.#bytesSince = o.sizeInBytes
    this.#endOffset = o.snapshotEndOffset
    this.#lastMs = o.clock.monotonicMs()
    o.cache.onChange((image, delta) => {
      const deleted = [...noLongerSoftDeleted(image, delta), ...delta.deletedTopics.keys()]
      if (deleted.some(each => image.topicsById.has(each))) this.#undeleteEnd = o.cache.endOffset
    })
    o.log.snapshots.onDamaged(() => {
      this.#isNeeded = true
      this.#maybe()
    })
  }

  start(): void {
    this.#arm()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = null
  }

  committed(batches: readonly Uncommitted[]): void {
    for (const { sizeInBytes, maxTimestamp } of batches) {
      this.#bytesSince += sizeInBytes
      this.#lastTimestamp = maxTimestamp
    }
  }

  /** Called before a snapshot of the leader is installed. Resolves when this node is not writing a snapshot. No new
   *  snapshot begins until `installed` is called. */
  async hold(): Promise<void> {
    this.#isHeld = true
    await this.#writing?.catch(() => {})
  }

  installed(endOffset: Offset): void {
    this.#isHeld = false
    this.#endOffset = endOffset
    this.#bytesSince = 0
    this.#lastMs = this.#o.clock.monotonicMs()
  }

  async maybe(): Promise<void> {
    const { cache, clock, log, snapshotBytesMax, snapshotIntervalMs } = this.#o
    const covered = this.#isNeeded ? log.log.logStartOffset : this.#endOffset
    if (this.#writing || this.#isHeld || cache.endOffset <= covered || this.#o.isCacheAhead?.()) return
    // Write no snapshot during a metadata transaction: the image does not contain the transaction's records yet, so the
    // snapshot would lack these records.
    if (cache.image.isInTransaction) return
    const isDue =
      this.#isNeeded ||
      this.#undeleteEnd > this.#endOffset ||
      clock.monotonicMs() - this.#lastMs >= snapshotIntervalMs()
    if (!isDue && this.#bytesSince < snapshotBytesMax()) return
    this.#writing = this.#write()
    try {
      await this.#writing
    } finally {
      this.#writing = null
    }
  }

  async #write(): Promise<void> {
    const { cache, clock, highWatermark, log, logger } = this.#o
    const began = clock.monotonicMs()
    const { endOffset } = cache
    const id = { endOffset, epoch: log.log.epochs.epochForOffset(endOffset - 1) ?? log.lastEpoch }
    const image = cache.image.copy()
    this.#bytesSince = 0
    this.#lastMs = began
    this.#endOffset = endOffset
    const { kraftVersion, voters } = log.voters.at(endOffset)
    const header = {
      voters: kraftVersion === 0 ? null : voters,
      lastContainedLogTimestamp: this.#lastTimestamp || clock.nowMs()
    }
    const needed = await log.snapshots.write(image, id, header, clock)
    this.#isNeeded = false
    if (needed > log.log.logStartOffset) {
      log.log.advanceLogStartOffset(needed)
      log.log.deleteOldSegments(highWatermark(), clock.nowMs())
    }
    logger.info({ ...id, ms: Math.round(clock.monotonicMs() - began) }, 'metadata-snapshot-written')
  }

  #arm(): void {
    this.#timer = this.#o.clock.after(TICK_MS, () => {
      this.#maybe()
      this.#arm()
    })
  }

  #maybe(): void {
    this.maybe().catch(error => this.#o.logger.error({ err: error }, 'metadata-snapshot-failed'))
  }
}
