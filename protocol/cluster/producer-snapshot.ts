// Producer snapshot files (`.snapshot`, next to the segments): int16 version, uint32 CRC-32C of the following bytes,
// entries.

import { codecOf } from '../compile.ts'
import { Cursor, malformed } from '../cursor.ts'
import { encodeBody } from '../frame.ts'
import { crc32c } from '../records/crc32c.ts'
import { array, i16, i32, i64, isKnownVersion, message, type RecordOf, u32 } from '../schema.ts'

/** A producer snapshot file. */
export const producerSnapshot = message({
  name: 'ProducerSnapshot',
  versions: [1, 1],
  flexibleFrom: null,
  fields: {
    crc: u32,
    producerEntries: array({
      producerId: i64,
      epoch: i16,
      lastSequence: i32,
      lastOffset: i64,
      offsetDelta: i32,
      timestamp: i64,
      coordinatorEpoch: i32,
      currentTxnFirstOffset: i64
    })
  }
})

export type ProducerEntry = RecordOf<typeof producerSnapshot>['producerEntries'][number]

const AFTER_CRC = 6
/** The version, the checksum and the number of entries. */
export const SNAPSHOT_HEADER_BYTES = 10
export const PRODUCER_ENTRY_BYTES = 46

/** Throws ERR_MALFORMED for an invalid file (Kafka's CorruptSnapshotException). The producer state must then be rebuilt
 *  from the log. */
export function decodeProducerSnapshot(file: Buffer): ProducerEntry[] {
  const cursor = new Cursor(file)
  const version = cursor.i16()
  if (!isKnownVersion(producerSnapshot, version)) throw malformed(`unknown producer snapshot version ${version}`, 0)
  const { crc, producerEntries } = codecOf(producerSnapshot, version).read(cursor)
  if (crc !== crc32c(file.subarray(AFTER_CRC))) throw malformed('a producer snapshot has a wrong checksum', 2)
  if (cursor.remaining > 0) throw malformed('bytes after a producer snapshot', cursor.position)
  return producerEntries
}

export function encodeProducerSnapshot(producerEntries: readonly ProducerEntry[]): Buffer {
  const version = producerSnapshot.versions[1]
  const file = encodeBody(codecOf(producerSnapshot, version), { producerEntries }, sink => sink.i16(version))
  file.writeUInt32BE(crc32c(file.subarray(AFTER_CRC)), 2)
  return file
}

// The functions below work on encoded entries, which take a tenth of the memory of decoded ones.

/** Checks a file like `decodeProducerSnapshot`, and returns its encoded entries. */
export function entryBytesOf(file: Buffer): Buffer {
  const cursor = new Cursor(file)
  const version = cursor.i16()
  if (!isKnownVersion(producerSnapshot, version)) throw malformed(`unknown producer snapshot version ${version}`, 0)
  if (cursor.u32() !== crc32c(file.subarray(AFTER_CRC))) throw malformed('a producer snapshot has a wrong checksum', 2)
  const entries = cursor.take(cursor.i32() * PRODUCER_ENTRY_BYTES)
  if (cursor.remaining > 0) throw malformed('bytes after a producer snapshot', cursor.position)
  return entries
}

export function encodeEntries(entries: readonly ProducerEntry[]): Buffer {
  return encodeProducerSnapshot(entries).subarray(SNAPSHOT_HEADER_BYTES)
}

/** A snapshot file with the encoded entries of all `parts`. */
export function snapshotOfEntries(parts: readonly Buffer[]): Buffer {
  const file = Buffer.concat([Buffer.alloc(SNAPSHOT_HEADER_BYTES), ...parts])
  file.writeInt16BE(producerSnapshot.versions[1], 0)
  file.writeInt32BE((file.length - SNAPSHOT_HEADER_BYTES) / PRODUCER_ENTRY_BYTES, AFTER_CRC)
  file.writeUInt32BE(crc32c(file.subarray(AFTER_CRC)), 2)
  return file
}

export function entryAt(entries: Buffer, position: number): ProducerEntry {
  const cursor = new Cursor(entries, position)
  return {
    producerId: cursor.i64(),
    epoch: cursor.i16(),
    lastSequence: cursor.i32(),
    lastOffset: cursor.i64(),
    offsetDelta: cursor.i32(),
    timestamp: cursor.i64(),
    coordinatorEpoch: cursor.i32(),
    currentTxnFirstOffset: cursor.i64()
  }
}

export function* entriesIn(entries: Buffer): Generator<ProducerEntry> {
  for (let position = 0; position < entries.length; position += PRODUCER_ENTRY_BYTES) yield entryAt(entries, position)
}

export function producerIdAt(entries: Buffer, position: number): number {
  return entries.readInt32BE(position) * 2 ** 32 + entries.readUInt32BE(position + 4)
}
