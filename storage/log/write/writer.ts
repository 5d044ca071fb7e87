// Writes the appends of a log to its files and syncs them. Appends are queued, and soon written together. With the
// flush policy group-commit, a new sync starts when the previous one returns, and covers everything written since. It
// is a commit of the directory's journal if little was written, and otherwise an fdatasync of the segments. Commits
// may overlap each other, and a sync of the segments whose batches the journal has already.
// An end offset is published only when all files with data below that offset are synced, as well as the directory if a
// file is new. So after a new segment has begun, nothing is published before the previous segment is durable. A failed
// write or sync is final: it is never repeated, it is reported once, and nothing is published afterwards.
import assert from 'node:assert/strict'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { Offset, Uuid } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import type { OpenFiles } from '../../files/open-files.ts'
import type { StorageClock } from '../../files/storage-clock.ts'
import { Feed } from '../../journal/feed.ts'
import type { Journal } from '../../journal/journal.ts'
import type { Segment } from '../segments/segment.ts'
import { FlushWaiters } from './flush-waiters.ts'
import { SyncRound } from './sync-round.ts'
import { type QueuedSpace, type Run, WriteQueue } from './write-queue.ts'

/** If a write fails because no descriptor is left, it is retried after this delay. */
const SHORTAGE_MS = 10

/** When an append is published, which means that it may count toward the high watermark. With 'group-commit', an append
 *  is published once it is synced. With 'page-cache', it is published once it is written (Kafka's default). */
export type FlushPolicy = 'group-commit' | 'page-cache'

export type FailedOperation = 'write' | 'sync' | 'journal' | 'checkpoint'

/** Data that recovery has found in the log, and that is not synced yet. */
export interface RecoveredUnsynced {
  readonly segments: readonly Segment[]
  /** Until the writer's first sync, only data below this offset counts as synced. */
  readonly from: Offset
  /** The offset up to which the log was synced according to the checkpoint file; a lower bound for `durableEnd`. */
  readonly durableEnd: Offset
}

export interface WriterOptions {
  readonly files: Files
  readonly openFiles: OpenFiles
  readonly clock: StorageClock
  readonly policy: FlushPolicy
  /** True if syncs of this log run before those of other logs (metadata log). */
  readonly isUrgent: boolean
  /** The parts of the log's state that can change: with a move to another directory, or with the topic's settings. */
  readonly log: {
    readonly directory: string
    readonly options: {
      readonly journal?: Journal | undefined
      readonly topicId: Uuid | null
      readonly diskSpace: QueuedSpace
    }
    readonly config: { readonly flushMessages: number; readonly flushMs: number }
  }
  /** The name of the log in the journal. */
  readonly name: () => string
  readonly onPublished: (end: Offset) => void
  /** Called when more appends can be acknowledged with acks=1. */
  readonly onAccepted: (end: Offset) => void
  readonly onFailed: (error: MoldauError, operation: FailedOperation) => void
}

