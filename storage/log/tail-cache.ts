// Caches the newest batches of all logs in memory. So consumers and followers at the end of a log cause no disk reads.
// A cached batch is part of a larger block of memory, such as its request frame or a pool slab. The whole block stays in
// memory until its last batch is dropped, so the limit counts blocks, and the oldest block is evicted first. A batch
// that is much smaller than its block is copied, unless the block is from the pool. Only appends add batches, so reads
// of older data never evict the newest batches.
import { memoryPool, type Slab } from '../../protocol/memory-pool.ts'
import type { Offset } from '../../protocol/types.ts'
import { BatchRing } from './batch-ring.ts'
import { allowsOversize, type ReadOptions, type ReadResult } from './read-result.ts'

const COPIES_BYTES = 64 * 1024
const COPY_BYTES_MAX = 4096
/** A small batch is copied if its frame is at least this many times larger than the batch. */
const COPY_RATIO = 8

/** Memory that holds one or more cached batches. */
interface Block {
  readonly memory: ArrayBufferLike
  /** All bytes of `memory`. */
  readonly bytes: Buffer
  readonly slab: Slab | null
  batches: number
  /** The logs that have added batches. An entry is appended whenever a log changes to this block from another one. */
  readonly tails: LogTail[]
  /** For each entry of `tails`, the base offset of the log's first batch after that change. */
  readonly offsets: Offset[]
}

export class TailCache {
  readonly #limitBytes: number
  #sizeInBytes = 0
  /** Oldest first. */
  readonly #blocks = new Map<ArrayBufferLike, Block>()
  #newest: Block | null = null
  /** The memory into which small batches are copied. */
  #copies: Buffer = Buffer.alloc(0)
  #copiesUsed = 0

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes
  }

  /** Bytes of memory that the cache keeps in use. */
  get sizeInBytes(): number {
    return this.#sizeInBytes
  }

  add(tail: LogTail, batch: Buffer, baseOffset: Offset, lastOffset: Offset): void {
    const memory = batch.buffer
    let block = this.#newest
    let kept = batch
    // A slab of the pool consists mostly of batches, so copying a batch from it would save little memory.
    if (block?.memory !== memory || block.slab === null) {
      const slab = memoryPool.slabOf(batch)
      if (slab === null && isWasteful(batch)) kept = this.#copy(batch)
      block = this.#newest = this.#blockOf(kept.buffer, slab)
    }
    block.batches++
    tail.push(baseOffset, lastOffset, block, kept)
    if (this.#sizeInBytes > this.#limitBytes) this.#evict()
  }

  /** Called for each batch that a log drops. */
  release(block: Block): void {
    if (--block.batches > 0) return
    this.#blocks.delete(block.memory)
    if (this.#newest === block) this.#newest = null
    this.#sizeInBytes -= block.bytes.length
    block.slab?.letGo()
  }

  #copy(batch: Buffer): Buffer {
    if (this.#copiesUsed + batch.length > this.#copies.length) {
      this.#copies = Buffer.allocUnsafeSlow(COPIES_BYTES)
      this.#copiesUsed = 0
    }
    const copy = this.#copies.subarray(this.#copiesUsed, this.#copiesUsed + batch.length)
    this.#copiesUsed += batch.length
    batch.copy(copy)
    return copy
  }

  #blockOf(memory: ArrayBufferLike, slab: Slab | null): Block {
    const known = this.#blocks.get(memory)
    if (known !== undefined) return known
    const block = { memory, bytes: slab?.bytes ?? Buffer.from(memory), slab, batches: 0, tails: [], offsets: [] }
    this.#blocks.set(memory, block)
    this.#sizeInBytes += block.bytes.length
    slab?.hold()
    return block
  }

  #evict(): void {
    for (const block of this.#blocks.values()) {
      for (const [index, tail] of block.tails.entries()) tail.evict(block, block.offsets[index] as Offset)
      if (this.#sizeInBytes <= this.#limitBytes) return
    }
  }
}

