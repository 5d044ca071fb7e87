// An in-memory disk that behaves like a real one. Data is durable only after a sync, and a crash keeps an arbitrary
// part of the unsynced data. A sync covers only what was written before the sync began, and takes effect when the sync
// completes. Any operation can be made to fail. `crash` and `abandon` end the simulated process and return a new object
// for the next one. After that, operations of the old object have no effect.
import assert from 'node:assert/strict'
import path from 'node:path'
import { isDeviceName } from '../../protocol/file-names.ts'
import { DiskFaults, type FailingOperation, type Fault } from './disk-faults.ts'
import {
  type BlockingSyncs,
  type DiskUsage,
  type FileStat,
  type Files,
  type OpenMode,
  type OverlappingSyncs,
  storageFailure,
  type WriteSizes,
  writeAtomically
} from './files.ts'
import { type CrashKind, type Dice, MemoryDirectory, MemoryFile, type Node, SECTOR_BYTES } from './memory-disk.ts'

/** Whose rules a disk follows. macOS and Windows ignore case in names. Windows also reserves the names of devices, and
 *  does not rename, replace or delete an open file or a directory that contains one. */
export const SYSTEMS = ['linux', 'macos', 'windows'] as const
export type System = (typeof SYSTEMS)[number]

export interface MemoryFilesOptions {
  /** Linux by default. */
  readonly system?: System
  /** Schedules the completion of asynchronous operations (reads, syncs). By default they complete in a microtask. */
  readonly later?: (complete: () => void, operation: FailingOperation) => void
  /** Whether a sync may block now. By default none may. */
  readonly maySyncBlock?: () => boolean
  /** Quick by default. Has no effect on when syncs complete. */
  readonly syncSpeed?: { isSlow: boolean }
  readonly writeSizes?: WriteSizes | undefined
  readonly totalBytes?: number
  readonly nowMs?: () => number
}

interface Descriptor {
  readonly file: MemoryFile
  readonly path: string
  runningSyncs: number
}

const TERABYTE = 2 ** 40

export class MemoryFiles implements Files {
  /** Value of `totalBytes` for a disk that never fills up. */
  static readonly UNLIMITED_BYTES = TERABYTE
  readonly #o: MemoryFilesOptions
  readonly #root: MemoryDirectory
  readonly #descriptors = new Map<number, Descriptor>()
  #nextFd = 3
  #refusals = new DiskFaults()
  #isDead = false
  /** Directories that are open for a sync, and files that another program has open. */
  readonly #held: Node[] = []
  /** Can be set, and is shared with the next process. */
  readonly syncSpeed: { isSlow: boolean }
  system: System
  totalBytes: number
  /** Called for every operation that changes or syncs something, with a text such as `sync /dir/file`, in order of
   *  completion. */
  onOperation: ((operation: string, path: string, bytes: number) => void) | null = null

  constructor(o: MemoryFilesOptions = {}, root = new MemoryDirectory()) {
    this.syncSpeed = o.syncSpeed ?? { isSlow: false }
    this.#o = { ...o, syncSpeed: this.syncSpeed }
    this.#root = root
    this.system = o.system ?? 'linux'
    this.totalBytes = o.totalBytes ?? TERABYTE
  }

