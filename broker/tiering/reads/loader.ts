// Brings the chunk that a reader asks for into the cache: one request each for the list, the index and the chunk, unless
// they are cached. A load goes on when its reader has stopped waiting. After a failure, the same offset is tried again
// only after a pause, however many readers ask for it.
import { backoffMs } from '../../../protocol/backoff.ts'
import type { RemoteList, RemoteSegment } from '../../../protocol/cluster/remote-log.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { memoryPool } from '../../../protocol/memory-pool.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { ChunkMap, MappedChunk } from '../../../storage/remote/chunk-map.ts'
import { requestExtents } from '../../../storage/remote/segment-index.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import { inNextTurn, type Timer } from '../../runtime/clock.ts'
import { Waiters } from '../../runtime/waiters.ts'
import { CachedChunk, ChunkCache, chunkAt, costOf, RESERVED_MS } from './chunk-cache.ts'
import { Documents, folderOf, indexAt, rangeAt } from './documents.ts'
import type { Need, ReadParts, TieredPartition, Wait } from './parts.ts'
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
const NEVER = Number.POSITIVE_INFINITY

/** What is known about the remote records of a partition in one leader epoch. In another epoch, an offset may belong to
 *  another record. */
export class PartitionReads {
  readonly partition: TieredPartition
  readonly leaderEpoch: number
  readonly chunks: CachedChunk[] = []
  /** The loads that are running or have failed, by the offset that was asked for. */
  readonly loads = new Map<Offset, Load>()
  /** From an offset to a later one, if compaction has left no record between them. A gap may be larger than the cache. */
  readonly gaps = new Map<Offset, Offset>()
  /** After a failure, nothing is read ahead until this time. */
  aheadFromMs = 0

  constructor(partition: TieredPartition) {
    this.partition = partition
    this.leaderEpoch = partition.leaderEpoch
  }
}

class Load implements Need {
  isUrgent = false
  isRunning = false
  failure: MoldauError | null = null
  failures = 0
  retryAtMs = 0
  readonly waiters = new Waiters()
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
  ask(reads: PartitionReads, offset: Offset, isUrgent: boolean): Wait {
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
    void this.#run(reads, offset, range, load)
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

  async #run(reads: PartitionReads, offset: Offset, range: RemoteList | RemoteSegment, load: Load): Promise<void> {
    const { partition } = reads
    let isNews = true
    load.isRunning = true
    this.#running++
    try {
      isNews = await this.#load(reads, offset, range, load)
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
  async #load(reads: PartitionReads, offset: Offset, range: RemoteList | RemoteSegment, need: Need): Promise<boolean> {
    const segments = await this.documents.segmentsIn(reads.partition, range)
    const segment = segments[indexAt(segments, offset)]
    if (segment === undefined || segment.baseOffset > offset)
      throw new MoldauError('ERR_REMOTE_CORRUPT', `the list ${range.id} has no segment with offset ${offset}`)
    const map = await this.documents.chunksOf(reads.partition, segment)
    const chunk = map.chunks[indexAt(map.chunks, offset)]!
    if (chunkAt(reads.chunks, offset) !== undefined) return true
    if (!need.isUrgent) {
      const loading = this.loadIfRoom(reads, map, [chunk], need)
      await loading
      return loading !== null
    }
    const cached = new CachedChunk(chunk, map.aborted, need, reads.chunks)
    if (await this.#addWhenRoom(cached)) await this.#request(reads, map, [chunk], [cached])
    return true
  }

  /** Requests neighbouring chunks of one object, unless that would take memory from other readers. */
  loadIfRoom(reads: PartitionReads, map: ChunkMap, chunks: readonly MappedChunk[], need: Need): Promise<void> | null {
    const cached = chunks.map(each => new CachedChunk(each, map.aborted, need, reads.chunks))
    if (this.requests.isClosed || this.#withoutRoom.length > 0 || !this.cache.makeRoom(costOf(cached), false))
      return null
    this.cache.add(cached)
    return this.#request(reads, map, chunks, cached)
  }

  /** Resolves with false if another load has added the chunk meanwhile. */
  #addWhenRoom(chunk: CachedChunk): Promise<boolean> {
    return new Promise(resolve => {
      this.#withoutRoom.push(() => {
        const isWanted =
          !this.requests.isClosed && chunkAt(chunk.siblings, chunk.baseOffset)?.endOffset !== chunk.endOffset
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
    { partition }: PartitionReads,
    { segment }: ChunkMap,
    chunks: readonly MappedChunk[],
    cached: readonly CachedChunk[]
  ): Promise<void> {
    const length = chunks.reduce((sum, each) => sum + each.length, 0)
    const receive = async (store: ObjectStore): Promise<void> => {
      const into = length < POOLED_BYTES_MIN ? Buffer.allocUnsafeSlow(length) : memoryPool.takeUnshared(length)
      try {
        const checked = await requestExtents(store, folderOf(partition), segment, chunks as [MappedChunk], into)
        this.#isStoreDown = false
        this.#parts.counts.add(partition.topicPartition.topic, 'fetchBytes', length)
        for (const [index, chunk] of chunks.entries()) {
          if (index > 0 && length > CHECKED_BYTES_MAX) await this.#nextTurn()
          this.cache.fill(cached[index]!, checked(chunk))
          this.ended++
        }
      } finally {
        memoryPool.letGo(into)
      }
    }
    try {
      if (length === 0) this.cache.fill(cached[0]!, Buffer.alloc(0))
      else await this.requests.send(partition, cached[0]!.need, receive)
    } catch (error) {
      for (const each of cached) if (each.state === 'loading') this.cache.drop(each)
      throw error
    } finally {
      this.ended++
      this.giveRoom()
    }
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
