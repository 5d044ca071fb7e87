// Operations on the files of a whole segment: sync, copy after a failed sync, rename for deletion, delete.

import type { Files } from '../../files/files.ts'
import type { OpenFiles } from '../../files/open-files.ts'
import { filePath, SEGMENT_KINDS, TEMPORARY_SUFFIX } from './file-names.ts'
import type { Segment } from './segment.ts'

interface SegmentFiles {
  readonly files: Files
  readonly openFiles: OpenFiles
  readonly directory: string
}

const COPY_BYTES = 1024 * 1024

/** Syncs only the log file, not the indexes or the directory. */
export async function syncSegment(o: SegmentFiles, segment: Segment): Promise<void> {
  const fd = await o.openFiles.pinSoon(segment.file)
  try {
    await o.files.fdatasync(fd)
  } finally {
    o.openFiles.unpin(segment.file)
  }
}

/** Replaces the log file by a synced copy. This is necessary after a failed sync: the kernel may treat lost pages as
 *  already written, and no later sync of the old file would write them. */
export async function rewriteSegment(o: SegmentFiles, segment: Segment): Promise<void> {
  const source = o.openFiles.pin(segment.file)
  try {
    await replaceByCopy(o.files, segment.file.path, source, segment.sizeInBytes)
  } finally {
    o.openFiles.unpin(segment.file)
  }
  o.openFiles.close(segment.file)
}

/** Replaces `file`, which is open as `source`, by a synced copy of its first bytes. The caller syncs the directory. */
export async function replaceByCopy(files: Files, file: string, source: number, sizeInBytes: number): Promise<void> {
  const temporary = file + TEMPORARY_SUFFIX
  await copyBytes(files, source, { from: 0, upto: sizeInBytes }, temporary)
  files.rename(temporary, file)
}

/** Writes a range of the file `source` to the file `copy`, and syncs the copy. An incomplete copy is deleted, because
 *  it may have taken the last free space. */
export async function copyBytes(
  files: Files,
  source: number,
  { from, upto }: { readonly from: number; readonly upto: number },
  copy: string
): Promise<void> {
  const target = files.open(copy, 'create')
  try {
    files.ftruncate(target, 0)
    for (let position = from; position < upto; position += COPY_BYTES) {
      const buffer = Buffer.allocUnsafeSlow(Math.min(COPY_BYTES, upto - position))
      const read = await files.read(source, buffer, position)
      files.writev(target, [buffer.subarray(0, read)], position - from)
    }
    await files.fdatasync(target)
  } catch (error) {
    files.close(target, true)
    await files.unlink(copy).catch(() => {})
    throw error
  }
  files.close(target, true)
}

/** Deletes the files immediately, without the delay for readers. Used by recovery and truncation. The log file is
 *  durably gone before any other (rule 18 in storage/README.md). */
export async function deleteSegmentFiles(o: SegmentFiles, segment: Segment): Promise<void> {
  o.openFiles.close(segment.file)
  for (const kind of SEGMENT_KINDS) {
    await o.files.unlink(filePath(o.directory, segment.baseOffset, kind))
    if (kind === 'log') await o.files.syncDirectory(o.directory)
  }
}

/** Renames the existing files to `.deleted`, in the same order. Stops if `isGone`, because the directory may then belong
 *  to another log. Files that this process does not delete are deleted at the next start. */
export async function markDeleted(o: SegmentFiles, segments: readonly Segment[], isGone: () => boolean): Promise<void> {
  for (const segment of segments) o.openFiles.close(segment.file)
  for (const { baseOffset, file } of segments) {
    // A read may have opened it again.
    o.openFiles.close(file)
    for (const kind of SEGMENT_KINDS) {
      if (isGone()) return
      const from = filePath(o.directory, baseOffset, kind)
      if (o.files.sizeOf(from) !== null) o.files.rename(from, filePath(o.directory, baseOffset, kind, 'deleted'))
      if (kind === 'log') await o.files.syncDirectory(o.directory)
    }
  }
}

export async function deleteMarkedFiles(o: SegmentFiles, segment: Segment): Promise<void> {
  for (const kind of SEGMENT_KINDS) await o.files.unlink(filePath(o.directory, segment.baseOffset, kind, 'deleted'))
}
