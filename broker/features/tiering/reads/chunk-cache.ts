// The chunks in memory, and those on their way from the store. Memory is reserved before the request, so the limit covers
// both. A chunk knows its offsets and aborted transactions, so reading it needs no list or index.
import { memoryPool } from '../../../../protocol/memory-pool.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { AbortedTransaction } from '../../../../storage/log/log.ts'
import { type ChunkRest, restAfter } from '../../../../storage/remote/chunk-parts.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { Waiters } from '../../../runtime/waiters.ts'
import { indexAt } from './documents.ts'
import type { Need } from './parts.ts'

/** A chunk that a reader has waited for is kept this long for that reader, whoever else needs the memory. Without this,
 *  many readers could take the memory from each other for ever. */
export const RESERVED_MS = 1000
/** A chunk that nobody has read for this long gives way to read-ahead. */
const STALE_MS = 10_000
/** The part of the cache that is left to urgent needs, so that they seldom evict what has not been read. */
const URGENT_PART = 1 / 8
/** Estimates of the heap that a chunk takes, and each of its transactions. */
const ENTRY_BYTES = 1024
const ABORTED_BYTES = 100

/** `reserved` and `ahead` have not been read yet, and `finished` has been read to its end. */
type State = 'loading' | 'reserved' | 'ahead' | 'begun' | 'finished' | 'dropped'

export interface ChunkOwner {
  /** The cached chunks of a partition, in the order of their offsets. */
  readonly chunks: CachedChunk[]
  /** `rest` is null if that is the whole chunk. */
  noteEviction(unreadBytes: number, rest: ChunkRest | null): void
}

/** A whole chunk, or a part of one. */
export class CachedChunk {
  readonly source: ChunkRest
  readonly isPart: boolean
  readonly baseOffset: Offset
  readonly endOffset: Offset
  readonly length: number
  readonly aborted: readonly AbortedTransaction[]
  readonly need: Need
  readonly owner: ChunkOwner
  /** Woken when the chunk has arrived, or will not. */
  readonly waiters = new Waiters()
  bytes: Buffer | null = null
  state: State = 'loading'
  usedMs = 0
  /** The position at which the last read has ended. */
  readBytes = 0
  /** The chunks of one request share their memory, which is free only when all of them are dropped. */
  shared = { chunks: 0, cost: 0 }
  /** How many bytes a reader has read in sequence up to the end of this chunk. */
  sequentialBytes = 0

  constructor(source: ChunkRest, need: Need, owner: ChunkOwner, part?: Pick<ChunkRest, 'endOffset' | 'length'>) {
    this.source = source
    this.isPart = part !== undefined
    this.baseOffset = source.baseOffset
    this.endOffset = (part ?? source).endOffset
    this.length = (part ?? source).length
    this.aborted = source.aborted
    this.need = need
    this.owner = owner
  }

  get siblings(): CachedChunk[] {
    return this.owner.chunks
  }
}

export function costOf(chunks: readonly CachedChunk[]): number {
  return chunks.reduce((sum, each) => sum + each.length + ENTRY_BYTES + ABORTED_BYTES * each.aborted.length, 0)
}

export function chunkAt(chunks: readonly CachedChunk[], offset: Offset): CachedChunk | undefined {
  const chunk = chunks[indexAt(chunks, offset)]
  return chunk !== undefined && chunk.baseOffset <= offset ? chunk : undefined
}

