// The smallest and the largest timestamp of data records. A batch header lacks the smallest one, so the records are read.
import type { TimestampMs } from '../types.ts'
import { baseTimestamp, isControl, maxTimestamp, recordCount, timestampTypeOf } from './batch.ts'
import { isBadBatch, RecordCursor } from './records.ts'
import { summarizeRecords } from './summary.ts'

/** Both are inclusive, and finite so that JSON can hold them. */
export type TimeBounds = readonly [min: TimestampMs, max: TimestampMs]

export interface TimeRange {
  readonly since: TimestampMs
  /** Exclusive. */
  readonly before: TimestampMs
}

/** The bounds of no records. They overlap no range. */
export const EMPTY_BOUNDS: TimeBounds = [Number.MAX_SAFE_INTEGER, Number.MIN_SAFE_INTEGER]
const UNKNOWN_BOUNDS: TimeBounds = [Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER]
/** A larger batch would block the event loop, so its bounds stay unknown. */
const DECOMPRESSED_BYTES_MAX = 8 * 1024 * 1024
const BYTES_PER_TURN = 256 * 1024

export function joinBounds(a: TimeBounds, b: TimeBounds): TimeBounds {
  return [Math.min(a[0], b[0]), Math.max(a[1], b[1])]
}

/** The field for a whole that consists of these parts. It is absent if a part lacks it. */
export function boundsOfAll(parts: readonly { readonly timeBounds?: TimeBounds }[]): { timeBounds?: TimeBounds } {
  let timeBounds = EMPTY_BOUNDS
  for (const part of parts) {
    if (part.timeBounds === undefined) return {}
    timeBounds = joinBounds(timeBounds, part.timeBounds)
  }
  return { timeBounds }
}

export function overlaps([min, max]: TimeBounds, { since, before }: TimeRange): boolean {
  return min < before && max >= since
}

/** Finds the bounds of one batch after another. The caller awaits `nextTurn` whenever `isTurnOver` is true. */
export class BoundsReader {
  #bytes = 0

  get isTurnOver(): boolean {
    return this.#bytes >= BYTES_PER_TURN
  }

  nextTurn(clock: { endOfTurn(fn: () => void): void }): Promise<void> {
    this.#bytes = 0
    return new Promise(resolve => clock.endOfTurn(resolve))
  }

  boundsOf(buffer: Buffer, at: number): TimeBounds {
    if (isControl(buffer, at) || recordCount(buffer, at) === 0) return EMPTY_BOUNDS
    if (timestampTypeOf(buffer, at) === 'LogAppendTime') return [maxTimestamp(buffer, at), maxTimestamp(buffer, at)]
    try {
      const cursor = new RecordCursor(buffer, at, { maxBytes: DECOMPRESSED_BYTES_MAX })
      this.#bytes += cursor.payload.length
      const [min, max] = deltasOf(cursor, recordCount(buffer, at))
      const base = baseTimestamp(buffer, at)
      return [base + min, base + max]
    } catch (error) {
      if (!isBadBatch(error)) throw error
      this.#bytes = BYTES_PER_TURN
      return UNKNOWN_BOUNDS
    }
  }
}

function deltasOf(cursor: RecordCursor, count: number): TimeBounds {
  const summary = summarizeRecords(cursor.payload, 0, count)
  if (summary !== null) return [summary.smallestTimestampDelta, summary.largestTimestampDelta]
  let deltas = EMPTY_BOUNDS
  while (cursor.next()) deltas = joinBounds(deltas, [cursor.timestampDelta, cursor.timestampDelta])
  return deltas
}
