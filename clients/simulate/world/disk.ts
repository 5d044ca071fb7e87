// The disk of one simulated node. The disk outlives the node's processes. Operations take time, a power failure loses
// unsynced data, and the disk can be full, slow, stuck or damaged. The lock of the log directory and the coordinators'
// cache are on this disk too.

import { dirname } from 'node:path'
import { isFailure } from '../../../protocol/failure.ts'
import { MemoryKeyStores, type OpenKeyStore } from '../../../storage/catalog/directory/snapshot-cache.ts'
import type { FailingOperation, Fault } from '../../../storage/files/disk-faults.ts'
import type { Files, WriteSizes } from '../../../storage/files/files.ts'
import { MemoryFiles, type System, unixPath } from '../../../storage/files/files-memory.ts'
import { WindowsFiles } from '../../../storage/files/files-windows.ts'
import type { CrashKind } from '../../../storage/files/memory-disk.ts'
import type { Agenda } from './agenda.ts'
import { DurableJournals } from './durable-journal.ts'
import { FlippedBits } from './flipped-bits.ts'
import { EPOCH_MS, type SimProcess } from './process.ts'
import type { Dice } from './random.ts'
import type { Trace } from './trace.ts'

/** How long operations take on a healthy disk, in microseconds. */
const TIMES_US: Record<FailingOperation, readonly [least: number, most: number]> = {
  open: [5, 30],
  write: [5, 30],
  read: [20, 150],
  truncate: [5, 30],
  sync: [150, 2500],
  rename: [5, 30],
  delete: [5, 60],
  list: [5, 30],
  stat: [2, 15]
}

/** On a disk whose reported speed changes, it does so after one in this many syncs. */
const SYNCS_PER_SPEED_CHANGE = 100

/** With these sizes, many of the simulated clients' writes are medium, and some are large. */
const TINY_WRITES: WriteSizes = { smallBytes: 150, mediumBytes: 1500, manyLogs: 2 }

export interface DiskParts {
  readonly agenda: Agenda
  readonly trace: Trace
  readonly dice: Dice
  /** Directories that exist on an empty disk. */
  readonly directories: readonly string[]
  /** Linux by default. */
  readonly system?: System
}

export class SimDisk {
  readonly #o: DiskParts
  #files: MemoryFiles
  #journals!: DurableJournals
  #stores = new MemoryKeyStores()
  #process: SimProcess | null = null
  /** The duration of every operation is multiplied by this number. */
  slowness = 1
  /** Added to the duration of every sync. */
  syncDelayMs = 0
  #stuckUntilUs = 0
  #totalBytes = MemoryFiles.UNLIMITED_BYTES
  readonly #flipped = new FlippedBits()
  readonly #toReplace = new Set<string>()
  /** What the broker is told. It is independent of the real durations, because safety must not depend on it. */
  readonly syncSpeed: { isSlow: boolean }
  /** Null if the reported speed stays as it is. */
  readonly #speedChanges: Dice | null
  readonly #writeSizes: WriteSizes | undefined

  constructor(parts: DiskParts) {
    this.#o = parts
    const speedDice = parts.dice.of('speed')
    this.syncSpeed = { isSlow: !speedDice.isOneIn(4) }
    this.#speedChanges = speedDice.isOneIn(4) ? speedDice : null
    this.#writeSizes = speedDice.isOneIn(3) ? TINY_WRITES : undefined
    this.#files = this.#newFiles()
  }

  #newFiles(system = this.#o.system, from = new MemoryFiles()): MemoryFiles {
    const files = from.copy({
      system: system ?? 'linux',
      later: (complete, operation) => this.#later(complete, operation),
      maySyncBlock: () => this.#maySyncBlock(),
      syncSpeed: this.syncSpeed,
      writeSizes: this.#writeSizes,
      totalBytes: this.#totalBytes,
      nowMs: () => EPOCH_MS + Math.floor(this.#o.agenda.nowUs / 1000)
    })
    this.#listen(files)
    return files
  }

