// Work that has to be done on a log before its broker may lead, such as taking its end from the object store. Meanwhile
// the partition has no role, and requests get NOT_LEADER_OR_FOLLOWER. The work runs beside the queue of role changes, so
// it delays no other partition. It is repeated until it succeeds, or until the metadata names another leader or epoch.
import { backoffMs } from '../../protocol/backoff.ts'
import { MoldauError } from '../../protocol/failure.ts'
import type { LeaderEpoch } from '../../protocol/types.ts'
import { pause } from '../../storage/files/pause.ts'
import type { Log } from '../../storage/log/log.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Partition } from './partition/partition.ts'
import type { LeaderRole } from './partition/roles.ts'

const SHORTEST_BACKOFF_MS = 50
const LONGEST_BACKOFF_MS = 2000

export interface Attempt {
  readonly partition: Partition
  readonly leaderEpoch: LeaderEpoch
  /** True if this broker was elected without being in sync. */
  readonly isRecovering: boolean
  /** False once the newest metadata does not name this broker as the leader in this epoch. */
  readonly isCurrent: boolean
  /** The only way to change the log. The next role waits for `work`, so it must not wait for the network. Rejects with
   *  ERR_NOT_LEADER if the attempt is not current. */
  change<T>(work: (log: Log) => Promise<T>): Promise<T>
}

export interface Preparation {
  /** Otherwise it follows those that were added earlier. */
  readonly comesFirst?: boolean
  /** Asked before each new leadership, and after `run`. Must also notice work that a crash has interrupted. */
  isNeeded(partition: Partition, isRecovering: boolean): boolean
  /** Called in the same turn in which `isNeeded` has returned true. */
  run(attempt: Attempt): Promise<void>
}

export interface PreparationsOptions {
  readonly clock: Clock
  readonly logger: Logger
  /** Whether the partition is open, and the newest metadata names this broker as its leader in this epoch. */
  readonly isToLead: (partition: Partition, leaderEpoch: LeaderEpoch) => boolean
  readonly onPrepared: (partition: Partition) => void
}

export class Preparations {
  readonly #o: PreparationsOptions
  readonly #all: Preparation[] = []
  readonly #running = new Map<Partition, Attempt>()
  readonly #failures = new WeakMap<Attempt, string>()

  constructor(o: PreparationsOptions) {
    this.#o = o
  }

  add(preparation: Preparation): void {
    if (preparation.comesFirst) this.#all.unshift(preparation)
    else this.#all.push(preparation)
  }

  /** Why the first of the partitions whose preparation has failed is still waiting; null if there is none. */
  get failure(): string | null {
    const failed = [...this.#running.values()].find(each => each.isCurrent && this.#failures.has(each))
    return failed ? `${failed.partition}: ${this.#failures.get(failed)}` : null
  }

  /** Whether the leadership has to wait. */
  isNeeded(partition: Partition, { leaderEpoch, isRecovering = false }: LeaderRole): boolean {
    if (this.#running.get(partition)?.leaderEpoch === leaderEpoch) return true
    return this.#all.some(each => each.isNeeded(partition, isRecovering))
  }

  /** The partition must have no role. */
  start(partition: Partition, { leaderEpoch, isRecovering = false }: LeaderRole): void {
    if (this.#running.get(partition)?.leaderEpoch === leaderEpoch) return
    const isCurrent = (): boolean => !partition.log.isOffline && this.#o.isToLead(partition, leaderEpoch)
    const attempt: Attempt = {
      partition,
      leaderEpoch,
      isRecovering,
      get isCurrent() {
        return isCurrent()
      },
      change: async work => {
        if (!isCurrent()) throw new MoldauError('ERR_NOT_LEADER', `this broker is not the leader of ${partition}`)
        return await partition.changeLog(work)
      }
    }
    this.#running.set(partition, attempt)
    void this.#run(attempt).then(() => {
      if (this.#running.get(partition) === attempt) this.#running.delete(partition)
      if (attempt.isCurrent) this.#o.onPrepared(partition)
    })
  }

  async #run(attempt: Attempt): Promise<void> {
    const { partition, isRecovering, leaderEpoch } = attempt
    const { clock, logger } = this.#o
    let hasFailed = false
    for (const preparation of this.#all) {
      const isNeeded = (): boolean => attempt.isCurrent && preparation.isNeeded(partition, isRecovering)
      for (let tries = 1; isNeeded(); tries++) {
        try {
          await preparation.run(attempt)
          this.#failures.delete(attempt)
        } catch (error) {
          const facts = { err: error, ...partition.topicPartition, leaderEpoch }
          if (!hasFailed && attempt.isCurrent) logger.warn(facts, 'leadership-delayed')
          hasFailed = true
          this.#failures.set(attempt, (error as Error).message)
        }
        const waitMs = backoffMs(tries, SHORTEST_BACKOFF_MS, LONGEST_BACKOFF_MS)
        if (isNeeded()) await pause(clock, waitMs)
      }
    }
  }
}
