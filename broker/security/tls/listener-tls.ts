// The TLS configuration of one listener. The configuration can be replaced while the broker runs. Open connections keep
// the certificates of their handshake.
import type { X509Certificate } from 'node:crypto'
import type { BrokerConfig, Listener } from '../../config/config.ts'
import { currentPropertiesOf } from '../../config/provided-properties.ts'
import { type FileReader, failSetting, valueIn } from '../../config/security-properties.ts'
import { namesFor } from '../../config/settings/of-listener.ts'
import { ANONYMOUS } from '../../net/request-context.ts'
import type { SecureContextOptions, ServerTls, TlsPeer } from '../../net/tls.ts'
import type { Clock } from '../../runtime/clock.ts'
import { policyOf } from '../acls/rules.ts'
import { subjectOf } from '../certificates/distinguished-name.ts'
import { parsePrincipalRules } from '../certificates/principal-rules.ts'
import { suitesWarning } from './algorithms.ts'
import { loadTlsMaterial, readTlsSources, type TlsMaterial, type TlsSources } from './material.ts'
import { type ListenerUse, replacementRefusal, usageRefusal } from './replacement.ts'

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
    if (!isServing) return next
    const refusal = await replacementRefusal(this.#current, next, {
      properties,
      use: this.#use(),
      hosts: this.#hosts(),
      principalRefusal: certificate => this.#principalRefusal(certificate),
      nowMs: this.#o.clock.nowMs()
    })
    return refusal === null ? next : failSetting(refusal)
  }

  /** What is wrong with the stores in use, but is no reason to stop. */
  async warnings(): Promise<string[]> {
    const use = this.#use()
    const unusable = use === 'outgoing' ? null : await usageRefusal(this.#current, use)
    return [suitesWarning(this.#current.sources.properties), unusable].filter(each => each !== null)
  }

  /** The `ssl.` settings of a client with the stores in use. The files may contain stores that were refused. */
  get clientProperties(): Map<string, string> {
    const { sources, options, trusted } = this.#current
    const others = [...sources.properties].filter(([key]) => /^ssl\.(?!key|truststore)/.test(key))
    const properties = new Map(others)
    if (options.key !== undefined) {
      properties
        .set('ssl.keystore.key', String(options.key))
        .set('ssl.keystore.certificate.chain', String(options.cert))
    }
    return trusted.length === 0 ? properties : properties.set('ssl.truststore.certificates', trusted.join('\n'))
  }

  #use(): ListenerUse {
    const { config, isInCluster } = this.#o
    const { name, controller } = this.#listener
    if (this.#listener === config.outgoingListener) return 'outgoing'
    if (!controller && name !== config.interBrokerListener) return 'clients'
    return isInCluster() ? 'cluster' : controller ? 'clients' : 'alone'
  }

  #hosts(): string[] {
    const { advertisedListeners, advertisedControllers, voters, nodeId, controllerListener } = this.#o.config
    const { name } = this.#listener
    const advertised = [...advertisedListeners, ...advertisedControllers].filter(each => each.name === name)
    const asVoter = voters.filter(each => each.nodeId === nodeId && name === controllerListener)
    return [...advertised, ...asVoter].flatMap(each => each.host ?? [])
  }

  #principalRefusal(certificate: X509Certificate): string | null {
    const { config } = this.#o
    if (this.#listener.protocol !== 'SSL') return null
    const principal = this.principalIn(certificate)
    if (principal === null) return `no rule of ssl.principal.mapping.rules applies to ${subjectOf(certificate)}`
    const { superUsers } = policyOf([], config.get('super.users'), false)
    if (!config.get('authorizer.class.name') || superUsers.has(principal)) return null
    return `the new certificate is for ${principal}; add that principal to super.users on all nodes first`
  }
}

async function sourcesOf(listener: Listener, config: BrokerConfig, files: FileReader): Promise<TlsSources> {
  const { name, protocol } = listener
  const properties = currentPropertiesOf(config, name)
  // A node that only connects to the controllers need not know that they ask for its certificate, so assume that they do.
  if (name === config.outgoingListener?.name && !namesFor(name, 'ssl.client.auth').some(key => config.isGiven(key))) {
    properties.set('ssl.client.auth', 'required')
  }
  // SASL_SSL asks for client certificates only if the setting has the listener's prefix (KIP-684).
  if (protocol === 'SASL_SSL' && !config.isGiven(namesFor(name, 'ssl.client.auth')[0]!)) {
    properties.delete('ssl.client.auth')
  }
  return await readTlsSources(properties, files)
}

/** A node needs no certificate of its own for a listener that the node connects to but does not serve. */
async function load(sources: TlsSources, isOutgoing: boolean): Promise<Loaded> {
  if (sources.keyStore === null && !isOutgoing) {
    failSetting("TLS needs ssl.keystore.location or ssl.keystore.key; 'moldau secure' creates certificates")
  }
  const clientAuth = valueIn(sources.properties, 'ssl.client.auth')
  if (clientAuth !== 'none' && sources.trustStore === null && !isOutgoing) {
    const why = "without a trust store, anyone's certificate from a public CA would be accepted"
    failSetting(`ssl.client.auth=${clientAuth} needs ssl.truststore.location or ssl.truststore.certificates; ${why}`)
  }
  return { ...(await loadTlsMaterial(sources)), sources, clientAuth }
}
