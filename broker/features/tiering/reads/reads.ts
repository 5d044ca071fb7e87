// Reads the records that are no longer on this broker's disk. `read` never waits: it returns what the cache has, or else
// starts a load and says when to try again. So a request that waits for the store holds no memory and no slot.
import { MoldauError } from '../../../../protocol/failure.ts'
import { memoryPool } from '../../../../protocol/memory-pool.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { Limiter } from '../../../../storage/files/limiter.ts'
import type { ReadOptions, ReadResult } from '../../../../storage/log/log.ts'
import { ChunkRead } from '../../../../storage/remote/chunk-read.ts'
import {
  isRemote,
  type RemoteRead,
  type RemoteReadOptions,
  type RemoteRecords,
  type StoreReads,
  type Wait
} from '../../../fetch/store-reads.ts'
import { SampledRate } from '../../../quotas/rates.ts'
import type { Timer } from '../../../runtime/clock.ts'
import type { Waiting } from '../../../runtime/waiters.ts'
import { type CachedChunk, chunkAt } from './chunk-cache.ts'
import type { Documents } from './documents.ts'
import { Loader } from './loader.ts'
import { PartitionReads } from './partition-reads.ts'
import type { ReadParts, TieredPartition } from './parts.ts'
import { ReadAhead } from './read-ahead.ts'

/** Memory is given back when nobody has read it for this long. */
const CHUNK_MS = 60_000
const DOCUMENT_MS = 15 * 60_000
const TRIM_INTERVAL_MS = 10_000
/** A reader over the quota looks again after this time at the latest, because the quota may have been raised. */
const QUOTA_WAIT_MS_MAX = 250
/** Ends the wait for a partition that has meanwhile left this broker. */
const WAIT_MS_MAX = 5 * 60_000
const NOT_ASKED: Wait = { kind: 'wait', waiters: null, retryMs: Number.POSITIVE_INFINITY, failure: null }

export class RemoteReads implements StoreReads {
  readonly #parts: ReadParts
  readonly #loader: Loader
  readonly #ahead: ReadAhead
  readonly #searches: Limiter
  readonly #rate: SampledRate
  readonly #partitions = new Map<TieredPartition, PartitionReads>()
  #trimTimer: Timer | null = null

