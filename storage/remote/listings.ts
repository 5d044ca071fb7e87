// Reads the folder of a partition a page at a time, and compares it with a remote log. Five years of uploads are five
// million objects, so nothing here holds a whole listing or all segments.
import type { RemoteList, RemoteLog, RemoteSegment } from '../../protocol/cluster/remote-log.ts'
import { isFailure, type MoldauError } from '../../protocol/failure.ts'
import { firstIndexNotBefore } from '../../protocol/search.ts'
import type { Offset } from '../../protocol/types.ts'
import { ascending } from '../store/ascending.ts'
import { batchesOf } from '../store/calls.ts'
import type { ObjectStore, StoreEntry } from '../store/store.ts'
import { type ObjectName, paddedOffset, parseObjectName } from './keys.ts'
import { forgetPages, segmentsIn } from './segment-lists.ts'

const PAGE_ENTRIES = 1000

export type ListedObject = ObjectName & { readonly key: string; readonly sizeInBytes: number }

export interface UnreadableList {
  readonly list: RemoteList
  readonly error: MoldauError
}

/** All that the remote log names, and all that the folder has, for a range of base offsets. */
export interface Comparison {
  readonly segments: readonly RemoteSegment[]
  readonly objects: readonly ListedObject[]
  /** All so far. Their segments are missing from `segments`. */
  readonly unreadable: readonly UnreadableList[]
}

export interface Place {
  readonly store: ObjectStore
  readonly folder: string
}

class UnorderedListing extends Error {}

export async function namesIn(store: ObjectStore, folder: string): Promise<{ folders: string[]; objects: string[] }> {
  const found = { folders: [] as string[], objects: [] as string[] }
  for await (const page of store.list(folder)) {
    for (const { name, sizeInBytes } of page) (sizeInBytes === null ? found.folders : found.objects).push(name)
  }
  return found
}

export async function hasEntries(store: ObjectStore, folder: string): Promise<boolean> {
  for await (const page of store.list(folder)) if (page.length > 0) return true
  return false
}

/** Whether the object exists with at least `size` bytes. */
export async function hasObject(store: ObjectStore, key: string, size = 1): Promise<boolean> {
  return (await store.get(key, { position: size - 1, length: 1 }))?.length === 1
}

/** The objects of the segments that begin at `from` or later, and then all lists. Leaves out what moldau has not written.
 *  If the store lists in ascending order, the objects of one base offset are in one page. */
export function objectsIn({ store, folder }: Place, from: Offset = 0): AsyncGenerator<ListedObject[]> {
  return pagesOfObjects(folder, store.list(folder, startAfter(from)), from)
}

function startAfter(from: Offset): string {
  return from === 0 ? '' : paddedOffset(from)
}

async function* pagesOfObjects(
  folder: string,
  listing: AsyncIterable<readonly StoreEntry[]>,
  from: Offset
): AsyncGenerator<ListedObject[]> {
  const lists: ListedObject[] = []
  const pending: ListedObject[] = []
  for await (const entries of listing) {
    for (const page of batchesOf(entries, PAGE_ENTRIES)) {
      for (const { name, sizeInBytes } of page) {
        const parsed = parseObjectName(name)
        if (parsed === null || sizeInBytes === null || parsed.baseOffset < from) continue
        const object = Object.assign(parsed, { key: folder + name, sizeInBytes })
        if (object.kind === 'list') lists.push(object)
        else pending.push(object)
      }
      pending.sort((a, b) => a.baseOffset - b.baseOffset)
      // The next page may have more objects of the last base offset.
      const complete = takeUpTo(pending, (pending.at(-1)?.baseOffset ?? 0) - 1)
      if (complete.length > 0) yield complete
    }
  }
  if (pending.length + lists.length > 0) yield [...pending, ...lists]
}

