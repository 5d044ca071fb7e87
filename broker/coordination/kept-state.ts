// The state of one partition of a coordinator's topic, restored from the log and kept up to date. A follower applies
// the records below its high watermark. A new leader waits until its whole log is committed and applied. But if fewer
// replicas are in sync than min.insync.replicas, nothing is committed until other brokers return. The new leader then
// applies its whole log at once, as Kafka does. The log contains every acknowledged write, and possibly some writes
// that were not acknowledged. If applied records are truncated from the log, the state is loaded again. This class also
// writes the snapshots.
import { MoldauError } from '../../protocol/failure.ts'
import { batchesOf, hasDeleteHorizon, lastOffset, partitionLeaderEpoch } from '../../protocol/records/batch.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import type { LeaderEpoch, Offset, TopicPartition } from '../../protocol/types.ts'
import { damageOf } from '../../storage/log/log.ts'
import type { CoordinatorClock, CoordinatorLog, CoordinatorLogger, Snapshots, StoredState } from './ports.ts'
import { dropSnapshot, readSnapshot, type SnapshotPlace, writeSnapshot } from './snapshot.ts'

// Applies a range of log records to a coordinator's state. After each time slice, the event loop can do other work.

/** What was read from one batch. */
export interface ReplayedBatch {
  readonly leaderEpoch: LeaderEpoch
  readonly endOffset: Offset
  readonly records: number
  /** The number of records of unknown kinds. They are skipped, and stay in the log. */
  readonly unknown: number
  /** Whether a compaction has already set the time at which the batch's tombstones or its marker are removed. */
  readonly isExpiring: boolean
}

/** The maximum duration of one slice. */
const SLICE_MS = 8

export interface ReplayTask {
  /** Returns true when another read has replaced this read. This read then applies no more records. */
  isOver(): boolean
  applied(batch: ReplayedBatch): void
}

/** Applies the committed records from `from` to `upto`. */
export async function replay(
  state: StoredState,
  log: CoordinatorLog,
  clock: CoordinatorClock,
  { from, upto }: { readonly from: Offset; readonly upto: Offset },
  task: ReplayTask
): Promise<void> {
  let sliceEndMs = clock.monotonicMs() + SLICE_MS
  for await (const buffer of log.batches(from, upto)) {
    for (const position of batchesOf(buffer)) {
      if (task.isOver()) return
      task.applied(replayBatch(state, buffer, position, from, upto))
      if (clock.monotonicMs() < sliceEndMs) continue
      await new Promise<void>(resolve => clock.endOfTurn(resolve))
      sliceEndMs = clock.monotonicMs() + SLICE_MS
    }
  }
}

function replayBatch(state: StoredState, buffer: Buffer, position: number, from: Offset, upto: Offset): ReplayedBatch {
  const records = [...decodeRecords(buffer, position)].filter(({ offset }) => offset >= from && offset < upto)
  const unknown = records.length === 0 ? 0 : state.replay(records, buffer, position)
  const endOffset = Math.max(from, Math.min(upto, lastOffset(buffer, position) + 1))
  return {
    leaderEpoch: partitionLeaderEpoch(buffer, position),
    endOffset,
    records: records.length,
    unknown,
    isExpiring: hasDeleteHorizon(buffer, position)
  }
}

export interface KeptStateParts {
  readonly index: number
  readonly clock: CoordinatorClock
  readonly logger: CoordinatorLogger
  readonly snapshots: Snapshots
  /** Limits how many partitions read their whole log at the same time. */
  inTurn<T>(work: () => Promise<T>): Promise<T>
}

/** Statistics of the last complete read of the log. */
export interface Reading {
  readonly snapshotOffset: Offset
  records: number
  unknown: number
}

/** A position in a log: an offset, and the epoch of the record before it. If two logs contain the same position, all
 *  earlier records are the same. */
interface Position {
  readonly offset: Offset
  readonly leaderEpoch: LeaderEpoch
}

