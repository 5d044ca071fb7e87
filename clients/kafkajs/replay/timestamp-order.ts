// Merges partitions: the next message is the one with the lowest timestamp among the next messages of all partitions.
import { sizeInBytes } from '../../../protocol/records/batch.ts'
import { firstIndexNotBefore } from '../../../protocol/search.ts'
import { decodingFailure } from '../decoding/read.ts'
import { Lookahead } from './lookahead.ts'
import { type Order, type OrderOwner, PARTITION_BYTES, type Turn } from './order.ts'
import type { PartitionReader } from './partition-reader.ts'

interface Input {
  readonly reader: PartitionReader
  readonly lookahead: Lookahead
  /** Decides between equal timestamps, so that a replay is repeatable. */
  readonly rank: number
  /** Of the reader's next message. */
  timestamp: number
}

const precedes = (timestamp: number, rank: number, other: Input): boolean =>
  timestamp < other.timestamp || (timestamp === other.timestamp && rank < other.rank)

export class TimestampOrder implements Order {
  readonly #owner: OrderOwner
  readonly #maxBytes: number
  readonly #inputs = new Map<PartitionReader, Input>()
  readonly #fetched = new Set<Input>()
  /** The inputs whose next message is not known. Nothing is delivered until they have one, or have reached their end. */
  readonly #unknown = new Set<Input>()
  /** The inputs that have a message, the earliest last. */
  readonly #sorted: Input[] = []
  #current: Input | undefined
  #largestBatchBytes = 0

  constructor(owner: OrderOwner, maxBytes: number) {
    this.#owner = owner
    this.#maxBytes = maxBytes
  }

  get #copyBytes(): number {
    return Math.min(PARTITION_BYTES, Math.ceil(this.#maxBytes / this.#inputs.size / 2))
  }

  /** Only one partition of a response can have a batch above the limit (KIP-74). */
  get maxBytesPerPartition(): number {
    return Math.max(this.#copyBytes, Math.min(PARTITION_BYTES, this.#largestBatchBytes))
  }

  add(reader: PartitionReader): void {
    const input = { reader, lookahead: new Lookahead(), rank: this.#inputs.size, timestamp: 0 }
    this.#inputs.set(reader, input)
    this.#unknown.add(input)
    this.#fetchOnce(input)
  }

  onFetched(reader: PartitionReader): void {
    this.#fetched.add(this.#inputs.get(reader)!)
  }

  async next(): Promise<Turn | undefined> {
    if (this.#current !== undefined) this.#insert(this.#current)
    this.#current = undefined
    for (const input of this.#fetched) {
      this.#fetched.delete(input)
      if (input.reader.buffer.chunks.length > 0) return await this.#copy(input)
      if (input.reader.count === 0) this.#unknown.add(input)
    }
    for (const input of this.#unknown) {
      const { reader } = input
      await this.#decode(input)
      if (reader.count === 0 && reader.decodedTo < reader.end) return undefined
      this.#unknown.delete(input)
      if (reader.count > 0) this.#insert(input)
    }
    this.#current = this.#sorted.pop()
    return this.#current && this.#turnOf(this.#current)
  }

  #turnOf({ reader, rank }: Input): Turn {
    const second = this.#sorted.at(-1)
    if (second === undefined) return { reader, count: reader.count }
    let count = 1
    while (count < reader.count && precedes(reader.timestampAt(count), rank, second)) count++
    return { reader, count }
  }

  #insert(input: Input): void {
    if (input.reader.count === 0) {
      this.#unknown.add(input)
      return
    }
    const sorted = this.#sorted
    input.timestamp = input.reader.timestampAt(0)
    const index = firstIndexNotBefore(sorted.length, at => precedes(input.timestamp, input.rank, sorted[at]!))
    sorted.splice(index, 0, input)
  }

  async #copy(input: Input): Promise<Turn> {
    const { reader, lookahead } = input
    const { buffer } = reader
    const chunk = buffer.chunks[0]!
    this.#largestBatchBytes = Math.max(this.#largestBatchBytes, sizeInBytes(chunk.records, 0))
    try {
      buffer.moveTo(await lookahead.add(chunk, this.#copyBytes))
    } catch (error) {
      throw decodingFailure(buffer, chunk.fromOffset, error)
    }
    buffer.clear()
    this.#fetchOnce(input)
    this.#owner.wake(reader)
    if (reader.count === 0) {
      this.#unknown.add(input)
      await this.#decode(input)
    }
    return { reader, count: 0 }
  }

  /** Decodes until the reader has a message, or needs a response. */
  async #decode(input: Input): Promise<void> {
    const { reader, lookahead } = input
    const { buffer } = reader
    while (reader.count === 0 && !lookahead.isEmpty) {
      const { messages, endOffset } = await lookahead.next()
      reader.accept(messages, endOffset)
    }
    if (buffer.chunks.length > 0) return
    if (reader.count === 0 && buffer.failure !== undefined) await this.#owner.recover(reader)
    else if (this.#fetchOnce(input)) this.#owner.wake(reader)
  }

  /** Allows one more response for an empty buffer, if its records can be kept. Returns whether that is a change. */
  #fetchOnce({ reader: { buffer, to }, lookahead }: Input): boolean {
    const previous = buffer.fetchEnd
    if (lookahead.hasRoom(this.#copyBytes)) buffer.fetchEnd = Math.min(to, buffer.fetchOffset! + 1)
    return buffer.fetchEnd !== previous
  }
}
