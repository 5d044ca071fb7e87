// Decides where the keys of an ordered window are read next, and enters what was read.
import type { Offset } from '../../../../protocol/types.ts'
import type { KeyOrder } from './key-order.ts'
import { isFull } from './limits.ts'
import { NEVER, type Rules } from './status.ts'
import type { Window } from './window.ts'

/** All deliverable records from `from` to before `end`. A record without a key is not ordered. */
export interface ScannedKeys {
  readonly from: Offset
  readonly end: Offset
  readonly records: readonly { readonly offset: Offset; readonly key: string | null }[]
}

/** Where the scan continues. NEVER if `wanted` records are available, or if a limit is reached. */
export function scanOffset(window: Window, order: KeyOrder, rules: Rules, wanted: number): Offset {
  order.scanEnd = Math.max(order.scanEnd, window.ranges.from(order.scanEnd).first)
  const { scanEnd } = order
  const isEnough = scanEnd >= window.endOffset && window.summary.waiting + scanEnd - window.endOffset >= wanted
  return isEnough || isFull(window, rules, scanEnd) ? NEVER : scanEnd
}

export function enterKeys(window: Window, order: KeyOrder, { end, records }: ScannedKeys, rules: Rules): void {
  for (const { offset, key } of records) {
    if (offset < order.scanEnd) continue
    window.skip(order.scanEnd, offset - 1)
    if (isFull(window, rules, offset)) return
    const { first, status } = window.ranges.from(offset)
    if (first <= offset && key !== null) order.add(offset, key, status, rules)
    order.scanEnd = offset + 1
  }
  window.skip(order.scanEnd, end - 1)
  order.scanEnd = Math.max(order.scanEnd, end)
}

/** One read refills every key whose backlog begins in it. */
export function refill(window: Window, order: KeyOrder, scanned: ScannedKeys, rules: Rules): void {
  const { byKey } = order.parked
  const end = Math.min(scanned.end, order.scanEnd)
  // Compaction may have removed parked records.
  window.skippedFrom = Math.min(window.skippedFrom, scanned.from)
  const refilling = new Set<string>()
  for (const { key, first } of byKey.values()) if (first >= scanned.from && first < end) refilling.add(key)
  for (const { offset, key } of scanned.records) {
    if (key === null || !refilling.has(key)) continue
    const parked = byKey.get(key)
    if (parked === undefined || offset < parked.first || offset > parked.last || offset >= end) continue
    if (order.hasRoom(key, rules)) order.unpark(offset, key)
    else {
      order.advanceParked(key, offset, 0)
      refilling.delete(key)
    }
  }
  for (const key of refilling) if (byKey.has(key)) order.advanceParked(key, end, 0)
}
