// The keys of a partition's objects. The key of a segment's index says all that a remote log says about the segment, so
// a listing is enough to find the segments again without the metadata of their cluster.
import type { RemoteList, RemoteSegment } from '../../protocol/cluster/remote-log.ts'
import type { Uuid } from '../../protocol/types.ts'

export const TOPICS_FOLDER = 'topics/'
/** The documents of broker/features/backup. */
export const BACKUP_FOLDER = 'backup/'
export const SNAPSHOTS_FOLDER = 'cuts/'

/** What is known about a segment before its upload. */
export type SegmentName = Pick<RemoteSegment, 'baseOffset' | 'endOffset' | 'sequence' | 'uploaderEpoch' | 'id'>

export type ObjectName = { readonly sequence: number; readonly id: string } & (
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

function stemOf({ baseOffset, endOffset, sequence, uploaderEpoch, id }: SegmentName): string {
  const offsets = [baseOffset, endOffset].map(each => String(each).padStart(OFFSET_DIGITS, '0'))
  return [...offsets, sequence, uploaderEpoch, id].join('-')
}

export function dataKey(folder: string, segment: SegmentName, object: number): string {
  return `${folder}${stemOf(segment)}.${object}.log`
}

export function indexKey(folder: string, segment: RemoteSegment): string {
  return `${folder}${stemOf(segment)}.${segment.objects}-${segment.sizeInBytes}-${BigInt(segment.maxTimestamp)}.index`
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
  if (list) return { kind: 'list', sequence: Number(list[1]), id: list[2]! }
  const found = STEM.exec(name)
  if (!found) return null
  const at = (group: number): number => Number(found[group])
  const attempt = { sequence: at(3), id: found[5]! }
  if (found[6] === undefined) return { kind: 'data', ...attempt }
  const range = { baseOffset: at(1), endOffset: at(2), maxTimestamp: at(8), sizeInBytes: at(7) }
  return { kind: 'index', ...attempt, segment: { ...range, ...attempt, objects: at(6), uploaderEpoch: at(4) } }
}
