// The authentication of one broker: its secure listeners, its own logins at other nodes, and the users that its HTTP
// server accepts. Changed settings and certificate files are applied while the broker runs.
import { isFailure } from '../../protocol/failure.ts'
import { SCRAM_MECHANISMS } from '../../protocol/scram.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { Listener } from '../config/config.ts'
import type { Endpoint } from '../net/listener.ts'
import type { Network } from '../net/network.ts'
import type { Timer } from '../runtime/clock.ts'
import { subjectOf } from './certificates/distinguished-name.ts'
import type { SaslParts } from './listener-sasl.ts'
import type { Identity } from './sasl/mechanism.ts'
import { plainIdentity } from './sasl/plain.ts'
import { ScramAccounts } from './sasl/scram-accounts.ts'
import type { LoginCounts } from './sasl/server-session.ts'
import { type RefusedChanges, SecureListener } from './secure-listener.ts'
import type { ListenerTls } from './tls/listener-tls.ts'

export type SecurityParts = Omit<SaslParts, 'accounts'> & { readonly network: Network }

export interface CertificateInUse {
  readonly listener: string
  readonly store: 'key' | 'trust'
  readonly subject: string
  readonly notAfterMs: number
}

/** Certificate files are read at this interval. File watchers miss the symbolic links that Kubernetes swaps. */
export const POLL_MS = 5000
const DAY_MS = 86_400_000
export const EXPIRY_WARNING_MS = 30 * DAY_MS

export class Security {
  /** Called whenever a password or a delegation token may have been changed or removed. */
  onCredentialsChange = (): void => {}
  readonly #o: SecurityParts
  readonly #accounts: ScramAccounts
  readonly #listeners = new Map<string, SecureListener>()
  #metadata: Pick<MetadataCache, 'image'> | null = null
  #refreshed: Promise<void> = Promise.resolve()
  #timer: Timer | null = null
  #state: 'starting' | 'serving' | 'closed' = 'starting'
  #nextWarningMs = 0

