// The journal of a log directory. It makes the small appends of all logs durable with one write and one sync, where
// each log would otherwise need a sync of its own. One commit runs at a time, and the next one takes what has arrived
// in the meantime. When a file is full, the commits continue in the other file, and the logs with entries in the full
// file sync their segments. The journal may decline any append; the log then syncs its segment itself.
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Offset, Uuid } from '../../protocol/types.ts'
import type { DiskSpace } from '../files/disk-space.ts'
import { type BlockingSyncs, type Files, isOutOfSpace } from '../files/files.ts'
import { Limiter } from '../files/limiter.ts'
import type { StorageClock } from '../files/storage-clock.ts'
import { CommitEncoder, SALT_BYTES } from './format.ts'
import { createJournal, deleteJournal, JOURNAL_FILES, ownerOf } from './journal-directory.ts'
import { JournalFile } from './journal-file.ts'

/** A commit takes no further logs once it has this size. */
const COMMIT_BYTES = 1024 * 1024
/** The sync of a larger commit takes long enough to be worth a thread. */
const BLOCKING_BYTES_MAX = 30 * 1024
/** How long a commit waits for a turn of the event loop without an append. */
const COLLECT_MS = 1
/** The journal uses at most this share of its disk, because retention cannot reclaim the space. */
const DISK_SHARE = 0.01
/** A log with this many bytes in the journal syncs its segments without waiting for the file to be full. A commit waits
 *  for all data that the disk is writing, so many short syncs delay it less than a few long ones. */
const EARLY_SYNC_BYTES = 256 * 1024
/** Number of logs that sync their segments concurrently for a full file. More would delay the commits. */
const RETIRED_AT_ONCE = 4

/** One log, as the journal sees it (feed.ts). */
export interface Source {
  /** The size of the batches that the log has added to commits since the last sync of its segments. */
  readonly journaledBytes: number
  /** Adds the log's waiting batches to the commit. Returns false if there are none. */
  addTo(commit: CommitEncoder): boolean
  /** The commit with the batches is durable. */
  committed(): void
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
  /** moldau.log.journal.bytes: the size of both files together. */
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
  /** True from the scheduling of a commit until no log waits any more. */
  #isBusy = false
  readonly #onIdle: (() => void)[] = []
  /** The creation of the files, or the retirement of the other file. */
  #background: Promise<void> | null = null
  #failure: { readonly error: unknown } | null = null
  #isSyncingEarly = false
  /** Whether the scheduled commit may block. */
  #mayBlock = false
  #isClosed = false
  /** The size of the batches that logs have copied for coming commits. */
  copiedBytes = 0

  constructor(o: JournalOptions) {
    this.#o = o
    this.#fileBytes = Math.ceil(o.bytes / 2)
  }

  /** False if the logs have copied as much as a file can take. This bounds their memory while the disk is stalled. */
  get wantsCopies(): boolean {
    return this.copiedBytes < this.#fileBytes
  }

