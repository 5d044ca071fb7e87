// The journal of a log directory. It makes the small appends of all logs durable with one write and one sync, where
// each log would otherwise need a sync of its own. A commit takes what has arrived since the previous one began. On a
// quick disk one commit runs at a time; on a slow disk several may, and they are acknowledged in order. When a file is
// large enough (size-policy.ts), the commits continue in the other file, and the logs with entries in the first sync
// their segments. The journal may decline any append; the log then syncs its segment itself.

import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Offset, Uuid } from '../../protocol/types.ts'
import type { DiskSpace } from '../files/disk-space.ts'
import { type BlockingSyncs, type Files, isOutOfSpace } from '../files/files.ts'
import type { StorageClock } from '../files/storage-clock.ts'
import { CommitOrder } from './commit-order.ts'
import { CommitEncoder, SALT_BYTES } from './format.ts'
import { createJournal, deleteJournal, JOURNAL_FILES, ownerOf } from './journal-directory.ts'
import { JournalFile, OPEN_COMMITS_MAX } from './journal-file.ts'
import { MediumWrites, WRITE_SIZES } from './medium-writes.ts'
import { OverlapPolicy } from './overlap-policy.ts'
import { syncPaced } from './paced-syncs.ts'
import { fullBytes, QUIET_FILE_BYTES, SHRINK_AFTER_MS, switchBytes } from './size-policy.ts'

/** A commit takes no further logs once it has this size. */
const COMMIT_BYTES = 1024 * 1024
/** The sync of a larger commit takes long enough to be worth a thread. */
const BLOCKING_BYTES_MAX = 30 * 1024
/** On a fast disk, writing this many times `smallBytes` twice takes less time than a sync of a growing segment. */
const FAST_DISK_FACTOR = 2
/** How long a commit waits for a turn of the event loop without an append. */
const COLLECT_MS = 1
/** The journal uses at most this share of its disk, because retention cannot reclaim the space. */
const DISK_SHARE = 0.01
/** Overlapping commits take a page each, so the file is full sooner, and each log in it then needs a sync. With more
 *  logs than this, those syncs would use up the disk's operations. */
const OVERLAP_LOGS_MAX = 2000
/** An erasure syncs all logs that have entries, so the requests of this time share one. */
const ERASE_DELAY_MS = 5000

/** One log, as the journal sees it (feed.ts). */
export interface Source {
  /** Adds the log's waiting batches to the commit. Returns their end offset, or null if there are none. */
  addTo(commit: CommitEncoder): Offset | null
  /** The commit with the batches up to `end` is durable, and so are all earlier commits. */
  committed(end: Offset): void
  /** The batches are in no commit. */
  declined(): void
  /** The commit with the batches has failed. */
  failed(error: unknown): void
  /** Resolves when the log's segments durably contain all batches that it has added to commits so far. */
  syncSegments(): Promise<unknown>
}

export interface JournalOptions {
  readonly files: Files
  readonly directory: string
  readonly directoryId: Uuid
  readonly clock: StorageClock
  readonly random: { uuid(): Uuid }
  /** moldau.log.journal.bytes: the largest size of both files together. */
  readonly bytes: number
  readonly diskSpace: Pick<DiskSpace, 'isLow' | 'note' | 'usage'>
  /** Absent if no sync may block the event loop. */
  readonly blockingSyncs?: BlockingSyncs | undefined
  /** Called once if a write or a sync has failed, after the affected logs were informed. */
  readonly onFailed: (error: unknown) => void
}