function isWasteful(batch: Buffer): boolean {
  return batch.length <= COPY_BYTES_MAX && batch.length * COPY_RATIO < batch.buffer.byteLength
}

/** The cached batches of one log. These are always the newest batches of the log, without gaps. */
export class LogTail {
  readonly #cache: TailCache
  readonly #batches = new BatchRing<Block>()

  constructor(cache: TailCache) {
    this.#cache = cache
  }

  append(batch: Buffer, baseOffset: Offset, lastOffset: Offset): void {
    this.#cache.add(this, batch, baseOffset, lastOffset)
  }

  /** Called by the cache with the block that holds the batch. */
  push(baseOffset: Offset, lastOffset: Offset, block: Block, batch: Buffer): void {
    const batches = this.#batches
    if (batches.count === 0 || batches.block(batches.count - 1) !== block) {
      block.tails.push(this)
      block.offsets.push(baseOffset)
    }
    batches.push(baseOffset, lastOffset, block, batch.byteOffset, batch.length)
  }

  /** Called by the cache. Drops the consecutive batches in `block` that begin at `from`, and all older batches. */
  evict(block: Block, from: Offset): void {
    const batches = this.#batches
    this.dropBefore(from)
    while (batches.count > 0 && batches.block(0) === block) this.#cache.release(batches.shift())
  }

  /** Returns whole batches, beginning with the one that contains `from`. Returns null if that batch is not cached. */
  read(from: Offset, o: ReadOptions): ReadResult | null {
    const batches = this.#batches
    let index = this.#find(from)
    if (index < 0) return null
    const records: Buffer[] = []
    let size = 0
    let endOffset = from
    for (; index < batches.count && batches.lastOffset(index) < o.upto; index++) {
      const batchBytes = batches.sizeInBytes(index)
      if (size + batchBytes > o.maxBytes && !(size === 0 && allowsOversize(o, batchBytes))) break
      const { bytes, slab } = batches.block(index)
      const position = batches.position(index)
      records.push(bytes.subarray(position, position + batchBytes))
      if (slab) {
        if (o.holds) o.holds.add(slab)
        else slab.lend()
      }
      size += batchBytes
      endOffset = batches.lastOffset(index) + 1
    }
    return { records, sizeInBytes: size, endOffset }
  }

  /** Total size of the whole batches below `upto`, beginning with the one that contains `from`. Counting stops at
   *  `enough`. Null if the first of these batches is not cached. */
  sizeBetween(from: Offset, upto: Offset, enough: number): number | null {
    const batches = this.#batches
    let index = this.#find(from)
    if (index < 0) return null
    let size = 0
    for (; index < batches.count && size < enough && batches.lastOffset(index) < upto; index++) {
      size += batches.sizeInBytes(index)
    }
    return size
  }

  /** Drops the batches that end at or after `offset`. */
  truncateTo(offset: Offset): void {
    const batches = this.#batches
    while (batches.count > 0 && batches.lastOffset(batches.count - 1) >= offset) this.#cache.release(batches.pop())
  }

  /** Drops the batches that begin before `offset`, for example because compaction has replaced them on the disk. */
  dropBefore(offset: Offset): void {
    const batches = this.#batches
    while (batches.count > 0 && batches.baseOffset(0) < offset) this.#cache.release(batches.shift())
  }

  clear(): void {
    this.truncateTo(-1)
  }

  /** Index of the batch that contains `from`. The result is -1 if that batch is older than all cached batches. */
  #find(from: Offset): number {
    const batches = this.#batches
    let low = 0
    let high = batches.count
    if (high === 0 || batches.baseOffset(0) > from) return -1
    while (low < high) {
      const middle = (low + high) >> 1
      if (batches.lastOffset(middle) < from) low = middle + 1
      else high = middle
    }
    return low
  }
}
