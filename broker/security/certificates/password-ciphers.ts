// Password-based encryption and integrity checks for PKCS12 files and encrypted PKCS8 keys (RFC 8018, RFC 7292).
import { createDecipheriv, createHmac, getCipherInfo, hash, type KeyObject, pbkdf2 } from 'node:crypto'
import { promisify } from 'node:util'
import { Asn1, TAG } from './asn1.ts'
import { damaged, keyFrom, unusable, wrongKeyPassword } from './store-content.ts'

interface Cipher {
  readonly name: string
  readonly key: Buffer
  readonly iv: Buffer
}

interface Derivation {
  readonly digest: string
  readonly salt: Buffer
  readonly iterations: number
}

const PBES2 = '1.2.840.113549.1.5.13'
const KEY_DERIVATIONS = { '1.2.840.113549.1.5.12': promisify(pbkdf2) }
const PBES1_DIGESTS: Readonly<Record<string, string>> = {
  '1.2.840.113549.1.5.3': 'md5',
  '1.2.840.113549.1.5.10': 'sha1'
}
const PBES2_CIPHERS = {
  '2.16.840.1.101.3.4.1.2': 'aes-128-cbc',
  '2.16.840.1.101.3.4.1.22': 'aes-192-cbc',
  '2.16.840.1.101.3.4.1.42': 'aes-256-cbc',
  '1.2.840.113549.3.7': 'des-ede3-cbc'
}
const PKCS12_CIPHERS = {
  '1.2.840.113549.1.12.1.3': { name: 'des-ede3-cbc', keyBytes: 24 },
  '1.2.840.113549.1.12.1.4': { name: 'des-ede-cbc', keyBytes: 16 },
  '1.2.840.113549.1.12.1.5': { name: 'rc2', keyBytes: 16 },
  '1.2.840.113549.1.12.1.6': { name: 'rc2', keyBytes: 5 }
}
const HMACS = {
  '1.2.840.113549.2.7': 'sha1',
  '1.2.840.113549.2.8': 'sha224',
  '1.2.840.113549.2.9': 'sha256',
  '1.2.840.113549.2.10': 'sha384',
  '1.2.840.113549.2.11': 'sha512'
}
const DIGESTS = {
  '1.3.14.3.2.26': 'sha1',
  '2.16.840.1.101.3.4.2.4': 'sha224',
  '2.16.840.1.101.3.4.2.1': 'sha256',
  '2.16.840.1.101.3.4.2.2': 'sha384',
  '2.16.840.1.101.3.4.2.3': 'sha512'
}
const PURPOSE = { key: 1, iv: 2, mac: 3 } as const
/**
 * The maximum iteration count of a key derivation. Without a limit, a corrupt count could keep the process busy for
 * hours.
 */
const MAX_ITERATIONS = 5_000_000
const HASHES_PER_TURN = 2000

/** Decrypts an ASN.1 sequence. Returns null if the password is wrong. */
export async function decrypt(algorithm: Asn1, encrypted: Buffer, password: string): Promise<Asn1 | null> {
  const cipher = await cipherOf(algorithm, password)
  const run = cipher.name === 'rc2' ? await loadRc2() : runCipher
  try {
    const plain = run(cipher, encrypted)
    // About one in 256 wrong passwords gives valid padding, so the ASN.1 structure is checked too.
    const value = new Asn1(plain)
    return value.tag === TAG.sequence && value.encoded.length === plain.length ? value : null
  } catch {
    return null
  }
}

/** Decrypts an EncryptedPrivateKeyInfo of PKCS8. */
export async function decryptKey(info: Asn1, password: string | null): Promise<KeyObject> {
  const plain = await decrypt(info.child(0), info.child(1).octets, password ?? '')
  if (plain === null) throw wrongKeyPassword(password)
  return keyFrom(plain.encoded)
}

/** Checks the MacData of a PKCS12 file. */
export async function hasValidMac(macData: Asn1, content: Buffer, password: string): Promise<boolean> {
  const digest = supported(DIGESTS, macData.child(0).child(0).child(0))
  const count = macData.children[2]
  const derivation = { digest, salt: macData.child(1).octets, iterations: count ? iterationsOf(count) : 1 }
  const key = await derivePkcs12(derivation, password, PURPOSE.mac, hash(digest, '', 'buffer').length)
  return createHmac(digest, key).update(content).digest().equals(macData.child(0).child(1).octets)
}

export function utf16BigEndian(text: string): Buffer {
  return Buffer.from(text, 'utf16le').swap16()
}

function supported<T>(table: Readonly<Record<string, T>>, { oid }: Asn1): T {
  const found = table[oid]
  if (found !== undefined) return found
  throw unusable(`it uses the algorithm ${oid.slice(0, 40)}, which is not supported; export it with AES and SHA-256`)
}

