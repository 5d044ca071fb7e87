// Converts key stores and trust stores in PEM, PKCS12 and JKS to the unencrypted PEM that Node's TLS takes.
import type { KeyObject, X509Certificate } from 'node:crypto'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { Asn1, TAG } from './asn1.ts'
import { isIssuedBy } from './chain-check.ts'
import { readJks } from './jks.ts'
import { hasPemBlock, readPem } from './pem.ts'
import { isPkcs12, readPkcs12 } from './pkcs12.ts'
import { type StoreContent, unusable } from './store-content.ts'

export interface Store {
  /**
   * The configured type. The actual format is detected from the bytes, because Java also opens a PKCS12 file under the
   * default type JKS, and vice versa.
   */
  readonly type: string
  readonly bytes: Buffer
  readonly password: string | null
  /** Null if the key has the same password as the store. */
  readonly keyPassword: string | null
  /** The store's name. Each error message about the store begins with this name. */
  readonly name: string
}

export interface KeyWithChain {
  readonly key: string
  /** The certificate of the key, followed by its issuers. */
  readonly chain: string[]
}

export const STORE_TYPES = ['PEM', 'PKCS12', 'JKS']
const JKS_MAGIC = 'feedfeed'
const JCEKS_MAGIC = 'cececece'

/** Throws ERR_CONFIG if the store cannot be used. If several certificates have a key in the store, the certificate that
 *  expires last is used. */
export function readKeyStore(store: Store): Promise<KeyWithChain> {
  return withContent(store, async content => {
    if (content.keys.length === 0) throw unusable('it contains no private key')
    if (content.certificates.length === 0) throw unusable('it contains a private key, but no certificate')
    const keys = await Promise.all(content.keys.map(open => open(store.keyPassword ?? store.password)))
    const certificates = content.certificates.toSorted((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo))
    const pairs = certificates.flatMap(leaf =>
      keys.filter(key => leaf.checkPrivateKey(key)).map(key => ({ key, leaf }))
    )
    // Prefer a certificate that is not a CA, because some stores also contain the CA's key.
    const pair = pairs.find(({ leaf }) => !leaf.ca) ?? pairs[0]
    if (pair === undefined) throw unusable('the private key does not match any certificate in it')
    return { key: pemOf(pair.key), chain: chainOf(pair.leaf, content.certificates).map(String) }
  })
}

/** Throws ERR_CONFIG if the store cannot be used. The result is never empty. */
export function readTrustStore(store: Store): Promise<string[]> {
  return withContent(store, async ({ trusted }) => {
    if (trusted.length === 0) throw unusable('it contains no trusted certificate')
    return [...new Set(trusted.map(String))]
  })
}

async function withContent<T>(store: Store, use: (content: StoreContent) => Promise<T>): Promise<T> {
  try {
    return await use(await contentOf(store))
  } catch (error) {
    if (!isFailure(error, 'ERR_CONFIG')) throw error
    throw new MoldauError('ERR_CONFIG', `${store.name}: ${error.message}`)
  }
}

async function contentOf({ type, bytes, password }: Store): Promise<StoreContent> {
  if (!STORE_TYPES.includes(type.toUpperCase()))
    throw unusable(`the type ${type} is not supported; use PEM, PKCS12 or JKS`)
  if (bytes.length === 0) throw unusable('it is empty')
  const magic = bytes.toString('hex', 0, 4)
  if (magic === JKS_MAGIC) return readJks(bytes, password)
  if (magic === JCEKS_MAGIC)
    throw unusable('it is in JCEKS; convert it with keytool -importkeystore -deststoretype PKCS12')
  // The first byte alone cannot tell DER from PEM: the tag of an ASN.1 sequence (0x30) is also the character `0`, and
  // the text before a PEM block may begin with `0`.
  if (bytes[0] !== TAG.sequence || hasPemBlock(bytes)) return readPem(bytes)
  const file = new Asn1(bytes)
  if (isPkcs12(file)) return await readPkcs12(file, password)
  throw unusable('it seems to be a single certificate or key in DER; convert it to PEM with openssl')
}

function pemOf(key: KeyObject): string {
  try {
    return key.export({ type: 'pkcs8', format: 'pem' }).toString()
  } catch {
    throw unusable('the private key in it is corrupt')
  }
}

/**
 * A cross-signed authority has several certificates, each leading to another root. All are sent, in their stored order,
 * because each client may trust another root. Only a self-signed one goes last: clients follow the first that fits.
 */
function chainOf(leaf: X509Certificate, certificates: readonly X509Certificate[]): X509Certificate[] {
  const chain: X509Certificate[] = []
  const add = (certificate: X509Certificate): void => {
    if (chain.some(each => each.raw.equals(certificate.raw))) return
    chain.push(certificate)
    if (isRoot(certificate)) return
    const issuers = certificates.filter(each => isIssuedBy(certificate, each))
    const latest = issuers.filter(each => !issuers.some(other => isRenewalOf(each, other)))
    for (const issuer of latest.toSorted((a, b) => Number(isRoot(a)) - Number(isRoot(b)))) add(issuer)
  }
  add(leaf)
  return chain
}

/** Both certificates belong to one authority. */
function isRenewalOf(old: X509Certificate, other: X509Certificate): boolean {
  const isAlike = other.issuer === old.issuer && isRoot(other) === isRoot(old)
  return isAlike && Date.parse(other.validTo) > Date.parse(old.validTo)
}

function isRoot(certificate: X509Certificate): boolean {
  return isIssuedBy(certificate, certificate)
}
