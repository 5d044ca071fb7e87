// The topic id of a partition's directory. The partition.metadata of a new log is not synced until the log's first
// checkpoint. Meanwhile an empty file has the id in its name, which the sync of the directory makes durable. That
// sync does not cover a new inode, so this mark is a hard link to a file that is durable already.
import { isFailure } from '../../../protocol/failure.ts'
import type { Uuid } from '../../../protocol/types.ts'
import { type Files, isOutOfSpace, syncFile } from '../../files/files.ts'
import { pathIn, TEMPORARY_SUFFIX } from '../../log/segments/file-names.ts'
import { formatPartitionMetadata, PARTITION_METADATA, parsePartitionMetadata } from './checkpoints.ts'

/** In hexadecimal, because a file system may ignore case. */
const MARK = /^moldau-topic-([0-9a-f]{32})$/

function markOf(topicId: Uuid): string {
  return `moldau-topic-${Buffer.from(topicId, 'base64url').toString('hex')}`
}

function contentOf(topicId: Uuid): Buffer {
  return Buffer.from(formatPartitionMetadata(topicId))
}

/** Returns null if the directory names no topic, which happens after a crash or with an older Kafka. */
export async function readTopicId(files: Files, directory: string): Promise<Uuid | null> {
  const file = pathIn(directory, PARTITION_METADATA)
  const bytes = await files.readFile(file)
  if (bytes === null || bytes.length === 0) return await readMark(files, directory)
  try {
    return parsePartitionMetadata(bytes.toString('utf8'), file)
  } catch (error) {
    const marked = isFailure(error) ? await readMark(files, directory) : null
    if (marked === null) throw error
    return marked
  }
}

async function readMark(files: Files, directory: string): Promise<Uuid | null> {
  if ((await files.stat(directory)) === null) return null
  const [hex] = (await files.readdir(directory)).flatMap(name => MARK.exec(name)?.[1] ?? [])
  return hex === undefined ? null : Buffer.from(hex, 'hex').toString('base64url')
}

export function writeTopicId(files: Files, directory: string, topicId: Uuid): Promise<void> {
  return files.writeFileAtomically(pathIn(directory, PARTITION_METADATA), contentOf(topicId))
}

/** Makes the id and all names in the directory durable, with one sync. `emptyFile` must be durable. */
export async function markTopicId(files: Files, directory: string, topicId: Uuid, emptyFile: string): Promise<void> {
  const mark = pathIn(directory, markOf(topicId))
  if (!files.link?.(emptyFile, mark)) await syncFile(files, mark)
  await writeAfterMark(files, directory, topicId)
}

/** `names` are the entries of the log's directory. */
export function hasMark(topicId: Uuid, names: readonly string[]): boolean {
  return names.includes(markOf(topicId))
}

/** The file gets its content only when the mark is durable, because a torn file without a mark counts as corrupt. */
async function writeAfterMark(files: Files, directory: string, topicId: Uuid): Promise<void> {
  const file = pathIn(directory, PARTITION_METADATA)
  // Closed during the sync, which needs a descriptor itself.
  files.close(files.open(file, 'create'), true)
  await files.syncDirectory(directory)
  const fd = files.open(file, 'write')
  try {
    files.ftruncate(fd, 0)
    files.writev(fd, [contentOf(topicId)], 0)
  } finally {
    files.close(fd, true)
  }
}

/** Writes the partition.metadata of a marked log again if a power loss has taken it. */
export async function restoreTopicId(files: Files, directory: string, topicId: Uuid): Promise<void> {
  const found = files.readFileSync(pathIn(directory, PARTITION_METADATA))
  try {
    if (!found?.equals(contentOf(topicId))) await writeAfterMark(files, directory, topicId)
  } catch (error) {
    // The mark is enough until the first checkpoint.
    if (!isOutOfSpace(error)) throw error
  }
}

/** Makes partition.metadata durable, and removes the mark. The log's directory may be renamed meanwhile. */
export async function syncTopicId(files: Files, log: { readonly directory: string }, topicId: Uuid): Promise<void> {
  if (files.sizeOf(pathIn(log.directory, markOf(topicId))) === null) return
  const isMissing = files.sizeOf(pathIn(log.directory, PARTITION_METADATA)) === null
  const fd = files.open(pathIn(log.directory, PARTITION_METADATA), 'create')
  try {
    // After a failed write to the disk, the page would count as clean (rule 5 in storage/README.md).
    files.writev(fd, [contentOf(topicId)], 0)
    await files.fdatasync(fd)
  } finally {
    files.close(fd, true)
  }
  if (isMissing) await files.syncDirectory(log.directory)
  const mark = pathIn(log.directory, markOf(topicId))
  // A concurrent call may have removed it.
  if (files.sizeOf(mark) === null) return
  // The rename is synchronous. By the time the thread pool deletes the file, its path may belong to a new log.
  files.rename(mark, mark + TEMPORARY_SUFFIX)
  await files.unlink(mark + TEMPORARY_SUFFIX)
}
