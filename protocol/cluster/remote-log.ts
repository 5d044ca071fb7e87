// The part of a partition's log that is in the object store. Its segments follow each other without gap or overlap. The
// newest are named here, and the others in lists, which are objects themselves. So the text that the metadata log holds
// for a partition stays small.

import type { TimeBounds } from '../records/time-bounds.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../types.ts'

export interface RemoteRange {
  readonly baseOffset: Offset
  /** Exclusive. */
  readonly endOffset: Offset
  /** The time of the upload if no record has a timestamp. */
  readonly maxTimestamp: TimestampMs
  /** Of the data records. Releases up to 0.5.0 do not write this, and drop it from the rows that they rewrite. */
  readonly timeBounds?: TimeBounds
  /** Of the record batches. */
  readonly sizeInBytes: number
  /** The sequence of the remote log that first named these objects. */
  readonly sequence: number
  /** Random, and new for each attempt to upload. */
  readonly id: string
}

/** Whole batches that were uploaded together. They come from one local segment, but may be only a part of it. */
export interface RemoteSegment extends RemoteRange {
  /** The number of its data objects. */
  readonly objects: number
  /** The epoch of the leader that uploaded it. */
  readonly uploaderEpoch: LeaderEpoch
}

/** A list of segments. When its first segments expire, the object stays as it is, and only these fields change. */
export interface RemoteList extends RemoteRange {
  readonly count: number
}

export interface RemoteLog {
  /** Grows with each change. */
  readonly sequence: number
  /** No record below this offset may be read, on any replica. It can lie inside the first segment. */
  readonly startOffset: Offset
  /** Exclusive. Equal to `startOffset` if there is no segment. */
  readonly endOffset: Offset
  /** The leader epoch of the record before `endOffset`; -1 if there is no segment. */
  readonly lastEpoch: LeaderEpoch
  /** The time of the newest upload; -1 if there was none. */
  readonly uploadedMs: TimestampMs
  /** Oldest first. */
  readonly lists: readonly RemoteList[]
  /** Those after the lists, oldest first. */
  readonly segments: readonly RemoteSegment[]
  /** No record below `endOffset` had a larger timestamp. Read it with `newestExpired`. */
  readonly expired?: Pick<RemoteRange, 'endOffset' | 'maxTimestamp'>
}

export const NO_REMOTE_LOG: RemoteLog = {
  sequence: 0,
  startOffset: 0,
  endOffset: 0,
  lastEpoch: -1,
  uploadedMs: -1,
  lists: [],
  segments: []
}

/** The lists and then the segments that are in no list, in the order of their offsets. */
export function rangesOf(log: RemoteLog): readonly (RemoteList | RemoteSegment)[] {
  return [...log.lists, ...log.segments]
}

/** A timestamp that no record before the first segment has exceeded. Undefined if that is unknown: releases up to 0.5.0
 *  remove segments without updating the field. */
export function newestExpired(log: RemoteLog): TimestampMs | undefined {
  const baseOffset = rangesOf(log)[0]?.baseOffset ?? log.startOffset
  if (baseOffset === 0) return Number.MIN_SAFE_INTEGER
  return log.expired?.endOffset === baseOffset ? log.expired.maxTimestamp : undefined
}

export function hasSegments({ lists, segments }: RemoteLog): boolean {
  return lists.length + segments.length > 0
}

export function isList(range: RemoteList | RemoteSegment): range is RemoteList {
  return 'count' in range
}

export function remoteBytesOf(log: RemoteLog): number {
  return rangesOf(log).reduce((sum, each) => sum + each.sizeInBytes, 0)
}

export function remoteSegmentCount(log: RemoteLog): number {
  return log.lists.reduce((sum, each) => sum + each.count, log.segments.length)
}

/** Segments and lists are stored as arrays, which take a third of the space of objects. */
type RangeRow = [Offset, Offset, TimestampMs, sizeInBytes: number, sequence: number, id: string]
export type SegmentRow = [...RangeRow, objects: number, uploaderEpoch: LeaderEpoch, timeBounds?: TimeBounds]
type ListRow = [...RangeRow, count: number, timeBounds?: TimeBounds]

function rangeRow(of: RemoteRange): RangeRow {
  return [of.baseOffset, of.endOffset, of.maxTimestamp, of.sizeInBytes, of.sequence, of.id]
}

function listIn([baseOffset, endOffset, maxTimestamp, sizeInBytes, sequence, id, count, bounds]: ListRow): RemoteList {
  return {
    baseOffset,
    endOffset,
    maxTimestamp,
    sizeInBytes,
    sequence,
    id,
    count,
    ...(bounds && { timeBounds: bounds })
  }
}

function boundsColumn({ timeBounds }: RemoteRange): [] | [TimeBounds] {
  return timeBounds ? [timeBounds] : []
}

export function segmentRow(segment: RemoteSegment): SegmentRow {
  return [...rangeRow(segment), segment.objects, segment.uploaderEpoch, ...boundsColumn(segment)]
}

/** Without a spread, which would take most of the time of reading a list. */
export function segmentIn(row: SegmentRow): RemoteSegment {
  const [baseOffset, endOffset, maxTimestamp, sizeInBytes, sequence, id, objects, uploaderEpoch, timeBounds] = row
  if (!timeBounds) return { baseOffset, endOffset, maxTimestamp, sizeInBytes, sequence, id, objects, uploaderEpoch }
  return { baseOffset, endOffset, maxTimestamp, sizeInBytes, sequence, id, objects, uploaderEpoch, timeBounds }
}

export function formatRemoteLog(log: RemoteLog): string {
  const lists = log.lists.map((each): ListRow => [...rangeRow(each), each.count, ...boundsColumn(each)])
  return JSON.stringify({ ...log, lists, segments: log.segments.map(segmentRow) })
}

export function parseRemoteLog(text: string): RemoteLog {
  const stored: Omit<RemoteLog, 'lists' | 'segments'> & { lists: ListRow[]; segments: SegmentRow[] } = JSON.parse(text)
  return { ...stored, lists: stored.lists.map(listIn), segments: stored.segments.map(segmentIn) }
}
