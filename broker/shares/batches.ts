// Offers the batches of one read to an acquisition, and selects the batches that the response has to contain. Markers,
// empty batches and, with read_committed, aborted batches are finished without a delivery.
import {
  baseOffset,
  isControl,
  isTransactional,
  lastOffset,
  recordCount,
  sizeInBytes
} from '../../protocol/records/batch.ts'
import type { Offset } from '../../protocol/types.ts'
import type { AbortFinder } from '../../storage/log/log.ts'
import type { ShareLogger } from './parts.ts'
import type { Acquisition, OfferedBatch } from './window/acquire.ts'
import { notBeforeHeaders } from './window/not-before.ts'

/**
 * The maximum number of decompressed bytes that one selection scans for not-before headers. The limit ensures that
 * other requests do not wait long.
 */
const EXAMINED_BYTES_MAX = 1024 * 1024
/** The size of a read if the size of the records is unknown, or if the previous read had nothing to deliver. */
const SEARCH_BYTES = 256 * 1024

export interface Selection {
  readonly records: Buffer[]
  bytes: number
}

export class BatchSelector {
  readonly #logger: ShareLogger
  /** The averages of the previous selection; 0 if it was empty. */
  #bytesPerOffset = 0
  #bytesPerBatch = 0
  #examinedBytes = 0
  /**
   * Caches the not-before times of the latest batch, because members with record_limit acquire one batch in many parts.
   */
  #latest: Pick<OfferedBatch, 'first' | 'notBefore'> | null = null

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
    readsHeaders: boolean
  ): Selection {
    const selection: Selection = { records: [], bytes: 0 }
    let offsets = 0
    let batches = 0
    this.#examinedBytes = 0
    for (const piece of pieces) {
      let selectedFrom = 0
      let at = 0
      while (at < piece.length && !acquisition.isComplete && this.#examinedBytes < EXAMINED_BYTES_MAX) {
        const first = baseOffset(piece, at)
        const last = lastOffset(piece, at)
        const bytes = sizeInBytes(piece, at)
        const isSkipped = hasNothingToDeliver(piece, at, aborted)
        const notBefore = readsHeaders && !isSkipped ? this.#notBefore(piece, at, first) : null
        if (isSkipped) acquisition.skipTo(last)
        if (!isSkipped && acquisition.offer({ first, last, bytes, notBefore })) {
          selection.bytes += bytes
          offsets += last - first + 1
          batches++
        } else {
          if (at > selectedFrom) selection.records.push(piece.subarray(selectedFrom, at))
          selectedFrom = at + bytes
        }
        at += bytes
      }
      if (at > selectedFrom) selection.records.push(piece.subarray(selectedFrom, at))
    }
    this.#bytesPerOffset = selection.bytes / Math.max(1, offsets)
    this.#bytesPerBatch = selection.bytes / Math.max(1, batches)
    return selection
  }

  #notBefore(piece: Buffer, at: number, first: Offset): OfferedBatch['notBefore'] {
    if (this.#latest?.first !== first) {
      const { times, malformedOffset, examinedBytes } = notBeforeHeaders(piece, at)
      if (malformedOffset !== null) this.#logger.warn({ offset: malformedOffset }, 'not-before-header-malformed')
      this.#examinedBytes += examinedBytes
      this.#latest = { first, notBefore: times.size === 0 ? null : times }
    }
    return this.#latest.notBefore
  }
}

function hasNothingToDeliver(piece: Buffer, at: number, aborted: AbortFinder | null): boolean {
  if (isControl(piece, at) || recordCount(piece, at) === 0) return true
  return aborted !== null && isTransactional(piece, at) && aborted.of(piece, at) !== null
}
