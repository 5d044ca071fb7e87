// Reads the sound batches of a segment file in slices, up to the first damaged one. Knows nothing of the log's list of
// damaged ranges; examination.ts builds on this file.
import { BATCH_HEADER_BYTES, MAGIC, magic, NO_LEADER_EPOCH, sizeInBytes } from '../../../protocol/records/batch.ts'
import { BatchCheck, type Boundary, type CheckRules } from '../segments/batch-check.ts'
import type { Slice } from '../segments/scan.ts'
import type { Segment } from '../segments/segment.ts'
import type { LogState } from '../state/state.ts'

export const SLICE_BYTES = 1024 * 1024
/** A damaged length can ask for gigabytes. Memory for more than this is taken only if another batch follows. */
const TRUSTED_BYTES = 8 * 1024 * 1024

/** A segment whose file is open, and stays open. */
export interface OpenSegment {
  readonly log: LogState
  readonly segment: Segment
  readonly fd: number
}

/** The rules for the batches that are in the segment's file now. */
export function rulesOf(log: LogState, segment: Segment, isThorough: boolean): CheckRules {
  const { segments, epochs, logEndOffset } = log
  const index = segments.indexOf(segment)
  // Compaction may have merged the segment with the next ones.
  const next = index < 0 ? undefined : segments.at(index + 1)
  const endOffset = next?.baseOffset ?? logEndOffset
  return { epochs: epochs.entries, endPosition: segment.writtenBytes, endOffset, isThorough }
}

/** A position about which only the segment's name says anything. */
export function boundaryAt(segment: Segment, position: number): Boundary {
  return { position, offset: segment.baseOffset, epoch: NO_LEADER_EPOCH }
}

/** Whether the batch for which `check` lacks bytes is worth reading. `size` is its length. */
export async function isLengthPossible({ log, fd }: OpenSegment, check: BatchCheck, size: number): Promise<boolean> {
  if (size <= TRUSTED_BYTES || size === check.leftBytes) return true
  const next = Buffer.alloc(BATCH_HEADER_BYTES)
  await log.options.files.read(fd, next, check.position + size)
  return magic(next, 0) === MAGIC
}

export interface SliceOptions {
  /** The slices end with the last batch that begins before this position. */
  readonly upto?: number
  readonly sliceBytes?: number
  /** Memory for the slices that fit into it. Each slice is then valid only until the next one is asked for. */
  readonly memory?: Buffer
}

/** Ends early at a damaged batch, where `check` then stands. */
export async function* soundSlices(
  source: OpenSegment,
  check: BatchCheck,
  { upto = check.rules.endPosition, sliceBytes = SLICE_BYTES, memory }: SliceOptions = {}
): AsyncGenerator<Slice, void, undefined> {
  const { files } = source.log.options
  let wanted = sliceBytes
  while (check.position < upto) {
    const { position } = check
    const size = Math.min(Math.max(wanted, BATCH_HEADER_BYTES), check.leftBytes)
    const buffer = memory && size <= memory.length ? memory.subarray(0, size) : Buffer.allocUnsafeSlow(size)
    const bytes = buffer.subarray(0, await files.read(source.fd, buffer, position))
    const verdict = check.passAll(bytes, upto)
    const soundBytes = check.position - position
    if (soundBytes > 0) yield { buffer: bytes.subarray(0, soundBytes), position }
    if (verdict !== 'short') return
    // The file is shorter than it was.
    if (soundBytes === 0 && bytes.length < size) return
    wanted = soundBytes > 0 ? sliceBytes : check.neededBytes
    if (soundBytes === 0 && !(await isLengthPossible(source, check, sizeInBytes(bytes, 0)))) return
  }
}

/** Where the sound batches from `start` on end, looking no further than the batch that begins before `upto`. */
export async function endOfSound(
  source: OpenSegment,
  start: Boundary,
  rules: CheckRules,
  upto: number
): Promise<Boundary> {
  const check = new BatchCheck(start, rules)
  const sliceBytes = Math.min(SLICE_BYTES, Math.max(4096, upto - start.position))
  const slices = soundSlices(source, check, { upto: Math.min(upto, rules.endPosition), sliceBytes })
  let step = await slices.next()
  while (!step.done) step = await slices.next()
  return check.boundary
}
