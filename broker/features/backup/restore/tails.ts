// Turns the tail that a snapshot has of a partition into the last segment of its entry.
import type { RemoteSegment } from '../../../../protocol/cluster/remote-log.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import type { LeaderEpoch, Offset } from '../../../../protocol/types.ts'
import { newObjectId } from '../../../../storage/remote/keys.ts'
import { readPacked } from '../../../../storage/remote/packs.ts'
import { readExtents, readIndex, type SegmentIndex } from '../../../../storage/remote/segment-index.ts'
import { type TailSegmentOptions, writeTailSegment } from '../../../../storage/remote/tail-segment.ts'
import { UploadedProducers } from '../../../../storage/remote/uploaded-producers.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { BackupParts } from '../parts.ts'
import { type Piece, packsFolder, type SnapshotName } from '../stored/snapshots.ts'

export interface FoundTail {
  readonly snapshot: SnapshotName
  /** Where the segments end, or the log begins. */
  readonly from: Offset
  readonly pieces: readonly TailPart[]
}

export interface TailPiece extends Pick<Piece, 'endOffset' | 'length' | 'maxTimestamp'> {
  /** Whether records before it are lost. */
  readonly followsGap?: boolean
  read(source: ObjectStore): Promise<Buffer>
}

/** A piece, or a summary of many. */
export type TailPart = TailPiece | (Omit<TailPiece, 'read'> & { split(): Promise<TailPiece[]> })

export function packedPiece(snapshot: SnapshotName, piece: Piece): TailPiece {
  return { ...piece, read: source => readPacked(source, packsFolder(snapshot), piece) }
}

export interface TailTarget extends Pick<TailSegmentOptions, 'store' | 'folder' | 'of'> {
  /** Has the packs. */
  readonly source: ObjectStore
  /** The segment in `folder` that ends where the tail begins. */
  readonly last: RemoteSegment | undefined
  readonly sequence: number
  readonly leaderEpoch: LeaderEpoch
  /** The tail then ends before its first damaged piece. */
  readonly acceptsLosses: boolean
}

/** Null if the tail has no batch. */
export async function writeTail(
  o: BackupParts,
  { snapshot, from, pieces }: FoundTail,
  target: TailTarget
): Promise<SegmentIndex | null> {
  const { store, folder, of, source, last, sequence, leaderEpoch, acceptsLosses } = target
  const unlessLost = (error: unknown): null => {
    if (!acceptsLosses || !isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
    o.logger.error({ topic: of.topic, partition: of.partition, reason: error.message }, 'restore-skipped-records')
    return null
  }
  const previous = last === undefined ? null : await readIndex(store, folder, last)
  const snapshots =
    previous && (await readExtents(store, folder, previous.segment, [previous.producers]).catch(unlessLost))
  if (previous !== null && snapshots === null) return null
  const limits = { clock: o.dataClock, producerIdExpirationMs: o.config.get('producer.id.expiration.ms') }
  return await writeTailSegment({
    store,
    folder,
    of,
    name: { sequence, uploaderEpoch: leaderEpoch, id: newObjectId(o.random) },
    from,
    previous,
    producers: UploadedProducers.of(limits, from, snapshots?.[0] ?? null),
    pieces: (await piecesOf(pieces))
      .filter(each => each.endOffset > from)
      .map(each => ({ ...each, read: () => each.read(source).catch(unlessLost) })),
    takenMs: snapshot.takenMs
  })
}

async function piecesOf(parts: readonly TailPart[]): Promise<TailPiece[]> {
  const pieces: TailPiece[] = []
  for (const part of parts) {
    const inPart = 'split' in part ? await part.split() : [part]
    for (const [index, each] of inPart.entries()) pieces.push({ ...each, followsGap: index === 0 && !!part.followsGap })
  }
  return pieces
}

export function newestOf({ epochs, uploadedMs, chunks, segment }: SegmentIndex) {
  // Compaction may have left no batch at the end.
  return {
    lastEpoch: epochs.at(-1)?.epoch ?? -1,
    uploadedMs,
    batchesEnd: chunks.at(-1)?.endOffset ?? segment.baseOffset
  }
}
