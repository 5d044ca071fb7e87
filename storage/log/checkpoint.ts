// Advances the recovery point of a log. The recovery point advances to an offset only when the log, its indexes, its
// epochs and a producer snapshot are all durable up to this offset (rule 3 in storage/README.md). The contents of all
// four are captured in one synchronous step, so that they are consistent. During the syncs, appends continue.
import path from 'node:path'
import { isFailure } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import { allSynced, isOutOfSpace } from '../files/files.ts'
import { encodeProducers, type ProducerFiles } from './producers/producer-snapshots.ts'
import { EPOCHS_FILE } from './segments/file-names.ts'
import type { Segment } from './segments/segment.ts'
import type { LogState } from './state/state.ts'
import { writeChecksums } from './write-checksums.ts'

/** Recovery reads about 1 GB per second, so it checks this number of bytes in less than a tenth of a second. */
const CHECKPOINT_BYTES = 64 * 1024 * 1024
/** Maximum number of segments whose index files a checkpoint opens and syncs concurrently. */
const SEGMENTS_AT_ONCE = 4
/** The space that a checkpoint may take: a block for each of the two indexes, the snapshot and the epochs. */
export const CHECKPOINT_SPACE_BYTES = 4 * 4096

/** Starts a checkpoint when CHECKPOINT_BYTES have been appended since the last one. This limits what recovery has to
 *  read. With the flush policy page-cache, checkpoints start only when a segment is rolled, and periodically, as in
 *  Kafka. */
export function noteAppended(log: LogState, bytes: number): void {
  const state = log.checkpoint
  state.bytes += bytes
  const { checkpointBytes = CHECKPOINT_BYTES, clock, policy } = log.options
  if (state.bytes < checkpointBytes || policy === 'page-cache') return
  state.bytes = 0
  clock.endOfTurn(() => checkpointInBackground(log))
}

/** Local retention may soon make the new segment of a tiered log the first one. A truncation then needs the producer
 *  state at its base offset, and the next checkpoint may begin only after further appends. */
export function noteRoll(log: LogState): void {
  if (!log.config.tiering || log.options.diskSpace.isLow) return
  log.checkpoint.atRolls ??= new Map()
  log.checkpoint.atRolls.set(log.logEndOffset, encodeProducers(log.producers))
}

/** Starts a checkpoint without waiting for it. A failure is ignored here, because it has already been reported and has
 *  taken the log offline. */
export function checkpointInBackground(log: LogState): void {
  checkpoint(log).then(log.options.onRecoveryPoint, () => {})
}

/** Resolves when no checkpoint is running; rejects if the running one fails. */
export async function checkpointsIdle(log: LogState): Promise<void> {
  await log.checkpoint.running
}

/** Makes the log, its indexes, epochs and producers durable. Returns the new recovery point, which the caller has to
 *  store. If the disk has no room for these files, only the log is synced, and the recovery point stays. */
export function checkpoint(log: LogState): Promise<Offset> {
  if (log.truncation.isRunning) return Promise.resolve(log.recoveryPoint)
  const state = log.checkpoint
  if (!state.running) {
    state.running = run(log).finally(() => {
      state.running = null
    })
    return state.running
  }
  // The running checkpoint does not cover what was appended since it began, so another checkpoint follows.
  state.next ??= state.running
    .catch(() => log.recoveryPoint)
    .then(() => {
      state.next = null
      return checkpoint(log)
    })
  return state.next
}

async function run(log: LogState): Promise<Offset> {
  try {
    if (log.isUnmade) {
      if (log.logEndOffset === 0) return log.recoveryPoint
      await log.writer.made()
    }
    log.checkpoint.bytes = 0
    const { isUrgent = false, openFiles } = log.options
    const end = isUrgent ? writeDownIfRoom(log) : openFiles.checkpoints.run(() => writeDownIfRoom(log))
    // The log cannot have been truncated since the checkpoint began: a truncation waits for a running checkpoint, and
    // no checkpoint starts during a truncation.
    log.recoveryPoint = Math.max(log.recoveryPoint, await end)
    writeChecksums(log)
  } catch (error) {
    const isFatal = !isFailure(error, 'ERR_TOO_MANY_FILES')
    if (isFatal && !log.isOffline) log.writer.fail(error, 'checkpoint')
    throw error
  }
  return log.recoveryPoint
}

