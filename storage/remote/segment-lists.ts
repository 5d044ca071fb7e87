// Reads and writes the lists that name the older segments of a remote log. An entry has a bounded number of lists, so
// the lists of an old log are large: 80,000 segments after five years of one a minute. Such a list is read in pages.
import assert from 'node:assert/strict'
import {
  isList,
  type RemoteList,
  type RemoteLog,
  type RemoteSegment,
  type SegmentRow,
  segmentIn,
  segmentRow
} from '../../protocol/cluster/remote-log.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { boundsOfAll } from '../../protocol/records/time-bounds.ts'
import type { Offset } from '../../protocol/types.ts'
import type { ObjectStore } from '../store/store.ts'
import { damaged, documentOf, MissingObject, noneIfCorrupt, readJsonInParts } from './documents.ts'
import { listKey } from './keys.ts'

const LIST = 'list'
/** About 1,200 segments. */
const PAGE_BYTES = 128 * 1024
/** About 6 MB for each store, and enough for the first list of 250 partitions of five years. */
const CACHED_PAGES_MAX = 20_000
/** The JSON is `{"id":"ID","segments":[ROW,ROW]}`. A row is an array that begins with a number. */
const BETWEEN_ROWS = '],['
const END = ']}'

type ListName = Pick<RemoteList, 'sequence' | 'id'>

/** A range of the rows of a list. It has the name of the list, and is read like one. */
interface ListPage extends RemoteList {
  readonly extent: { readonly position: number; readonly length: number; readonly crc32c: number }
}

export type ListPart = RemoteList | RemoteSegment

/** By the key of the list, the least recently used first. Objects never change, so an entry is never out of date. */
const cachedPages = new WeakMap<ObjectStore, Map<string, readonly ListPage[]>>()

function beginningOf({ id }: ListName): string {
  return `{"id":"${id}","segments":[`
}

/**
 * The parts of a list that have not expired, oldest first. A small list or a page consists of segments. A large list
 * consists of pages, except that the page with the offset `at`, and one that has partly expired, are replaced by
 * their segments.
 * Throws ERR_REMOTE_STORE or ERR_REMOTE_CORRUPT.
 */
export async function readList(
  store: ObjectStore,
  folder: string,
  list: RemoteList,
  at: Offset = list.baseOffset
): Promise<ListPart[]> {
  const key = listKey(folder, list)
  const isRetained = (part: ListPart): boolean => part.endOffset > list.baseOffset
  const parts: ListPart[][] = []
  const found: readonly ListPart[] = isPage(list) ? [list] : await readPages(store, key, list)
  for (const part of found.filter(isRetained)) {
    const isOpened = part.baseOffset < list.baseOffset || (part.baseOffset <= at && at < part.endOffset)
    parts.push(isPage(part) && isOpened ? (await readPage(store, key, part)).filter(isRetained) : [part])
  }
  return parts.flat()
}

function isPage(part: ListPart): part is ListPage {
  return 'extent' in part
}

/** Returns the segments if they fit into one page. */
async function readPages(store: ObjectStore, key: string, name: ListName): Promise<readonly ListPart[]> {
  const cached = cachedPages.get(store)?.get(key)
  if (cached !== undefined) return remember(store, key, cached)
  const pages: ListPage[] = []
  const beginning = beginningOf(name)
  let rest: Buffer = Buffer.alloc(0)
  let end = 0
  const addPage = (length: number): void => {
    const bytes = rest.subarray(0, length)
    const extent = { position: end - rest.length, length, crc32c: crc32c(bytes) }
    pages.push({ ...summaryOf(name, parseRows(store, key, bytes)), extent })
    rest = rest.subarray(length + 1)
  }
  for await (const { bytes, position } of readJsonInParts(store, key, LIST)) {
    if (end === 0 && bytes.toString('latin1', 0, beginning.length) !== beginning)
      throw damaged(store, key, 'is corrupt, or another list')
    rest = end === 0 ? bytes.subarray(beginning.length) : Buffer.concat([rest, bytes])
    end = position + bytes.length
    while (rest.length > PAGE_BYTES) addPage(rest.lastIndexOf(BETWEEN_ROWS, PAGE_BYTES) + 1)
  }
  if (pages.length === 0) return parseRows(store, key, rest.subarray(0, -END.length))
  addPage(rest.length - END.length)
  return remember(store, key, pages)
}

function remember(store: ObjectStore, key: string, pages: readonly ListPage[]): readonly ListPage[] {
  const cache = cachedPages.get(store) ?? new Map<string, readonly ListPage[]>()
  cachedPages.set(store, cache)
  cache.delete(key)
  let count = cache.values().reduce((sum, each) => sum + each.length, pages.length)
  for (const [oldest, { length }] of cache) {
    if (count <= CACHED_PAGES_MAX) break
    cache.delete(oldest)
    count -= length
  }
  cache.set(key, pages)
  return pages
}

