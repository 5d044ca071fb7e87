// Finds the acquired records in a ShareFetch response. The response contains whole batches, which may include records
// of other workers. The acquired ranges may include transaction markers and offsets that compaction has removed.
import { isFailure, type MoldauError } from '../../protocol/failure.ts'
import { baseOffset, batchesOf, checkBatch, isControl, lastOffset } from '../../protocol/records/batch.ts'
import { decodeRecords, type LogRecord } from '../../protocol/records/records.ts'
import type { OffsetRange } from './lock.ts'

export interface AcquiredRange extends OffsetRange {
  readonly deliveryCount: number
}

export type Acquired = OffsetRange &
  (
    | { readonly kind: 'record'; readonly record: LogRecord; readonly deliveryCount: number }
    | { readonly kind: 'gap' }
    | { readonly kind: 'unreadable'; readonly error: MoldauError }
  )

/** Splits the acquired `ranges` into parts, such as records and gaps. Each acquired offset is in exactly one part. */
export function acquiredIn(batches: Buffer, ranges: readonly AcquiredRange[]): readonly Acquired[] {
  const found = [...batchesOf(batches)].flatMap(position => acquiredInBatch(batches, position, ranges))
  return ranges.flatMap(range => {
    const parts: Acquired[] = []
    let next = range.firstOffset
    for (const part of found.filter(each => contains(range, each.firstOffset))) {
      if (part.firstOffset > next) parts.push({ kind: 'gap', firstOffset: next, lastOffset: part.firstOffset - 1 })
      parts.push(part)
      next = part.lastOffset + 1
    }
    if (next <= range.lastOffset) parts.push({ kind: 'gap', firstOffset: next, lastOffset: range.lastOffset })
    return parts
  })
}

function contains(range: OffsetRange, offset: number): boolean {
  return range.firstOffset <= offset && offset <= range.lastOffset
}

function acquiredInBatch(batches: Buffer, position: number, ranges: readonly AcquiredRange[]): readonly Acquired[] {
  const overlaps = ranges
    .map(each => ({
      firstOffset: Math.max(each.firstOffset, baseOffset(batches, position)),
      lastOffset: Math.min(each.lastOffset, lastOffset(batches, position)),
      deliveryCount: each.deliveryCount
    }))
    .filter(each => each.firstOffset <= each.lastOffset)
  if (overlaps.length === 0) return []
  const fromOffset = Math.min(...overlaps.map(each => each.firstOffset))
  const toOffset = Math.max(...overlaps.map(each => each.lastOffset))
  try {
    checkBatch(batches, position)
    if (isControl(batches, position)) return []
    const parts: Acquired[] = []
    for (const record of decodeRecords(batches, position, { fromOffset })) {
      const { offset } = record
      if (offset > toOffset) break
      const range = overlaps.find(each => contains(each, offset))
      if (range !== undefined) parts.push({ ...range, kind: 'record', firstOffset: offset, lastOffset: offset, record })
    }
    return parts
  } catch (error) {
    if (!isFailure(error)) throw error
    return overlaps.map(each => ({ ...each, kind: 'unreadable', error }))
  }
}
