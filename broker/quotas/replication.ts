// Limits the rate at which replicas catch up (KIP-73). A broker has one throttle for what it sends as a leader, and one
// for what it fetches as a follower. Each throttle has two limits. The operator sets the first limit, which applies to
// the replicas that topic settings list as throttled. The second limit is set by `moldau cluster balance`, and applies
// to the replicas that this command or the controller is adding. In-sync replicas are neither limited nor counted, so the traffic of
// clients cannot use up a limit.
import { DEFAULT_MOVE_RATE } from '../../protocol/move-schedule.ts'
import type { BrokerId, TopicPartition } from '../../protocol/types.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { pause } from '../../storage/files/pause.ts'
import type { BrokerConfig } from '../config/config.ts'
import { readList } from '../config/settings/setting.ts'
import type { Clock } from '../runtime/clock.ts'
import { TokenBucket } from './rates.ts'

/**
 * One read reserves at most 1/READS_PER_SECOND of the bytes allowed per second, so that partitions take turns and
 * responses stay small.
 */
const READS_PER_SECOND = 10
/** A waiting replica is checked again after this time at the latest, because the rate may have been raised. */
const WAIT_MS_MAX = 250

/** A byte rate limit. A batch that exceeds its reservation is still sent, and the following reads wait longer. */
export class ByteLimit {
  perSecond = Number.POSITIVE_INFINITY
  readonly #bucket: TokenBucket
  readonly #clock: Clock

  constructor(clock: Clock, burstMs: number) {
    this.#clock = clock
    this.#bucket = new TokenBucket({ samples: 1, sampleMs: burstMs })
  }

  /** The time after which `reserve` should be tried again; 0 if `reserve` would succeed now. */
  get waitMs(): number {
    if (this.perSecond === 0) return WAIT_MS_MAX
    return Math.min(WAIT_MS_MAX, this.#bucket.throttleMs(this.perSecond, this.#clock.monotonicMs()))
  }

  /** Returns how many of the wanted bytes may be read now; 0 if the read has to wait. */
  reserve(wanted: number): number {
    if (this.waitMs > 0) return 0
    const bytes = Math.min(wanted, Math.ceil(this.perSecond / READS_PER_SECOND))
    this.settle(0, bytes)
    return bytes
  }

  /** Like `reserve`, but takes all that the rate allows now, so that a slow round trip does not lower the rate. */
  reserveAll(wanted: number): number {
    if (!Number.isFinite(this.perSecond)) return wanted
    let bytes = 0
    for (let more = 1; more > 0 && bytes < wanted; bytes += more) more = this.reserve(wanted - bytes)
    return bytes
  }

  /** Resolves when the rate has allowed these bytes. `rateNow` is asked between the waits, and ends them by throwing. */
  async pace(
    bytes: number,
    rateNow: () => number,
    wait = (timeUp: Promise<void>): Promise<unknown> => timeUp
  ): Promise<void> {
    for (let left = bytes; ;) {
      this.perSecond = rateNow()
      if (left === 0 || !Number.isFinite(this.perSecond)) return
      const reserved = this.reserve(left)
      left -= reserved
      if (reserved === 0) await wait(pause(this.#clock, this.waitMs))
    }
  }

  /** Replaces a reservation by the number of bytes that were read. */
  settle(reserved: number, read: number): void {
    // The limit may have been removed during the read.
    if (Number.isFinite(this.perSecond)) this.#bucket.take(read - reserved, this.perSecond, this.#clock.monotonicMs())
  }
}

export interface ReplicationThrottleOptions {
  readonly nodeId: BrokerId
  /** Must subscribe to the metadata before the throttle does, so that the throttle reads the updated settings. */
  readonly config: BrokerConfig
  readonly metadata: MetadataCache
  readonly clock: Clock
}

export class ReplicationThrottle {
  /** False while no rate is set. Then no replica is throttled. */
  isActive = false
  readonly #side: 'leader' | 'follower'
  readonly #o: ReplicationThrottleOptions
  readonly #ofOperator: ByteLimit
  readonly #ofBalance: ByteLimit
  /** The throttled replicas by topic, parsed at their first use. */
  readonly #listed = new Map<string, ReadonlySet<string>>()
  #balanced: ReadonlySet<string> = new Set()

  constructor(side: 'leader' | 'follower', options: ReplicationThrottleOptions) {
    const { config, metadata, clock } = options
    this.#side = side
    this.#o = options
    const burstMs = config.get('replication.quota.window.size.seconds') * 1000
    this.#ofOperator = new ByteLimit(clock, burstMs)
    this.#ofBalance = new ByteLimit(clock, burstMs)
    this.#configure()
    metadata.onChange(() => this.#configure())
  }

  /**
   * The limit that applies to this follower's replica, or null if it is not throttled. If both limits apply, the lower
   * limit is returned.
   */
  limitOf({ topic, partition }: TopicPartition, followerId: BrokerId): ByteLimit | null {
    if (!this.isActive) return null
    const registered = this.#o.metadata.image.topicsByName.get(topic)?.partitions[partition]
    if (registered === undefined || registered.isr.includes(followerId)) return null
    const isBalanced = registered.addingReplicas.includes(followerId) && this.#balanced.has(`${topic}:${partition}`)
    const balanceRate = isBalanced ? this.#ofBalance.perSecond : Number.POSITIVE_INFINITY
    if (this.#ofOperator.perSecond < balanceRate && this.#isListed(topic, partition)) return this.#ofOperator
    return Number.isFinite(balanceRate) ? this.#ofBalance : null
  }

  /** An entry of {leader,follower}.replication.throttled.replicas names the broker that applies the throttle. */
  #isListed(topic: string, partition: number): boolean {
    const { metadata, nodeId } = this.#o
    const key = `${this.#side}.replication.throttled.replicas`
    const listed = this.#listed.get(topic) ?? new Set(readList(metadata.topicConfigs(topic).get(key) ?? ''))
    this.#listed.set(topic, listed)
    return listed.has('*') || listed.has(`${partition}:${nodeId}`)
  }

  #configure(): void {
    const { config } = this.#o
    const rate = config.throttles.get(`${this.#side}.replication.throttled.rate`)
    this.#ofOperator.perSecond = Number(rate ?? Number.POSITIVE_INFINITY)
    this.#balanced = new Set(config.get('moldau.balance.partitions'))
    // Without a command's run, the partitions are those to which the controller adds replicas.
    const isDefault =
      this.#balanced.size > 0 && !config.isGiven('moldau.balance.run') && !config.isGiven('moldau.balance.rate')
    this.#ofBalance.perSecond = isDefault ? DEFAULT_MOVE_RATE : config.get('moldau.balance.rate')
    this.isActive = rate !== undefined || Number.isFinite(this.#ofBalance.perSecond)
    this.#listed.clear()
  }
}
