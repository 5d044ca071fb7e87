// Lets the replicas of this broker use the store: followers and new leaders begin their logs at the end of the remote
// log, and lost epochs are read again.
import type { RemoteEnd } from '../../../../storage/log/log.ts'
import type { BrokerConfig } from '../../../config/config.ts'
import type { Partition, ReplicaStore } from '../../../partitions/partition/partition.ts'
import type { Partitions } from '../../../partitions/partitions.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Logger } from '../../../runtime/logger.ts'
import { EpochRepairs } from './epoch-repairs.ts'
import { appendLostMarkers, beginFromStore } from './new-leaders.ts'
import { RemoteEnds, type RemoteEndsOptions } from './remote-ends.ts'

export interface ReplicasOptions extends RemoteEndsOptions {
  readonly partitions: Pick<Partitions, 'prepareLeaders' | 'useStore'>
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly logger: Logger
}

export class Replicas implements ReplicaStore {
  readonly #o: ReplicasOptions
  readonly #ends: RemoteEnds
  readonly #repairs: EpochRepairs
  /** The followers whose last attempt has failed. Only the first failure is logged. */
  readonly #failing = new WeakSet<Partition>()

  constructor(o: ReplicasOptions) {
    this.#o = o
    this.#ends = new RemoteEnds(o)
    this.#repairs = new EpochRepairs(this.#ends, o)
    o.partitions.prepareLeaders(beginFromStore(this.#ends, o.logger))
    o.partitions.prepareLeaders(appendLostMarkers(this.#ends, o.clock, o.logger))
    o.partitions.useStore(this)
  }

  get isPreferred(): boolean {
    return this.#o.config.get('follower.fetch.last.tiered.offset.enable')
  }

  checkEpochs(partition: Partition): boolean {
    return this.#repairs.check(partition)
  }

  async readEnd(partition: Partition): Promise<RemoteEnd | null> {
    try {
      const end = await this.#ends.end(partition)
      this.#failing.delete(partition)
      return end
    } catch (error) {
      const isNews = partition.isFollower && !this.#failing.has(partition)
      const facts = { err: error, ...partition.topicPartition }
      if (isNews) this.#o.logger.warn(facts, 'follower-waits-for-store')
      this.#failing.add(partition)
      return null
    }
  }
}
