// The real disk. All asynchronous operations share libuv's thread pool, whose size is fixed at its first use
// (UV_THREADPOOL_SIZE, set by the command line). At most (size of the thread pool - 2) data syncs run at a time. So
// reads, and the syncs of the metadata log and the quorum state, always find a thread. Reads use at most half of the
// threads and are divided into slices, so that syncs do not wait long for consumers that read old records. When the
// process has no file descriptor left, idle files are closed, then spare descriptors are released. Otherwise this
// shortage would look like a broken disk.

import fs from 'node:fs'
import { release, tmpdir } from 'node:os'
import path from 'node:path'
import { performance } from 'node:perf_hooks'
import { promisify } from 'node:util'
import { FEW_DESCRIPTORS } from './descriptors.ts'
import { openDirect, type PoolCall } from './direct-writes.ts'
import {
  type BlockingSyncs,
  type DirectFile,
  type DiskUsage,
  type FileStat,
  type Files,
  type OpenMode,
  type OverlappingSyncs,
  PAGE_BYTES,
  storageFailure,
  writeAtomically
} from './files.ts'
import { Limiter } from './limiter.ts'
import { DIRECTORY_MODE, FILE_MODE, privateMode } from './private-directory.ts'
import { type Sendfile, sendfile } from './sendfile.ts'
import { giveSpare, keepSpares, openFilesLimit } from './spare-descriptors.ts'
import { SyncCredit } from './sync-credit.ts'
import { reportsErrorsToEachOpenFile } from './sync-errors.ts'
import { MeasuredSyncSpeed, SMALL_SYNC_BYTES } from './sync-speed.ts'
import { SyncTimes } from './sync-times.ts'

/** `parent`: above a data directory, where other programs may have their files too. */
type Access = 'private' | 'parent'

type SyncCall = (fd: number, done: (error: Error | null) => void) => void

interface SyncCalls {
  readonly fsync: SyncCall
  readonly fdatasync: SyncCall
  readonly fdatasyncSync: (fd: number) => void
}

/** Like a sync, fstat passes through the thread pool and fails for a closed file, but it does not wait for the drive. */
const SKIPPED_SYNCS: SyncCalls = { fsync: fs.fstat, fdatasync: fs.fstat, fdatasyncSync: fs.fstatSync }

/** writev(2) takes at most this many buffers (IOV_MAX on Linux). */
const BUFFERS_MAX = 1024

/** Limit on the number of close(2) calls that are pending in the thread pool. */
const CLOSING_MAX = 16

/** Number of bytes read by one task of the thread pool. */
const READ_SLICE_BYTES = 1024 * 1024

const FLAGS: Record<OpenMode, number> = {
  read: fs.constants.O_RDONLY,
  write: fs.constants.O_RDWR,
  create: fs.constants.O_RDWR | fs.constants.O_CREAT
}

interface WaitingSync {
  readonly fd: number
  readonly pending: ReturnType<SyncTimes['begin']>
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

export class NodeFiles implements Files {
  readonly skipsSyncs: boolean
  readonly #calls: SyncCalls
  #lacksDirectorySyncs = false
  readonly #syncsMax: number
  #syncs = 0
  #urgentSyncs = 0
  /** Data syncs that wait for a thread, in order of arrival; `#waitingFrom` is the index of the first. */
  #waiting: WaitingSync[] = []
  #waitingFrom = 0
  readonly #readsMax: number
  #reads = 0
  /** Read slices that wait for a thread. */
  readonly #waitingReads: (() => void)[] = []
  readonly #directorySyncs: Limiter
  /** Path of each descriptor when it was opened, for error messages. */
  readonly #paths = new Map<number, string>()
  readonly descriptorsMax = openFilesLimit()
  readonly #hasSpares = this.descriptorsMax < FEW_DESCRIPTORS
  #relieve: () => boolean = () => false
  /** Number of descriptors whose close is pending in the thread pool. */
  #closing = 0
  readonly syncTimes = new SyncTimes(() => performance.now())
  readonly #credit = new SyncCredit()
  readonly blockingSyncs: BlockingSyncs
  /** Judged by the urgent and the blocking syncs, because they do not wait for a thread. */
  readonly syncSpeed = new MeasuredSyncSpeed()
  readonly overlappingSyncs: OverlappingSyncs | undefined

