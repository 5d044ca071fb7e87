// Caches the newest batches of all logs in memory. So consumers and followers at the end of a log cause no disk reads.
// A cached batch is part of a larger buffer, such as its request frame or a pool slab. The whole buffer stays in memory
// until its last batch is evicted, so the limit counts buffers, not batches. A batch that is much smaller than its
// buffer is copied, unless the buffer is from the pool. The oldest batches of all logs are evicted first. Only appends
// add batches, so reads of older data never evict the newest batches.
import assert from 'node:assert/strict'
import { memoryPool, type Slab } from '../../protocol/memory-pool.ts'
import type { Offset } from '../../protocol/types.ts'
import type { ReadOptions, ReadResult } from './read-result.ts'

const SLAB_BYTES = 64 * 1024
const COPY_BYTES_MAX = 4096
/** A small batch is copied if its frame is at least this many times larger than the batch. */
const COPY_RATIO = 8

/** A memory block that holds one or more cached batches. */
interface Backing {
  readonly memory: ArrayBufferLike
  readonly slab: Slab | null
  batches: number
}

interface CachedBatch {
  tail: LogTail | null
  readonly baseOffset: Offset
  readonly lastOffset: Offset
  /** Replaced by an empty buffer when the batch is dropped, so that the memory is freed even while this entry is still
   *  in the eviction queue. */
  buffer: Buffer
  backing: Backing | null
}

const NO_BYTES = Buffer.alloc(0)

export class TailCache {
  readonly #limitBytes: number
  #sizeInBytes = 0
  /** The eviction queue. The oldest batch is at index `#from`. Entries whose `tail` is null were already dropped. */
  #queue: CachedBatch[] = []
  #from = 0
  readonly #backings = new Map<ArrayBufferLike, Backing>()
  #slab: Buffer = Buffer.alloc(0)
  #slabUsed = 0

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes
  }

  /** Bytes of memory that the cache keeps in use. */
  get sizeInBytes(): number {
    return this.#sizeInBytes
  }

  add(tail: LogTail, buffer: Buffer, baseOffset: Offset, lastOffset: Offset): CachedBatch {
    const slab = memoryPool.slabOf(buffer)
    // A slab of the pool consists mostly of batches, so copying a batch from it would save little memory.
    const kept = slab === null && this.#isWasteful(buffer) ? this.#copy(buffer) : buffer
    const batch = { tail, baseOffset, lastOffset, buffer: kept, backing: this.#hold(kept, slab) }
    this.#queue.push(batch)
    while (this.#from < this.#queue.length && (this.#sizeInBytes > this.#limitBytes || this.#isOldestDropped())) {
      this.#evictOldest()
    }
    return batch
  }

  /** Releases the memory of a batch that is evicted, or that is no longer part of its log. */
  drop(batch: CachedBatch): void {
    batch.tail = null
    if (batch.backing) this.#release(batch.backing)
    batch.buffer = NO_BYTES
    batch.backing = null
  }

  #isOldestDropped(): boolean {
    return (this.#queue[this.#from] as CachedBatch).tail === null
  }

  #isWasteful(buffer: Buffer): boolean {
    return buffer.length <= COPY_BYTES_MAX && buffer.length * COPY_RATIO < buffer.buffer.byteLength
  }

  #copy(buffer: Buffer): Buffer {
    if (this.#slabUsed + buffer.length > this.#slab.length) {
      this.#slab = Buffer.allocUnsafeSlow(SLAB_BYTES)
      this.#slabUsed = 0
    }
    const copy = this.#slab.subarray(this.#slabUsed, this.#slabUsed + buffer.length)
    this.#slabUsed += buffer.length
    buffer.copy(copy)
    return copy
  }

  #hold({ buffer: memory }: Buffer, slab: Slab | null): Backing {
    let backing = this.#backings.get(memory)
    if (backing === undefined) {
      backing = { memory, slab, batches: 0 }
      this.#backings.set(memory, backing)
      this.#sizeInBytes += memory.byteLength
      slab?.hold()
    }
    backing.batches++
    return backing
  }

  #release(backing: Backing): void {
    assert(backing.batches > 0)
    if (--backing.batches > 0) return
    this.#backings.delete(backing.memory)
    this.#sizeInBytes -= backing.memory.byteLength
    backing.slab?.letGo()
  }

  #evictOldest(): void {
    const batch = this.#queue[this.#from++] as CachedBatch
    if (batch.tail) {
      batch.tail.evict(batch)
      this.drop(batch)
    }
    if (this.#from > 1024 && this.#from * 2 > this.#queue.length) {
      this.#queue = this.#queue.slice(this.#from)
      this.#from = 0
    }
  }
}

