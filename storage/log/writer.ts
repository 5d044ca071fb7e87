// Writes the appends of a log to its files and syncs them. Appends are queued, and soon written together. With the
// flush policy group-commit, a new fdatasync starts when the previous one returns, and covers everything written since.
// An end offset is published only when all files with data below that offset are synced, as well as the directory if a
// file is new. So after a new segment has begun, nothing is published before the previous segment is durable. A failed
// write or sync is final: it is never repeated, it is reported once, and nothing is published afterwards.
import assert from 'node:assert/strict'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { Holds, memoryPool } from '../../protocol/memory-pool.ts'
import type { Offset } from '../../protocol/types.ts'
import type { Segment } from './segment.ts'
import { SyncRound } from './sync-round.ts'
import type { FailedOperation, FlushPolicy, WriterOptions } from './writer-options.ts'

export type { FailedOperation, FlushPolicy, WriterOptions }

/** Queued buffers that are contiguous in one segment file, and are written with one `writev`. */
interface Run {
  readonly segment: Segment
  readonly position: number
  readonly buffers: Buffer[]
  sizeInBytes: number
}

/** Data that recovery has found in the log, and that is not synced yet. */
export interface RecoveredUnsynced {
  readonly segments: readonly Segment[]
  /** Until the writer's first sync, only data below this offset counts as synced. */
  readonly from: Offset
  /** The offset up to which the log was synced according to the checkpoint file; a lower bound for `durableEnd`. */
  readonly durableEnd: Offset
}

/** If a write fails because no descriptor is left, it is retried after this delay. */
const SHORTAGE_MS = 10

interface Waiter {
  /** Number of the sync round that this call of `flush` waits for. */
  readonly round: number
  readonly resolve: (durableEnd: Offset) => void
  readonly reject: (error: MoldauError) => void
}

export class LogWriter {
  readonly #o: WriterOptions
  #runs: Run[] = []
  /** Prevents the memory of queued buffers from being reused before they are written. */
  readonly #queued = new Holds()
  #isTurnScheduled = false
  #queuedEnd: Offset = 0
  #writtenEnd: Offset = 0
  #durableEnd: Offset = 0
  #publishedEnd: Offset = 0
  #acceptedEnd: Offset = 0
  /** Everything below this offset has to be synced: the policy, flush.messages, flush.ms or a call of `flush` requires
   *  it. */
  #wantedEnd: Offset = 0
  /** Segments with data that needs another sync. */
  #dirty = new Set<Segment>()
  #isDirectoryDirty = false
  readonly #syncs: SyncRound
  /** End offset of the data that the running sync round covers. */
  #syncingEnd: Offset = 0
  #isRecoveredUnsynced = false
  #round = 0
  #roundDone = 0
  #waiters: Waiter[] = []
  #flushTimer: { cancel(): void } | null = null
  /** Retry timer while no descriptor is available for the segment. */
  #shortage: { cancel(): void } | null = null
  #failure: MoldauError | null = null
  #hasSyncFailed = false
  /** Durably creates the log's directory and first file. Null when both exist. */
  #make: (() => Promise<void>) | null
  #making: Promise<void> | null = null
  #onIdle: (() => void)[] = []

