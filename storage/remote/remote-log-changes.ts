// Computes the next state of a remote log: with more segments, or without the expired ones. The entry stays bounded: at
// most INLINE_MAX segments are named in it, and at most LISTS_MAX lists. The newest segment is never in a list, because a
// replica begins its log from it.
import assert from 'node:assert/strict'
import {
  hasSegments,
  newestExpired,
  type RemoteList,
  type RemoteLog,
  type RemoteSegment,
  rangesOf
} from '../../protocol/cluster/remote-log.ts'
import { isFailure } from '../../protocol/failure.ts'
import type { Offset, Uuid } from '../../protocol/types.ts'
import type { ObjectStore } from '../store/store.ts'
import { newObjectId } from './keys.ts'
import { type ListPart, ListWriter, listOf, readList, segmentsOf } from './segment-lists.ts'

export interface ListLimits {
  readonly inlineMax: number
  /** A list takes further segments up to this number. */
  readonly listSegments: number
  /** Beyond this number, two neighbouring lists become one. */
  readonly listsMax: number
}

const LIMITS: ListLimits = { inlineMax: 12, listSegments: 1000, listsMax: 64 }

export interface ListPlace {
  readonly store: ObjectStore
  readonly folder: string
  readonly random: { uuid(): Uuid }
  readonly limits?: ListLimits | undefined
}

export function checkRemoteLog(log: RemoteLog): RemoteLog {
  const ranges = rangesOf(log)
  assert(log.lists.length === 0 || log.segments.length > 0, 'the newest segment is in no list')
  assert.equal(ranges.at(-1)?.endOffset ?? log.startOffset, log.endOffset)
  const [first] = ranges
  assert(
    !first || (first.baseOffset <= log.startOffset && log.startOffset < first.endOffset),
    'the start is in the first'
  )
  assert(
    ranges.every((each, at) => at === 0 || each.baseOffset === ranges[at - 1]!.endOffset),
    'no gap and no overlap'
  )
  assert(ranges.every(each => each.sequence <= log.sequence))
  return log
}

/** Returns the remote log of the next sequence, which ends with `added`. Writes the lists that it needs. `added` must
 *  begin at the end of `log`, unless `log` has no segment. */
export async function withSegments(
  place: ListPlace,
  log: RemoteLog,
  added: readonly RemoteSegment[],
  newest: Pick<RemoteLog, 'lastEpoch' | 'uploadedMs'>
): Promise<RemoteLog> {
  assert(added.length > 0)
  const sequence = log.sequence + 1
  const all = [...log.segments, ...added]
  const listed = all.length > (place.limits ?? LIMITS).inlineMax ? all.slice(0, -1) : []
  return checkRemoteLog({
    sequence,
    startOffset: hasSegments(log) ? log.startOffset : added[0]!.baseOffset,
    endOffset: added.at(-1)!.endOffset,
    lastEpoch: newest.lastEpoch,
    uploadedMs: newest.uploadedMs,
    lists: listed.length === 0 ? log.lists : await listsWith(place, sequence, log.lists, listed),
    segments: all.slice(listed.length),
    ...(log.expired && { expired: log.expired })
  })
}

/** Like `withSegments`, for any number of segments, which come in pages. `count` is their number. */
export async function withPagesOfSegments(
  place: ListPlace,
  log: RemoteLog,
  added: { readonly count: number; readonly pages: AsyncIterable<readonly RemoteSegment[]> },
  newest: Pick<RemoteLog, 'lastEpoch' | 'uploadedMs'>
): Promise<RemoteLog> {
  assert.equal(log.segments.length, 0, 'the new lists follow those of the log')
  const { store, folder, random, limits = LIMITS } = place
  const sequence = log.sequence + 1
  const listSegments = Math.max(limits.listSegments, added.count / limits.listsMax)
  const lists = [...log.lists]
  const rest: RemoteSegment[] = []
  let writer: ListWriter | null = null
  for await (const segments of added.pages) {
    if (rest.length >= limits.listSegments) {
      writer ??= new ListWriter({ sequence, id: newObjectId(random) })
      writer.add(rest.splice(0))
    }
    if (writer !== null && writer.count >= listSegments) {
      lists.push(await writer.write(store, folder))
      writer = null
    }
    rest.push(...segments)
  }
  if (writer !== null) lists.push(await writer.write(store, folder))
  const startOffset = hasSegments(log) ? log.startOffset : (lists[0]?.baseOffset ?? 0)
  const bounded = { ...log, startOffset, lists: await listsWith(place, sequence, lists, []) }
  return await withSegments(place, bounded, rest, newest)
}

