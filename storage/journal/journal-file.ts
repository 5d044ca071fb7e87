// One of the two files of a journal. The file is filled from the start, retired, and then overwritten.
import assert from 'node:assert/strict'
import path from 'node:path'
import { type BlockingSyncs, type DirectFile, type Files, PAGE_BYTES } from '../files/files.ts'
import { type CommitEncoder, encodeHeader, HEADER_BYTES } from './format.ts'

/** A file grows in steps of zeros. A sync within the written part of a file takes less than half as long as one that
 *  has to record a new size and new blocks. */
const STEP_BYTES = 128 * 1024
/** Zeros would serve only one or two commits of this size, and cost a slow disk as many bytes again. */
const LARGE_COMMIT_BYTES = STEP_BYTES / 2
/** How many commits may wait for their acknowledgement. */
export const OPEN_COMMITS_MAX = 4
/** A truncation blocks the event loop while the kernel frees the cached pages. */
const ERASE_STEP_BYTES = 16 * 1024 * 1024
const ZEROS = Buffer.alloc(PAGE_BYTES)

/** Rounds a position up to a multiple of `unit`, but not beyond `limit`. */
function roundUp(position: number, unit: number, limit = Number.POSITIVE_INFINITY): number {
  return Math.max(position, Math.min(limit, Math.ceil(position / unit) * unit))
}

export class JournalFile {
  /** Relative to the log directory. */
  readonly name: string
  readonly #owner: Buffer
  readonly #files: Files
  readonly #fd: number
  /** One for each sync that may be running, beginning with `#fd`. Overlapping syncs use them in turn. */
  readonly #syncFds: number[] = []
  readonly #path: string
  /** Undefined until it is needed. Null if the system refuses direct writes. */
  #direct: DirectFile | null | undefined
  #lastSyncFdAt = 0
  #commits = 0
  #salt: Buffer = Buffer.alloc(0)
  /** The header of the current use, until the first commit has written it. */
  #header: Buffer | null = null
  #sizeInBytes = 0
  /** Where the last commit ends. 0 if the file is not in use. */
  position = 0

  /** The file must exist (journal-directory.ts). */
  constructor(files: Files, directory: string, name: string, owner: Buffer) {
    this.name = name
    this.#owner = owner
    this.#files = files
    this.#path = path.join(directory, name)
    const count = files.overlappingSyncs ? OPEN_COMMITS_MAX : 1
    try {
      while (this.#syncFds.length < count) this.#syncFds.push(files.open(this.#path, 'write'))
    } catch (error) {
      this.close()
      throw error
    }
    this.#fd = this.#syncFds[0]!
  }

  get isInUse(): boolean {
    return this.position > 0
  }

  get sizeInBytes(): number {
    return this.#sizeInBytes
  }

  begin(generation: number, salt: Buffer): void {
    this.#salt = salt
    this.#commits = 0
    this.#header = Buffer.concat([encodeHeader(generation, salt), this.#owner])
    this.position = this.#header.length
  }

  /** Writes the encoder's commit. Adds no zeros beyond `fullBytes`.
   *  `openCommits` earlier commits are not known to be durable, and their pages are left alone. */
  write(encoder: CommitEncoder, fullBytes: number, openCommits: number): void {
    assert(openCommits < this.#syncFds.length && openCommits <= this.#commits)
    const commit = encoder.finish(this.#salt, this.#commits, this.#commits - openCommits)
    this.#commits++
    if (openCommits > 0) this.position = roundUp(this.position, this.#files.overlappingSyncs!.pageBytes)
    const buffers = this.#header === null ? [commit] : [this.#header, commit]
    const end = this.position + commit.length
    const pageEnd = roundUp(end, PAGE_BYTES, fullBytes)
    // A page that is not cached has to be read from the disk before a part of it can be written. So a commit that
    // reaches a new page fills the rest of it.
    if (pageEnd > end && pageEnd - PAGE_BYTES >= this.position) buffers.push(ZEROS.subarray(0, pageEnd - end))
    this.#files.writev(this.#fd, buffers, this.#header === null ? this.position : 0)
    this.#header = null
    this.position = end
    if (end <= this.#sizeInBytes) return
    const savesBytes = commit.length >= LARGE_COMMIT_BYTES && this.#files.syncSpeed.isSlow
    this.#grow(end, savesBytes ? pageEnd : roundUp(end, STEP_BYTES, fullBytes))
  }

  /** The first commit shares its page with the header. */
  canWriteDirect(): boolean {
    if (this.#direct === undefined) this.#direct = this.#files.openDirect?.(this.#path) ?? null
    return this.#direct !== null && this.#header === null
  }

  /** Durably writes the encoder's commit to pages of its own. All earlier commits must be durable, and the next one must
   *  wait, because the kernel does not keep concurrent direct and cached writes consistent. */
  async writeDirect(encoder: CommitEncoder): Promise<void> {
    const commit = encoder.finish(this.#salt, this.#commits, this.#commits)
    const at = roundUp(this.position, PAGE_BYTES)
    this.#commits++
    this.position = roundUp(at + commit.length, PAGE_BYTES)
    this.#sizeInBytes = Math.max(this.#sizeInBytes, this.position)
    if (await this.#direct!.write(commit, at)) return
    this.#direct!.close()
    this.#direct = null
    this.#files.writev(this.#fd, [commit], at)
    await this.sync(commit.length)
  }

  /** Writes one page at a time. A larger write would make the kernel cache the range as one large folio, all of which
   *  becomes dirty with each commit. */
  #grow(from: number, upto: number): void {
    for (let at = from; at < upto;) {
      const count = roundUp(at + 1, PAGE_BYTES, upto) - at
      this.#files.writev(this.#fd, [ZEROS.subarray(0, count)], at)
      at += count
    }
    this.#sizeInBytes = upto
  }

  /** The sync is urgent, because the appends of all logs wait for it. */
  sync(bytes: number): Promise<void> {
    this.#lastSyncFdAt = 0
    return this.#files.fdatasync(this.#fd, true, bytes)
  }

  /** Syncs the last commit while earlier ones are open. */
  syncOverlapping(bytes: number): Promise<void> {
    this.#lastSyncFdAt = (this.#lastSyncFdAt + 1) % this.#syncFds.length
    return this.#files.overlappingSyncs!.fdatasync(this.#syncFds[this.#lastSyncFdAt]!, bytes)
  }

  syncBlocking(syncs: BlockingSyncs): void {
    syncs.fdatasync(this.#fd)
  }

  /** Durably erases the header. This must precede the next use: if a crash left the old header in a partly overwritten
   *  file, the next start would find entries without the later entries that released them. */
  async retire(): Promise<void> {
    this.#files.writev(this.#fd, [Buffer.alloc(HEADER_BYTES)], 0)
    await this.sync(HEADER_BYTES)
    this.position = 0
  }

  /** Durably removes the commits of all earlier uses. */
  async erase(): Promise<void> {
    assert(!this.isInUse)
    while (this.#sizeInBytes > 0) {
      this.#sizeInBytes = Math.max(0, this.#sizeInBytes - ERASE_STEP_BYTES)
      this.#files.ftruncate(this.#fd, Math.max(this.#sizeInBytes, HEADER_BYTES + this.#owner.length))
      await this.#files.fdatasync(this.#fd)
    }
  }

  close(): void {
    this.#direct?.close()
    for (const fd of this.#syncFds) this.#files.close(fd, true)
  }
}
