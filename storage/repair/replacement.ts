// Puts good batches in the place of a damaged range. The damaged bytes are first copied to a file beside the segment.
import path from 'node:path'
import { MoldauError } from '../../protocol/failure.ts'
import { lastOffset, NO_LEADER_EPOCH, sizeInBytes } from '../../protocol/records/batch.ts'
import { emptyBatch } from '../../protocol/records/empty-batch.ts'
import { abandoned, CleanedSegment, takeRoomForCopy } from '../cleaner/cleaned-segment.ts'
import { beingCompacted, beingRewritten } from '../cleaner/holds.ts'
import { checkpoint } from '../log/checkpoint.ts'
import type { DamagedRange, Log } from '../log/log.ts'
import { checkedSlices } from '../log/read/checked-scan.ts'
import { boundaryAt, rulesOf } from '../log/read/checked-slices.ts'
import { boundaryAfter } from '../log/read/examination.ts'
import { roll } from '../log/segment-life.ts'
import type { AbortedTransaction } from '../log/segments/aborted-index.ts'
import { BatchCheck } from '../log/segments/batch-check.ts'
import { TEMPORARY_SUFFIX } from '../log/segments/file-names.ts'
import { positionsIn } from '../log/segments/scan.ts'
import type { Segment } from '../log/segments/segment.ts'
import { copyBytes } from '../log/segments/segment-files.ts'
import { damageFailure } from '../log/state/damage.ts'
import { quarantinePath } from '../log/state/quarantine.ts'
import type { LogState } from '../log/state/state.ts'
import type { Copy } from './copies.ts'

/** Writes a copy over the beginning of the range. After a crash in between, the range is still damaged, and nothing else
 *  is. Returns the file with the damaged bytes. Throws ERR_CLOSED if the log has changed. */
export async function overwrite({ state: log }: Log, range: DamagedRange, { bytes, endOffset }: Copy): Promise<string> {
  const { segment, start } = range
  const position = start.position + bytes.length
  const quarantineFile = await quarantine(log, range, position)
  checkCurrent(log, range)
  const { files, openFiles } = log.options
  const fd = openFiles.pin(segment.file)
  let operation: 'write' | 'sync' = 'write'
  try {
    files.writev(fd, [bytes], start.position)
    operation = 'sync'
    await files.fdatasync(fd)
  } catch (error) {
    log.writer.fail(error, operation)
    throw error
  } finally {
    openFiles.unpin(segment.file)
  }
  if (!log.damage.ranges.includes(range)) return quarantineFile
  log.damage.remove(range)
  if (position < range.endPosition)
    log.damage.add({ ...range, start: { position, offset: endOffset, epoch: NO_LEADER_EPOCH }, whyUnrepaired: null })
  return quarantineFile
}

/** Replaces a segment by one that has other batches instead of its damaged ranges, as compaction replaces segments.
 *  `copies` is in the order of the offsets. Returns the files with the damaged bytes. Throws ERR_CLOSED if the log is busy
 *  or has changed, and the failure of a read if the segment has further damage. */
export async function rewrite(
  log: Log,
  segment: Segment,
  copies: ReadonlyMap<DamagedRange, Buffer>
): Promise<string[]> {
  const { state } = log
  if (beingCompacted.has(log)) throw abandoned()
  beingRewritten.add(log)
  try {
    for (const range of copies.keys()) checkCurrent(state, range)
    await makeOld(state, segment)
    for (const range of copies.keys()) checkCurrent(state, range)
    const cleaned = new CleanedSegment(state, [segment])
    try {
      await fill(state, segment, copies, cleaned)
      await cleaned.finish()
      const files: string[] = []
      for (const range of copies.keys()) files.push(await quarantine(state, range, range.endPosition))
      // A move that is copying this segment may not find its file during the replacement, and has to begin again.
      state.damage.rewrites++
      if (!(await cleaned.replace([segment]))) throw abandoned()
      return files
    } catch (error) {
      await cleaned.discard().catch(() => {}) // Ignored, so that the original error is thrown.
      throw error
    }
  } finally {
    state.damage.rewrites++
    beingRewritten.delete(log)
  }
}

/** Reports the log as unreadable, so that it is quarantined and fetched again in whole. */
export function askForWholeLog(log: Log, range: DamagedRange): void {
  log.reportUnreadable(damageFailure(range))
}

