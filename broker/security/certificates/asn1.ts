// Reads ASN.1 in DER, and in BER with indefinite lengths because some tools write BER into PKCS12 files. No npm package
// is used: the subject of a certificate is needed synchronously and with its original bytes, and packages are loaded
// lazily.
import { damaged } from './store-content.ts'

export const TAG = { integer: 0x02, octets: 0x04, oid: 0x06, sequence: 0x30, first: 0xa0 } as const

const CONSTRUCTED = 0x20
const INDEFINITE = 0x80
const MAX_DEPTH = 32

/** One value. The constructor and all members throw ERR_CONFIG if the bytes do not have the expected structure. */
export class Asn1 {
  readonly tag: number
  readonly content: Buffer
  /** The value with its tag and length. */
  readonly encoded: Buffer
  readonly #depth: number

  /** Reads the value at the start of `bytes`. */
  constructor(bytes: Buffer, depth = 0) {
    if (bytes.length < 2 || depth > MAX_DEPTH) throw damaged()
    this.tag = bytes.readUInt8(0)
    this.#depth = depth
    const first = bytes.readUInt8(1)
    if (first === INDEFINITE) {
      let end = 2
      while (bytes[end] !== 0 || bytes[end + 1] !== 0) end += new Asn1(bytes.subarray(end), depth + 1).encoded.length
      this.content = bytes.subarray(2, end)
      this.encoded = bytes.subarray(0, end + 2)
      return
    }
    const lengthBytes = Math.max(0, first - INDEFINITE)
    const start = 2 + lengthBytes
    if (lengthBytes > 4 || start > bytes.length) throw damaged()
    const end = start + (lengthBytes === 0 ? first : bytes.readUIntBE(2, lengthBytes))
    if (end > bytes.length) throw damaged()
    this.content = bytes.subarray(start, end)
    this.encoded = bytes.subarray(0, end)
  }

  get children(): Asn1[] {
    if ((this.tag & CONSTRUCTED) === 0) throw damaged()
    const children: Asn1[] = []
    for (let at = 0; at < this.content.length;) {
      const child = new Asn1(this.content.subarray(at), this.#depth + 1)
      children.push(child)
      at += child.encoded.length
    }
    return children
  }

  child(index: number): Asn1 {
    const child = this.children[index]
    if (child === undefined) throw damaged()
    return child
  }

  /** The bytes of an octet string, which BER may split into pieces. */
  get octets(): Buffer {
    return (this.tag & CONSTRUCTED) === 0 ? this.content : Buffer.concat(this.children.map(each => each.octets))
  }

  get integer(): number {
    if (this.tag !== TAG.integer || this.content.length < 1 || this.content.length > 6) throw damaged()
    return this.content.readIntBE(0, this.content.length)
  }

  /** An object identifier with dots, such as 2.5.4.3. */
  get oid(): string {
    if (this.tag !== TAG.oid) throw damaged()
    const numbers: bigint[] = []
    let number = 0n
    for (const byte of this.content) {
      number = (number << 7n) | BigInt(byte & 0x7f)
      if (byte >= 0x80) continue
      numbers.push(number)
      number = 0n
    }
    const [firstTwo, ...rest] = numbers
    if (firstTwo === undefined) throw damaged()
    const first = firstTwo < 80n ? firstTwo / 40n : 2n
    return [first, firstTwo - first * 40n, ...rest].join('.')
  }
}
