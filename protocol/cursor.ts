// Reads primitives from received bytes. Every length is checked against the remaining bytes before use, and invalid
// data always causes a MoldauError with code ERR_MALFORMED.

import { MoldauError } from './failure.ts'
import { INT64_MAX, TAGGED_FIELDS_MAX } from './limits.ts'
import { type Uuid, ZERO_UUID } from './types.ts'

const LARGEST = Number.MAX_SAFE_INTEGER
const TWO_32 = 2 ** 32
/** Not Infinity, because V8 stores a small integer without an allocation. */
const ANY_ELEMENTS = 2 ** 30 - 1
/** Number of cached strings. The same names of topics, groups, members and clients are received again and again, so
 *  strings of up to KNOWN_BYTES_MAX bytes are cached. */
const KNOWN_TEXTS = 1024
const KNOWN_BYTES_MAX = 64
const known: string[] = new Array(KNOWN_TEXTS).fill('')
/** Number of cached uuids. A cached string also has its hash already, for the look-ups of topics by id. */
const KNOWN_UUIDS = 256
const knownUuids: Uuid[] = new Array(KNOWN_UUIDS).fill(ZERO_UUID)
/** The bytes of each cached uuid, as four numbers. */
const knownUuidWords = new Int32Array(4 * KNOWN_UUIDS)

export function malformed(what: string, position: number): MoldauError {
  return new MoldauError('ERR_MALFORMED', `${what} at byte ${position}`)
}

/** Decodes n bytes of text. The caller has checked that n bytes remain. Recently decoded texts are returned from a
 *  cache without creating a string. */
export function textAt(bytes: Buffer, position: number, n: number): string {
  if (n === 0) return ''
  const end = position + n
  if (n > KNOWN_BYTES_MAX) return bytes.toString('utf8', position, end)
  let hash = n
  let bits = 0
  for (let i = position; i < end; i++) {
    const byte = bytes[i]!
    bits |= byte
    hash = Math.imul(hash ^ byte, 0x01000193)
  }
  if (bits > 127) return bytes.toString('utf8', position, end)
  const slot = (hash ^ (hash >>> 15)) & (KNOWN_TEXTS - 1)
  const candidate = known[slot]!
  if (isTextAt(candidate, bytes, position, n)) return candidate
  const text = bytes.toString('latin1', position, end)
  known[slot] = text
  return text
}

function isTextAt(text: string, bytes: Buffer, position: number, n: number): boolean {
  if (text.length !== n) return false
  for (let i = 0; i < n; i++) if (text.charCodeAt(i) !== bytes[position + i]) return false
  return true
}

/** Decodes a uuid. The caller has checked that 16 bytes remain. */
export function uuidAt(bytes: Buffer, position: number): Uuid {
  const first = wordAt(bytes, position)
  const second = wordAt(bytes, position + 4)
  const third = wordAt(bytes, position + 8)
  const fourth = wordAt(bytes, position + 12)
  const slot = (first ^ fourth) & (KNOWN_UUIDS - 1)
  const words = knownUuidWords
  const at = 4 * slot
  if (words[at] === first && words[at + 1] === second && words[at + 2] === third && words[at + 3] === fourth) {
    return knownUuids[slot]!
  }
  const uuid = bytes.toString('base64url', position, position + 16)
  words[at] = first
  words[at + 1] = second
  words[at + 2] = third
  words[at + 3] = fourth
  knownUuids[slot] = uuid
  return uuid
}

function wordAt(bytes: Buffer, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!
}

export class Cursor {
  readonly bytes: Buffer
  readonly end: number
  position: number
  /** How many more elements may be decoded. Each element of an array, each tagged field and each 256 bytes of a text
   *  count as one, and so do 16 elements of one byte. A few bytes can stand for a large object, so the size of a message does not limit its memory. */
  elementsLeft: number

  constructor(bytes: Buffer, position = 0, elementsMax = ANY_ELEMENTS) {
    this.elementsLeft = elementsMax
    this.bytes = bytes
    this.end = bytes.length
    this.position = position
  }

  get remaining(): number {
    return this.end - this.position
  }

