// Brings the chunk that a reader asks for into the cache: one request each for the list, the index and the chunk, unless
// they are cached. A load goes on when its reader has stopped waiting. After a failure, the same offset is tried again
// only after a pause, however many readers ask for it.
import { backoffMs } from '../../../../protocol/backoff.ts'
import type { RemoteList, RemoteSegment } from '../../../../protocol/cluster/remote-log.ts'
import type { MoldauError } from '../../../../protocol/failure.ts'
import { memoryPool } from '../../../../protocol/memory-pool.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { ChunkMap, MappedChunk } from '../../../../storage/remote/chunk-map.ts'
import { type ChunkRest, partLength, restAfterPart, wholeChunk } from '../../../../storage/remote/chunk-parts.ts'
import { dataKey } from '../../../../storage/remote/keys.ts'
import { requestExtents } from '../../../../storage/remote/segment-index.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Wait } from '../../../fetch/store-reads.ts'
import { inNextTurn, type Timer } from '../../../runtime/clock.ts'
import { Waiters } from '../../../runtime/waiters.ts'
import { CachedChunk, ChunkCache, chunkAt, costOf, RESERVED_MS } from './chunk-cache.ts'
import { Documents, folderOf, indexAt, rangeAt } from './documents.ts'
import { Load, type PartitionReads } from './partition-reads.ts'
import type { Need, ReadParts } from './parts.ts'
import { StoreRequests } from './requests.ts'

const FIRST_PAUSE_MS = 100
const PAUSE_MS_MAX = 2000
/** While the store is down, one load of all is repeated in this time. */
const PROBE_MS = 100
/** How often a reader looks again if this broker's metadata does not name the offset yet, or the log start is about to
 *  pass it. */
const UNNAMED_MS = 100
/** A smaller request would waste most of a slab. */
const POOLED_BYTES_MIN = 32 * 1024
/** Checksums of more than this are computed in several turns of the event loop. */
const CHECKED_BYTES_MAX = 512 * 1024
/** Smaller parts would cost more in requests than they save in bytes. */
const PART_BYTES_MIN = 64 * 1024
/** A reader that takes this much of a chunk at once gets all of it. */
const MOST_OF_CHUNK = 7 / 8
const NEVER = Number.POSITIVE_INFINITY

interface Wanted {
  readonly offset: Offset
  readonly range: RemoteList | RemoteSegment
  /** How much the reader takes at once. */
  readonly bytes: number
}

export class Loader {
  readonly requests: StoreRequests
  readonly documents: Documents
  readonly cache: ChunkCache
  ended = 0
  readonly #parts: ReadParts
  #running = 0
  #isStoreDown = false
  #probeAtMs = 0
  /** Readers whose urgent need was refused, because too many loads are running. */
  readonly #refused = new Waiters()
  /** Urgent loads that wait for memory, the oldest first. Each returns true when it waits no longer. */
  readonly #withoutRoom: (() => boolean)[] = []
  #roomTimer: Timer | null = null

  constructor(parts: ReadParts) {
    this.#parts = parts
    this.requests = new StoreRequests(parts)
    this.documents = new Documents(parts, this.requests)
    this.cache = new ChunkCache(parts.clock, () => this.chunkBytesMax)
  }

  get chunkBytesMax(): number {
    return this.#parts.config.get('moldau.remote.cache.bytes') - this.documents.sizeInBytes
  }

  /** Requests that wait for a slot or for memory. */
  get waiting(): number {
    return this.requests.slots.waiting + this.#withoutRoom.length
  }

