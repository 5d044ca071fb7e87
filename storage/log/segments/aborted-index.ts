// The index of aborted transactions of a segment (`.txnindex`; TransactionIndex.java, AbortedTxn.java). An entry has an
// int16 version and four int64. Each entry belongs to the segment that contains the abort marker, so entries are sorted
// by the offset of the marker. A segment without an abort marker has no `.txnindex` file.

import { int64, putInt64 } from '../../../protocol/records/batch.ts'
import { firstIndexNotBefore } from '../../../protocol/search.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import { IndexFile } from './index-file.ts'

const ENTRY_BYTES = 34
const VERSION = 0
const PRODUCER_AT = 2
const FIRST_AT = 10
const LAST_AT = 18
const STABLE_AT = 26

export interface AbortedTransaction {
  readonly producerId: number
  readonly firstOffset: Offset
  /** The offset of the abort marker. */
  readonly lastOffset: Offset
  /** The last stable offset after this abort: every transaction that ends later begins at or above this offset. */
  readonly lastStableOffset: Offset
}

export class AbortedIndex extends IndexFile {
  readonly #baseOffset: Offset

  constructor(files: Files, path: string, baseOffset: Offset) {
    super(files, path, ENTRY_BYTES)
    this.#baseOffset = baseOffset
  }

  protected override isOrdered(bytes: Buffer, index: number): boolean {
    const { producerId, firstOffset, lastOffset, lastStableOffset } = entryIn(bytes, index)
    const previous = index === 0 ? this.#baseOffset - 1 : lastOffsetIn(bytes, index - 1)
    if (bytes.readInt16BE(index * ENTRY_BYTES) !== VERSION || producerId < 0 || firstOffset < 0) return false
    return lastOffset > Math.max(previous, firstOffset) && lastStableOffset <= lastOffset + 1
  }

  /** Adds an aborted transaction, unless the index already has it. That can happen because recovery may read the same
   *  marker again. */
  append({ producerId, firstOffset, lastOffset, lastStableOffset }: AbortedTransaction): void {
    if (this.count > 0 && lastOffset <= lastOffsetIn(this.bytes, this.count - 1)) return
    const at = this.push()
    const { bytes } = this
    bytes.writeInt16BE(VERSION, at)
    putInt64(bytes, producerId, at + PRODUCER_AT)
    putInt64(bytes, firstOffset, at + FIRST_AT)
    putInt64(bytes, lastOffset, at + LAST_AT)
    putInt64(bytes, lastStableOffset, at + STABLE_AT)
  }

  /** Appends to `found` the aborted transactions that overlap the range between `from` and `upto`. Returns true if
   *  later segments need not be searched, because none of their transactions can overlap the range. */
  collect(from: Offset, upto: Offset, found: AbortedTransaction[]): boolean {
    for (let index = this.#countBelow(from); index < this.count; index++) {
      const entry = entryIn(this.bytes, index)
      if (entry.firstOffset < upto) found.push(entry)
      if (entry.lastStableOffset >= upto) return true
    }
    return false
  }

  /** The transaction whose marker is at `offset`. */
  endingAt(offset: Offset): AbortedTransaction | null {
    const index = this.#countBelow(offset)
    return index < this.count && lastOffsetIn(this.bytes, index) === offset ? entryIn(this.bytes, index) : null
  }

  /** Removes the transactions whose marker is at or beyond `offset`. */
  truncateTo(offset: Offset): void {
    this.cutTo(this.#countBelow(offset))
  }

  /** Whether the file lacks entries or has wrong ones. Loads the index if necessary. */
  get isDamaged(): boolean {
    if (!this.isLoaded) this.load()
    return this.isBroken
  }

  #countBelow(offset: Offset): number {
    return firstIndexNotBefore(this.count, index => lastOffsetIn(this.bytes, index) < offset)
  }

  /** Kafka and moldau never preallocate this file, so trailing zeros are lost entries, not padding. */
  protected override isPadding(): boolean {
    return false
  }

  /** Does not overwrite a damaged file, so that the next startup detects the damage and rebuilds the index. */
  override write(): void {
    if (!this.isBroken) super.write()
  }
}

function lastOffsetIn(bytes: Buffer, index: number): Offset {
  return int64(bytes, index * ENTRY_BYTES + LAST_AT)
}

function entryIn(bytes: Buffer, index: number): AbortedTransaction {
  const at = index * ENTRY_BYTES
  return {
    producerId: int64(bytes, at + PRODUCER_AT),
    firstOffset: int64(bytes, at + FIRST_AT),
    lastOffset: int64(bytes, at + LAST_AT),
    lastStableOffset: int64(bytes, at + STABLE_AT)
  }
}
