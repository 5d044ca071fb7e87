// The quotas of one broker: their limits from the metadata, and what each client has used. Every broker measures
// independently, so a client may use its whole quota on each broker.
import type { MemoryLimit } from '../../protocol/memory-limit.ts'
import { CLIENT_QUOTAS, type ClientQuota } from '../../replication/controller/security/client-quotas.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { BrokerConfig } from '../config/config.ts'
import { namesFor } from '../config/settings/of-listener.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import { ConnectionRates } from './connection-rates.ts'
import { type Client, Limits } from './limits.ts'
import { Meters } from './meters.ts'
import { Mutes } from './mutes.ts'
import { SampledRate, TokenBucket, type Window } from './rates.ts'
import { CREATION_RATE, type ThrottleCount, ThrottleCounts } from './throttle-counts.ts'

export interface QuotasOptions {
  readonly config: BrokerConfig
  readonly metadata: MetadataCache
  readonly clock: Clock
  readonly logger: Logger
  /** The limit on the memory of the measurements. */
  readonly limit: MemoryLimit
}

export type RateQuota = Exclude<ClientQuota, 'controller_mutation_rate'>

/** The controller_mutation_rate for one request. */
export interface Mutations {
  /** Charges the partitions that are created or deleted for one topic. Returns false if the topic must be refused. */
  readonly admits: (partitions: number) => boolean
  /** Called once, when the request is done. Returns the throttle time for its response. */
  readonly finish: () => number
}

export const UNLIMITED_MUTATIONS: Mutations = { admits: () => true, finish: () => 0 }
/** The default of max.connection.creation.rate. */
const UNLIMITED_RATE = 2 ** 31 - 1

export class Quotas {
  readonly mutes: Mutes
  readonly counts: ThrottleCounts
  readonly #o: QuotasOptions
  readonly #window: Window
  readonly #rates: Readonly<Record<RateQuota, Meters<SampledRate>>>
  readonly #buckets: Meters<TokenBucket>
  readonly #connections: ConnectionRates
  #limits: Limits