interface Waiting {
  readonly offset: Offset
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

/** The minimum number of records between two snapshots. If the state has more entries than this number, the number of
 *  entries is the minimum instead. So writing a snapshot costs no more than writing the records since the previous
 *  snapshot, and a start reads at most twice the size of the state. A clean stop always writes a snapshot. */
const RECORDS_PER_SNAPSHOT_MIN = 1_000
const REPAIR_WAIT_MS = 250
const NOWHERE: Position = { offset: -1, leaderEpoch: -1 }

export class KeptState {
  readonly #state: StoredState
  readonly #parts: KeptStateParts
  #log: CoordinatorLog | null = null
  #applied: Position = NOWHERE
  /**
   * The last snapshot may contain changes up to this position, so the snapshot is valid only for a log that contains
   * this position.
   */
  #shown: Position = NOWHERE
  /**
   * True while this broker leads the partition. The leader applies records as it appends them, instead of reading them
   * from the log.
   */
  #isLed = false
  /** The position up to which records were applied when this broker became the leader. */
  #led: Position = NOWHERE
  #isClosed = false
  /**
   * Incremented when the state is discarded or records are reverted. A read or a snapshot that began before the
   * increment is abandoned.
   */
  #history = 0
  #running: Promise<void> | null = null
  #waiting: Waiting[] = []
  #reading: Reading = { snapshotOffset: -1, records: 0, unknown: 0 }
  #recordsSinceSnapshot = 0
  #snapshotRunning: Promise<unknown> | null = null
  /** True from the decision to drop the stored snapshot until the next one is begun. */
  #isSnapshotDropped = false
  #snapshotDrop: Promise<void> | null = null
  #repairWait: { cancel(): void } | null = null

  constructor(state: StoredState, parts: KeptStateParts) {
    this.#parts = parts
    this.#state = state
  }

