// Reads the metadata of a stopped node without changing any file. Unlike a broker start, this reader continues after an
// unknown record, so that all unknown records can be reported.

import path from 'node:path'
import { decodeControlRecord } from '../../protocol/cluster/control.ts'
import { decodeMetadataRecord } from '../../protocol/cluster/metadata.ts'
import { isFailure } from '../../protocol/failure.ts'
import {
  batchesOf,
  checkBatch,
  isControl,
  lastOffset,
  maxTimestamp,
  partitionLeaderEpoch
} from '../../protocol/records/batch.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import type { Offset } from '../../protocol/types.ts'
import { parseSnapshotName, type SnapshotId, votersIn } from '../../replication/metadata/batches.ts'
import { MetadataImage } from '../../replication/metadata/image.ts'
import type { Voter } from '../../replication/quorum/voters.ts'
import { METADATA_LOG } from '../../storage/catalog/directory/directory-set.ts'
import { BOOTSTRAP_CHECKPOINT } from '../../storage/catalog/directory/log-directory.ts'
import type { Files } from '../../storage/files/files.ts'
import { parseFileName } from '../../storage/log/segments/file-names.ts'
import { wholeBytes } from '../../storage/log/segments/scan.ts'

/** Larger than the largest batch of metadata, which has 8 MiB. */
const READ_BYTES = 16 * 1024 * 1024
const EMPTY_END: SnapshotId = { endOffset: 0, epoch: 0 }

export interface StoredMetadata {
  /** The metadata. The features in this image include kraft.version. */
  readonly image: MetadataImage
  /** One line for each kind of unknown record. */
  readonly unknown: Set<string>
  /** Why the rest of the metadata could not be read, or null. */
  damage: string | null
  /** A file that ends with an incomplete batch, or null. */
  tornFile: string | null
  /** The last voter set; null at kraft.version 0. */
  voters: readonly Voter[] | null
  end: SnapshotId
  lastTimestamp: number
}

export async function readStoredMetadata(files: Files, metadataDirectory: string): Promise<StoredMetadata> {
  const directory = path.join(metadataDirectory, METADATA_LOG)
  const stored: StoredMetadata = {
    image: new MetadataImage(),
    unknown: new Set(),
    damage: null,
    tornFile: null,
    voters: null,
    end: EMPTY_END,
    lastTimestamp: 0
  }
  try {
    const names = (await files.stat(directory)) === null ? [] : (await files.readdir(directory)).sort()
    const snapshot = names.findLast(name => parseSnapshotName(name) !== null)
    const snapshotId = parseSnapshotName(snapshot ?? '') ?? EMPTY_END
    const from = snapshotId.endOffset
    if (from === 0) await applyFile(stored, files, path.join(metadataDirectory, BOOTSTRAP_CHECKPOINT), 0)
    if (snapshot !== undefined) await applyFile(stored, files, path.join(directory, snapshot), 0)
    // The batches of a snapshot have offsets of their own.
    stored.end = snapshotId
    const segments = names.filter(name => name.endsWith('.log'))
    const first = segments.findLastIndex(name => (parseFileName(name)?.baseOffset ?? 0) <= from)
    for (const name of segments.slice(Math.max(0, first)))
      await applyFile(stored, files, path.join(directory, name), from)
  } catch (error) {
    if (!isFailure(error)) throw error
    stored.damage = error.message
  }
  return stored
}

async function applyFile(stored: StoredMetadata, files: Files, file: string, from: Offset): Promise<void> {
  const size = files.sizeOf(file)
  if (size === null) return
  const fd = files.open(file, 'read')
  try {
    for (let position = 0; position < size;) {
      const buffer = Buffer.allocUnsafeSlow(Math.min(READ_BYTES, size - position))
      const length = wholeBytes(buffer.subarray(0, await files.read(fd, buffer, position)))
      if (length === 0) {
        // A preallocated file ends with zeros.
        if (buffer.some(byte => byte !== 0)) stored.tornFile = file
        return
      }
      const bytes = buffer.subarray(0, length)
      for (const at of batchesOf(bytes)) if (lastOffset(bytes, at) >= from) applyBatch(stored, bytes, at)
      position += length
    }
  } finally {
    files.close(fd)
  }
}

function applyBatch(stored: StoredMetadata, bytes: Buffer, at: number): void {
  const { image, unknown } = stored
  checkBatch(bytes, at)
  stored.end = { endOffset: lastOffset(bytes, at) + 1, epoch: partitionLeaderEpoch(bytes, at) }
  stored.lastTimestamp = maxTimestamp(bytes, at)
  for (const { key, value } of decodeRecords(bytes, at)) {
    if (value === null) continue
    if (isControl(bytes, at)) {
      const control = key && decodeControlRecord(key, value)
      if (control?.type === 'KRAFT_VERSION') image.features.set('kraft.version', control.record.kRaftVersion)
      if (control?.type === 'KRAFT_VOTERS') stored.voters = votersIn(bytes, at)
      continue
    }
    try {
      image.apply(decodeMetadataRecord(value))
    } catch (error) {
      if (isFailure(error, 'ERR_UNSUPPORTED_VERSION')) unknown.add(error.message)
      // Ignore other failures after an unknown record, because the failing record may refer to something that the
      // unknown record has created.
      else if (unknown.size === 0 || !isFailure(error)) throw error
    }
  }
}