/** Makes the next reading of the list check all its bytes. */
export function forgetPages(store: ObjectStore, folder: string, list: RemoteList): void {
  cachedPages.get(store)?.delete(listKey(folder, list))
}

async function readPage(store: ObjectStore, key: string, { extent }: ListPage): Promise<RemoteSegment[]> {
  const bytes = await store.get(key, extent)
  if (bytes === null) throw new MissingObject(store, key)
  if (bytes.length !== extent.length || crc32c(bytes) !== extent.crc32c) throw damaged(store, key, 'is corrupt')
  return parseRows(store, key, bytes)
}

/** The checksum of a large list is known only after its last byte, so these bytes may be anything. */
function parseRows(store: ObjectStore, key: string, bytes: Buffer): RemoteSegment[] {
  let segments: RemoteSegment[] = []
  try {
    segments = (JSON.parse(`[${bytes}]`) as SegmentRow[]).map(segmentIn)
  } catch {
    // Reported below.
  }
  if (segments.length === 0) throw damaged(store, key, 'is corrupt')
  return segments
}

/** The segments of a list that end after `from`, oldest first, a page at a time. No page is empty. */
export async function* segmentsIn(
  store: ObjectStore,
  folder: string,
  list: RemoteList,
  from: Offset = 0
): AsyncGenerator<readonly RemoteSegment[]> {
  yield* segmentsAmong(store, folder, await readList(store, folder, list, Math.max(from, list.baseOffset)), from)
}

/** Like `segmentsIn`, for a whole remote log. */
export function segmentsOf(
  store: ObjectStore,
  folder: string,
  log: Pick<RemoteLog, 'lists' | 'segments'>,
  from: Offset = 0
): AsyncGenerator<readonly RemoteSegment[]> {
  return segmentsAmong(store, folder, [...log.lists, ...log.segments], from)
}

async function* segmentsAmong(
  store: ObjectStore,
  folder: string,
  parts: readonly ListPart[],
  from: Offset
): AsyncGenerator<readonly RemoteSegment[]> {
  const segments: RemoteSegment[] = []
  for (const part of parts.filter(each => each.endOffset > from)) {
    if (!isList(part)) {
      segments.push(part)
      continue
    }
    if (segments.length > 0) yield segments.splice(0)
    yield* segmentsIn(store, folder, part, from)
  }
  if (segments.length > 0) yield segments
}

/** The segment that has `offset`, or else the next one. */
export async function segmentAt(
  store: ObjectStore,
  folder: string,
  log: RemoteLog,
  offset: Offset
): Promise<RemoteSegment | undefined> {
  return (await segmentsOf(store, folder, log, offset).next()).value?.[0]
}

/** Whether the log names this list or segment. A list that cannot be read may name any segment in its range. */
export async function isNamedBy(store: ObjectStore, folder: string, log: RemoteLog, part: ListPart): Promise<boolean> {
  if (isList(part)) return log.lists.some(each => each.id === part.id)
  const found = await segmentAt(store, folder, log, part.baseOffset).catch(noneIfCorrupt)
  return found === null || found?.id === part.id
}

/** Describes a list of these parts, which must follow each other. */
export function listOf(name: ListName, parts: readonly ListPart[]): RemoteList {
  assert(parts.length > 0)
  assert(parts.every((each, index) => index === 0 || each.baseOffset === parts[index - 1]!.endOffset))
  return summaryOf(name, parts)
}

function summaryOf(name: ListName, parts: readonly ListPart[]): RemoteList {
  return {
    baseOffset: parts[0]!.baseOffset,
    endOffset: parts.at(-1)!.endOffset,
    maxTimestamp: parts.reduce((max, each) => Math.max(max, each.maxTimestamp), 0),
    ...boundsOfAll(parts),
    sizeInBytes: parts.reduce((sum, each) => sum + each.sizeInBytes, 0),
    sequence: name.sequence,
    id: name.id,
    count: parts.reduce((sum, each) => sum + (isList(each) ? each.count : 1), 0)
  }
}

/** Collects the segments of a new list as bytes, which take a third of the memory of objects. */
export class ListWriter {
  count = 0
  readonly #name: ListName
  readonly #parts: RemoteList[] = []
  readonly #json: Buffer[] = []

  constructor(name: ListName) {
    this.#name = name
  }

  add(segments: readonly RemoteSegment[]): void {
    if (segments.length === 0) return
    const rows = JSON.stringify(segments.map(segmentRow)).slice(1, -1)
    this.#json.push(Buffer.from((this.count === 0 ? beginningOf(this.#name) : ',') + rows))
    this.#parts.push(listOf(this.#name, segments))
    this.count += segments.length
  }

  async write(store: ObjectStore, folder: string): Promise<RemoteList> {
    const list = listOf(this.#name, this.#parts)
    await store.put(listKey(folder, list), documentOf(LIST, [...this.#json, Buffer.from(END)]))
    return list
  }
}