function iterationsOf({ integer }: Asn1): number {
  if (integer < 1 || integer > MAX_ITERATIONS) throw damaged()
  return integer
}

function derivationOf(parameters: Asn1, digest: string): Derivation {
  return { digest, salt: parameters.child(0).octets, iterations: iterationsOf(parameters.child(1)) }
}

async function cipherOf(algorithm: Asn1, password: string): Promise<Cipher> {
  const scheme = algorithm.child(0)
  const parameters = algorithm.child(1)
  if (scheme.oid === PBES2) return await pbes2Cipher(parameters.child(0), parameters.child(1), password)
  const digest = PBES1_DIGESTS[scheme.oid]
  if (digest !== undefined) return await pbes1Cipher(derivationOf(parameters, digest), password)
  const { name, keyBytes } = supported(PKCS12_CIPHERS, scheme)
  const derivation = derivationOf(parameters, 'sha1')
  const key = await derivePkcs12(derivation, password, PURPOSE.key, keyBytes)
  return { name, key, iv: await derivePkcs12(derivation, password, PURPOSE.iv, 8) }
}

async function pbes1Cipher(derivation: Derivation, password: string): Promise<Cipher> {
  const derived = await hashRepeatedly(derivation, Buffer.concat([Buffer.from(password), derivation.salt]))
  // Node has no single DES. Triple DES with three equal keys gives the same result.
  return { name: 'des-ede3-cbc', key: Buffer.alloc(24, derived.subarray(0, 8)), iv: derived.subarray(8, 16) }
}

async function pbes2Cipher(keyDerivation: Asn1, encryption: Asn1, password: string): Promise<Cipher> {
  const derive = supported(KEY_DERIVATIONS, keyDerivation.child(0))
  const name = supported(PBES2_CIPHERS, encryption.child(0))
  const parameters = keyDerivation.child(1)
  const hmac = parameters.children.find(each => each.tag === TAG.sequence)
  const { salt, iterations, digest } = derivationOf(parameters, hmac ? supported(HMACS, hmac.child(0)) : 'sha1')
  const key = await derive(password, salt, iterations, getCipherInfo(name)?.keyLength ?? 0, digest)
  return { name, key, iv: encryption.child(1).octets }
}

/** The key derivation of RFC 7292, appendix B.2. The implementation in node-forge is not used: it blocks the thread,
 *  and key stores are also read while the broker serves clients. */
async function derivePkcs12(derivation: Derivation, password: string, purpose: number, bytes: number): Promise<Buffer> {
  const blockBytes = ['sha384', 'sha512'].includes(derivation.digest) ? 128 : 64
  const wholeBlocks = (part: Buffer): Buffer => Buffer.alloc(Math.ceil(part.length / blockBytes) * blockBytes, part)
  const input = Buffer.concat([wholeBlocks(derivation.salt), wholeBlocks(utf16BigEndian(`${password}\0`))])
  let derived = Buffer.alloc(0)
  while (derived.length < bytes) {
    const part = await hashRepeatedly(derivation, Buffer.concat([Buffer.alloc(blockBytes, purpose), input]))
    derived = Buffer.concat([derived, part])
    for (let at = 0; at < input.length; at += blockBytes) {
      addPlusOne(input.subarray(at, at + blockBytes), wholeBlocks(part))
    }
  }
  return derived.subarray(0, bytes)
}

/** Adds `other` and 1 to `block`. Both are big-endian numbers of the same length. */
function addPlusOne(block: Buffer, other: Buffer): void {
  let carry = 1
  for (let at = block.length - 1; at >= 0; at--) {
    const sum = block.readUInt8(at) + other.readUInt8(at) + carry
    block[at] = sum & 0xff
    carry = sum >> 8
  }
}

async function hashRepeatedly({ digest, iterations }: Derivation, input: Buffer): Promise<Buffer> {
  let result = input
  for (let done = 1; done <= iterations; done++) {
    result = hash(digest, result, 'buffer')
    if (done % HASHES_PER_TURN === 0) await new Promise(resolve => setImmediate(resolve))
  }
  return result
}

function runCipher({ name, key, iv }: Cipher, encrypted: Buffer): Buffer {
  const decipher = createDecipheriv(name, key, iv)
  return Buffer.concat([decipher.update(encrypted), decipher.final()])
}

/** Older versions of keytool and openssl encrypt certificates with RC2, which Node offers only with a flag. */
async function loadRc2(): Promise<typeof runCipher> {
  const { rc2, util } = (await import('node-forge')).default
  return ({ key, iv }, encrypted) => {
    const decipher = rc2.createDecryptionCipher(key.toString('latin1'), key.length * 8)
    decipher.start(iv.toString('latin1'))
    decipher.update(util.createBuffer(encrypted.toString('latin1')))
    if (!decipher.finish()) throw damaged()
    return Buffer.from(decipher.output.getBytes(), 'latin1')
  }
}