interface Release {
  readonly name: Buffer
  readonly end: Offset
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

interface Taken {
  readonly source: Source
  readonly end: Offset
}

interface Commit {
  readonly taken: readonly Taken[]
  readonly releases: readonly Release[]
  readonly sizeInBytes: number
  /** Whether earlier commits were open when this one was written. */
  readonly overlaps: boolean
}

export class Journal {
  readonly #o: JournalOptions
  readonly #encoder = new CommitEncoder()
  /** The file that receives commits, and the other one. Null until both exist durably. */
  #files: [current: JournalFile, other: JournalFile] | null = null
  /** Null until the first attempt to create the files. */
  #owner: Buffer | null = null
  #fileBytes: number
  #generation = 0
  /** The logs with batches in the current file that they have not released. */
  #sources = new Set<Source>()
  #waiting: Source[] = []
  #releases: Release[] = []
  readonly #open = new CommitOrder<Commit>()
  readonly #overlap = new OverlapPolicy(OPEN_COMMITS_MAX)
  readonly #medium: MediumWrites
  /** After a failure, syncs can still run although no commit is open. */
  #runningSyncs = 0
  #newestSyncFromMs = 0
  #isNewestDirect = false
  /** True from the scheduling of a commit until it is written. */
  #isScheduled = false
  #spacing: { cancel(): void } | null = null
  readonly #onIdle: (() => void)[] = []
  /** The creation of the files, or the retirement of the other file. */
  #background: Promise<void> | null = null
  #failure: { readonly error: unknown } | null = null
  #currentSinceMs = 0
  #currentEntries = 0
  #shrinkTimer: { cancel(): void } | null = null
  #writtenBytes = 0
  #eraseTimer: { cancel(): void } | null = null
  /** The files with bytes that have to be erased. The current file is switched for that, even if it is not full. */
  readonly #toErase = new Set<JournalFile>()
  /** Whether the scheduled commit may block. */
  #mayBlock = false
  #isClosed = false
  /** The size of the batches that logs have copied for coming commits. */
  copiedBytes = 0

  constructor(o: JournalOptions) {
    this.#o = o
    this.#fileBytes = Math.ceil(o.bytes / 2)
    this.#medium = new MediumWrites(o.files.writeSizes ?? WRITE_SIZES)
  }

  get isDiskSlow(): boolean {
    return this.#o.files.syncSpeed.isSlow
  }

