// Simulates what remains of a file and of a directory after a crash, which is only what fsync promises.
// - Each unsynced sector is kept or lost independently, so writes can be torn.
// - A file has its durable size, its newest size, a size between the two, or that of an unsynced truncation.
// - A file or directory that was never synced itself can be lost, even if its entry was synced.
// - A directory keeps any of its unsynced changes. Only the changes of one name are ordered, and a rename within the
//   directory is atomic. Nothing is ordered between directories.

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
  wasSynced = false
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
  /** The unsynced truncations that have shortened the file. */
  #cuts: { readonly sizeInBytes: number; readonly sizeVersion: number }[] = []
  #begunSyncs = 0
  #versionAtLastSync = 0
  #newestEndedSync = 0
  #newestEndedWholeSync = 0
  /** The versions that partial syncs have made durable, by sector. */
  #partlySynced: Map<number, number> | null = null

  static durableWith(bytes: Buffer): MemoryFile {
    const file = new MemoryFile()
    file.wasSynced = true
    file.#pages = Buffer.from(bytes)
    file.#durable = Buffer.from(bytes)
    file.sizeInBytes = file.#durableSize = bytes.length
    return file
  }

  read(buffer: Uint8Array, position: number): number {
    const count = Math.max(0, Math.min(buffer.length, this.sizeInBytes - position))
    // Not copy(): Node.js 26.15 can abort in it if a buffer is so small that it is on the JavaScript heap.
    buffer.set(this.#pages.subarray(position, position + count))
    return count
  }

  /** Like `read`, but only bytes that are certain to survive a power loss. */
  readDurable(buffer: Uint8Array, position: number): number {
    const count = Math.max(0, Math.min(buffer.length, this.#durableSize - position))
    buffer.set(this.#durable.subarray(position, position + count))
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
    if (sizeInBytes < this.sizeInBytes) this.#cuts.push({ sizeInBytes, sizeVersion: this.#sizeVersion + 1 })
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
    this.wasSynced = true
    this.#durableSize = sync.sizeInBytes
    if (this.#cuts.length > 0) this.#cuts = this.#cuts.filter(cut => cut.sizeVersion > sync.sizeVersion)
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
    file.wasSynced = true
    file.modifiedMs = this.modifiedMs
    const cut = kind === 'mixed' ? this.#cuts.find(() => dice.below(2) === 0) : undefined
    const oldSize = cut?.sizeInBytes ?? this.#durableSize
    const size = this.#isSizeDirty ? sizeAfterCrash(dice, kind, oldSize, this.sizeInBytes) : oldSize
    const bytes = Buffer.alloc(size)
    bytes.set(this.#durable.subarray(0, Math.min(cut?.sizeInBytes ?? size, size)))
    for (const sector of this.#dirty.keys()) {
      const from = sector * SECTOR_BYTES
      if (survives(dice, kind) && from < size)
        bytes.set(this.#pages.subarray(from, Math.min(from + SECTOR_BYTES, size)), from)
    }
    file.#pages = bytes
    file.#durable = Buffer.from(bytes)
    file.sizeInBytes = file.#durableSize = size
    return file
  }
}

function survives(dice: Dice, kind: CrashKind): boolean {
  return kind === 'keep' || (kind === 'mixed' && dice.below(2) === 0)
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
  wasSynced = false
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
    this.wasSynced = true
    if (count <= this.#durableChanges) return
    for (const change of this.#changes.splice(0, count - this.#durableChanges)) applyTo(this.#durable, change)
    this.#durableChanges = count
  }

  afterCrash(dice: Dice, kind: CrashKind): MemoryDirectory {
    const names = new Map(this.#durable)
    for (const change of this.#survivingChanges(dice, kind)) applyTo(names, change)
    const directory = new MemoryDirectory()
    directory.wasSynced = true
    for (const [name, node] of names) {
      if (node.wasSynced || survives(dice, kind)) directory.entries.set(name, node.afterCrash(dice, kind))
    }
    directory.#durable = new Map(directory.entries)
    return directory
  }

  #survivingChanges(dice: Dice, kind: CrashKind): Change[] {
    const surviving: Change[] = []
    const changedLater = new Set<string>()
    for (const change of this.#changes.toReversed()) {
      if (!change.some(([name]) => changedLater.has(name)) && !survives(dice, kind)) continue
      for (const [name] of change) changedLater.add(name)
      surviving.push(change)
    }
    return surviving.reverse()
  }

  /** Removes the entries one by one, so that a crash can bring back the directory with some of them. */
  empty(): void {
    for (const [name, node] of [...this.entries]) {
      if (node instanceof MemoryDirectory) node.empty()
      this.apply([[name, null]])
    }
  }
}

function applyTo(entries: Map<string, Node>, change: Change): void {
  for (const [name, node] of change) {
    if (node) entries.set(name, node)
    else entries.delete(name)
  }
}
