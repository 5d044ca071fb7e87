// Combines the state batches of a share partition. The result does not depend on the order of the writes, so a write
// that is retried or arrives late cannot undo a newer write (PersisterStateBatchCombiner.java).

import type { StateBatch } from '../../../../protocol/cluster/share-state.ts'
import { firstIndexNotBefore } from '../../../../protocol/search.ts'
import type { Offset } from '../../../../protocol/types.ts'

/** Applies `changes` to `stored`, and drops the offsets below `startOffset`. The batches of `stored` and of the result
 *  ascend and do not overlap; `changes` may be in any order. */
export function combine(
  stored: readonly StateBatch[],
  changes: readonly StateBatch[],
  startOffset: Offset
): StateBatch[] {
  const sorted = inOrder(changes)
  // A state may have thousands of batches. Only the batches that overlap or adjoin the changes are examined.
  const start = indexAt(stored, startOffset)
  const from = Math.max(start, indexAt(stored, (sorted[0]?.firstOffset ?? 0) - 1))
  const to = Math.max(from, indexAt(stored, (sorted.at(-1)?.lastOffset ?? 0) + 1) + 1)
  const result = stored
    .slice(start, from)
    .concat(overlay(stored.slice(from, to), sorted, startOffset), stored.slice(to))
  const [first] = result
  if (first && first.firstOffset < startOffset) result[0] = withRange(first, startOffset, first.lastOffset)
  return result
}

/** The index of the first batch that ends at or after `offset`. */
function indexAt(batches: readonly StateBatch[], offset: Offset): number {
  return firstIndexNotBefore(batches.length, index => batches[index]!.lastOffset < offset)
}

/** A merge sort that also resolves overlaps. */
function inOrder(batches: readonly StateBatch[]): readonly StateBatch[] {
  if (batches.every((each, i) => i === 0 || each.firstOffset > batches[i - 1]!.lastOffset)) return batches
  const half = batches.length >> 1
  return overlay(inOrder(batches.slice(0, half)), inOrder(batches.slice(half)), 0)
}

/** A sentinel for the end of a list. */
const END: StateBatch = { firstOffset: Infinity, lastOffset: Infinity, deliveryState: 0, deliveryCount: 0 }

function overlay(left: readonly StateBatch[], right: readonly StateBatch[], startOffset: Offset): StateBatch[] {
  const result: StateBatch[] = []
  let offset = startOffset
  let l = 0
  let r = 0
  while (l < left.length || r < right.length) {
    const a = left[l] ?? END
    const b = right[r] ?? END
    if (a.lastOffset < offset) l++
    else if (b.lastOffset < offset) r++
    else {
      const first = Math.max(offset, Math.min(a.firstOffset, b.firstOffset))
      const last = Math.min(unchangedUntil(a, first), unchangedUntil(b, first))
      const isLeft = b.firstOffset > first || (a.firstOffset <= first && compare(a, b) >= 0)
      append(result, isLeft ? a : b, first, last)
      offset = last + 1
    }
  }
  return result
}

/** The end of the batch if the batch contains `offset`, otherwise the offset before the batch. */
function unchangedUntil({ firstOffset, lastOffset }: StateBatch, offset: Offset): Offset {
  return firstOffset > offset ? firstOffset - 1 : lastOffset
}

/** Compares the states of two batches. Positive if `a` is further along in a record's delivery than `b`. */
function compare(a: StateBatch, b: StateBatch): number {
  return (
    a.deliveryCount - b.deliveryCount ||
    a.deliveryState - b.deliveryState ||
    (a.notBeforeMs ?? 0) - (b.notBeforeMs ?? 0) ||
    Number(a.isOwnDelay ?? false) - Number(b.isOwnDelay ?? false)
  )
}

function append(batches: StateBatch[], state: StateBatch, firstOffset: Offset, lastOffset: Offset): void {
  const previous = batches.at(-1)
  if (previous?.lastOffset === firstOffset - 1 && compare(previous, state) === 0) {
    batches[batches.length - 1] = withRange(state, previous.firstOffset, lastOffset)
  } else {
    batches.push(withRange(state, firstOffset, lastOffset))
  }
}

function withRange(batch: StateBatch, firstOffset: Offset, lastOffset: Offset): StateBatch {
  if (batch.firstOffset === firstOffset && batch.lastOffset === lastOffset) return batch
  const { deliveryState, deliveryCount, notBeforeMs = 0, isOwnDelay = false } = batch
  return { firstOffset, lastOffset, deliveryState, deliveryCount, notBeforeMs, isOwnDelay }
}
