// Takes the batches for one read from chunks in memory.
import { baseOffset, lastOffset, sizeInBytes } from '../../protocol/records/batch.ts'
import type { Offset } from '../../protocol/types.ts'
import type { AbortedTransaction } from '../log/segments/aborted-index.ts'
import { hasRecordFrom } from '../log/state/consumer-read.ts'
import { allowsOversize, type ReadOptions, type ReadResult } from '../log/state/read-result.ts'
import { abortedAmong } from './chunk-map.ts'

export class ChunkRead implements ReadResult {
  readonly records: Buffer[] = []
  sizeInBytes = 0
  endOffset: Offset
  readonly #from: Offset
  readonly #o: ReadOptions
  /** By the offsets of their markers. A transaction that overlaps several chunks is named by each. */
  readonly #aborted = new Map<Offset, AbortedTransaction>()

  constructor(from: Offset, o: ReadOptions) {
    this.endOffset = this.#from = from
    this.#o = o
  }

  /** The aborted transactions that overlap the records, in the order of their markers. */
  get aborted(): AbortedTransaction[] {
    const [first] = this.records
    if (first === undefined) return []
    const found = abortedAmong([...this.#aborted.values()], baseOffset(first, 0), this.endOffset)
    return found.sort((a, b) => a.lastOffset - b.lastOffset)
  }

  /** Adds batches of the next chunk. Like `Log.readForConsumer`, it skips leading batches in which compaction has left
   *  no record for the reader. Returns the position at which a limit or the end of the chunk was reached. */
  add(bytes: Buffer, aborted: readonly AbortedTransaction[]): number {
    const o = this.#o
    let start = 0
    while (this.sizeInBytes === 0 && start < bytes.length && this.#isSkipped(bytes, start))
      start += sizeInBytes(bytes, start)
    let end = start
    while (end < bytes.length) {
      const size = sizeInBytes(bytes, end)
      const last = lastOffset(bytes, end)
      if (last >= o.upto) break
      if (this.sizeInBytes + size > o.maxBytes && (this.sizeInBytes > 0 || !allowsOversize(o, size))) break
      end += size
      this.sizeInBytes += size
      this.endOffset = last + 1
    }
    if (end > start) {
      this.records.push(bytes.subarray(start, end))
      for (const each of aborted) this.#aborted.set(each.lastOffset, each)
    }
    return end
  }

  #isSkipped(bytes: Buffer, at: number): boolean {
    return lastOffset(bytes, at) < this.#from || !hasRecordFrom(bytes, at, this.#from)
  }
}
