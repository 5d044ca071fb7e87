// Applies the follower's replication throttle to the partitions of one replica fetcher. A throttled partition is left
// out of Fetch requests until bytes are reserved for it, so that other partitions are not delayed. With a reservation,
// the partition stays in the requests until it receives records. This gives the leader time to rotate the partition to
// the front of the fetch session, where even a batch above the size limit is delivered.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { BrokerId, Offset } from '../../../protocol/types.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { ByteLimit, ReplicationThrottle } from '../../quotas/replication.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { FetchedPartition } from '../partition/following.ts'
import type { Partition } from '../partition/partition.ts'

export interface ReplicaThrottlingOptions {
  readonly nodeId: BrokerId
  readonly throttle: ReplicationThrottle
  readonly config: BrokerConfig
  readonly clock: Clock
}

interface Progress {
  /** The leader's high watermark in the last response. */
  readonly highWatermark: Offset
  readonly caughtUpMs: number
}

/** While the records of a throttled partition are being synced, a fetch waits at the leader for at least this long. */
const WAIT_MS_MIN = 4

export class ReplicaThrottling<Entry extends { readonly partition: Partition }> {
  readonly #o: ReplicaThrottlingOptions
  /** Throttled partitions that are waiting for a byte reservation, in FIFO order. */
  readonly #waiting = new Set<Entry>()
  readonly #reserved = new Map<Entry, { readonly limit: ByteLimit; readonly bytes: number }>()
  readonly #progress = new Map<Entry, Progress>()
  /** When to check the waiting partitions next. There may be thousands, so checking them before every fetch would slow
   *  down the unthrottled partitions. */
  #dueMs = 0

  constructor(options: ReplicaThrottlingOptions) {
    this.#o = options
  }

  /** The time until a waiting partition may be fetched. */
  get waitMs(): number {
    if (this.#waiting.size === 0) return Number.POSITIVE_INFINITY
    return Math.max(WAIT_MS_MIN, this.#dueMs - this.#o.clock.monotonicMs())
  }

  /** Called before each fetch with the partitions that have changed. Reserves bytes for waiting partitions, and adds a
   *  partition to `changed` once it may be fetched. */
  admit(changed: Set<Entry>, wantedBytes: number): void {
    if (!this.#o.throttle.isActive && this.#waiting.size === 0) return
    const nowMs = this.#o.clock.monotonicMs()
    for (const entry of changed) {
      if (!this.#reserved.has(entry) && this.isThrottled(entry)) this.#waiting.add(entry)
      if (this.#waiting.has(entry)) this.#dueMs = nowMs
    }
    if (nowMs < this.#dueMs) return
    this.#dueMs = Number.POSITIVE_INFINITY
    for (const entry of this.#waiting) {
      const limit = this.#limitOf(entry)
      const { following } = entry.partition
      if (limit !== null && following?.status !== 'offline') {
        const bytes = following?.position() ? limit.reserve(wantedBytes) : 0
        if (bytes === 0) {
          this.#dueMs = Math.min(this.#dueMs, nowMs + limit.waitMs)
          continue
        }
        this.#reserved.set(entry, { limit, bytes })
      }
      this.#waiting.delete(entry)
      changed.add(entry)
    }
  }

  /** How many bytes the next fetch may ask for; 0 if the partition has to wait. */
  allowedBytes(entry: Entry, wantedBytes: number): number {
    if (!this.#o.throttle.isActive) return wantedBytes
    return this.#waiting.has(entry) ? 0 : (this.#reserved.get(entry)?.bytes ?? wantedBytes)
  }

  isThrottled(entry: Entry): boolean {
    return this.#limitOf(entry) !== null
  }

  /** Called after the records of a response were appended. */
  answered(entry: Entry, { errorCode, divergingEpoch, highWatermark, records }: FetchedPartition): void {
    const { throttle, clock } = this.#o
    if (!throttle.isActive && this.#reserved.size === 0) return
    if (errorCode !== ErrorCode.NONE || divergingEpoch.epoch >= 0) return
    const before = this.#progress.get(entry) ?? { highWatermark, caughtUpMs: Number.NEGATIVE_INFINITY }
    const isCaughtUp = entry.partition.logEndOffset >= before.highWatermark
    this.#progress.set(entry, { highWatermark, caughtUpMs: isCaughtUp ? clock.monotonicMs() : before.caughtUpMs })
    const bytes = records?.length ?? 0
    if (bytes > 0 || !this.isThrottled(entry)) this.#settle(entry, bytes)
  }

  delete(entry: Entry): void {
    this.#settle(entry, 0)
    this.#waiting.delete(entry)
    this.#progress.delete(entry)
  }

  #settle(entry: Entry, bytes: number): void {
    const reserved = this.#reserved.get(entry)
    reserved?.limit.settle(reserved.bytes, bytes)
    this.#reserved.delete(entry)
  }

  /** The throttle for this partition, or null. A replica that has caught up is not throttled, because throttling would
   *  delay producers: the leader's high watermark waits for a caught-up replica even before the replica joins the ISR
   *  (replication/leader.ts). */
  #limitOf(entry: Entry): ByteLimit | null {
    const { throttle, nodeId, clock, config } = this.#o
    const limit = throttle.limitOf(entry.partition.topicPartition, nodeId)
    if (limit === null) return null
    const caughtUpMs = this.#progress.get(entry)?.caughtUpMs ?? Number.NEGATIVE_INFINITY
    return clock.monotonicMs() - caughtUpMs <= config.get('replica.lag.time.max.ms') ? null : limit
  }
}
