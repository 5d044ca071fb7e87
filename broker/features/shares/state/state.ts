// The state of one partition of __share_group_state: the newest state of each share partition that is stored there.
// Changes that are not committed yet can be reverted.
import { SHARE_GROUP_STATE } from '../../../../protocol/constants.ts'
import type { MemoryLimit } from '../../../../protocol/memory-limit.ts'
import { isControl } from '../../../../protocol/records/batch.ts'
import type { LogRecord } from '../../../../protocol/records/records.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { StoredState } from '../../../coordination/ports.ts'
import { coordinatorKeyOf } from './operations.ts'
import { type Change, decodeRecord, encodeChange, replayed, type ShareState } from './records.ts'

const CHUNK_BYTES = 256 * 1024
const STATE_BYTES = 500
const BATCH_BYTES = 80
/** A page has at most a few kilobytes. */
const PAGE_BYTES = 1000

/** A state in the form of a snapshot record, with the offset of the newest snapshot record in the log. */
type Packed = readonly [key: Buffer, value: Buffer | null, offset: Offset]

interface Undo {
  readonly id: string
  readonly before: ShareState | null
  readonly endOffset: Offset
}

/** An estimate. The group id is in the state and in its key. */
export function stateBytes(state: ShareState | null): number {
  if (state === null) return 0
  const { key, stateBatches, pages = [] } = state
  return STATE_BYTES + 4 * key.groupId.length + BATCH_BYTES * stateBatches.length + PAGE_BYTES * pages.length
}

export class ShareStates implements StoredState {
  readonly topic: string = SHARE_GROUP_STATE
  readonly snapshotName = 'share-state'
  /** The keys are those of `coordinatorKeyOf`. */
  readonly #all = new Map<string, ShareState>()
  /** The states that uncommitted records have replaced, in the order of the log. */
  #undo: Undo[] = []
  #limit: MemoryLimit | null
  #bytes = 0

  constructor(limit: MemoryLimit) {
    this.#limit = limit
  }

  /** Called when the broker has no replica of the partition any more. Nothing is counted afterwards. */
  release(): void {
    this.#count(-this.#bytes)
    this.#limit = null
  }

  get(id: string): ShareState | null {
    return this.#all.get(id) ?? null
  }

  ids(): Iterable<string> {
    return this.#all.keys()
  }

  /**
   * The offset of the oldest record that is still needed, even if uncommitted records are reverted. Infinity if no
   * record is needed.
   */
  get oldestNeededOffset(): Offset {
    let oldest = Infinity
    for (const { snapshot } of this.#all.values()) oldest = Math.min(oldest, snapshot.offset)
    for (const { before } of this.#undo) oldest = Math.min(oldest, before?.snapshot.offset ?? Infinity)
    return oldest
  }

  apply({ key, next }: Change, endOffset: Offset): void {
    const id = coordinatorKeyOf(key)
    this.#undo.push({ id, before: this.get(id), endOffset })
    this.#put(id, next)
  }

  rollback(upto: Offset): void {
    this.committed(upto)
    for (const { id, before } of this.#undo.splice(0).reverse()) this.#put(id, before)
  }

  committed(upto: Offset): void {
    this.#undo = this.#undo.filter(({ endOffset }) => endOffset > upto)
  }

  replay(records: readonly LogRecord[], buffer: Buffer, at: number): number {
    if (isControl(buffer, at)) return 0
    let unknown = 0
    for (const { key, value, offset } of records) if (key === null || !this.#restore(key, value, offset)) unknown++
    return unknown
  }

  clear(): void {
    this.#all.clear()
    this.#count(-this.#bytes)
    this.#undo = []
  }

  size(): number {
    return this.#all.size
  }

  allowsSnapshot(): boolean {
    return true
  }

  /**
   * The states may change between chunks, so replay after loading may apply an update record to a state that already
   * includes the update. Applying an update twice is harmless.
   */
  *pack(): Iterable<Packed[]> {
    let chunk: Packed[] = []
    let bytes = 0
    for (const state of this.#all.values()) {
      const { key, value } = encodeChange({ key: state.key, next: state })
      chunk.push([key, value, state.snapshot.offset])
      bytes += key.length + (value?.length ?? 0)
      if (bytes < CHUNK_BYTES) continue
      yield chunk
      chunk = []
      bytes = 0
    }
    if (chunk.length > 0) yield chunk
  }

  unpack(chunk: readonly unknown[]): void {
    for (const [key, value, offset] of chunk as readonly Packed[]) {
      this.#restore(Buffer.from(key), value && Buffer.from(value), offset)
    }
  }

  /** Returns false if the record cannot be read. */
  #restore(key: Buffer, value: Buffer | null, offset: Offset): boolean {
    const record = decodeRecord(key, value)
    if (record === null) return false
    const id = coordinatorKeyOf(record.key)
    this.#put(id, replayed(this.get(id), record, offset))
    return true
  }

  #count(bytes: number): void {
    this.#bytes += bytes
    if (this.#limit !== null) this.#limit.usedBytes += bytes
  }

  #put(id: string, state: ShareState | null): void {
    this.#count(stateBytes(state) - stateBytes(this.get(id)))
    if (state === null) this.#all.delete(id)
    else this.#all.set(id, state)
  }
}