/** Only a closed segment below the recovery point can be replaced (storage/README.md, rules 3 and 11). */
async function makeOld(log: LogState, segment: Segment): Promise<void> {
  if (segment === log.segments.active) roll(log, log.options.clock.nowMs())
  await checkpoint(log)
  const next = log.segments.at(log.segments.indexOf(segment) + 1)
  if (next === undefined || log.recoveryPoint < next.baseOffset) throw abandoned()
}

async function fill(
  log: LogState,
  segment: Segment,
  copies: ReadonlyMap<DamagedRange, Buffer>,
  cleaned: CleanedSegment
): Promise<void> {
  const { openFiles } = log.options
  const add = (bytes: Buffer): void => {
    for (const at of positionsIn(bytes)) cleaned.add(bytes.subarray(at, at + sizeInBytes(bytes, at)))
  }
  for (const each of abortedIn(segment)) cleaned.segment.noteAborted(each)
  const source = { log, segment, fd: openFiles.pin(segment.file) }
  const rules = rulesOf(log, segment, true)
  let check = new BatchCheck(boundaryAt(segment, 0), rules)
  try {
    for (const [range, bytes] of copies) {
      for await (const { buffer } of checkedSlices(source, check, { upto: range.start.position })) add(buffer)
      if (check.position !== range.start.position || check.offset > range.start.offset) {
        // Further damage had falsified the bounds of the range. The next read finds the right ones.
        log.damage.remove(range)
        throw abandoned()
      }
      add(bytes)
      add(filling(log, range, bytes))
      // The source of the copy may have removed tombstones and markers that the damaged range still had.
      cleaned.removalEndOffset = range.endOffset
      check = new BatchCheck(boundaryAfter(range), rules)
    }
    for await (const { buffer } of checkedSlices(source, check)) add(buffer)
  } finally {
    openFiles.unpin(segment.file)
  }
}

/** Empty batches for the rest of the range: at its last offset, because recovery takes a gap between segments for lost
 *  records, and where an epoch begins, so that followers get the same history. Each has one offset, because a follower
 *  refuses a batch that begins below its log end offset. Between them are gaps, as after compaction. */
function filling({ epochs }: LogState, range: DamagedRange, bytes: Buffer): Buffer {
  const last = [...positionsIn(bytes)].pop()
  const from = last === undefined ? range.start.offset : lastOffset(bytes, last) + 1
  // Apache Kafka's compaction can leave a gap after a segment that is wider than a segment can be.
  const upto = Math.min(range.endOffset, range.segment.baseOffset + 2 ** 31)
  const offsets = new Set([...epochs.entries.map(each => each.startOffset), upto - 1])
  return Buffer.concat(
    [...offsets]
      .filter(offset => from <= offset && offset < upto)
      .map(offset => emptyBatch(offset, offset + 1, epochs.epochForOffset(offset) ?? NO_LEADER_EPOCH))
  )
}

function abortedIn({ abortedIndex }: Segment): AbortedTransaction[] {
  if (abortedIndex?.isDamaged)
    throw new MoldauError('ERR_LOG_CORRUPT', `${abortedIndex.path} is corrupt; a restart rebuilds it`)
  const found: AbortedTransaction[] = []
  abortedIndex?.collect(0, Infinity, found)
  return found
}

async function quarantine(log: LogState, range: DamagedRange, upto: number): Promise<string> {
  checkCurrent(log, range)
  takeRoomForCopy(log, upto - range.start.position)
  const { files, openFiles } = log.options
  const { file } = range.segment
  const quarantineFile = quarantinePath(files, file.path)
  const fd = openFiles.pin(file)
  try {
    await copyBytes(files, fd, { from: range.start.position, upto }, quarantineFile + TEMPORARY_SUFFIX)
  } finally {
    openFiles.unpin(file)
  }
  files.rename(quarantineFile + TEMPORARY_SUFFIX, quarantineFile)
  await files.syncDirectory(path.dirname(quarantineFile))
  return quarantineFile
}

/** `isUnmade` is also true while the log switches to another directory. */
function checkCurrent(log: LogState, range: DamagedRange): void {
  if (log.isOffline || log.isUnmade || log.truncation.isRunning || !log.damage.ranges.includes(range)) throw abandoned()
}
