// The rebalances of a group, from the changes of its state.

import { lateMembersIn } from '../../protocol/cluster/group-history.ts'
import type { StateChange } from './requests/group-types.ts'

export interface Rebalance {
  readonly atMs: number
  readonly cause: string
  /** The generation or group epoch that the rebalance created. */
  generation: number
  /** Null while the rebalance is under way. */
  tookMs: number | null
  note: string | null
}

const FIRST_STATES = ['PreparingRebalance', 'Assigning']
const MIDDLE_STATES = ['CompletingRebalance', 'Reconciling']
/** Java consumers give this reason when max.poll.interval.ms is exceeded (AbstractCoordinator.java). */
const POLL_TIMEOUT = 'poll timeout has expired'

/** `history` and the result are both ordered newest first. */
export function rebalancesOf(history: readonly StateChange[]): readonly Rebalance[] {
  const found: Rebalance[] = []
  for (const { atMs, generationId, state, reason } of [...history].reverse()) {
    const last = found.at(-1)
    if (FIRST_STATES.includes(state)) {
      if (last !== undefined && last.tookMs === null) {
        last.tookMs = atMs - last.atMs
        last.note ??= 'then the next one began'
      }
      found.push({ atMs, cause: causeOf(reason), generation: generationId, tookMs: null, note: null })
    } else if (last !== undefined && last.tookMs === null) {
      last.generation = generationId
      last.note ??= lateMembersIn(reason)
      if (!MIDDLE_STATES.includes(state)) last.tookMs = atMs - last.atMs
    } else if (state === 'Empty' && last !== undefined) {
      // A non-classic group goes straight to Empty when its last member leaves, without a rebalancing state.
      found.push({ atMs, cause: reason, generation: generationId, tookMs: 0, note: null })
    }
  }
  return found.reverse()
}

function causeOf(reason: string): string {
  if (!reason.includes(POLL_TIMEOUT)) return reason
  return `${reason}: processing took longer than max.poll.interval.ms`
}