/** A list as it will be: existing lists that are joined, and new segments after them. */
interface Planned {
  readonly lists: readonly RemoteList[]
  readonly segments: readonly RemoteSegment[]
}

function countOf({ lists, segments }: Planned): number {
  return lists.reduce((sum, each) => sum + each.count, segments.length)
}

async function listsWith(
  place: ListPlace,
  sequence: number,
  lists: readonly RemoteList[],
  segments: readonly RemoteSegment[]
): Promise<RemoteList[]> {
  const { limits = LIMITS } = place
  try {
    return await written(place, sequence, plan(lists, segments, limits))
  } catch (error) {
    // A damaged list must not stop the uploads. It stays as it is until it expires.
    if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
    return [...lists, ...(await written(place, sequence, plan([], segments, limits)))]
  }
}

async function written(place: ListPlace, sequence: number, lists: readonly Planned[]): Promise<RemoteList[]> {
  const { store, folder, random } = place
  const result: RemoteList[] = []
  for (const planned of lists) {
    if (planned.lists.length === 1 && planned.segments.length === 0) {
      result.push(planned.lists[0]!)
      continue
    }
    const writer = new ListWriter({ sequence, id: newObjectId(random) })
    for await (const segments of segmentsOf(store, folder, planned)) writer.add(segments)
    result.push(await writer.write(store, folder))
  }
  return result
}

function plan(lists: readonly RemoteList[], segments: readonly RemoteSegment[], limits: ListLimits): Planned[] {
  const planned: Planned[] = lists.map(list => ({ lists: [list], segments: [] }))
  const join = (at: number): void => {
    const first = planned[at]!
    const second = planned[at + 1]!
    planned.splice(at, 2, {
      lists: [...first.lists, ...second.lists],
      segments: [...first.segments, ...second.segments]
    })
  }
  const pairs = (): number[] => planned.slice(1).map((each, at) => countOf(planned[at]!) + countOf(each))
  for (let from = 0; from < segments.length; from += limits.listSegments) {
    planned.push({ lists: [], segments: segments.slice(from, from + limits.listSegments) })
    if ((pairs().at(-1) ?? Number.POSITIVE_INFINITY) <= limits.listSegments) join(planned.length - 2)
  }
  while (planned.length > limits.listsMax) {
    // The newest list is left out, because it is written again whenever segments are added.
    const counts = pairs().slice(0, -1)
    join(counts.indexOf(Math.min(...counts)))
  }
  return planned
}

/** The list that has segments on both sides of `offset`, or may have. */
function listAround(log: RemoteLog, offset: Offset): RemoteList | undefined {
  return log.lists.find(each => each.baseOffset < offset && offset < each.endOffset)
}

/** The parts of the list that has `offset` inside it. The part with that offset is a segment. */
export async function partsAround(
  store: ObjectStore,
  folder: string,
  log: RemoteLog,
  offset: Offset
): Promise<ListPart[]> {
  const list = listAround(log, offset)
  return list === undefined ? [] : await readList(store, folder, list, offset)
}

/** Returns the remote log of the next sequence, which begins at `startOffset`. `around` is from `partsAround`. */
export function withStart(log: RemoteLog, startOffset: Offset, around: readonly ListPart[]): RemoteLog {
  assert(startOffset >= log.startOffset)
  const isKept = (range: { endOffset: Offset }): boolean => range.endOffset > startOffset
  const cut = listAround(log, startOffset)
  const lists = log.lists.filter(isKept).map(each => (each === cut ? listOf(each, around.filter(isKept)) : each))
  const segments = log.segments.filter(isKept)
  const end = segments.length > 0 ? {} : { endOffset: startOffset, lastEpoch: -1 }
  const next = checkRemoteLog({ ...log, sequence: log.sequence + 1, startOffset, lists, segments, ...end })
  const removed = [...rangesOf(log), ...around].filter(each => !isKept(each))
  const earlier = newestExpired(log)
  if (earlier === undefined || removed.length === 0) return next
  const maxTimestamp = removed.reduce((max, each) => Math.max(max, each.timeBounds?.[1] ?? each.maxTimestamp), earlier)
  return { ...next, expired: { endOffset: rangesOf(next)[0]?.baseOffset ?? log.endOffset, maxTimestamp } }
}
