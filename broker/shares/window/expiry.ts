// Changes to a window that are not caused by a request: locks and delays expire, and writes of dead letters finish.
import type { Offset } from '../../../protocol/types.ts'
import { change, type Delayed, NEVER, type Rules, retry, type Status, type Time, waiting } from './status.ts'
import type { Summary } from './summary.ts'
import type { Window } from './window.ts'

/** Delays are checked against the wall clock at least this often, because the wall clock can jump. */
const DELAY_CHECK_MS = 5000

/** The time until `expire` has to be called. */
export function untilExpiryMs({ summary }: Window, { nowMs, monotonicMs }: Time): number {
  const untilDueMs = summary.nextDueMs === NEVER ? NEVER : Math.min(summary.nextDueMs - nowMs, DELAY_CHECK_MS)
  return Math.min(summary.nextLockEndMs - monotonicMs, untilDueMs)
}

/**
 * Ends the locks and delays that have expired. Also stops waiting for a delay, a dead letter or a key if the setting
 * that caused the wait has been switched off.
 */
export function expire(window: Window, rules: Rules, time: Time): void {
  if (!rules.isOrdered && window.order?.parked.byKey.size === 0) {
    window.order.end()
    window.order = null
  }
  const isAffected = (summary: Summary): boolean =>
    summary.nextLockEndMs <= time.monotonicMs ||
    summary.nextDueMs <= time.nowMs ||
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
