// A group coordinator for tests. It can be restarted from its log and snapshots. Its clock is simulated, and its logs
// are in memory. A test can keep the high watermark of a log from rising, and make appends fail.

import type { CoordinatorLog } from '../../../broker/coordination/ports.ts'
import { type CoordinatorParts, GroupCoordinator } from '../../../broker/groups/coordinator.ts'
import type { GroupSettings } from '../../../broker/groups/state/settings.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { MemoryLimit } from '../../../protocol/memory-limit.ts'
import {
  batchesOf,
  lastOffset,
  partitionLeaderEpoch,
  setBaseOffset,
  sizeInBytes
} from '../../../protocol/records/batch.ts'
import type { LeaderEpoch, Offset } from '../../../protocol/types.ts'
import { SimulatedClock } from '../../harness/clock.ts'
import { TestSurroundings } from './surroundings.ts'

/** The records of one partition of __consumer_offsets. The records survive a restart. */
export class MemoryLog {
  batches: Buffer[] = []
  highWatermark: Offset = 0
  leaderEpoch: LeaderEpoch = 0
  /** If true, appended records stay uncommitted. */
  isHeld = false
  hasTooFewReplicas = false
  failAppends: MoldauError | null = null
  deleteRetentionMs = 24 * 3_600_000
  appends = 0
  /** Number of batches that coordinators have read from this log. */
  reads = 0
  topicId = 'AAAAAAAAAAAAAAAAAAAAAQ'
  readonly #listeners = new Set<() => void>()
  readonly #clock: SimulatedClock

  constructor(clock: SimulatedClock) {
    this.#clock = clock
  }

  get logEndOffset(): Offset {
    const last = this.batches.at(-1)
    return last ? lastOffset(last, 0) + 1 : 0
  }

  append(batch: Buffer): Offset {
    if (this.failAppends) throw this.failAppends
    const kept = Buffer.from(batch)
    setBaseOffset(kept, 0, this.logEndOffset)
    this.batches.push(kept)
    this.appends++
    if (!this.isHeld) this.#clock.endOfTurn(() => this.commit())
    return this.logEndOffset
  }

  commit(upto: Offset = this.logEndOffset): void {
    this.highWatermark = Math.max(this.highWatermark, Math.min(upto, this.logEndOffset))
    for (const listener of [...this.#listeners]) listener()
  }

  epochBefore(offset: Offset): LeaderEpoch {
    const before = this.batches.findLast(batch => lastOffset(batch, 0) < offset)
    return before ? partitionLeaderEpoch(before, 0) : -1
  }

  /** Removes the batches that are not committed, as after a crash. */
  truncate(): void {
    this.batches = this.batches.filter(batch => lastOffset(batch, 0) < this.highWatermark)
  }

  /** Starts a new leader epoch, and returns the log for the new coordinator. The previous coordinator can no longer use
   *  the log. */
  lead(): CoordinatorLog {
    const log = this
    const leaderEpoch = ++this.leaderEpoch
    this.#listeners.clear()
    return {
      topicId: log.topicId,
      append: batch => {
        if (log.leaderEpoch !== leaderEpoch) throw new MoldauError('ERR_NOT_LEADER', 'another leads')
        return log.append(batch)
      },
      logStartOffset: 0,
      get logEndOffset() {
        return log.logEndOffset
      },
      get highWatermark() {
        return log.highWatermark
      },
      get hasTooFewReplicas() {
        return log.hasTooFewReplicas
      },
      leaderEpoch,
      get deleteRetentionMs() {
        return log.deleteRetentionMs
      },
      onHighWatermark: fn => {
        log.#listeners.add(fn)
        return () => log.#listeners.delete(fn)
      },
      async *batches(from, upto) {
        for (const batch of log.batches) {
          const [position] = batchesOf(batch)
          if (position === undefined || sizeInBytes(batch, 0) !== batch.length) throw new Error('not one batch')
          if (lastOffset(batch, 0) < from || lastOffset(batch, 0) >= upto) continue
          log.reads++
          yield batch
        }
      },
      holds: (offset, epoch) => offset <= log.logEndOffset && log.epochBefore(offset) === epoch,
      epochBefore: offset => log.epochBefore(offset)
    }
  }
}

/** A store for snapshots. It copies its entries, as a store with real files does. */
export class MemorySnapshots {
  entries = new Map<string, unknown>()
  get(key: string): unknown {
    return rebuffered(structuredClone(this.entries.get(key)))
  }
  put(key: string, value: unknown): void {
    this.entries.set(key, structuredClone(value))
  }
}

/** structuredClone turns each Buffer into a Uint8Array. This function converts the arrays back to Buffers, because
 *  msgpackr returns Buffers. */
function rebuffered(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value)
  if (Array.isArray(value)) return value.map(rebuffered)
  if (value === null || typeof value !== 'object') return value
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, rebuffered(each)]))
}

