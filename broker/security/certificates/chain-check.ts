// Verifies the chain of a peer where the trust store has several authorities with one name. If a certificate does not
// name the key of its issuer, OpenSSL tries only the first authority with that name, and Java tries all. This check
// must accept nothing that OpenSSL would refuse with the right authority, so it refuses what it does not understand.
import type { X509Certificate } from 'node:crypto'
import { isFailure } from '../../../protocol/failure.ts'
import { Asn1, TAG } from './asn1.ts'

export type Role = 'client' | 'server'

const CHAIN_LENGTH_MAX = 10
const EXTENSIONS_TAG = 0xa3
const BASIC_CONSTRAINTS = '2.5.29.19'
const KEY_USAGE = '2.5.29.15'
const EXTENDED_KEY_USAGE = '2.5.29.37'
/** Only these extensions may be critical. The last two, the alternative names and the policies, limit no chain. */
const UNDERSTOOD = [BASIC_CONSTRAINTS, KEY_USAGE, EXTENDED_KEY_USAGE, '2.5.29.17', '2.5.29.32']
/** OpenSSL applies these even if they are not critical: name constraints, Netscape's type, proxies, address ranges. */
const LIMITING = /^(2\.5\.29\.30|2\.16\.840\.1\.113730\.1\.1|1\.3\.6\.1\.5\.5\.7\.1\.(14|7|8))$/
const USAGE_OF: Readonly<Record<Role, string>> = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2' }
const DIGITAL_SIGNATURE = 0x80
/** RSA and ECDSA with SHA-256, SHA-384 or SHA-512; Ed25519 and Ed448. */
const STRONG_SIGNATURE = /^(1\.2\.840\.113549\.1\.1\.1[123]|1\.2\.840\.10045\.4\.3\.[234]|1\.3\.101\.11[23])$/
const STRONG_CURVES = ['prime256v1', 'secp384r1', 'secp521r1']
const RSA_BITS_MIN = 2048

/** The certificates that share their subject with a certificate of another key. */
export function withSharedName(trusted: readonly X509Certificate[]): X509Certificate[] {
  const named = trusted.map(certificate => ({ certificate, name: (certificate.subject ?? '').toLowerCase() }))
  return named
    .filter(a => named.some(b => a.name === b.name && !a.certificate.publicKey.equals(b.certificate.publicKey)))
    .map(each => each.certificate)
}

/** `chain` begins with the peer's own certificate, and each further certificate is the issuer of the one before. */
export function leadsToAuthority(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
  role: Role,
  nowMs: number
): boolean {
  try {
    for (const [depth, certificate] of chain.slice(0, CHAIN_LENGTH_MAX).entries()) {
      const isSigned = STRONG_SIGNATURE.test(new Asn1(certificate.raw).child(1).child(0).oid)
      if (!isSigned || !isUsable(certificate, role, nowMs) || (depth === 0 && !maySign(certificate))) return false
      const isIssuer = (issuer: X509Certificate): boolean => isIssuedBy(certificate, issuer) && mayIssue(issuer, depth)
      if (authorities.some(each => isIssuer(each) && isUsable(each, role, nowMs))) return true
      const next = chain[depth + 1]
      if (!next?.ca || !isIssuer(next)) return false
    }
  } catch (error) {
    if (!isFailure(error, 'ERR_CONFIG')) throw error
  }
  return false
}

export function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey)
}

export function isValidAt({ validFrom, validTo }: X509Certificate, nowMs: number): boolean {
  return Date.parse(validFrom) <= nowMs && nowMs <= Date.parse(validTo)
}

function isUsable(certificate: X509Certificate, role: Role, nowMs: number): boolean {
  const extensions = extensionsOf(certificate)
  const usages = extensionValue(EXTENDED_KEY_USAGE, extensions)?.children.map(each => each.oid)
  return (
    isValidAt(certificate, nowMs) &&
    hasStrongKey(certificate) &&
    usages?.includes(USAGE_OF[role]) !== false &&
    extensions.every(({ oid, isCritical }) => (isCritical ? UNDERSTOOD.includes(oid) : !LIMITING.test(oid)))
  )
}

function hasStrongKey({ publicKey }: X509Certificate): boolean {
  const { modulusLength = 0, namedCurve = '' } = publicKey.asymmetricKeyDetails ?? {}
  const isEdwards = publicKey.asymmetricKeyType === 'ed25519' || publicKey.asymmetricKeyType === 'ed448'
  return modulusLength >= RSA_BITS_MIN || STRONG_CURVES.includes(namedCurve) || isEdwards
}

function maySign(certificate: X509Certificate): boolean {
  const usage = extensionValue(KEY_USAGE, extensionsOf(certificate))
  // The first byte of a bit string is the number of its unused bits.
  return usage === undefined || ((usage.content[1] ?? 0) & DIGITAL_SIGNATURE) !== 0
}

/** `below` is the number of authorities between the issuer and the peer's own certificate. */
function mayIssue(issuer: X509Certificate, below: number): boolean {
  const extensions = extensionsOf(issuer)
  // A root in version 1 of X.509 cannot say that it is an authority, because that version has no extensions.
  if (new Asn1(issuer.raw).child(0).child(0).tag !== TAG.first) return isIssuedBy(issuer, issuer)
  const limit = extensionValue(BASIC_CONSTRAINTS, extensions)?.children.find(each => each.tag === TAG.integer)
  return issuer.ca && below <= (limit?.integer ?? below)
}

interface Extension {
  readonly oid: string
  readonly isCritical: boolean
  readonly bytes: Buffer
}

function extensionsOf({ raw }: X509Certificate): Extension[] {
  const field = new Asn1(raw).child(0).children.find(each => each.tag === EXTENSIONS_TAG)
  return (field?.child(0).children ?? []).map(each => {
    const hasFlag = each.children.length > 2
    const isCritical = hasFlag && each.child(1).content[0] !== 0
    return { oid: each.child(0).oid, isCritical, bytes: each.child(hasFlag ? 2 : 1).octets }
  })
}

function extensionValue(oid: string, extensions: readonly Extension[]): Asn1 | undefined {
  const found = extensions.find(each => each.oid === oid)
  return found && new Asn1(found.bytes)
}