  /** For a reader that has not found the bytes of `offset` in the cache. */
  ask(reads: PartitionReads, offset: Offset, isUrgent: boolean, maxBytes: number): Wait {
    const known = reads.loads.get(offset)
    const failure = known?.failure ?? null
    const coming = chunkAt(reads.chunks, offset)
    if (known?.isRunning) return this.#join(known, known.waiters, isUrgent, failure)
    if (coming !== undefined) return this.#join(coming.need, coming.waiters, isUrgent, failure)
    const range = rangeAt(reads.partition.remote, offset)
    if (range === undefined) return { kind: 'wait', waiters: null, retryMs: UNNAMED_MS, failure: null }
    const nowMs = this.#parts.clock.monotonicMs()
    const isProbe = this.#isStoreDown && failure?.code === 'ERR_REMOTE_STORE'
    const pauseMs = Math.max(known?.retryAtMs ?? 0, isProbe ? this.#probeAtMs : 0) - nowMs
    if (pauseMs > 0) return { kind: 'wait', waiters: null, retryMs: pauseMs, failure }
    if (!this.#admits(isUrgent))
      return { kind: 'wait', waiters: isUrgent ? this.#refused : null, retryMs: NEVER, failure }
    if (isProbe) this.#probeAtMs = nowMs + PROBE_MS
    const load = known ?? new Load()
    load.isUrgent = isUrgent
    reads.loads.set(offset, load)
    void this.#run(reads, { offset, range, bytes: Math.max(maxBytes, PART_BYTES_MIN) }, load)
    return { kind: 'wait', waiters: load.waiters, retryMs: NEVER, failure }
  }

  #join(need: Need, waiters: Waiters, isUrgent: boolean, failure: MoldauError | null): Wait {
    if (isUrgent && !need.isUrgent) {
      need.isUrgent = true
      this.requests.slots.startWaiting()
    }
    return { kind: 'wait', waiters, retryMs: NEVER, failure }
  }

  /** Half of the places are kept for urgent loads. */
  #admits(isUrgent: boolean): boolean {
    const { config } = this.#parts
    const most = config.get('remote.log.reader.threads') + config.get('remote.log.reader.max.pending.tasks')
    return isUrgent ? this.#running < most : this.#running < most / 2 && this.#withoutRoom.length === 0
  }

  async #run(reads: PartitionReads, wanted: Wanted, load: Load): Promise<void> {
    const { offset, range } = wanted
    const { partition } = reads
    let isNews = true
    load.isRunning = true
    this.#running++
    try {
      isNews = await this.#load(reads, wanted, load)
      reads.loads.delete(offset)
    } catch (error) {
      // An object that the remote log no longer names may have been deleted. The reader just looks again.
      const present = rangeAt(partition.remote, offset)
      if (present?.id !== range.id || offset < partition.log.logStartOffset) reads.loads.delete(offset)
      else {
        load.failure = this.requests.failed(partition, error)
        this.#isStoreDown ||= load.failure.code === 'ERR_REMOTE_STORE'
        load.retryAtMs = this.#parts.clock.monotonicMs() + backoffMs(++load.failures, FIRST_PAUSE_MS, PAUSE_MS_MAX)
      }
    }
    load.isRunning = false
    this.#running--
    this.ended++
    if (isNews || load.isUrgent) load.waiters.wake()
    this.#refused.wake()
  }