export type MutableSettings = { -readonly [K in keyof GroupSettings]: GroupSettings[K] }

export class TestCoordinator {
  readonly clock: SimulatedClock
  readonly settings: MutableSettings = {
    minSessionTimeoutMs: 6_000,
    maxSessionTimeoutMs: 1_800_000,
    initialRebalanceDelayMs: 3_000,
    maxSize: 2 ** 31 - 1,
    offsetMetadataMax: 4_096,
    offsetsRetentionMs: 7 * 24 * 3_600_000,
    keepsIdleOffsets: false,
    retentionCheckIntervalMs: 600_000,
    commitTimeoutMs: 5_000
  }
  maxBytes = Number.POSITIVE_INFINITY
  limit = new MemoryLimit()
  readonly surroundings = new TestSurroundings()
  readonly logs: MemoryLog[]
  readonly snapshots = new MemorySnapshots()
  readonly lines: { data: Record<string, unknown>; message: string }[] = []
  /** The partitions whose pending fetches a coordinator has completed early, as `topic:partition`. */
  readonly endedFetches: string[] = []
  coordinator: GroupCoordinator
  localBounds: CoordinatorParts['localBounds'] = () => null
  #uuids = 0

  /** Several brokers can share one clock. */
  constructor(numPartitions = 1, clock = new SimulatedClock()) {
    this.clock = clock
    this.logs = Array.from({ length: numPartitions }, () => new MemoryLog(this.clock))
    this.coordinator = this.#make()
  }

  async start(): Promise<void> {
    const loads = this.logs.map((log, index) => this.coordinator.electPartition(index, log.lead()))
    await this.clock.settle()
    await Promise.race([Promise.all(loads), Promise.resolve()])
    await this.clock.settle()
  }

  /** Restarts the coordinator. Before a clean restart, pending records are committed and snapshots are written. After a
   *  crash, only committed records remain. */
  async restart(kind: 'clean' | 'crash'): Promise<void> {
    if (kind === 'clean') {
      for (const log of this.logs) log.commit()
      await this.clock.settle()
      const closed = this.coordinator.close()
      await this.clock.settle()
      await closed
    } else {
      this.logs.forEach((log, index) => {
        log.lead()
        this.coordinator.resignPartition(index)
        log.truncate()
      })
      await this.clock.settle()
    }
    this.coordinator = this.#make()
    await this.start()
  }

  /** Starts a new coordinator, which neither leads nor follows yet. */
  reboot(): void {
    this.coordinator = this.#make()
  }

  #make(): GroupCoordinator {
    const note = (data: object, message: string): void => {
      this.lines.push({ data: data as Record<string, unknown>, message })
    }
    this.limit = new MemoryLimit(() => this.maxBytes)
    return new GroupCoordinator({
      limit: this.limit,
      settings: this.settings,
      surroundings: this.surroundings,
      clock: this.clock,
      awakeMs: this.clock.awakeMs,
      random: { uuid: () => this.#uuid() },
      logger: { info: note, warn: note, error: note },
      numPartitions: () => this.logs.length,
      snapshots: this.snapshots,
      localBounds: partition => this.localBounds(partition),
      endFetches: (topic, partition) => this.endedFetches.push(`${topic}:${partition}`)
    })
  }

  /** Returns the uuids 0001, 0002, ... */
  #uuid(): string {
    const bytes = Buffer.alloc(16)
    bytes.writeUInt32BE(++this.#uuids, 0)
    return bytes.toString('base64url')
  }
}
