// The base class of the group, transaction and share coordinators. It has one shard (shard.ts) for each partition of
// the coordinator's internal topic on this broker. A shard leads or follows, like the broker's replica of that
// partition.
import { ErrorCode } from '../../protocol/errors.ts'
import { Limiter } from '../../storage/files/limiter.ts'
import { partitionFor } from './placement.ts'
import type { CoordinatorClock, CoordinatorLog } from './ports.ts'
import type { InTurn, Shard, ShardPlace } from './shard.ts'

export type ShardRoles = Pick<Shard<unknown>, keyof Shard<unknown>>

export interface CoordinatorOptions<S> {
  readonly clock: CoordinatorClock
  /** The number of partitions of the topic; 0 while the topic does not exist. */
  readonly numPartitions: () => number
  /** How often the shards remove expired entries. */
  readonly expiryIntervalMs: () => number
  /** Called when all shards have done so. */
  readonly afterExpiry?: () => Promise<void>
  readonly createShard: (place: ShardPlace) => S
}

const LOADS_AT_ONCE = 4
/** How long the coordinator waits for its snapshots to be written when it stops. */
const SAVE_LIMIT_MS = 2_000

export class Coordinator<S extends ShardRoles> {
  readonly #parts: CoordinatorOptions<S>
  protected readonly shards: Map<number, S> = new Map()
  /** With few partitions loading at a time, the first can answer requests earlier, and less memory is needed. */
  readonly #loads = new Limiter(LOADS_AT_ONCE)
  #expiry: { cancel(): void } | null = null
  protected isClosed = false
  #hasStorageFailed = false

  constructor(parts: CoordinatorOptions<S>) {
    this.#parts = parts
  }

  /** The partition that contains a group id or a transactional id. */
  partitionOf(key: string): number {
    return partitionFor(key, Math.max(1, this.#parts.numPartitions()))
  }

  /** Whether this broker is the coordinator of the key, even if it is still loading. */
  isCoordinatorOf(key: string): boolean {
    const shard = this.shards.get(this.partitionOf(key))
    return shard !== undefined && shard.status !== 'following'
  }

  /** Called when this broker has become the leader of the partition. Loads its state. Resolves when requests are
   *  accepted, or when loading has failed. */
  electPartition(index: number, log: CoordinatorLog): Promise<void> {
    if (this.isClosed) return Promise.resolve()
    this.#scheduleExpiry()
    return this.#shardAt(index, log).lead(log)
  }

  /** Called when another broker leads the partition. This broker then applies the partition's committed records. */
  followPartition(index: number, log: CoordinatorLog): void {
    if (!this.isClosed) this.#shardAt(index, log).follow(log)
  }

  /** Called when this broker has lost the leadership. Answers all waiting requests. The committed state is kept,
   *  because the broker may lead or follow the partition again. */
  resignPartition(index: number): void {
    this.shards.get(index)?.resign(ErrorCode.NOT_COORDINATOR)
  }

  /** Called when the log directory has failed. After that, no pending write can be committed and no snapshot can be
   *  written. */
  storageFailed(): void {
    this.#hasStorageFailed = true
    for (const index of this.shards.keys()) this.resignPartition(index)
  }

  /** Called when this broker has no replica of the partition any more. */
  dropPartition(index: number): void {
    this.shards.get(index)?.close(ErrorCode.NOT_COORDINATOR)
    this.shards.delete(index)
  }

  #shardAt(index: number, log: CoordinatorLog): S {
    const inTurn: InTurn = (work, isUrgent) => this.#loads.run(work, { isUrgent })
    const shard = this.shards.get(index) ?? this.#parts.createShard({ index, log, inTurn })
    this.shards.set(index, shard)
    return shard
  }

  /** Writes snapshots for the next start, and answers the waiting requests. */
  async close(): Promise<void> {
    if (this.isClosed) return
    this.isClosed = true
    this.#expiry?.cancel()
    const shards = this.#hasStorageFailed ? [] : [...this.shards.values()]
    const saved = Promise.all(shards.map(shard => shard.saveSnapshot()))
    // The wait for snapshots is limited, because pending writes may never be committed.
    let limit: { cancel(): void } | null = null
    const late = new Promise<void>(resolve => {
      limit = this.#parts.clock.after(SAVE_LIMIT_MS, resolve)
    })
    await Promise.race([saved.finally(() => limit?.cancel()), late])
    for (const shard of this.shards.values()) shard.close(ErrorCode.NOT_COORDINATOR)
    this.shards.clear()
  }

  /** Returns the key's shard if that shard accepts requests, otherwise the error code. */
  protected activeShardOf(key: string): S | number {
    if (this.isClosed) return ErrorCode.COORDINATOR_NOT_AVAILABLE
    const shard = this.shards.get(this.partitionOf(key))
    if (shard?.status === 'active') return shard
    return shard?.status === 'loading' ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : ErrorCode.NOT_COORDINATOR
  }

  /** Returns the shards of all partitions that this broker leads, or an error code if any of these shards is still
   *  loading. */
  protected activeShards(): S[] | number {
    if (this.isClosed) return ErrorCode.COORDINATOR_NOT_AVAILABLE
    const shards = [...this.shards.values()]
    if (shards.some(({ status }) => status === 'loading')) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    return shards.filter(({ status }) => status === 'active')
  }

  #scheduleExpiry(): void {
    if (this.#expiry || this.isClosed) return
    const { clock, expiryIntervalMs } = this.#parts
    this.#expiry = clock.after(expiryIntervalMs(), () => {
      this.#expiry = null
      void this.#expire()
    })
  }

  async #expire(): Promise<void> {
    for (const shard of [...this.shards.values()]) await shard.expire()
    if (this.#parts.afterExpiry) await this.#parts.afterExpiry()
    if (this.shards.size > 0) this.#scheduleExpiry()
  }
}
