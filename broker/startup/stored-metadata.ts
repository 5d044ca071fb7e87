// Reads the metadata of a stopped node without changing any file. Unlike a broker start, this reader continues after an
// unknown record, so that all unknown records can be reported.
import path from 'node:path'
import { decodeControlRecord } from '../../protocol/cluster/control.ts'
import { decodeMetadataRecord } from '../../protocol/cluster/metadata.ts'
import { isFailure } from '../../protocol/failure.ts'
import { batchesOf, checkBatch, isControl, lastOffset } from '../../protocol/records/batch.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import type { Offset } from '../../protocol/types.ts'
import { parseSnapshotName } from '../../replication/metadata/batches.ts'
import { MetadataImage } from '../../replication/metadata/image.ts'
import { METADATA_LOG } from '../../storage/catalog/directory/directory-set.ts'
import { BOOTSTRAP_CHECKPOINT } from '../../storage/catalog/directory/log-directory.ts'
import type { Files } from '../../storage/files/files.ts'
import { parseFileName } from '../../storage/log/segments/file-names.ts'
import { wholeBytes } from '../../storage/log/segments/scan.ts'

/** Larger than the largest batch of metadata, which has 8 MiB. */
const READ_BYTES = 16 * 1024 * 1024

export interface StoredMetadata {
  /** The metadata. The features in this image include kraft.version. */
  readonly image: MetadataImage
  /** One line for each kind of unknown record. */
  readonly unknown: Set<string>
  /** Why the rest of the metadata could not be read, or null. */
  damage: string | null
}

export async function readStoredMetadata(files: Files, metadataDirectory: string): Promise<StoredMetadata> {
  const directory = path.join(metadataDirectory, METADATA_LOG)
  const stored: StoredMetadata = { image: new MetadataImage(), unknown: new Set(), damage: null }
  try {
    const names = (await files.stat(directory)) === null ? [] : (await files.readdir(directory)).sort()
    const snapshot = names.findLast(name => parseSnapshotName(name) !== null)
    const from = parseSnapshotName(snapshot ?? '')?.endOffset ?? 0
    if (from === 0) await applyFile(stored, files, path.join(metadataDirectory, BOOTSTRAP_CHECKPOINT), 0)
    if (snapshot !== undefined) await applyFile(stored, files, path.join(directory, snapshot), 0)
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
    for (let position = 0; position < size; ) {
      const buffer = Buffer.allocUnsafeSlow(Math.min(READ_BYTES, size - position))
      const length = wholeBytes(buffer.subarray(0, await files.read(fd, buffer, position)))
      if (length === 0) return
      const bytes = buffer.subarray(0, length)
      for (const at of batchesOf(bytes)) if (lastOffset(bytes, at) >= from) applyBatch(stored, bytes, at)
      position += length
    }
  } finally {
    files.close(fd)
  }
}

function applyBatch({ image, unknown }: StoredMetadata, bytes: Buffer, at: number): void {
  checkBatch(bytes, at)
  for (const { key, value } of decodeRecords(bytes, at)) {
    if (value === null) continue
    if (isControl(bytes, at)) {
      const control = key && decodeControlRecord(key, value)
      if (control?.type === 'KRAFT_VERSION') image.features.set('kraft.version', control.record.kRaftVersion)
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