export class ChunkCache {
  sizeInBytes = 0
  readonly #clock: Clock
  readonly #limit: () => number
  /** In each state, the least recently used first. */
  readonly #chunks: Record<Exclude<State, 'dropped'>, Set<CachedChunk>> = {
    loading: new Set(),
    reserved: new Set(),
    ahead: new Set(),
    begun: new Set(),
    finished: new Set()
  }

  constructor(clock: Clock, limit: () => number) {
    this.#clock = clock
    this.#limit = limit
  }

  /** Drops other chunks until `bytes` more fit, and returns whether they do. Only an urgent need takes memory from other
   *  readers. It may also exceed the limit if nothing else is left, so that a batch of any size can be read. */
  makeRoom(bytes: number, isUrgent: boolean): boolean {
    const most = this.#limit() * (isUrgent ? 1 : 1 - URGENT_PART) - bytes
    if (most < 0 && !isUrgent) return false
    if (this.sizeInBytes <= most) return true
    for (const chunk of this.#dispensable(isUrgent)) {
      this.#evict(chunk)
      if (this.sizeInBytes <= most) return true
    }
    return this.sizeInBytes === 0
  }

  #evict(chunk: CachedChunk): void {
    const { bytes, readBytes, source, isPart, owner } = chunk
    if (bytes !== null && readBytes < bytes.length)
      owner.noteEviction(bytes.length - readBytes, isPart || readBytes > 0 ? restAfter(source, bytes, readBytes) : null)
    this.drop(chunk)
  }

  *#dispensable(isUrgent: boolean): Generator<CachedChunk> {
    const { finished, ahead, begun, reserved } = this.#chunks
    const nowMs = this.#clock.monotonicMs()
    yield* finished
    for (const each of [begun, reserved, ahead]) yield* usedBefore(each, nowMs - STALE_MS)
    if (!isUrgent) return
    // The newest are those that their readers need last.
    yield* [...ahead].reverse()
    yield* begun
    yield* usedBefore(reserved, nowMs - RESERVED_MS)
  }

  /** Adds the chunks of a request that is about to be sent. */
  add(chunks: readonly CachedChunk[]): void {
    const shared = { chunks: chunks.length, cost: costOf(chunks) }
    this.sizeInBytes += shared.cost
    for (const chunk of chunks) {
      chunk.shared = shared
      this.#insert(chunk)
    }
  }

  #insert(chunk: CachedChunk): void {
    const { siblings, baseOffset, endOffset } = chunk
    const index = indexAt(siblings, baseOffset)
    // If tiering was turned off and on, the same records may have been uploaded again in other chunks.
    while ((siblings[index]?.baseOffset ?? endOffset) < endOffset) this.drop(siblings[index]!)
    siblings.splice(index, 0, chunk)
    this.#chunks.loading.add(chunk)
  }

  fill(chunk: CachedChunk, bytes: Buffer): void {
    if (chunk.state !== 'loading') return
    memoryPool.slabOf(bytes)?.hold()
    chunk.bytes = bytes
    this.#move(chunk, chunk.need.isUrgent ? 'reserved' : 'ahead')
    chunk.waiters.wake()
  }

  noteRead(chunk: CachedChunk, position: number): void {
    chunk.readBytes = position
    this.#move(chunk, position === chunk.bytes?.length ? 'finished' : 'begun')
  }

  /** A response that holds the chunk's memory keeps it until it is sent. */
  drop(chunk: CachedChunk): void {
    if (chunk.state === 'dropped') return
    this.#move(chunk, 'dropped')
    chunk.siblings.splice(indexAt(chunk.siblings, chunk.baseOffset), 1)
    if (--chunk.shared.chunks === 0) this.sizeInBytes -= chunk.shared.cost
    if (chunk.bytes !== null) memoryPool.letGo(chunk.bytes)
    chunk.bytes = null
    chunk.waiters.wake()
  }

  /** Drops what was last used before `sinceMs`, and what exceeds the limit. */
  trim(sinceMs: number): void {
    const { finished, ahead, begun, reserved } = this.#chunks
    for (const each of [finished, ahead, begun, reserved])
      for (const chunk of usedBefore(each, sinceMs)) this.drop(chunk)
    this.makeRoom(0, true)
  }

  clear(): void {
    for (const each of Object.values(this.#chunks)) for (const chunk of each) this.drop(chunk)
  }

  #move(chunk: CachedChunk, state: State): void {
    if (chunk.state === 'dropped') return
    this.#chunks[chunk.state].delete(chunk)
    chunk.state = state
    chunk.usedMs = this.#clock.monotonicMs()
    if (state !== 'dropped') this.#chunks[state].add(chunk)
  }
}

function* usedBefore(chunks: Iterable<CachedChunk>, ms: number): Generator<CachedChunk> {
  for (const chunk of chunks) {
    if (chunk.usedMs >= ms) return
    yield chunk
  }
}
