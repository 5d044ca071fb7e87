// Describes a window for tools and metrics. A record whose change is not stored yet is shown with its previous status.
import type { Offset } from '../../../../protocol/types.ts'
import { KEPT_KEY_BYTES } from './page-format.ts'
import { type Changing, NEVER, type Range, type Status, type Time } from './status.ts'
import type { Summary } from './summary.ts'
import type { Window } from './window.ts'

/** The maximum number of ranges that a description lists for each state. */
const LISTED_MAX = 250
/** Scheduled records have a limit of their own, so that they cannot hide the delayed records that have failed. */
const LISTED_STATES = ['waiting', 'scheduled', 'delayed', 'acquired', 'archiving'] as const
const LISTED_KEYS_MAX = 20
/** The heads of this many keys with the longest backlogs are looked up. */
const EXAMINED_KEYS_MAX = 2000

type ListedState = (typeof LISTED_STATES)[number]
type Shown = Exclude<Status, Changing>
export type StateCounts = Record<Shown['kind'], number>

function shown(status: Status): Shown {
  return status.kind === 'changing' ? status.from : status
}

/** The number of offsets in each state, up to `readableEnd`. */
export function countStates(window: Window, readableEnd: Offset): StateCounts {
  const { waiting, blocked, delayed, acquired, archiving } = window.summary
  const counts: StateCounts = {
    waiting: waiting + Math.max(0, readableEnd - window.endOffset),
    delayed,
    acquired,
    archiving,
    blocked: blocked + (window.order?.parked.records ?? 0)
  }
  window.visit(
    each => each.changing > 0,
    ({ first, last, status }) => {
      if (status.kind === 'changing') counts[status.from.kind] += last - first + 1
    }
  )
  return counts
}

function listedStateOf(status: Shown): Shown['kind'] | 'scheduled' {
  return status.kind === 'delayed' && status.cause === 'header' ? 'scheduled' : status.kind
}

function countIn(summary: Summary, state: ListedState): number {
  if (state === 'scheduled') return summary.delayedByHeader
  return state === 'delayed' ? summary.delayed - summary.delayedByHeader : summary[state]
}

function firstRangesIn(window: Window, state: ListedState): Range[] {
  const ranges: Range[] = []
  window.ranges.find(
    each => countIn(each, state) + each.changing > 0,
    each => each.last !== NEVER && listedStateOf(shown(each.status)) === state && ranges.push(each) >= LISTED_MAX
  )
  return ranges
}

/** A key whose head is available is not blocked: it only lacks a worker. */
function blockedKeysOf({ order, ranges }: Window, time: Time) {
  if (order === null) return []
  const backlogs: { key: string; offset: Offset; backlog: number }[] = []
  for (const { key, offsets } of order.lists) {
    const backlog = offsets.length - 1 + (order.parked.byKey.get(key)?.count ?? 0)
    if (backlog > 0) backlogs.push({ key, offset: offsets[0]!, backlog })
  }
  return backlogs
    .sort((a, b) => b.backlog - a.backlog)
    .slice(0, EXAMINED_KEYS_MAX)
    .map(each => ({ ...each, ...describeStatus(shown(ranges.from(each.offset).status), time) }))
    .filter(each => each.state !== 'waiting')
    .sort((a, b) => Number(a.state === 'acquired') - Number(b.state === 'acquired'))
    .slice(0, LISTED_KEYS_MAX)
    .map(({ key, ...each }) => ({
      ...each,
      key: Buffer.from(key.slice(0, KEPT_KEY_BYTES), 'latin1'),
      isTruncated: key.length > KEPT_KEY_BYTES
    }))
}

export function describeWindow(window: Window, readableEnd: Offset, time: Time) {
  const { startOffset, endOffset, summary, discards } = window
  const ranges = LISTED_STATES.flatMap(state => firstRangesIn(window, state))
    .sort((a, b) => a.first - b.first)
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
    ranges,
    blockedKeys: blockedKeysOf(window, time),
    discards: discards ? [discards] : []
  }
}

function describeStatus(status: Shown, { monotonicMs }: Time) {
  const common = { state: status.kind, deliveryCount: status.deliveryCount }
  if (status.kind === 'waiting' || status.kind === 'blocked') return common
  if (status.kind === 'delayed') return { ...common, cause: status.cause, notBeforeMs: Math.ceil(status.notBeforeMs) }
  if (status.kind === 'archiving') return { ...common, cause: status.cause }
  const heldMs = Math.max(0, Math.round(monotonicMs - status.sinceMs))
  const lockLeftMs = Math.max(0, Math.round(status.lockEndMs - monotonicMs))
  return { ...common, memberId: status.memberId, heldMs, lockLeftMs }
}

export function oldestLockMs(window: Window, { monotonicMs }: Time): number {
  let sinceMs = monotonicMs
  window.visit(
    each => each.acquired > 0,
    ({ status }) => {
      if (status.kind === 'acquired') sinceMs = Math.min(sinceMs, status.sinceMs)
    }
  )
  return Math.round(monotonicMs - sinceMs)
}