function takeUpTo<T extends { readonly baseOffset: Offset }>(sorted: T[], baseOffset: Offset): T[] {
  return sorted.splice(
    0,
    firstIndexNotBefore(sorted.length, index => sorted[index]!.baseOffset <= baseOffset)
  )
}

/**
 * Gives `work` the comparisons from the offset `from` on, in ascending order.
 *
 * Some servers list in no order. `work` then fails in the middle and is called again, with a listing that is sorted in
 * several passes. So an object that seems to be missing counts only when the comparisons have ended.
 */
export async function compareWithListing<T>(
  place: Place,
  log: RemoteLog,
  from: Offset,
  work: (comparisons: AsyncIterable<Comparison>) => Promise<T>
): Promise<T> {
  const { store, folder } = place
  try {
    return await work(comparisonsOf(place, log, from, objectsIn(place, from)))
  } catch (error) {
    if (!(error instanceof UnorderedListing)) throw error
  }
  const sorted = ascending(after => store.list(folder, after), startAfter(from))
  return await work(comparisonsOf(place, log, from, pagesOfObjects(folder, sorted, from)))
}

async function* comparisonsOf(
  place: Place,
  log: RemoteLog,
  from: Offset,
  listed: AsyncIterator<ListedObject[]>
): AsyncGenerator<Comparison> {
  const unreadable: UnreadableList[] = []
  const named = namedSegments(place, log, from, unreadable)
  let segments: RemoteSegment[] = []
  let objects: ListedObject[] = []
  let reached = -1
  for (;;) {
    if (segments.length === 0) segments = [...((await named.next()).value ?? [])]
    if (objects.length === 0) objects = (await listed.next()).value ?? []
    if (segments.length + objects.length === 0) return
    if (objects[0] !== undefined && objects[0].baseOffset <= reached) throw new UnorderedListing()
    reached = Math.min(segments.at(-1)?.baseOffset ?? Infinity, objects.at(-1)?.baseOffset ?? Infinity)
    yield { segments: takeUpTo(segments, reached), objects: takeUpTo(objects, reached), unreadable }
  }
}

async function* namedSegments(
  place: Place,
  log: RemoteLog,
  from: Offset,
  unreadable: UnreadableList[]
): AsyncGenerator<readonly RemoteSegment[], undefined> {
  const lists = log.lists.filter(each => each.endOffset > from)
  // Uploads replace the newest list every few minutes, so it may be gone when a long listing has reached it.
  const newest = await Array.fromAsync(lists.length === 0 ? [] : segmentsOfList(place, lists.pop()!, from, unreadable))
  for (const list of lists) yield* segmentsOfList(place, list, from, unreadable)
  yield* newest
  const inline = log.segments.filter(each => each.endOffset > from)
  if (inline.length > 0) yield inline
}

/** Reads a second time before it blames the list, because bytes may also be damaged on their way. */
async function* segmentsOfList(
  { store, folder }: Place,
  list: RemoteList,
  from: Offset,
  unreadable: UnreadableList[]
): AsyncGenerator<readonly RemoteSegment[]> {
  let next = Math.max(from, list.baseOffset)
  for (let attempt = 1; next < list.endOffset; attempt++) {
    // Only a reading of the whole object shows that a restarted broker can use it.
    forgetPages(store, folder, list)
    try {
      for await (const segments of segmentsIn(store, folder, list, next)) {
        next = segments.at(-1)!.endOffset
        yield segments
      }
      return
    } catch (error) {
      if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
      if (attempt === 1) continue
      unreadable.push({ list: { ...list, baseOffset: next }, error })
      return
    } finally {
      forgetPages(store, folder, list)
    }
  }
}

/** Whether one of the lists may name the object. */
export function isInUnreadable(
  unreadable: readonly UnreadableList[],
  { baseOffset, sequence }: Pick<ObjectName, 'baseOffset' | 'sequence'>
): boolean {
  return unreadable.some(
    ({ list }) => sequence <= list.sequence && list.baseOffset <= baseOffset && baseOffset < list.endOffset
  )
}