  /** Simulates a power loss and returns the disk as the next process finds it. Operations that are still pending have
   *  no effect on the returned disk. */
  crash(dice: Dice, kind: CrashKind = 'mixed'): MemoryFiles {
    this.#isDead = true
    const next = new MemoryFiles(this.#o, this.#root.afterCrash(dice, kind))
    next.totalBytes = this.totalBytes
    next.#refusals = this.#refusals
    next.system = this.system
    return next
  }

  /** Another disk with all that is written to this one. */
  copy(o: MemoryFilesOptions = this.#o): MemoryFiles {
    return new MemoryFiles(o, this.#root.afterCrash({ below: () => 0 }, 'keep'))
  }

  /** Simulates a killed process on a machine that keeps running. The next process sees all written data, but unsynced
   *  data is still not durable. A pending sync may not have taken effect. */
  abandon(): MemoryFiles {
    this.#isDead = true
    const next = new MemoryFiles(this.#o, this.#root)
    next.totalBytes = this.totalBytes
    next.#refusals = this.#refusals
    next.system = this.system
    return next
  }

  /** Flips one bit of a file, both in the page cache and on the disk. Returns false if the file has no such byte. */
  flipBit(file: string, bit: number): boolean {
    const node = this.#nodeAt(file)
    return node instanceof MemoryFile && node.flipBit(bit)
  }

  /** Gives a file other content, or with null removes it. The file and its directory are then durable. */
  replace(file: string, bytes: Buffer | null): void {
    const directory = this.#directoryAt(path.posix.dirname(unixPath(file)))
    if (directory === null) return
    const name = this.#spelled(directory, path.posix.basename(unixPath(file)))
    directory.apply([[name, bytes && MemoryFile.durableWith(bytes)]])
    directory.endSync(directory.beginSync())
  }

  /** All files under a directory, sorted by name. */
  filesUnder(directory: string): string[] {
    const found: string[] = []
    const visit = (node: MemoryDirectory, at: string): void => {
      for (const name of [...node.entries.keys()].sort()) {
        const entry = node.entries.get(name)
        if (entry instanceof MemoryDirectory) visit(entry, path.posix.join(at, name))
        else found.push(path.posix.join(at, name))
      }
    }
    const start = this.#directoryAt(directory)
    if (start !== null) visit(start, unixPath(directory))
    return found
  }

  /** Reads only bytes that are certain to survive a power loss. Returns the number of bytes read. */
  readDurable(file: string, buffer: Uint8Array, position: number): number {
    let node: MemoryFile | MemoryDirectory | undefined = this.#root
    for (const part of partsOf(file)) {
      node = node instanceof MemoryDirectory ? node.durableEntries.get(this.#spelled(node, part)) : undefined
    }
    return node instanceof MemoryFile ? node.readDurable(buffer, position) : 0
  }

  /** Reads the bytes that the process would see if no fault was injected. Returns the number of bytes read. */
  readWithoutFaults(file: string, buffer: Uint8Array, position: number): number {
    const node = this.#nodeAt(file)
    return node instanceof MemoryFile ? node.read(buffer, position) : 0
  }

  get usedBytes(): number {
    return usedBytes(this.#root)
  }

  inject(fault: Fault): void {
    this.#refusals.inject(fault)
  }

  /** Removes the given fault, or all faults. */
  heal(fault?: Fault): void {
    this.#refusals.heal(fault)
  }

  get openCount(): number {
    return this.#descriptors.size
  }

  #check(operation: FailingOperation, file: string, isOverlapping = false): void {
    if (this.#isDead) throw storageFailure(operation, file, { code: 'crashed' })
    this.#refusals.check(operation, unixPath(file), isOverlapping)
  }

  /** Simulates another program that opens a file. The returned function closes it. */
  hold(file: string): () => void {
    const node = this.#nodeAt(file)
    if (!node) throw storageFailure('open', file, { code: 'ENOENT' })
    this.#held.push(node)
    return () => void this.#held.splice(this.#held.indexOf(node), 1)
  }

  #checkClosed(operation: FailingOperation, file: string, node: Node | undefined): void {
    if (this.system !== 'windows' || node === undefined) return
    const open = [...this.#held, ...[...this.#descriptors.values()].map(each => each.file)]
    if (open.some(each => isAtOrBelow(node, each))) throw storageFailure(operation, file, { code: 'EBUSY' })
  }

  #checkNewName(file: string, name: string): void {
    if (this.system === 'windows' && isDeviceName(name)) throw storageFailure('create', file, { code: 'EINVAL' })
  }

  /** The name under which a directory has an entry, or would get it. */
  #spelled(directory: MemoryDirectory, given: string): string {
    if (this.system === 'linux') return given
    // Windows drops dots and spaces from the end of a name.
    const name = this.system === 'windows' ? given.replace(/[. ]+$/, '') : given
    if (directory.entries.has(name)) return name
    const folded = name.toLowerCase()
    for (const each of directory.entries.keys()) if (each.toLowerCase() === folded) return each
    return name
  }

  #report(operation: string, file: string, bytes: number): void {
    this.onOperation?.(operation, unixPath(file), bytes)
  }

  /** Runs `effect` later. If the simulated process has ended by then, the promise never settles. */
  #later<T>(operation: FailingOperation, effect: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const complete = () => {
        if (this.#isDead) return
        try {
          resolve(effect())
        } catch (error) {
          reject(error)
        }
      }
      if (this.#o.later) this.#o.later(complete, operation)
      else queueMicrotask(complete)
    })
  }