/** The cached batches of one log. These are always the newest batches of the log, without gaps. */
export class LogTail {
  readonly #cache: TailCache
  #batches: CachedBatch[] = []
  #from = 0

  constructor(cache: TailCache) {
    this.#cache = cache
  }

  append(buffer: Buffer, baseOffset: Offset, lastOffset: Offset): void {
    const batch = this.#cache.add(this, buffer, baseOffset, lastOffset)
    // A batch that is larger than the whole cache was evicted immediately, and its `tail` is null.
    if (batch.tail) this.#batches.push(batch)
  }

  /** Called by the cache when it evicts the oldest batch of this log. */
  evict(batch: CachedBatch): void {
    if (this.#from === this.#batches.length) return
    assert.equal(this.#batches[this.#from], batch)
    this.#batches[this.#from++] = undefined as unknown as CachedBatch
    if (this.#from > 64 && this.#from * 2 > this.#batches.length) {
      this.#batches = this.#batches.slice(this.#from)
      this.#from = 0
    }
  }

  /** Returns whole batches, beginning with the one that contains `from`. Returns null if that batch is not cached. */
  read(from: Offset, o: ReadOptions): ReadResult | null {
    let index = this.#find(from)
    if (index < 0) return null
    const records: Buffer[] = []
    let size = 0
    let endOffset = from
    for (; index < this.#batches.length; index++) {
      const batch = this.#batches[index] as CachedBatch
      if (batch.lastOffset >= o.upto) break
      if (size + batch.buffer.length > o.maxBytes && !(o.minOneMessage && size === 0)) break
      records.push(batch.buffer)
      const slab = batch.backing?.slab
      if (slab) {
        if (o.holds) o.holds.add(slab)
        else slab.lend()
      }
      size += batch.buffer.length
      endOffset = batch.lastOffset + 1
    }
    return { records, sizeInBytes: size, endOffset }
  }

  /** Total size of the whole batches below `upto`, beginning with the one that contains `from`. Counting stops at
   *  `enough`. Null if the first of these batches is not cached. */
  sizeBetween(from: Offset, upto: Offset, enough: number): number | null {
    let index = this.#find(from)
    if (index < 0) return null
    let size = 0
    for (; index < this.#batches.length && size < enough; index++) {
      const batch = this.#batches[index] as CachedBatch
      if (batch.lastOffset >= upto) break
      size += batch.buffer.length
    }
    return size
  }

  /** Drops the batches that end at or after `offset`. */
  truncateTo(offset: Offset): void {
    while (this.#batches.length > this.#from) {
      const batch = this.#batches[this.#batches.length - 1] as CachedBatch
      if (batch.lastOffset < offset) return
      this.#cache.drop(batch)
      this.#batches.pop()
    }
  }

  /** Drops the batches that begin before `offset`, because compaction has replaced or removed them on the disk. */
  dropBefore(offset: Offset): void {
    for (let batch = this.#batches[this.#from]; batch && batch.baseOffset < offset; batch = this.#batches[this.#from]) {
      this.#cache.drop(batch)
      this.evict(batch)
    }
  }

  clear(): void {
    this.truncateTo(-1)
  }

  /** Index of the batch that contains `from`. The result is -1 if that batch is older than all cached batches. */
  #find(from: Offset): number {
    let low = this.#from
    let high = this.#batches.length
    if (low === high || (this.#batches[low] as CachedBatch).baseOffset > from) return -1
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#batches[middle] as CachedBatch).lastOffset < from) low = middle + 1
      else high = middle
    }
    return low
  }
}
