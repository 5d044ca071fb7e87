// Loads the metadata from the disk: the newest valid snapshot and the log after it. On a single voter, the whole log is
// committed. With several voters, the log may end with uncommitted records, and this node learns only from a leader
// which records are committed.

import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import { checkFeatures } from '../../replication/controller/features/features.ts'
import { type MetadataBatch, metadataBatches, snapshotRecords } from '../../replication/metadata/batches.ts'
import { MetadataDelta } from '../../replication/metadata/delta.ts'
import { MetadataImage } from '../../replication/metadata/image.ts'
import { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { MetadataRecord } from '../../replication/metadata/records.ts'
import { recoveryOffsetOf } from '../../replication/metadata/recovery-state.ts'
import type { VoterHistory } from '../../replication/quorum/voters.ts'
import type { Files } from '../../storage/files/files.ts'
import type { Log } from '../../storage/log/log.ts'
import { type LoadedVote, type LoadOptions, loadVote, loadVoters } from './load-voters.ts'
import { readCommittedEnd, type StoredEnd } from './stored/committed-end.ts'
import type { MetadataSnapshots } from './stored/metadata-snapshots.ts'
import { readQuorumState } from './stored/state-file.ts'
import { UncommittedBatches } from './stored/uncommitted.ts'

const READ_BYTES = 1 << 20

export interface LoadedMetadata {
  readonly cache: MetadataCache
  readonly uncommitted: UncommittedBatches
  readonly voters: VoterHistory
  readonly vote: LoadedVote
  readonly hasGrown: boolean
  readonly snapshotEndOffset: Offset
  readonly storedCommittedEnd: StoredEnd
  /** The size of all batches after the snapshot. */
  readonly sizeInBytes: number
}

export async function loadMetadata(o: LoadOptions, snapshots: MetadataSnapshots): Promise<LoadedMetadata> {
  const { files, log } = o
  const snapshot = await snapshots.newest(log.logStartOffset)
  const image = new MetadataImage()
  const delta = new MetadataDelta()
  for (const record of snapshot?.records ?? []) image.apply(record, delta)
  checkFeatures(image)
  const snapshotEndOffset = Math.max(snapshot?.endOffset ?? 0, log.logStartOffset)
  const batches: MetadataBatch[] = []
  for await (const batch of batchesFrom(log, snapshotEndOffset)) batches.push(batch)
  const state = await readQuorumState(files, log.directory)
  const { voters, isAlone, hasGrown } = await loadVoters(o, state, snapshot, batches)
  // The snapshot of a recovery replaces the log, as a leader's snapshot does.
  const isRecovery = snapshot !== null && recoveryOffsetOf(image) === snapshotEndOffset
  if (snapshotEndOffset > log.logEndOffset) await beginAtSnapshot(log, snapshotEndOffset, isAlone && !isRecovery)
  if (isRecovery) await snapshots.dropOlder()
  const uncommitted = new UncommittedBatches()
  let sizeInBytes = 0
  for (const batch of batches) {
    sizeInBytes += batch.sizeInBytes
    if (!isAlone) uncommitted.push(batch)
    else for (const record of batch.records) image.apply(record, delta)
  }
  checkFeatures(image)
  const cache = new MetadataCache(image, isAlone ? log.logEndOffset : snapshotEndOffset, delta)
  const vote = await loadVote(o, state, { voters, isAlone })
  const storedCommittedEnd = await readCommittedEnd(files, log.directory)
  return { cache, uncommitted, voters, vote, hasGrown, snapshotEndOffset, storedCommittedEnd, sizeInBytes }
}

/** The records with which the directory was formatted. Uses the first file in `paths` that contains records. */
export async function loadBootstrap(files: Files, paths: readonly string[]): Promise<MetadataRecord[]> {
  const records: MetadataRecord[] = []
  for (const file of paths) {
    const bytes = records.length > 0 ? null : await files.readFile(file)
    if (bytes !== null) records.push(...snapshotRecords(bytes, file))
  }
  const image = new MetadataImage()
  for (const record of records) image.apply(record)
  checkFeatures(image)
  return records
}

/** Called if the log ends before the snapshot does. With several voters, this happens if the node dies after receiving
 *  the snapshot from a leader, but before emptying the log to continue at the end of the snapshot
 *  (KafkaMetadataLog.scala). A single voter receives no snapshots, so in that case the log is damaged. */
async function beginAtSnapshot(log: Log, endOffset: Offset, isAlone: boolean): Promise<void> {
  if (isAlone) {
    throw new MoldauError(
      'ERR_LOG_CORRUPT',
      `${log.directory}: a snapshot covers the metadata up to offset ${endOffset}, but the log ends at ${log.logEndOffset}`
    )
  }
  await log.truncateFullyAndStartAt(endOffset)
}

async function* batchesFrom(log: Log, from: Offset): AsyncGenerator<MetadataBatch> {
  let at = from
  while (at < log.logEndOffset) {
    const read = await log.read(at, { maxBytes: READ_BYTES, upto: log.logEndOffset, minOneMessage: true })
    if (read.endOffset <= at) {
      throw new MoldauError('ERR_LOG_CORRUPT', `${log.directory}: nothing can be read at offset ${at}`)
    }
    for (const bytes of read.records) {
      // The first batch may begin before the end of the snapshot. In that case the snapshot contains the first records
      // of the batch.
      for (const batch of soundBatches(log, bytes)) if (batch.endOffset > at) yield batch
    }
    at = read.endOffset
  }
}

/** Validates the batches. After a clean stop, the metadata log is opened without being read, so its batches have not
 *  been validated yet. */
function* soundBatches(log: Log, bytes: Buffer): Generator<MetadataBatch> {
  try {
    yield* metadataBatches(bytes)
  } catch (error) {
    if (!isFailure(error, 'ERR_CORRUPT_BATCH')) throw error
    throw new MoldauError('ERR_LOG_CORRUPT', `${log.directory}: ${error.message}`, { cause: error })
  }
}
