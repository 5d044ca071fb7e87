// What a graceful shutdown records about a log whose records it has synced, but not the files beside them. The recovery
// point of such a log stays behind, so any program can rebuild these files as after a crash. A start that finds them
// as they were written skips that work.
import { crc32 } from 'node:zlib'
import type { Offset } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import { pathIn } from '../segments/file-names.ts'

/** The unsynced end of a file, which begins at the position `from`. */
export type FileTail = readonly [name: string, from: number, sizeInBytes: number, crc: number]

export interface ClosedLog {
  readonly endOffset: Offset
  /** The bytes that were appended since the last checkpoint. */
  readonly appendedBytes: number
  readonly tails: readonly FileTail[]
}

/** The size is -1 if the file is missing. */
export function readTail(files: Files, directory: string, name: string, from: number): FileTail {
  const file = pathIn(directory, name)
  const sizeInBytes = files.sizeOf(file) ?? -1
  if (sizeInBytes <= from) return [name, from, sizeInBytes, 0]
  const bytes = Buffer.allocUnsafe(sizeInBytes - from)
  const fd = files.open(file, 'read')
  try {
    return [name, from, sizeInBytes, crc32(bytes.subarray(0, files.readSync(fd, bytes, from)))]
  } finally {
    files.close(fd, true)
  }
}

export function isAsClosed(files: Files, directory: string, { tails }: ClosedLog): boolean {
  return tails.every(([name, from, sizeInBytes, crc]) => {
    const [, , foundBytes, foundCrc] = readTail(files, directory, name, from)
    return foundBytes === sizeInBytes && foundCrc === crc
  })
}
