// Frees memory by deleting idle offsets (retention.ts) in the shards that this broker leads, beginning with the group
// that has been idle for longest. It acts before the limit refuses anything, because clients do not retry a refusal.
import type { MemoryLimit } from '../../protocol/memory-limit.ts'
import type { TimestampMs } from '../../protocol/types.ts'
import type { CoordinatorClock } from '../coordination/ports.ts'

export interface IdleGroup {
  readonly groupId: string
  readonly sinceMs: TimestampMs
}

export interface EvictingShard {
  readonly usedBytes: number
  idleGroups(): Promise<IdleGroup[]>
  /** Deletes the offsets of the group that are still idle. Returns the freed bytes. */
  evict(groupId: string): number
}

export interface EvictionParts {
  readonly limit: MemoryLimit
  readonly clock: CoordinatorClock
  activeShards(): readonly EvictingShard[]
}

/** Fractions of the limit. New groups are refused at 0.8 (state/memory.ts). */
const BEGINS_AT = 0.7
const ENDS_AT = 0.6
/** A search looks at every offset, so one that has not helped is repeated only after this much growth. */
const GROWTH = 0.02
const GROUPS_PER_SLICE = 256

export class Eviction {
  readonly #parts: EvictionParts
  #isRunning = false
  /** The memory that was still wanted after the last search. */
  #leftBytes = 0

  constructor(parts: EvictionParts) {
    this.#parts = parts
  }

  /** Called before a group grows by `bytes`. */
  beforeGrowth(bytes: number): void {
    const { maxBytes, usedBytes } = this.#parts.limit
    if (usedBytes + bytes > Math.max(maxBytes * BEGINS_AT, this.#leftBytes + maxBytes * GROWTH)) void this.run(bytes)
  }

  async run(wantedBytes = 0): Promise<void> {
    const { limit } = this.#parts
    if (this.#isRunning) return
    this.#leftBytes = 0
    if (limit.usedBytes + wantedBytes <= limit.maxBytes * BEGINS_AT) return
    this.#isRunning = true
    try {
      await this.#evict(wantedBytes)
    } finally {
      this.#isRunning = false
      this.#leftBytes = limit.usedBytes + wantedBytes
    }
  }

  async #evict(wantedBytes: number): Promise<void> {
    const { clock, limit } = this.#parts
    // The caller is in the middle of a decision about a group.
    await new Promise<void>(resolve => clock.endOfTurn(resolve))
    const shards = this.#parts.activeShards()
    const idle: (IdleGroup & { readonly shard: EvictingShard })[] = []
    for (const shard of shards) for (const each of await shard.idleGroups()) idle.push({ ...each, shard })
    idle.sort((left, right) => left.sinceMs - right.sinceMs)
    // The memory includes the shards that this broker follows, whose leaders free their own share. Otherwise a broker
    // that leads one partition of 50 would evict all its idle groups, while older ones stay in the other 49.
    const share = shards.reduce((sum, each) => sum + each.usedBytes, 0) / limit.usedBytes
    let dueBytes = (limit.usedBytes + wantedBytes - limit.maxBytes * ENDS_AT) * share
    for (const [index, { groupId, shard }] of idle.entries()) {
      if (dueBytes <= 0) return
      dueBytes -= shard.evict(groupId)
      if ((index + 1) % GROUPS_PER_SLICE === 0) await new Promise<void>(resolve => clock.endOfTurn(resolve))
    }
  }
}
