// Reads from a log: from the tail cache if the batch is cached, otherwise from the files. If the log was truncated
// during a disk read, the read is repeated.
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { Offset, TimestampMs } from '../../../protocol/types.ts'
import type { Segment } from '../segments/segment.ts'
import { damageOf } from '../state/damage.ts'
import type { DiskRead } from '../state/read-places.ts'
import type { ReadOptions, ReadResult } from '../state/read-result.ts'
import type { LogState } from '../state/state.ts'
import { readFromDisk, readFromPageCache } from './segment-read.ts'
import { findByTimestamp, findNewest, type TimestampOffset } from './times.ts'

/** Threshold for adding further disk reads to a response: the first read must have returned at least this many bytes,
 *  and the response must have room for at least this many more. With less room, the next batch would usually not
 *  fit. */
const LARGE_PIECE_BYTES = 4 * 1024 * 1024

export function read(log: LogState, from: Offset, o: ReadOptions): ReadResult | Promise<ReadResult> {
  checkReadable(log, from)
  if (from >= Math.min(o.upto, log.logEndOffset)) return { records: [], sizeInBytes: 0, endOffset: from }
  return log.tail.read(from, o) ?? readFromPageCache(log, from, o) ?? readFiles(log, from, o)
}

/** Whether `from` is in an older segment than `upto`. */
export function isSegmentBehind({ segments }: LogState, from: Offset, upto: Offset): boolean {
  return from < upto && segments.floorIndex(from) < segments.floorIndex(upto)
}

/** Number of bytes between two offsets of the same segment. Counting stops at `enough`. The number is exact if earlier
 *  reads have ended at these offsets. Otherwise the error is at most the size of a batch plus the distance between two
 *  index entries. */
export function bytesBetween(log: LogState, from: Offset, upto: Offset, enough: number): number {
  const { segments, tail, logEndOffset, places } = log
  if (from >= upto) return 0
  const segment = segments.at(Math.max(0, segments.floorIndex(from))) as Segment
  const cached = tail.sizeBetween(from, upto, enough)
  if (cached !== null) return cached
  const known = places.get(from)
  const isKnown = known?.segment === segment
  const start = isKnown ? known.position : segment.offsetIndex.positionBefore(from)
  const end = upto >= logEndOffset ? segment.sizeInBytes : segment.offsetIndex.positionBefore(upto)
  return Math.max(0, end - start)
}

/** Finds the first record below `upto` whose timestamp is at least `timestamp`. */
export async function offsetForTimestamp(
  log: LogState,
  timestamp: TimestampMs,
  upto: Offset
): Promise<TimestampOffset | null> {
  const find = () => findByTimestamp(log, timestamp, log.localStartOffset)
  return below(upto, await undisturbed(log, find, log.localStartOffset))
}

/** Finds the first record with the largest timestamp (ListOffsets -3). */
export async function maxTimestampOffset(log: LogState, upto: Offset): Promise<TimestampOffset | null> {
  const find = () => findNewest(log, log.localStartOffset)
  return below(upto, await undisturbed(log, find, log.localStartOffset))
}

function below(upto: Offset, found: TimestampOffset | null): TimestampOffset | null {
  return found && found.offset < upto ? found : null
}

function checkReadable({ writer, localStartOffset, logEndOffset }: LogState, from: Offset): void {
  if (writer.failure) throw new MoldauError('ERR_LOG_OFFLINE', 'the log is offline', { cause: writer.failure })
  if (from >= localStartOffset && from <= logEndOffset) return
  throw new MoldauError('ERR_OUT_OF_RANGE', `offset ${from} is not in [${localStartOffset}, ${logEndOffset}]`)
}

async function readFiles(log: LogState, from: Offset, o: ReadOptions): Promise<ReadResult> {
  const first = await readPiece(log, from, o)
  return first.sizeInBytes < LARGE_PIECE_BYTES ? first : await readOn(log, first, o)
}

async function readPiece(log: LogState, from: Offset, o: ReadOptions): Promise<ReadResult> {
  const look = () => readFromDisk(log, from, o, log.places.get(from))
  const { result } = await undisturbed(log, look, from, (found: DiskRead) => log.places.note(from, found))
  return result
}

/** Adds the results of further disk reads to a large response. If one of these reads fails, the response contains the
 *  records that were read before, and the next request reports the error. */
async function readOn(log: LogState, first: ReadResult, o: ReadOptions): Promise<ReadResult> {
  const records = [...first.records]
  let { sizeInBytes, endOffset } = first
  try {
    while (endOffset < o.upto && o.maxBytes - sizeInBytes >= LARGE_PIECE_BYTES) {
      const maxBytes = o.maxBytes - sizeInBytes
      const more = await readPiece(log, endOffset, { ...o, maxBytes, minOneMessage: false })
      if (more.sizeInBytes === 0) break
      for (const each of more.records) records.push(each)
      sizeInBytes += more.sizeInBytes
      endOffset = more.endOffset
    }
  } catch (error) {
    if (!isFailure(error)) throw error
  }
  return { records, sizeInBytes, endOffset }
}

/** Runs the read `look`, and repeats it if the log was truncated in the meantime. Passes the final result to `onFound`
 *  and returns it. */
async function undisturbed<T>(
  log: LogState,
  look: () => Promise<T>,
  from: Offset,
  onFound?: (found: T) => void
): Promise<T> {
  const { places, writer } = log
  for (;;) {
    // `look` reads the segment files, so all queued batches must be written to those files first.
    if (log.isUnmade) await writer.made()
    writer.write()
    checkReadable(log, from)
    const { generation } = places
    try {
      const result = await look()
      if (generation !== places.generation) continue
      onFound?.(result)
      return result
    } catch (error) {
      if (!isFailure(error)) throw error
      if (generation !== places.generation) continue
      // The log stays online, because other parts of the log may be readable.
      const isUnreadable = isFailure(error, 'ERR_STORAGE') || isFailure(error, 'ERR_LOG_CORRUPT')
      if (isUnreadable && damageOf(error) === null) log.options.onReadFailure?.(error)
      throw error
    }
  }
}
