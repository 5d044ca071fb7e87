// Changes to a window that are not caused by a request: locks and delays expire, and writes of dead letters finish.
import type { Offset } from '../../../../protocol/types.ts'
import { change, type Delayed, NEVER, type Rules, retry, type Status, type Time, waiting } from './status.ts'
import type { Summary } from './summary.ts'
import type { Window } from './window.ts'

/** Delays are checked against the wall clock at least this often, because the wall clock can jump. */
const DELAY_CHECK_MS = 5000
/** Smaller steps are corrections by which the brokers' clocks agree. */
const SET_BACK_MS_MIN = 5000
/** With this many delayed records, delays end only at multiples of the step. The due records of a batch then share one
 *  read, which leaves time for the records behind them. */
const MANY_DELAYED = 5000
const STEP_MS = 250
/** The step while other records are available. Low offsets go first, so short steps could starve the high ones. */
const BUSY_STEP_MS = 3000

function nextDelayEndMs({ summary, endOffset }: Window, readableEnd: Offset): number {
  if (summary.delayed < MANY_DELAYED) return summary.nextDueMs
  const stepMs = summary.waiting > 0 || endOffset < readableEnd ? BUSY_STEP_MS : STEP_MS
  return Math.ceil(summary.nextDueMs / stepMs) * stepMs
}

/** The time until `expire` has to be called. */
export function untilExpiryMs(window: Window, { nowMs, monotonicMs }: Time, readableEnd: Offset = 0): number {
  const dueMs = nextDelayEndMs(window, readableEnd)
  const untilDueMs = dueMs === NEVER ? NEVER : Math.min(dueMs - nowMs, DELAY_CHECK_MS)
  return Math.min(window.summary.nextLockEndMs - monotonicMs, untilDueMs)
}

/**
 * Ends the locks and delays that have expired. Also stops waiting for a delay, a dead letter or a key if the setting
 * that caused the wait has been switched off.
 */
export function expire(window: Window, rules: Rules, time: Time, readableEnd: Offset = 0): void {
  if (!rules.isOrdered && window.order?.parked.byKey.size === 0) {
    window.order.end()
    window.order = null
  }
  followClock(window, time)
  const endsDelays = nextDelayEndMs(window, readableEnd) <= time.nowMs
  const isAffected = (summary: Summary): boolean =>
    summary.nextLockEndMs <= time.monotonicMs ||
    (endsDelays && summary.nextDueMs <= time.nowMs) ||
    summary.lastBackoffEndMs > backoffLimitMs(rules, time) ||
    (summary.delayedByHeader > 0 && !rules.obeysNotBefore) ||
    (summary.archiving > 0 && !rules.hasDeadLetters)
  if (!isAffected(window.summary)) return
  window.update(isAffected, ({ status }) => {
    if (status.kind === 'acquired' && status.lockEndMs <= time.monotonicMs) return retry(status, 'expired', rules, time)
    if (status.kind === 'archiving' && !rules.hasDeadLetters) return change(status, null, 'discarded')
    return status.kind === 'delayed' ? afterDelay(status, rules, time) : status
  })
}

/** The pause before a retry is a duration, so its end moves with a wall clock that is set back. A header names a time. */
function followClock(window: Window, { nowMs, monotonicMs }: Time): void {
  const setBackMs = Math.floor(window.clockOffsetMs - (nowMs - monotonicMs))
  window.clockOffsetMs = nowMs - monotonicMs
  if (setBackMs < SET_BACK_MS_MIN) return
  window.update(
    summary => summary.delayed > summary.delayedByHeader,
    ({ status }) =>
      status.kind === 'delayed' && status.cause !== 'header'
        ? { ...status, notBeforeMs: status.notBeforeMs - setBackMs }
        : status
  )
}

/** A backoff is capped, because it may have been computed with a wrong clock or with a higher maximum. */
function backoffLimitMs({ backoffMs, backoffMaxMs }: Rules, { nowMs }: Time): number {
  return backoffMs > 0 ? Math.ceil(nowMs + backoffMaxMs) : nowMs
}

function afterDelay(status: Delayed, rules: Rules, time: Time): Status {
  const notBeforeMs = Math.min(status.notBeforeMs, status.cause === 'backoff' ? backoffLimitMs(rules, time) : NEVER)
  const isOver = notBeforeMs <= time.nowMs || (status.cause === 'header' && !rules.obeysNotBefore)
  if (isOver) return waiting(status.deliveryCount, status.deliverySize)
  return notBeforeMs === status.notBeforeMs ? status : { ...status, notBeforeMs }
}

/** Ends all locks of a member whose session has ended. */
export function releaseMember(window: Window, memberId: string, rules: Rules, time: Time): void {
  const hasLocks = (summary: Summary): boolean => summary.acquired + summary.changing > 0
  window.update(hasLocks, ({ status }) => {
    if (status.kind === 'acquired' && status.memberId === memberId) return retry(status, 'expired', rules, time)
    if (status.kind === 'changing' && status.from.kind === 'acquired' && status.from.memberId === memberId) {
      // The acknowledgement is still being stored. If the write fails, the lock is restored, and must then expire at
      // once.
      status.from = { ...status.from, lockEndMs: time.monotonicMs }
    }
    return status
  })
}

/** Finishes a record whose dead letter is committed. */
export function deadLettered(window: Window, offset: Offset): void {
  const { first, status } = window.ranges.from(offset)
  if (first <= offset && status.kind === 'archiving') window.set(offset, offset, change(status, null, 'deadLettered'))
}
