// Reads keys and certificates in PEM. Line breaks do not matter, because a value in a .properties file has no line
// breaks. Text between the blocks is ignored, because openssl writes attributes there.
import { createPrivateKey, type KeyObject } from 'node:crypto'
import { Asn1 } from './asn1.ts'
import { decryptKey } from './password-ciphers.ts'
import { certificateFrom, keyFrom, type StoreContent, unusable, wrongKeyPassword } from './store-content.ts'

interface Block {
  readonly label: string
  readonly body: string
}

const MARKER = /-----(BEGIN|END) ([A-Z\d ]{1,40})-----/g
const CERTIFICATE_LABELS = ['CERTIFICATE', 'X509 CERTIFICATE']
const KEY_TYPES: Readonly<Record<string, 'pkcs8' | 'pkcs1' | 'sec1'>> = {
  'PRIVATE KEY': 'pkcs8',
  'RSA PRIVATE KEY': 'pkcs1',
  'EC PRIVATE KEY': 'sec1'
}
/** The headers of a key in OpenSSL's traditional encryption, without white space. The cipher determines the length of
 *  the initialization vector, and so the place where the key begins. */
const ENCRYPTION_HEADERS = /^Proc-Type:4,ENCRYPTEDDEK-Info:(DES[\w-]+,[\dA-F]{16}|[\w-]+,[\dA-F]{32})/i

export function readPem(bytes: Buffer): StoreContent {
  const blocks = blocksOf(bytes)
  if (blocks.length === 0) throw unusable('it is not in one of the formats PEM, PKCS12 and JKS')
  const certificates = blocks
    .filter(({ label }) => CERTIFICATE_LABELS.includes(label))
    .map(block => certificateFrom(decoded(block)))
  const keys = blocks.filter(({ label }) => label.endsWith('PRIVATE KEY'))
  return { keys: keys.map(block => password => keyOf(block, password)), certificates, trusted: certificates }
}

export function hasPemBlock(bytes: Buffer): boolean {
  return textOf(bytes).includes('-----BEGIN ')
}

/** Drops zero bytes, which turns ASCII text in UTF-16 into plain ASCII. PowerShell writes files in UTF-16. */
function textOf(bytes: Buffer): string {
  return bytes.toString('latin1').replaceAll('\0', '')
}

function blocksOf(bytes: Buffer): Block[] {
  const text = textOf(bytes)
  const markers = [...text.matchAll(MARKER)]
  const blocks: Block[] = []
  for (let index = 0; index < markers.length; index += 2) {
    const begin = markers[index]!
    const end = markers[index + 1]
    const label = begin[2]!
    if (begin[1] !== 'BEGIN') throw unusable(`the line -----BEGIN ${label}----- is missing`)
    if (end?.[1] !== 'END' || end[2] !== label) throw unusable(`the line -----END ${label}----- is missing`)
    // Also remove the literal escapes `\n` and `\r`, with which line breaks are often written in environment variables.
    const body = text.slice(begin.index + begin[0].length, end.index).replace(/\s|\\[rn\s]/g, '')
    blocks.push({ label, body })
  }
  return blocks
}

function decoded({ label, body }: Block): Buffer {
  if (!/^[A-Za-z\d+/]+={0,2}$/.test(body)) throw unusable(`the text after -----BEGIN ${label}----- is not Base64`)
  return Buffer.from(body, 'base64')
}

async function keyOf(block: Block, password: string | null): Promise<KeyObject> {
  const { label, body } = block
  if (label === 'ENCRYPTED PRIVATE KEY') return await decryptKey(new Asn1(decoded(block)), password)
  const type = KEY_TYPES[label]
  if (type === undefined) throw unusable(`the format ${label} is not supported; convert the key to PKCS8`)
  const headers = ENCRYPTION_HEADERS.exec(body)
  if (headers === null) return keyFrom(decoded(block), type)
  const lines = [
    `-----BEGIN ${label}-----`,
    'Proc-Type: 4,ENCRYPTED',
    `DEK-Info: ${headers[1]}`,
    '',
    ...(body.slice(headers[0].length).match(/.{1,64}/g) ?? []),
    `-----END ${label}-----`
  ]
  try {
    return createPrivateKey({ key: lines.join('\n'), passphrase: password ?? '' })
  } catch {
    throw wrongKeyPassword(password)
  }
}