/** Recovery can rebuild all that a checkpoint writes, so these files never get the last free space of a disk. The
 *  metadata log may use it, because it is a single log. */
async function writeDownIfRoom(log: LogState): Promise<Offset> {
  const { isUrgent, diskSpace } = log.options
  try {
    if (isUrgent || diskSpace.takeRoom?.(CHECKPOINT_SPACE_BYTES) !== false) return await writeDown(log)
  } catch (error) {
    if (!isOutOfSpace(error)) throw error
  }
  await log.writer.flush()
  return log.recoveryPoint
}

/** Makes everything durable and returns the new recovery point. */
async function writeDown(log: LogState): Promise<Offset> {
  const { files, topicId, isUrgent = false } = log.options
  const end = log.logEndOffset
  const producers = encodeProducers(log.producers)
  const epochs = Buffer.from(log.epochs.format(), 'latin1')
  const segments = writeIndexes(log)
  const { atRolls } = log.checkpoint
  log.checkpoint.atRolls = null
  await log.writer.flush()
  for (let from = 0; from < segments.length; from += SEGMENTS_AT_ONCE) {
    await allSynced(segments.slice(from, from + SEGMENTS_AT_ONCE).map(segment => segment.syncIndexes(isUrgent)))
  }
  for (const [offset, atRoll] of atRolls ?? []) if (offset < end) await log.snapshots.write(offset, atRoll, isUrgent)
  if (log.config.tiering) await writeTieredProducers(log, end, producers)
  else await log.snapshots.write(end, producers, isUrgent)
  if (topicId !== null) await log.options.syncTopicId?.(files, log, topicId)
  // This call ends with a sync of the directory, which also covers the index files and the snapshot.
  await files.writeFileAtomically(path.join(log.directory, EPOCHS_FILE), epochs, isUrgent)
  // Recovery begins at the old recovery point until the caller has stored the new one.
  await log.snapshots.prune(new Set([log.recoveryPoint, ...[...log.segments].map(segment => segment.baseOffset)]))
  for (const segment of segments) if (segment.file.fd < 0) segment.unloadIndexes()
  return end
}

/** The batches from which these files could be rebuilt may be in the store only. */
async function writeTieredProducers(log: LogState, end: Offset, { snapshot, older }: ProducerFiles): Promise<void> {
  if (older !== null) await log.snapshots.replaceOlder(end, older)
  if (end === log.segments.first.baseOffset) await log.snapshots.replace(end, snapshot)
  else await log.snapshots.write(end, { snapshot, older: null }, false)
}

/** Writes the indexes to their files. First adds the active segment's largest timestamp to its time index: recovery
 *  reads only the records after this checkpoint, so recovery would otherwise miss the largest timestamp if that belongs
 *  to an earlier record. */
function writeIndexes(log: LogState): Segment[] {
  const written: Segment[] = []
  for (const segment of log.segments) {
    if (segment === log.segments.active) segment.seal()
    if (segment.areIndexesDurable) continue
    segment.writeIndexes()
    written.push(segment)
  }
  return written
}

/** Whether the log's files are up to date, which means that no record was appended since the last checkpoint, or that
 *  the log never had a record. The leader-epoch-checkpoint file may still lack an epoch that begins at the log end
 *  offset. That is harmless: the next leader's epoch would begin at the same offset and replace the missing epoch
 *  (LeaderEpochFileCache.assign). */
export function isWrittenDown(log: LogState): boolean {
  if (log.isOffline || log.recoveryPoint !== log.logEndOffset) return false
  if (log.isUnmade) return true
  // A preallocated file that is longer than its data is not up to date: `close` still has to truncate it.
  const { active } = log.segments
  if (log.options.files.sizeOf(active.file.path) !== active.sizeInBytes) return false
  return log.snapshots.offsets.includes(log.logEndOffset) || (log.segments.sizeInBytes === 0 && log.logEndOffset === 0)
}
