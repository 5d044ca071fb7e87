// The states of producers that have not written to a log recently, outside of the heap. A packed state is an entry of a
// snapshot file, so packing loses no more than a restart does. The entries are kept in blocks, in the order in which
// they were packed. Within a block they are sorted by producer id.
import {
  encodeEntries,
  entriesIn,
  entryAt,
  PRODUCER_ENTRY_BYTES,
  type ProducerEntry,
  producerIdAt
} from '../../../protocol/cluster/producer-snapshot.ts'

interface Block {
  /** Never empty. */
  entries: Buffer
  /** On the broker's monotonic clock. The timestamps in the entries were chosen by clients. */
  readonly packedMs: number
}

/** New entries are merged into the newest block while it is smaller than this, because each block takes some heap. */
const SMALL_BLOCK_BYTES = 16 * 1024
/** Merging postpones the age of the older entries, so it ends after this time. */
const MERGE_MS = 60_000

export class PackedProducers {
  /** Oldest first. */
  #blocks: Block[] = []
  #bytes = 0
  #newestBeganMs = 0

  get bytes(): number {
    return this.#bytes
  }

  get size(): number {
    return this.#bytes / PRODUCER_ENTRY_BYTES
  }

  /** When the oldest block was packed. Infinity if there is none. */
  get oldestMs(): number {
    return this.#blocks[0]?.packedMs ?? Number.POSITIVE_INFINITY
  }

  get encoded(): Buffer[] {
    return this.#blocks.map(each => each.entries)
  }

  /** The producers must not be packed already. */
  add(entries: readonly ProducerEntry[], nowMs: number): void {
    if (entries.length === 0) return
    this.#bytes += entries.length * PRODUCER_ENTRY_BYTES
    const newest = this.#blocks.at(-1)
    const merges = newest && newest.entries.length < SMALL_BLOCK_BYTES && nowMs - this.#newestBeganMs < MERGE_MS
    if (merges) this.#blocks.pop()
    else this.#newestBeganMs = nowMs
    const all = [...(merges ? entriesIn(newest.entries) : []), ...entries].sort((a, b) => a.producerId - b.producerId)
    this.#blocks.push({ entries: ownCopy(encodeEntries(all)), packedMs: nowMs })
  }

  get(producerId: number): ProducerEntry | undefined {
    const found = this.#find(producerId)
    return found && entryAt(found.block.entries, found.position)
  }

  /** Removes and returns the entry of a producer. */
  take(producerId: number): ProducerEntry | undefined {
    const found = this.#find(producerId)
    if (found === undefined) return undefined
    const { block, position } = found
    const entry = entryAt(block.entries, position)
    block.entries.copyWithin(position, position + PRODUCER_ENTRY_BYTES)
    this.#shorten(block, block.entries.length - PRODUCER_ENTRY_BYTES)
    return entry
  }

  removeWhere(isRemoved: (entry: ProducerEntry) => boolean): void {
    for (const block of this.#blocks) {
      const { entries } = block
      let length = 0
      for (let position = 0; position < entries.length; position += PRODUCER_ENTRY_BYTES) {
        if (isRemoved(entryAt(entries, position))) continue
        if (length < position) entries.copyWithin(length, position, position + PRODUCER_ENTRY_BYTES)
        length += PRODUCER_ENTRY_BYTES
      }
      this.#shorten(block, length)
    }
  }

  removeOldestBlock(): void {
    this.#bytes -= this.#blocks.shift()?.entries.length ?? 0
  }

  #shorten(block: Block, length: number): void {
    this.#bytes -= block.entries.length - length
    const rest = block.entries.subarray(0, length)
    block.entries = length < rest.buffer.byteLength / 2 ? ownCopy(rest) : rest
    if (length === 0) this.#blocks = this.#blocks.filter(each => each !== block)
  }

  #find(producerId: number): { block: Block; position: number } | undefined {
    for (const block of this.#blocks) {
      const { entries } = block
      let low = 0
      let high = entries.length / PRODUCER_ENTRY_BYTES - 1
      // A new producer usually has a higher id than all producers of a block.
      if (producerId > producerIdAt(entries, high * PRODUCER_ENTRY_BYTES)) continue
      // One lookup may search hundreds of blocks, and firstIndexNotBefore takes 430 ns for each instead of 240.
      while (low < high) {
        const middle = (low + high) >> 1
        if (producerIdAt(entries, middle * PRODUCER_ENTRY_BYTES) < producerId) low = middle + 1
        else high = middle
      }
      const position = low * PRODUCER_ENTRY_BYTES
      if (producerIdAt(entries, position) === producerId) return { block, position }
    }
    return undefined
  }
}

/** A slice would keep the whole buffer that it is part of in memory. */
function ownCopy(bytes: Buffer): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  bytes.copy(copy)
  return copy
}