  #listen(files: MemoryFiles): void {
    const { trace } = this.#o
    this.#journals = new DurableJournals(files)
    files.onOperation = (operation, file, bytes) => {
      if (operation === 'sync') this.#journals.synced(file)
      trace.addText(operation)
      trace.addText(file)
      trace.add(bytes)
    }
  }

  /** A blocking sync takes no simulated time, so no fault can fall between it and its write. Most syncs do not block. */
  #maySyncBlock(): boolean {
    const { agenda, dice } = this.#o
    return this.slowness === 1 && this.syncDelayMs === 0 && this.#stuckUntilUs <= agenda.nowUs && dice.below(3) === 0
  }

  #later(complete: () => void, operation: FailingOperation): void {
    const { agenda, dice } = this.#o
    const process = this.#process
    if (operation === 'sync' && this.#speedChanges?.isOneIn(SYNCS_PER_SPEED_CHANGE))
      this.syncSpeed.isSlow = !this.syncSpeed.isSlow
    const [least, most] = TIMES_US[operation]
    const us = dice.between(least, most) * this.slowness + Math.max(0, this.#stuckUntilUs - agenda.nowUs)
    agenda.after(us + (operation === 'sync' ? this.syncDelayMs * 1000 : 0), () => process?.run('io', complete))
  }

  /** Gives a new process access to the disk. */
  async attach(process: SimProcess): Promise<{ files: Files; openKeyStore: OpenKeyStore }> {
    this.#process = process
    const files = this.#files
    for (const each of this.#o.directories) await files.mkdir(each)
    await files.syncDirectory('/')
    for (const directory of this.#toReplace) {
      await files.removeDirectory(directory).catch(() => {}) // The directory may have failed again.
      await files.syncDirectory(dirname(directory))
      this.#toReplace.delete(directory)
    }
    return {
      files: files.system === 'windows' ? new WindowsFiles(files, process.clock) : files,
      openKeyStore: this.#stores.open
    }
  }

  /** Called when the process has ended and the machine continues. Written data stays, but a power failure can still
   *  destroy unsynced data. */
  processDied(): void {
    this.#process = null
    this.#files = this.#files.abandon()
    this.#listen(this.#files)
    this.#stores.crash(count => count)
  }

  /** Called after a power failure. All or some of the unsynced data is lost. */
  powerLost(kind: Exclude<CrashKind, 'keep'>): void {
    this.#process = null
    this.#files = this.#files.crash(this.#o.dice, kind)
    this.#listen(this.#files)
    this.#stores.crash(count => (kind === 'drop' ? 0 : this.#o.dice.below(count + 1)))
    this.#stuckUntilUs = 0
  }

  /** Replaces the disk by an empty one, which may follow the rules of another system. */
  wipe(system?: System): void {
    this.#files = this.#newFiles(system)
    this.#stores = new MemoryKeyStores()
  }

  snapshot(): MemoryFiles {
    return this.#files.copy()
  }

  replaceBy(snapshot: MemoryFiles): void {
    this.#files = this.#newFiles(snapshot.system, snapshot)
    this.#stores = new MemoryKeyStores()
  }

  /** Replaces one directory by an empty one when the next process starts. */
  replaceAtStart(directory: string): void {
    this.#toReplace.add(directory)
  }

  /** Makes all operations in a directory fail. The returned function ends this fault. */
  failDirectory(path: string): () => void {
    const operations = Object.keys(TIMES_US) as FailingOperation[]
    const faults = operations.map((operation): Fault => ({ operation, path, code: 'EIO' }))
    for (const fault of faults) this.inject(fault)
    return () => {
      for (const fault of faults) this.withdraw(fault)
    }
  }

  /** From now on, the operation named in `fault` fails for every file whose path contains the fault's path. */
  inject(fault: Fault): void {
    this.#files.inject(fault)
  }

  /** Ends the effect of `inject`. Returns true if the fault was limited to a number of failures, and all these failures
   *  have happened. */
  withdraw(fault: Fault): boolean {
    this.#files.heal(fault)
    return fault.times === 0
  }

  /** Sets the size of the disk, and of every disk that replaces it. */
  resize(totalBytes: number): void {
    this.#totalBytes = totalBytes
    this.makeRoom()
  }

  /** Fills the disk. Only `freeBytes` bytes are free afterwards. */
  fill(freeBytes: number): void {
    this.#files.totalBytes = this.#files.usedBytes + freeBytes
  }

  /** Ends the effect of `fill`. */
  makeRoom(): void {
    this.#files.totalBytes = this.#totalBytes
  }

  /** Operations that begin within the next `ms` milliseconds end only after that time. */
  stall(ms: number): void {
    this.#stuckUntilUs = this.#o.agenda.nowUs + ms * 1000
  }

  /** Resets space, speed and faults. Lost data stays lost. */
  heal(): void {
    this.#files.heal()
    this.#files.totalBytes = this.#totalBytes
    this.slowness = 1
    this.syncDelayMs = 0
    this.#stuckUntilUs = 0
  }

  /** Changes one bit in a random file whose path contains `part`. Returns the path, or null if there is no such
   *  file. */
  flipBit(part: string): string | null {
    const candidates = this.#files.filesUnder('/').filter(each => each.includes(part))
    const file = candidates.length > 0 ? this.#o.dice.pick(candidates) : null
    const size = file === null ? 0 : this.#sizeOf(file)
    if (file === null || size === 0) return null
    this.#files.flipBit(file, this.#o.dice.below(size * 8))
    return file
  }

  /** 0 for a file in a directory that has failed. */
  #sizeOf(file: string): number {
    try {
      return this.#files.sizeOf(file) ?? 0
    } catch (error) {
      if (isFailure(error, 'ERR_STORAGE')) return 0
      throw error
    }
  }

  /** Changes one bit of the given byte. Returns false if the byte does not exist. */
  flipBitAt(file: string, position: number): boolean {
    return this.#files.flipBit(file, position * 8 + this.#o.dice.below(8))
  }

  /** Durably gives a file other content, or with null removes it. */
  replace(file: string, bytes: Buffer | null): void {
    this.#files.replace(file, bytes)
  }

  /** Like `flipBitAt`, but `readAt` and `durableAt` hide the change. */
  damageForGood(file: string, position: number): boolean {
    return this.#flipped.flip(this.#files, file, position, this.#o.dice.below(8))
  }

  /** The files in which a bit of `damageForGood` is still wrong. */
  get damagedFiles(): string[] {
    return this.#flipped.filesIn(this.#files)
  }

  get usedBytes(): number {
    return this.#files.usedBytes
  }

  /** Returns the content of a file for a checker, including unsynced data. Null if the file does not exist. */
  read(file: string): Buffer | null {
    return this.#files.readFileSync(file)
  }

  /** Reads a part of a file, including unsynced data, and returns the number of bytes. Faults of the disk have no
   *  effect. */
  readAt(file: string, buffer: Buffer, position: number): number {
    const bytes = this.#files.readWithoutFaults(file, buffer, position)
    this.#flipped.putRight(this.#files, file, buffer, position)
    return bytes
  }

  /** Like `readAt`, but reads only data that would certainly survive a power failure, in the file or in the
   *  journal. */
  durableAt(file: string, buffer: Buffer, position: number): number {
    if (this.#journals.read(unixPath(file), buffer, position)) return buffer.length
    const bytes = this.#files.readDurable(file, buffer, position)
    this.#flipped.putRight(this.#files, file, buffer, position)
    return bytes
  }

  filesUnder(directory: string): string[] {
    return this.#files.filesUnder(directory)
  }
}
