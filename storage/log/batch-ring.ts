// The cached batches of one log, oldest first. They are stored as numbers in a ring, without an object for each batch.
// A cache holds hundreds of thousands of batches for seconds: as objects, they would be copied twice by the garbage
// collector and then cause a full collection every few seconds.
import type { Offset } from '../../protocol/types.ts'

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
    return this.#numbers[this.#slot(index) * FIELDS] as Offset
  }

  lastOffset(index: number): Offset {
    return this.#numbers[this.#slot(index) * FIELDS + 1] as Offset
  }

  position(index: number): number {
    return this.#numbers[this.#slot(index) * FIELDS + 2] as number
  }

  sizeInBytes(index: number): number {
    return this.#numbers[this.#slot(index) * FIELDS + 3] as number
  }

  block(index: number): Block {
    return this.#blocks[this.#slot(index)] as Block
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
        numbers[index * FIELDS + field] = this.#numbers[slot * FIELDS + field] as number
      }
      blocks[index] = this.#blocks[slot] as Block
    }
    this.#numbers = numbers
    this.#blocks = blocks
    this.#first = 0
  }
}
