// One listener with TLS, SASL or both: how the listener authenticates clients, and how this node connects to the
// listener of the same name on other nodes.
import type { X509Certificate } from 'node:crypto'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { BrokerConfig, Listener } from '../config/config.ts'
import { usesSasl, usesTls } from '../config/endpoints.ts'
import { checkBuiltIn, failSetting } from '../config/security-properties.ts'
import type { Endpoint, SaslEndpoint } from '../net/listener.ts'
import { SMALL_FRAME_BYTES } from '../net/memory/budget.ts'
import type { Network } from '../net/network.ts'
import { refusesPriority } from '../net/tls.ts'
import { QuietPeriods } from '../runtime/quiet-periods.ts'
import { subjectOf } from './certificates/distinguished-name.ts'
import { type Credentials, credentialsOf, securedNetwork } from './client-network.ts'
import { type ListenerSasl, openListenerSasl, type SaslParts } from './listener-sasl.ts'
import { jaasText } from './sasl/jaas.ts'
import { LoginFailure } from './sasl/mechanism.ts'
import type { PlainUsers } from './sasl/plain.ts'
import { type LoginCounts, ServerSession } from './sasl/server-session.ts'
import { ListenerTls, type TlsParts } from './tls/listener-tls.ts'

const RECEIVE_SIZE = 'sasl.server.max.receive.size'

export interface RefusedChanges {
  readonly count: number
  /** Whether the present files or settings are refused. The next start would use them. */
  readonly isWaiting: boolean
}

export class SecureListener {
  readonly listener: Listener
  readonly counts: LoginCounts = { succeeded: 0, failed: 0, reauthenticated: 0, expired: 0 }
  tls: ListenerTls | null = null
  sasl: ListenerSasl | null = null
  readonly #o: SaslParts & TlsParts
  /** The dynamic SASL settings with which `sasl` was made. */
  #saslSettings = ''
  #credentials: Credentials | null = null
  #lastRefusal: string | null = null
  #refusedChanges = 0
  #asksForPriority = true

  constructor(listener: Listener, parts: SaslParts & TlsParts) {
    this.listener = listener
    this.#o = parts
  }

