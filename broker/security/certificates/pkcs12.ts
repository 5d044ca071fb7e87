// Reads PKCS12 files (RFC 7292). Node's own reader is not used, because it can only load a TLS context: it does not
// return the certificates, and refuses trust stores and files with RC2.
import { Asn1, TAG } from './asn1.ts'
import { decrypt, decryptKey, hasValidMac } from './password-ciphers.ts'
import { certificateFrom, keyFrom, type StoreContent, unusable, wrongStorePassword } from './store-content.ts'

const DATA = '1.2.840.113549.1.7.1'
const ENCRYPTED_DATA = '1.2.840.113549.1.7.6'
const KEY_BAG = '1.2.840.113549.1.12.10.1.1'
const ENCRYPTED_KEY_BAG = '1.2.840.113549.1.12.10.1.2'
const CERTIFICATE_BAG = '1.2.840.113549.1.12.10.1.3'
/** The attribute of a certificate that belongs to a key of the store. */
const LOCAL_KEY_ID = '1.2.840.113549.1.9.21'
/** The attribute with which keytool marks a trusted certificate. */
const TRUSTED_USAGE = '2.16.840.1.113894.746875.1.1'
const VERSION = 3

export function isPkcs12(file: Asn1): boolean {
  const first = file.child(0)
  return first.tag === TAG.integer && first.integer === VERSION
}

/** Without a password the integrity of the file is not checked, as in Java. */
export async function readPkcs12(file: Asn1, password: string | null): Promise<StoreContent> {
  const content = valueIn(file.child(1)).octets
  const macData = file.children[2]
  if (macData !== undefined && password !== null && !(await hasValidMac(macData, content, password))) {
    throw wrongStorePassword(password)
  }
  const parts = await Promise.all(new Asn1(content).children.map(part => bagsOf(part, password)))
  const bags = (type: string): Asn1[] => parts.flat().filter(bag => typeOf(bag) === type)
  const keys: StoreContent['keys'] = [
    ...bags(KEY_BAG).map(bag => async () => keyFrom(valueIn(bag).encoded)),
    ...bags(ENCRYPTED_KEY_BAG).map(bag => (keyPassword: string | null) => decryptKey(valueIn(bag), keyPassword))
  ]
  const entries = bags(CERTIFICATE_BAG).map(bag => ({
    certificate: certificateFrom(valueIn(valueIn(bag)).octets),
    // Java does not trust a certificate whose only role in the store is to be an issuer in a key's chain.
    isTrusted: keys.length === 0 || hasAttribute(bag, TRUSTED_USAGE) || hasAttribute(bag, LOCAL_KEY_ID)
  }))
  return {
    keys,
    certificates: entries.map(each => each.certificate),
    trusted: entries.filter(each => each.isTrusted).map(each => each.certificate)
  }
}

async function bagsOf(part: Asn1, password: string | null): Promise<Asn1[]> {
  if (typeOf(part) === DATA) return new Asn1(valueIn(part).octets).children
  if (typeOf(part) !== ENCRYPTED_DATA) throw unusable('only password protection is supported')
  const info = valueIn(part).child(1)
  const plain = await decrypt(info.child(1), info.child(2).octets, password ?? '')
  if (plain === null) throw wrongStorePassword(password)
  return plain.children
}

/** Parts, bags and attributes all consist of an object identifier and a wrapped value. */
function typeOf(typed: Asn1): string {
  return typed.child(0).oid
}

function valueIn(typed: Asn1): Asn1 {
  return typed.child(1).child(0)
}

function hasAttribute(bag: Asn1, type: string): boolean {
  return bag.children[2]?.children.some(attribute => typeOf(attribute) === type) ?? false
}
