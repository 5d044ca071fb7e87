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
/** The limit for all reasons of a group together. */
const REASONS_MAX = 8000

/**
 * Adds a cause to the history, and returns the new entry. A long reason is truncated, because it may quote strings from
 * clients, such as ids.
 */
export function noteCause(history: Cause[], cause: Cause): Cause {
  const { reason } = cause
  const entry = reason.length > REASON_MAX ? { ...cause, reason: shortened(reason) } : cause
  history.push(entry)
  while (history.length > HISTORY_MAX || history.reduce((sum, each) => sum + each.reason.length, 0) > REASONS_MAX) {
    history.shift()
  }
  return entry
}

/** Copies the beginning of the text, because a slice would keep the whole text in memory. */
function shortened(text: string): string {
  return Buffer.from(`${text.slice(0, REASON_MAX)}...`).toString()
}

/** Converts the history to the form used in the responses that describe groups. */
export function historyResponse(history: readonly Cause[]): (Omit<Cause, 'to'> & { state: string })[] {
  return history.map(({ to, ...cause }) => ({ ...cause, state: to }))
}
