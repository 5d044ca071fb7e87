// Finds the segments of a partition from the names of its objects alone. The folder may also have uploads that were never
// committed, and segments that were being deleted. Every whole segment has only records that were committed, and later
// leaders continue what earlier ones have committed, so the newest upload and its predecessors are one history.
import assert from 'node:assert/strict'
import type { RemoteSegment } from '../../../../protocol/cluster/remote-log.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { ListedObject } from '../../../../storage/remote/listings.ts'
import type { Bounds } from '../stored/cluster.ts'
import type { Run } from './runs.ts'

export interface Chain {
  /** Oldest first, without gap or overlap. */
  readonly runs: readonly Run[]
  readonly startOffset: Offset
  readonly endOffset: Offset
  /** Offsets that the store had at the time of the back-up, and lacks. */
  readonly lost: readonly (readonly [from: Offset, upto: Offset])[]
}

export const NO_BOUNDS: Bounds = [0, 0, 0]

/** Newest first. Of two attempts for one sequence, the one with more records. */
export function byAge({ last: a }: Run, { last: b }: Run): number {
  return (
    b.uploaderEpoch - a.uploaderEpoch ||
    b.sequence - a.sequence ||
    b.endOffset - a.endOffset ||
    a.baseOffset - b.baseOffset
  )
}

/** The segments whose index and data objects all exist, in the order of the objects. */
export function wholeSegments(objects: readonly ListedObject[]): RemoteSegment[] {
  const data = new Map<string, { count: number; bytes: number }>()
  for (const { kind, id, sizeInBytes } of objects) {
    if (kind !== 'data') continue
    const { count, bytes } = data.get(id) ?? { count: 0, bytes: 0 }
    data.set(id, { count: count + 1, bytes: bytes + sizeInBytes })
  }
  const isWhole = ({ id, objects, sizeInBytes }: RemoteSegment): boolean =>
    data.get(id)?.count === objects && data.get(id)!.bytes >= sizeInBytes
  return objects.flatMap(each => (each.kind === 'index' && isWhole(each.segment) ? [each.segment] : []))
}

/** What an entry without segments has left behind is garbage, whatever its offsets are. */
export function isUsable(segment: RemoteSegment, [sequence, start, end]: Bounds): boolean {
  return segment.sequence > sequence || (start < end && segment.endOffset > start)
}

/** `usable` is newest first. */
export function chainOf(usable: readonly Run[], [sequence, start, end]: Bounds): Chain {
  const byEnd = Map.groupBy(usable, each => each.last.endOffset)
  const runs: Run[] = []
  for (let next = usable[0]; next !== undefined;) {
    const { baseOffset, sequence: before } = next.first
    runs.push(next)
    next = baseOffset > start ? byEnd.get(baseOffset)?.find(each => each.last.sequence < before) : undefined
  }
  runs.reverse()
  const first = runs[0]?.first
  const last = runs.at(-1)?.last
  if (!first || !last) return { runs, startOffset: end, endOffset: end, lost: start < end ? [[start, end]] : [] }
  const lost: Chain['lost'][number][] = []
  const hasOlder = usable.some(each => each.first.endOffset < first.baseOffset && each.first.sequence < first.sequence)
  if (first.baseOffset > start && (hasOlder || start < end)) lost.push([start, first.baseOffset])
  if (last.endOffset < end && last.sequence <= sequence) lost.push([last.endOffset, end])
  // After an unclean election, a compacted partition may end below its earlier start.
  const startOffset = start < first.endOffset ? Math.max(start, first.baseOffset) : first.baseOffset
  assert(
    runs.every((each, at) => at === 0 || each.first.baseOffset === runs[at - 1]!.last.endOffset),
    'the chain has no gap and no overlap, whatever the store has'
  )
  return { runs, startOffset, endOffset: last.endOffset, lost }
}
