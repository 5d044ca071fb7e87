// Tracks the records that are delayed by a not-before header, in bounded memory. Consecutive records that are not due
// soon share one range, which has the earliest of their due times. At that time, the records are read again and the
// range is split. Only pages store these ranges; otherwise the next leader reads the headers again.
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'
import { type Delayed, NEVER, type Range, type Rules } from './status.ts'
import type { Window } from './window.ts'

/**
 * A record that is due within this time keeps its exact due time, instead of sharing an earlier due time with other
 * records. So a shared range is read again at most once in this interval.
 */
const SOON_MS = 2000
/** Limits on the size of a shared range. The limits bound the work of reading the range again when its first record is
 *  due. */
const SHARED_RECORDS_MAX = 1000
const SHARED_BYTES_MAX = 1024 * 1024
/**
 * A range that could not be split for lack of room is examined again after this time, because later records in the
 * range may be due.
 */
const UNDIVIDED_MS = 60_000

export interface DelayedRecord {
  readonly offset: Offset
  readonly notBeforeMs: TimestampMs
  readonly bytes: number
}

/**
 * Delays an undelivered record. Returns false if the record is at the end of the window and the window has no room
 * for another range.
 */
export function delayByHeader(window: Window, record: DelayedRecord, rules: Rules, nowMs: TimestampMs): boolean {
  const { offset, notBeforeMs, bytes } = record
  const shared = rangeToShare(window, record, nowMs)
  if (shared !== null) {
    const status = delayed(Math.min(shared.status.notBeforeMs, notBeforeMs), shared.status.bytes + bytes)
    window.set(shared.first, shared.last, status)
    window.set(offset, offset, status)
  } else if (window.trackedRanges < rules.maxTracked || window.order !== null) {
    // With order, the scan of the keys has applied the limit.
    window.set(offset, offset, delayed(notBeforeMs, bytes))
  } else {
    const { last } = window.ranges.from(offset)
    if (last === NEVER) return false
    const untilMs = last === offset ? notBeforeMs : Math.min(notBeforeMs, nowMs + UNDIVIDED_MS)
    window.set(offset, last, delayed(untilMs, SHARED_BYTES_MAX))
  }
  return true
}

/** Returns the range of the previous record if this record can join it, otherwise null. */
function rangeToShare(
  window: Window,
  { offset, notBeforeMs }: DelayedRecord,
  nowMs: TimestampMs
): Range<Delayed> | null {
  const { first, last, status } = window.ranges.from(offset - 1)
  if (status.kind !== 'delayed' || status.cause !== 'header') return null
  if (offset - first >= SHARED_RECORDS_MAX || status.bytes >= SHARED_BYTES_MAX) return null
  const isSoon = Math.min(status.notBeforeMs, notBeforeMs) <= nowMs + SOON_MS
  return isSoon && status.notBeforeMs !== notBeforeMs ? null : { first, last, status }
}

function delayed(notBeforeMs: TimestampMs, bytes: number): Delayed {
  return { kind: 'delayed', deliveryCount: 0, deliverySize: 0, cause: 'header', notBeforeMs, bytes }
}
