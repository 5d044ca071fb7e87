// The TLS configuration of one listener. The configuration can be replaced while the broker runs. Open connections keep
// the certificates of their handshake.
import type { X509Certificate } from 'node:crypto'
import type { BrokerConfig, Listener } from '../../config/config.ts'
import { type FileReader, failSetting, valueIn } from '../../config/security-properties.ts'
import { namesFor } from '../../config/settings/of-listener.ts'
import { ANONYMOUS } from '../../net/request-context.ts'
import type { SecureContextOptions, ServerTls, TlsPeer } from '../../net/tls.ts'
import type { Clock } from '../../runtime/clock.ts'
import { subjectOf } from '../certificates/distinguished-name.ts'
import { parsePrincipalRules } from '../certificates/principal-rules.ts'
import { loadTlsMaterial, readTlsSources, type TlsMaterial, type TlsSources } from './material.ts'
import { replacementFault } from './replacement.ts'

export interface TlsParts {
  /** Whether the settings or the metadata name another node. */
  readonly isInCluster: () => boolean
  readonly config: BrokerConfig
  readonly files: FileReader
  readonly clock: Clock
}

interface Loaded extends TlsMaterial, ServerTls {
  readonly sources: TlsSources
}

export class ListenerTls {
  readonly #listener: Listener
  readonly #o: TlsParts
  readonly #userOf: (distinguishedName: string) => string | null
  readonly #onChange = new Set<() => void>()
  #current: Loaded
  /**
   * The result of loading the most recently read stores. The result is cached so that refused stores are not decrypted
   * again at every poll.
   */
  #candidate: { readonly fingerprint: string; readonly loaded: Promise<Loaded> } | null = null

  private constructor(listener: Listener, parts: TlsParts, loaded: Loaded) {
    this.#listener = listener
    this.#o = parts
    this.#current = loaded
    this.#userOf = parsePrincipalRules(parts.config.ofListener(listener.name, 'ssl.principal.mapping.rules'))
  }

  /** Throws ERR_CONFIG. */
  static async open(listener: Listener, parts: TlsParts): Promise<ListenerTls> {
    const sources = await sourcesOf(listener, parts.config, parts.files)
    return new ListenerTls(listener, parts, await load(sources, listener === parts.config.outgoingListener))
  }

  get current(): Loaded {
    return this.#current
  }

  /**
   * The TLS options for an HTTPS server with the same certificates. The handshake accepts any client certificate;
   * `principalOf` checks the certificate afterwards.
   */
  get options(): SecureContextOptions & { readonly requestCert: boolean; readonly rejectUnauthorized: false } {
    return { ...this.#current.options, requestCert: this.#current.clientAuth !== 'none', rejectUnauthorized: false }
  }

  /** The returned function unsubscribes the callback. */
  onChange(callback: () => void): () => void {
    this.#onChange.add(callback)
    return () => void this.#onChange.delete(callback)
  }

  /** The user of an HTTPS client's certificate, or null. With SASL_SSL, a certificate does not identify a user. */
  principalOf(peer: TlsPeer): string | null {
    const certificate = peer.authorized && this.#listener.protocol === 'SSL' ? peer.getPeerX509Certificate() : undefined
    return certificate === undefined ? null : this.principalIn(certificate)
  }

  /** Returns null if no rule of ssl.principal.mapping.rules applies to the verified certificate. */
  principalIn(certificate: X509Certificate | undefined): string | null {
    if (certificate === undefined) return ANONYMOUS
    const user = this.#userOf(subjectOf(certificate))
    return user === null ? null : `User:${user}`
  }

  /** Reads the settings and the files again. Returns true if they have changed. Throws ERR_CONFIG if they are unusable;
   *  the listener then keeps its certificates. */
  async refresh(isServing: boolean): Promise<boolean> {
    const next = await this.check(this.#o.config, isServing)
    if (next === this.#current) return false
    this.#current = next
    for (const callback of this.#onChange) callback()
    return true
  }

  /**
   * Throws ERR_CONFIG if the listener could not switch to these settings. A broker that is not serving yet accepts the
   * certificates from its dynamic settings without comparing them with the certificates from its settings file.
   */
  async check(config: BrokerConfig, isServing = true): Promise<Loaded> {
    const sources = await sourcesOf(this.#listener, config, this.#o.files)
    const { fingerprint, properties } = sources
    if (fingerprint === this.#current.sources.fingerprint) return this.#current
    const isOutgoing = this.#listener === this.#o.config.outgoingListener
    if (this.#candidate?.fingerprint !== fingerprint)
      this.#candidate = { fingerprint, loaded: load(sources, isOutgoing) }
    const next = await this.#candidate.loaded
    if (!isServing || (isOutgoing && sources.keyStore === null)) return next
    const { name, controller } = this.#listener
    const isBetweenNodes = this.#o.isInCluster() && (controller || name === config.interBrokerListener)
    const refusal = replacementFault(this.#current, next, { properties, isBetweenNodes, nowMs: this.#o.clock.nowMs() })
    return refusal === null ? next : failSetting(refusal)
  }
}

function sourcesOf({ name, protocol }: Listener, config: BrokerConfig, files: FileReader): Promise<TlsSources> {
  const properties = config.propertiesOf(name)
  // SASL_SSL asks for client certificates only if the setting has the listener's prefix (KIP-684).
  if (protocol === 'SASL_SSL' && !config.isGiven(namesFor(name, 'ssl.client.auth')[0]!)) {
    properties.delete('ssl.client.auth')
  }
  return readTlsSources(properties, files)
}

/** A node needs no certificate of its own for a listener that the node connects to but does not serve. */
async function load(sources: TlsSources, isOutgoing: boolean): Promise<Loaded> {
  if (sources.keyStore === null && !isOutgoing) {
    failSetting("TLS needs ssl.keystore.location or ssl.keystore.key; 'moldau secure' makes certificates")
  }
  return { ...(await loadTlsMaterial(sources)), sources, clientAuth: valueIn(sources.properties, 'ssl.client.auth') }
}
