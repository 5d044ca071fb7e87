// The offset index of a segment (OffsetIndex.java): 8-byte entries {int32 offset - base, int32 position}, about one per
// index.interval.bytes. The offset of an entry is the LAST offset of the batch at its position. To find the batch with
// a given offset, start at the position of the last entry that is not above this offset.
import assert from 'node:assert/strict'
import { firstIndexNotBefore } from '../../../protocol/search.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import { IndexFile } from './index-file.ts'

export const OFFSET_ENTRY_BYTES = 8

export interface IndexedPosition {
  readonly index: number
  /** The last offset of the batch that begins at `position`. */
  readonly offset: Offset
  readonly position: number
}

export const RELATIVE_MAX = 2 ** 31 - 1

export class OffsetIndex extends IndexFile {
  readonly baseOffset: Offset

  constructor(files: Files, path: string, baseOffset: Offset) {
    super(files, path, OFFSET_ENTRY_BYTES)
    this.baseOffset = baseOffset
  }

  protected override isOrdered(bytes: Buffer, index: number): boolean {
    const at = index * OFFSET_ENTRY_BYTES
    const relative = bytes.readInt32BE(at)
    const position = bytes.readInt32BE(at + 4)
    if (index === 0) return relative >= 0 && position >= 0 && (relative > 0 || position > 0)
    return relative > bytes.readInt32BE(at - 8) && position > bytes.readInt32BE(at - 4)
  }

  protected override get needsChecksum(): boolean {
    return false
  }

  canHold(offset: Offset): boolean {
    return offset >= this.baseOffset && offset - this.baseOffset <= RELATIVE_MAX
  }

  append(offset: Offset, position: number): void {
    assert(this.canHold(offset))
    const at = this.push()
    this.bytes.writeInt32BE(offset - this.baseOffset, at)
    this.bytes.writeInt32BE(position, at + 4)
  }

  entry(index: number): { offset: Offset; position: number } {
    const at = index * OFFSET_ENTRY_BYTES
    return { offset: this.baseOffset + this.bytes.readInt32BE(at), position: this.bytes.readInt32BE(at + 4) }
  }

  /** A position at or before the batch that contains `offset`; 0 if the index has no entry before that batch. */
  positionBefore(offset: Offset): number {
    return this.entryBefore(offset)?.position ?? 0
  }

  /** The last index entry at or before the batch that contains `offset`; null if there is no such entry. */
  entryBefore(offset: Offset, positionMax = Infinity): IndexedPosition | null {
    const index = this.#lastAtOrBelow(offset, positionMax)
    return index < 0 ? null : { index, ...this.entry(index) }
  }

  /** Removes an entry that does not match the log file, and all entries after it. */
  distrust({ index, offset, position }: IndexedPosition): void {
    if (index >= this.count) return
    const found = this.entry(index)
    // Checks that the index still has this entry: since the lookup, the log may have been truncated and appended to.
    if (found.offset === offset && found.position === position) this.cutTo(index)
  }

  /** Removes the entries at and beyond `offset`. */
  truncateTo(offset: Offset): void {
    this.cutTo(this.#lastAtOrBelow(offset - 1) + 1)
  }

  #lastAtOrBelow(offset: Offset, positionMax = Infinity): number {
    const bytes = this.bytes
    const relative = offset - this.baseOffset
    const isAtOrBelow = (index: number): boolean => {
      const at = index * OFFSET_ENTRY_BYTES
      return bytes.readInt32BE(at) <= relative && bytes.readInt32BE(at + 4) <= positionMax
    }
    return firstIndexNotBefore(this.count, isAtOrBelow) - 1
  }
}
