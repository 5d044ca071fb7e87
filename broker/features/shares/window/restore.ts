// Builds a window from the state that the share coordinator has stored.

import type { StateBatch, StateContent, StatePage } from '../../../../protocol/cluster/share-state.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { decodePage, type ParkedKey } from './page-format.ts'
import { BLOCKED, NEVER, type Range, type Rules, type Status, StoredState, UNDELIVERED, waiting } from './status.ts'
import { Window } from './window.ts'

/** Without pages, offsets that are in no stored batch count as never delivered. */
export function restore(startOffset: Offset, state: StateContent, rules: Rules, chunkRanges?: number): Window {
  const { stateBatches: batches, pages = [], discards = [] } = state
  const window = new Window(startOffset, chunkRanges)
  const paged = decodeAll(pages)
  for (const range of paged?.ranges ?? []) overwrite(window, range.first, range.last, range.status)
  for (const batch of batches) {
    const status = statusOf(batch, rules)
    // Batches are older than the pages, unless a leader without support for pages has written them.
    if (paged === null || status === null) overwrite(window, batch.firstOffset, batch.lastOffset, status)
    window.highestDeliveryCount = Math.max(window.highestDeliveryCount, batch.deliveryCount)
  }
  window.pages.areStored = pages.length > 0
  window.discards = discards[0]
  if (rules.isOrdered || paged?.parkedKeys.length) window.orderByKey(paged?.parkedKeys ?? [])
  window.order?.skipParkedBefore(startOffset)
  return window
}

function overwrite(window: Window, from: Offset, to: Offset, status: Status | null): void {
  // The scan of the keys decides again which records are blocked.
  if (status === UNDELIVERED || status === BLOCKED) return
  window.forEachPart(from, to, (first, last) => window.set(first, last, status))
  window.highestDeliveryCount = Math.max(window.highestDeliveryCount, status?.deliveryCount ?? 0)
}

/** The ranges include the finished ones. Null if there are no readable pages: the batches then cause repeats, not loss. */
function decodeAll(pages: readonly StatePage[]): { ranges: Range<Status | null>[]; parkedKeys: ParkedKey[] } | null {
  try {
    const decoded = pages.map(each => decodePage(each.content))
    const ranges: Range<Status | null>[] = []
    let offset = 0
    for (const range of decoded.flatMap(each => each.ranges).sort((a, b) => a.first - b.first)) {
      if (range.first < offset || (range.last === NEVER && range.status !== UNDELIVERED)) return null
      ranges.push({ first: offset, last: range.first - 1, status: null }, range)
      offset = range.last + 1
    }
    return offset === NEVER ? { ranges, parkedKeys: decoded.flatMap(each => each.parkedKeys) } : null
  } catch (error) {
    if (!isFailure(error)) throw error
    return null
  }
}

function statusOf(batch: StateBatch, rules: Rules): Status | null {
  const { deliveryState, deliveryCount, notBeforeMs = 0, isOwnDelay } = batch
  if (deliveryState === StoredState.ACKNOWLEDGED || deliveryState === StoredState.ARCHIVED) return null
  if (deliveryState === StoredState.ARCHIVING) {
    // The cause is not stored, so it is inferred from the delivery count.
    return { kind: 'archiving', deliveryCount, cause: deliveryCount >= rules.deliveryLimit ? 'exhausted' : 'rejected' }
  }
  if (deliveryCount <= 0 && !isOwnDelay) return UNDELIVERED
  const deliverySize = isOwnDelay ? 0 : batch.lastOffset - batch.firstOffset + 1
  const cause = isOwnDelay ? 'worker' : 'backoff'
  if (notBeforeMs > 0) return { kind: 'delayed', deliveryCount, deliverySize, cause, notBeforeMs, bytes: 0 }
  return waiting(deliveryCount, deliverySize)
}
