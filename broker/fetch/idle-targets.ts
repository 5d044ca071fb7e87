// Lets the fetches of a session skip the partitions in which nothing happens. Without this, each batch would cost time
// for every partition in the session. A partition is skipped only after a response has told the follower or consumer
// that it has all records and that they are committed. The partition is read again after any event that would wake a
// waiting fetch, and after a request that names it. A consumer's partitions are also read again after a limited time.
import type { BrokerId, LeaderEpoch, Offset } from '../../protocol/types.ts'
import type { Partition } from '../partitions/partition/partition.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import { Waiters, type Waiting } from '../runtime/waiters.ts'

const CONSUMER_IDLE_MS = 10_000

interface Target {
  readonly fetchOffset: Offset
  readonly partitionMaxBytes: number
  readonly toldHighWatermark: Offset
  readonly toldLastStableOffset: Offset
  readonly toldLogStartOffset: Offset
  isIdle: boolean
}

/** The part of a partition's result that shows whether the partition is idle. */
interface Reported {
  readonly partition: Partition | null
  readonly leaderEpoch: LeaderEpoch
  readonly divergingEpoch: object | null
}

export class IdleTargets<T extends Target> {
  /** The fetch that is waiting. It is woken when a partition stops being idle. */
  readonly waiters = new Waiters()
  /** The partitions of the session that are not idle. The session adds and removes its partitions. */
  readonly active = new Set<T>()
  readonly #watchers = new Map<T, Watcher<T>>()
  #woken: T[] = []
  #timer: Timer | null = null
  #metadataOffset: Offset = -1
  /** -1 in the session of a consumer. */
  #followerId: BrokerId = -1
  #lastFetchMs = 0

  get followerId(): BrokerId {
    return this.#followerId
  }

  /** The number of idle partitions. */
  get size(): number {
    return this.#watchers.size
  }

  /** True if a partition has stopped being idle since the last call of `takeWoken`. */
  get hasWoken(): boolean {
    return this.#woken.length > 0
  }

  takeWoken(): T[] {
    return this.#woken.splice(0)
  }

  /** A fetch confirms the positions of the partitions that it does not name. A leader needs to know that only when its
   *  log grows, so it is told when the partition stops being idle. `lagMs` is the time by which leaders measure lag. */
  followerFetched(replicaId: BrokerId, lagMs: number): void {
    this.#followerId = replicaId
    this.#lastFetchMs = lagMs
  }

  /** Marks the idle partitions of a follower, after the session has recorded what the response contains. The fetch must
   *  have reported `targets` to their leaders. */
  markForFollower(targets: readonly T[], results: readonly Reported[]): void {
    for (let index = 0; index < targets.length; index++) {
      const target = targets[index]!
      const result = results[index]!
      if (result.partition === null || !isIdle(target, result, result.partition, this.#followerId)) continue
      this.#watch(target, result.partition, result.partition.followers)
    }
  }

  /** Marks the idle partitions of a consumer, after the session has recorded what the response contains. */
  markForConsumer(targets: readonly T[], results: readonly Reported[], clock: Clock): void {
    if (this.active.size + this.size < 2) return
    for (let index = 0; index < targets.length; index++) {
      const target = targets[index]!
      const result = results[index]!
      if (result.partition === null || !isIdleForConsumer(target, result, result.partition)) continue
      this.#watch(target, result.partition, result.partition.consumers)
    }
    if (this.size > 0) this.#timer ??= clock.after(CONSUMER_IDLE_MS, () => this.wakeAll())
  }

  /** Reads all partitions again if the metadata has changed, because it may have taken a permission from the consumer. */
  noteMetadata(endOffset: Offset): void {
    if (endOffset === this.#metadataOffset) return
    this.#metadataOffset = endOffset
    this.wakeAll()
  }

  #watch(target: T, partition: Partition, among: Waiters): void {
    // The partition is idle already, or has left the session while the fetch waited.
    if (!this.active.delete(target)) return
    const watcher = new Watcher(this, target, partition, among)
    among.add(watcher)
    target.isIdle = true
    this.#watchers.set(target, watcher)
  }

  wake(target: T): void {
    if (!target.isIdle) return
    target.isIdle = false
    const watcher = this.#watchers.get(target)
    watcher?.among.delete(watcher)
    if (this.#followerId >= 0) watcher?.partition.followerIdled(this.#followerId, this.#lastFetchMs)
    this.#watchers.delete(target)
    this.active.add(target)
    this.#woken.push(target)
    this.waiters.wake()
  }

  wakeAll(): void {
    this.#timer?.cancel()
    this.#timer = null
    for (const target of this.#watchers.keys()) this.wake(target)
  }

  /** Called when the session has ended, so that no partition keeps it in memory. */
  close(): void {
    this.wakeAll()
    this.active.clear()
  }
}

/** Waits in a partition in the place of a fetch. */
class Watcher<T extends Target> implements Waiting {
  readonly partition: Partition
  readonly among: Waiters
  readonly #idle: IdleTargets<T>
  readonly #target: T

  constructor(idle: IdleTargets<T>, target: T, partition: Partition, among: Waiters) {
    this.#idle = idle
    this.#target = target
    this.partition = partition
    this.among = among
  }

  get idleFollowerId(): BrokerId {
    return this.#idle.followerId
  }

  wake(): void {
    this.#idle.wake(this.#target)
  }

  endWait(): void {
    this.#idle.waiters.endWaits()
    this.wake()
  }

  look(): void {
    this.wake()
  }
}

function isIdleForConsumer(target: Target, result: Reported, partition: Partition): boolean {
  const { fetchOffset } = target
  return (
    fetchOffset === partition.highWatermark &&
    fetchOffset === partition.lastStableOffset &&
    fetchOffset === target.toldHighWatermark &&
    fetchOffset === target.toldLastStableOffset &&
    target.toldLogStartOffset === partition.logStartOffset &&
    result.divergingEpoch === null &&
    result.leaderEpoch === partition.leaderEpoch &&
    partition.isLeader &&
    !partition.log.isOffline
  )
}

/** The result is compared with the partition, because the partition may have changed during a read from the disk. */
function isIdle(target: Target, result: Reported, partition: Partition, replicaId: BrokerId): boolean {
  return (
    result.divergingEpoch === null &&
    result.leaderEpoch === partition.leaderEpoch &&
    target.partitionMaxBytes > 0 &&
    target.fetchOffset === partition.logEndOffset &&
    target.toldHighWatermark === partition.logEndOffset &&
    target.toldLogStartOffset === partition.logStartOffset &&
    partition.leadership?.isr.has(replicaId) === true &&
    partition.leadership.followers.get(replicaId)?.logEndOffset === partition.logEndOffset
  )
}
