// Keeps the valid batches that recovery removes from a log. They stay in the log's directory, in files with a suffix
// that neither moldau nor Kafka reads, until the operator or the deletion of the partition removes them.
import path from 'node:path'
import { BATCH_HEADER_BYTES, baseOffset, sizeInBytes } from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import type { OpenFiles } from '../../files/open-files.ts'
import { TEMPORARY_SUFFIX } from '../segments/file-names.ts'
import type { Segment } from '../segments/segment.ts'
import { copyBytes, deleteSegmentFiles } from '../segments/segment-files.ts'
import { isValidBatch } from './walk.ts'

export const QUARANTINE_SUFFIX = '.set-aside'

const SLICE_BYTES = 1024 * 1024
/** The position and the value of the format version in a batch. */
const MAGIC_AT = 16
const MAGIC = 2
/** The index of a segment has 31 bits for an offset. */
const OFFSETS_IN_SEGMENT = 2 ** 31

interface Place {
  readonly files: Files
  readonly openFiles: OpenFiles
  readonly directory: string
}

/** A path beside `file` that is not in use. */
export function quarantinePath(files: Files, file: string): string {
  for (let number = 1; ; number++) {
    const quarantineFile = `${file}.${number}${QUARANTINE_SUFFIX}`
    if (files.sizeOf(quarantineFile) === null) return quarantineFile
  }
}

/** Takes a whole segment out of the log. Returns the new path of its file, or null if the file had no valid batch and
 *  was deleted. The caller syncs the directory. */
export async function quarantineSegment(o: Place, segment: Segment): Promise<string | null> {
  const quarantineFile = (await hasValidBatch(o, segment, 0)) ? quarantinePath(o.files, segment.file.path) : null
  o.openFiles.close(segment.file)
  if (quarantineFile !== null) o.files.rename(segment.file.path, quarantineFile)
  await deleteSegmentFiles(o, segment)
  return quarantineFile
}

/** Durably copies what follows the last batch of the segment, if there is a valid batch among it. Returns the path of
 *  the copy, or null. */
export async function quarantineTail(o: Place, segment: Segment): Promise<string | null> {
  const { files, openFiles } = o
  if (!(await hasValidBatch(o, segment, segment.sizeInBytes))) return null
  const quarantineFile = quarantinePath(files, segment.file.path)
  const range = { from: segment.sizeInBytes, upto: files.sizeOf(segment.file.path) as number }
  const fd = openFiles.pin(segment.file)
  try {
    await copyBytes(files, fd, range, quarantineFile + TEMPORARY_SUFFIX)
  } finally {
    openFiles.unpin(segment.file)
  }
  files.rename(quarantineFile + TEMPORARY_SUFFIX, quarantineFile)
  await files.syncDirectory(path.dirname(quarantineFile))
  return quarantineFile
}

/** Whether a valid batch begins anywhere at or after `from`. The length of a damaged batch cannot be trusted, so every
 *  byte that could be a format version is tried. */
async function hasValidBatch({ files, openFiles }: Place, segment: Segment, from: number): Promise<boolean> {
  const fileBytes = files.sizeOf(segment.file.path) ?? 0
  const fd = openFiles.pin(segment.file)
  const read = async (position: number, size: number): Promise<Buffer> => {
    const buffer = Buffer.allocUnsafeSlow(Math.min(size, fileBytes - position))
    return buffer.subarray(0, await files.read(fd, buffer, position))
  }
  try {
    for (let position = from; position + BATCH_HEADER_BYTES <= fileBytes; position += SLICE_BYTES) {
      const slice = await read(position, SLICE_BYTES + BATCH_HEADER_BYTES)
      for (const at of possibleBatches(slice, segment.baseOffset)) {
        const size = sizeInBytes(slice, at)
        if (size < BATCH_HEADER_BYTES || position + at + size > fileBytes) continue
        if (isValidBatch(await read(position + at, size), 0)) return true
      }
    }
    return false
  } finally {
    openFiles.unpin(segment.file)
  }
}

/** The positions with the format version of a batch, and with an offset that the segment could hold. */
export function* possibleBatches(slice: Buffer, segmentBase: Offset): Generator<number, void, undefined> {
  for (let magic = slice.indexOf(MAGIC, MAGIC_AT); magic >= 0; magic = slice.indexOf(MAGIC, magic + 1)) {
    const at = magic - MAGIC_AT
    if (at + BATCH_HEADER_BYTES > slice.length) return
    const offset = baseOffset(slice, at)
    if (offset >= 0 && offset < segmentBase + OFFSETS_IN_SEGMENT) yield at
  }
}
