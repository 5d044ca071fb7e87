// Simulates what remains of a file and of a directory after a crash. A file tracks which sectors are durable and which
// are only in the page cache. A directory tracks its durable entries and the changes since its last sync. In a crash
// each unsynced sector is kept or lost independently, so writes can be torn. The file size after the crash is anywhere
// between the durable and the newest size. A directory keeps a random number of its unsynced changes. The changes that
// are kept are always the oldest, as in a file system with a journal.

export interface Dice {
  /** A random integer with 0 <= n < limit. */
  below(limit: number): number
}

export const SECTOR_BYTES = 512

/** keep: nothing is lost (killed process). drop: all unsynced data is lost. mixed: each unsynced sector and directory
 *  entry is kept or lost at random. */
export type CrashKind = 'keep' | 'drop' | 'mixed'

/** What one fdatasync covers: the pages as they were when fdatasync was called. */
export interface PendingSync {
  /** Counts the syncs of a file in the order in which they began. */
  readonly number: number
  /** True if the sync covers only what was written since the previous one began. */
  readonly isPartial: boolean
  readonly sectors: { readonly index: number; readonly version: number; readonly bytes: Buffer }[]
  readonly sizeInBytes: number
  readonly sizeVersion: number
}

export class MemoryFile {
  modifiedMs = 0
  sizeInBytes = 0
  #pages: Buffer = Buffer.alloc(0)
  #durable: Buffer = Buffer.alloc(0)
  #durableSize = 0
  /** Maps each unsynced sector to the version of its last write. */
  #dirty = new Map<number, number>()
  #version = 0
  #sizeVersion = 0
  #isSizeDirty = false
  #begunSyncs = 0
  #versionAtLastSync = 0
  #newestEndedSync = 0
  #newestEndedWholeSync = 0
  /** The versions that partial syncs have made durable, by sector. */
  #partlySynced: Map<number, number> | null = null

  static durableWith(bytes: Buffer): MemoryFile {
    const file = new MemoryFile()
    file.#pages = Buffer.from(bytes)
    file.#durable = Buffer.from(bytes)
    file.sizeInBytes = file.#durableSize = bytes.length
    return file
  }

  read(buffer: Uint8Array, position: number): number {
    const count = Math.max(0, Math.min(buffer.length, this.sizeInBytes - position))
    // Skip empty reads: in newer versions of Node.js, copy() throws if the position is beyond the end of the buffer.
    if (count > 0) this.#pages.copy(buffer, 0, position, position + count)
    return count
  }