  /** The partition, for log lines. */
  get where(): TopicPartition {
    return { topic: this.#state.topic, partition: this.#parts.index }
  }

  get reading(): Reading {
    return this.#reading
  }

  /** Changes the log that is read. The previous log may have belonged to an earlier topic of the same name. An empty
   *  log may replace one that had other records at the same positions, so nothing that was read from that one is used. */
  attach(log: CoordinatorLog): void {
    const isNew = log !== this.#log && log.logEndOffset === 0
    if (this.#log && (isNew || this.#log.topicId !== log.topicId)) this.#forget()
    if (isNew) this.#dropSnapshot(log)
    this.#log = log
  }

  /** Called when the high watermark may have moved. Reads the log until everything is applied; only one read runs at a
   *  time. */
  keepUp(): void {
    const log = this.#log
    if (!log || this.#isLed || this.#isClosed || this.#running) return
    if (this.#fits(log) && this.#applied.offset >= readableEnd(log)) {
      this.#settle()
      return
    }
    this.#running = this.#read(log)
      .then(
        () => true,
        error => this.#wasPruned(log) || this.#failed(error)
      )
      .then(goesOn => {
        this.#running = null
        if (goesOn) this.keepUp()
      })
  }

  /** Resolves when all records below `offset` are applied. Usually only committed records are applied; if too few
   *  replicas are in sync, uncommitted records are applied too. Rejects if this broker loses the leadership or the log
   *  cannot be read. */
  reach(offset: Offset): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ offset, resolve, reject })
      this.keepUp()
    })
  }

  /**
   * Called when this broker has become the leader. From then on, records are applied as the leader appends them, and
   * are not read from the log.
   */
  lead(): void {
    this.#isLed = true
    this.#led = this.#applied
  }

  /** Called when this broker has appended and applied records as the leader. `records` is the number of records, and
   *  `offset` is the new log end offset. */
  appended(offset: Offset, leaderEpoch: LeaderEpoch, records: number): void {
    this.#applied = { offset, leaderEpoch }
    this.#recordsSinceSnapshot += records
    this.#maybeSnapshot()
  }

  /** Called when the leadership ends. The state may not be loaded yet. Machine.close has already reverted the records
   *  above the high watermark. */
  resign(): void {
    const log = this.#log
    for (const { reject } of this.#waiting.splice(0)) reject(new MoldauError('ERR_NOT_LEADER', 'leadership was lost'))
    if (!this.#isLed || !log) return
    this.#isLed = false
    // A snapshot that is being written is abandoned, because it may contain changes that were reverted.
    this.#history++
    const offset = Math.min(this.#applied.offset, log.highWatermark)
    this.#applied = offset < this.#led.offset ? this.#led : { offset, leaderEpoch: log.epochBefore(offset) }
  }

  close(): void {
    this.resign()
    this.#isClosed = true
    this.#repairWait?.cancel()
    this.#history++
  }

  /** Called at a clean stop, so that the next start has to read less of the log. */
  async saveSnapshot(): Promise<void> {
    if (this.#recordsSinceSnapshot === 0 || this.#applied.offset < this.#shown.offset) return
    await (this.#snapshotDrop ?? this.#snapshotRunning)
    await this.#writeSnapshot()
  }

  async #read(log: CoordinatorLog): Promise<void> {
    if (this.#fits(log)) await this.#readOn(log)
    else await this.#parts.inTurn(() => this.#readAll(log))
  }

  async #readAll(log: CoordinatorLog): Promise<void> {
    if (this.#applied.offset >= 0) this.#parts.logger.warn(this.where, 'coordinator-log-read-again')
    this.#forget()
    const history = this.#history
    if (this.#snapshotDrop) await this.#snapshotDrop
    const snapshot = await readSnapshot(this.#place(log), this.#state).catch(error => {
      this.#parts.logger.warn({ ...this.where, err: error }, 'coordinator-snapshot-not-read')
      return null
    })
    if (this.#isOver(log, history)) return
    // If the snapshot is damaged, a part of the snapshot may already have been applied.
    if (!snapshot) this.#state.clear()
    const offset = snapshot?.offset ?? log.logStartOffset
    this.#applied = { offset, leaderEpoch: log.epochBefore(offset) }
    if (snapshot) this.#shown = { offset: snapshot.endOffset, leaderEpoch: snapshot.leaderEpoch }
    this.#reading = { snapshotOffset: snapshot?.offset ?? -1, records: 0, unknown: 0 }
    await this.#readOn(log)
    // The log was truncated during the read. The next high watermark notification triggers a new read.
    if (!this.#isOver(log, history) && !this.#fits(log)) throw changed()
  }

  async #readOn(log: CoordinatorLog): Promise<void> {
    const history = this.#history
    const from = this.#applied.offset
    const upto = readableEnd(log)
    await replay(
      this.#state,
      log,
      this.#parts.clock,
      { from, upto },
      {
        isOver: () => this.#isOver(log, history),
        applied: ({ endOffset, leaderEpoch, records, unknown, isExpiring }) => {
          // A replica that catches up receives old tombstones, which can be removed while its snapshot is still young.
          if (isExpiring) this.#dropSnapshot(log)
          this.#applied = { offset: endOffset, leaderEpoch }
          this.#reading.records += records
          this.#reading.unknown += unknown
          this.#recordsSinceSnapshot += records
        }
      }
    )
    if (this.#isOver(log, history)) return
    // The cleaner may have removed the last records before `upto`. In this case, the read ends earlier, and the
    // position is moved to `upto` here.
    if (this.#fits(log) && this.#applied.offset < upto) {
      this.#applied = { offset: upto, leaderEpoch: log.epochBefore(upto) }
    }
    this.#maybeSnapshot()
  }

  /** Whether the log still contains everything that was applied. */
  #fits(log: CoordinatorLog): boolean {
    const { offset, leaderEpoch } = this.#applied
    if (offset < 0 || offset < log.logStartOffset || offset > log.logEndOffset) return false
    const isShown = offset >= this.#shown.offset || log.holds(this.#shown.offset, this.#shown.leaderEpoch)
    return isShown && (offset === log.logStartOffset || log.holds(offset, leaderEpoch))
  }

  /**
   * Whether the log start offset has moved past records that were not applied yet. The log must then be read from its
   * new start.
   */
  #wasPruned(log: CoordinatorLog): boolean {
    return this.#applied.offset >= 0 && this.#applied.offset < log.logStartOffset
  }

  #isOver(log: CoordinatorLog, history: number): boolean {
    return this.#isClosed || this.#isLed || this.#log !== log || this.#history !== history
  }

  #forget(): void {
    this.#history++
    this.#state.clear()
    this.#applied = NOWHERE
    this.#shown = NOWHERE
    this.#recordsSinceSnapshot = 0
  }

  #settle(): void {
    if (this.#waiting.length === 0) return
    const { offset } = this.#applied
    const ready = this.#waiting.filter(each => each.offset <= offset)
    this.#waiting = this.#waiting.filter(each => each.offset > offset)
    for (const { resolve } of ready) resolve()
  }

  /**
   * Handles a failed read. Always returns false, which means "do not read again now", because the read is retried only
   * at the next high watermark notification.
   */
  #failed(error: unknown): boolean {
    if (this.#isClosed) return false
    if (damageOf(error) !== null) {
      // What was applied stays valid, and the read goes on after the repair.
      this.#repairWait?.cancel()
      this.#repairWait = this.#parts.clock.after(REPAIR_WAIT_MS, () => this.keepUp())
      return false
    }
    const cause = error instanceof Error ? error : new Error(String(error))
    this.#forget()
    const waiting = this.#waiting.splice(0)
    if (waiting.length === 0) {
      this.#parts.logger.warn({ ...this.where, err: cause }, 'coordinator-log-not-followed')
    }
    for (const { reject } of waiting) reject(cause)
    return false
  }

  #place(log: CoordinatorLog): SnapshotPlace {
    const { snapshots, clock, index } = this.#parts
    return { snapshots, log, clock, key: `${this.#state.snapshotName}/${index}` }
  }

  #dropSnapshot(log: CoordinatorLog): void {
    if (this.#isSnapshotDropped) return
    this.#isSnapshotDropped = true
    this.#snapshotDrop = Promise.resolve(this.#snapshotRunning)
      .then(() => dropSnapshot(this.#place(log)))
      .catch(error => this.#parts.logger.warn({ ...this.where, err: error }, 'coordinator-snapshot-not-written'))
      .finally(() => {
        this.#snapshotDrop = null
      })
  }

  #maybeSnapshot(): void {
    if (this.#recordsSinceSnapshot >= Math.max(RECORDS_PER_SNAPSHOT_MIN, this.#state.size())) {
      void this.#writeSnapshot()
    }
  }

  #writeSnapshot(): Promise<unknown> {
    if (this.#snapshotDrop || !this.#state.allowsSnapshot()) return Promise.resolve()
    this.#snapshotRunning ??= this.#doWriteSnapshot().finally(() => {
      this.#snapshotRunning = null
    })
    return this.#snapshotRunning
  }

  async #doWriteSnapshot(): Promise<void> {
    const { logger } = this.#parts
    const log = this.#log
    if (!log) return
    const history = this.#history
    this.#recordsSinceSnapshot = 0
    this.#isSnapshotDropped = false
    try {
      await writeSnapshot(this.#place(log), this.#state, {
        applied: () => this.#applied,
        isCurrent: () => !this.#isClosed && this.#log === log && this.#history === history
      })
    } catch (error) {
      logger.warn({ ...this.where, err: error }, 'coordinator-snapshot-not-written')
    }
  }
}

function changed(): MoldauError {
  return new MoldauError('ERR_OUT_OF_RANGE', 'the log was truncated during the read')
}

function readableEnd(log: CoordinatorLog): Offset {
  return log.hasTooFewReplicas ? log.logEndOffset : Math.min(log.highWatermark, log.logEndOffset)
}
