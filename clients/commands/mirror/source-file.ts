// Turns the settings file of a Java or librdkafka client into what the brokers need to reach the source: only TLS and
// SASL, under Java's names, and with the stores as inline PEM, because the brokers do not have these files.
import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { PROTOCOLS, usesSasl, usesTls } from '../../../broker/config/endpoints.ts'
import { failSetting, type Properties } from '../../../broker/config/security-properties.ts'
import { readSettingsFile } from '../../../broker/config/sources/file-text.ts'
import { withProvidedValues } from '../../../broker/config/sources/providers.ts'
import { readKeyStore, readTrustStore, type Store } from '../../../broker/security/certificates/stores.ts'
import { clientNetwork } from '../../../broker/security/client-network.ts'
import { jaasText, parseJaasModules } from '../../../broker/security/sasl/jaas.ts'
import { MECHANISMS } from '../../../broker/security/sasl/mechanism.ts'
import type { SourceProperties } from '../../../protocol/calls/mirror.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { readProperties } from '../../../protocol/properties.ts'
import { readInputFile } from '../../operations/input-file.ts'
import { SERVERS } from '../base/connection-flags.ts'

export interface SourceFile {
  readonly servers: string | undefined
  readonly properties: SourceProperties
}

type Entries = [name: string, value: string][]

const PROTOCOL = 'security.protocol'
const JAAS = 'sasl.jaas.config'
const TOKEN_URL = 'sasl.oauthbearer.token.endpoint.url'
const OAUTH_MODULE = 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule'

const TLS_SETTINGS = [
  'ssl.endpoint.identification.algorithm',
  'ssl.enabled.protocols',
  'ssl.cipher.suites',
  'ssl.engine.factory.class'
]
const SASL_SETTINGS = [
  'sasl.mechanism',
  JAAS,
  'sasl.username',
  'sasl.password',
  'sasl.login.callback.handler.class',
  'sasl.login.connect.timeout.ms',
  'sasl.login.read.timeout.ms',
  'sasl.login.refresh.window.factor',
  TOKEN_URL,
  'sasl.oauthbearer.scope',
  'sasl.oauthbearer.header.urlencode',
  'sasl.oauthbearer.client.credentials.client.id',
  'sasl.oauthbearer.client.credentials.client.secret'
]

/** librdkafka's names, and Java's. */
const RENAMED: ReadonlyMap<string, string> = new Map([
  ['metadata.broker.list', SERVERS],
  ['sasl.mechanisms', 'sasl.mechanism'],
  ['sasl.oauthbearer.client.id', 'sasl.oauthbearer.client.credentials.client.id'],
  ['sasl.oauthbearer.client.secret', 'sasl.oauthbearer.client.credentials.client.secret'],
  ['ssl.ca.pem', 'ssl.truststore.certificates'],
  ['ssl.certificate.pem', 'ssl.keystore.certificate.chain'],
  ['ssl.key.pem', 'ssl.keystore.key']
])

/** Lines that only librdkafka reads. For it, a backslash is an ordinary character. */
const UNESCAPED_LINE =
  /^[ \t]*(sasl\.(username|password|oauthbearer\.client\.secret)|ssl\.(ca|certificate|key)\.location)[ \t]*=.*/gm

/** Throws ERR_CONFIG. No message quotes a secret. */
export async function readSourceFile(path: string): Promise<SourceFile> {
  const { text } = readSettingsFile(path, readInputFile(path, '--config'))
  const escaped = text.replace(UNESCAPED_LINE, line => line.replaceAll('\\', '\\\\'))
  const listed = readProperties(escaped, path).map(({ key, value }) => [RENAMED.get(key) ?? key, value.trim()] as const)
  try {
    const written = withProvidedValues(new Map(listed), process.env)
    const properties = await securityOf(written, dirname(path))
    // Finds what the brokers would refuse, without a connection.
    await clientNetwork(properties)
    return { servers: written.get(SERVERS) || undefined, properties: Object.fromEntries(properties) }
  } catch (error) {
    throw isFailure(error, 'ERR_CONFIG') ? new MoldauError('ERR_CONFIG', `${path}: ${error.message}`) : error
  }
}

async function securityOf(written: Properties, directory: string): Promise<Properties> {
  const protocol = protocolOf(written)
  const tls = usesTls(protocol) ? [...picked(written, TLS_SETTINGS), ...(await inlineStores(written, directory))] : []
  const sasl = usesSasl(protocol) ? await loginOf(written, directory) : []
  return new Map([[PROTOCOL, protocol], ...tls, ...sasl])
}

/** A file that is misread must not lead to a connection without TLS. */
function protocolOf(written: Properties): string {
  const protocol = written.get(PROTOCOL)?.toUpperCase()
  if (protocol !== undefined)
    return PROTOCOLS.includes(protocol)
      ? protocol
      : failSetting(`${PROTOCOL} must be one of ${PROTOCOLS.join(', ')}, without quotes`)
  const names = [...written.keys()]
  const similar = names.map(name => /^[\w.-]*security[._-]?protocol$/i.exec(name)?.[0]).find(Boolean)
  if (similar !== undefined) failSetting(`it has ${similar}; write ${PROTOCOL}, and the other names likewise`)
  if (names.some(name => /^(sasl|ssl)\./.test(name)))
    failSetting(`it has settings of TLS or SASL, but no ${PROTOCOL}; add ${PROTOCOL}=SASL_SSL, SSL or SASL_PLAINTEXT`)
  if (!written.has(SERVERS))
    failSetting(`it has neither ${SERVERS} nor ${PROTOCOL}; expected a Kafka client's lines of name=value`)
  return 'PLAINTEXT'
}

