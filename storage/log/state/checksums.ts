// The file moldau-checksums in a partition's directory. Kafka's time index, index of aborted transactions and epochs file
// have no checksum, and nothing shows that one of them, or a producer snapshot, is outdated. This file says what they
// contained at the recovery point.
//
// A file that contradicts it is rebuilt from the batches. So it needs no fsync, and costs only time if it is outdated, as
// after a run of Kafka or an older release. Appends leave all that it says true. It supplies a value in one case: the
// epochs of a log that was closed without a checkpoint, when a synced checksum has proved it current (closed-log.ts).
import { crc32 } from 'node:zlib'
import type { Offset } from '../../../protocol/types.ts'
import type { EpochEntry, LeaderEpochs } from '../segments/epochs.ts'
import type { IndexChecksum } from '../segments/index-file.ts'

export const CHECKSUMS_FILE = 'moldau-checksums'
/** The size of a segment that reaches beyond the recovery point. */
export const STILL_GROWING = -1

const VERSION = 0
const CRC_BYTES = 4
const NUMBER_BYTES = 8

export interface SegmentChecksums {
  readonly baseOffset: Offset
  /** Tells the segment from one that compaction has put in its place. */
  readonly sizeInBytes: number
  readonly timeIndex: IndexChecksum
  readonly abortedIndex: IndexChecksum
}

export interface LogChecksums {
  readonly recoveryPoint: Offset
  /** Of the producer snapshot at the recovery point; -1 if it is unknown. */
  readonly snapshotCrc: number
  readonly epochs: readonly EpochEntry[]
  readonly segments: readonly SegmentChecksums[]
}

/** The file has a CRC-32 and a list of float64, both big-endian. */
export function encodeChecksums({ recoveryPoint, snapshotCrc, epochs, segments }: LogChecksums): Buffer {
  const numbers = [VERSION, recoveryPoint, snapshotCrc, epochs.length]
  for (const { epoch, startOffset } of epochs) numbers.push(epoch, startOffset)
  for (const { baseOffset, sizeInBytes, timeIndex, abortedIndex } of segments)
    numbers.push(baseOffset, sizeInBytes, timeIndex.count, timeIndex.crc, abortedIndex.count, abortedIndex.crc)
  const bytes = Buffer.allocUnsafe(CRC_BYTES + numbers.length * NUMBER_BYTES)
  let position = CRC_BYTES
  for (const number of numbers) position = bytes.writeDoubleBE(number, position)
  bytes.writeUInt32BE(crc32(bytes.subarray(CRC_BYTES)))
  return bytes
}

/** Returns null if the file is missing, incomplete, damaged or of a later version. */
export function decodeChecksums(bytes: Buffer | null): LogChecksums | null {
  if (bytes === null || bytes.length < CRC_BYTES + NUMBER_BYTES) return null
  if (bytes.readUInt32BE(0) !== crc32(bytes.subarray(CRC_BYTES))) return null
  let position = CRC_BYTES
  const next = (): number => {
    position += NUMBER_BYTES
    return bytes.readDoubleBE(position - NUMBER_BYTES)
  }
  if (next() !== VERSION) return null
  const recoveryPoint = next()
  const snapshotCrc = next()
  const epochs: EpochEntry[] = []
  for (let left = next(); left > 0; left--) epochs.push({ epoch: next(), startOffset: next() })
  const segments: SegmentChecksums[] = []
  while (position < bytes.length) {
    segments.push({
      baseOffset: next(),
      sizeInBytes: next(),
      timeIndex: { count: next(), crc: next() },
      abortedIndex: { count: next(), crc: next() }
    })
  }
  return { recoveryPoint, snapshotCrc, epochs, segments }
}

/** Whether `found` gives an offset below `upto` another epoch than `recorded` does. It need not know the offsets below
 *  `localStart`, whose records are deleted or in the object store. */
export function contradictsEpochs(
  recorded: readonly EpochEntry[],
  found: LeaderEpochs,
  { localStart, upto }: { readonly localStart: Offset; readonly upto: Offset }
): boolean {
  const foundStart = found.entries[0]?.startOffset ?? localStart
  const from = Math.max(recorded[0]?.startOffset ?? upto, Math.min(localStart, foundStart))
  if (from >= upto) return false
  const expected = epochsBetween(recorded, from, upto)
  const actual = epochsBetween(found.entries, from, upto)
  const differs = ({ epoch, startOffset }: EpochEntry, index: number): boolean =>
    epoch !== actual[index]!.epoch || Math.max(from, startOffset) !== Math.max(from, actual[index]!.startOffset)
  return expected.length !== actual.length || expected.some(differs)
}

function epochsBetween(entries: readonly EpochEntry[], from: Offset, upto: Offset): EpochEntry[] {
  return entries.filter((entry, index) => entry.startOffset < upto && (entries[index + 1]?.startOffset ?? upto) > from)
}
