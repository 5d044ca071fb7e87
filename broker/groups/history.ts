// The latest state changes of a group, which the coordinator keeps in memory.

/** Why a group changed its state, for example why it started a rebalance. Administrators use this to investigate
 *  rebalances. */
export interface Cause {
  readonly atMs: number
  readonly generationId: number
  readonly from: string
  readonly to: string
  readonly reason: string
}

export const HISTORY_MAX = 32
const REASON_MAX = 500

/**
 * Adds a cause to the history, and returns the new entry. A long reason is truncated, because it may quote strings from
 * clients, such as ids.
 */
export function noteCause(history: Cause[], cause: Cause): Cause {
  const { reason } = cause
  const entry = reason.length > REASON_MAX ? { ...cause, reason: `${reason.slice(0, REASON_MAX)}...` } : cause
  history.push(entry)
  if (history.length > HISTORY_MAX) history.shift()
  return entry
}

/** Converts the history to the form used in the responses that describe groups. */
export function historyResponse(history: readonly Cause[]): (Omit<Cause, 'to'> & { state: string })[] {
  return history.map(({ to, ...cause }) => ({ ...cause, state: to }))
}