  /** Queues a log for the next commit. Returns false if the journal takes no batches at present. */
  submit(source: Source): boolean {
    if (this.#failure !== null || this.#isClosed) return false
    if (this.#files === null) this.#background ??= this.#inBackground(this.#create())
    if (this.#files === null) return false
    this.#waiting.push(source)
    this.#schedule()
    return true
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

  /** Waits for running work and closes the files. `isDrained`: all logs have released their entries, so the files are
   *  deleted. */
  async close(isDrained: boolean): Promise<void> {
    this.#isClosed = true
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
    file.begin(++this.#generation, salt)
  }

  async #inBackground(work: Promise<void>): Promise<void> {
    await work.catch(error => this.#fail(error, [], []))
    this.#background = null
  }

  #schedule(): void {
    if (this.#isBusy) return
    this.#isBusy = true
    const { clock, blockingSyncs } = this.#o
    this.#mayBlock = blockingSyncs?.isAllowed === true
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
    if (this.#encoder.isEmpty) {
      this.#next()
      return
    }
    const blocks = this.#mayBlock && this.#encoder.sizeInBytes <= BLOCKING_BYTES_MAX
    try {
      this.#o.diskSpace.note(file.write(this.#encoder, this.#fileBytes))
      if (blocks) file.syncBlocking(this.#o.blockingSyncs as BlockingSyncs)
    } catch (error) {
      this.#commitFailed(error, taken, releases)
      return
    }
    if (blocks) this.#committed(taken, releases)
    else this.#syncInPool(file, taken, releases)
  }

  #syncInPool(file: JournalFile, taken: readonly Source[], releases: readonly Release[]): void {
    file.sync().then(
      () => this.#committed(taken, releases),
      error => this.#commitFailed(error, taken, releases)
    )
  }

  #committed(taken: readonly Source[], releases: readonly Release[]): void {
    for (const { resolve } of releases) resolve()
    this.#syncEarly(taken)
    for (const source of taken) source.committed()
    this.#next()
  }

  #commitFailed(error: unknown, taken: readonly Source[], releases: readonly Release[]): void {
    this.#fail(error, taken, releases)
    this.#next()
  }

  /** One log at a time, because logs with the same rate reach the limit together. */
  #syncEarly(sources: readonly Source[]): void {
    if (this.#isSyncingEarly) return
    const due = sources.find(source => source.journaledBytes >= EARLY_SYNC_BYTES)
    if (due === undefined) return
    this.#isSyncingEarly = true
    // The log reports a failure itself.
    const ended = (): void => {
      this.#isSyncingEarly = false
    }
    due.syncSegments().then(ended, ended)
  }

  /** The next commit starts at the end of the turn, so that it includes the appends of this turn. */
  #next(): void {
    this.#isBusy = false
    if (this.#waiting.length > 0 || this.#releases.length > 0) this.#schedule()
    else for (const resume of this.#onIdle.splice(0)) resume()
  }

  /** Switches to the other file if the current one is full. While the other file is still in use, the current one grows
   *  beyond its size, but only by releases. */
  #fileForCommit(): JournalFile {
    const [current, other] = this.#files as [JournalFile, JournalFile]
    const mayContinue = this.#background === null && this.#failure === null && !this.#isClosed
    if (current.position < this.#fileBytes || other.isInUse || !mayContinue) return current
    this.#files = [other, current]
    this.#begin(other)
    this.#background = this.#inBackground(this.#retire(current, this.#sources))
    this.#sources = new Set()
    return other
  }

  #takeBatches(file: JournalFile): Source[] {
    const room = this.#o.diskSpace.isLow || this.#failure !== null ? 0 : this.#fileBytes - file.position
    const waiting = this.#waiting
    const taken: Source[] = []
    this.#waiting = []
    for (const source of waiting) {
      const size = this.#encoder.isEmpty ? 0 : this.#encoder.sizeInBytes
      if (room > 0 && size >= Math.min(room, COMMIT_BYTES)) this.#waiting.push(source)
      else if (room > 0 && source.addTo(this.#encoder)) taken.push(source)
      else source.declined()
    }
    for (const source of taken) this.#sources.add(source)
    return taken
  }

  async #retire(file: JournalFile, sources: Set<Source>): Promise<void> {
    const limiter = new Limiter(RETIRED_AT_ONCE)
    const synced = await Promise.allSettled([...sources].map(source => limiter.run(() => source.syncSegments())))
    // A log that cannot sync has reported its failure. The file stays in use, because the next start needs its entries.
    if (synced.every(each => each.status === 'fulfilled') && this.#failure === null) await file.retire()
  }

  /** A failed write or sync is never retried (rule 5 in storage/README.md). It needs no mark on the disk, because the
   *  next start never counts the journal as durable: it syncs the segments and deletes the journal. */
  #fail(error: unknown, taken: readonly Source[], releases: readonly Release[]): void {
    const isFirst = this.#failure === null
    this.#failure ??= { error }
    for (const source of taken) source.failed(error)
    for (const { reject } of [...releases, ...this.#releases.splice(0)]) reject(error)
    if (isFirst) this.#o.onFailed(error)
  }
}
