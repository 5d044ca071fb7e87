// Space that the broker holds for the time when another program or a quota leaves none: a file without meaning, and
// some empty files for a disk without inodes. The space is given up step by step, so that the broker can start, commit
// metadata and delete a topic. From the first step on the file is spent, and clients cannot append. The name of the
// file shows that, so that it is known after a restart. Nothing here is synced, and no failure is reported: the next
// real write meets the same failure.
import path from 'node:path'
import { type Files, isOutOfSpace } from './files.ts'

export const RESERVE_FILE = 'moldau-reserve'
const SPENT_SUFFIX = '-spent'
const STEP_BYTES = 32 * 1024
const BASE_BYTES = 8 * STEP_BYTES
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
    if (size < wanted) this.#resize(wanted)
    await this.#createSpares()
  }

  /** Ends the state `spent` if the whole reserve can be taken and there is still room. `freeBytes` is what the file
   *  system reports; a quota may allow less. */
  async restore(freeBytes: number): Promise<void> {
    if (freeBytes < this.#wantedBytes + PROBE_BYTES) return
    const hasSpares = await this.#createSpares()
    const before = this.#sizeOf(this.#pathIf(true)) ?? 0
    const hasRoom = hasSpares && this.#resize(this.#wantedBytes + PROBE_BYTES)
    this.#resize(hasRoom ? this.#wantedBytes : before)
    if (hasRoom) this.#rename(false)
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
