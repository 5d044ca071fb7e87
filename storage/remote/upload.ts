// Copies a range of a log to the object store as one remote segment. The data objects are written first, several at a
// time, and the index last, so a segment with an index is whole. The checksum of every batch is verified on the way.
import assert from 'node:assert/strict'
import type { RemoteSegment } from '../../protocol/cluster/remote-log.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { Holds, memoryPool } from '../../protocol/memory-pool.ts'
import {
  baseTimestamp,
  batchesOf,
  checkBatch,
  hasDeleteHorizon,
  maxTimestamp,
  NO_TIMESTAMP,
  timestampTypeOf
} from '../../protocol/records/batch.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { Offset, TimestampMs, Uuid } from '../../protocol/types.ts'
import type { Limiter } from '../files/limiter.ts'
import type { Log } from '../log/log.ts'
import { abortedBetween } from '../log/read/committed-read.ts'
import type { ObjectStore } from '../store/store.ts'
import { encodeDocument } from './documents.ts'
import { dataKey, indexKey, type SegmentName } from './keys.ts'
import { type Chunk, type Extent, INDEX, type SegmentIndex } from './segment-index.ts'
import { UploadedProducers } from './uploaded-producers.ts'

/** The unit of reading and of checksums. A larger batch is a chunk of its own. */
const CHUNK_BYTES = 1024 * 1024
/** A data object ends with the chunk that reaches this size. It is in memory while it is sent. */
const OBJECT_BYTES = 8 * CHUNK_BYTES
const OBJECTS_AT_ONCE = 4

export interface UploadOptions {
  readonly store: ObjectStore
  readonly folder: string
  readonly log: Log
  readonly topicId: Uuid
  /** The range must be on the local disk, and end between two batches, at or below the last stable offset. */
  readonly name: SegmentName
  /** The producer snapshot at the base offset. If null, it is worked out from the local log. */
  readonly producers: Buffer | null
  /** Limits the data objects in memory, for all uploads together. */
  readonly limiter: Limiter
  /** Called after each chunk was read. A delay throttles the upload, and a rejection ends it. */
  readonly pace: (bytes: number) => Promise<void>
  /** For tests that need several chunks and objects from few bytes. */
  readonly sizes?: { readonly chunkBytes: number; readonly objectBytes: number }
}

export interface Uploaded {
  readonly segment: RemoteSegment
  /** The epoch of the last record. */
  readonly lastEpoch: number
  /** The producer snapshot at the end offset. */
  readonly producers: Buffer
}

/** If this rejects, no request is under way, but some objects may exist. */
export async function uploadSegment(o: UploadOptions): Promise<Uploaded> {
  const { store, folder, log, name, topicId } = o
  const { state } = log
  assert(name.baseOffset < name.endOffset && name.endOffset <= log.logEndOffset)
  const truncations = state.truncation.count
  const aborted = abortedBetween(state, name.baseOffset, name.endOffset)
  const epochs = log.epochs.entries.filter(each => each.startOffset < name.endOffset)
  const objects = new DataObjects(o, await UploadedProducers.at(log, name.baseOffset, o.producers))
  const { snapshot, extent } = await objects.writeAll()
  if (state.truncation.isRunning || state.truncation.count !== truncations)
    throw new MoldauError('ERR_NOT_LEADER', `${log.name} was truncated during an upload`)
  const { chunks } = objects
  const uploadedMs = state.options.clock.nowMs()
  const newest = chunks.reduce((max, each) => Math.max(max, each.maxTimestamp), NO_TIMESTAMP)
  const segment: RemoteSegment = {
    ...name,
    maxTimestamp: newest < 0 ? Math.floor(uploadedMs) : newest,
    sizeInBytes: chunks.reduce((sum, each) => sum + each.length, 0),
    objects: extent.object + 1
  }
  const index: SegmentIndex = {
    ...log.topicPartition,
    topicId,
    segment,
    uploadedMs,
    chunks,
    aborted,
    epochs,
    producers: extent
  }
  await store.put(indexKey(folder, segment), encodeDocument(INDEX, index))
  return { segment, lastEpoch: epochs.at(-1)?.epoch ?? -1, producers: snapshot }
}

/** moldau 0.1 stored the largest timestamp as the client had sent it, and one that is too low would let the segment expire
 *  early. The base timestamp is that of the first record. */
