// Summarises what a reader of a whole compacted log is left with: the newest committed record of each key, unless it is a
// tombstone. Replicas that compact at different times differ in bytes, but have the same summary. Without I/O.
import { readMarker } from '../../protocol/cluster/marker.ts'
import { baseOffset, isControl, isTransactional, producerId, recordCount } from '../../protocol/records/batch.ts'
import { RecordCursor } from '../../protocol/records/records.ts'
import type { Offset } from '../../protocol/types.ts'
import type { OffsetMap } from '../cleaner/offset-map.ts'

/** The keys of open transactions are on the heap. */
const PENDING_MAX = 100_000

interface Transaction {
  readonly records: [key: Buffer, version: number][]
  /** Whether one of its batches is watched. */
  isWatched: boolean
  /** Whether consumers would be told that it was aborted. */
  isIndexed: boolean
}

export interface LiveRecordsOptions {
  readonly map: OffsetMap
  /** The summary also says how the transactions of the batches with these offsets end. */
  readonly isWatched: (offset: Offset) => boolean
  /** Whether the index of aborted transactions has the batch. Absent: the index agrees with the markers. */
  readonly isAborted?: (batch: Buffer) => boolean
}

export class LiveRecords {
  readonly #o: LiveRecordsOptions
  readonly #open = new Map<number, Transaction>()
  readonly #endings: string[] = []
  #pending = 0
  #count = 0
  /** Of the hashes of the live offsets. */
  #sums = new Int32Array(2)
  #isTooLarge = false

  constructor(options: LiveRecordsOptions) {
    this.#o = options
  }

  /** Null if the log has more keys than there is memory for. */
  get summary(): string | null {
    const open = [...this.#open.keys()].sort((a, b) => a - b)
    return this.#isTooLarge ? null : JSON.stringify([this.#count, ...this.#sums, this.#endings, open])
  }

  /** Takes the sound batches in the order of their offsets. */
  add(batch: Buffer): void {
    if (this.#isTooLarge || recordCount(batch, 0) === 0) return
    if (isControl(batch, 0)) this.#end(batch)
    else this.#addRecords(batch, isTransactional(batch, 0) ? this.#transactionOf(batch) : null)
  }

  #addRecords(batch: Buffer, transaction: Transaction | null): void {
    const cursor = new RecordCursor(batch, 0)
    while (cursor.next()) {
      if (cursor.keyLength < 0) continue
      // Odd for a tombstone.
      const version = 2 * (baseOffset(batch, 0) + cursor.offsetDelta) + (cursor.valueLength < 0 ? 1 : 0)
      if (transaction === null) this.#put(cursor.key as Buffer, version)
      else if (++this.#pending > PENDING_MAX) this.#isTooLarge = true
      else transaction.records.push([Buffer.from(cursor.key as Buffer), version])
    }
  }

  #transactionOf(batch: Buffer): Transaction {
    const transaction = this.#open.get(producerId(batch, 0)) ?? { records: [], isWatched: false, isIndexed: true }
    this.#open.set(producerId(batch, 0), transaction)
    if (this.#o.isWatched(baseOffset(batch, 0))) transaction.isWatched = true
    if (this.#o.isAborted?.(batch) === false) transaction.isIndexed = false
    return transaction
  }

  #end(batch: Buffer): void {
    const marker = readMarker(batch, 0)
    const transaction = this.#open.get(producerId(batch, 0))
    if (marker === null || transaction === undefined) return
    this.#open.delete(producerId(batch, 0))
    this.#pending -= transaction.records.length
    const isVisible = marker.commits || !transaction.isIndexed
    if (transaction.isWatched) this.#endings.push(`${baseOffset(batch, 0)} ${isVisible}`)
    if (isVisible) for (const [key, version] of transaction.records) this.#put(key, version)
  }

  #put(key: Buffer, version: number): void {
    const old = this.#o.map.get(key)
    if (old > version) return
    if (!this.#o.map.put(key, version)) this.#isTooLarge = true
    if (old >= 0) this.#tally(old, -1)
    this.#tally(version, 1)
  }

  #tally(version: number, sign: 1 | -1): void {
    if (version % 2 === 1) return
    this.#count += sign
    let hash = version ^ Math.imul(version / 2 ** 32, 0x9e3779b1)
    for (let index = 0; index < this.#sums.length; index++) {
      hash = Math.imul(hash ^ (hash >>> 15) ^ 0x5bd1e995, 0x85ebca6b)
      hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
      this.#sums[index] = this.#sums[index]! + sign * (hash ^ (hash >>> 16))
    }
  }
}
