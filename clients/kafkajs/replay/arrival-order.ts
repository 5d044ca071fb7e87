// Delivers the records of the partitions in the order in which they were fetched.
import { read } from '../decoding/read.ts'
import { type Order, type OrderOwner, PARTITION_BYTES, type Turn } from './order.ts'
import type { PartitionReader } from './partition-reader.ts'

/** Decoded messages take several times the memory of their records. */
const LIMITS = { maxBytes: PARTITION_BYTES, maxMessages: 500 }

export class ArrivalOrder implements Order {
  readonly maxBytesPerPartition = PARTITION_BYTES
  readonly #owner: OrderOwner
  readonly #fetched = new Set<PartitionReader>()

  constructor(owner: OrderOwner) {
    this.#owner = owner
  }

  add(): void {}

  onFetched(reader: PartitionReader): void {
    this.#fetched.add(reader)
  }

  async next(): Promise<Turn | undefined> {
    for (const reader of this.#fetched) {
      const { buffer } = reader
      if (buffer.chunks.length > 0) return await this.#decode(reader)
      this.#fetched.delete(reader)
      if (buffer.failure !== undefined) await this.#owner.recover(reader)
    }
    return undefined
  }

  async #decode(reader: PartitionReader): Promise<Turn> {
    const { buffer } = reader
    const [chunk] = buffer.chunks
    const { messages, endOffset } = await read(buffer, reader.decodedTo, LIMITS)
    reader.accept(messages, endOffset)
    buffer.moveTo(endOffset)
    if (endOffset >= reader.to) buffer.clear()
    // A partition keeps its turn until it has released memory.
    if (buffer.chunks[0] !== chunk) {
      this.#fetched.delete(reader)
      this.#fetched.add(reader)
      this.#owner.wake(reader)
    }
    return { reader, count: reader.count }
  }
}
