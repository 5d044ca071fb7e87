// Keeps records that their not-before header delays, in bounded memory. Consecutive records that are not due soon share
// one range with the earliest of their times. At that time the range is read again, and divided. These ranges are not
// stored, because the next leader reads the same headers.
import type { Offset, TimestampMs } from '../../../protocol/types.ts'
import type { Delayed } from './status.ts'
import { NEVER, type Window } from './window.ts'

/** From this number of ranges on, headers cause no further ranges. */
export const RANGES_MAX = 10_000
/** A record that is due within this time keeps its own time. So a shared range is read at most once in this time. */
const SOON_MS = 2000
/** Limits of a shared range, and so of the work when its first record is due. */
const SHARED_RECORDS_MAX = 1000
const SHARED_BYTES_MAX = 1024 * 1024
/** A range that could not be divided is examined again after this time, because later records in it may be due. */
const UNDIVIDED_MS = 60_000

export interface DelayedRecord {
  readonly offset: Offset
  readonly notBeforeMs: TimestampMs
  readonly bytes: number
}

/** Delays an undelivered record. Returns false if it is at the end of a window that has no room for it. */
export function delayByHeader(window: Window, record: DelayedRecord, nowMs: TimestampMs): boolean {
  const { offset, notBeforeMs, bytes } = record
  const shared = statusToShare(window, record, nowMs)
  if (shared !== null) {
    shared.notBeforeMs = Math.min(shared.notBeforeMs, notBeforeMs)
    shared.bytes += bytes
    window.set(offset, offset, shared)
  } else if (window.ranges.length < RANGES_MAX) {
    window.set(offset, offset, delayed(notBeforeMs, bytes))
  } else {
    const { last } = window.rangeFrom(offset)
    if (last === NEVER) return false
    const untilMs = last === offset ? notBeforeMs : Math.min(notBeforeMs, nowMs + UNDIVIDED_MS)
    window.set(offset, last, delayed(untilMs, SHARED_BYTES_MAX))
  }
  return true
}

/** The status of the previous record, if this record can have it too. */
function statusToShare(window: Window, { offset, notBeforeMs }: DelayedRecord, nowMs: TimestampMs): Delayed | null {
  const { first, status } = window.rangeFrom(offset - 1)
  if (status.kind !== 'delayed' || status.deliveryCount > 0) return null
  if (offset - first >= SHARED_RECORDS_MAX || status.bytes >= SHARED_BYTES_MAX) return null
  const isSoon = Math.min(status.notBeforeMs, notBeforeMs) <= nowMs + SOON_MS
  return isSoon && status.notBeforeMs !== notBeforeMs ? null : status
}

function delayed(notBeforeMs: TimestampMs, bytes: number): Delayed {
  return { kind: 'delayed', deliveryCount: 0, deliverySize: 0, notBeforeMs, bytes }
}
