// Loads the key, the certificates and the trusted certificates specified by the `ssl.` settings, and builds a TLS
// context from them. Clients and listeners use the same code.
import { constants, createHash, X509Certificate } from 'node:crypto'
import {
  checkBuiltIn,
  type FileReader,
  failSetting,
  type Properties,
  readNamedFile,
  valueIn
} from '../../config/security-properties.ts'
import { systemCode } from '../../net/network.ts'
import { type ClientTls, nodeTls, type SecureContextOptions, tlsReason } from '../../net/tls.ts'
import { leadsToAuthority, withSharedName } from '../certificates/chain-check.ts'
import { readKeyStore, readTrustStore } from '../certificates/stores.ts'
import { algorithmsOf } from './algorithms.ts'

type Store = Parameters<typeof readKeyStore>[0]

const STRONG_ENOUGH = 'certificates need a signature with SHA-256 or better, and RSA keys need at least 2048 bits'

/** The bytes of the stores, before the slow decryption. */
export interface TlsSources {
  readonly properties: Properties
  readonly keyStore: Store | null
  readonly trustStore: Store | null
  /** Changes whenever a TLS setting or the content of a store changes. */
  readonly fingerprint: string
}

export interface TlsMaterial extends ClientTls {
  readonly options: SecureContextOptions
  /** Begins with the certificate of the key. Empty without a key store. */
  readonly chain: readonly X509Certificate[]
  /** Empty without a trust store. Node's public authorities are then trusted. */
  readonly trusted: readonly X509Certificate[]
}

/** Throws ERR_CONFIG. */
export async function readTlsSources(properties: Properties, files: FileReader): Promise<TlsSources> {
  const keyStore = await storeOf(properties, 'keystore', ['ssl.keystore.key', 'ssl.keystore.certificate.chain'], files)
  const trustStore = await storeOf(properties, 'truststore', ['ssl.truststore.certificates'], files)
  const hash = createHash('sha256').update(JSON.stringify([...properties].filter(([key]) => key.startsWith('ssl.'))))
  for (const store of [keyStore, trustStore]) hash.update(store?.bytes ?? '')
  return { properties, keyStore, trustStore, fingerprint: hash.digest('hex') }
}

async function storeOf(
  properties: Properties,
  kind: 'keystore' | 'truststore',
  inlineKeys: readonly string[],
  files: FileReader
): Promise<Store | null> {
  const location = `ssl.${kind}.location`
  const path = properties.get(location)
  const passwords = {
    password: valueIn(properties, `ssl.${kind}.password`),
    keyPassword: valueIn(properties, 'ssl.key.password')
  }
  const inline = inlineKeys.find(key => properties.get(key))
  if (inline !== undefined) {
    if (path) failSetting(`${location} and ${inline} are both set; remove one of them`)
    const texts = inlineKeys.map(key => properties.get(key) || failSetting(`${inline} needs ${key}`))
    return { ...passwords, type: 'PEM', bytes: Buffer.from(texts.join('\n')), name: inline }
  }
  if (!path) return null
  const bytes = await readNamedFile(files, location, path)
  return { ...passwords, type: valueIn(properties, `ssl.${kind}.type`), bytes, name: `${location}=${path}` }
}

/** Throws ERR_CONFIG. */
export async function loadTlsMaterial({ properties, keyStore, trustStore }: TlsSources): Promise<TlsMaterial> {
  checkBuiltIn(properties, 'ssl.engine.factory.class')
  const own = keyStore && (await readKeyStore(keyStore))
  const ca = trustStore && (await readTrustStore(trustStore))
  const trusted = (ca ?? []).map(each => new X509Certificate(each))
  const ofOneName = withSharedName(trusted)
  const options: SecureContextOptions = {
    ...algorithmsOf(properties),
    ...(own && { key: own.key, cert: own.chain.join('\n') }),
    // Java trusts every certificate in a trust store, even if it is not a root.
    ...(ca && { ca, allowPartialTrustChain: true }),
    honorCipherOrder: true,
    dhparam: 'auto',
    // A session ticket lacks the client's chain, which `verifyAgain` needs.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION | (ofOneName.length > 0 ? constants.SSL_OP_NO_TICKET : 0),
    // Without a session id context, OpenSSL fails to resume a session that has a client certificate.
    sessionIdContext: 'moldau'
  }
  try {
    return {
      options,
      context: nodeTls().createSecureContext(options),
      checksHost: !/^(|none)$/.test(valueIn(properties, 'ssl.endpoint.identification.algorithm')),
      chain: (own?.chain ?? []).map(each => new X509Certificate(each)),
      trusted,
      // OpenSSL too compares with the real time.
      ...(ofOneName.length > 0 && { verifyAgain: (chain, role) => leadsToAuthority(chain, trusted, role, Date.now()) })
    }
  } catch (error) {
    const reason = tlsReason(error as Error)
    const advice = /_TOO_(WEAK|SMALL)$/.test(systemCode(error) ?? '') ? `; ${STRONG_ENOUGH}` : ''
    return failSetting(`${(keyStore ?? trustStore)?.name ?? 'ssl.cipher.suites'}: ${reason}${advice}`)
  }
}
