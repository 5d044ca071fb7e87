// Collects the batches of a range of offsets from another place that has them, and decides whether they can stand in for
// a damaged range. The other place may not check what it reads, and may have another history.
import { ignoreFailure, isFailure } from '../../protocol/failure.ts'
import { baseOffset, lastOffset, partitionLeaderEpoch, recordCount, sizeInBytes } from '../../protocol/records/batch.ts'
import type { Offset } from '../../protocol/types.ts'
import { type DamagedRange, damageOf, type Log } from '../log/log.ts'
import { BatchCheck } from '../log/segments/batch-check.ts'
import { positionsIn, wholeBytes } from '../log/segments/scan.ts'

export const READ_BYTES = 1024 * 1024

export type Piece =
  /** Empty if the source has no batch from that offset up to `readableEnd`. The last batch may be cut off. */
  | { readonly kind: 'batches'; readonly bytes: Buffer; readonly startOffset?: Offset; readonly readableEnd: Offset }
  /** `endOffset` is the first offset that the source can read again. */
  | { readonly kind: 'damaged'; readonly endOffset: Offset }
  /** The source has answered that it does not have the offset. */
  | { readonly kind: 'absent' }
  /** The source may have the offset later. */
  | { readonly kind: 'unavailable' }

export interface Source {
  /** For log lines. */
  readonly name: string
  /** Returns committed batches, beginning with the one that contains `from`. Never rejects with a failure. */
  read(from: Offset): Promise<Piece>
}

/** The batches that a source has from the first offset of a range up to `endOffset`. */
export interface Copy {
  readonly kind: 'copy'
  readonly bytes: Buffer
  readonly endOffset: Offset
}

export interface NoCopy {
  readonly kind: 'damaged' | 'absent' | 'unavailable' | 'different'
}

export function logSource(log: Log, upto: Offset): Source {
  return {
    name: 'this replica',
    async read(from) {
      try {
        const { records } = await log.read(from, { upto, maxBytes: READ_BYTES, minOneMessage: true })
        return { kind: 'batches', bytes: Buffer.concat(records), readableEnd: upto }
      } catch (error) {
        const range = damageOf(error)
        if (range !== null) return { kind: 'damaged', endOffset: range.endOffset }
        if (isFailure(error, 'ERR_OUT_OF_RANGE')) return { kind: 'absent' }
        return ignoreFailure(error) ?? { kind: 'unavailable' }
      }
    }
  }
}

/** The newest batches are also in memory. */
export function tailSource({ state }: Log): Source {
  return {
    name: 'memory',
    read(from) {
      const upto = state.logEndOffset
      const found = state.tail.read(from, { upto, maxBytes: READ_BYTES, minOneMessage: true })
      if (!found) return Promise.resolve({ kind: 'absent' })
      return Promise.resolve({ kind: 'batches', bytes: Buffer.concat(found.records), readableEnd: upto })
    }
  }
}

/** Ends early once it has more than `bytesMax`. The first batch may begin at `lowest`. */
export async function copyOf(
  source: Source,
  from: Offset,
  upto: Offset,
  bytesMax: number,
  lowest = from
): Promise<Copy | NoCopy> {
  const batches: Buffer[] = []
  let bytes = 0
  let next = from
  while (next < upto && bytes <= bytesMax) {
    const piece = await source.read(next)
    if (piece.kind !== 'batches') return { kind: piece.kind }
    if (piece.readableEnd < upto) return { kind: 'unavailable' }
    const found = soundBatches(piece.bytes, next)
    if (found === null) return { kind: 'damaged' }
    if (found.length === 0) next = upto
    for (const batch of found) {
      const isInside = baseOffset(batch, 0) >= lowest && lastOffset(batch, 0) < upto
      const isAfter = baseOffset(batch, 0) >= upto
      // Only empty batches can have other bounds on other replicas.
      if (!isInside && !isAfter && recordCount(batch, 0) > 0) return { kind: 'different' }
      if (isInside) batches.push(batch)
      if (isInside) bytes += batch.length
      next = Math.min(upto, lastOffset(batch, 0) + 1)
    }
  }
  return { kind: 'copy', bytes: Buffer.concat(batches), endOffset: next }
}

/** The batches of a piece that end at or after `from`, up to the first damaged one. Null if that comes first. */
export function soundBatches(bytes: Buffer, from: Offset): Buffer[] | null {
  const rules = { epochs: [], endPosition: wholeBytes(bytes), endOffset: Infinity, isThorough: true }
  const check = new BatchCheck({ position: 0, offset: 0, epoch: -1 }, rules)
  check.passAll(bytes)
  const all = [...positionsIn(bytes.subarray(0, check.position))].map(at =>
    bytes.subarray(at, at + sizeInBytes(bytes, at))
  )
  const found = all.filter(batch => lastOffset(batch, 0) >= from)
  return found.length === 0 && bytes.length > 0 ? null : found
}

/** An offset and a leader epoch identify a batch, so a copy with the log's epochs has the log's records. */
export function hasSameHistory({ epochs }: Log, { bytes }: Copy): boolean {
  for (const at of positionsIn(bytes)) {
    const epoch = partitionLeaderEpoch(bytes, at)
    const known = [baseOffset(bytes, at), lastOffset(bytes, at)].map(offset => epochs.epochForOffset(offset) ?? epoch)
    if (epoch >= 0 && !known.includes(epoch)) return false
  }
  return true
}

export function hasRecords({ bytes }: Copy): boolean {
  return [...positionsIn(bytes)].some(at => recordCount(bytes, at) > 0)
}

/** Whether the copy can be written over the range, or over the first part of a large one. Compaction, which replicas do at
 *  different times, changes the size. */
export function fitsInPlace({ config }: Log, range: DamagedRange, { bytes, endOffset }: Copy): boolean {
  const size = range.endPosition - range.start.position
  if (endOffset === range.endOffset) return bytes.length === size
  return !config.compacts && bytes.length < size
}
