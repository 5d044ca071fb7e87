// What is known about the remote records of a partition in one leader epoch. In another epoch, an offset may belong to
// another record.
import type { MoldauError } from '../../../../protocol/failure.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { ChunkRest } from '../../../../storage/remote/chunk-parts.ts'
import { Waiters } from '../../../runtime/waiters.ts'
import type { CachedChunk, ChunkOwner } from './chunk-cache.ts'
import type { Need, TieredPartition } from './parts.ts'

const OFFSETS_MAX = 64
/** For each byte that was evicted unread, this many are loaded only on demand. That bounds the share of wasted bytes. */
const ON_DEMAND_FACTOR = 8
const ON_DEMAND_BYTES_MAX = 32 * 1024 * 1024

export class Load implements Need {
  isUrgent = false
  isRunning = false
  failure: MoldauError | null = null
  failures = 0
  retryAtMs = 0
  readonly waiters = new Waiters()
}

export class PartitionReads implements ChunkOwner {
  readonly partition: TieredPartition
  readonly leaderEpoch: number
  readonly chunks: CachedChunk[] = []
  /** The loads that are running or have failed, by the offset that was asked for. */
  readonly loads = new Map<Offset, Load>()
  /** From an offset to a later one, if compaction has left no record between them. A gap may be larger than the cache. */
  readonly gaps = new Map<Offset, Offset>()
  /** Where readers go on inside a chunk that is not in the cache. */
  readonly rests = new Map<Offset, ChunkRest>()
  /** After a failure, nothing is read ahead until this time. */
  aheadFromMs = 0
  usedMs = 0
  #onDemandBytes = 0

  constructor(partition: TieredPartition) {
    this.partition = partition
    this.leaderEpoch = partition.leaderEpoch
  }

  /** True while no more is loaded than a fetch asks for. */
  get loadsOnDemand(): boolean {
    return this.#onDemandBytes > 0
  }

  noteGap(from: Offset, upto: Offset): void {
    remember(this.gaps, from, upto)
  }

  noteRest(rest: ChunkRest): void {
    if (rest.length > 0) remember(this.rests, rest.baseOffset, rest)
  }

  noteEviction(unreadBytes: number, rest: ChunkRest | null): void {
    this.#onDemandBytes = Math.min(ON_DEMAND_BYTES_MAX, this.#onDemandBytes + ON_DEMAND_FACTOR * unreadBytes)
    if (rest !== null) this.noteRest(rest)
  }

  noteLoad(bytes: number): void {
    this.#onDemandBytes = Math.max(0, this.#onDemandBytes - bytes)
  }
}

function remember<T>(known: Map<Offset, T>, offset: Offset, value: T): void {
  known.delete(offset)
  known.set(offset, value)
  if (known.size > OFFSETS_MAX) known.delete(known.keys().next().value as Offset)
}