  constructor(parts: ReadParts) {
    const { config } = parts
    this.#parts = parts
    this.#loader = new Loader(parts)
    this.#ahead = new ReadAhead(parts, this.#loader)
    this.#searches = new Limiter(() => config.get('remote.log.reader.threads'))
    this.#rate = new SampledRate({
      samples: config.get('remote.log.manager.fetch.quota.window.num'),
      sampleMs: config.get('remote.log.manager.fetch.quota.window.size.seconds') * 1000
    })
  }

  /** Kafka's RemoteLogReaderTaskQueueSize. */
  get queueSize(): number {
    return this.#loader.waiting + this.#searches.waiting
  }

  get cacheBytes(): number {
    return this.#loader.cache.sizeInBytes + this.#loader.documents.sizeInBytes
  }

  get loadsEnded(): number {
    return this.#loader.ended
  }

  get documents(): Documents {
    this.#trimLater()
    return this.#loader.documents
  }

  read(partition: TieredPartition, from: Offset, o: RemoteReadOptions): RemoteRead {
    const quotaMs = o.isConsumer ? this.#quotaMs() : 0
    if (quotaMs > 0) return { kind: 'wait', waiters: null, retryMs: quotaMs, failure: null }
    const reads = this.#readsOf(partition)
    reads.usedMs = this.#parts.clock.monotonicMs()
    const read = new ChunkRead(from, o)
    const start = reads.gaps.get(from) ?? from
    let next = start
    let isAtLimit = false
    let finished: CachedChunk | null = null
    while (!isAtLimit && next < o.upto) {
      const chunk = chunkAt(reads.chunks, next)
      if (!chunk?.bytes) break
      isAtLimit = !this.#take(read, chunk, chunk.bytes, o)
      if (isAtLimit) break
      if (o.isConsumer) this.#ahead.noteFinished(reads, chunk)
      finished = chunk
      next = chunk.endOffset
    }
    const { sizeInBytes, endOffset, aborted } = read
    const records = o.holds ? read.records : read.records.map(each => Buffer.from(each))
    if (sizeInBytes === 0 && next > start) reads.noteGap(from, next)
    if (o.isConsumer) this.#rate.add(sizeInBytes, this.#parts.clock.monotonicMs())
    if (o.isConsumer && finished !== null) this.#ahead.after(reads, finished)
    this.#loader.giveRoom()
    if (sizeInBytes > 0 || isAtLimit || next >= o.upto)
      return { kind: 'records', records, sizeInBytes, endOffset, aborted }
    if (next >= partition.log.localStartOffset && !o.ignoresDisk) return { kind: 'local', from: next }
    // A fetch that has records returns at once, and its consumer may come back only after the next eviction. Clients rotate
    // their partitions (KIP-74), so each comes first in some fetch.
    const isAhead = o.isConsumer && !o.minOneMessage
    if (o.loading === 'none' || (isAhead && reads.loadsOnDemand)) return NOT_ASKED
    return this.#loader.ask(reads, next, o.loading === 'urgent', o.isConsumer ? o.maxBytes : Number.POSITIVE_INFINITY)
  }

  /** Returns whether the read has reached the end of the chunk. */
  #take(read: ChunkRead, chunk: CachedChunk, bytes: Buffer, { holds }: ReadOptions): boolean {
    const before = read.sizeInBytes
    const position = read.add(bytes, chunk.aborted)
    const isToEnd = position === bytes.length
    const hasTaken = read.sizeInBytes > before
    if (hasTaken && holds) memoryPool.hold(bytes, holds)
    if (hasTaken || isToEnd) this.#loader.cache.noteRead(chunk, position)
    return isToEnd
  }

  /** Reads from either tier, and waits for the store. Rejects if the store fails, with ERR_TIMEOUT at `deadlineMs`, and
   *  otherwise like `Log.read`. */
  async readEitherTier(
    partition: TieredPartition,
    offset: Offset,
    o: ReadOptions,
    deadlineMs = this.#parts.clock.monotonicMs() + WAIT_MS_MAX
  ): Promise<ReadResult & Partial<Pick<RemoteRecords, 'aborted'>>> {
    for (let from = offset; ;) {
      if (!isRemote(partition, from)) {
        const local = await readLocal(partition, from, o)
        if (local !== null) return local
        continue
      }
      const read = this.read(partition, from, { ...o, loading: 'urgent', isConsumer: false })
      if (read.kind === 'records') return read
      if (read.kind === 'local') from = read.from
      else await this.#waitFor(read, deadlineMs)
    }
  }

  /** Like `readEitherTier`, but never from the disk. `o.upto` must not be beyond the end of the remote log. */
  async readStored(partition: TieredPartition, from: Offset, o: ReadOptions, deadlineMs: number): Promise<ReadResult> {
    for (;;) {
      const read = this.read(partition, from, { ...o, loading: 'urgent', isConsumer: false, ignoresDisk: true })
      if (read.kind === 'records') return read
      await this.#waitFor(read as Wait, deadlineMs)
    }
  }

  async #waitFor(wait: Wait, deadlineMs: number): Promise<void> {
    if (this.#loader.requests.isClosed) throw new MoldauError('ERR_CLOSED', 'the broker is closing')
    if (wait.failure !== null && wait.waiters === null) throw wait.failure
    const leftMs = deadlineMs - this.#parts.clock.monotonicMs()
    if (leftMs <= 0) throw tooSlow()
    await new Promise<void>(resolve => this.whenToRetry({ ...wait, retryMs: Math.min(wait.retryMs, leftMs) }, resolve))
  }

  /** Calls back once, unless the returned timer is cancelled before. */
  whenToRetry({ waiters, retryMs }: Wait, retry: () => void): Timer {
    const cancel = (): void => {
      waiters?.delete(waiting)
      timer?.cancel()
    }
    const wake = (): void => {
      cancel()
      retry()
    }
    const waiting: Waiting = { wake, endWait: wake, look: wake }
    const timer = Number.isFinite(retryMs) ? this.#parts.clock.after(retryMs, wake) : null
    waiters?.add(waiting)
    return { cancel }
  }

  /** Runs a search in the store. Few run at once, so that a request for many partitions does not delay consumers. Rejects
   *  with ERR_TIMEOUT at `deadlineMs`, or if it is abandoned before it begins. */
  search<T>(
    partition: TieredPartition,
    deadlineMs: number,
    find: () => Promise<T>,
    isAbandoned = () => false
  ): Promise<T> {
    const { clock } = this.#parts
    return new Promise((resolve, reject) => {
      const timer = clock.after(deadlineMs - clock.monotonicMs(), () => reject(tooSlow()))
      const inTime = async (): Promise<T> => {
        if (clock.monotonicMs() >= deadlineMs || isAbandoned()) throw tooSlow()
        return await find().catch(error => {
          throw this.#loader.requests.failed(partition, error)
        })
      }
      void this.#searches
        .run(inTime)
        .then(resolve, reject)
        .finally(() => timer.cancel())
    })
  }

  close(): void {
    this.#trimTimer?.cancel()
    this.#loader.close()
  }

  #quotaMs(): number {
    const { config, clock } = this.#parts
    const perSecond = config.get('remote.log.manager.fetch.max.bytes.per.second')
    if (!Number.isFinite(perSecond)) return 0
    return Math.min(QUOTA_WAIT_MS_MAX, this.#rate.throttleMs(perSecond, clock.monotonicMs()))
  }

  #readsOf(partition: TieredPartition): PartitionReads {
    const known = this.#partitions.get(partition)
    if (known?.leaderEpoch === partition.leaderEpoch) return known
    for (const chunk of [...(known?.chunks ?? [])]) this.#loader.cache.drop(chunk)
    const reads = new PartitionReads(partition)
    this.#partitions.set(partition, reads)
    this.#trimLater()
    return reads
  }

  #trimLater(): void {
    if (!this.#loader.requests.isClosed)
      this.#trimTimer ??= this.#parts.clock.after(TRIM_INTERVAL_MS, () => this.#trim())
  }

  #trim(): void {
    const { cache, documents } = this.#loader
    const nowMs = this.#parts.clock.monotonicMs()
    documents.trim(nowMs - DOCUMENT_MS)
    cache.trim(nowMs - CHUNK_MS)
    for (const [partition, { loads, chunks, usedMs }] of this.#partitions) {
      for (const [offset, { isRunning, retryAtMs }] of loads) {
        if (!isRunning && retryAtMs < nowMs - TRIM_INTERVAL_MS) loads.delete(offset)
      }
      if (loads.size === 0 && chunks.length === 0 && usedMs < nowMs - CHUNK_MS) this.#partitions.delete(partition)
    }
    this.#trimTimer = null
    if (this.#partitions.size > 0 || !documents.isEmpty || cache.sizeInBytes > 0) this.#trimLater()
  }
}

/** Null if the records have left the disk during the read, which may then have skipped some. */
export function readLocal(
  partition: TieredPartition,
  from: Offset,
  o: ReadOptions
): ReadResult | Promise<ReadResult | null> {
  const read = partition.log.read(from, o)
  if (!(read instanceof Promise)) return read
  return read.then(
    found => (isRemote(partition, from) ? null : found),
    error => (isRemote(partition, from) ? null : Promise.reject(error))
  )
}

function tooSlow(): MoldauError {
  return new MoldauError('ERR_TIMEOUT', 'the object store has not responded in time')
}
