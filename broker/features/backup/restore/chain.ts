// Finds the segments of a partition from the names of its objects alone. The folder may also have uploads that were never
// committed, and segments that were being deleted. Every whole segment has only records that were committed, and later
// leaders continue what earlier ones have committed, so the newest upload and its predecessors are one history.
import assert from 'node:assert/strict'
import type { RemoteSegment } from '../../../../protocol/cluster/remote-log.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { Bounds } from '../stored/cluster.ts'
import type { ListedObject } from '../stored/objects.ts'

export interface Chain {
  /** Oldest first, without gap or overlap. */
  readonly segments: readonly RemoteSegment[]
  readonly startOffset: Offset
  readonly endOffset: Offset
  /** Offsets that the store had at the time of the back-up, and lacks. */
  readonly lost: readonly (readonly [from: Offset, upto: Offset])[]
}

export const NO_BOUNDS: Bounds = [0, 0, 0]

/** Newest first. Of two attempts for one sequence, the one with more records. */
function byAge(a: RemoteSegment, b: RemoteSegment): number {
  return (
    b.uploaderEpoch - a.uploaderEpoch ||
    b.sequence - a.sequence ||
    b.endOffset - a.endOffset ||
    a.baseOffset - b.baseOffset
  )
}

/** The segments whose index and data objects all exist, newest first. */
export function wholeSegments(objects: readonly ListedObject[]): RemoteSegment[] {
  const data = new Map<string, { count: number; bytes: number }>()
  for (const { kind, id, sizeInBytes } of objects) {
    const { count, bytes } = data.get(id) ?? { count: 0, bytes: 0 }
    if (kind === 'data') data.set(id, { count: count + 1, bytes: bytes + sizeInBytes })
  }
  const isWhole = ({ id, objects, sizeInBytes }: RemoteSegment): boolean =>
    data.get(id)?.count === objects && data.get(id)!.bytes >= sizeInBytes
  return objects.flatMap(each => (each.kind === 'index' && isWhole(each.segment) ? [each.segment] : [])).sort(byAge)
}

/** `whole` is newest first. */
export function chainOf(whole: readonly RemoteSegment[], [sequence, start, end]: Bounds): Chain {
  // What an entry without segments has left behind is garbage, whatever its offsets are.
  const usable = whole.filter(each => each.sequence > sequence || (start < end && each.endOffset > start))
  const byEnd = new Map<Offset, RemoteSegment[]>()
  for (const each of usable) byEnd.set(each.endOffset, [...(byEnd.get(each.endOffset) ?? []), each])
  const segments: RemoteSegment[] = []
  for (let next = usable[0]; next !== undefined;) {
    const { baseOffset, sequence: before } = next
    segments.push(next)
    next = baseOffset > start ? byEnd.get(baseOffset)?.find(each => each.sequence < before) : undefined
  }
  segments.reverse()
  const first = segments[0]
  const last = segments.at(-1)
  if (!first || !last) return { segments, startOffset: end, endOffset: end, lost: start < end ? [[start, end]] : [] }
  const lost: Chain['lost'][number][] = []
  const hasOlder = usable.some(each => each.endOffset < first.baseOffset && each.sequence < first.sequence)
  if (first.baseOffset > start && (hasOlder || start < end)) lost.push([start, first.baseOffset])
  if (last.endOffset < end && last.sequence <= sequence) lost.push([last.endOffset, end])
  // After an unclean election, a compacted partition may end below its earlier start.
  const startOffset = start < first.endOffset ? Math.max(start, first.baseOffset) : first.baseOffset
  assert(
    segments.every((each, at) => at === 0 || each.baseOffset === segments[at - 1]!.endOffset),
    'the chain has no gap and no overlap, whatever the store has'
  )
  return { segments, startOffset, endOffset: last.endOffset, lost }
}
