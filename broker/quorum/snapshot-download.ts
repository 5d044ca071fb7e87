// Fetches a snapshot from the leader in parts (KIP-630), until all bytes that the leader announced have arrived. The
// caller checks the whole snapshot before creating the file.

import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { fetchSnapshot } from '../../protocol/messages/fetch-snapshot.ts'
import type { Uuid } from '../../protocol/types.ts'
import { METADATA_TOPIC } from '../../replication/controller/topic-names.ts'
import type { SnapshotId } from '../../replication/metadata/batches.ts'
import { fetchingDirectory, type Quorum } from '../../replication/quorum/state.ts'
import type { Logger } from '../runtime/logger.ts'
import type { QuorumPeers } from './peers.ts'

const FETCH_SNAPSHOT_VERSION = 1

export interface SnapshotDownload {
  readonly peers: QuorumPeers
  readonly quorum: Quorum
  readonly logger: Logger
  readonly clusterId: () => Uuid | null
  readonly snapshotMaxBytes: () => number
}

/** Returns null if the leader does not have the snapshot, or is not the leader any more. In both cases the response to
 *  the next fetch tells this node what to do. Rejects with the errors of the link. `onPiece` returns false to stop the
 *  download. */
export async function downloadSnapshot(
  snapshotId: SnapshotId,
  { leaderId, epoch }: { readonly leaderId: number; readonly epoch: number },
  { peers, quorum, logger, clusterId, snapshotMaxBytes }: SnapshotDownload,
  onPiece: () => boolean
): Promise<Buffer | null> {
  const link = peers.fetching(leaderId)
  const pieces: Buffer[] = []
  let position = 0
  for (;;) {
    const partition = {
      partition: 0,
      currentLeaderEpoch: epoch,
      snapshotId,
      position,
      replicaDirectoryId: fetchingDirectory(quorum)
    }
    const topics = [{ name: METADATA_TOPIC, partitions: [partition] }]
    const request = { clusterId: clusterId(), replicaId: quorum.nodeId, maxBytes: snapshotMaxBytes(), topics }
    const response = await link?.send(fetchSnapshot, FETCH_SNAPSHOT_VERSION, request)
    const answer = response?.topics[0]?.partitions[0]
    const errorCode = response?.errorCode || answer?.errorCode
    const piece = answer?.unalignedRecords
    if (errorCode !== ErrorCode.NONE || answer?.position !== position || !piece?.length) {
      logger.warn({ leader: leaderId, ...snapshotId, error: errorName(errorCode ?? -1) }, 'metadata-snapshot-refused')
      return null
    }
    if (!onPiece()) return null
    pieces.push(Buffer.from(piece))
    position += piece.length
    if (position >= answer.size) return position === answer.size ? Buffer.concat(pieces) : null
  }
}
