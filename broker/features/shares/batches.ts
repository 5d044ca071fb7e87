// Offers the batches of one read to an acquisition, and selects the batches that the response has to contain. Markers,
// empty batches and, with read_committed, aborted batches are finished without a delivery.
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  compressionOf,
  hasRightCrc,
  isControl,
  isTransactional,
  lastOffset,
  recordCount,
  sizeInBytes
} from '../../../protocol/records/batch.ts'
import { isBadBatch, RecordCursor } from '../../../protocol/records/records.ts'
import type { Offset } from '../../../protocol/types.ts'
import { type AbortedTransaction, AbortFinder, type ReadResult } from '../../../storage/log/log.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import { cutBatch, isSmallPart } from './cut-batch.ts'
import type { ShareLogger } from './parts.ts'
import type { Acquisition } from './window/acquire.ts'
import { type DueTimes, dueTimesIn } from './window/not-before.ts'

/**
 * The maximum number of decompressed bytes that are scanned for headers or keys at a time. The limit ensures that
 * other requests do not wait long.
 */
export const EXAMINED_BYTES_MAX = 1024 * 1024
/** The size of a read if the size of the records is unknown, or if the previous read had nothing to deliver. */
export const SEARCH_BYTES = 256 * 1024

/** `aborted` is set if the records come from the object store. */
export type Read = ReadResult & { readonly aborted?: readonly AbortedTransaction[] }

export interface Selection {
  readonly records: Buffer[]
  bytes: number
  /** The offset after the last selected batch. */
  endOffset: Offset
  /** The decompressed size of the batches that were searched or cut. */
  examinedBytes: number
}

interface SelectOptions {
  readonly readsHeaders: boolean
  readonly cuts: 'all' | 'small parts'
}

export class BatchSelector {
  readonly #logger: ShareLogger
  /** The averages of the previous selection; 0 if it was empty. */
  #bytesPerOffset = 0
  #bytesPerBatch = 0
  #examinedBytes = 0
  // Members with record_limit or order acquire one batch in many parts.
  /** The base offset of the latest batch without a not-before header. */
  #undelayed: Offset = -1
  /** The latest compressed batch. The reference is weak, because no limit counts this memory. */
  #decompressed: { readonly header: Buffer; readonly payload: WeakRef<Buffer> } | null = null

  constructor(logger: ShareLogger) {
    this.#logger = logger
  }

  /**
   * Estimates how many bytes to read for this many records. The client's byte limit is no guide, because that limit is
   * far larger than the size of the requested records.
   */
  bytesFor(records: number): number {
    return Math.ceil(records * this.#bytesPerOffset + 1.5 * this.#bytesPerBatch) || SEARCH_BYTES
  }

  select(
    pieces: readonly Buffer[],
    acquisition: Acquisition,
    aborted: AbortFinder | null,
    { readsHeaders, cuts }: SelectOptions
  ): Selection {
    const selection: Selection = { records: [], bytes: 0, endOffset: 0, examinedBytes: 0 }
    const read = { offsets: 0, batches: 0, bytes: 0 }
    const add = (records: Buffer): void => {
      selection.records.push(records)
      selection.bytes += records.length
    }
    this.#examinedBytes = 0
    for (const piece of pieces) {
      let selectedFrom = 0
      let at = 0
      while (at < piece.length && !acquisition.isComplete && this.#examinedBytes < EXAMINED_BYTES_MAX) {
        const first = baseOffset(piece, at)
        const bytes = sizeInBytes(piece, at)
        const isAcquired = this.#offer(piece, at, acquisition, aborted, readsHeaders)
        if (isAcquired) {
          selection.endOffset = lastOffset(piece, at) + 1
          read.offsets += selection.endOffset - first
          read.bytes += bytes
          read.batches++
        }
        const part = isAcquired ? this.#cut(piece.subarray(at, at + bytes), acquisition, cuts) : null
        if (!isAcquired || part !== null) {
          if (at > selectedFrom) add(piece.subarray(selectedFrom, at))
          if (part !== null) add(part)
          selectedFrom = at + bytes
        }
        at += bytes
      }
      if (at > selectedFrom) add(piece.subarray(selectedFrom, at))
    }
    this.#bytesPerOffset = read.bytes / Math.max(1, read.offsets)
    this.#bytesPerBatch = read.bytes / Math.max(1, read.batches)
    selection.examinedBytes = this.#examinedBytes
    return selection
  }

  #cut(whole: Buffer, acquisition: Acquisition, cuts: SelectOptions['cuts']): Buffer | null {
    const acquired = acquisition.rangesFrom(baseOffset(whole, 0))
    if (cuts !== 'all' && !isSmallPart(whole, acquired)) return null
    return cutBatch(whole, acquired, () => this.#cursorOf(whole, 0))
  }

  #offer(
    piece: Buffer,
    at: number,
    acquisition: Acquisition,
    aborted: AbortFinder | null,
    readsHeaders: boolean
  ): boolean {
    const first = baseOffset(piece, at)
    const last = lastOffset(piece, at)
    if (hasNothingToDeliver(piece, at, aborted)) {
      acquisition.skipTo(last)
      return false
    }
    acquisition.skipTo(first - 1)
    const notBefore = readsHeaders && acquisition.mayAcquireUpTo(last) ? this.#notBefore(piece, at, first) : null
    return acquisition.offer({ first, last, bytes: sizeInBytes(piece, at), notBefore })
  }

  #notBefore(piece: Buffer, at: number, first: Offset): DueTimes | null {
    if (this.#undelayed === first) return null
    try {
      const warn = (offset: Offset): void => this.#logger.warn({ offset }, 'not-before-header-malformed')
      const times = dueTimesIn(this.#cursorOf(piece, at), first, warn)
      if (times === null) this.#undelayed = first
      return times
    } catch (error) {
      if (!isBadBatch(error)) throw error
      return null
    }
  }

  #cursorOf(piece: Buffer, at: number): RecordCursor {
    // Compaction can replace a batch with another one at the same offset.
    const header = piece.subarray(at, at + BATCH_HEADER_BYTES)
    const payload = this.#decompressed?.header.equals(header) ? this.#decompressed.payload.deref() : undefined
    const cursor = new RecordCursor(piece, at, payload && { payload })
    // A repaired batch has the same header as the corrupt one.
    if (payload === undefined && compressionOf(piece, at) !== 'none' && hasRightCrc(piece, at))
      this.#decompressed = { header: Buffer.from(header), payload: new WeakRef(cursor.payload) }
    this.#examinedBytes += cursor.payload.length
    return cursor
  }
}

/** Retention or tiering may remove a segment during a read, together with its index of aborted transactions. */
export function isObsolete({ log }: Partition, from: Offset, { records: [first], aborted }: Read): boolean {
  const hasLeftDisk = aborted === undefined && first !== undefined && lastOffset(first, 0) < log.localStartOffset
  return hasLeftDisk || from < log.logStartOffset
}

export function abortFinderOf({ log }: Partition, from: Offset, read: Read): AbortFinder {
  return read.aborted ? new AbortFinder(read.aborted) : log.abortFinder(from, read.endOffset)
}

export function hasNothingToDeliver(piece: Buffer, at: number, aborted: AbortFinder | null): boolean {
  if (isControl(piece, at) || recordCount(piece, at) === 0) return true
  return aborted !== null && isTransactional(piece, at) && aborted.of(piece, at) !== null
}