  #parentOf(file: string): { parent: MemoryDirectory; name: string } {
    const parent = this.#directoryAt(path.dirname(file))
    if (!parent) throw storageFailure('open', file, { code: 'ENOENT' })
    return { parent, name: this.#spelled(parent, path.basename(file)) }
  }

  #directoryAt(directory: string): MemoryDirectory | null {
    let node: MemoryDirectory = this.#root
    for (const part of partsOf(directory)) {
      const next = node.entries.get(this.#spelled(node, part))
      if (!(next instanceof MemoryDirectory)) return null
      node = next
    }
    return node
  }

  #nodeAt(file: string): MemoryFile | MemoryDirectory | null {
    const parts = partsOf(file)
    if (parts.length === 0) return this.#root
    const parent = this.#directoryAt(path.dirname(file))
    return parent?.entries.get(this.#spelled(parent, parts[parts.length - 1]!)) ?? null
  }

  #descriptor(fd: number): Descriptor {
    const descriptor = this.#descriptors.get(fd)
    if (!descriptor) throw storageFailure('use', `file ${fd}`, { code: this.#isDead ? 'crashed' : 'EBADF' })
    return descriptor
  }

  open(file: string, mode: OpenMode): number {
    this.#check('open', file)
    const { parent, name } = this.#parentOf(file)
    let node = parent.entries.get(name)
    if (node instanceof MemoryDirectory) throw storageFailure('open', file, { code: 'EISDIR' })
    if (!node) {
      if (mode !== 'create') throw storageFailure('open', file, { code: 'ENOENT' })
      this.#checkNewName(file, name)
      node = new MemoryFile()
      node.modifiedMs = this.#o.nowMs?.() ?? 0
      parent.apply([[name, node]])
    }
    const fd = this.#nextFd++
    this.#descriptors.set(fd, { file: node, path: file, runningSyncs: 0 })
    return fd
  }

  close(fd: number): void {
    if (this.#isDead) return
    this.#descriptor(fd)
    this.#descriptors.delete(fd)
  }

  writev(fd: number, buffers: readonly Uint8Array[], position: number): void {
    const { file, path: name } = this.#descriptor(fd)
    const bytes = Buffer.concat(buffers)
    try {
      this.#check('write', name)
      const growth = Math.max(0, position + bytes.length - file.sizeInBytes)
      if (growth > this.#freeBytes()) throw storageFailure('write', name, { code: 'ENOSPC' })
    } catch (error) {
      // A failed write may have written a part of its bytes.
      if (!this.#isDead) file.write(bytes.subarray(0, bytes.length >> 1), position)
      throw error
    }
    file.write(bytes, position)
    file.modifiedMs = this.#o.nowMs?.() ?? 0
    this.#report('write', name, position + bytes.length)
  }

  readSync(fd: number, buffer: Uint8Array, position: number): number {
    const { file, path: name } = this.#descriptor(fd)
    this.#check('read', name)
    return file.read(buffer, position)
  }

  read(fd: number, buffer: Uint8Array, position: number): Promise<number> {
    const { file, path: name } = this.#descriptor(fd)
    return this.#later('read', () => {
      this.#check('read', name)
      return file.read(buffer, position)
    })
  }

  ftruncate(fd: number, sizeInBytes: number): void {
    const { file, path: name } = this.#descriptor(fd)
    this.#check('truncate', name)
    file.truncate(sizeInBytes)
    this.#report('truncate', name, sizeInBytes)
  }

  fdatasync(fd: number): Promise<void> {
    return this.#later('sync', this.#beginSync(fd))
  }

  get blockingSyncs(): BlockingSyncs | undefined {
    const { maySyncBlock } = this.#o
    if (maySyncBlock === undefined) return undefined
    return {
      get isAllowed() {
        return maySyncBlock()
      },
      fdatasync: fd => this.#beginSync(fd)()
    }
  }

  get overlappingSyncs(): OverlappingSyncs | undefined {
    if (this.system !== 'linux') return undefined
    return {
      pageBytes: SECTOR_BYTES,
      hasThread: () => true,
      fdatasync: fd => this.#later('sync', this.#beginSync(fd, true))
    }
  }

  get writeSizes(): WriteSizes | undefined {
    return this.#o.writeSizes
  }

  /** Returns the function that ends the sync. */
  #beginSync(fd: number, isOverlapping = false): () => void {
    const descriptor = this.#descriptor(fd)
    const { file, path: name } = descriptor
    assert(!isOverlapping || descriptor.runningSyncs === 0, 'an overlapping sync has its own descriptor')
    const sync = file.beginSync(isOverlapping)
    descriptor.runningSyncs++
    return () => {
      descriptor.runningSyncs--
      try {
        this.#check('sync', name, isOverlapping)
      } catch (error) {
        file.loseSync(sync)
        throw error
      }
      file.endSync(sync)
      this.#report('sync', name, sync.sizeInBytes)
    }
  }

  rename(from: string, to: string): void {
    this.#check('rename', from)
    const source = this.#parentOf(from)
    const target = this.#parentOf(to)
    const node = source.parent.entries.get(source.name)
    if (!node) throw storageFailure('rename', from, { code: 'ENOENT' })
    this.#checkClosed('rename', from, node)
    this.#checkClosed('rename', to, target.parent.entries.get(target.name))
    this.#checkNewName(to, target.name)
    if (source.parent === target.parent) {
      source.parent.apply([
        [source.name, null],
        [target.name, node]
      ])
    } else {
      target.parent.apply([[target.name, node]])
      source.parent.apply([[source.name, null]])
    }
    this.#report('rename', to, 0)
  }

  link(existing: string, file: string): boolean {
    this.#check('open', file)
    const node = this.#nodeAt(existing)
    const { parent, name } = this.#parentOf(file)
    if (node === null || parent.entries.has(name)) return false
    parent.apply([[name, node]])
    return true
  }

  sizeOf(file: string): number | null {
    this.#check('stat', file)
    const node = this.#nodeAt(file)
    return node instanceof MemoryDirectory ? 0 : (node?.sizeInBytes ?? null)
  }

  readFileSync(file: string): Buffer | null {
    this.#check('read', file)
    const node = this.#nodeAt(file)
    if (!(node instanceof MemoryFile)) return null
    const bytes = Buffer.alloc(node.sizeInBytes)
    node.read(bytes, 0)
    return bytes
  }

  readFile(file: string): Promise<Buffer | null> {
    return this.#later('read', () => this.readFileSync(file))
  }

  stat(file: string): Promise<FileStat | null> {
    return this.#later('stat', () => {
      this.#check('stat', file)
      const node = this.#nodeAt(file)
      if (!node) return null
      const isDirectory = node instanceof MemoryDirectory
      return {
        sizeInBytes: isDirectory ? 0 : node.sizeInBytes,
        modifiedMs: isDirectory ? 0 : node.modifiedMs,
        isDirectory
      }
    })
  }

  readdir(directory: string): Promise<string[]> {
    return this.#later('list', () => {
      this.#check('list', directory)
      const node = this.#directoryAt(directory)
      if (!node) throw storageFailure('list', directory, { code: 'ENOENT' })
      return [...node.entries.keys()]
    })
  }

  mkdir(directory: string): Promise<void> {
    return this.#later('open', () => {
      this.#check('open', directory)
      let node = this.#root
      for (const given of partsOf(directory)) {
        const part = this.#spelled(node, given)
        let next = node.entries.get(part)
        if (next instanceof MemoryFile) throw storageFailure('create', directory, { code: 'ENOTDIR' })
        if (!next) {
          this.#checkNewName(directory, part)
          next = new MemoryDirectory()
          node.apply([[part, next]])
        }
        node = next
      }
    })
  }

  unlink(file: string): Promise<void> {
    return this.#later('delete', () => this.#remove(file))
  }

  removeDirectory(directory: string): Promise<void> {
    return this.#later('delete', () => this.#remove(directory))
  }

  #remove(file: string): void {
    this.#check('delete', file)
    const parent = this.#directoryAt(path.dirname(file))
    if (parent === null) return
    const name = this.#spelled(parent, path.basename(file))
    if (!parent.entries.has(name)) return
    const node = parent.entries.get(name)
    this.#checkClosed('delete', file, node)
    if (node instanceof MemoryDirectory) node.empty()
    parent.apply([[name, null]])
    this.#report('delete', file, 0)
  }

  syncDirectory(directory: string): Promise<void> {
    const node = this.#directoryAt(directory)
    const count = node?.beginSync() ?? 0
    const close = node && this.system === 'windows' ? this.hold(directory) : null
    return this.#later('sync', () => {
      close?.()
      this.#check('sync', directory)
      if (!node) throw storageFailure('sync', directory, { code: 'ENOENT' })
      node.endSync(count)
      this.#report('sync', directory, 0)
    })
  }

  diskUsage(_path: string): Promise<DiskUsage> {
    return this.#later('stat', () => ({ freeBytes: this.#freeBytes(), totalBytes: this.totalBytes }))
  }

  #freeBytes(): number {
    return this.totalBytes === TERABYTE ? TERABYTE : Math.max(0, this.totalBytes - usedBytes(this.#root))
  }

  writeFileAtomically(file: string, bytes: Uint8Array): Promise<void> {
    return writeAtomically(this, file, bytes)
  }
}

/** The path as Unix writes it, so that faults and traces are the same when the tests run on Windows. */
export function unixPath(file: string): string {
  return path.sep === '/' ? file : file.replace(/^[a-z]:/i, '').replaceAll('\\', '/')
}

function isAtOrBelow(outer: Node, inner: Node): boolean {
  if (outer === inner) return true
  return outer instanceof MemoryDirectory && [...outer.entries.values()].some(each => isAtOrBelow(each, inner))
}

/** Cached, because the same few paths are split again and again. */
const PARTS = new Map<string, readonly string[]>()
const PARTS_MAX = 4096

function partsOf(file: string): readonly string[] {
  const known = PARTS.get(file)
  if (known !== undefined) return known
  const parts = path.posix
    .normalize(unixPath(file))
    .split('/')
    .filter(part => part !== '' && part !== '.')
  if (PARTS.size >= PARTS_MAX) PARTS.clear()
  PARTS.set(file, parts)
  return parts
}

function usedBytes(directory: MemoryDirectory): number {
  let used = 0
  for (const node of directory.entries.values()) {
    used += node instanceof MemoryDirectory ? usedBytes(node) : node.sizeInBytes
  }
  return used
}
