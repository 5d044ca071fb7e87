// Space that the broker holds for the time when another program or a quota leaves none: a file without meaning, and
// some empty files for a disk without inodes. The space is given up step by step, so that the broker can start, commit
// metadata and delete a topic. From the first step on the file is spent, and clients cannot append. The name of the
// file shows that, so that it is known after a restart. No failure is reported: the next real write meets the same
// failure.
import path from 'node:path'
import { ignoreFailure } from '../../protocol/failure.ts'
import { allSynced, type Files, isOutOfSpace, syncFile } from './files.ts'

export const RESERVE_FILE = 'moldau-reserve'
const SPENT_SUFFIX = '-spent'
const STEP_BYTES = 32 * 1024
/** The size of the file in a cluster without partitions. */
const BASE_BYTES = 8 * STEP_BYTES
/** Records that were accepted before the disk was found full, indexes, snapshots and compaction must leave this share
 *  of the reserve file. The next start needs it if their write fails after all. */
export const KEPT_FROM_LOGS = 0.5
const KEPT_BYTES = BASE_BYTES * KEPT_FROM_LOGS
/** A start changes the leader of each partition twice, and rewrites checkpoint files with a line for each. */
const BYTES_PER_PARTITION = 512
/** The file is written without a pause, which must not hold up the event loop for long. */
const BYTES_MAX = 16 * 1024 * 1024
const SPARES_PER_STEP = 4
const SPARE_FILE_COUNT = SPARES_PER_STEP * (BASE_BYTES / STEP_BYTES)
/** The file stays spent until this much more can be written. That is more than a batch of the default size. */
const PROBE_BYTES = 2 * 1024 * 1024

export class ReserveFile {
  readonly #directory: string
  /** The number of partitions for which the file has to provide. */
  partitionCount = 0
  readonly #files: Files
  readonly #spareDirectory: string | null
  #isSpent: boolean
  /** False at first, because the previous process may have ended before its sync. */
  #isSynced = false
  #onSpent: () => void = () => {}
  #freeingSpares: Promise<void> = Promise.resolve()

  constructor(files: Files, directory: string, spareDirectory: string | null) {
    this.#directory = directory
    this.#files = files
    this.#spareDirectory = spareDirectory
    this.#isSpent = this.#sizeOf(this.#pathIf(true)) !== null
  }

  get isSpent(): boolean {
    return this.#isSpent
  }

  whenSpent(listener: () => void): void {
    this.#onSpent = listener
  }

