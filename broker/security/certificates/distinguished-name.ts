// The subject of a certificate as Java's X500Principal.getName() writes it (RFC 2253). Kafka makes the principal of a
// client from this text, so existing ACLs and super.users depend on every character of the text.
import type { X509Certificate } from 'node:crypto'
import { Asn1, TAG } from './asn1.ts'

/**
 * The attributes that are written by keyword. All other attributes, even the e-mail address, are written as an OID with
 * a hexadecimal value.
 */
const KEYWORDS: Readonly<Record<string, string>> = {
  '2.5.4.3': 'CN',
  '2.5.4.6': 'C',
  '2.5.4.7': 'L',
  '2.5.4.8': 'ST',
  '2.5.4.9': 'STREET',
  '2.5.4.10': 'O',
  '2.5.4.11': 'OU',
  '0.9.2342.19200300.100.1.1': 'UID',
  '0.9.2342.19200300.100.1.25': 'DC'
}
const UTF8_STRING = 0x0c
const BMP_STRING = 0x1e
/** PrintableString, T61String, IA5String and GeneralString. */
const ONE_BYTE_STRINGS = [0x13, 0x14, 0x16, 0x1b]

export function subjectOf(certificate: X509Certificate): string {
  const signed = new Asn1(certificate.raw).child(0)
  const hasVersion = signed.child(0).tag === TAG.first
  const names = signed.child(hasVersion ? 5 : 4).children
  return names
    .map(name => name.children.map(attributeText).join('+'))
    .reverse()
    .join(',')
}

function attributeText(attribute: Asn1): string {
  const { oid } = attribute.child(0)
  const value = attribute.child(1)
  const keyword = KEYWORDS[oid]
  const text = keyword === undefined ? null : decoded(value)
  return `${keyword ?? oid}=${text === null ? `#${value.encoded.toString('hex')}` : escaped(text)}`
}

/**
 * Decodes a string according to its ASN.1 type. Java 17 instead decodes all types as UTF-8, so in Java two different
 * names can produce the same text.
 */
function decoded({ tag, content }: Asn1): string | null {
  if (tag === UTF8_STRING) return content.toString('utf8')
  if (tag === BMP_STRING && content.length % 2 === 0) return Buffer.from(content).swap16().toString('utf16le')
  return ONE_BYTE_STRINGS.includes(tag) ? content.toString('latin1') : null
}

function escaped(text: string): string {
  return text
    .replace(/[,=+<>#;"\\]/g, '\\$&')
    .replaceAll('\0', '\\00')
    .replace(/^[ \r]+|(?<![ \r])[ \r]+$/g, spaces => spaces.replace(/./gs, '\\$&'))
}
