// Decides which leaders a worker asks for records, for how many, and how long each leader may wait for records.
//
// A fetched record is locked and has used one of its deliveries. So all fetches in flight together never ask for more
// records than the worker can begin at once. A leader handles the requests of a session one after another, so a fetch
// never waits at a leader to which the worker may have to send an acknowledgement.
import { backoffMs } from '../../protocol/backoff.ts'

export interface LeaderState {
  /** The number of records that the fetch in flight asks for, or 0. */
  readonly requested: number
  /** True while a request of any kind is in flight. */
  readonly isBusy: boolean
  readonly hasLocks: boolean
  /** The number of consecutive fetches that returned no records. */
  readonly emptyFetches: number
  /** The earliest time of the next fetch. */
  readonly fetchDueMs: number
}

export interface PlannedFetch<L> {
  readonly leader: L
  readonly maxRecords: number
  readonly maxWaitMs: number
}

/** The maximum wait of a long poll. Stopping waits for the fetches in flight, so this also bounds how long an idle
 *  worker takes to stop. */
export const LONG_POLL_MS = 500
const PAUSE_MAX_MS = 100
/** Shorter, because few workers have a long job at a time, whereas all may be idle. */
const PAUSE_WITH_LOCKS_MAX_MS = 50

/** The minimum interval between the starts of two fetches from the same leader. */
export function fetchIntervalMs({ emptyFetches, hasLocks }: LeaderState): number {
  return backoffMs(emptyFetches, 2, hasLocks ? PAUSE_WITH_LOCKS_MAX_MS : PAUSE_MAX_MS)
}

/** `wanted` is the number of jobs that the worker can begin now. */
export function planFetches<L extends LeaderState>(
  leaders: readonly L[],
  wanted: number,
  nowMs: number
): readonly PlannedFetch<L>[] {
  let free = wanted - leaders.reduce((sum, each) => sum + each.requested, 0)
  // A long poll ties up its share of `wanted` until it returns. So long polls are used only if the last fetch from
  // every leader was empty, and `wanted` is large enough to give each leader a share.
  const mayWait = wanted >= leaders.length && leaders.every(each => each.emptyFetches > 0)
  const due = leaders
    .filter(each => !each.isBusy && each.fetchDueMs <= nowMs)
    .sort((a, b) => a.fetchDueMs - b.fetchDueMs)
  const planned: PlannedFetch<L>[] = []
  for (const [index, leader] of due.entries()) {
    if (free <= 0) break
    const waits = mayWait && !leader.hasLocks
    const part = waits ? Math.floor(wanted / leaders.length) : Math.ceil(free / (due.length - index))
    const maxRecords = Math.min(free, part)
    planned.push({ leader, maxRecords, maxWaitMs: waits ? LONG_POLL_MS : 0 })
    free -= maxRecords
  }
  return planned
}
