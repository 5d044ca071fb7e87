// Decides whether the batches of a segment file are as they were written, one after the other, without I/O. The checksum
// covers neither the base offset, nor the length, the leader epoch or the magic. A wrong length fails the checksum too.
// The offset is compared with the neighbours, and the epoch with the log's epoch history. Only an offset that has moved
// within a gap that compaction has left cannot be noticed.
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  hasRightCrc,
  lastOffsetDelta,
  MAGIC,
  magic,
  NO_LEADER_EPOCH,
  partitionLeaderEpoch,
  sizeInBytes
} from '../../../protocol/records/batch.ts'
import { firstIndexNotBefore } from '../../../protocol/search.ts'
import type { LeaderEpoch, Offset } from '../../../protocol/types.ts'
import type { EpochEntry } from './epochs.ts'

/** A position at which a batch begins, and what is known about the batch before it. */
export interface Boundary {
  readonly position: number
  /** The lowest offset with which the batch may begin. */
  readonly offset: Offset
  /** -1 if it is unknown. */
  readonly epoch: LeaderEpoch
}

export interface CheckRules {
  readonly epochs: readonly EpochEntry[]
  /** Where the batches end. */
  readonly endPosition: number
  /** All their offsets are below this one. */
  readonly endOffset: Offset
  /** False: only the lengths are checked, without which no batch can be found. */
  readonly isThorough: boolean
  /** A faster CRC-32C for the memory that the batches are in. */
  readonly checksum?: (bytes: Buffer) => number
}

/** short: the bytes end too early for a verdict. */
export type Verdict = 'sound' | 'damaged' | 'short'

export class BatchCheck implements Boundary {
  position: number
  offset: Offset
  epoch: LeaderEpoch
  /** After the verdict 'short': the number of bytes from `position` on that the next attempt needs. */
  neededBytes = 0
  readonly rules: CheckRules
  /** The entry of the epoch history that was used last. */
  #entry = -1

  constructor(start: Boundary, rules: CheckRules) {
    this.position = start.position
    this.offset = start.offset
    this.epoch = start.epoch
    this.rules = rules
  }

  get boundary(): Boundary {
    return { position: this.position, offset: this.offset, epoch: this.epoch }
  }

  get leftBytes(): number {
    return this.rules.endPosition - this.position
  }

  /** Judges the batch at `position`, which begins at `at` in `bytes`. */
  judge(bytes: Buffer, at: number): Verdict {
    const available = bytes.length - at
    if (this.leftBytes < BATCH_HEADER_BYTES) return 'damaged'
    if (available < BATCH_HEADER_BYTES) return this.#short(BATCH_HEADER_BYTES)
    if (!this.isHeaderPossible(bytes, at)) return 'damaged'
    const size = sizeInBytes(bytes, at)
    if (!this.rules.isThorough) return available < size ? this.#short(size) : 'sound'
    const isExpected = this.#isExpected(bytes, at)
    const needsNext = !isExpected && this.leftBytes - size >= BATCH_HEADER_BYTES
    const needed = needsNext ? size + BATCH_HEADER_BYTES : size
    if (available < needed) return this.#short(needed)
    if (!isExpected && !this.fitsNeighbours(bytes, at, needsNext ? bytes.subarray(at + size) : null)) return 'damaged'
    return hasRightCrc(bytes, at, this.rules.checksum) ? 'sound' : 'damaged'
  }

  /** Moves past a batch that was judged sound. Returns its size. */
  pass(bytes: Buffer, at: number): number {
    const size = sizeInBytes(bytes, at)
    this.position += size
    this.offset = baseOffset(bytes, at) + lastOffsetDelta(bytes, at) + 1
    this.epoch = partitionLeaderEpoch(bytes, at)
    return size
  }

  /** Moves past the sound batches with which `bytes` begins, as far as they begin before the position `upto`. Returns the
   *  verdict about the next one, or 'sound' at `upto`. */
  passAll(bytes: Buffer, upto = this.rules.endPosition): Verdict {
    for (let at = 0; this.position < upto; at += this.pass(bytes, at)) {
      const verdict = this.judge(bytes, at)
      if (verdict !== 'sound') return verdict
    }
    return 'sound'
  }

  isHeaderPossible(bytes: Buffer, at: number): boolean {
    const size = sizeInBytes(bytes, at)
    if (size < BATCH_HEADER_BYTES || size > this.leftBytes) return false
    if (!this.rules.isThorough) return true
    const base = baseOffset(bytes, at)
    const delta = lastOffsetDelta(bytes, at)
    return magic(bytes, at) === MAGIC && base >= this.offset && delta >= 0 && base + delta < this.rules.endOffset
  }

  /** `next` is the header of the next batch, or null at the end of the file. */
  fitsNeighbours(bytes: Buffer, at: number, next: Buffer | null): boolean {
    const base = baseOffset(bytes, at)
    const last = base + lastOffsetDelta(bytes, at)
    // A next batch with a wrong magic is damaged itself, and says nothing about this one.
    const after = next !== null && magic(next, 0) === MAGIC ? next : null
    if (base > this.offset && after !== null && baseOffset(after, 0) <= last) return false
    const epoch = partitionLeaderEpoch(bytes, at)
    if (epoch === NO_LEADER_EPOCH || this.#isInHistory(epoch, last) || this.#isInHistory(epoch, base)) return true
    // The history has no checksum either. If it disagrees with two batches that agree, the history is wrong.
    if (epoch === this.epoch && !this.#isInHistory(epoch, this.offset - 1)) return true
    return after !== null && epoch === partitionLeaderEpoch(after, 0) && !this.#isInHistory(epoch, baseOffset(after, 0))
  }

  #isExpected(bytes: Buffer, at: number): boolean {
    return baseOffset(bytes, at) === this.offset && this.#isInHistory(partitionLeaderEpoch(bytes, at), this.offset)
  }

  /** True also if the history begins after `offset`. */
  #isInHistory(epoch: LeaderEpoch, offset: Offset): boolean {
    const { epochs } = this.rules
    const isKnown =
      this.#entry >= 0 &&
      (epochs[this.#entry]?.startOffset ?? Infinity) <= offset &&
      offset < (epochs[this.#entry + 1]?.startOffset ?? Infinity)
    if (!isKnown) this.#entry = firstIndexNotBefore(epochs.length, index => epochs[index]!.startOffset <= offset) - 1
    return this.#entry < 0 || epochs[this.#entry]!.epoch === epoch
  }

  #short(neededBytes: number): Verdict {
    this.neededBytes = neededBytes
    return 'short'
  }
}
