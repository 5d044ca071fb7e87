// Converts the changes of a window into a write to the share coordinator. A small window is stored in Kafka's batches,
// which every broker can read, and any other in pages.

import type { Discards, StateBatch, StateContent, StateWrite } from '../../../../protocol/cluster/share-state.ts'
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'
import {
  type Changing,
  hasHistory,
  NEVER,
  type Range,
  type Rules,
  StoredState,
  type StoredStatus,
  storedStatusOf
} from './status.ts'
import type { Summary } from './summary.ts'
import type { Window } from './window.ts'

const INT32_MAX = 2 ** 31 - 1
/** The numbers of ranges above which pages are used and below which they are removed, as fractions of the limit. */
const SHARE_FOR_PAGES = 1 / 125
const SHARE_FOR_BATCHES = 1 / 500

/** Consecutive records that have reached the delivery limit. */
export interface Exhausted {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
}

export type Changes = Omit<StateWrite, 'stateEpoch' | 'leaderEpoch'>

const hasChanges = (summary: Summary): boolean => summary.changing > 0

/**
 * Returns all changes that are not stored yet. `endWrite` must be called before the next call. `version` must be above
 * that of every earlier write, also of other windows of this share partition.
 */
export function beginWrite(window: Window, rules: Rules, version: number, nowMs: TimestampMs): Changes {
  const { firstActive, waiting, blocked, delayed, acquired, archiving } = window.summary
  const parked = window.order?.parked
  const startOffset = Math.min(firstActive, parked?.firstOffset ?? NEVER)
  let unfinished = waiting + blocked + delayed + acquired + archiving + (parked?.records ?? 0)
  let { discards } = window
  window.visit(hasChanges, ({ first, last, status }) => {
    if (status.kind !== 'changing') return
    status.isSent = true
    if (status.to !== null) unfinished += last - first + 1
    discards = withDiscarded(discards, { first, last, status }, nowMs)
  })
  const content = contentOf(window, rules, startOffset, version)
  window.skippedFrom = NEVER
  return {
    startOffset,
    deliveryCompleteCount: Math.max(0, Math.min(window.endOffset - startOffset - unfinished, INT32_MAX)),
    ...content,
    ...(discards && { discards: [discards] })
  }
}

function withDiscarded(earlier: Discards | undefined, { first, last, status }: Range<Changing>, nowMs: TimestampMs) {
  if (!status.events.includes('discarded')) return earlier
  return { count: (earlier?.count ?? 0) + last - first + 1, offset: last, timeMs: Math.floor(nowMs) }
}

export function needsPages({ pages, trackedRanges, order }: Window, { storesPages, maxTracked }: Rules): boolean {
  if (order?.parked.byKey.size) return true
  if (pages.areStored) return trackedRanges > maxTracked * SHARE_FOR_BATCHES + 1
  return storesPages && trackedRanges > maxTracked * SHARE_FOR_PAGES + 1
}

function contentOf(window: Window, rules: Rules, startOffset: Offset, version: number): StateContent {
  const { pages } = window
  if (needsPages(window, rules)) return { stateBatches: [], ...pages.beginWrite(version) }
  const stateBatches = batchesOf(window, startOffset, pages.areStored)
  return pages.areStored ? { stateBatches, ...pages.beginRemoval(version) } : { stateBatches }
}

/**
 * All finished records between two unfinished ones are written as one batch, to keep the stored state small. That batch
 * has the highest delivery count and state, so that it overrides the batches stored earlier for these offsets.
 */
function batchesOf(window: Window, startOffset: Offset, includesUnchanged: boolean): StateBatch[] {
  const finished = { deliveryState: StoredState.ARCHIVED, deliveryCount: window.highestDeliveryCount }
  const batches: StateBatch[] = []
  let finishedFrom = startOffset
  let hasNewlyFinished = false
  const add = ({ first, last, status: current }: Range): void => {
    const status = storedStatusOf(current)
    if (status === null) {
      hasNewlyFinished = true
      return
    }
    if ((hasNewlyFinished || includesUnchanged || first > window.skippedFrom) && finishedFrom < first)
      batches.push({ firstOffset: finishedFrom, lastOffset: first - 1, ...finished })
    if ((current.kind === 'changing' || includesUnchanged) && hasHistory(status))
      batches.push(batchOf({ first, last, status }))
    hasNewlyFinished = false
    finishedFrom = last + 1
  }
  window.visit(() => true, add)
  return batches
}

function batchOf({ first, last, status }: Range<StoredStatus>): StateBatch {
  return {
    firstOffset: first,
    lastOffset: last,
    deliveryState: status.kind === 'archiving' ? StoredState.ARCHIVING : StoredState.AVAILABLE,
    deliveryCount: status.deliveryCount,
    notBeforeMs: status.kind === 'delayed' ? status.notBeforeMs : 0,
    isOwnDelay: status.kind === 'delayed' && status.cause === 'worker'
  }
}

/**
 * Applies the changes of the write. If the write has failed, acknowledgements are undone, because the members that sent
 * them get an error. Other changes apply even after a failure: if they are not stored, the next leader just repeats
 * a delivery or a dead letter. With order, a record is finished only by a stored write, because its repetition would
 * follow the key's next record. Returns the records that have reached the delivery limit with this write.
 */
export function endWrite(window: Window, isStored: boolean, nowMs: TimestampMs): Exhausted[] {
  const exhausted: Exhausted[] = []
  window.pages.endWrite(isStored)
  if (!isStored) window.skippedFrom = 0
  window.update(hasChanges, ({ first, last, status }) => {
    if (status.kind !== 'changing' || !status.isSent) return status
    if (!isStored && status.from.kind === 'acquired' && !status.events.includes('expired')) return status.from
    if (!isStored && status.to === null && window.order !== null) return { ...status, isSent: false }
    for (const event of status.events) window.totals[event] += last - first + 1
    if (status.events.includes('exhausted')) exhausted.push({ firstOffset: first, lastOffset: last })
    window.discards = withDiscarded(window.discards, { first, last, status }, nowMs)
    return status.to
  })
  return exhausted
}
