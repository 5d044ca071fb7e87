// The producer snapshot files of one log. `<offset>.snapshot` contains the state of all producers after the batches
// below that offset. A snapshot is written when a segment is rolled, at checkpoints, and when the log is closed. The
// two newest snapshots are kept, and so is every snapshot at the base offset of a segment. If the log is truncated and
// grows again, a snapshot beyond its end would be wrong. So recovery and truncation delete the snapshots beyond the log
// end.
// The snapshots also store the metadata of each producer's recent batches, so that a retried batch is recognized as a duplicate after a
// restart. Kafka's producer snapshots describe only the newest batch of a producer. moldau describes the four previous
// batches in a second file next to each snapshot. Kafka ignores the second file. That file is not synced and may be
// lost in a power failure. If the file is missing, storage/log/older-search.ts finds the batches in the log.

import {
  encodeProducerSnapshot,
  entriesIn,
  entryBytesOf,
  PRODUCER_ENTRY_BYTES,
  SNAPSHOT_HEADER_BYTES
} from '../../../protocol/cluster/producer-snapshot.ts'
import { isFailure } from '../../../protocol/failure.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import { filePath } from '../segments/file-names.ts'
import { lacksBatches, type ProducerStates, prependBatch } from './producers.ts'

/** Position of the checksum in a producer snapshot. The file of older batches begins with a copy of that checksum,
 *  which identifies the snapshot that the file belongs to. */
const CHECKSUM_AT = 2
const CHECKSUM_BYTES = 4

/** Encodes the older batches in the format of Kafka's snapshots, newest first. Returns null if there are none. */
export function encodeOlderBatches(producers: ProducerStates, snapshot: Buffer): Buffer | null {
  const entries = []
  for (const { producerId, producerEpoch: epoch, batches } of producers.unpacked()) {
    for (let index = batches.length - 2; index >= 0; index--) {
      const { lastSequence, lastOffset, offsetDelta, timestamp } = batches[index]!
      const none = { coordinatorEpoch: -1, currentTxnFirstOffset: -1 }
      entries.push({ producerId, epoch, lastSequence, lastOffset, offsetDelta, timestamp, ...none })
    }
  }
  if (entries.length === 0) return null
  return Buffer.concat([snapshot.subarray(CHECKSUM_AT, CHECKSUM_AT + CHECKSUM_BYTES), encodeProducerSnapshot(entries)])
}

/** Adds the older batches to the producers that were loaded from `snapshot`. Ignores `bytes` if they belong to another
 *  snapshot. */
export function readOlderBatches(producers: ProducerStates, bytes: Buffer, snapshot: Buffer): void {
  if (bytes.length < CHECKSUM_BYTES || bytes.readUInt32BE(0) !== snapshot.readUInt32BE(CHECKSUM_AT)) return
  try {
    for (const { producerId, ...batch } of entriesIn(entryBytesOf(bytes.subarray(CHECKSUM_BYTES)))) {
      const { lastSequence, lastOffset, offsetDelta, timestamp } = batch
      const state = producers.get(producerId)
      if (state) prependBatch(state, { lastSequence, lastOffset, offsetDelta, timestamp })
    }
  } catch (error) {
    if (!isFailure(error)) throw error
  }
}

const OLDER_SUFFIX = '.older'

/** The encoded producer state of a log at one moment. */
export interface ProducerFiles {
  readonly snapshot: Buffer
  readonly older: Buffer | null
}

export function encodeProducers(producers: ProducerStates): ProducerFiles {
  const snapshot = producers.takeSnapshot()
  return { snapshot, older: encodeOlderBatches(producers, snapshot) }
}

/** Both files in one piece, as the object store has them. */
export function joinedProducers(producers: ProducerStates): Buffer {
  const { snapshot, older } = encodeProducers(producers)
  return older === null ? snapshot : Buffer.concat([snapshot, older])
}

export function splitProducers(joined: Buffer): ProducerFiles {
  const end = SNAPSHOT_HEADER_BYTES + PRODUCER_ENTRY_BYTES * joined.readInt32BE(CHECKSUM_AT + CHECKSUM_BYTES)
  return { snapshot: joined.subarray(0, end), older: end < joined.length ? joined.subarray(end) : null }
}

export function readProducers(producers: ProducerStates, files: ProducerFiles, offset: Offset): void {
  producers.readSnapshot(files.snapshot, offset)
  if (files.older !== null) readOlderBatches(producers, files.older, files.snapshot)
}

export class ProducerSnapshots {
  readonly #files: Files
  #directory: () => string
  /** The offsets of the existing snapshots, in ascending order. */
  #offsets: Offset[]
  /** The snapshot that was last read or written. */
  #last: { readonly offset: Offset; readonly crc: number } | null = null

  constructor(files: Files, directory: () => string, offsets: Iterable<Offset>) {
    this.#files = files
    this.#directory = directory
    this.#offsets = [...offsets].sort((a, b) => a - b)
  }

