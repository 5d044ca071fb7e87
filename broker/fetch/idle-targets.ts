// Lets the fetches of a follower skip the partitions in which nothing happens. Without this, each replicated batch
// would cost time for every partition in the follower's session. A partition is skipped only after a response has told
// the follower that it has all records and that they are committed. The partition is read again after any event that
// wakes waiting followers, after a request that names it, and at the latest after a short time. Retention wakes no
// follower, so a log start offset that retention has moved can reach the follower that much later.
import type { BrokerId, LeaderEpoch, Offset } from '../../protocol/types.ts'
import type { Partition } from '../partitions/partition/partition.ts'
import type { Clock } from '../runtime/clock.ts'
import { Waiters, type Waiting } from '../runtime/waiters.ts'

const IDLE_PART_OF_LAG = 1 / 100
const IDLE_MS_MAX = 300

/** The time for which a follower's fetches skip an idle partition: a part of replica.lag.time.max.ms, with a cap. */
export function idleMsOf(lagMaxMs: number): number {
  return Math.min(lagMaxMs * IDLE_PART_OF_LAG, IDLE_MS_MAX)
}

interface Target {
  readonly fetchOffset: Offset
  readonly partitionMaxBytes: number
  isIdle: boolean
}

/** The part of a partition's result that shows whether the partition is idle. */
interface Reported {
  readonly partition: Partition | null
  readonly leaderEpoch: LeaderEpoch
  readonly highWatermark: Offset
  readonly logStartOffset: Offset
  readonly divergingEpoch: object | null
}

export class IdleTargets<T extends Target> {
  /** The fetch that is waiting. It is woken when a partition stops being idle. */
  readonly waiters = new Waiters()
  /** For each idle partition, the function that unregisters its watcher. */
  readonly #unwatch = new Map<T, () => void>()
  #woken: T[] = []
  #hasTimer = false

  /** True if a partition has stopped being idle since the last call of `takeWoken`. */
  get hasWoken(): boolean {
    return this.#woken.length > 0
  }

  takeWoken(): T[] {
    return this.#woken.splice(0)
  }

  /**
   * Marks the idle partitions of a response. The fetch must have reported `targets` to their leaders. Only such a
   * report shows that the follower is alive, so `untilMs` must be well within replica.lag.time.max.ms of the report.
   */
  mark(targets: readonly T[], results: readonly Reported[], replicaId: BrokerId, clock: Clock, untilMs: number): void {
    const leftMs = untilMs - clock.monotonicMs()
    if (leftMs <= 0) return
    for (const [index, target] of targets.entries()) {
      const result = results[index]!
      if (target.isIdle || result.partition === null || !isIdle(target, result, result.partition, replicaId)) continue
      this.#watch(target, result.partition.followers)
    }
    if (this.#hasTimer || this.#unwatch.size === 0) return
    this.#hasTimer = true
    // The timer also unregisters the watchers of a session that has been closed.
    clock.after(leftMs, () => {
      this.#hasTimer = false
      for (const target of this.#unwatch.keys()) this.wake(target)
    })
  }

  #watch(target: T, followers: Waiters): void {
    const wake = (): void => this.wake(target)
    const watcher: Waiting = { wake, endWait: wake, look: wake }
    followers.add(watcher)
    target.isIdle = true
    this.#unwatch.set(target, () => followers.delete(watcher))
  }

  wake(target: T): void {
    if (!target.isIdle) return
    target.isIdle = false
    this.#unwatch.get(target)?.()
    this.#unwatch.delete(target)
    this.#woken.push(target)
    this.waiters.wake()
  }
}

/** The result is compared with the partition, because the partition may have changed during a read from the disk. */
function isIdle(target: Target, result: Reported, partition: Partition, replicaId: BrokerId): boolean {
  return (
    result.divergingEpoch === null &&
    result.leaderEpoch === partition.leaderEpoch &&
    target.partitionMaxBytes > 0 &&
    target.fetchOffset === partition.logEndOffset &&
    result.highWatermark === partition.logEndOffset &&
    result.logStartOffset === partition.logStartOffset &&
    partition.leadership?.isr.has(replicaId) === true
  )
}
