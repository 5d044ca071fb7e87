// Names of the files in a partition's directory, as in Kafka (LogFileUtils.java): a 20-digit base offset and a suffix
// for the kind of file. A second suffix marks files that a crash may have left incomplete or obsolete.
import path from 'node:path'
import type { Offset } from '../../../protocol/types.ts'

export type FileKind = 'log' | 'index' | 'timeindex' | 'txnindex' | 'snapshot'
/** The second suffix of a file name. cleaned: compaction is still writing the file. swap: the file is complete, and
 *  will replace the original segments, even after a crash. deleted: the file is waiting to be deleted. */
export type FileStage = 'cleaned' | 'swap' | 'deleted'

export const SEGMENT_KINDS: readonly FileKind[] = ['log', 'index', 'timeindex', 'txnindex']
export const EPOCHS_FILE = 'leader-epoch-checkpoint'

export interface FileName {
  readonly baseOffset: Offset
  readonly kind: FileKind
  readonly stage: FileStage | null
}

/** Suffix of the copy of a segment while the copy is being written. Recovery deletes all files with this suffix. */
export const TEMPORARY_SUFFIX = '.tmp'

const PATTERN = /^(\d{20})\.(log|index|timeindex|txnindex|snapshot)(?:\.(cleaned|swap|deleted))?$/

export function fileName(baseOffset: Offset, kind: FileKind, stage: FileStage | null = null): string {
  return `${String(baseOffset).padStart(20, '0')}.${kind}${stage ? `.${stage}` : ''}`
}

export function filePath(
  directory: string,
  baseOffset: Offset,
  kind: FileKind,
  stage: FileStage | null = null
): string {
  return pathIn(directory, fileName(baseOffset, kind, stage))
}

/** Like `path.join`, for a normalized directory and a plain name. A start builds several paths for each log, and
 *  normalizing them again would take as long as opening the files. */
export function pathIn(directory: string, name: string): string {
  return directory.endsWith(path.sep) ? directory + name : directory + path.sep + name
}

/** Returns null if the name is not that of a segment file, or if its offset is too large. */
export function parseFileName(name: string): FileName | null {
  const match = PATTERN.exec(name)
  if (!match) return null
  const baseOffset = Number(match[1])
  if (!Number.isSafeInteger(baseOffset)) return null
  return { baseOffset, kind: match[2] as FileKind, stage: (match[3] as FileStage | undefined) ?? null }
}
