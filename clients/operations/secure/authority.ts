// A certificate authority for one cluster. The keys are ECDSA P-256, which needs less CPU for a handshake than RSA. Node
// makes the keys and signatures, and node-forge encodes the certificate.
import { generateKeyPairSync, hash, type KeyObject, randomBytes, sign, X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import type Forge from 'node-forge'
import { MoldauError } from '../../../protocol/failure.ts'

/** A private key and its certificate, in PEM. */
export interface Issued {
  readonly key: string
  readonly certificate: string
}

export interface CertificateRequest {
  /** As in a principal, for example CN=alice,OU=sales. */
  readonly subject: string
  /** The names and IP addresses under which clients reach the owner. */
  readonly hosts: readonly string[]
  /** The certificate expires after this many days. A negative number gives an expired certificate. */
  readonly days?: number
}

type Value = Forge.asn1.Asn1

const DAY_MS = 86_400_000
export const CERTIFICATE_DAYS = 825
export const AUTHORITY_DAYS = 7300
const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2'
const ATTRIBUTES = /^(CN|OU|O|L|ST|C)=(.+)$/s
const NAME_TYPE = { dns: 2, ip: 7 }

export function createAuthority(name: string): Promise<Issued> {
  return create(null, { subject: `CN=${name.replace(/[,\\]/g, '\\$&')}`, hosts: [], days: AUTHORITY_DAYS })
}

/** Makes a key and a certificate for a server or a client. `authority` must come from `createAuthority`. */
export function issue(authority: Issued, request: CertificateRequest): Promise<Issued> {
  return create(authority, request)
}

async function create(authority: Issued | null, request: CertificateRequest): Promise<Issued> {
  const forge = (await import('node-forge')).default
  const { asn1, pki } = forge
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const issuer = authority === null ? null : new X509Certificate(authority.certificate)
  const decode = (der: Buffer): Value => asn1.fromDer(der.toString('latin1'))
  const encode = (value: Value): Buffer => Buffer.from(asn1.toDer(value).getBytes(), 'latin1')
  const universal = (type: Forge.asn1.Type, value: string | Value[]): Value =>
    asn1.create(asn1.Class.UNIVERSAL, type, Array.isArray(value), value)
  const sequence = (...values: Value[]): Value => universal(asn1.Type.SEQUENCE, values)
  // RFC 5280 requires UTCTime, with a two-digit year, for dates until the end of 2049.
  const time = (date: Date): Value =>
    date.getUTCFullYear() < 2050
      ? universal(asn1.Type.UTCTIME, asn1.dateToUtcTime(date))
      : universal(asn1.Type.GENERALIZEDTIME, asn1.dateToGeneralizedTime(date))

  // node-forge builds whole certificates only with RSA keys, so it is used only to encode the name and the extensions.
  const draft = pki.createCertificate()
  draft.setSubject(attributesOf(request.subject, asn1.Type.UTF8))
  draft.setExtensions([
    ...(issuer === null ? AUTHORITY_EXTENSIONS : ownerExtensions(request.hosts)),
    { name: 'subjectKeyIdentifier', value: universal(asn1.Type.OCTETSTRING, keyId(publicKey)) },
    { name: 'authorityKeyIdentifier', keyIdentifier: keyId(issuer?.publicKey ?? publicKey) }
  ])
  const encoders = pki as unknown as UndeclaredEncoders
  const subject = encoders.distinguishedNameToAsn1(draft.subject)
  const algorithm = sequence(universal(asn1.Type.OID, asn1.oidToDer(ECDSA_WITH_SHA256).getBytes()))
  const signed = sequence(
    asn1.create(asn1.Class.CONTEXT_SPECIFIC, 0, true, [universal(asn1.Type.INTEGER, VERSION_3)]),
    universal(asn1.Type.INTEGER, serialNumber()),
    algorithm,
    issuer === null ? subject : ((decode(issuer.raw).value[0] as Value).value[SUBJECT_FIELD] as Value),
    sequence(...validity(request.days ?? CERTIFICATE_DAYS).map(time)),
    subject,
    decode(publicKey.export({ type: 'spki', format: 'der' })),
    encoders.certificateExtensionsToAsn1(draft.extensions)
  )
  const signature = sign('sha256', encode(signed), authority?.key ?? privateKey)
  const whole = sequence(signed, algorithm, universal(asn1.Type.BITSTRING, `\0${signature.toString('latin1')}`))
  return {
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
    certificate: new X509Certificate(encode(whole)).toString()
  }
}

/** Functions of node-forge that its type declarations lack. */
interface UndeclaredEncoders {
  distinguishedNameToAsn1(name: unknown): Value
  certificateExtensionsToAsn1(extensions: unknown): Value
}

const VERSION_3 = '\x02'
const SUBJECT_FIELD = 5
const AUTHORITY_EXTENSIONS = [
  { name: 'basicConstraints', critical: true, cA: true },
  { name: 'keyUsage', critical: true, keyCertSign: true, cRLSign: true }
]

function ownerExtensions(hosts: readonly string[]): object[] {
  const altNames = hosts.map(host =>
    isIP(host) ? { type: NAME_TYPE.ip, ip: host } : { type: NAME_TYPE.dns, value: host }
  )
  return [
    { name: 'basicConstraints', critical: true, cA: false },
    { name: 'keyUsage', critical: true, digitalSignature: true },
    { name: 'extKeyUsage', serverAuth: true, clientAuth: true },
    ...(hosts.length === 0 ? [] : [{ name: 'subjectAltName', altNames }])
  ]
}

/** Parses a subject such as CN=alice,OU=sales. A certificate stores the attributes in the reverse order of this
 *  text. */
function attributesOf(subject: string, stringType: number): Forge.pki.CertificateField[] {
  return (subject.match(/(?:\\.|[^,\\])+/gs) ?? []).reverse().map(part => {
    const [, shortName, value = ''] = ATTRIBUTES.exec(part.trimStart()) ?? []
    if (shortName === undefined) throw new MoldauError('ERR_USAGE', `'${subject}' is not a subject such as CN=alice`)
    return { shortName, value: value.replace(/\\(.)/gs, '$1'), valueTagClass: stringType }
  })
}

/** The validity begins a day early, for machines whose clock is behind. */
function validity(days: number): Date[] {
  return [Math.min(0, days) - 1, days].map(offset => new Date(Date.now() + offset * DAY_MS))
}

/** The first byte is chosen so that the serial number is positive. */
function serialNumber(): string {
  return `\x01${randomBytes(16).toString('latin1')}`
}

function keyId(publicKey: KeyObject): string {
  return hash('sha1', publicKey.export({ type: 'spki', format: 'der' }), 'buffer').toString('latin1')
}