  /** Returns false if there is no memory for a load that is not urgent. Its readers are not woken, because they would
   *  only ask again. */
  async #load(reads: PartitionReads, { offset, range, bytes }: Wanted, need: Need): Promise<boolean> {
    const rest = reads.rests.get(offset)
    if (rest !== undefined) {
      const outcome = await this.#loadPart(reads, rest, bytes, need)
      if (outcome !== 'unchecked') return outcome === 'loaded'
      reads.rests.delete(offset)
    }
    const segment = await this.documents.segmentAt(reads.partition, range, offset)
    const map = await this.documents.chunksOf(reads.partition, segment)
    const chunk = map.chunks[indexAt(map.chunks, offset)]!
    if (chunkAt(reads.chunks, offset) !== undefined) return true
    const cached = new CachedChunk(wholeChunk(map, chunk), need, reads)
    const maySplit = rest === undefined && offset === chunk.baseOffset && bytes < MOST_OF_CHUNK * chunk.length
    if (maySplit && (reads.loadsOnDemand || !this.#hasRoom([cached]))) {
      const outcome = await this.#loadPart(reads, cached.source, bytes, need)
      if (outcome !== 'unchecked') return outcome === 'loaded'
    }
    const { isUrgent } = need
    if (!(isUrgent ? await this.#addWhenRoom(cached) : this.#addIfRoom([cached]))) return isUrgent
    await this.#request(reads, map, [chunk], [cached])
    return true
  }

  /** A part may have no whole batch. Its reader then asks again, and the size of that batch is known. */
  async #loadPart(
    reads: PartitionReads,
    rest: ChunkRest,
    wantedBytes: number,
    need: Need
  ): Promise<'loaded' | 'no room' | 'unchecked'> {
    const length = partLength(rest, wantedBytes)
    // The end of the part is known only when it has arrived.
    const coming = new CachedChunk(rest, need, reads, { length, endOffset: rest.baseOffset + 1 })
    if (need.isUrgent) {
      if (!(await this.#addWhenRoom(coming))) return 'loaded'
    } else if (!this.#addIfRoom([coming])) return 'no room'
    const key = dataKey(folderOf(reads.partition), rest.segment, rest.object)
    try {
      return await this.#receive(reads, need, length, async (store, into) => {
        const answer = await store.get(key, { position: rest.position, length, into })
        this.#noteAnswer(reads, length)
        if (answer?.length !== length) return 'unchecked'
        if (answer !== into) answer.copy(into)
        const next = restAfterPart(rest, into)
        if (next === null) return 'unchecked'
        reads.noteRest(next)
        if (next.length === rest.length || coming.state !== 'loading') return 'loaded'
        const part = new CachedChunk(rest, need, reads, { length, endOffset: next.baseOffset })
        this.cache.add([part])
        this.cache.fill(part, into.subarray(0, rest.length - next.length))
        return 'loaded'
      })
    } finally {
      this.cache.drop(coming)
      this.ended++
      this.giveRoom()
    }
  }

  /** Requests neighbouring chunks of one object, unless that would take memory from other readers. */
  loadIfRoom(reads: PartitionReads, map: ChunkMap, chunks: readonly MappedChunk[], need: Need): Promise<void> | null {
    const cached = chunks.map(each => new CachedChunk(wholeChunk(map, each), need, reads))
    return this.#addIfRoom(cached) ? this.#request(reads, map, chunks, cached) : null
  }

  /** Drops what nobody needs. */
  #hasRoom(chunks: readonly CachedChunk[]): boolean {
    return !this.requests.isClosed && this.#withoutRoom.length === 0 && this.cache.makeRoom(costOf(chunks), false)
  }

  #addIfRoom(chunks: readonly CachedChunk[]): boolean {
    if (!this.#hasRoom(chunks)) return false
    this.cache.add(chunks)
    return true
  }

  /** Resolves with false if another load has added the chunk meanwhile. */
  #addWhenRoom(chunk: CachedChunk): Promise<boolean> {
    return new Promise(resolve => {
      this.#withoutRoom.push(() => {
        const isWanted =
          !this.requests.isClosed && (chunkAt(chunk.siblings, chunk.baseOffset)?.endOffset ?? -1) < chunk.endOffset
        if (isWanted && !this.cache.makeRoom(costOf([chunk]), true)) return false
        if (isWanted) this.cache.add([chunk])
        resolve(isWanted)
        return true
      })
      this.giveRoom()
    })
  }

  /** Called when memory may have become free. */
  giveRoom(): void {
    while (this.#withoutRoom[0]?.()) this.#withoutRoom.shift()
    if (this.#withoutRoom.length === 0) return
    this.#roomTimer ??= this.#parts.clock.after(RESERVED_MS / 4, () => {
      this.#roomTimer = null
      this.giveRoom()
    })
  }

  async #request(
    reads: PartitionReads,
    { segment }: ChunkMap,
    chunks: readonly MappedChunk[],
    cached: readonly CachedChunk[]
  ): Promise<void> {
    const length = chunks.reduce((sum, each) => sum + each.length, 0)
    const request = async (store: ObjectStore, into: Buffer): Promise<void> => {
      const checked = await requestExtents(store, folderOf(reads.partition), segment, chunks as [MappedChunk], into)
      this.#noteAnswer(reads, length)
      for (const [index, chunk] of chunks.entries()) {
        if (index > 0 && length > CHECKED_BYTES_MAX) await this.#nextTurn()
        this.cache.fill(cached[index]!, checked(chunk))
        this.ended++
      }
    }
    try {
      if (length === 0) this.cache.fill(cached[0]!, Buffer.alloc(0))
      else await this.#receive(reads, cached[0]!.need, length, request)
    } catch (error) {
      for (const each of cached) if (each.state === 'loading') this.cache.drop(each)
      throw error
    } finally {
      this.ended++
      this.giveRoom()
    }
  }

  /** Gives `request` memory of this length for as long as it runs. */
  #receive<T>(
    { partition }: PartitionReads,
    need: Need,
    length: number,
    request: (store: ObjectStore, into: Buffer) => Promise<T>
  ): Promise<T> {
    return this.requests.send(partition, need, store => {
      const into = length < POOLED_BYTES_MIN ? Buffer.allocUnsafeSlow(length) : memoryPool.takeUnshared(length)
      return request(store, into).finally(() => memoryPool.letGo(into))
    })
  }

  #noteAnswer(reads: PartitionReads, length: number): void {
    this.#isStoreDown = false
    this.#parts.counts.add(reads.partition.topicPartition.topic, 'fetchBytes', length)
    reads.noteLoad(length)
  }

  #nextTurn(): Promise<void> {
    const { clock } = this.#parts
    return new Promise(resolve => inNextTurn(clock, resolve))
  }

  close(): void {
    this.requests.isClosed = true
    this.#roomTimer?.cancel()
    this.cache.clear()
    this.giveRoom()
  }
}