  constructor({ skipsSyncs = false, threadPoolSize = Number(process.env.UV_THREADPOOL_SIZE) || 4 } = {}) {
    this.skipsSyncs = skipsSyncs
    this.#calls = skipsSyncs ? SKIPPED_SYNCS : fs
    this.#syncsMax = Math.max(1, threadPoolSize - 2)
    this.#readsMax = Math.max(1, Math.floor(threadPoolSize / 2))
    this.#directorySyncs = new Limiter(this.#syncsMax)
    const credit = this.#credit
    this.blockingSyncs = {
      get isAllowed() {
        return credit.mayBlock
      },
      fdatasync: fd => this.#syncBlocking(fd)
    }
    if (this.#hasSpares) keepSpares()
    // Overlapping syncs need further descriptors.
    if (this.#hasSpares || !reportsErrorsToEachOpenFile(process.platform, release())) return
    this.overlappingSyncs = {
      pageBytes: PAGE_BYTES,
      hasThread: () => this.#syncs + this.#urgentSyncs + this.#reads < this.#syncsMax,
      fdatasync: (fd, bytes) => this.fdatasync(fd, true, bytes)
    }
  }

  onShortage(relieve: () => boolean): void {
    this.#relieve = relieve
  }

  /** Runs `work`, which opens a file. If no descriptor is left, tries to free a descriptor and runs `work` again. */
  #opening<T>(work: () => T): T {
    for (;;) {
      try {
        return work()
      } catch (error) {
        if (!isShortage(error) || !this.#freeSome()) throw error
      }
    }
  }

  #freeSome(): boolean {
    return this.#relieve() || giveSpare()
  }

  open(file: string, mode: OpenMode): number {
    try {
      const fd = this.#opening(() => fs.openSync(file, FLAGS[mode], FILE_MODE))
      this.#paths.set(fd, file)
      return fd
    } catch (error) {
      throw storageFailure('open', file, error)
    }
  }

  close(fd: number, isNamed = false): void {
    // Errors from close(2) are ignored, because durability depends only on fdatasync.
    this.#paths.delete(fd)
    // Close synchronously if CLOSING_MAX asynchronous calls are pending, because each pending call keeps a descriptor
    // open.
    if (isNamed || this.#closing >= CLOSING_MAX) {
      try {
        fs.closeSync(fd)
      } catch {
        // The descriptor is released even if close(2) fails.
      }
      return
    }
    this.#closing++
    fs.close(fd, () => {
      this.#closing--
      if (this.#hasSpares) keepSpares()
    })
  }

  writev(fd: number, buffers: readonly Uint8Array[], position: number): void {
    try {
      for (let from = 0; from < buffers.length; from += BUFFERS_MAX) {
        const some = buffers.length <= BUFFERS_MAX ? buffers : buffers.slice(from, from + BUFFERS_MAX)
        position = writeAll(fd, some, position)
      }
    } catch (error) {
      throw this.#failure('write', fd, error)
    }
  }

  readSync(fd: number, buffer: Uint8Array, position: number): number {
    try {
      let count = 0
      while (count < buffer.length) {
        const read = fs.readSync(fd, buffer, count, buffer.length - count, position + count)
        if (read === 0) break
        count += read
      }
      return count
    } catch (error) {
      throw this.#failure('read', fd, error)
    }
  }

  read(fd: number, buffer: Uint8Array, position: number): Promise<number> {
    return new Promise((resolve, reject) => {
      let count = 0
      const more = () => {
        const wanted = Math.min(READ_SLICE_BYTES, buffer.length - count)
        fs.read(fd, buffer, count, wanted, position + count, (error, read) => {
          this.#readEnded()
          if (error) return reject(this.#failure('read', fd, error))
          count += read
          if (read === 0 || count === buffer.length) resolve(count)
          else this.#startRead(more)
        })
      }
      if (buffer.length === 0) resolve(0)
      else this.#startRead(more)
    })
  }

  get sendfile(): Sendfile | null {
    return sendfile()
  }

  #startRead(start: () => void): void {
    if (this.#reads === this.#readsMax) {
      this.#waitingReads.push(start)
      return
    }
    this.#reads++
    start()
  }

  #readEnded(): void {
    this.#reads--
    const next = this.#waitingReads.shift()
    if (next) this.#startRead(next)
  }

  ftruncate(fd: number, sizeInBytes: number): void {
    try {
      fs.ftruncateSync(fd, sizeInBytes)
    } catch (error) {
      throw this.#failure('truncate', fd, error)
    }
  }

  fdatasync(fd: number, urgent = false, bytes = 0): Promise<void> {
    if (urgent) {
      return this.#syncUrgently(this.#paths.get(fd) ?? `file ${fd}`, bytes, done => this.#calls.fdatasync(fd, done))
    }
    return new Promise((resolve, reject) => {
      const sync = { fd, pending: this.syncTimes.begin(), resolve, reject }
      if (this.#syncs < this.#syncsMax) this.#startSync(sync)
      else this.#waiting.push(sync)
    })
  }

  #syncUrgently(file: string, bytes: number, call: PoolCall): Promise<void> {
    return new Promise((resolve, reject) => {
      const pending = this.syncTimes.begin()
      const idleBeforeMs = performance.nodeTiming.idleTime
      const isLoaded = bytes > SMALL_SYNC_BYTES || this.#syncs > 0
      this.#urgentSyncs++
      call(error => {
        this.#urgentSyncs--
        const ms = this.syncTimes.end(pending)
        if (error) return reject(storageFailure('sync', file, error))
        this.#credit.ranInPool(ms)
        this.syncSpeed.add(ms, performance.nodeTiming.idleTime - idleBeforeMs, isLoaded)
        resolve()
      })
    })
  }

  openDirect(file: string): DirectFile | null {
    if (process.platform !== 'linux' || this.skipsSyncs || this.#hasSpares) return null
    return openDirect(file, (bytes, call) => this.#syncUrgently(file, bytes, call))
  }

  #syncBlocking(fd: number): void {
    const fromMs = performance.now()
    try {
      this.#calls.fdatasyncSync(fd)
    } catch (error) {
      throw this.#failure('sync', fd, error)
    }
    const ms = performance.now() - fromMs
    this.syncTimes.add(ms)
    this.#credit.blocked(ms)
    this.syncSpeed.add(ms, ms, this.#syncs > 0)
  }

  #startSync(sync: WaitingSync): void {
    this.#syncs++
    this.#calls.fdatasync(sync.fd, error => {
      this.syncTimes.end(sync.pending)
      this.#syncs--
      this.#startWaiting()
      if (error) sync.reject(this.#failure('sync', sync.fd, error))
      else sync.resolve()
    })
  }

  #startWaiting(): void {
    const next = this.#waiting[this.#waitingFrom]
    if (!next) return
    this.#waitingFrom++
    if (this.#waitingFrom === this.#waiting.length) {
      this.#waiting = []
      this.#waitingFrom = 0
    }
    this.#startSync(next)
  }

