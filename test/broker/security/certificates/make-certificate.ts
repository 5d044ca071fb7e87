// Makes certificates with exactly the given extensions, as `openssl x509 -req` does. None names the key of its issuer.
import { createPublicKey, generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto'
import type { Issued } from '../../../../clients/operations/secure/authority.ts'

export interface Made extends Issued {
  readonly name: string
}

export interface Wanted {
  /** Without an issuer, the certificate is self-signed. */
  readonly issuer?: Made
  readonly key?: string
  /** Without extensions, the certificate has version 1. */
  readonly extensions?: readonly Buffer[]
  readonly days?: number
  readonly digest?: 'sha1' | 'sha256'
}

const DAY_MS = 86_400_000
const hex = (text: string): Buffer => Buffer.from(text, 'hex')
const sequence = (...parts: readonly Buffer[]): Buffer => der(0x30, ...parts)

function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const { length } = content
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff]
  return Buffer.concat([Buffer.from([tag, ...size]), content])
}

/** `id` is the last byte of an identifier that begins with 2.5.29. */
function extension(id: string, value: Buffer, isCritical = false): Buffer {
  return sequence(der(6, hex(`551d${id}`)), hex(isCritical ? '0101ff' : ''), der(4, value))
}

const usages = (...ids: string[]): Buffer => extension('25', sequence(...ids.map(id => hex(`06082b060105050703${id}`))))

export const AUTHORITY = extension('13', hex('30030101ff'), true)
export const AUTHORITY_OF_LEAVES = extension('13', hex('30060101ff020100'), true)
export const SERVER_ONLY = usages('01')
export const CLIENT_ONLY = usages('02')
export const ENCIPHERS_ONLY = extension('0f', hex('03020520'))
export const UNKNOWN_CRITICAL = extension('7f', hex('0500'), true)
export const ONLY_EXAMPLE_NAMES = extension('1e', sequence(der(0xa0, sequence(der(0x82, Buffer.from('example.org'))))))
export const LOOPBACK = extension('11', sequence(der(0x82, Buffer.from('localhost')), hex('87047f000001')))

export function rsaKey(modulusLength: number): string {
  return String(generateKeyPairSync('rsa', { modulusLength }).privateKey.export({ type: 'pkcs8', format: 'pem' }))
}

function ecKey(): string {
  return String(generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'pkcs8', format: 'pem' }))
}

/** The key that signs must be an EC key. */
export function makeCertificate(name: string, wanted: Wanted = {}): Made {
  const { issuer, key = ecKey(), extensions = [], days = 90, digest = 'sha256' } = wanted
  const nameOf = (text: string): Buffer =>
    sequence(der(0x31, sequence(hex('0603550403'), der(0x0c, Buffer.from(text)))))
  const time = (offset: number): Buffer =>
    der(0x17, Buffer.from(new Date(Date.now() + offset * DAY_MS).toISOString().replace(/^\d\d|[-:T]|\.\d+/g, '')))
  const algorithm = sequence(der(6, hex(digest === 'sha1' ? '2a8648ce3d0401' : '2a8648ce3d040302')))
  const signed = sequence(
    hex(extensions.length === 0 ? '' : 'a003020102'),
    der(2, hex('01'), randomBytes(8)),
    algorithm,
    nameOf(issuer?.name ?? name),
    sequence(time(-2), time(days)),
    nameOf(name),
    createPublicKey(key).export({ type: 'spki', format: 'der' }),
    extensions.length === 0 ? hex('') : der(0xa3, sequence(...extensions))
  )
  const whole = sequence(signed, algorithm, der(3, hex('00'), sign(digest, signed, issuer?.key ?? key)))
  return { name, key, certificate: new X509Certificate(whole).toString() }
}

/** The owner's key, with a chain that goes on with these issuers. */
export function withChain(own: Issued, ...issuers: readonly Issued[]): Issued {
  return { key: own.key, certificate: [own, ...issuers].map(each => each.certificate).join('') }
}

export function trustOf(...authorities: readonly Issued[]): Record<string, string> {
  return { 'ssl.truststore.certificates': authorities.map(each => each.certificate).join('') }
}
