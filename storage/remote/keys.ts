// The keys of a partition's objects. The key of a segment's index says all that a remote log says about the segment, so
// a listing is enough to find the segments again without the metadata of their cluster.
import type { RemoteList, RemoteSegment } from '../../protocol/cluster/remote-log.ts'
import type { Offset, Uuid } from '../../protocol/types.ts'

export const TOPICS_FOLDER = 'topics/'
/** The documents of broker/features/backup. */
export const BACKUP_FOLDER = 'backup/'
export const SNAPSHOTS_FOLDER = 'cuts/'

/** What is known about a segment before its upload. */
export type SegmentName = Pick<RemoteSegment, 'baseOffset' | 'endOffset' | 'sequence' | 'uploaderEpoch' | 'id'>

/** The base offset of a list is Infinity, because the names of lists follow those of all segments. */
export type ObjectName = { readonly baseOffset: Offset; readonly sequence: number; readonly id: string } & (
  | { readonly kind: 'data' | 'list' }
  | { readonly kind: 'index'; readonly segment: RemoteSegment }
)

const OFFSET_DIGITS = 20
const STEM = /^(\d{20})-(\d{20})-(\d+)-(\d+)-([0-9a-f]{16})\.(?:\d+\.log|(\d+)-(\d+)-(\d+)\.index)$/
const LIST = /^(\d+)-([0-9a-f]{16})\.list$/

export function partitionFolder({
  topicId,
  partition
}: {
  readonly topicId: Uuid
  readonly partition: number
}): string {
  return `${TOPICS_FOLDER}${topicId}/${partition}/`
}

export function newObjectId(random: { uuid(): Uuid }): string {
  return Buffer.from(random.uuid(), 'base64url').toString('hex', 8)
}

/** How the names of a segment's objects begin. They sort by their base offset. */
export function paddedOffset(offset: Offset): string {
  return String(offset).padStart(OFFSET_DIGITS, '0')
}

function stemOf({ baseOffset, endOffset, sequence, uploaderEpoch, id }: SegmentName): string {
  return `${paddedOffset(baseOffset)}-${paddedOffset(endOffset)}-${sequence}-${uploaderEpoch}-${id}`
}

export function dataKey(folder: string, segment: SegmentName, object: number): string {
  return `${folder}${stemOf(segment)}.${object}.log`
}

export function indexKey(folder: string, segment: RemoteSegment): string {
  return `${folder}${stemOf(segment)}.${segment.objects}-${segment.sizeInBytes}-${BigInt(segment.maxTimestamp)}.index`
}

export function isIndexKey(key: string): boolean {
  return key.endsWith('.index')
}

export function dataKeys(folder: string, segment: RemoteSegment): string[] {
  return Array.from({ length: segment.objects }, (_, object) => dataKey(folder, segment, object))
}

export function listKey(folder: string, { sequence, id }: Pick<RemoteList, 'sequence' | 'id'>): string {
  return `${folder}${sequence}-${id}.list`
}

/** Null for a name that moldau does not write. */
export function parseObjectName(name: string): ObjectName | null {
  const list = LIST.exec(name)
  if (list) return { kind: 'list', baseOffset: Infinity, sequence: Number(list[1]), id: list[2]! }
  const found = STEM.exec(name)
  if (!found) return null
  const baseOffset = Number(found[1])
  const sequence = Number(found[3])
  const id = found[5]!
  if (found[6] === undefined) return { kind: 'data', baseOffset, sequence, id }
  const segment = {
    baseOffset,
    endOffset: Number(found[2]),
    maxTimestamp: Number(found[8]),
    sizeInBytes: Number(found[7]),
    sequence,
    id,
    objects: Number(found[6]),
    uploaderEpoch: Number(found[4])
  }
  return { kind: 'index', baseOffset, sequence, id, segment }
}
