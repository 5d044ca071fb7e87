// Reads Java's key store format JKS: a header, the entries, and a SHA-1 hash of the password and the content. An entry
// contains either a key with its certificate chain, or one trusted certificate.
import { hash, type KeyObject, type X509Certificate } from 'node:crypto'
import { Asn1 } from './asn1.ts'
import { utf16BigEndian } from './password-ciphers.ts'
import {
  certificateFrom,
  damaged,
  keyFrom,
  type StoreContent,
  wrongKeyPassword,
  wrongStorePassword
} from './store-content.ts'

const KEY_ENTRY = 1
const CERTIFICATE_ENTRY = 2
const MAGIC_BYTES = 4
const DATE_BYTES = 8
const HASH_BYTES = 20
/** The integrity hash of a JKS file covers the password, this fixed text, and the content. */
const HASHED_WORDS = Buffer.from('Mighty Aphrodite')

/** Without a password the integrity of the file is not checked, as in Java. */
export function readJks(bytes: Buffer, password: string | null): StoreContent {
  const content = bytes.subarray(0, -HASH_BYTES)
  const entries = readEntries(new Fields(content.subarray(MAGIC_BYTES)))
  if (password !== null && !sha1(utf16BigEndian(password), HASHED_WORDS, content).equals(bytes.subarray(-HASH_BYTES))) {
    throw wrongStorePassword(password)
  }
  return entries
}

function readEntries(fields: Fields): StoreContent {
  const version = fields.number()
  if (version !== 1 && version !== 2) throw damaged()
  const keys: Buffer[] = []
  const chains: X509Certificate[][] = []
  for (let entries = fields.number(); entries > 0; entries--) {
    const type = fields.number()
    if (type !== KEY_ENTRY && type !== CERTIFICATE_ENTRY) throw damaged()
    fields.skipText() // The alias.
    fields.take(DATE_BYTES)
    if (type === KEY_ENTRY) keys.push(fields.take(fields.number()))
    const chain: X509Certificate[] = []
    for (let left = type === KEY_ENTRY ? fields.number() : 1; left > 0; left--) {
      if (version === 2) fields.skipText() // The type of the certificate.
      chain.push(certificateFrom(fields.take(fields.number())))
    }
    chains.push(chain)
  }
  return {
    keys: keys.map(key => async password => decryptJksKey(key, password)),
    certificates: chains.flat(),
    // Java trusts the certificate of a key, but not the issuers in its chain.
    trusted: chains.flatMap(chain => chain.slice(0, 1))
  }
}

/** A stored key has three parts: a salt, the key XORed with a series of hashes, and a hash of the password and the
 *  key. */
function decryptJksKey(info: Buffer, password: string | null): KeyObject {
  const stored = new Asn1(info).child(1).octets
  const secret = utf16BigEndian(password ?? '')
  const key = Buffer.from(stored.subarray(HASH_BYTES, -HASH_BYTES))
  let mask = stored.subarray(0, HASH_BYTES)
  for (const [at, byte] of key.entries()) {
    if (at % HASH_BYTES === 0) mask = sha1(secret, mask)
    key[at] = byte ^ mask.readUInt8(at % HASH_BYTES)
  }
  if (!sha1(secret, key).equals(stored.subarray(-HASH_BYTES))) throw wrongKeyPassword(password)
  return keyFrom(key)
}

function sha1(...parts: readonly Buffer[]): Buffer {
  return hash('sha1', Buffer.concat(parts), 'buffer')
}

class Fields {
  #rest: Buffer

  constructor(bytes: Buffer) {
    this.#rest = bytes
  }

  take(length: number): Buffer {
    if (length > this.#rest.length) throw damaged()
    const taken = this.#rest.subarray(0, length)
    this.#rest = this.#rest.subarray(length)
    return taken
  }

  number(): number {
    return this.take(4).readUInt32BE()
  }

  skipText(): void {
    this.take(this.take(2).readUInt16BE())
  }
}
