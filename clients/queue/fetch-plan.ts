// Decides which leaders a worker asks for records, for how many, and how long each leader may wait for records.
//
// A worker holds only jobs that it can begin at once. Each such job is a free place.
// - A leader with a backlog gets free places that no other leader has, and responds at once.
// - Any other leader that pipelines gets a long poll. These share the places that are left, because a poll can be
//   withdrawn if another leader fills its place. With no place left, a poll asks for 0 records, and reports a backlog.
// - Apache Kafka cannot undo a delivery, so its places are never shared. It may also delay an acknowledgement until a
//   long poll has ended. If either rules out a long poll, it is polled at intervals.
import assert from 'node:assert/strict'
import { backoffMs } from '../../protocol/backoff.ts'

export interface LeaderState {
  /** True if the leader has said on this connection that it obeys `isPipelined`. */
  readonly pipelines: boolean
  /** The number of records that the fetches in flight ask for, unless they are withdrawn. */
  readonly requested: number
  /** If the latest request in flight is a long poll, the number of records that it asks for. */
  readonly longPoll: number | null
  /** True if the leader cannot be asked for records now. */
  readonly isBusy: boolean
  /** True while a response is late. */
  readonly isSilent: boolean
  readonly hasLocks: boolean
  /** True if there is something to send that must not wait for the end of a long poll. */
  readonly hasNews: boolean
  /** The number of consecutive fetches that have found no backlog. */
  readonly emptyFetches: number
  /** The earliest time of the next fetch. The leader with the lowest one has the next turn. */
  readonly fetchDueMs: number
}

export interface PlannedFetch<L> {
  readonly leader: L
  readonly maxRecords: number
  readonly maxWaitMs: number
}

/** The maximum wait of a long poll. A leader that hangs is noticed only after it. */
export const LONG_POLL_MS = 500
const PAUSE_MAX_MS = 100
/** Shorter, because few workers have a long job at a time, whereas all may be idle. */
const PAUSE_WITH_LOCKS_MAX_MS = 50

/** The minimum interval between the starts of two fetches from the same leader. A fetch that has only brought errors
 *  may have ended at once, however long it could wait. */
export function fetchIntervalMs({ pipelines, emptyFetches, hasLocks }: LeaderState, hasOnlyErrors: boolean): number {
  if (pipelines) return hasOnlyErrors ? PAUSE_MAX_MS : 0
  return backoffMs(emptyFetches, 2, hasLocks ? PAUSE_WITH_LOCKS_MAX_MS : PAUSE_MAX_MS)
}

/** A leader with more unconfirmed outcomes is not asked for records, because its crash would repeat these jobs. The
 *  limit covers the outcomes of the write in progress and of the next one. */
export const unconfirmedMax = (concurrency: number): number => 2 * concurrency + 8

const requestedOf = (leaders: readonly LeaderState[]): number => leaders.reduce((sum, each) => sum + each.requested, 0)

/** `wanted` is the number of free places. */
export function planFetches<L extends LeaderState>(
  leaders: readonly L[],
  wanted: number,
  nowMs: number
): readonly PlannedFetch<L>[] {
  if (wanted <= 0) return []
  const sharesPlaces = (each: L): boolean => each.pipelines && (each.longPoll !== null || each.isSilent)
  const getsLongPoll = (each: L): boolean => each.pipelines && (each.emptyFetches > 0 || each.requested > 0)
  let free = wanted - requestedOf(leaders.filter(each => !sharesPlaces(each)))
  const due = leaders
    .filter(each => !each.isBusy && each.fetchDueMs <= nowMs)
    .sort((a, b) => a.fetchDueMs - b.fetchDueMs)
  // A long poll that cannot be withdrawn ties up its places until it returns, so each leader must have some.
  const mayWait = wanted >= leaders.length && leaders.every(each => each.emptyFetches > 0)
  const exclusive = due.filter(each => !getsLongPoll(each))
  const planned: PlannedFetch<L>[] = []
  for (const [index, leader] of exclusive.entries()) {
    if (free <= 0) break
    const waits = mayWait && !leader.hasLocks
    const part = waits ? Math.floor(wanted / leaders.length) : Math.ceil(free / (exclusive.length - index))
    const maxRecords = Math.min(free, part)
    planned.push({ leader, maxRecords, maxWaitMs: waits ? LONG_POLL_MS : 0 })
    free -= maxRecords
  }
  for (const leader of due.filter(getsLongPoll)) {
    // With equal parts, few polls have to be withdrawn when one leader delivers.
    const part = Math.max(1, Math.floor(free / leaders.length))
    const maxRecords = Math.max(0, Math.min(part, free - leader.requested))
    const isNeeded = leader.longPoll === null || leader.hasNews || (leader.longPoll === 0 && maxRecords > 0)
    if (isNeeded) planned.push({ leader, maxRecords, maxWaitMs: LONG_POLL_MS })
  }
  assert(
    planned.every(each => each.maxRecords <= wanted),
    'no fetch may ask for more records than there are places'
  )
  return planned
}

/** The leaders whose fetches have to be withdrawn, because their records might not all get one of the free places. */
export function leadersWithSurplus<L extends LeaderState>(leaders: readonly L[], places: number): readonly L[] {
  const shared = Math.max(0, places - requestedOf(leaders.filter(each => !each.pipelines)))
  return leaders.filter(each => each.pipelines && each.requested > shared)
}
