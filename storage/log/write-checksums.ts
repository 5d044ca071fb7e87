// Writes the checksums of the files beside a log's segments (state/checksums.ts). They come from memory, so damage to a
// file does not get into them.
import { ignoreFailure } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import { PAGE_BYTES } from '../files/files.ts'
import { pathIn } from './segments/file-names.ts'
import { NO_ENTRIES } from './segments/index-file.ts'
import { CHECKSUMS_FILE, encodeChecksums, type LogChecksums, STILL_GROWING } from './state/checksums.ts'
import type { LogState } from './state/state.ts'

/** Returns whether the file was written. A failure is no error, because a start can do without the file. */
export function writeChecksums(log: LogState, upto = log.recoveryPoint): boolean {
  return !log.isOffline && overwriteSideFile(log, CHECKSUMS_FILE, encodeChecksums(checksumsOf(log, upto)))
}

/** Writes a file that has its own checksum and may be lost, without an fsync. Returns false after a failure. */
export function overwriteSideFile(log: LogState, name: string, bytes: Buffer): boolean {
  const { files, diskSpace } = log.options
  if (diskSpace.isLow && diskSpace.takeRoom?.(Math.max(PAGE_BYTES, bytes.length)) === false) return false
  try {
    const fd = files.open(pathIn(log.directory, name), 'create')
    try {
      // In this order, because ext4 flushes a file that was truncated to zero bytes when it is closed.
      files.writev(fd, [bytes], 0)
      files.ftruncate(fd, bytes.length)
    } finally {
      files.close(fd, true)
    }
    return true
  } catch (error) {
    ignoreFailure(error)
    return false
  }
}

function checksumsOf({ snapshots, epochs, segments }: LogState, recoveryPoint: Offset): LogChecksums {
  return {
    recoveryPoint,
    snapshotCrc: snapshots.crcAt(recoveryPoint),
    epochs: epochs.entries,
    segments: Array.from(segments, (segment, index) => {
      const isComplete = (segments.at(index + 1)?.baseOffset ?? Infinity) <= recoveryPoint
      return {
        baseOffset: segment.baseOffset,
        sizeInBytes: isComplete ? segment.sizeInBytes : STILL_GROWING,
        timeIndex: segment.timeIndex.checksum,
        abortedIndex: segment.abortedIndex?.checksum ?? NO_ENTRIES
      }
    })
  }
}