  constructor(parts: SecurityParts) {
    const { config, clock } = parts
    this.#o = parts
    this.#accounts = new ScramAccounts({
      image: () => this.#metadata?.image ?? null,
      tokenSecret: config.get('delegation.token.secret.key'),
      nowMs: () => clock.nowMs()
    })
    const isInCluster = (): boolean => {
      const image = this.#metadata?.image
      const nodeIds = image ? [...image.brokers.keys(), ...image.controllers.keys()] : []
      return config.hasOtherNodes || nodeIds.some(id => id !== config.nodeId)
    }
    for (const each of config.listeners.concat(config.outgoingListener ?? [])) {
      if (each.protocol === 'PLAINTEXT') continue
      this.#listeners.set(each.name, new SecureListener(each, { ...parts, accounts: this.#accounts, isInCluster }))
    }
  }

  /** Loads certificates and SASL settings. Throws ERR_CONFIG. */
  async open(): Promise<void> {
    if (this.#listeners.size === 0) return
    for (const each of this.#listeners.values()) {
      await each.open()
      each.tls?.onChange(() => {
        this.#nextWarningMs = 0
      })
    }
    this.#o.config.onChange(() => void this.refresh())
    this.#afterRefresh()
  }

  follow(metadata: Pick<MetadataCache, 'image' | 'onChange'>): void {
    this.#metadata = metadata
    metadata.onChange((_, delta) => {
      if (delta.scramChanged || delta.delegationTokensChanged) this.onCredentialsChange()
    })
  }

  /**
   * Applies the dynamic settings once the metadata is loaded. From then on, a new certificate is checked against the
   * current certificate before replacing it.
   */
  async loaded(): Promise<void> {
    await this.refresh()
    this.#state = 'serving'
  }

  close(): void {
    this.#state = 'closed'
    this.#timer?.cancel()
    void this.#refreshed.then(() => {
      for (const each of this.#listeners.values()) each.close()
    })
  }

  /** Resolves when the present settings and files are in use, or have been refused. */
  refresh(): Promise<void> {
    if (this.#listeners.size === 0 || this.#state === 'closed') return this.#refreshed
    this.#refreshed = this.#refreshed.then(async () => {
      for (const each of this.#listeners.values()) {
        const { sasl } = each
        await each.refresh(this.#state === 'serving')
        if (each.sasl !== sasl) this.onCredentialsChange()
      }
      this.#afterRefresh()
    })
    return this.#refreshed
  }

  /** Returns why the listeners could not work with these dynamic settings of this broker, or null. */
  async refusalWith(brokerOverrides: ReadonlyMap<string, string>): Promise<string | null> {
    const config = this.#o.config.withOverrides(brokerOverrides)
    const refusals = await Promise.all([...this.#listeners.values()].map(each => each.refusalWith(config)))
    return refusals.find(each => each !== null) ?? null
  }

  endpointOf(listener: Listener, ready: Promise<unknown>): Endpoint {
    return this.#listeners.get(listener.name)?.endpoint(ready) ?? listener
  }

  /** The network for connections to the listener with this name on other nodes. */
  networkFor(listenerName: string): Network {
    return this.#listeners.get(listenerName)?.outgoing(this.#o.network) ?? this.#o.network
  }

  /** The settings of a client that logs in as this broker. Throws ERR_CONFIG. */
  interBrokerProperties(): Map<string, string> {
    const listener = this.#listeners.get(this.#o.config.interBrokerListener)
    const withoutTls = [...(listener?.clientProperties() ?? [])].filter(([key]) => !key.startsWith('ssl.'))
    return new Map([...withoutTls, ...(listener?.tls?.clientProperties ?? [])])
  }

  tlsOf(listenerName: string): ListenerTls | null {
    return this.#listeners.get(listenerName.toUpperCase())?.tls ?? null
  }

  /** The listeners on which users need neither a login nor a certificate. */
  get openListeners(): Listener[] {
    return this.#o.config.listeners.filter(listener => {
      const secure = this.#listeners.get(listener.name)
      return this.#isForUsers(listener) && !secure?.sasl && secure?.tls?.current.clientAuth !== 'required'
    })
  }

  get logins(): ReadonlyMap<string, Readonly<LoginCounts>> {
    return new Map([...this.#listeners].map(([name, { counts }]) => [name, counts]))
  }

  get refusedChanges(): ReadonlyMap<string, RefusedChanges> {
    return new Map([...this.#listeners].map(([name, each]) => [name, each.refusedChanges]))
  }

  /** Returns the identity if a listener for clients would accept the password, otherwise null. */
  async userOfPassword(name: string, password: string): Promise<Identity | null> {
    const all = this.#ofUsers()
    const isOffered = (mechanism: string): boolean => all.some(each => each.sasl?.mechanisms.has(mechanism))
    const accepting = all.flatMap(each => plainIdentity(each.plainUsers, name, password) ?? [])
    const offered = SCRAM_MECHANISMS.filter(isOffered)
    for (const mechanism of offered) {
      const identity = await this.#accounts.identityOf(mechanism, name, password)
      if (identity !== null)
        accepting.push({ ...identity, isRevoked: () => !isOffered(mechanism) || identity.isRevoked?.() === true })
    }
    if (accepting.length === 0) return null
    return { principal: `User:${name}`, isRevoked: () => accepting.some(each => each.isRevoked?.()) }
  }

  /** Returns the identity if a listener for clients would accept the OAuth token, otherwise null. */
  async userOfToken(token: string): Promise<Identity | null> {
    for (const each of this.#ofUsers()) {
      try {
        const user = await each.sasl?.validator?.validate(token)
        if (user) return { ...user, isRevoked: () => !each.sasl?.validator }
      } catch (error) {
        if (!isFailure(error)) throw error
      }
    }
    return null
  }

  certificates(): CertificateInUse[] {
    return [...this.#listeners].flatMap(([listener, { tls }]) =>
      (['key', 'trust'] as const).flatMap(store =>
        (tls?.current[store === 'key' ? 'chain' : 'trusted'] ?? []).map(each => {
          return { listener, store, subject: subjectOf(each), notAfterMs: Date.parse(each.validTo) }
        })
      )
    )
  }

  #ofUsers(): SecureListener[] {
    return [...this.#listeners.values()].filter(each => this.#isForUsers(each.listener))
  }

  /**
   * Whether the HTTP server accepts the users of this listener. A controller listener counts only on a controller-only
   * node, which has no other listeners.
   */
  #isForUsers({ controller }: Listener): boolean {
    return !controller || !this.#o.config.isBroker
  }

  /** Schedules the next poll, and warns once a day about certificates that expire soon. */
  #afterRefresh(): void {
    const { clock, logger } = this.#o
    this.#timer?.cancel()
    if (this.#state === 'closed') return
    this.#timer = clock.after(POLL_MS, () => void this.refresh())
    const nowMs = clock.nowMs()
    if (nowMs < this.#nextWarningMs) return
    this.#nextWarningMs = nowMs + DAY_MS
    for (const { notAfterMs, ...certificate } of this.certificates()) {
      if (notAfterMs - nowMs > EXPIRY_WARNING_MS) continue
      const daysLeft = Math.floor((notAfterMs - nowMs) / DAY_MS)
      logger.warn({ ...certificate, expires: new Date(notAfterMs).toISOString(), daysLeft }, 'certificate-expires')
    }
  }
}
