// Reads and writes the lists that name the older segments of a remote log.
import assert from 'node:assert/strict'
import {
  isList,
  type RemoteList,
  type RemoteLog,
  type RemoteSegment,
  rangesOf,
  type SegmentRow,
  segmentIn,
  segmentRow
} from '../../protocol/cluster/remote-log.ts'
import { boundsOfAll } from '../../protocol/records/time-bounds.ts'
import type { ObjectStore } from '../store/store.ts'
import { damaged, encodeDocument, readDocument } from './documents.ts'
import { listKey } from './keys.ts'

const LIST = 'list'

interface ListDocument {
  readonly id: string
  readonly segments: readonly SegmentRow[]
}

/** Returns the segments that have not expired, oldest first. Throws ERR_REMOTE_STORE or ERR_REMOTE_CORRUPT. */
export async function readList(store: ObjectStore, folder: string, list: RemoteList): Promise<RemoteSegment[]> {
  const key = listKey(folder, list)
  const { id, segments } = await readDocument<ListDocument>(store, key, LIST)
  if (id !== list.id) throw damaged(store, key, 'is another list')
  return segments.slice(-list.count).map(segmentIn)
}

/** All segments of a remote log, oldest first, a list at a time. */
export async function* segmentsOf(
  store: ObjectStore,
  folder: string,
  log: RemoteLog
): AsyncGenerator<readonly RemoteSegment[]> {
  for (const range of rangesOf(log)) yield isList(range) ? await readList(store, folder, range) : [range]
}

/** Describes a list of these segments, which must follow each other. */
export function listOf(name: Pick<RemoteList, 'sequence' | 'id'>, segments: readonly RemoteSegment[]): RemoteList {
  assert(segments.length > 0)
  assert(segments.every((each, index) => index === 0 || each.baseOffset === segments[index - 1]!.endOffset))
  return {
    baseOffset: segments[0]!.baseOffset,
    endOffset: segments.at(-1)!.endOffset,
    maxTimestamp: segments.reduce((max, each) => Math.max(max, each.maxTimestamp), 0),
    ...boundsOfAll(segments),
    sizeInBytes: segments.reduce((sum, each) => sum + each.sizeInBytes, 0),
    sequence: name.sequence,
    id: name.id,
    count: segments.length
  }
}

export async function writeList(
  store: ObjectStore,
  folder: string,
  name: Pick<RemoteList, 'sequence' | 'id'>,
  segments: readonly RemoteSegment[]
): Promise<RemoteList> {
  const document: ListDocument = { id: name.id, segments: segments.map(segmentRow) }
  const list = listOf(name, segments)
  await store.put(listKey(folder, list), encodeDocument(LIST, document))
  return list
}
