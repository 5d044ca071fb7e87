// Assigns partitions to replica fetchers. There are num.replica.fetchers fetchers for each leader broker, each with one
// connection. The fetchers are created when this broker starts following a partition of that leader. They are closed
// when this broker no longer follows any partition of that leader.
import type { BrokerId } from '../../../protocol/types.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { ReplicationThrottle } from '../../quotas/replication.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'
import type { IsrUpdatesOptions } from '../partition/isr-updates.ts'
import type { Partition } from '../partition/partition.ts'
import type { FetcherLink } from './leader-link.ts'
import { ReplicaFetcher } from './replica-fetcher.ts'

/** What a broker needs to replicate partitions from and to other brokers. */
export interface ReplicationOptions {
  /** The epoch of this broker's registration, or -1 until the broker is registered. */
  readonly brokerEpoch: () => number
  /** Opens a connection to the broker's inter-broker endpoint according to the current metadata. */
  readonly openLink: (brokerId: number) => FetcherLink
  /** Called with the size of the records that a fetch has returned for one partition. */
  readonly onFetched?: (bytes: number) => void
  /** Whether a sync takes so long that a follower should receive meanwhile. */
  readonly hasSlowSyncs?: () => boolean
  /** Limits what this broker fetches for replicas that are out of sync. */
  readonly throttle: ReplicationThrottle
  /** Sends the request to the active controller (broker/controller/channel.ts). */
  readonly alterPartition: IsrUpdatesOptions['alterPartition']
  /** Monotonic time that does not include pauses of this process, for measuring the lag of followers. By default,
   *  Clock.monotonicMs. */
  readonly lagMs?: () => number
}

export interface ReplicaFetchersOptions {
  readonly nodeId: BrokerId
  /** The epoch of this broker's registration. It is -1 until the broker is registered, and nothing is fetched until
   *  then. */
  readonly brokerEpoch: () => number
  /** Opens a connection to the broker's inter-broker endpoint according to the current metadata. */
  readonly openLink: (brokerId: BrokerId) => FetcherLink
  readonly onFetched?: ReplicationOptions['onFetched']
  readonly hasSlowSyncs?: ReplicationOptions['hasSlowSyncs']
  readonly throttle: ReplicationThrottle
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly logger: Logger
}

/** Each change of the kind of session costs a fetch that names all partitions, and a disk whose syncs take about a
 *  millisecond is slow and quick by turns. */
const STAYS_SLOW_MS = 10_000

export class ReplicaFetchers {
  readonly #o: ReplicaFetchersOptions
  readonly #fetchers = new Map<string, ReplicaFetcher>()
  readonly #fetcherOf = new Map<Partition, ReplicaFetcher>()
  #slowUntilMs = Number.NEGATIVE_INFINITY

  constructor(options: ReplicaFetchersOptions) {
    this.#o = options
  }

  /** Fetches the partition from its current leader, in the current leader epoch. */
  follow(partition: Partition): void {
    const { following } = partition
    if (following === null) {
      this.unfollow(partition)
      return
    }
    const fetcher = this.#fetcherFor(following.leaderId, partition.topicPartition.partition)
    const before = this.#fetcherOf.get(partition)
    if (before !== undefined && before !== fetcher) this.unfollow(partition)
    this.#fetcherOf.set(partition, fetcher)
    fetcher.follow(partition, following)
  }

  unfollow(partition: Partition): void {
    const fetcher = this.#fetcherOf.get(partition)
    if (fetcher === undefined) return
    this.#fetcherOf.delete(partition)
    fetcher.unfollow(partition)
    if (!fetcher.isIdle) return
    fetcher.stop()
    for (const [key, each] of this.#fetchers) if (each === fetcher) this.#fetchers.delete(key)
  }

  /** Called when the given brokers have changed or registered again. Failed partitions are retried at once. */
  brokersChanged(brokerIds: Iterable<BrokerId>): void {
    const changed = new Set(brokerIds)
    for (const fetcher of this.#fetchers.values()) if (changed.has(fetcher.leaderId)) fetcher.retryNow()
  }

  stop(): void {
    for (const fetcher of this.#fetchers.values()) fetcher.stop()
    this.#fetchers.clear()
    this.#fetcherOf.clear()
  }

  /** With quick syncs, the additional requests cost more than the waits that they save. */
  #asksToContinue(): boolean {
    const { config, clock, hasSlowSyncs } = this.#o
    const when = config.get('moldau.replica.fetch.continued')
    if (when !== 'slow-disk') return when === 'always'
    const nowMs = clock.monotonicMs()
    if (hasSlowSyncs?.()) this.#slowUntilMs = nowMs + STAYS_SLOW_MS
    return nowMs < this.#slowUntilMs && config.get('moldau.log.flush.policy') === 'group-commit'
  }

  #fetcherFor(leaderId: BrokerId, index: number): ReplicaFetcher {
    const key = `${leaderId}/${index % this.#o.config.get('num.replica.fetchers')}`
    const known = this.#fetchers.get(key)
    if (known) return known
    const { nodeId, brokerEpoch, openLink, onFetched, throttle, config, clock, logger } = this.#o
    const fetcher = new ReplicaFetcher({
      nodeId,
      brokerEpoch,
      onFetched,
      throttle,
      config,
      clock,
      logger,
      leaderId,
      asksToContinue: () => this.#asksToContinue(),
      openLink: () => openLink(leaderId)
    })
    this.#fetchers.set(key, fetcher)
    return fetcher
  }
}