  /** Gives up one step, unless less than `keptShare` of the base size would remain. Returns false if it gave nothing. */
  spend(keptShare = 0): boolean {
    const file = this.#pathIf(this.#isSpent)
    const size = this.#sizeOf(file) ?? 0
    if (size <= BASE_BYTES * keptShare || !this.#resize(Math.max(0, size - STEP_BYTES))) return false
    this.#freeingSpares = this.#freeingSpares.then(() => this.#deleteSpares()).catch(() => {})
    if (!this.#isSpent && this.#rename(true)) this.#onSpent()
    return true
  }

  /** Runs `work` again after each step, for as long as it fails for lack of space. */
  async spendOn<T>(work: () => Promise<T>, keptShare = 0): Promise<T> {
    for (;;) {
      try {
        return await work()
      } catch (error) {
        if (!isOutOfSpace(error) || !this.spend(keptShare)) throw error
        await this.#freeingSpares
      }
    }
  }

  /** Takes as much of the reserve as is free, but no more than `roomBytes` in this call. */
  async fill(roomBytes: number): Promise<void> {
    const size = this.#sizeOf(this.#pathIf(this.#isSpent)) ?? 0
    const wanted = Math.min(this.#wantedBytes, size + Math.floor(roomBytes / STEP_BYTES) * STEP_BYTES)
    if (size < KEPT_BYTES && wanted > KEPT_BYTES) await this.#writeKeptPart()
    if (size < wanted) this.#resize(wanted)
    await Promise.all([this.#createSpares(), this.#sync()])
  }

  /** btrfs frees only whole extents. The sync makes the rest of the file another extent, which the logs can then free. */
  async #writeKeptPart(): Promise<void> {
    if (this.#resize(KEPT_BYTES)) await this.#sync()
  }

  /** Another program may fill the disk between a power loss and the next start. */
  async #sync(): Promise<void> {
    const file = this.#pathIf(this.#isSpent)
    if (this.#isSynced || !this.#sizeOf(file)) return
    this.#isSynced = true
    await allSynced([syncFile(this.#files, file), this.#files.syncDirectory(this.#directory)]).catch(ignoreFailure)
  }

  /** Ends the state `spent` if the whole reserve can be taken and there is still room. `freeBytes` is what the file
   *  system reports; a quota may allow less. */
  async restore(freeBytes: number): Promise<void> {
    if (freeBytes < this.#wantedBytes + PROBE_BYTES) return
    const hasSpares = await this.#createSpares()
    const before = this.#sizeOf(this.#pathIf(true)) ?? 0
    if (hasSpares && before < KEPT_BYTES) await this.#writeKeptPart()
    const hasRoom = hasSpares && this.#resize(this.#wantedBytes + PROBE_BYTES)
    this.#resize(hasRoom ? this.#wantedBytes : before)
    if (hasRoom && this.#rename(false)) await this.#sync()
  }

  get #wantedBytes(): number {
    const steps = Math.floor((this.partitionCount * BYTES_PER_PARTITION) / STEP_BYTES)
    return Math.min(BYTES_MAX, BASE_BYTES + steps * STEP_BYTES)
  }

  #pathIf(isSpent: boolean): string {
    return path.join(this.#directory, isSpent ? RESERVE_FILE + SPENT_SUFFIX : RESERVE_FILE)
  }

  #sizeOf(file: string): number | null {
    return attempt(() => this.#files.sizeOf(file))
  }

  #rename(isSpent: boolean): boolean {
    const isRenamed = attempt(() => this.#files.rename(this.#pathIf(!isSpent), this.#pathIf(isSpent))) !== null
    if (isRenamed) this.#isSpent = isSpent
    return isRenamed
  }

  /** Returns false if the file could not get this size. */
  #resize(wanted: number): boolean {
    const files = this.#files
    const file = this.#pathIf(this.#isSpent)
    const size = this.#sizeOf(file) ?? 0
    if (size === wanted) return true
    this.#isSynced = false
    const resize = (): void => {
      const fd = files.open(file, 'create')
      try {
        if (wanted < size) files.ftruncate(fd, wanted)
        for (let at = size; at < wanted; at += STEP_BYTES) files.writev(fd, [noise(at).subarray(0, wanted - at)], at)
      } finally {
        files.close(fd, true)
      }
    }
    return attempt(resize) !== null
  }

  async #deleteSpares(): Promise<void> {
    const directory = this.#spareDirectory
    if (directory === null) return
    const names = (await this.#files.readdir(directory)).sort().slice(0, SPARES_PER_STEP)
    for (const name of names) await this.#files.unlink(path.join(directory, name))
  }

  async #createSpares(): Promise<boolean> {
    const files = this.#files
    const directory = this.#spareDirectory
    if (directory === null) return true
    await this.#freeingSpares
    try {
      await files.mkdir(directory)
      if ((await files.readdir(directory)).length >= SPARE_FILE_COUNT) return true
      for (let number = 1; number <= SPARE_FILE_COUNT; number++) {
        files.close(files.open(path.join(directory, String(number)), 'create'), true)
      }
      return true
    } catch {
      return false
    }
  }
}

/** Returns null if `work` throws. */
function attempt<T>(work: () => T): T | null {
  try {
    return work()
  } catch {
    return null
  }
}

/** One step of bytes that a file system can neither compress nor share with another step (xorshift32). */
function noise(seed: number): Uint8Array {
  const words = new Int32Array(STEP_BYTES / Int32Array.BYTES_PER_ELEMENT)
  for (let index = 0, word = seed + 1; index < words.length; index++) {
    word ^= word << 13
    word ^= word >>> 17
    word ^= word << 5
    words[index] = word
  }
  return new Uint8Array(words.buffer)
}