export class LogWriter {
  readonly #o: WriterOptions
  readonly #queue = new WriteQueue()
  #isTurnScheduled = false
  #queuedEnd: Offset = 0
  #writtenEnd: Offset = 0
  #durableEnd: Offset = 0
  #publishedEnd: Offset = 0
  #acceptedEnd: Offset = 0
  /** Everything below this offset has to be synced: the policy, flush.messages, flush.ms or a call of `flush` requires
   *  it. */
  #wantedEnd: Offset = 0
  /** Segments with data that no sync of the segments covers yet. The journal may have a durable copy of that data. */
  #dirty = new Set<Segment>()
  #isDirectoryDirty = false
  readonly #syncs: SyncRound
  /** End offset of the data that the running sync round covers. */
  #syncingEnd: Offset = 0
  /** True if the running round covers only what is durable in the journal, so that no acknowledgement waits for it. */
  #isSyncingInBackground = false
  #isRecoveredUnsynced = false
  readonly #waiters = new FlushWaiters()
  /** Null until the first write, and while the log does not use a journal. */
  #feed: Feed | null = null
  #isJournalPaused = false
  /** True until the first write of a log whose empty segment `make` has created. */
  #isNew: boolean
  #flushTimer: { cancel(): void } | null = null
  /** Retry timer while no descriptor is available for the segment. */
  #shortage: { cancel(): void } | null = null
  #failure: MoldauError | null = null
  #hasSyncFailed = false
  /** Durably creates the log's directory and first file. Null when both exist. */
  #make: (() => Promise<void>) | null
  #making: Promise<void> | null = null
  /** What creates the files of the segments that began while the log was unmade. Null in nearly every log. */
  #unmadeSegments: Map<Segment, () => void> | null = null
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
    this.#isNew = make !== null
    this.#syncs = new SyncRound({
      files: o.files,
      openFiles: o.openFiles,
      isUrgent: o.isUrgent,
      onFailed: error => this.fail(error, 'sync'),
      onOver: () => this.#segmentsSynced()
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
    return !this.#queue.isEmpty
  }

  /** Queues bytes to be written at `position`, the end of `segment`. The write happens at the end of this event loop
   *  turn. */
  queue(segment: Segment, position: number, buffer: Buffer, end: Offset): void {
    assert(!this.#failure)
    this.#queue.add(segment, position, buffer, end, this.#o.log.options.diskSpace)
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

  /** For a segment that begins while the log is unmade. `create` makes its file when all earlier batches are written. */
  beforeFirstWrite(segment: Segment, create: () => void): void {
    this.#unmadeSegments ??= new Map()
    this.#unmadeSegments.set(segment, create)
  }

  /** Called when the file size was changed, or an empty file has to be durable. The next sync must cover the change. */
  resized(segment: Segment): void {
    this.#dirty.add(segment)
    this.#feed?.needsSegmentSync()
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
    if (this.#queue.isEmpty || this.#failure) return
    if (this.#make !== null) {
      void this.made()
      return
    }
    try {
      for (let run = this.#queue.first; run !== null; run = this.#queue.first) {
        this.#writeRun(run)
        this.#queue.shift()
      }
    } catch (error) {
      // No buffer was written. A shortage of descriptors is not a disk failure, so the write is retried.
      if (isFailure(error, 'ERR_TOO_MANY_FILES')) this.#writeLater()
      else this.fail(error, 'write')
      return
    }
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
    this.#unmadeSegments?.get(segment)?.()
    this.#unmadeSegments?.delete(segment)
    const fd = openFiles.use(segment.file)
    const isFirst = this.#isNew && this.#dirty.size === 0
    this.#isNew = false
    this.#dirty.add(segment)
    assert(segment.writtenBytes === run.position)
    this.#o.files.writev(fd, run.buffers, run.position)
    segment.writtenBytes += run.sizeInBytes
    this.#feed ??= this.#newFeed()
    if (this.#feed === null) return
    if (segment.unsyncedFrom < 0) {
      segment.unsyncedFrom = run.position
      segment.file.wasEvicted = false
    }
    if (isFirst) this.#feed.beginsEmpty()
    this.#feed.wrote(segment.baseOffset, run.position, run.buffers, run.sizeInBytes, run.end)
  }

  #newFeed(): Feed | null {
    const { journal, topicId } = this.#o.log.options
    if (journal === undefined) return null
    return new Feed(journal, this.#o.name(), topicId, {
      onCommitted: end => this.#synced(end),
      onDeclined: () => this.#synced(this.#durableEnd),
      onFailed: error => this.fail(error, 'journal'),
      flush: () => this.flush()
    })
  }

  #afterWrite(): void {
    const isDue = this.#writtenEnd - this.#durableEnd >= this.#o.log.config.flushMessages
    if (this.#o.policy === 'group-commit' || isDue) this.#wantedEnd = this.#writtenEnd
    else this.#armFlushTimer()
    if (!isDue) this.#accept(this.#writtenEnd)
    // Publish now only if no sync is required. Otherwise (group-commit, or flush.messages as in Kafka) the append is
    // published after the sync.
    if (this.#wantedEnd < this.#writtenEnd) this.#publish(this.#writtenEnd)
    this.#sync()
  }

  #armFlushTimer(): void {
    const ms = this.#o.log.config.flushMs
    if (this.#flushTimer || ms === Number.POSITIVE_INFINITY) return
    this.#flushTimer = this.#o.clock.after(ms, () => {
      this.#flushTimer = null
      this.#wantedEnd = this.#writtenEnd
      this.#sync()
    })
  }

  /** Resolves when everything appended so far is synced in the segments, and the journal has no entry for it. After
   *  that, the segments may be truncated, compacted or deleted. The result is the durable end offset. */
  flush(): Promise<Offset> {
    const synced = this.#syncSegments()
    const feed = this.#feed
    return feed === null ? synced : synced.then(end => feed.release(end).then(() => end))
  }

  /** Like `flush`, but the entries stay in the journal. It is about to be deleted, so later appends do not use it. */
  syncForShutdown(): Promise<Offset> {
    this.#isJournalPaused = true
    return this.#syncSegments()
  }

  #syncSegments(): Promise<Offset> {
    this.write()
    if (this.#failure) return Promise.reject(offline(this.#failure))
    // Data stays queued while the directory is missing or no descriptor is free. That data needs a sync too.
    const isDirty = this.#dirty.size > 0 || this.#isDirectoryDirty || this.hasQueued
    if (!isDirty && !this.#syncs.isRunning) return Promise.resolve(this.#durableEnd)
    const synced = this.#waiters.wait(isDirty ? 'next' : 'running', this.#queuedEnd)
    this.#wantedEnd = this.#writtenEnd
    this.#sync()
    return synced
  }

  /** Stops using the journal until `resumeJournal`. The log's directory may be renamed only after this, because entries
   *  name their log by its directory. Returns null if there is nothing to wait for. */
  pauseJournal(): Promise<unknown> | null {
    this.#isJournalPaused = true
    return this.#feed?.isInJournal || this.#feed?.isReleasing ? this.flush() : null
  }

  /** The next write uses the journal of the directory in which the log is then. */
  resumeJournal(): void {
    this.#isJournalPaused = false
    if (this.#feed?.isInJournal) return
    this.#feed?.needsSegmentSync()
    this.#feed = null
  }

  get #isSyncing(): boolean {
    return this.#syncs.isRunning || this.#feed?.isSubmitted === true
  }

  /** Makes everything durable that is written, and syncs the segments for the calls of `flush`. */
  #sync(): void {
    if (this.#failure || this.#make !== null || this.#shortage !== null) return
    if (this.#syncs.isRunning && !this.#isSyncingInBackground) return
    const isDue = this.#wantedEnd > this.#durableEnd
    if (!isDue && this.#waiters.isEmpty) return
    const usesJournal = this.#feed?.hasAllChanges === true && !this.#isDirectoryDirty && !this.#isJournalPaused
    if (usesJournal) this.#feed?.submit()
    if (this.#syncs.isRunning) return
    if (!this.#feed?.isSubmitted) this.#syncAll(usesJournal && !isDue)
    else if (usesJournal && this.#waiters.areServedBy(this.#durableEnd)) this.#syncCommitted()
  }

  /** The round ends where an entry ends, so that a release can cancel all entries below its end. The segments stay dirty,
   *  because the later entries need another round. */
  #syncCommitted(): void {
    this.#isSyncingInBackground = true
    this.#waiters.roundBegan()
    this.#syncingEnd = this.#durableEnd
    this.#syncs.start(this.#dirty, null)
  }

  #syncAll(isInBackground: boolean): void {
    this.#isSyncingInBackground = isInBackground
    this.#waiters.roundBegan()
    this.#feed?.segmentSyncBegan()
    this.#syncingEnd = this.#writtenEnd
    const directory = this.#isDirectoryDirty ? this.#o.log.directory : null
    this.#isDirectoryDirty = false
    this.#syncs.start(this.#dirty, directory)
    // `clear` would allocate the new table in the old generation, where only a full collection frees it.
    this.#dirty = new Set()
  }

  #segmentsSynced(): void {
    if (!this.#failure) {
      this.#isRecoveredUnsynced = false
      this.#waiters.roundEnded(this.#syncingEnd)
    }
    this.#synced(this.#syncingEnd)
  }

  /** Called when a sync of the segments or a commit of the journal has ended. */
  #synced(end: Offset): void {
    if (!this.#failure) {
      this.#durableEnd = Math.max(this.#durableEnd, end)
      if (end === this.#writtenEnd && this.#flushTimer) {
        this.#flushTimer.cancel()
        this.#flushTimer = null
      }
      this.#publish(end)
    }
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

  /** Rejects the calls of `flush` if the log has failed, and resolves the calls of `idle` if no sync runs. */
  #settle(): void {
    if (this.#failure) this.#waiters.rejectAll(offline(this.#failure))
    if (this.#isSyncing) return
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
    this.#queue.clear()
    this.#feed?.needsSegmentSync()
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
    if (!this.#isSyncing) return Promise.resolve()
    return new Promise(resolve => {
      this.#onIdle.push(resolve)
    })
  }

  /** Called when a truncation to `end` is durable. */
  restartAt(end: Offset): void {
    assert(!this.#isSyncing && this.#queue.isEmpty)
    this.#dirty.clear()
    this.#feed?.truncated()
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
