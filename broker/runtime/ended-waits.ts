// Ends the waits of a connection's fetches. The fetches of a continued session queue behind each other, so each of them
// also asks whether its wait was ended before it began.
import { waitersFor } from './waiters.ts'

/** More than a connection has in progress. Correlation ids of followers count up, and wrap at 2^31. */
const DISTANCE_MAX = 2 ** 20
const endedBy = new WeakMap<AbortSignal, number>()

interface Request {
  readonly signal: AbortSignal
  readonly correlationId: number
}

export function endEarlierWaits({ signal, correlationId }: Request): void {
  endedBy.set(signal, correlationId)
  waitersFor(signal).endWaits()
}

export function isWaitEnded({ signal, correlationId }: Request): boolean {
  const ending = endedBy.get(signal)
  if (ending === undefined) return false
  if (((ending - correlationId) & 0x7fffffff) < DISTANCE_MAX) return true
  endedBy.delete(signal)
  return false
}
