// Describes a window for tools and metrics. A record whose change is not stored yet is shown with its previous status.
import type { Offset } from '../../../protocol/types.ts'
import type { Changing, Status, Time } from './status.ts'
import { NEVER, type Window } from './window.ts'

/** The maximum number of ranges that a description lists for each state. */
const LISTED_MAX = 250

type Shown = Exclude<Status, Changing>
export type StateCounts = Record<Shown['kind'], number>

function shown(status: Status): Shown {
  return status.kind === 'changing' ? status.from : status
}

/** The number of offsets below `readableEnd` in each state. */
export function countStates(window: Window, readableEnd: Offset): StateCounts {
  const counts: StateCounts = { waiting: 0, delayed: 0, acquired: 0, archiving: 0 }
  window.forEachPart(window.startOffset, readableEnd - 1, (first, last, status) => {
    counts[shown(status).kind] += last - first + 1
  })
  return counts
}

export function describeWindow(window: Window, readableEnd: Offset, time: Time) {
  const { startOffset, endOffset, summary } = window
  const listed: StateCounts = { waiting: 0, delayed: 0, acquired: 0, archiving: 0 }
  const ranges = window.ranges
    .filter(({ last, status }) => last !== NEVER && listed[shown(status).kind]++ < LISTED_MAX)
    .map(({ first, last, status }) => ({
      firstOffset: first,
      lastOffset: last,
      ...describeStatus(shown(status), time)
    }))
  return {
    startOffset,
    endOffset,
    ...countStates(window, readableEnd),
    ...window.totals,
    nextDueMs: summary.nextDueMs === NEVER ? -1 : Math.ceil(summary.nextDueMs),
    deadLetterFault: window.deadLetterFault ?? '',
    ranges
  }
}

function describeStatus(status: Shown, { monotonicMs }: Time) {
  const common = { state: status.kind, deliveryCount: status.deliveryCount }
  if (status.kind === 'waiting') return common
  if (status.kind === 'delayed') return { ...common, notBeforeMs: Math.ceil(status.notBeforeMs) }
  if (status.kind === 'archiving') return { ...common, cause: status.cause }
  const heldMs = Math.max(0, Math.round(monotonicMs - status.sinceMs))
  const lockLeftMs = Math.max(0, Math.round(status.lockEndMs - monotonicMs))
  return { ...common, memberId: status.memberId, heldMs, lockLeftMs }
}

export function oldestLockMs({ ranges }: Window, { monotonicMs }: Time): number {
  let sinceMs = monotonicMs
  for (const { status } of ranges) if (status.kind === 'acquired') sinceMs = Math.min(sinceMs, status.sinceMs)
  return Math.round(monotonicMs - sinceMs)
}
