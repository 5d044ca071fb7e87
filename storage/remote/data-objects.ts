// Writes the data objects of one remote segment, several at a time. The checksum of every batch is verified on the way.
// After a failure of the store, it can go on with the objects that are missing.
import { isFailure, MoldauError } from '../../protocol/failure.ts'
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
import { BoundsReader, EMPTY_BOUNDS, joinBounds, type TimeBounds } from '../../protocol/records/time-bounds.ts'
import type { Offset, TimestampMs } from '../../protocol/types.ts'
import type { Limiter } from '../files/limiter.ts'
import type { Log } from '../log/log.ts'
import type { ObjectStore } from '../store/store.ts'
import { dataKey, type SegmentName } from './keys.ts'
import type { Chunk, Extent } from './segment-index.ts'
import type { UploadedProducers } from './uploaded-producers.ts'

/** The unit of reading and of checksums. A larger batch is a chunk of its own. */
const CHUNK_BYTES = 1024 * 1024
/** A data object ends with the chunk that reaches this size. It is in memory while it is sent. */
export const OBJECT_BYTES = 8 * CHUNK_BYTES
const OBJECTS_AT_ONCE = 4

export interface DataOptions {
  readonly store: ObjectStore
  readonly folder: string
  readonly log: Log
  /** The range must be on the local disk, and end between two batches, at or below the last stable offset. */
  readonly name: SegmentName
  /** Limits the data objects in memory, for all uploads together. */
  readonly limiter: Limiter
  /** Called after each chunk was read. A delay throttles the upload, and a rejection ends it. */
  readonly pace: (bytes: number) => Promise<void>
  /** Called with the request for each object as it begins. */
  readonly onPut?: (done: Promise<void>, bytes: number) => void
  /** For tests that need several chunks and objects from few bytes. */
  readonly sizes?: { readonly chunkBytes: number; readonly objectBytes: number }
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

export class DataObjects {
  readonly chunks: Chunk[] = []
  readonly #o: DataOptions
  readonly #producers: UploadedProducers
  #next: Offset
  /** Set when the last object is filled. */
  #last: WrittenProducers | null = null
  #filled = 0
  /** Objects that were filled, but may not have arrived. */
  readonly #unconfirmed = new Set<number>()

  constructor(o: DataOptions, producers: UploadedProducers) {
    this.#o = o
    this.#producers = producers
    this.#next = o.name.baseOffset
  }

  /** May be called again after ERR_REMOTE_STORE, and after no other failure. */
  async writeAll(): Promise<WrittenProducers> {
    const sending: Promise<void>[] = []
    const failures: unknown[] = []
    for (const object of this.#missing()) {
      if (failures.length > 0) break
      await new Promise<void>(filled => {
        const sent = this.#o.limiter.run(async () => {
          if (failures.length === 0) await this.#write(object, filled).catch(error => failures.push(error))
        })
        sending.push(sent.finally(filled))
      })
      if (sending.length === OBJECTS_AT_ONCE) await sending.shift()
    }
    await Promise.all(sending)
    if (this.#last !== null && failures.length === 0) return this.#last
    throw failures.find(each => !isFailure(each, 'ERR_REMOTE_STORE')) ?? failures[0]
  }

  *#missing(): Generator<number> {
    yield* [...this.#unconfirmed]
    while (this.#last === null) yield this.#filled
  }

  async #write(object: number, filled: () => void): Promise<void> {
    const holds = new Holds()
    const pieces: Buffer[] = []
    try {
      await (object < this.#filled ? this.#fillAgain(object, pieces, holds) : this.#fill(object, pieces, holds))
      this.#unconfirmed.add(object)
      filled()
      const done = this.#o.store.put(dataKey(this.#o.folder, this.#o.name, object), pieces)
      this.#o.onPut?.(
        done,
        pieces.reduce((sum, each) => sum + each.length, 0)
      )
      await done
      this.#unconfirmed.delete(object)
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
    this.#filled++
  }

  /** The failed request may still take effect, so the object must have the same bytes. */
  async #fillAgain(object: number, pieces: Buffer[], holds: Holds): Promise<void> {
    const { log, name, pace } = this.#o
    for (const [index, chunk] of this.chunks.entries()) {
      if (chunk.object !== object) continue
      const from = this.chunks[index - 1]?.endOffset ?? name.baseOffset
      const read = await log.read(from, { upto: chunk.endOffset, maxBytes: chunk.length, minOneMessage: true, holds })
      const checksum = read.records.reduce((sum, bytes) => crc32c(bytes, sum), 0)
      if (read.sizeInBytes !== chunk.length || checksum !== chunk.crc32c)
        throw new MoldauError('ERR_NOT_LEADER', `${log.name} has changed during an upload`)
      pieces.push(...read.records)
      await pace(chunk.length)
    }
    if (this.#last?.extent.object === object) pieces.push(this.#last.snapshot)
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
    const chunk = { ...extent, endOffset: read.endOffset, maxTimestamp: newest }
    // No consumer reads the backup of another log, so its batches need not be decompressed.
    this.chunks.push(log.config.tiering ? { ...chunk, timeBounds: await this.#boundsOf(read.records) } : chunk)
    return read.sizeInBytes
  }

  async #boundsOf(pieces: readonly Buffer[]): Promise<TimeBounds> {
    const reader = new BoundsReader()
    let bounds = EMPTY_BOUNDS
    for (const bytes of pieces) {
      for (const at of batchesOf(bytes)) {
        bounds = joinBounds(bounds, reader.boundsOf(bytes, at))
        if (reader.isTurnOver) await reader.nextTurn(this.#o.log.state.options.clock)
      }
    }
    return bounds
  }

  /** A damaged batch is reported like one that a consumer has met, so that another replica takes over. */
  #check(bytes: Buffer, at: number): void {
    try {
      checkBatch(bytes, at)
    } catch (cause) {
      const { log } = this.#o
      const error = new MoldauError('ERR_LOG_CORRUPT', `${log.name} has a corrupt batch before offset ${this.#next}`, {
        cause
      })
      log.state.options.onReadFailure?.(error)
      throw error
    }
  }
}