  constructor(o: QuotasOptions) {
    const { config, metadata, clock, logger } = o
    this.#o = o
    this.mutes = new Mutes(clock)
    this.counts = new ThrottleCounts(clock, logger)
    this.#window = windowOf(config, 'quota')
    const rates = (): Meters<SampledRate> => new Meters(() => new SampledRate(this.#window), o.limit)
    this.#rates = { producer_byte_rate: rates(), consumer_byte_rate: rates(), request_percentage: rates() }
    this.#buckets = new Meters(() => new TokenBucket(windowOf(config, 'controller.quota')), o.limit)
    this.#connections = this.#connectionRates()
    this.#limits = new Limits(metadata.image.clientQuotas.values())
    metadata.onChange((image, delta) => {
      if (delta.clientQuotasChanged) this.#replaceLimits(new Limits(image.clientQuotas.values()))
    })
  }

  /** False if no user and no client id has a quota. Requests are then not measured. */
  get hasClientQuotas(): boolean {
    return this.#limits.hasClientQuotas
  }

  get throttled(): ReadonlyMap<string, Readonly<ThrottleCount>> {
    return this.counts.byKind
  }

  get mutedConnections(): number {
    return this.mutes.size
  }

  get waitingConnections(): number {
    return this.#connections.waiting
  }

  /** Whether a new connection is accepted. Returns a promise if the connection has to wait. */
  admit(
    address: string,
    listenerName: string,
    hasLeft?: () => boolean,
    isInReserve?: boolean
  ): boolean | Promise<boolean> {
    return this.#connections.admit(address, listenerName, hasLeft, isInReserve)
  }

  /** Adds `amount` to the client's usage, and returns the client's throttle time. */
  charge(quota: RateQuota, client: Client, amount: number): number {
    const limit = this.#limits.ofClient(quota, client)
    if (limit === null) return 0
    const nowMs = this.#o.clock.monotonicMs()
    const rate = this.#rates[quota].of(limit.sharingKey)
    if (amount > 0) rate.add(amount, nowMs)
    const throttleMs = rate.throttleMs(limit.value, nowMs)
    // Cap the throttle time for request_percentage at one sample (KIP-124). A pause of this process counts as request
    // time, and would otherwise block a client for a long time.
    return quota === 'request_percentage' ? Math.min(throttleMs, this.#window.sampleMs) : throttleMs
  }

  /** What the client can use now without being throttled; null if the client has no quota of this kind. */
  remaining(quota: RateQuota, client: Client): number | null {
    const limit = this.#limits.ofClient(quota, client)
    return limit && this.#rates[quota].of(limit.sharingKey).remaining(limit.value, this.#o.clock.monotonicMs())
  }

  /**
   * While a strict quota is exceeded, topics are refused; the client is throttled only if a topic was refused. A
   * permissive quota accepts all topics, and throttles afterwards (KIP-599).
   */
  mutationsOf(client: Client, mode: 'strict' | 'permissive'): Mutations {
    const limit = this.#limits.ofClient('controller_mutation_rate', client)
    if (limit === null) return UNLIMITED_MUTATIONS
    const { clock } = this.#o
    const bucket = this.#buckets.of(limit.sharingKey)
    let mayThrottle = false
    return {
      admits: partitions => {
        const isRefused = mode === 'strict' && bucket.throttleMs(limit.value, clock.monotonicMs()) > 0
        if (!isRefused) bucket.take(partitions, limit.value, clock.monotonicMs())
        mayThrottle ||= isRefused || mode === 'permissive'
        return !isRefused
      },
      finish: () => {
        if (!mayThrottle) return 0
        const throttleMs = bucket.throttleMs(limit.value, clock.monotonicMs())
        if (throttleMs > 0) this.counts.add('controller_mutation_rate', throttleMs, client)
        return throttleMs
      }
    }
  }

  /** Returns the topics that a Metadata request of this client may create now, and charges their partitions. */
  mayAutoCreate(client: Client, names: readonly string[]): string[] {
    const mutations = this.mutationsOf(client, 'strict')
    const admitted = names.filter(() => mutations.admits(this.#o.config.get('num.partitions')))
    mutations.finish()
    return admitted
  }

  /**
   * Unmutes the clients whose quota was raised or removed, because a quota that was far too low can mute a connection
   * for days.
   */
  #replaceLimits(limits: Limits): void {
    const before = this.#limits
    this.#limits = limits
    const valueIn = (among: Limits, quota: ClientQuota, client: Client): number =>
      among.ofClient(quota, client)?.value ?? Number.POSITIVE_INFINITY
    const isRaised = (client: Client): boolean =>
      CLIENT_QUOTAS.some(quota => valueIn(limits, quota, client) > valueIn(before, quota, client))
    this.mutes.unmute(isRaised)
  }

  #connectionRates(): ConnectionRates {
    const { config, clock } = this.#o
    const ofControllers = new Set(config.listeners.filter(each => each.controller).map(({ name }) => name))
    const exempt = new Set(ofControllers)
    // The inter-broker listener is exempt only if the broker has another listener for clients. Otherwise
    // max.connection.creation.rate would have no effect at all.
    if (config.listeners.length - ofControllers.size > 1) exempt.add(config.interBrokerListener)
    const limitOf = (rate: number): number | null => (rate === UNLIMITED_RATE ? null : rate)
    return new ConnectionRates({
      clock,
      window: this.#window,
      counts: this.counts,
      limit: this.#o.limit,
      addressLimit: (address, listener) => (ofControllers.has(listener) ? null : this.#limits.ofAddress(address)),
      brokerLimit: listener => (exempt.has(listener) ? null : limitOf(config.get(CREATION_RATE))),
      listenerLimit: listener => {
        // A listener's limit applies in addition to the broker-wide limit, so a listener does not inherit the
        // broker-wide value.
        const [ownKey = ''] = namesFor(listener, CREATION_RATE)
        return limitOf(Number(config.textOf(ownKey) ?? UNLIMITED_RATE))
      }
    })
  }
}

function windowOf(config: BrokerConfig, prefix: 'quota' | 'controller.quota'): Window {
  return { samples: config.get(`${prefix}.window.num`), sampleMs: config.get(`${prefix}.window.size.seconds`) * 1000 }
}
