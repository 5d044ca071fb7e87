// The state of a share partition after a rewind: the records from an offset on count as never delivered, and the
// earlier ones keep their state.

import type { StatePage, StateWrite } from '../../../../protocol/cluster/share-state.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { decodePage, encodeParkedKeys, encodeRanges } from '../window/page-format.ts'
import { NEVER, StoredState } from '../window/status.ts'

type Rewound = Omit<StateWrite, 'stateEpoch' | 'leaderEpoch'>

/** Null if no unfinished record precedes `to`. */
export function rewound(state: Rewound, to: Offset): Rewound | null {
  const { startOffset, pagesVersion = 0, pages = [] } = state
  if (startOffset < 0 || startOffset >= to) return null
  const stateBatches = state.stateBatches
    .filter(each => each.firstOffset < to)
    .map(each => ({ ...each, lastOffset: Math.min(each.lastOffset, to - 1) }))
  const deliveryCompleteCount = stateBatches
    .filter(each => each.deliveryState === StoredState.ACKNOWLEDGED || each.deliveryState === StoredState.ARCHIVED)
    .reduce((sum, each) => sum + each.lastOffset - each.firstOffset + 1, 0)
  const withoutPages = { startOffset, stateBatches, deliveryCompleteCount }
  if (pages.length === 0) return withoutPages
  try {
    const cut = pages.map(page => cutPage(page, to))
    const unfinished = cut.reduce((sum, each) => sum + each.unfinished, 0)
    const finished = Math.max(0, Math.min(to - startOffset - unfinished, state.deliveryCompleteCount))
    return { ...withoutPages, deliveryCompleteCount: finished, pagesVersion, pages: cut.map(each => each.page) }
  } catch (error) {
    // The batches alone cause repeats, not loss.
    if (isFailure(error)) return withoutPages
    throw error
  }
}

/** `unfinished` is an upper bound on the page's records below `to`. */
function cutPage({ id, content }: StatePage, to: Offset): { page: StatePage; unfinished: number } {
  const decoded = decodePage(content)
  const sizeOf = ({ first, last }: { first: Offset; last: Offset }): number => Math.min(last + 1, to) - first
  if (decoded.parkedKeys.length > 0) {
    const keys = decoded.parkedKeys
      .filter(each => each.first < to)
      .map(each => ({ ...each, last: Math.min(each.last, to - 1), count: Math.min(each.count, sizeOf(each)) }))
    const unfinished = keys.reduce((sum, each) => sum + each.count, 0)
    return { page: { id, content: encodeParkedKeys(keys) }, unfinished }
  }
  const ranges = decoded.ranges.flatMap(range => {
    if (range.last === NEVER) return { ...range, first: Math.min(range.first, to) }
    return range.first < to ? { ...range, last: Math.min(range.last, to - 1) } : []
  })
  const unfinished = ranges.reduce((sum, each) => sum + sizeOf(each), 0)
  return { page: { id, content: encodeRanges(ranges) }, unfinished }
}