  /** The journal takes this many bytes of a log without asking `takesMedium`. */
  get smallBytes(): number {
    return (this.#o.files.writeSizes ?? WRITE_SIZES).smallBytes
  }

  /** Called for each write after which a log has more than `smallBytes` that no sync or commit covers. */
  takesMedium(name: Buffer, bytes: number, unsyncedBytes: number): boolean {
    if (!this.isDiskSlow) return unsyncedBytes <= FAST_DISK_FACTOR * this.smallBytes
    return this.#medium.wrote(name, bytes, unsyncedBytes, this.#o.clock.monotonicMs())
  }

  /** Bounds the memory of the copies while the disk is stalled. */
  get wantsCopies(): boolean {
    return this.copiedBytes < Math.min(this.#fileBytes, QUIET_FILE_BYTES)
  }

  /** Queues a log for the next commit. Returns false if the journal takes no batches at present. */
  submit(source: Source): boolean {
    if (this.#failure !== null || this.#isClosed) return false
    if (this.#files === null) void this.prepare()
    if (this.#files === null) return false
    this.#waiting.push(source)
    this.#schedule()
    return true
  }

  /** Creates the files if they are missing. Never rejects: without them, the journal declines appends. */
  async prepare(): Promise<void> {
    if (this.#files !== null || this.#failure !== null || this.#isClosed) return
    this.#background ??= this.#inBackground(this.#create())
    await this.#background
  }

  /** Durably cancels the entries of a log that end at or below `end`. Its segments must have been synced that far. */
  release(name: Buffer, end: Offset): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure.error)
    if (this.#files === null) return Promise.reject(new MoldauError('ERR_CLOSED', 'the journal is closed'))
    return new Promise((resolve, reject) => {
      this.#releases.push({ name, end, resolve, reject })
      this.#schedule()
    })
  }

  /** Called when a log has no entries left. With little traffic a file lasts for weeks, and would keep the memory of
   *  every log that is deleted meanwhile. */
  forget(source: Source): void {
    this.#sources.delete(source)
  }

  /** Soon removes all batches that the files have now, including released ones. */
  erase(): void {
    if (this.#files === null || this.#isClosed) return
    this.#eraseTimer ??= this.#o.clock.after(ERASE_DELAY_MS, () => {
      this.#eraseTimer = null
      for (const file of this.#files ?? []) this.#toErase.add(file)
      this.#continueErasure()
    })
  }

  /** The other file is erased first, because the commits then continue in it. */
  #continueErasure(): void {
    if (this.#toErase.size === 0 || !this.#maySwitch) return
    const other = this.#files![1]
    if (this.#toErase.delete(other)) this.#background = this.#inBackground(other.erase())
    else this.#schedule()
  }

  get #maySwitch(): boolean {
    return this.#background === null && this.#failure === null && !this.#isClosed && !this.#files![1].isInUse
  }

  get #isSwitchDue(): boolean {
    const current = this.#files![0]
    return this.#maySwitch && (this.#toErase.has(current) || current.position >= this.#switchBytes(this.#sources.size))
  }

  get #entryBytes(): number {
    return this.#files![0].position / Math.max(1, this.#currentEntries)
  }

  get #fullBytes(): number {
    return fullBytes({ entryBytes: this.#entryBytes, bytesMax: this.#fileBytes })
  }

  #switchBytes(logs: number): number {
    const ageMs = this.#o.clock.monotonicMs() - this.#currentSinceMs
    return switchBytes({ logs, entryBytes: this.#entryBytes, ageMs, bytesMax: this.#fileBytes })
  }

  /** Erases the files when the load that has made them large is over. */
  #watchSize(): void {
    const sizes = this.#files?.map(file => file.sizeInBytes) ?? []
    if (this.#isClosed || sizes.every(bytes => bytes <= QUIET_FILE_BYTES + 2 * COMMIT_BYTES)) return
    const filledAt = sizes.reduce((sum, bytes) => sum + bytes, this.#writtenBytes)
    this.#shrinkTimer ??= this.#o.clock.after(SHRINK_AFTER_MS, () => {
      this.#shrinkTimer = null
      if (this.#writtenBytes < filledAt) this.erase()
      this.#watchSize()
    })
  }

  /** Waits for running work and closes the files. `isDrained`: all logs have synced their segments, so the files are
   *  deleted. */
  async close(isDrained: boolean): Promise<void> {
    this.#isClosed = true
    this.#eraseTimer?.cancel()
    this.#shrinkTimer?.cancel()
    await this.#background
    while (this.#isBusy) await new Promise<void>(resolve => this.#onIdle.push(resolve))
    const olderFirst = this.#files?.toReversed() ?? []
    this.#files = null
    for (const file of olderFirst) file.close()
    if (!isDrained || this.#failure !== null || this.#owner === null) return
    const names = olderFirst.map(file => file.name)
    await deleteJournal(this.#o.files, this.#o.directory, names)
  }

  /** Creates the files at the first small append, so that a start does not wait for them. After a shortage of space or
   *  descriptors, a later append tries again. */
  async #create(): Promise<void> {
    const { files, directory, directoryId, random, diskSpace } = this.#o
    if (diskSpace.isLow) return
    this.#owner ??= ownerOf(directoryId, random.uuid())
    const opened: JournalFile[] = []
    try {
      await createJournal(files, directory, this.#owner)
      for (const name of JOURNAL_FILES) opened.push(new JournalFile(files, directory, name, this.#owner))
    } catch (error) {
      for (const file of opened) file.close()
      if (isFailure(error, 'ERR_TOO_MANY_FILES') || isOutOfSpace(error)) return
      throw error
    }
    const diskBytes = diskSpace.usage?.totalBytes ?? Number.POSITIVE_INFINITY
    this.#fileBytes = Math.min(this.#fileBytes, Math.ceil((diskBytes * DISK_SHARE) / 2))
    this.#files = opened as [JournalFile, JournalFile]
    this.#begin(this.#files[0])
  }

  #begin(file: JournalFile): void {
    const salt = Buffer.from(this.#o.random.uuid(), 'base64url').subarray(-SALT_BYTES)
    this.#currentSinceMs = this.#o.clock.monotonicMs()
    this.#currentEntries = 0
    file.begin(++this.#generation, salt)
  }

  async #inBackground(work: Promise<void>): Promise<void> {
    await work.catch(error => this.#fail(error))
    this.#background = null
    this.#continueErasure()
  }

  get #isBusy(): boolean {
    return this.#isScheduled || this.#runningSyncs > 0
  }

  /** How long the next commit waits, or null if it waits for the end of a sync. */
  #waitMs(): number | null {
    if (this.#open.size === 0) return 0
    if (this.#isNewestDirect) return null
    if (!this.isDiskSlow || this.#waiting.length === 0 || this.#sources.size > OVERLAP_LOGS_MAX) return null
    const { files, clock } = this.#o
    const [current, other] = this.#files as [JournalFile, JournalFile]
    // Space is saved if the retirement of the other file is late.
    const limit = other.isInUse ? this.#fullBytes / 2 : this.#fullBytes
    if (current.position >= limit || this.#isSwitchDue || !files.overlappingSyncs?.hasThread()) return null
    return this.#overlap.waitMs(this.#open.size, clock.monotonicMs() - this.#newestSyncFromMs)
  }

  readonly #spaced = (): void => {
    this.#spacing = null
    this.#next()
  }

  #schedule(): void {
    if (this.#isScheduled) return
    const { clock, blockingSyncs } = this.#o
    const waitMs = this.#waitMs()
    if (waitMs === null) return
    // Timers count whole milliseconds, so any other event that comes after the wait begins the commit too.
    if (waitMs > 0) {
      this.#spacing ??= clock.after(Math.max(1, Math.round(waitMs)), this.#spaced)
      return
    }
    this.#spacing?.cancel()
    this.#spacing = null
    this.#isScheduled = true
    this.#mayBlock = this.#open.size === 0 && blockingSyncs?.isAllowed === true
    if (this.#mayBlock && clock.nextTurn) clock.endOfTurn(() => this.#collect(clock.monotonicMs() + COLLECT_MS))
    else clock.endOfTurn(this.#commit)
  }

  /** A sync blocks only after a turn of the event loop that has brought no further append. By then followers have the
   *  batches, so their syncs run at the same time, and clients that were answered together share one sync again. If
   *  appends keep coming, the loop has other work, and the sync gets a thread. */
  #collect(untilMs: number): void {
    const { clock } = this.#o
    const before = this.copiedBytes
    if (before > BLOCKING_BYTES_MAX || clock.monotonicMs() >= untilMs) {
      this.#mayBlock = false
      this.#commit()
    } else clock.nextTurn?.(() => (this.copiedBytes > before ? this.#collect(untilMs) : this.#commit()))
  }

  readonly #commit = (): void => {
    const file = this.#fileForCommit()
    const releases = this.#releases
    this.#releases = []
    for (const { name, end } of releases) this.#encoder.addRelease(name, end)
    const taken = this.#takeBatches(file)
    const { isEmpty, sizeInBytes } = this.#encoder
    const sizeBefore = file.sizeInBytes
    if (!isEmpty) this.#store(file, { taken, releases, sizeInBytes, overlaps: this.#open.size > 0 })
    if (file.sizeInBytes > sizeBefore) {
      this.#o.diskSpace.note(file.sizeInBytes - sizeBefore)
      this.#watchSize()
    }
    this.#isScheduled = false
    this.#next()
  }

  #store(file: JournalFile, commit: Commit): void {
    const blocks = this.#mayBlock && commit.sizeInBytes <= BLOCKING_BYTES_MAX
    const earlier = this.#open.size
    this.#open.add(commit)
    this.#writtenBytes += commit.sizeInBytes
    // A slow disk gains more from overlapping commits.
    this.#isNewestDirect =
      earlier === 0 && commit.sizeInBytes > this.smallBytes && !this.isDiskSlow && file.canWriteDirect()
    if (this.#isNewestDirect) {
      this.#awaitSync(commit, file.writeDirect(this.#encoder))
      return
    }
    try {
      file.write(this.#encoder, this.#fileBytes, earlier)
      if (blocks) file.syncBlocking(this.#o.blockingSyncs as BlockingSyncs)
    } catch (error) {
      this.#fail(error)
      return
    }
    if (blocks) this.#synced(commit)
    else if (commit.overlaps) this.#awaitSync(commit, file.syncOverlapping(commit.sizeInBytes))
    else this.#awaitSync(commit, file.sync(commit.sizeInBytes))
  }

  #awaitSync(commit: Commit, sync: Promise<void>): void {
    const fromMs = this.#o.clock.monotonicMs()
    this.#newestSyncFromMs = fromMs
    this.#runningSyncs++
    sync.then(
      () => {
        this.#runningSyncs--
        if (this.isDiskSlow) this.#measure(commit, fromMs)
        this.#synced(commit)
        this.#next()
      },
      error => {
        this.#runningSyncs--
        this.#fail(error)
        this.#next()
      }
    )
  }

  #measure({ overlaps, sizeInBytes }: Commit, fromMs: number): void {
    const nowMs = this.#o.clock.monotonicMs()
    if (overlaps) this.#overlap.overlapped(nowMs - fromMs)
    else this.#overlap.ranAlone(nowMs - fromMs)
    this.#medium.committed(sizeInBytes, fromMs, nowMs)
  }

  #synced(commit: Commit): void {
    for (const { taken, releases } of this.#open.synced(commit)) {
      for (const { resolve } of releases) resolve()
      for (const { source, end } of taken) source.committed(end)
    }
  }

  /** The next commit starts at the end of the turn, so that it includes the appends of this turn. */
  #next(): void {
    if (this.#waiting.length > 0 || this.#releases.length > 0 || (this.#toErase.size > 0 && this.#isSwitchDue))
      this.#schedule()
    else if (!this.#isBusy) for (const resume of this.#onIdle.splice(0)) resume()
  }

  /** Switches to the other file if that is due. While the other file is still in use, the current one grows to its
   *  maximum size, and beyond that only by releases. */
  #fileForCommit(): JournalFile {
    const [current, other] = this.#files as [JournalFile, JournalFile]
    // A replay finds a missing commit only within one file.
    if (!this.#isSwitchDue || this.#open.size > 0) return current
    this.#files = [other, current]
    this.#begin(other)
    this.#background = this.#inBackground(this.#retire(current, this.#sources))
    this.#sources = new Set()
    return other
  }

  #takeBatches(file: JournalFile): Taken[] {
    const room = this.#o.diskSpace.isLow || this.#failure !== null ? 0 : this.#fullBytes - file.position
    const waiting = this.#waiting
    const taken: Taken[] = []
    this.#waiting = []
    for (const source of waiting) {
      const size = this.#encoder.isEmpty ? 0 : this.#encoder.sizeInBytes
      if (room > 0 && size >= Math.min(room, COMMIT_BYTES)) {
        this.#waiting.push(source)
        continue
      }
      const end = room > 0 ? source.addTo(this.#encoder) : null
      if (end === null) source.declined()
      else taken.push({ source, end })
    }
    for (const { source } of taken) this.#sources.add(source)
    this.#currentEntries += taken.length
    return taken
  }

  async #retire(file: JournalFile, sources: Set<Source>): Promise<void> {
    const filled = (): number =>
      this.#toErase.size > 0 || this.#isClosed
        ? Number.POSITIVE_INFINITY
        : this.#files![0].position / this.#switchBytes(sources.size)
    const areSynced = await syncPaced([...sources], filled)
    // A log that cannot sync has reported its failure. The file stays in use, because the next start needs its entries.
    if (areSynced && this.#failure === null) await file.retire()
  }

  /** A failed write or sync is never retried (rule 5 in storage/README.md). It needs no mark on the disk, because the
   *  next start never counts the journal as durable: it syncs the segments and deletes the journal. */
  #fail(error: unknown): void {
    const isFirst = this.#failure === null
    this.#failure ??= { error }
    for (const { taken, releases } of this.#open.fail()) {
      for (const { source } of taken) source.failed(error)
      for (const { reject } of releases) reject(error)
    }
    for (const { reject } of this.#releases.splice(0)) reject(error)
    if (isFirst) this.#o.onFailed(error)
  }
}
