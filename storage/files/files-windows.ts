// Gives storage the file operations of Unix on Windows, where an open file cannot be renamed, replaced or deleted, nor
// can a directory that contains one.
// - A rename closes the descriptors that are in its way. Each is opened again at its next use, so callers get numbers
//   of this class, not those of the system.
// - A descriptor cannot be closed during a read or a sync, and another program, such as a virus scanner, may hold a
//   file for a moment. The rename then waits in a queue. Meanwhile synchronous operations see the names as if it were
//   done, and asynchronous ones wait for it. A crash loses the queue, as it loses any rename before `syncDirectory`.
// - An open file that is deleted gets a hidden name until it is closed. One that is replaced can only be closed.
import path from 'node:path'
import { MoldauError } from '../../protocol/failure.ts'
import { type DiskUsage, type FileStat, type Files, type OpenMode, storageFailure, writeAtomically } from './files.ts'
import { pause } from './pause.ts'
import type { StorageClock } from './storage-clock.ts'

/** How long a rename or a deletion is tried while another program holds the file. */
export const HELD_FILE_WAIT_MS = 30_000
const RETRY_MS = 50

const HIDDEN_NAME = /^moldau-open-\d+\.tmp$/
const CLOSED = -1

/** A file or directory in use. */
interface Use {
  /** The path on the disk, without the renames that still wait. */
  path: string
}

interface Descriptor extends Use {
  readonly mode: OpenMode
  /** The system's descriptor. */
  fd: number
  /** The number of reads and syncs in progress. */
  busy: number
  isDeleted: boolean
  isReplaced: boolean
  isClosed: boolean
}

interface Rename {
  readonly from: string
  readonly to: string
  waitedMs: number
  /** A failed rename stays in the queue, so that no rename that relies on it is done. */
  failure: unknown
}

export class WindowsFiles implements Files {
  readonly reservesDeviceNames = true
  readonly #disk: Files
  readonly #clock: Pick<StorageClock, 'after'>
  readonly #descriptors = new Map<number, Descriptor>()
  #nextNumber = 3
  /** The paths of asynchronous operations in progress. */
  readonly #uses = new Set<Use>()
  #renames: Rename[] = []
  #waiting: (() => void)[] = []
  #hasTimer = false
  #hiddenCount = 0

  constructor(disk: Files, clock: Pick<StorageClock, 'after'>) {
    this.#disk = disk
    this.#clock = clock
  }

  onShortage(relieve: () => boolean): void {
    this.#disk.onShortage?.(relieve)
  }

  get syncSpeed(): Files['syncSpeed'] {
    return this.#disk.syncSpeed
  }

  lacksDirectorySyncs(): boolean {
    return this.#disk.lacksDirectorySyncs?.() ?? false
  }

  get skipsSyncs(): Files['skipsSyncs'] {
    return this.#disk.skipsSyncs
  }

  get syncTimes(): Files['syncTimes'] {
    return this.#disk.syncTimes
  }

  get descriptorsMax(): number {
    return this.#disk.descriptorsMax ?? Number.POSITIVE_INFINITY
  }