function picked(written: Properties, names: readonly string[]): Entries {
  return [...written].filter(([name]) => names.includes(name))
}

async function loginOf(written: Properties, directory: string): Promise<Entries> {
  const login = new Map(picked(written, SASL_SETTINGS))
  const mechanism = login.get('sasl.mechanism')?.toUpperCase()
  if (!mechanism) failSetting(`it has no sasl.mechanism; add one of ${MECHANISMS.join(', ')}`)
  login.set('sasl.mechanism', mechanism)
  if (mechanism === 'AWS_MSK_IAM' || login.get('sasl.login.callback.handler.class')?.startsWith('software.amazon.msk.'))
    failSetting(
      "authentication with AWS IAM is not supported; use MSK's listener for SASL/SCRAM or for TLS certificates; MSK Serverless has neither, so copy it with MirrorMaker 2"
    )
  // Two lines that have become one may have put a password into this value.
  if (!/^[\w-]+$/.test(mechanism)) failSetting(`sasl.mechanism must be one of ${MECHANISMS.join(', ')}`)
  if (/^file:/i.test(login.get(TOKEN_URL) ?? ''))
    failSetting(`${TOKEN_URL}: the brokers cannot read a token from a file here; name the identity provider's URL`)
  const unfilled = [...login].find(([, value]) => /\{\{ *[A-Z_]+ *\}\}/.test(value))
  if (unfilled !== undefined) failSetting(`${unfilled[0]} still has a placeholder in {{ }}; fill it in`)
  if (mechanism === 'OAUTHBEARER') login.set(JAAS, await oauthModuleOf(written, directory))
  return [...login]
}

/** The module's own `ssl.` options are for the connection to the identity provider. */
async function oauthModuleOf(written: Properties, directory: string): Promise<string> {
  const text = written.get(JAAS)
  const { className = OAUTH_MODULE, options = new Map<string, string>() } =
    (text ? parseJaasModules(text, JAAS)[0] : undefined) ?? {}
  const extensions = (written.get('sasl.oauthbearer.extensions') ?? '').matchAll(/([^\s,=]+)=([^,]*)/g)
  return jaasText({
    className,
    options: new Map([
      ...[...options].filter(([name]) => !name.startsWith('ssl.') || TLS_SETTINGS.includes(name)),
      ...(await inlineStores(options, directory)),
      ...Array.from(extensions, ([, name, value = '']): [string, string] => [`extension_${name}`, value.trim()])
    ])
  })
}

async function inlineStores(written: Properties, directory: string): Promise<Entries> {
  if (written.get('enable.ssl.certificate.verification') === 'false')
    failSetting(
      "enable.ssl.certificate.verification=false is not supported; name the source's CA certificate in ssl.ca.location"
    )
  const trusted = trustStoreOf(written, directory)
  const own = keyStoreOf(written, directory)
  const entries: Entries = []
  if (trusted !== null)
    entries.push(
      ['ssl.truststore.type', 'PEM'],
      ['ssl.truststore.certificates', (await readTrustStore(trusted)).join('')]
    )
  if (own === null) return entries
  const { key, chain } = await readKeyStore(own)
  return [
    ...entries,
    ['ssl.keystore.type', 'PEM'],
    ['ssl.keystore.key', key],
    ['ssl.keystore.certificate.chain', chain.join('')]
  ]
}

type Part = Pick<Store, 'name' | 'bytes'>

function trustStoreOf(written: Properties, directory: string): Store | null {
  // With `probe`, librdkafka trusts the public authorities, as the brokers do without a trust store.
  const locations = [
    'ssl.truststore.location',
    ...(written.get('ssl.ca.location') === 'probe' ? [] : ['ssl.ca.location'])
  ]
  const part = oneOf(written, ['ssl.truststore.certificates', ...locations], directory)
  return part && storeOf(written, 'truststore', part)
}

function keyStoreOf(written: Properties, directory: string): Store | null {
  const key = oneOf(written, ['ssl.keystore.location', 'ssl.keystore.key', 'ssl.key.location'], directory)
  const chain = oneOf(written, ['ssl.keystore.certificate.chain', 'ssl.certificate.location'], directory)
  if (key === null || chain === null) {
    const part = key ?? chain
    return part && storeOf(written, 'keystore', part)
  }
  const texts = [key, chain].map(({ name, bytes }) => readSettingsFile(name, bytes).text)
  return storeOf(written, 'keystore', { name: `${key.name} and ${chain.name}`, bytes: Buffer.from(texts.join('\n')) })
}

function storeOf(written: Properties, kind: 'keystore' | 'truststore', part: Part): Store {
  const type = written.get(`ssl.${kind}.type`)
  const password = written.get(`ssl.${kind}.password`)
  return {
    ...part,
    type: type || 'PEM',
    password: password ?? null,
    keyPassword: written.get('ssl.key.password') || null
  }
}

/** A relative path that the working directory lacks is taken to be beside the settings file. */
function oneOf(written: Properties, names: readonly string[], directory: string): Part | null {
  const [name, other] = names.filter(each => written.get(each))
  if (name === undefined) return null
  if (other !== undefined) failSetting(`${name} and ${other} are both set; remove one of them`)
  const value = written.get(name) ?? ''
  if (!name.endsWith('.location')) return { name, bytes: Buffer.from(value) }
  if (value.includes('-----BEGIN')) failSetting(`${name} must name a file, but has the content of one`)
  const beside = resolve(directory, value)
  const path = !existsSync(value) && existsSync(beside) ? beside : value
  return { name: `${name}=${value}`, bytes: readInputFile(path, name) }
}
