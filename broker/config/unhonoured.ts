// Stops the start if a value has no effect, and the broker would therefore admit more than the value asks for: a
// misspelt ssl.client.auth, a setting of Confluent's authorizer, a policy in Java. Other values without effect only
// cause warnings (sources/sources.ts). Messages never quote a value, because it may be secret.

import { editDistance } from '../../protocol/edit-distance.ts'
import type { Settings } from './consistency.ts'
import { type Listener, PROTOCOLS, usesSasl, usesTls } from './endpoints.ts'
import { failSetting } from './security-properties.ts'
import { differsByListener, namesFor } from './settings/of-listener.ts'
import type { BrokerKey, ValueOf } from './settings/table.ts'
import { BUILT_IN, type Given, keyOfListener, shownKey, type Unused, withOrigin } from './sources/sources.ts'

interface Config extends Settings {
  readonly listeners: readonly Listener[]
  readonly interBrokerListener: string
  isGiven(key: string): boolean
  ofListener<K extends BrokerKey>(listener: string, key: K, mechanism?: string): ValueOf<K>
}

interface Protection {
  readonly key: BrokerKey
  /** Other names that ask for the same. */
  readonly like?: RegExp
  /** The values that restrict access. Default: all but those that switch something off. */
  readonly values?: RegExp
  /** The listeners that the setting protects. Default: all. */
  readonly on?: (protocol: string) => boolean
  /** Whether the listener is protected although the value has no effect. Default: if the setting has the same value. */
  readonly isMet?: (config: Config, listener: Listener, text: string) => boolean
}

const OFF = /^(|false|no|none|null|0|default)$/i
const SECURED = /SSL|SASL/i
const MECHANISMS = ['plain', 'scram-sha-256', 'scram-sha-512', 'oauthbearer']

