// Finds objects that no remote log names: those of expired segments, of uploads that were never committed,
// and of writes that the store made after they had failed. An object is written for one sequence of its remote log. If
// the log has reached that sequence and does not name the object, it never will, whoever leads.
import { isList, type RemoteLog, type RemoteSegment, rangesOf } from '../../protocol/cluster/remote-log.ts'
import type { Offset } from '../../protocol/types.ts'
import { dataKeys, indexKey } from './keys.ts'
import { type ListedObject, objectsIn, type Place } from './listings.ts'
import { type ListPart, readList, segmentsOf } from './segment-lists.ts'

/** At two uploads a minute, these cover more than moldau.remote.sweep.interval.ms. */
const RECENT_SEGMENTS = 1000

export function isGarbageOf(log: RemoteLog, unnamed: ListedObject): boolean {
  return unnamed.sequence <= log.sequence
}

/**
 * The objects that `log` does not name, a page at a time. Garbage arises at the two ends of a log, so only those are
 * listed, and the cost does not grow with its length. A failed upload that no sweep has found while it was recent is
 * found when its offsets have expired.
 */
export async function* unnamedObjects(place: Place, log: RemoteLog): AsyncGenerator<ListedObject[]> {
  const firstOffset = rangesOf(log)[0]?.baseOffset ?? 0
  const recentOffset = await startOfRecent(place, rangesOf(log), RECENT_SEGMENTS)
  const from = recentOffset > firstOffset ? recentOffset : 0
  const named = new Set(log.lists.map(each => each.id))
  for await (const segments of segmentsOf(place.store, place.folder, log, from))
    for (const { id } of segments) named.add(id)
  if (from > 0 && firstOffset > 0) yield* objectsBelow(place, firstOffset)
  for await (const objects of objectsIn(place, from)) yield objects.filter(each => !named.has(each.id))
}

/** The listing ends early only if two pages have shown that the server lists in ascending order. */
async function* objectsBelow(place: Place, offset: Offset): AsyncGenerator<ListedObject[]> {
  let reached: Offset | null = null
  let ascends = true
  for await (const objects of objectsIn(place)) {
    ascends &&= objects[0]!.baseOffset > (reached ?? -1)
    yield objects.filter(each => each.baseOffset < offset)
    const last = objects.at(-1)!.baseOffset
    if (ascends && reached !== null && last >= offset) return
    reached = last
  }
}

/** The base offset of the segment that is `count` from the end; 0 if there are fewer. */
async function startOfRecent(place: Place, parts: readonly ListPart[], count: number): Promise<Offset> {
  let left = count
  for (const part of parts.toReversed()) {
    const size = isList(part) ? part.count : 1
    if (size === left) return part.baseOffset
    if (isList(part) && size > left)
      return await startOfRecent(place, await readList(place.store, place.folder, part, part.endOffset - 1), left)
    left -= size
  }
  return 0
}

export function keysOf(folder: string, segments: readonly RemoteSegment[]): string[] {
  return segments.flatMap(each => [indexKey(folder, each), ...dataKeys(folder, each)])
}