  /** Called when the log's directory was renamed. A new log may take the old name, so later writes must not use the old
   *  path. */
  moveTo(directory: string): void {
    this.#directory = () => directory
  }

  get offsets(): readonly Offset[] {
    return this.#offsets
  }

  /** The checksum that the snapshot at `offset` must have, or -1 if it is unknown. */
  crcAt(offset: Offset): number {
    return this.#last?.offset === offset ? this.#last.crc : -1
  }

  expect(offset: Offset, crc: number): void {
    this.#last = { offset, crc }
  }

  /** The offsets of the snapshots at or below `offset`, newest first. */
  atOrBelow(offset: Offset): Offset[] {
    return this.#offsets.filter(known => known <= offset).reverse()
  }

  /** Replaces the state in `producers` by the snapshot at `offset`. Returns false without any change if the snapshot
   *  cannot be read. */
  async load(offset: Offset, producers: ProducerStates): Promise<boolean> {
    const snapshot = await this.#files.readFile(this.#path(offset))
    if (snapshot === null || snapshot.length < SNAPSHOT_HEADER_BYTES) return false
    const crc = snapshot.readUInt32BE(CHECKSUM_AT)
    if (this.crcAt(offset) >= 0 && this.crcAt(offset) !== crc) return false
    try {
      producers.readSnapshot(snapshot, offset)
    } catch (error) {
      if (!isFailure(error)) throw error
      return false
    }
    this.expect(offset, crc)
    if (![...producers.unpacked()].some(lacksBatches)) return true
    const older = await this.#files.readFile(this.#path(offset) + OLDER_SUFFIX)
    if (older !== null) readOlderBatches(producers, older, snapshot)
    return true
  }

  /** Writes a snapshot, which is durable only after the directory is synced too. */
  async write(offset: Offset, { snapshot, older }: ProducerFiles, urgent: boolean): Promise<void> {
    if (older !== null) this.#files.close(this.#create(this.#path(offset) + OLDER_SUFFIX, older), true)
    const fd = this.#create(this.#path(offset), snapshot)
    try {
      this.#add(offset, snapshot)
      await this.#files.fdatasync(fd, urgent)
    } finally {
      this.#files.close(fd, true)
    }
  }

  /** For a snapshot beyond the recovery point, which no recovery depends on. */
  writeUnsynced(offset: Offset, { snapshot, older }: ProducerFiles): void {
    if (older !== null) this.#files.close(this.#create(this.#path(offset) + OLDER_SUFFIX, older), true)
    this.#files.close(this.#create(this.#path(offset), snapshot), true)
    this.#add(offset, snapshot)
  }

  /** Writes a snapshot durably. A crash leaves the new file or the old one. */
  async replace(offset: Offset, snapshot: Buffer): Promise<void> {
    await this.#files.writeFileAtomically(this.#path(offset), snapshot)
    this.#add(offset, snapshot)
  }

  /** Writes the file of older batches durably. A tiered log may soon lack the batches from which it could be rebuilt. */
  async replaceOlder(offset: Offset, older: Buffer): Promise<void> {
    await this.#files.writeFileAtomically(this.#path(offset) + OLDER_SUFFIX, older)
  }

  #create(path: string, bytes: Buffer): number {
    const fd = this.#files.open(path, 'create')
    try {
      this.#files.ftruncate(fd, 0)
      this.#files.writev(fd, [bytes], 0)
      return fd
    } catch (error) {
      this.#files.close(fd, true)
      throw error
    }
  }

  #add(offset: Offset, snapshot: Buffer): void {
    this.expect(offset, snapshot.readUInt32BE(CHECKSUM_AT))
    if (this.#offsets.includes(offset)) return
    this.#offsets.push(offset)
    this.#offsets.sort((a, b) => a - b)
  }

  async deleteAbove(offset: Offset): Promise<void> {
    await this.#delete(known => known > offset)
  }

  async deleteBelow(offset: Offset): Promise<void> {
    await this.#delete(known => known < offset)
  }

  /** Deletes snapshots that recovery does not need: all except those at the offsets `kept` and the newest two. */
  async prune(kept: ReadonlySet<Offset>): Promise<void> {
    const newest = new Set(this.#offsets.slice(-2))
    await this.#delete(known => !kept.has(known) && !newest.has(known))
  }

  async delete(offset: Offset): Promise<void> {
    await this.#delete(known => known === offset)
  }

  async #delete(isDoomed: (offset: Offset) => boolean): Promise<void> {
    const doomed = this.#offsets.filter(isDoomed)
    if (doomed.length === 0) return
    this.#offsets = this.#offsets.filter(offset => !isDoomed(offset))
    const paths = doomed.flatMap(offset => [this.#path(offset), this.#path(offset) + OLDER_SUFFIX])
    await Promise.all(paths.map(path => this.#files.unlink(path)))
  }

  #path(offset: Offset): string {
    return filePath(this.#directory(), offset, 'snapshot')
  }
}