  /** Like `read`, but only bytes that are certain to survive a power loss. */
  readDurable(buffer: Uint8Array, position: number): number {
    const count = Math.max(0, Math.min(buffer.length, this.#durableSize - position))
    if (count > 0) this.#durable.copy(buffer, 0, position, position + count)
    return count
  }

  write(bytes: Uint8Array, position: number): void {
    const end = position + bytes.length
    if (end > this.#pages.length) this.#pages = grown(this.#pages, end)
    this.#pages.set(bytes, position)
    this.#touch(Math.min(position, this.sizeInBytes), end)
    if (end > this.sizeInBytes) this.#setSize(end)
  }

  truncate(sizeInBytes: number): void {
    if (sizeInBytes > this.#pages.length) this.#pages = grown(this.#pages, sizeInBytes)
    this.#pages.fill(0, sizeInBytes)
    for (const sector of this.#dirty.keys()) if (sector * SECTOR_BYTES >= sizeInBytes) this.#dirty.delete(sector)
    if (sizeInBytes % SECTOR_BYTES > 0) this.#touch(sizeInBytes, sizeInBytes)
    if (sizeInBytes !== this.sizeInBytes) this.#setSize(sizeInBytes)
  }

  #setSize(sizeInBytes: number): void {
    this.sizeInBytes = sizeInBytes
    this.#sizeVersion++
    this.#isSizeDirty = true
  }

  #touch(from: number, upto: number): void {
    const version = ++this.#version
    const last = Math.floor(Math.max(from, upto - 1) / SECTOR_BYTES)
    for (let sector = Math.floor(from / SECTOR_BYTES); sector <= last; sector++) this.#dirty.set(sector, version)
  }

  beginSync(isPartial = false): PendingSync {
    const covered = [...this.#dirty].filter(([, version]) => !isPartial || version > this.#versionAtLastSync)
    this.#versionAtLastSync = this.#version
    const sectors = covered.map(([index, version]) => {
      const bytes = Buffer.from(this.#pages.subarray(index * SECTOR_BYTES, (index + 1) * SECTOR_BYTES))
      return { index, version, bytes }
    })
    return {
      number: ++this.#begunSyncs,
      isPartial,
      sectors,
      sizeInBytes: this.sizeInBytes,
      sizeVersion: this.#sizeVersion
    }
  }

  endSync(sync: PendingSync): void {
    // A disk never goes back to older pages because their sync ends late.
    if (sync.number < this.#newestEndedWholeSync) return
    if (sync.isPartial) this.#partlySynced ??= new Map()
    else this.#newestEndedWholeSync = sync.number
    for (const { index, version, bytes } of sync.sectors) {
      if (version < (this.#partlySynced?.get(index) ?? 0)) continue
      if (sync.isPartial) this.#partlySynced?.set(index, version)
      this.#putDurable(index, bytes)
      if (this.#dirty.get(index) === version) this.#dirty.delete(index)
    }
    if (sync.number < this.#newestEndedSync) return
    this.#newestEndedSync = sync.number
    this.#durableSize = sync.sizeInBytes
    // The blocks beyond the durable end are free now. If the file grows again, the old content of those blocks does not
    // return.
    this.#durable.fill(0, sync.sizeInBytes)
    if (this.#sizeVersion === sync.sizeVersion) this.#isSizeDirty = false
  }

  /** Simulates a failed fdatasync: the pages count as clean, so no later sync writes them. */
  loseSync(sync: PendingSync): void {
    for (const { index, version } of sync.sectors) if (this.#dirty.get(index) === version) this.#dirty.delete(index)
  }

  #putDurable(sector: number, bytes: Buffer): void {
    const end = sector * SECTOR_BYTES + bytes.length
    if (end > this.#durable.length) this.#durable = grown(this.#durable, end)
    bytes.copy(this.#durable, sector * SECTOR_BYTES)
  }

  flipBit(bit: number): boolean {
    const at = bit >> 3
    if (at >= this.sizeInBytes) return false
    for (const bytes of [this.#pages, this.#durable]) if (at < bytes.length) bytes[at] = bytes[at]! ^ (1 << (bit & 7))
    return true
  }

  /** Returns the file as the next process finds it. */
  afterCrash(dice: Dice, kind: CrashKind): MemoryFile {
    const file = new MemoryFile()
    file.modifiedMs = this.modifiedMs
    const size = this.#isSizeDirty ? sizeAfterCrash(dice, kind, this.#durableSize, this.sizeInBytes) : this.#durableSize
    const bytes = Buffer.alloc(size)
    this.#durable.copy(bytes, 0, 0, Math.min(size, this.#durable.length))
    for (const sector of this.#dirty.keys()) {
      const from = sector * SECTOR_BYTES
      const isKept = kind === 'keep' || (kind === 'mixed' && dice.below(2) === 0)
      if (isKept && from < size) this.#pages.copy(bytes, from, from, Math.min(from + SECTOR_BYTES, size))
    }
    file.#pages = bytes
    file.#durable = Buffer.from(bytes)
    file.sizeInBytes = file.#durableSize = size
    return file
  }
}

function sizeAfterCrash(dice: Dice, kind: CrashKind, durable: number, newest: number): number {
  if (kind === 'keep') return newest
  if (kind === 'drop') return durable
  const choice = dice.below(3)
  if (choice === 0) return durable
  if (choice === 1 || newest <= durable) return newest
  return durable + dice.below(newest - durable + 1)
}

function grown(bytes: Buffer, size: number): Buffer {
  const result = Buffer.alloc(Math.max(size, bytes.length * 2, 4096))
  bytes.copy(result)
  return result
}

export type Node = MemoryFile | MemoryDirectory

/** One unsynced change of a directory: entries that were added or removed together. */
type Change = readonly (readonly [name: string, node: Node | null])[]

export class MemoryDirectory {
  readonly entries = new Map<string, Node>()
  #durable = new Map<string, Node>()
  #changes: Change[] = []
  #durableChanges = 0

  apply(change: Change): void {
    applyTo(this.entries, change)
    this.#changes.push(change)
  }

  get durableEntries(): ReadonlyMap<string, Node> {
    return this.#durable
  }

  /** Returns the number of changes that a sync covers if it begins now, the durable ones included: syncs may overlap. */
  beginSync(): number {
    return this.#durableChanges + this.#changes.length
  }

  endSync(count: number): void {
    if (count <= this.#durableChanges) return
    for (const change of this.#changes.splice(0, count - this.#durableChanges)) applyTo(this.#durable, change)
    this.#durableChanges = count
  }

  afterCrash(dice: Dice, kind: CrashKind): MemoryDirectory {
    const count = this.#changes.length
    const kept = kind === 'keep' ? count : kind === 'drop' ? 0 : dice.below(count + 1)
    const names = new Map(this.#durable)
    for (const change of this.#changes.slice(0, kept)) applyTo(names, change)
    const directory = new MemoryDirectory()
    for (const [name, node] of names) directory.entries.set(name, node.afterCrash(dice, kind))
    directory.#durable = new Map(directory.entries)
    return directory
  }
}

function applyTo(entries: Map<string, Node>, change: Change): void {
  for (const [name, node] of change) {
    if (node) entries.set(name, node)
    else entries.delete(name)
  }
}
