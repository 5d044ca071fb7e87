// Caches the newest batches of all logs in memory. So consumers and followers at the end of a log cause no disk reads.
// A cached batch is part of a larger block of memory, such as its request frame or a pool slab. The whole block stays in
// memory until its last batch is dropped, so the limit counts blocks, and the oldest block is evicted first. A batch
// that is much smaller than its block is copied, unless the block is from the pool. Only appends add batches, so reads
// of older data never evict the newest batches. Appends also evict blocks that are a few seconds old, so that light
// traffic does not fill the cache with batches that everyone has read.
import { memoryPool, type Slab } from '../../../protocol/memory-pool.ts'
import { firstIndexNotBefore } from '../../../protocol/search.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { StorageClock } from '../../files/storage-clock.ts'
import { allowsOversize, type ReadOptions, type ReadResult } from './read-result.ts'

// The cached batches of one log, oldest first. They are stored as numbers in a ring, without an object for each batch.
// A cache holds hundreds of thousands of batches for seconds: as objects, they would be copied twice by the garbage
// collector and then cause a full collection every few seconds.

/** The numbers of one batch: base offset, last offset, position in its block of memory, size. */
const FIELDS = 4
const CAPACITY_MIN = 2
const NO_NUMBERS = new Float64Array(0)
const NO_BLOCKS: never[] = []

/** An index counts from the oldest batch. The capacity is a power of two. */
export class BatchRing<Block> {
  #numbers = NO_NUMBERS
  #blocks: (Block | null)[] = NO_BLOCKS
  #first = 0
  #count = 0

  get count(): number {
    return this.#count
  }

  baseOffset(index: number): Offset {
    return this.#numbers[this.#slot(index) * FIELDS]!
  }

  lastOffset(index: number): Offset {
    return this.#numbers[this.#slot(index) * FIELDS + 1]!
  }

  position(index: number): number {
    return this.#numbers[this.#slot(index) * FIELDS + 2]!
  }

  sizeInBytes(index: number): number {
    return this.#numbers[this.#slot(index) * FIELDS + 3]!
  }

  block(index: number): Block {
    return this.#blocks[this.#slot(index)]!
  }

  push(baseOffset: Offset, lastOffset: Offset, block: Block, position: number, sizeInBytes: number): void {
    if (this.#count === this.#blocks.length) this.#resize(Math.max(CAPACITY_MIN, 2 * this.#count))
    const slot = this.#slot(this.#count++)
    const numbers = this.#numbers
    numbers[slot * FIELDS] = baseOffset
    numbers[slot * FIELDS + 1] = lastOffset
    numbers[slot * FIELDS + 2] = position
    numbers[slot * FIELDS + 3] = sizeInBytes
    this.#blocks[slot] = block
  }

  /** Removes the oldest batch and returns its block. */
  shift(): Block {
    const block = this.#take(0)
    this.#first = this.#slot(1)
    this.#removed()
    return block
  }

  /** Removes the newest batch and returns its block. */
  pop(): Block {
    const block = this.#take(this.#count - 1)
    this.#removed()
    return block
  }

  #take(index: number): Block {
    const block = this.block(index)
    this.#blocks[this.#slot(index)] = null
    return block
  }

  #removed(): void {
    const capacity = this.#blocks.length
    if (--this.#count * 8 < capacity && capacity > 4 * CAPACITY_MIN) this.#resize(capacity / 2)
  }

  #slot(index: number): number {
    return (this.#first + index) & (this.#blocks.length - 1)
  }

  #resize(capacity: number): void {
    const numbers = new Float64Array(capacity * FIELDS)
    const blocks = new Array<Block | null>(capacity).fill(null)
    for (let index = 0; index < this.#count; index++) {
      const slot = this.#slot(index)
      for (let field = 0; field < FIELDS; field++) {
        numbers[index * FIELDS + field] = this.#numbers[slot * FIELDS + field]!
      }
      blocks[index] = this.#blocks[slot]!
    }
    this.#numbers = numbers
    this.#blocks = blocks
    this.#first = 0
  }
}

const COPIES_BYTES = 64 * 1024
const COPY_BYTES_MAX = 4096
/** A small batch is copied if its frame is at least this many times larger than the batch. */
const COPY_RATIO = 8
/** A block is evicted when it has received no batch for this long. */
const KEPT_MS = 3000
/** The age of blocks is checked at each new block, and after this many batches. */
const BATCHES_PER_CHECK = 64

/** Memory that holds one or more cached batches. */
interface Block {
  readonly memory: ArrayBufferLike
  /** All bytes of `memory`. */
  readonly bytes: Buffer
  readonly slab: Slab | null
  batches: number
  /** The last check of ages at which this was the newest block. */
  usedMs: number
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
  readonly #clock: Pick<StorageClock, 'monotonicMs'> | undefined
  #unchecked = 0

  /** Without a clock, only the limit evicts blocks. */
  constructor(limitBytes: number, clock?: Pick<StorageClock, 'monotonicMs'>) {
    this.#limitBytes = limitBytes
    this.#clock = clock
  }

  /** Bytes of memory that the cache keeps in use. */
  get sizeInBytes(): number {
    return this.#sizeInBytes
  }

  add(tail: LogTail, batch: Buffer, baseOffset: Offset, lastOffset: Offset): void {
    const memory = batch.buffer
    const previous = this.#newest
    let block = previous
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
    if (block !== previous || ++this.#unchecked >= BATCHES_PER_CHECK) this.#evictOld(previous ?? block, block)
  }

  #evictOld(previous: Block, newest: Block): void {
    this.#unchecked = 0
    if (this.#clock === undefined) return
    const nowMs = this.#clock.monotonicMs()
    previous.usedMs = newest.usedMs = nowMs
    for (const block of this.#blocks.values()) {
      if (nowMs - block.usedMs < KEPT_MS) return
      evict(block)
    }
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
    const block = {
      memory,
      bytes: slab?.bytes ?? Buffer.from(memory),
      slab,
      batches: 0,
      usedMs: 0,
      tails: [],
      offsets: []
    }
    this.#blocks.set(memory, block)
    this.#sizeInBytes += block.bytes.length
    slab?.hold()
    return block
  }

  #evict(): void {
    for (const block of this.#blocks.values()) {
      evict(block)
      if (this.#sizeInBytes <= this.#limitBytes) return
    }
  }
}

function evict(block: Block): void {
  for (const [index, tail] of block.tails.entries()) tail.evict(block, block.offsets[index]!)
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
    if (batches.count === 0 || batches.baseOffset(0) > from) return -1
    return firstIndexNotBefore(batches.count, index => batches.lastOffset(index) < from)
  }
}