  constructor(
    o: WriterOptions,
    end: Offset,
    {
      make = null,
      recovered = null
    }: { readonly make?: (() => Promise<void>) | null; readonly recovered?: RecoveredUnsynced | null } = {}
  ) {
    this.#o = o
    this.#make = make
    this.#syncs = new SyncRound({
      files: o.files,
      openFiles: o.openFiles,
      isUrgent: o.isUrgent,
      onFailed: error => this.fail(error, 'sync'),
      onOver: () => this.#synced(this.#syncingEnd)
    })
    this.#setEnds(end)
    if (recovered === null) return
    this.#isRecoveredUnsynced = this.#isDirectoryDirty = true
    for (const segment of recovered.segments) this.#dirty.add(segment)
    this.#durableEnd = recovered.durableEnd
    if (o.policy === 'group-commit') this.#publishedEnd = recovered.from
  }

  /** True while the data that recovery checked is not synced. The next sync covers that data. */
  get isRecoveredUnsynced(): boolean {
    return this.#isRecoveredUnsynced
  }

  /** Syncs the data that recovery checked, unless it is synced already. Never rejects: `onFailed` reports failures. */
  async syncRecovered(): Promise<void> {
    if (this.#isRecoveredUnsynced) await this.flush().catch(() => {})
  }

  /** The last end offset passed to `onPublished`: everything below is stored according to the policy. */
  get publishedEnd(): Offset {
    return this.#publishedEnd
  }

  /** Everything below this offset is synced, whatever the flush policy is. */
  get durableEnd(): Offset {
    return this.#durableEnd
  }

  /** Appends below this offset can be acknowledged with acks=1: they are written, and synced if flush.messages requires
   *  it. */
  get acceptedEnd(): Offset {
    return this.#acceptedEnd
  }

  get failure(): MoldauError | null {
    return this.#failure
  }

  get hasQueued(): boolean {
    return this.#runs.length > 0
  }

  /** Queues bytes to be written at `position`, the end of `segment`. The write happens at the end of this event loop
   *  turn. */
  queue(segment: Segment, position: number, buffer: Buffer, end: Offset): void {
    assert(!this.#failure)
    const last = this.#runs[this.#runs.length - 1]
    if (last && last.segment === segment) {
      assert.equal(last.position + last.sizeInBytes, position)
      last.buffers.push(buffer)
      last.sizeInBytes += buffer.length
    } else this.#runs.push({ segment, position, buffers: [buffer], sizeInBytes: buffer.length })
    memoryPool.hold(buffer, this.#queued)
    this.#queuedEnd = end
    if (this.#isTurnScheduled) return
    this.#isTurnScheduled = true
    this.#o.clock.endOfTurn(() => {
      this.#isTurnScheduled = false
      this.write()
    })
  }

  /** Called when a file was created. Its data is published only after the directory is synced. */
  created(): void {
    this.#isDirectoryDirty = true
  }

  /** Called when the file size was changed. The next sync must cover the change. */
  resized(segment: Segment): void {
    this.#dirty.add(segment)
  }

  /** True until the log's directory is created, and during `hold`. In both cases, batches stay in the queue. */
  get isUnmade(): boolean {
    return this.#make !== null
  }

  /** Resolves when the directory exists and the queue is written. It also resolves if one of these steps has failed and
   *  has taken the log offline. */
  made(): Promise<void> {
    if (this.#make === null || (this.#failure && this.#making === null)) return Promise.resolve()
    this.#making ??= this.#make().then(
      () => {
        this.#make = this.#making = null
        this.write()
      },
      error => {
        this.#making = null
        this.fail(error, 'write')
      }
    )
    return this.#making
  }

  /** Pauses writes, waits for running syncs, and runs `work`. `isUnmade` is true until `work` has finished, so the
   *  log's files do not change in the meantime. */
  hold(work: () => Promise<void>): Promise<void> {
    assert(this.#make === null)
    this.#make = () => this.idle().then(work)
    return this.made()
  }

  /** Writes the queue now. */
  write(): void {
    if (this.#runs.length === 0 || this.#failure) return
    if (this.#make !== null) {
      void this.made()
      return
    }
    try {
      for (let run = this.#runs[0]; run !== undefined; run = this.#runs[0]) {
        this.#writeRun(run)
        this.#runs.shift()
      }
    } catch (error) {
      // No buffer was written. A shortage of descriptors is not a disk failure, so the write is retried.
      if (isFailure(error, 'ERR_TOO_MANY_FILES')) this.#writeLater()
      else this.fail(error, 'write')
      return
    }
    this.#queued.letGo()
    this.#shortage?.cancel()
    this.#shortage = null
    this.#writtenEnd = this.#queuedEnd
    this.#afterWrite()
  }

  #writeLater(): void {
    this.#shortage?.cancel()
    this.#shortage = this.#o.clock.after(SHORTAGE_MS, () => this.write())
  }

  #writeRun(run: Run): void {
    const { segment } = run
    const { openFiles } = this.#o
    const fd = openFiles.use(segment.file)
    this.#dirty.add(segment)
    assert.equal(segment.writtenBytes, run.position)
    this.#o.files.writev(fd, run.buffers, run.position)
    segment.writtenBytes += run.sizeInBytes
  }

  #afterWrite(): void {
    const isDue = this.#writtenEnd - this.#durableEnd >= this.#o.flushMessages()
    if (this.#o.policy === 'group-commit' || isDue) this.#wantedEnd = this.#writtenEnd
    else this.#armFlushTimer()
    if (!isDue) this.#accept(this.#writtenEnd)
    // Publish now only if no sync is required. Otherwise (group-commit, or flush.messages as in Kafka) the append is
    // published after the sync.
    if (this.#wantedEnd < this.#writtenEnd) this.#publish(this.#writtenEnd)
    this.#sync()
  }

  #armFlushTimer(): void {
    const ms = this.#o.flushMs()
    if (this.#flushTimer || ms === Number.POSITIVE_INFINITY) return
    this.#flushTimer = this.#o.clock.after(ms, () => {
      this.#flushTimer = null
      this.#wantedEnd = this.#writtenEnd
      this.#sync()
    })
  }

  /** Resolves when everything appended so far is synced. The result is the durable end offset. */
  flush(): Promise<Offset> {
    this.write()
    if (this.#failure) return Promise.reject(offline(this.#failure))
    // Data stays queued while the directory is missing or no descriptor is free. That data needs a sync too.
    const isDirty = this.#dirty.size > 0 || this.#isDirectoryDirty || this.#runs.length > 0
    if (!isDirty && !this.#syncs.isRunning) return Promise.resolve(this.#durableEnd)
    return new Promise((resolve, reject) => {
      // A running sync does not cover data that was written after it began.
      this.#waiters.push({ round: isDirty ? this.#round + 1 : this.#round, resolve, reject })
      this.#wantedEnd = this.#writtenEnd
      this.#sync()
    })
  }

  /** Syncs everything that is written. If a sync is running, the new sync starts when the running sync ends. */
  #sync(): void {
    if (this.#syncs.isRunning || this.#failure || this.#make !== null || this.#shortage !== null) return
    if (this.#wantedEnd <= this.#durableEnd && this.#waiters.length === 0) return
    this.#round++
    this.#syncingEnd = this.#writtenEnd
    const directory = this.#isDirectoryDirty ? this.#o.directory() : null
    this.#isDirectoryDirty = false
    this.#syncs.start(this.#dirty, directory)
    this.#dirty.clear()
  }

  #synced(end: Offset): void {
    if (this.#failure) {
      this.#settle()
      return
    }
    this.#roundDone = this.#round
    this.#isRecoveredUnsynced = false
    this.#durableEnd = end
    if (this.#durableEnd === this.#writtenEnd && this.#flushTimer) {
      this.#flushTimer.cancel()
      this.#flushTimer = null
    }
    this.#publish(end)
    this.#settle()
    this.#sync()
  }

  #publish(end: Offset): void {
    if (end <= this.#publishedEnd) return
    this.#publishedEnd = end
    this.#accept(end)
    this.#o.onPublished(end)
  }

  #accept(end: Offset): void {
    if (end <= this.#acceptedEnd) return
    this.#acceptedEnd = end
    this.#o.onAccepted(end)
  }

  /** Resolves the calls of `flush` whose sync has ended. If the log has failed, rejects all of them. */
  #settle(): void {
    if (this.#waiters.length > 0) {
      const waiting = this.#waiters
      this.#waiters = []
      for (const waiter of waiting) {
        if (this.#failure) waiter.reject(offline(this.#failure))
        else if (waiter.round <= this.#roundDone) waiter.resolve(this.#durableEnd)
        else this.#waiters.push(waiter)
      }
    }
    if (this.#syncs.isRunning) return
    for (const resume of this.#onIdle.splice(0)) resume()
  }

  /** Takes the log offline and reports the failure once. A failed sync is reported even after a failed write, because
   *  the page cache can then no longer be trusted. */
  fail(error: unknown, operation: FailedOperation): void {
    const failure =
      error instanceof MoldauError ? error : new MoldauError('ERR_STORAGE', `${operation} failed`, { cause: error })
    const isNews = this.#failure === null || (operation === 'sync' && !this.#hasSyncFailed)
    if (operation === 'sync') this.#hasSyncFailed = true
    this.#failure ??= failure
    this.#drop()
    this.#flushTimer?.cancel()
    this.#settle()
    if (isNews) this.#o.onFailed(failure, operation)
  }

  #drop(): void {
    this.#shortage?.cancel()
    this.#runs = []
    this.#queued.letGo()
  }

  /** Drops the queue and rejects pending calls of `flush`. The writer cannot be used afterwards. Resolves when no sync
   *  runs. */
  stop(reason: MoldauError): Promise<void> {
    this.#failure ??= reason
    this.#drop()
    this.#flushTimer?.cancel()
    this.#settle()
    return this.#making === null ? this.idle() : this.#making.then(() => this.idle())
  }

  idle(): Promise<void> {
    if (!this.#syncs.isRunning) return Promise.resolve()
    return new Promise(resolve => {
      this.#onIdle.push(resolve)
    })
  }

  /** Called when a truncation to `end` is durable. */
  restartAt(end: Offset): void {
    assert(!this.#syncs.isRunning && this.#runs.length === 0)
    this.#dirty.clear()
    this.#setEnds(end)
  }

  #setEnds(end: Offset): void {
    this.#queuedEnd =
      this.#writtenEnd =
      this.#durableEnd =
      this.#publishedEnd =
      this.#acceptedEnd =
      this.#wantedEnd =
        end
  }
}

function offline(cause: MoldauError): MoldauError {
  return cause.code === 'ERR_CLOSED' ? cause : new MoldauError('ERR_LOG_OFFLINE', cause.message, { cause })
}
