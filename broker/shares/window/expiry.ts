// Changes to a window that are not caused by a request: locks and delays expire, and writes of dead letters finish.
import type { Offset } from '../../../protocol/types.ts'
import { change, type Rules, retry, type Time, UNDELIVERED } from './status.ts'
import { NEVER, type Window } from './window.ts'

/** Delays are checked against the wall clock at least this often, because the wall clock can jump. */
const DELAY_CHECK_MS = 5000

/** The time until `expire` has to be called. */
export function untilExpiryMs({ summary }: Window, { nowMs, monotonicMs }: Time): number {
  const untilDueMs = summary.nextDueMs === NEVER ? NEVER : Math.min(summary.nextDueMs - nowMs, DELAY_CHECK_MS)
  return Math.min(summary.nextLockEndMs - monotonicMs, untilDueMs)
}

/**
 * Ends the locks and delays that have expired. Also stops waiting for a delay or a dead letter if the setting that
 * caused the wait has been switched off.
 */
export function expire(window: Window, rules: Rules, time: Time): void {
  window.update(({ status }) => {
    if (status.kind === 'acquired' && status.lockEndMs <= time.monotonicMs) return retry(status, 'expired', rules, time)
    if (status.kind === 'archiving' && !rules.hasDeadLetters) return change(status, null)
    if (status.kind !== 'delayed') return status
    const { deliveryCount, deliverySize } = status
    // Cap the retry backoff, because it may have been computed with a wrong clock or with a higher maximum.
    if (deliveryCount > 0) status.notBeforeMs = Math.min(status.notBeforeMs, time.nowMs + rules.backoffMaxMs)
    const isEnabled = deliveryCount === 0 ? rules.obeysNotBefore : rules.backoffMs > 0
    if (isEnabled && status.notBeforeMs > time.nowMs) return status
    return deliveryCount === 0 ? UNDELIVERED : { kind: 'waiting', deliveryCount, deliverySize }
  })
}

/** Ends all locks of a member whose session has ended. */
export function releaseMember(window: Window, memberId: string, rules: Rules, time: Time): void {
  window.update(({ status }) => {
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
  const { first, status } = window.rangeFrom(offset)
  if (first <= offset && status.kind === 'archiving') window.set(offset, offset, change(status, null, 'deadLettered'))
}