const PROTECTIONS: readonly Protection[] = [
  {
    key: 'authorizer.class.name',
    like: /^(authori[sz]er(\.class|\.name)?|(acls?|authori[sz]ation)\.enabled?|enable\.(acls?|authori[sz]ation))$/,
    isMet: config => config.get('authorizer.class.name') !== ''
  },
  {
    key: 'allow.everyone.if.no.acl.found',
    values: /^false$/i
  },
  {
    key: 'listeners',
    // Without the setting, the broker may listen on more addresses than the value names.
    values: /SSL|SASL|:\/\/(localhost|127\.|\[::1)/i,
    isMet: (config, _, text) =>
      SECURED.test(text) ? hasEach(config, text) : config.isGiven('listeners') || isOnlyLocal(config)
  },
  {
    key: 'listener.security.protocol.map',
    like: /^(listeners?\.)?(security\.)?protocol\.map/,
    isMet: (_, { name, protocol }, text) =>
      text.split(',').every(each => {
        const [named, wanted = ''] = each
          .trim()
          .toUpperCase()
          .split(/\s*:\s*/)
        return named !== name || isAtLeast(protocol, wanted)
      })
  },
  {
    key: 'security.inter.broker.protocol',
    values: SECURED,
    isMet: (config, { name, protocol }, text) => name !== config.interBrokerListener || isAtLeast(protocol, text)
  },
  {
    key: 'ssl.client.auth',
    like: /^((ssl|tls)\.)?(require\.|need\.)?client\.(auth|cert)|^tls\..+\.client\.auth$/,
    values: /^(requi|true|yes|need)/i,
    on: usesTls,
    isMet: (config, { name }) => config.ofListener(name, 'ssl.client.auth') === 'required'
  },
  {
    key: 'ssl.truststore.location',
    like: /^(ssl|tls|javax\.net\.ssl)\.(trust\.?store(?!.*(password|type|credentials))|ca\.)/,
    on: usesTls,
    // Only client certificates need a trust store.
    isMet: (config, { name }) =>
      config.ofListener(name, 'ssl.client.auth') === 'none' ||
      config.ofListener(name, 'ssl.truststore.location') !== null ||
      config.ofListener(name, 'ssl.truststore.certificates') !== null
  },
  { key: 'ssl.enabled.protocols', like: /^jdk\.tls\.server\.protocols$/, on: usesTls },
  { key: 'ssl.cipher.suites', like: /^jdk\.tls\.server\.ciphersuites$/, on: usesTls },
  { key: 'ssl.principal.mapping.rules', on: usesTls },
  { key: 'ssl.engine.factory.class', on: usesTls },
  { key: 'principal.builder.class' },
  { key: 'sasl.enabled.mechanisms', on: usesSasl },
  { key: 'sasl.server.callback.handler.class', on: usesSasl },
  { key: 'sasl.oauthbearer.jwt.validator.class', on: usesSasl },
  { key: 'sasl.oauthbearer.jwks.endpoint.url', on: usesSasl },
  { key: 'sasl.oauthbearer.expected.audience', on: usesSasl },
  { key: 'sasl.oauthbearer.expected.issuer', on: usesSasl },
  { key: 'connections.max.reauth.ms', on: usesSasl },
  { key: 'moldau.console', values: /^(off|false|no)$/i },
  { key: 'moldau.http.listener', values: /^(off|localhost:|127\.)/i },
  { key: 'moldau.schema.registry', values: /^(off|false|no)$/i },
  { key: 'moldau.http.tls.listener' }
]

/** Access control that only other products or plug-ins have. */
const OTHER_ACCESS_CONTROL =
  /^(ldap\.|ranger\.|(confluent|opa|strimzi)\.authoriz|confluent\.metadata\.server\.(authentication|token)|confluent\.(.+\.)?ip\.filter)/
/** Restrictions of TLS that only Java has. */
const OTHER_TLS_RULES =
  /^(ssl\.(.+\.)?(crl|ocsp|revocation)|(enable\.fips|security\.providers|java\.security\.properties|ocsp\.enable|com\.sun\.net\.ssl\.checkrevocation)$|jdk\.(tls|certpath)\.disabledalgorithms$)/
const POLICY = /^(create\.topic|alter\.config)\.policy\.class/
/** Names that ask for TLS or logins in clients and in other products, but not in a broker. */
const PROTOCOL_NAME = /^((security|client|listeners?)\.)+protocol$|^advertis\w+\.listen/
const SWITCH = /^(enabled?\.(ssl|tls|sasl|auth\w*)|(ssl|tls|sasl|auth\w*|security)\.enabled?)$/

/** Throws ERR_CONFIG, and names each value that must not be ignored. */
export function refuseUnhonoured(config: Config, given: ReadonlyMap<string, Given>, unused: readonly Unused[]): void {
  const accepted = [...given].map(([key, value]) => ({ ...value, key }))
  const refusals = [...unused, ...accepted.filter(each => isWithoutEffect(each, config))].flatMap(each => {
    const refusal = each.origin === BUILT_IN ? null : refusalOf(each, config)
    return refusal === null ? [] : [withOrigin(each.origin, `${shownKey(each.key)} has no effect (${refusal})`)]
  })
  if (refusals.length === 0) return
  failSetting(`${refusals.join('; ')}; the broker would be less secure than configured, so correct or remove this`)
}

/** Whether a key that the table of settings accepts is not used. */
function isWithoutEffect({ key }: Unused, config: Config): boolean {
  const general = keyOfListener(key)
  if (general === null) return false
  if (POLICY.test(general) || ['security.providers', 'ssl.trustmanager.algorithm'].includes(general)) return true
  if (general === key) return false
  if (!differsByListener(general)) return true
  const mechanisms = /^(sasl\.(?!enabled)|connections\.)/.test(general) ? MECHANISMS : [undefined]
  return !config.listeners.some(({ name }) => mechanisms.some(each => namesFor(name, general, each).includes(key)))
}

function refusalOf({ key, text: raw, replacedBy }: Unused, config: Config): string | null {
  const name = dotted(key).replace(/^(kafka\.)?(cfg\.)?/, '')
  const text = raw.trim().replace(/^(["'])(.*)\1$/, '$2')
  const lacking = lackingProtection(name, text, config)
  if (lacking !== null) return replacedBy === undefined ? `did you mean ${lacking}?` : `${replacedBy} replaces it`
  if (OFF.test(text) || replacedBy !== undefined) return null
  if (POLICY.test(name)) return 'Java classes cannot be loaded'
  if (OTHER_ACCESS_CONTROL.test(name)) return 'access is controlled by ACLs only'
  if (/Authorizer$/.test(text) && config.get('authorizer.class.name') === '') return 'authorizer.class.name is not set'
  const isOwnTrustManager = name.endsWith('ssl.trustmanager.algorithm') && !/^(PKIX|(Sun)?X\.?509)$/i.test(text)
  if ((OTHER_TLS_RULES.test(name) || isOwnTrustManager) && config.listeners.some(each => usesTls(each.protocol)))
    return 'this rule for TLS is not supported'
  // The shell of a developer may have the variables of a client, and the default listener admits only this machine.
  if (isOnlyLocal(config) || config.listeners.some(each => each.protocol !== 'PLAINTEXT')) return null
  const asksForSecurity = SWITCH.test(name) || (PROTOCOL_NAME.test(name) && SECURED.test(text))
  return asksForSecurity ? 'all listeners are PLAINTEXT; see listener.security.protocol.map' : null
}

/** The setting that `name` stands for, if a listener lacks the protection that the value asks for. */
function lackingProtection(name: string, text: string, config: Config): string | null {
  for (const protection of PROTECTIONS) {
    const { key, values, on, isMet } = protection
    const prefix = prefixBefore(protection, name)
    if (prefix === null || (values === undefined ? OFF.test(text) : !values.test(text))) continue
    const meant = listenersMeantBy(prefix, config).filter(each => on?.(each.protocol) ?? true)
    const open = meant.find(each => !(isMet?.(config, each, text) ?? hasValue(config, each, key, text)))
    if (open === undefined) continue
    const isOfListener = prefix !== '' && differsByListener(key)
    return isOfListener ? namesFor(open.name, key)[0]! : key
  }
  return null
}

/** If `name` ends with a spelling of the setting: what comes before, which is '' or names a listener. Otherwise null. */
function prefixBefore({ key, like }: Protection, name: string): string | null {
  const words = name.split('.')
  const starts = name.startsWith('listen') && !key.startsWith('listen') ? words.keys() : [0]
  for (const start of starts) {
    const rest = words.slice(start).join('.')
    const limit = key.length > 20 ? 3 : 2
    const isNear = Math.abs(rest.length - key.length) <= limit && editDistance(rest, key) <= limit
    if (isNear || like?.test(rest)) return words.slice(0, start).join('.')
  }
  return null
}

function listenersMeantBy(prefix: string, config: Config): readonly Listener[] {
  const { listeners } = config
  if (prefix === '') return listeners
  const written = prefix.replace(/^listen\w*\.(names?\.)?|\.(plain|scram\.sha\.\d+|oauthbearer|gssapi)$/g, '')
  const exact = listeners.filter(each => dotted(each.name) === written)
  if (exact.length > 0) return exact
  if (PROTOCOLS.some(each => dotted(each) === written))
    return listeners.filter(each => dotted(each.protocol) === written)
  // Nodes that share their settings do not all have the same listeners.
  const mapped = config.get('listener.security.protocol.map').split(',')
  if (mapped.some(each => dotted(each.trim()).startsWith(`${written}:`))) return []
  const similar = listeners.filter(
    ({ name }) => editDistance(dotted(name), written) <= 2 || written.startsWith(dotted(name))
  )
  if (similar.length > 0) return similar
  return listeners.filter(
    ({ name, protocol }) => protocol === 'SSL' && config.ofListener(name, 'ssl.client.auth') !== 'required'
  )
}

function hasValue(config: Config, { name }: Listener, key: BrokerKey, text: string): boolean {
  const plain = (value: unknown): string => String(value).replace(/\s/g, '').toLowerCase()
  const values = differsByListener(key) ? MECHANISMS.map(each => config.ofListener(name, key, each)) : [config.get(key)]
  // A list protects as well if it has only a part of the entries.
  const asked = plain(text).split(',')
  const isPart = (value: unknown) =>
    Array.isArray(value) && value.length > 0 && value.every(each => asked.includes(plain(each)))
  return values.some(each => plain(each) === plain(text) || isPart(each))
}

/** Whether the broker has each listener with TLS or logins that the list names. */
function hasEach({ listeners }: Config, list: string): boolean {
  const names = list.split(',').map(each => each.trim().toUpperCase().replace(/:.*/, ''))
  return names.every(name => !SECURED.test(name) || listeners.some(each => each.name === name))
}

function isOnlyLocal(config: Config): boolean {
  return !config.isGiven('listeners') && config.listeners.every(each => each.host === 'localhost')
}

function isAtLeast(protocol: string, wanted: string): boolean {
  const upper = wanted.toUpperCase()
  return (usesTls(protocol) || !usesTls(upper)) && (usesSasl(protocol) || !usesSasl(upper))
}

function dotted(name: string): string {
  return name.toLowerCase().replace(/[._-]+/g, '.')
}