  #failure(operation: string, fd: number, cause: unknown): Error {
    return storageFailure(operation, this.#paths.get(fd) ?? `file ${fd}`, cause)
  }

  rename(from: string, to: string): void {
    try {
      fs.renameSync(from, to)
    } catch (error) {
      throw storageFailure('rename', from, error)
    }
  }

  link(existing: string, file: string): boolean {
    try {
      fs.linkSync(existing, file)
      return true
    } catch {
      return false
    }
  }

  sizeOf(file: string): number | null {
    try {
      return fs.statSync(file, { throwIfNoEntry: false })?.size ?? null
    } catch (error) {
      throw storageFailure('stat', file, error)
    }
  }

  readFileSync(file: string): Buffer | null {
    try {
      return this.#opening(() => fs.readFileSync(file))
    } catch (error) {
      if (isMissing(error)) return null
      throw storageFailure('read', file, error)
    }
  }

  // readFile, stat and readdir are synchronous. Startup calls them for each log, and reading a 50-byte file through the
  // thread pool takes ten times as long as the system calls themselves. Callers that open many logs let the event loop
  // do other work in between (catalog.ts).

  async readFile(file: string): Promise<Buffer | null> {
    return this.readFileSync(file)
  }

  async stat(file: string): Promise<FileStat | null> {
    try {
      const stat = fs.statSync(file, { throwIfNoEntry: false })
      return stat ? { sizeInBytes: stat.size, modifiedMs: stat.mtimeMs, isDirectory: stat.isDirectory() } : null
    } catch (error) {
      throw storageFailure('stat', file, error)
    }
  }