  open(file: string, mode: OpenMode): number {
    const onDisk = this.#onDisk(file)
    if (onDisk === null) return this.#createAtFormerName(file, mode)
    const fd = this.#disk.open(onDisk, mode)
    const again = mode === 'create' ? 'write' : mode
    this.#descriptors.set(this.#nextNumber, {
      path: onDisk,
      mode: again,
      fd,
      busy: 0,
      isDeleted: false,
      isReplaced: false,
      isClosed: false
    })
    return this.#nextNumber++
  }

  /** Creates a file whose name still belongs to a file that waits for its rename. */
  #createAtFormerName(file: string, mode: OpenMode): number {
    const directory = path.dirname(file)
    if (mode !== 'create' || this.#onDisk(directory) === null) throw storageFailure('open', file, { code: 'ENOENT' })
    const hidden = this.#hiddenNameIn(directory)
    const number = this.open(hidden, mode)
    this.rename(hidden, file)
    return number
  }

  #hiddenNameIn(directory: string): string {
    for (;;) {
      const name = path.join(directory, `moldau-open-${++this.#hiddenCount}.tmp`)
      if (this.sizeOf(name) === null) return name
    }
  }

  close(number: number): void {
    const descriptor = this.#descriptors.get(number)
    if (descriptor === undefined) return
    descriptor.isClosed = true
    if (descriptor.busy > 0) return
    this.#descriptors.delete(number)
    this.#release(descriptor)
    this.#advance()
    if (descriptor.isDeleted) this.#deleteHidden(this.#asRenamed(descriptor.path))
  }

  #release(descriptor: Descriptor): void {
    // Closed without a thread, because the next operation may need the file closed.
    if (descriptor.fd !== CLOSED) this.#disk.close(descriptor.fd, true)
    descriptor.fd = CLOSED
  }

  /** Errors are ignored: a hidden file that remains is deleted when its directory is listed. */
  #deleteHidden(file: string): void {
    const remove = () => (this.#openUnder(file).length > 0 ? Promise.resolve() : this.#disk.unlink(file))
    this.#using(file, remove).catch(() => {})
  }

  #opened(number: number): Descriptor {
    const descriptor = this.#descriptors.get(number)
    if (descriptor === undefined || descriptor.isClosed)
      throw storageFailure('use', `file ${number}`, { code: 'EBADF' })
    if (descriptor.isReplaced) throw storageFailure('use', descriptor.path, { code: 'ESTALE' })
    if (descriptor.fd === CLOSED) descriptor.fd = this.#disk.open(descriptor.path, descriptor.mode)
    return descriptor
  }

  writev(number: number, buffers: readonly Uint8Array[], position: number): void {
    this.#disk.writev(this.#opened(number).fd, buffers, position)
  }

  readSync(number: number, buffer: Uint8Array, position: number): number {
    return this.#disk.readSync(this.#opened(number).fd, buffer, position)
  }

  ftruncate(number: number, sizeInBytes: number): void {
    this.#disk.ftruncate(this.#opened(number).fd, sizeInBytes)
  }

  read(number: number, buffer: Uint8Array, position: number): Promise<number> {
    return this.#busy(number, fd => this.#disk.read(fd, buffer, position))
  }

  fdatasync(number: number, urgent?: boolean): Promise<void> {
    return this.#busy(number, fd => this.#disk.fdatasync(fd, urgent))
  }

  async #busy<T>(number: number, work: (fd: number) => Promise<T>): Promise<T> {
    // Reads that overlap without end must not keep a rename waiting for ever.
    while (this.#isAwaitedIdle(this.#descriptors.get(number))) await this.#nextChange()
    const descriptor = this.#opened(number)
    descriptor.busy++
    try {
      return await work(descriptor.fd)
    } finally {
      descriptor.busy--
      if (descriptor.isClosed) this.close(number)
      else this.#advance()
    }
  }

  /** Whether a rename waits for operations in progress, and would also have to wait for one on this descriptor. */
  #isAwaitedIdle(descriptor: Descriptor | undefined): boolean {
    if (descriptor === undefined || this.#renames.length === 0) return false
    return this.#renames.some(({ from, to }) =>
      [from, to].some(each => contains(each, descriptor.path) && this.#isBusy(each))
    )
  }

  link(existing: string, file: string): boolean {
    const from = this.#onDisk(existing)
    const to = this.#onDisk(file)
    return from !== null && to !== null && this.#disk.link?.(from, to) === true
  }

  rename(given: string, givenTo: string): void {
    const rename = { from: path.normalize(given), to: path.normalize(givenTo), waitedMs: 0, failure: null }
    if (this.sizeOf(rename.from) === null) throw storageFailure('rename', given, { code: 'ENOENT' })
    const earlier = this.#renames.filter(each => areOrdered(each, rename))
    for (const { failure } of earlier) if (failure !== null) throw failure
    if (earlier.length === 0 && this.#tryRename(rename)) return
    this.#renames.push(rename)
    this.#startTimer()
  }

  /** Returns false if the rename has to wait. */
  #tryRename({ from, to }: Rename): boolean {
    if (this.#isBusy(from) || this.#isBusy(to)) return false
    const moved = this.#openUnder(from)
    const replaced = this.#openUnder(to)
    for (const descriptor of [...moved, ...replaced]) this.#release(descriptor)
    try {
      this.#disk.rename(from, to)
    } catch (error) {
      if (isHeld(error)) return false
      throw error
    }
    for (const descriptor of replaced) descriptor.isReplaced = true
    for (const descriptor of moved) descriptor.path = to + descriptor.path.slice(from.length)
    return true
  }

  #openUnder(file: string): Descriptor[] {
    const found: Descriptor[] = []
    for (const each of this.#descriptors.values()) if (!each.isReplaced && contains(file, each.path)) found.push(each)
    return found
  }

  #isBusy(file: string): boolean {
    for (const use of this.#uses) if (contains(file, use.path)) return true
    return this.#openUnder(file).some(each => each.busy > 0)
  }

  /** Does the waiting renames that have become possible. */
  #advance(): void {
    if (this.#renames.length === 0) return
    const left: Rename[] = []
    for (const rename of this.#renames) {
      rename.failure ??= left.find(each => each.failure !== null && areOrdered(each, rename))?.failure ?? null
      const isNext = rename.failure === null && !left.some(each => areOrdered(each, rename))
      if (!isNext || !this.#tryWaiting(rename)) left.push(rename)
    }
    this.#renames = left
    for (const wake of this.#waiting.splice(0)) wake()
  }

  #tryWaiting(rename: Rename): boolean {
    try {
      if (this.#tryRename(rename)) return true
      if (rename.waitedMs >= HELD_FILE_WAIT_MS) rename.failure = heldFailure('rename', rename.from)
    } catch (error) {
      rename.failure = error
    }
    return false
  }

  #startTimer(): void {
    if (this.#hasTimer || this.#renames.every(each => each.failure !== null)) return
    this.#hasTimer = true
    this.#clock.after(RETRY_MS, () => {
      this.#hasTimer = false
      // The time for which a slow disk delays a rename does not count.
      const isSlow = this.#renames.some(({ from, to }) => this.#isBusy(from) || this.#isBusy(to))
      if (!isSlow) for (const rename of this.#renames) rename.waitedMs += RETRY_MS
      this.#advance()
      this.#startTimer()
    })
  }

  #nextChange(): Promise<void> {
    return new Promise(resolve => this.#waiting.push(resolve))
  }

  /** The path that a file has on the disk. Null if a waiting rename takes this name away. */
  #onDisk(file: string): string | null {
    let found = path.normalize(file)
    for (const { from, to } of this.#renames.toReversed()) {
      if (contains(to, found)) found = from + found.slice(to.length)
      else if (contains(from, found)) return null
    }
    return found
  }

  /** The path that a file on the disk has after the waiting renames. */
  #asRenamed(onDisk: string): string {
    let found = onDisk
    for (const { from, to } of this.#renames) if (contains(from, found)) found = to + found.slice(from.length)
    return found
  }

  /** Runs an asynchronous operation once no waiting rename concerns its path, and keeps later renames waiting. */
  async #using<T>(given: string, work: () => Promise<T>): Promise<T> {
    const use = { path: path.normalize(given) }
    for (let rename = this.#renameNear(use.path); rename; rename = this.#renameNear(use.path)) {
      if (rename.failure !== null) throw rename.failure
      await this.#nextChange()
    }
    this.#uses.add(use)
    try {
      return await work()
    } finally {
      this.#uses.delete(use)
      this.#advance()
    }
  }

  #renameNear(file: string): Rename | undefined {
    return this.#renames.find(({ from, to }) => areNear(from, file) || areNear(to, file))
  }

  sizeOf(file: string): number | null {
    const onDisk = this.#onDisk(file)
    return onDisk === null ? null : this.#disk.sizeOf(onDisk)
  }

  readFileSync(file: string): Buffer | null {
    const onDisk = this.#onDisk(file)
    return onDisk === null ? null : this.#disk.readFileSync(onDisk)
  }

  readFile(file: string): Promise<Buffer | null> {
    return this.#using(file, () => this.#disk.readFile(file))
  }

  stat(file: string): Promise<FileStat | null> {
    return this.#using(file, () => this.#disk.stat(file))
  }

  async readdir(directory: string): Promise<string[]> {
    const names = await this.#using(directory, () => this.#disk.readdir(directory))
    for (const name of names) if (HIDDEN_NAME.test(name)) this.#deleteHidden(path.join(directory, name))
    return names.filter(name => !HIDDEN_NAME.test(name))
  }

  mkdir(directory: string): Promise<void> {
    return this.#using(directory, () => this.#disk.mkdir(directory))
  }

  unlink(file: string): Promise<void> {
    return this.#delete(path.normalize(file), () => this.#disk.unlink(file))
  }

  removeDirectory(directory: string): Promise<void> {
    return this.#delete(path.normalize(directory), () => this.#disk.removeDirectory(directory))
  }

  async #delete(doomed: string, remove: () => Promise<void>): Promise<void> {
    const attempt = async (): Promise<boolean> => {
      const open = this.#openUnder(doomed)
      if (open.length === 0) await remove()
      for (const descriptor of open) descriptor.isDeleted = true
      for (const file of new Set(open.map(each => each.path))) {
        this.rename(file, this.#hiddenNameIn(path.dirname(doomed)))
      }
      return open.length === 0
    }
    for (let waitedMs = 0; ; waitedMs += RETRY_MS) {
      try {
        let isRemoved = false
        while (!isRemoved) isRemoved = await this.#using(doomed, attempt)
        return
      } catch (error) {
        if (!isHeld(error)) throw error
        if (waitedMs >= HELD_FILE_WAIT_MS) throw heldFailure('delete', doomed)
      }
      await pause(this.#clock, RETRY_MS)
    }
  }

  syncDirectory(directory: string, urgent?: boolean): Promise<void> {
    return this.#using(directory, () => this.#disk.syncDirectory(directory, urgent))
  }

  diskUsage(directory: string): Promise<DiskUsage> {
    return this.#disk.diskUsage(directory)
  }

  writeFileAtomically(file: string, bytes: Uint8Array, urgent?: boolean): Promise<void> {
    return writeAtomically(this, file, bytes, urgent)
  }
}

