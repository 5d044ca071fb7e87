// The bits that a fault has flipped in the records of one disk. Checkers that read the files themselves get the bytes
// as they were written.
import { type MemoryFiles, unixPath } from '../../../storage/files/files-memory.ts'

/** By this many bytes a place is recognised, because the file may be replaced by another one of the same name. */
const WINDOW_BYTES = 32

interface Flipped {
  readonly file: string
  readonly position: number
  readonly original: number
  readonly windowPosition: number
  readonly window: Buffer
}

export class FlippedBits {
  /** Repaired ones stay, because a snapshot of the disk can bring them back. */
  readonly #flipped: Flipped[] = []

  flip(files: MemoryFiles, file: string, position: number, bit: number): boolean {
    // A bit in the window of another one would keep that from being recognised, and checkers would see it.
    const near = this.#flipped.filter(
      each => each.file === unixPath(file) && Math.abs(each.position - position) < WINDOW_BYTES
    )
    if (near.some(each => isStillThere(files, each))) return false
    const windowPosition = Math.max(0, position - WINDOW_BYTES / 2)
    const window = Buffer.alloc(WINDOW_BYTES)
    if (files.readWithoutFaults(file, window, windowPosition) < WINDOW_BYTES) return false
    const original = window[position - windowPosition]!
    if (!files.flipBit(file, position * 8 + bit)) return false
    files.readWithoutFaults(file, window, windowPosition)
    this.#flipped.push({ file: unixPath(file), position, original, windowPosition, window })
    return true
  }

  /** The files that still have a flipped bit. */
  filesIn(files: MemoryFiles): string[] {
    return this.#flipped.filter(each => isStillThere(files, each)).map(each => each.file)
  }

  /** `buffer` has the bytes of `file` from `from` on. */
  putRight(files: MemoryFiles, file: string, buffer: Buffer, from: number): void {
    for (const each of this.#flipped) {
      const isInside = each.position >= from && each.position < from + buffer.length
      if (isInside && each.file === unixPath(file) && isStillThere(files, each))
        buffer[each.position - from] = each.original
    }
  }
}

function isStillThere(files: MemoryFiles, { file, windowPosition, window }: Flipped): boolean {
  const found = Buffer.alloc(WINDOW_BYTES)
  files.readWithoutFaults(file, found, windowPosition)
  return found.equals(window)
}
