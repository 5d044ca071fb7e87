// A damaged range whose batches have right checksums and offsets, and only disagree with the history of leader epochs. No
// checksum covers the epoch of a batch or the history, so either may be wrong.
import { ignoreFailure } from '../../protocol/failure.ts'
import {
  baseOffset,
  lastOffset,
  NO_LEADER_EPOCH,
  partitionLeaderEpoch,
  setPartitionLeaderEpoch
} from '../../protocol/records/batch.ts'
import type { LeaderEpoch, Offset } from '../../protocol/types.ts'
import { checkpoint } from '../log/checkpoint.ts'
import type { DamagedRange, Log } from '../log/log.ts'
import { soundSlices } from '../log/read/checked-slices.ts'
import { BatchCheck } from '../log/segments/batch-check.ts'
import { positionsIn } from '../log/segments/scan.ts'
import { type Copy, hasSameHistory } from './copies.ts'

/** The batches of the range as the file has them. Null if anything but their epochs is wrong. */
export async function conflictingBatches(log: Log, range: DamagedRange): Promise<Copy | null> {
  const { segment, start, endPosition, endOffset } = range
  const { state } = log
  if (state.isUnmade || !state.damage.ranges.includes(range)) return null
  const check = new BatchCheck(start, { epochs: [], endPosition, endOffset, isThorough: true })
  const slices: Buffer[] = []
  const fd = state.options.openFiles.pin(segment.file)
  try {
    for await (const { buffer } of soundSlices({ log: state, segment, fd }, check)) slices.push(buffer)
  } finally {
    state.options.openFiles.unpin(segment.file)
  }
  if (check.leftBytes > 0 || slices.length === 0) return null
  const own = { kind: 'copy', bytes: Buffer.concat(slices), endOffset } as const
  // The correction for a range nearby may have ended the conflict.
  const fillsRange = baseOffset(own.bytes, 0) === start.offset && check.offset === endOffset
  return fillsRange || !hasSameHistory(log, own) ? own : null
}

/** Whether each batch of `other` has the offset and the epoch of one of `own`. */
export function hasSameEpochs(own: Copy, other: Copy): boolean {
  const epochs = epochsOf(own.bytes)
  return [...epochsOf(other.bytes)].every(([offset, epoch]) => epochs.get(offset) === epoch)
}

function epochsOf(bytes: Buffer): Map<Offset, LeaderEpoch> {
  return new Map([...positionsIn(bytes)].map(at => [baseOffset(bytes, at), partitionLeaderEpoch(bytes, at)]))
}

/** Whether the epochs never fall, from the batch before the range to the one after it, and on to `leaderEpoch`. */
export async function areEpochsInOrder(
  log: Log,
  range: DamagedRange,
  own: Copy,
  leaderEpoch: LeaderEpoch
): Promise<boolean> {
  const before = Math.max(0, range.start.epoch, (await epochAt(log, range.start.offset - 1)) ?? 0)
  const after = (await epochAt(log, range.endOffset)) ?? leaderEpoch
  const epochs = [before, ...epochsOf(own.bytes).values(), Math.min(after, leaderEpoch)]
  return epochs.every((epoch, index) => index === 0 || epochs[index - 1]! <= epoch)
}

async function epochAt(log: Log, offset: Offset): Promise<LeaderEpoch | null> {
  try {
    const [batch] = (await log.read(offset, { upto: offset + 2 ** 31, maxBytes: 1, minOneMessage: true })).records
    return batch === undefined ? null : partitionLeaderEpoch(batch, 0)
  } catch (error) {
    return ignoreFailure(error)
  }
}

/** Takes the epochs of the batches into the history. Returns false if the log has changed. */
export async function correctHistory({ state }: Log, range: DamagedRange, { bytes }: Copy): Promise<boolean> {
  if (state.isOffline || state.truncation.isRunning || !state.damage.ranges.includes(range)) return false
  for (const at of positionsIn(bytes))
    state.epochs.correct(partitionLeaderEpoch(bytes, at), baseOffset(bytes, at), lastOffset(bytes, at) + 1)
  state.damage.remove(range)
  await checkpoint(state)
  return true
}

export function withEpochsOfHistory({ epochs }: Log, own: Copy): Copy {
  const bytes = Buffer.from(own.bytes)
  for (const at of positionsIn(bytes))
    setPartitionLeaderEpoch(bytes, at, epochs.epochForOffset(baseOffset(bytes, at)) ?? NO_LEADER_EPOCH)
  return { ...own, bytes }
}
