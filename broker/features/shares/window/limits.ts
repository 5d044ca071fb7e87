// The limits that bound the memory and the stored state of a window, and which of them stops delivery.
import type { Offset } from '../../../../protocol/types.ts'
import { NEVER, type Rules } from './status.ts'
import type { Window } from './window.ts'

export interface Stall {
  readonly reason: 'paused' | 'locks' | 'tracked-records' | 'memory' | 'unreadable' | 'state'
  /** The first record that contributes to it, or -1. */
  readonly offset: Offset
}

/** Whether the window has no room to track the record at this offset. */
export function isFull(window: Window, { maxTracked }: Rules, offset: Offset): boolean {
  if ((window.order?.listedRecords ?? 0) >= maxTracked) return true
  return offset >= window.endOffset && (window.lacksMemory || window.trackedRanges >= maxTracked)
}

/** Records at or after this offset must wait for their first delivery. Each delivered record may need its own range. */
export function firstDeliveryEnd(window: Window, rules: Rules): Offset {
  if (window.summary.delivered >= rules.maxTracked) return 0
  return window.order?.scanEnd ?? (isFull(window, rules, NEVER) ? window.endOffset : NEVER)
}

/** The setting or limit because of which a record below `readableEnd` waits. */
export function stallOf(window: Window, rules: Rules, readableEnd: Offset): Stall | null {
  if (rules.isPaused) return { reason: 'paused', offset: -1 }
  const { firstUndelivered, firstAvailable, acquired, delivered } = window.summary
  if (firstAvailable >= readableEnd) return null
  if (acquired >= rules.maxLocks) {
    const oldest = window.ranges.find(
      each => each.acquired > 0,
      each => each.status.kind === 'acquired'
    )
    return { reason: 'locks', offset: oldest!.first }
  }
  const untracked = window.order?.scanEnd ?? window.endOffset
  const isStopped = delivered >= rules.maxTracked && firstUndelivered < readableEnd
  if (!isStopped && (untracked >= readableEnd || !isFull(window, rules, untracked))) return null
  return { reason: window.lacksMemory ? 'memory' : 'tracked-records', offset: window.startOffset }
}