/** Returns `files`, on Windows behind WindowsFiles. Code that renames or deletes needs this. */
export function withUnixRules(files: Files, clock: Pick<StorageClock, 'after'>): Files {
  return process.platform === 'win32' ? new WindowsFiles(files, clock) : files
}

/** Whether `inner` is `outer` or lies below it. */
function contains(outer: string, inner: string): boolean {
  return inner.startsWith(outer) && (inner.length === outer.length || inner[outer.length] === path.sep)
}

/** Whether operations on the two paths must keep their order: one contains the other, or they are entries of one
 *  directory, whose changes a crash keeps or loses in their order. */
function areNear(one: string, other: string): boolean {
  return contains(one, other) || contains(other, one) || path.dirname(one) === path.dirname(other)
}

function areOrdered(one: Rename, other: Rename): boolean {
  return [one.from, one.to].some(each => areNear(each, other.from) || areNear(each, other.to))
}

/** Windows has several error codes for a file that another program has open, and uses them for missing permissions too. */
function isHeld(error: unknown): boolean {
  const { code = '' } = ((error as Error).cause ?? {}) as { code?: string }
  return ['EPERM', 'EBUSY', 'EACCES', 'ENOTEMPTY'].includes(code)
}

function heldFailure(operation: string, file: string): MoldauError {
  const why = `another program has had it open for ${HELD_FILE_WAIT_MS / 1000} s, or the broker lacks permission`
  return new MoldauError('ERR_STORAGE', `${operation} ${file}: ${why}`)
}