  async readdir(directory: string): Promise<string[]> {
    try {
      return this.#opening(() => fs.readdirSync(directory))
    } catch (error) {
      throw storageFailure('list', directory, error)
    }
  }

  /** Does not use `recursive: true`, because with that option mkdir never returns if an existing parent, such as /proc,
   *  cannot contain new directories. */
  async mkdir(directory: string, access?: Access): Promise<void> {
    const parent = path.dirname(directory)
    try {
      return await makeDirectory(directory, access)
    } catch (error) {
      if (!isMissing(error) || parent === directory) throw storageFailure('create', directory, error)
    }
    await this.mkdir(parent, access && 'parent')
    // The caller cannot know which parents were missing. If another process has just made this one, that process may not
    // have synced its entry yet.
    await this.syncDirectory(path.dirname(parent))
    await attempt('create', directory, makeDirectory(directory, access))
  }

  unlink(file: string): Promise<void> {
    return attempt('delete', file, fs.promises.rm(file, { force: true }))
  }

  removeDirectory(directory: string): Promise<void> {
    return attempt('delete', directory, fs.promises.rm(directory, { recursive: true, force: true }))
  }

  syncDirectory(directory: string, urgent = false): Promise<void> {
    return urgent ? this.#syncDirectory(directory) : this.#directorySyncs.run(() => this.#syncDirectory(directory))
  }

  async #syncDirectory(directory: string): Promise<void> {
    // Windows flushes only what was opened for writing. Unix does not open a directory for writing.
    const flags = process.platform === 'win32' ? FLAGS.write : FLAGS.read
    try {
      const fd = this.#opening(() => fs.openSync(directory, flags))
      try {
        await promisify(this.#calls.fsync)(fd)
      } finally {
        fs.closeSync(fd) // Closing a directory is cheap, so it needs no thread.
      }
    } catch (error) {
      if (!lacksDirectorySync(error)) throw storageFailure('sync', directory, error)
      this.#lacksDirectorySyncs = true
    }
  }

  lacksDirectorySyncs(): boolean {
    return this.#lacksDirectorySyncs
  }

  async diskUsage(directory: string): Promise<DiskUsage> {
    const stat = await attempt('statfs', directory, fs.promises.statfs(directory))
    const { dev } = await attempt('stat', directory, fs.promises.stat(directory))
    // Blocks are counted in fragments. `bsize` is the size of a transfer: on Docker Desktop's mounts, 256 times as much.
    return { freeBytes: stat.bavail * stat.frsize, totalBytes: stat.blocks * stat.frsize, device: String(dev) }
  }