  /** Throws ERR_CONFIG. */
  async open(): Promise<void> {
    const { name, protocol } = this.listener
    try {
      checkBuiltIn(this.#o.config.propertiesOf(name), 'principal.builder.class')
      if (usesTls(protocol)) this.tls = await ListenerTls.open(this.listener, this.#o)
      await this.#warnAboutTls()
      await this.#refreshSasl()
    } catch (error) {
      failSetting(this.#refusalOf(error))
    }
  }

  close(): void {
    this.sasl?.validator?.close()
  }

  /** Applies changed settings and certificate files. If the new settings or files are unusable, the listener keeps its
   *  previous configuration. */
  async refresh(isServing: boolean): Promise<void> {
    const { logger } = this.#o
    const refreshTls = async (): Promise<void> => {
      if (!(await this.tls?.refresh(isServing))) return
      logger.info(
        { listener: this.listener.name, expires: this.tls?.current.chain[0]?.validTo },
        'certificates-replaced'
      )
      await this.#warnAboutTls()
    }
    const results = await Promise.allSettled([refreshTls(), this.#refreshSasl()])
    const failed = results.find(each => each.status === 'rejected')
    const reason = failed === undefined ? null : `listener ${this.listener.name}: ${failed.reason.message}`
    if (reason !== null && reason !== this.#lastRefusal) this.#reportRefusal(reason)
    this.#lastRefusal = reason
  }

  /** Returns why the listener could not switch to these settings, or null. */
  async refusalWith(config: BrokerConfig): Promise<string | null> {
    try {
      await this.tls?.check(config)
      ;(await this.#changedSasl(config))?.validator?.close()
      return null
    } catch (error) {
      const reason = this.#refusalOf(error)
      this.#reportRefusal(reason)
      return reason
    }
  }

  readonly plainUsers = (): PlainUsers => this.sasl?.plainUsers ?? new Map()

  get refusedChanges(): RefusedChanges {
    return { count: this.#refusedChanges, isWaiting: this.#lastRefusal !== null }
  }

  /** `ready` resolves when the listener's requests can be handled. */
  endpoint(ready: Promise<unknown>): Endpoint {
    const { tls, counts } = this
    const identify = (certificate: X509Certificate | undefined): string => {
      const principal = tls?.principalIn(certificate) ?? null
      if (principal === null) {
        throw new LoginFailure(
          `no rule of ssl.principal.mapping.rules applies to ${subjectOf(certificate as X509Certificate)}`
        )
      }
      counts.succeeded++
      return principal
    }
    return {
      ...this.listener,
      tls: tls === null ? undefined : { current: () => tls.current, identify },
      sasl: this.sasl === null ? undefined : this.#saslEndpoint(ready),
      onRefused: () => void counts.failed++
    }
  }

  /**
   * The network for connections to other nodes. A refused login counts as a lost connection, so that callers retry: the
   * other node may be waiting for a restart with new settings.
   */
  outgoing(plain: Network): Network {
    const { files, clock, logger } = this.#o
    const { tls } = this
    const quiet = new QuietPeriods(clock)
    const credentials = (): Credentials => {
      this.#credentials ??= credentialsOf(this.clientProperties(), files, clock)
      return this.#credentials
    }
    const onRefused = (cause: MoldauError): MoldauError => {
      const reason = cause.message
      if (refusesPriority(cause)) this.#asksForPriority = false
      else if (quiet.mayLog(reason)) logger.error({ listener: this.listener.name, reason }, 'peer-login-failed')
      return new MoldauError('ERR_DISCONNECTED', reason, { cause })
    }
    return securedNetwork(
      plain,
      {
        tls: tls && (() => ({ ...tls.current, asksForPriority: this.#asksForPriority })),
        credentials: this.sasl && credentials,
        onRefused
      },
      clock
    )
  }

  /** The settings of a client that logs in as this node. Throws ERR_CONFIG. */
  clientProperties(config = this.#o.config, sasl = this.sasl): Map<string, string> {
    const { name, protocol, controller } = this.listener
    if (sasl === null) return config.propertiesOf(name).set('security.protocol', protocol)
    const key = controller ? 'sasl.mechanism.controller.protocol' : 'sasl.mechanism.inter.broker.protocol'
    const mechanism = config.get(key)
    const { module } =
      sasl.mechanisms.get(mechanism) ??
      failSetting(`${key}=${mechanism}: expected ${[...sasl.mechanisms.keys()].join(' or ')}`)
    return config
      .propertiesOf(name, mechanism)
      .set('security.protocol', protocol)
      .set('sasl.mechanism', mechanism)
      .set('sasl.jaas.config', jaasText(module))
  }

  #saslEndpoint(ready: Promise<unknown>): SaslEndpoint {
    const { config, clock } = this.#o
    // Unless sasl.server.max.receive.size is set, SASL messages are limited to small frames, because larger frames
    // reserve memory that all clients share. Only Kerberos needs Kafka's default of 512 KiB.
    const configured = config.ofListener(this.listener.name, RECEIVE_SIZE)
    const isGiven = config.isGiven(RECEIVE_SIZE) || configured !== config.get(RECEIVE_SIZE)
    const shared = {
      mechanisms: () => (this.sasl as ListenerSasl).mechanisms,
      failureDelayMs: config.get('connection.failed.authentication.delay.ms'),
      maxMessageBytes: isGiven ? configured : SMALL_FRAME_BYTES,
      counts: this.counts,
      ready,
      clock
    }
    return {
      maxFrameBytes: shared.maxMessageBytes,
      guard: (next, onLoggedIn, onFailed) => new ServerSession({ ...shared, next, onLoggedIn, onFailed }).onFrame
    }
  }

  async #refreshSasl(): Promise<void> {
    const settings = dynamicSaslSettings(this.#o.config)
    const sasl = await this.#changedSasl(this.#o.config)
    if (sasl === null) return
    this.close()
    this.sasl = sasl
    this.#saslSettings = settings
    this.#credentials = null
  }

  /** Returns null if the SASL settings in `config` are the same as the settings in use. */
  async #changedSasl(config: BrokerConfig): Promise<ListenerSasl | null> {
    const { name, protocol } = this.listener
    if (!usesSasl(protocol) || dynamicSaslSettings(config) === this.#saslSettings) return null
    const sasl = await openListenerSasl(this.listener, { ...this.#o, config }, this.plainUsers)
    const mustLogIn = this.#o.isInCluster() && [config.interBrokerListener, config.controllerListener].includes(name)
    try {
      if (mustLogIn) credentialsOf(this.clientProperties(config, sasl), this.#o.files, this.#o.clock)
    } catch (error) {
      sasl.validator?.close()
      throw error
    }
    return sasl
  }

  async #warnAboutTls(): Promise<void> {
    for (const warning of (await this.tls?.warnings()) ?? []) {
      this.#o.logger.warn({ warning: `listener ${this.listener.name}: ${warning}` }, 'settings')
    }
  }

  #reportRefusal(reason: string): void {
    this.#refusedChanges++
    this.#o.logger.warn({ reason }, 'security-change-refused')
  }

  #refusalOf(error: unknown): string {
    if (!isFailure(error, 'ERR_CONFIG')) throw error
    return `listener ${this.listener.name}: ${error.message}`
  }
}

function dynamicSaslSettings({ brokerOverrides, clusterDefaults }: BrokerConfig): string {
  return JSON.stringify([...brokerOverrides, ...clusterDefaults].filter(([key]) => /(^|\.)sasl\./.test(key)))
}
