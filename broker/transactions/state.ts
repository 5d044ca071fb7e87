// The state of one partition of __transaction_state: the newest value of each transactional id. Changes that are not
// committed yet can be reverted.
import { TRANSACTION_STATE } from '../../protocol/constants.ts'
import { isControl } from '../../protocol/records/batch.ts'
import type { LogRecord } from '../../protocol/records/records.ts'
import type { Offset } from '../../protocol/types.ts'
import type { StoredState } from '../coordination/ports.ts'
import { bytesOf, type MemoryUse } from './limits.ts'
import { decodeRecord, encodeRecord, isOpen, type Transaction, type TransactionRecord } from './transaction.ts'

const CHUNK_BYTES = 256 * 1024
/** The transaction.version whose record format is used in snapshots. Records of this version have all fields. */
const SNAPSHOT_LEVEL = 1

type Packed = readonly [key: Buffer, value: Buffer | null]

export class TransactionsState implements StoredState {
  readonly topic = TRANSACTION_STATE
  readonly snapshotName = 'transactions'
  readonly #all = new Map<string, Transaction>()
  readonly #open = new Map<string, Transaction>()
  readonly #memory: MemoryUse
  #bytes = 0
  /** The values that uncommitted records have replaced, in the order of the log. */
  #undo: (TransactionRecord & { readonly endOffset: Offset })[] = []

  /** All partitions of a broker share `memory`. */
  constructor(memory: MemoryUse) {
    this.#memory = memory
  }

  get all(): ReadonlyMap<string, Transaction> {
    return this.#all
  }

  /** The transactions that are ongoing or prepared. */
  get open(): ReadonlyMap<string, Transaction> {
    return this.#open
  }

  /** The committed value of an id: changes that may still be reverted are left out. */
  committedValue(id: string): Transaction | null {
    const undo = this.#undo.find(each => each.id === id)
    return undo ? undo.value : (this.#all.get(id) ?? null)
  }

  /** `endOffset` is the log end offset after the record's batch. */
  apply(record: TransactionRecord, endOffset: Offset): void {
    this.#undo.push({ id: record.id, value: this.#put(record), endOffset })
  }

  rollback(upto: Offset): void {
    while ((this.#undo.at(-1)?.endOffset ?? upto) > upto) this.#put(this.#undo.pop() as TransactionRecord)
  }

  committed(upto: Offset): void {
    const first = this.#undo.findIndex(({ endOffset }) => endOffset > upto)
    this.#undo = first < 0 ? [] : this.#undo.slice(first)
  }

  replay(records: readonly LogRecord[], buffer: Buffer, at: number): number {
    if (isControl(buffer, at)) return 0
    let unknown = 0
    for (const { key, value } of records) if (key === null || !this.#restore(key, value)) unknown++
    return unknown
  }

  clear(): void {
    this.#all.clear()
    this.#open.clear()
    this.#undo = []
    this.#count(-this.#bytes)
  }

  size(): number {
    return this.#all.size
  }

  allowsSnapshot(): boolean {
    return true
  }

  *pack(): Iterable<Packed[]> {
    let chunk: Packed[] = []
    let bytes = 0
    for (const [id, transaction] of this.#all) {
      const { key, value } = encodeRecord({ id, value: transaction }, SNAPSHOT_LEVEL)
      chunk.push([key, value])
      bytes += bytesOf(id, transaction)
      if (bytes < CHUNK_BYTES) continue
      yield chunk
      chunk = []
      bytes = 0
    }
    if (chunk.length > 0) yield chunk
  }

  unpack(chunk: readonly unknown[]): void {
    for (const [key, value] of chunk as readonly Packed[]) this.#restore(Buffer.from(key), value && Buffer.from(value))
  }

  /** Returns false if the record cannot be read. */
  #restore(key: Buffer, value: Buffer | null): boolean {
    const record = decodeRecord(key, value)
    if (record !== null) this.#put(record)
    return record !== null
  }

  /** Returns the previous value. */
  #put({ id, value }: TransactionRecord): Transaction | null {
    const before = this.#all.get(id) ?? null
    if (value === null) this.#all.delete(id)
    else this.#all.set(id, value)
    if (value !== null && isOpen(value)) this.#open.set(id, value)
    else this.#open.delete(id)
    this.#count(bytesOf(id, value) - bytesOf(id, before))
    return before
  }

  #count(bytes: number): void {
    this.#bytes += bytes
    this.#memory.bytes += bytes
  }
}
