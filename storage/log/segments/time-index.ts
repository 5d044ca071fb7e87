// The time index of a segment (TimeIndex.java): 12-byte entries {int64 timestamp, int32 offset - base}. An entry
// contains the largest timestamp up to that point of the segment, and the last offset of the batch with this timestamp.
// Timestamps increase strictly. When the segment gets no more batches, or the log is closed, the segment's largest
// timestamp is added as the last entry.

import { putInt64 } from '../../../protocol/records/batch.ts'
import { firstIndexNotBefore } from '../../../protocol/search.ts'
import type { Offset, TimestampMs } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import { IndexFile } from './index-file.ts'

export const TIME_ENTRY_BYTES = 12

export interface TimeEntry {
  readonly timestamp: TimestampMs
  readonly offset: Offset
}

export class TimeIndex extends IndexFile {
  readonly baseOffset: Offset
  /** Number of entries that were loaded from the file. Newer entries follow them. */
  #loadedCount = 0
  /** Indexes of the loaded entries that were found to match their batches (trusted-time-entry.ts). */
  #verified = new Set<number>()

  constructor(files: Files, path: string, baseOffset: Offset) {
    super(files, path, TIME_ENTRY_BYTES)
    this.baseOffset = baseOffset
  }

  protected override isOrdered(bytes: Buffer, index: number): boolean {
    const at = index * TIME_ENTRY_BYTES
    const relative = bytes.readInt32BE(at + 8)
    if (index === 0) return relative >= 0 && (relative > 0 || readTimestamp(bytes, at) > 0)
    return (
      readTimestamp(bytes, at) > readTimestamp(bytes, at - TIME_ENTRY_BYTES) && relative >= bytes.readInt32BE(at - 4)
    )
  }

  override load(): void {
    super.load()
    this.#loadedCount = this.count
    this.#verified.clear()
  }

  override reset(): void {
    super.reset()
    this.#loadedCount = 0
  }

  protected override cutTo(count: number): void {
    super.cutTo(count)
    this.#loadedCount = Math.min(this.#loadedCount, count)
  }

  isVerified(index: number): boolean {
    return index >= this.#loadedCount || this.#verified.has(index)
  }

  verified(index: number): void {
    this.#verified.add(index)
  }

  /** Adds an entry, unless the last entry has the same or a larger timestamp. */
  append(timestamp: TimestampMs, offset: Offset): void {
    if (timestamp <= this.last().timestamp) return
    const at = this.push()
    putInt64(this.bytes, timestamp, at)
    this.bytes.writeInt32BE(offset - this.baseOffset, at + 8)
  }

  entry(index: number): TimeEntry {
    const at = index * TIME_ENTRY_BYTES
    return { timestamp: readTimestamp(this.bytes, at), offset: this.baseOffset + this.bytes.readInt32BE(at + 8) }
  }

  last(): TimeEntry {
    return this.count === 0 ? { timestamp: -1, offset: this.baseOffset } : this.entry(this.count - 1)
  }

  /** Returns the offset at which a search for `timestamp` can start: all batches before the one with this offset have
   *  smaller timestamps. */
  offsetBefore(timestamp: TimestampMs): Offset {
    const index = this.indexBefore(timestamp)
    return index < 0 ? this.baseOffset : this.entry(index).offset
  }

  /** Index of the last entry with at most this timestamp, -1 if there is none. */
  indexBefore(timestamp: TimestampMs): number {
    // If an entry has exactly this timestamp, the entry refers to the first batch with that timestamp, so all earlier
    // batches are older.
    return firstIndexNotBefore(this.count, at => readTimestamp(this.bytes, at * TIME_ENTRY_BYTES) <= timestamp) - 1
  }

  /** Whether only entries beyond `offset` reach this timestamp. An entry for it can then not be appended. */
  reachesOnlyAfter(timestamp: TimestampMs, offset: Offset): boolean {
    if (this.count === 0 || this.last().offset <= offset) return false
    const index = this.indexBefore(timestamp - 1) + 1
    return timestamp >= 0 && index < this.count && this.entry(index).offset > offset
  }

  /** Removes the entries at and beyond `offset`. */
  truncateTo(offset: Offset): void {
    let count = this.count
    while (count > 0 && this.entry(count - 1).offset >= offset) count--
    this.cutTo(count)
  }
}

/** This calculation is four times as fast as BigInt. It is exact, because timestamps are safe integers. */
function readTimestamp(bytes: Buffer, at: number): TimestampMs {
  return bytes.readInt32BE(at) * 2 ** 32 + bytes.readUInt32BE(at + 4)
}