function largestTimestampOf(bytes: Buffer, at: number): TimestampMs {
  const hasFirst = timestampTypeOf(bytes, at) === 'CreateTime' && !hasDeleteHorizon(bytes, at)
  return Math.max(maxTimestamp(bytes, at), hasFirst ? baseTimestamp(bytes, at) : NO_TIMESTAMP)
}

interface WrittenProducers {
  readonly snapshot: Buffer
  readonly extent: Extent
}

class DataObjects {
  readonly chunks: Chunk[] = []
  readonly #o: UploadOptions
  readonly #producers: UploadedProducers
  #next: Offset
  /** Set when the last object is filled. */
  #last: WrittenProducers | null = null
  readonly #failures: unknown[] = []

  constructor(o: UploadOptions, producers: UploadedProducers) {
    this.#o = o
    this.#producers = producers
    this.#next = o.name.baseOffset
  }

  async writeAll(): Promise<WrittenProducers> {
    const sending: Promise<void>[] = []
    for (let object = 0; this.#last === null && this.#failures.length === 0; object++) {
      await new Promise<void>(filled => {
        const sent = this.#o.limiter.run(() => this.#write(object, filled))
        sending.push(sent.catch(error => void this.#failures.push(error)).finally(filled))
      })
      if (sending.length === OBJECTS_AT_ONCE) await sending.shift()
    }
    await Promise.all(sending)
    if (this.#last === null || this.#failures.length > 0) throw this.#failures[0]
    return this.#last
  }

  async #write(object: number, filled: () => void): Promise<void> {
    const holds = new Holds()
    const pieces: Buffer[] = []
    try {
      await this.#fill(object, pieces, holds)
      filled()
      await this.#o.store.put(dataKey(this.#o.folder, this.#o.name, object), pieces)
    } catch (error) {
      // A call that has failed may go on reading this memory.
      for (const piece of pieces) memoryPool.slabOf(piece)?.lend()
      throw error
    } finally {
      holds.letGo()
    }
  }

  /** Pooled memory spares the garbage collector, whose pauses would delay other requests. */
  async #fill(object: number, pieces: Buffer[], holds: Holds): Promise<void> {
    const { name, sizes, pace } = this.#o
    let position = 0
    while (this.#next < name.endOffset && position < (sizes?.objectBytes ?? OBJECT_BYTES)) {
      const length = await this.#readChunk(pieces, holds, object, position)
      position += length
      await pace(length)
    }
    if (this.#next >= name.endOffset) {
      const snapshot = this.#producers.snapshot()
      pieces.push(snapshot)
      this.#last = { snapshot, extent: { object, position, length: snapshot.length, crc32c: crc32c(snapshot) } }
    }
  }

  /** Adds the next chunk to `pieces`, and returns its length. */
  async #readChunk(pieces: Buffer[], holds: Holds, object: number, position: number): Promise<number> {
    const { log, name, sizes } = this.#o
    const maxBytes = sizes?.chunkBytes ?? CHUNK_BYTES
    const read = await log.read(this.#next, { upto: name.endOffset, maxBytes, minOneMessage: true, holds })
    // Compaction may have left no batch in the rest of the range.
    this.#next = read.sizeInBytes === 0 ? name.endOffset : read.endOffset
    if (read.sizeInBytes === 0) return 0
    let newest: TimestampMs = NO_TIMESTAMP
    let checksum = 0
    for (const bytes of read.records) {
      for (const at of batchesOf(bytes)) {
        this.#check(bytes, at)
        this.#producers.update(bytes, at)
        newest = Math.max(newest, largestTimestampOf(bytes, at))
      }
      checksum = crc32c(bytes, checksum)
      pieces.push(bytes)
    }
    const extent = { object, position, length: read.sizeInBytes, crc32c: checksum }
    this.chunks.push({ ...extent, endOffset: read.endOffset, maxTimestamp: newest })
    return read.sizeInBytes
  }

  /** A damaged batch is reported like one that a consumer has met, so that another replica takes over. */
  #check(bytes: Buffer, at: number): void {
    try {
      checkBatch(bytes, at)
    } catch (cause) {
      const { log } = this.#o
      const error = new MoldauError('ERR_LOG_CORRUPT', `${log.name} has a damaged batch before offset ${this.#next}`, {
        cause
      })
      log.state.options.onReadFailure?.(error)
      throw error
    }
  }
}
