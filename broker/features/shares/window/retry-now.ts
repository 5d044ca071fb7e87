// Ends the backoff of one record at a user's request. The change is not stored: if the window is loaded again before
// the next delivery has ended, the record waits for the rest of its backoff.
import type { Offset } from '../../../../protocol/types.ts'
import { waiting } from './status.ts'
import type { Window } from './window.ts'

/** Returns false if the record does not wait for a retry. A schedule cannot be ended, because it is part of the record. */
export function retryNow(window: Window, offset: Offset): boolean {
  const { first, status } = window.ranges.from(offset)
  if (first > offset || status.kind !== 'delayed' || status.cause === 'header') return false
  window.set(offset, offset, waiting(status.deliveryCount, status.deliverySize))
  return true
}