  writeFileAtomically(file: string, bytes: Uint8Array, urgent = false): Promise<void> {
    return writeAtomically(this, file, bytes, urgent)
  }
}

/** Writes all buffers, repeating the call when the kernel wrote only a part. Returns the position after the last
 *  byte. */
function writeAll(fd: number, buffers: readonly Uint8Array[], position: number): number {
  let total = 0
  for (const buffer of buffers) total += buffer.length
  let written =
    buffers.length === 1
      ? fs.writeSync(fd, buffers[0]!, 0, total, position)
      : fs.writevSync(fd, buffers as Uint8Array[], position)
  while (written < total) {
    const rest = Buffer.concat(buffers).subarray(written)
    const more = fs.writeSync(fd, rest, 0, rest.length, position + written)
    if (more === 0) throw Object.assign(new Error('the system wrote nothing'), { code: 'EIO' })
    written += more
  }
  return position + total
}

async function attempt<T>(operation: string, file: string, result: Promise<T>): Promise<T> {
  try {
    return await result
  } catch (error) {
    throw storageFailure(operation, file, error)
  }
}

/** True when the process or the machine has no descriptor left. */
function isShortage(error: unknown): boolean {
  const { code } = error as { code?: string }
  return code === 'EMFILE' || code === 'ENFILE'
}

/** True if the file system cannot sync directories at all, as with network shares and the shared folders of virtual
 *  machines. Its renames are then as durable as it makes them by itself. */
function lacksDirectorySync(error: unknown): boolean {
  const { code = '' } = error as { code?: string }
  if (code === 'EINVAL' || code === 'ENOTSUP' || code === 'ENOSYS') return true
  return process.platform === 'win32' && ['EPERM', 'EACCES', 'EISDIR', 'EBADF', 'EBUSY'].includes(code)
}

function isMissing(error: unknown): boolean {
  return (error as { code?: string }).code === 'ENOENT'
}

/** Makes `name` a hard link to `existing`, and creates `existing` if it is missing. Returns false and leaves `name`
 *  unchanged if the file system does not support hard links, or if the paths are on different file systems. */
export function hardLink(existing: string, name: string): boolean {
  try {
    // Closing a file drops the POSIX locks that any thread of this process has on it.
    if (!fs.existsSync(existing)) fs.closeSync(fs.openSync(existing, 'a'))
    // The file ids of Windows have 64 bits. As numbers, the ids of two files can be equal.
    const inode = fs.statSync(existing, { bigint: true }).ino
    if (fs.statSync(name, { bigint: true, throwIfNoEntry: false })?.ino === inode) return true
    const temporary = `${name}.tmp`
    fs.rmSync(temporary, { force: true })
    try {
      fs.linkSync(existing, temporary)
    } catch {
      return false
    }
    fs.renameSync(temporary, name)
    return true
  } catch (error) {
    throw storageFailure('open', existing, error)
  }
}

export function hasOtherName(file: string): boolean {
  const stat = fs.statSync(file, { throwIfNoEntry: false })
  return stat?.isFile() === true && stat.nlink > 1
}

/** The one spelling of an existing directory: without links, and in the case in which it is stored. */
export function realPath(directory: string): string {
  try {
    return fs.realpathSync.native(directory)
  } catch {
    return directory // Some virtual drives of Windows cannot name their files.
  }
}

export interface ShortPath {
  readonly path: string
  release(): void
}

/** For native libraries that cannot open long paths. If the path of the directory is longer than `lengthMax`, returns a
 *  link to it in the temporary directory, if one can be made. */
export function shortPathTo(directory: string, lengthMax: number): ShortPath {
  if (directory.length > lengthMax) {
    const link = path.join(tmpdir(), `moldau-link-${globalThis.crypto.randomUUID()}`)
    try {
      fs.symlinkSync(directory, link, 'junction') // The only kind of link that needs no privilege on Windows.
      if (fs.existsSync(link)) return { path: link, release: () => fs.rmSync(link, { force: true }) }
    } catch {
      // Windows may be set to allow long paths.
    }
  }
  return { path: directory, release() {} }
}

/** Removes the directory entries that match `doomed`. */
export function removeEntries(directory: string, doomed: (name: string) => boolean): void {
  try {
    for (const name of fs.readdirSync(directory).filter(doomed)) {
      fs.rmSync(path.join(directory, name), { recursive: true, force: true })
    }
  } catch (error) {
    throw storageFailure('delete', directory, error)
  }
}

/** Creates one directory, unless it exists. */
async function makeDirectory(directory: string, access?: Access): Promise<void> {
  try {
    const usual = access === 'parent' ? undefined : DIRECTORY_MODE
    await fs.promises.mkdir(directory, access === 'private' ? privateMode(directory) : usual)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'EEXIST' && fs.statSync(directory).isDirectory()) return
    // Windows has no error of its own for a file in the place of a parent.
    if (code === 'ENOENT' && fs.statSync(path.dirname(directory), { throwIfNoEntry: false })?.isFile())
      throw Object.assign(error as Error, { code: 'ENOTDIR' })
    throw error
  }
}