  /** Skips n bytes and returns the position where they begin. */
  skip(n: number): number {
    const at = this.position
    if (n < 0 || n > this.end - at) throw malformed(`${n} bytes are expected, ${this.end - at} are left`, at)
    this.position = at + n
    return at
  }

  /** Called before `elements` are decoded. Throws ERR_LIMIT if there are too many. */
  count(elements: number): void {
    this.elementsLeft -= elements
    if (this.elementsLeft < 0) throw new MoldauError('ERR_LIMIT', 'too many elements')
  }

  bool(): boolean {
    return this.i8() !== 0
  }

  i8(): number {
    return this.bytes.readInt8(this.skip(1))
  }

  u8(): number {
    return this.bytes.readUInt8(this.skip(1))
  }

  i16(): number {
    return this.bytes.readInt16BE(this.skip(2))
  }

  u16(): number {
    return this.bytes.readUInt16BE(this.skip(2))
  }

  i32(): number {
    return this.bytes.readInt32BE(this.skip(4))
  }

  u32(): number {
    return this.bytes.readUInt32BE(this.skip(4))
  }

  i64(): number {
    const at = this.skip(8)
    const value = this.bytes.readInt32BE(at) * TWO_32 + this.bytes.readUInt32BE(at + 4)
    if (value > LARGEST || value < -LARGEST) throw malformed('an int64 beyond 2^53-1', at)
    return value
  }

  i64max(): number {
    const at = this.position
    if (this.remaining >= 8 && this.bytes.readInt32BE(at) === 0x7fffffff && this.bytes.readInt32BE(at + 4) === -1) {
      this.position = at + 8
      return INT64_MAX
    }
    return this.i64()
  }

  hash64(): bigint {
    return this.bytes.readBigInt64BE(this.skip(8))
  }

  f64(): number {
    return this.bytes.readDoubleBE(this.skip(8))
  }

  uuid(): Uuid {
    return uuidAt(this.bytes, this.skip(16))
  }

  /** An unsigned 32-bit varint: 7 bits per byte, the lowest bits first. As in Kafka's ByteUtils, a number may occupy
   *  more bytes than it needs, and bits beyond 31 in the fifth byte are ignored. A sixth byte is an error. */
  uvarint(): number {
    const start = this.position
    let value = 0
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.u8()
      value |= (byte & 0x7f) << shift
      if (byte < 128) return value >>> 0
    }
    throw malformed('a varint of more than 5 bytes', start)
  }

  /** Zigzag-encoded, 32 bits. */
  varint(): number {
    const value = this.uvarint()
    return (value >>> 1) ^ -(value & 1)
  }

  /** Zigzag-encoded, 64 bits, at most 10 bytes. Values beyond 2^53-1 are malformed. */
  varlong(): number {
    const start = this.position
    let byte = this.u8()
    const isNegative = (byte & 1) === 1
    let magnitude = (byte & 0x7f) >>> 1
    let scale = 64
    for (let count = 1; byte > 127; count++) {
      if (count === 10) throw malformed('a varlong of more than 10 bytes', start)
      byte = this.u8()
      magnitude += (count === 9 ? byte & 1 : byte & 0x7f) * scale
      scale *= 128
    }
    const value = isNegative ? -magnitude - 1 : magnitude
    if (value > LARGEST || value < -LARGEST) throw malformed('a varlong beyond 2^53-1', start)
    return value
  }

  /** Returns a view of the next n bytes. */
  take(n: number): Buffer {
    const at = this.skip(n)
    return this.bytes.subarray(at, at + n)
  }

  text(n: number): string {
    return textAt(this.bytes, this.skip(n), n)
  }

  /** Reads the number of tagged fields at the end of a flexible struct (KIP-482). */
  tagCount(): number {
    const count = this.uvarint()
    if (count > TAGGED_FIELDS_MAX || count > this.remaining) throw malformed(`${count} tagged fields`, this.position)
    return count
  }

  /** Skips the tagged fields of a struct without known tags. */
  skipTags(): void {
    for (let count = this.tagCount(); count > 0; count--) {
      this.uvarint()
      this.skip(this.uvarint())
    }
  }
}
