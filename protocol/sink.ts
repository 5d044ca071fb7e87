// The output of encoders. A Sink writes one message after another into a block of memory (slab). Finished messages are
// never overwritten, so callers can keep slices of the slab. If a message does not fit, the encoder throws FULL, and
// the caller encodes the message again with a larger slab.

import assert from 'node:assert/strict'
import { MoldauError } from './failure.ts'
import { INT64_MAX } from './limits.ts'

const SLAB_BYTES = 64 * 1024
/** Above this size, a slab grows in larger steps, because each step encodes the message again. */
const LARGE_BYTES = 1024 * 1024
const TWO_32 = 2 ** 32
/** A message of up to this size becomes one buffer, because copying its parts costs less than writing or joining
 *  several buffers. */
const COPIED_BYTES_MAX = 16 * 1024
/** When a slab has less free space than this, a new slab replaces it. */
const ROOM_BYTES = 512

/** Thrown by encoders that need more space. Every throw uses this same object. Callers catch the error, call `enlarge`
 *  and start again. */
export const FULL: Error = new Error('the slab is full')

/** Lengths move the position, which all messages of the process share. So every value with a length is checked. */
function refuseType(expected: string, value: unknown): never {
  throw new TypeError(`a field of a message must be ${expected}, but has the type ${typeof value}`)
}

export function countOf(items: unknown): number {
  return Array.isArray(items) ? items.length : refuseType('an array', items)
}

/** `instanceof` would refuse the buffers of another realm, such as a test in Jest. */
export function sizeOf(bytes: unknown): number {
  const isBytes = ArrayBuffer.isView(bytes) && (bytes as Uint8Array).length === bytes.byteLength
  return isBytes ? bytes.byteLength : refuseType('a Buffer', bytes)
}

/** For a part of a `records` field. One that is too large to be copied may also be a range of a file. */
export function sizeOfPart(part: unknown): number {
  const length = (part as Buffer | undefined)?.length ?? 0
  return typeof part === 'object' && Number.isSafeInteger(length) && length > COPIED_BYTES_MAX ? length : sizeOf(part)
}

/** Writes a text with its length prefix and returns the position after it. */
export function putText(bytes: Buffer, position: number, limit: number, value: string, compact: boolean): number {
  if (typeof value !== 'string') refuseType('a string', value)
  const n = value.length
  const at = position + (compact ? 1 : 2)
  if (n > 63) return putLongText(bytes, position, limit, value, compact)
  if (at + n > limit) throw FULL
  for (let i = 0; i < n; i++) {
    const char = value.charCodeAt(i)
    if (char > 127) return putLongText(bytes, position, limit, value, compact)
    bytes[at + i] = char
  }
  if (compact) bytes[position] = n + 1
  else {
    bytes[position] = 0
    bytes[position + 1] = n
  }
  return at + n
}

function putLongText(bytes: Buffer, position: number, limit: number, value: string, compact: boolean): number {
  const n = Buffer.byteLength(value)
  // Kafka refuses to write or read a longer string, even with a compact length prefix (MessageDataGenerator).
  if (n > 0x7fff)
    throw new MoldauError('ERR_TOO_LARGE', `a text of ${n} bytes is too long for a message; the limit is 32767`)
  if (position + 5 + n > limit) throw FULL
  const at = compact ? putUvarint(bytes, position, limit, n + 1) : position + 2
  if (!compact) bytes.writeInt16BE(n, position)
  bytes.write(value, at, 'utf8')
  return at + n
}

export function putUvarint(bytes: Buffer, position: number, limit: number, value: number): number {
  if (position + 5 > limit) throw FULL
  let rest = value >>> 0
  while (rest > 127) {
    bytes[position++] = (rest & 0x7f) | 0x80
    rest >>>= 7
  }
  bytes[position++] = rest
  return position
}

/** The six bits that each character of base64 stands for. */
const SEXTETS = Uint8Array.from(
  { length: 128 },
  (_, char) => (Buffer.from(`${String.fromCharCode(char)}A`, 'base64url')[0] ?? 0) >> 2
)

/** Writes the 16 bytes of a base64url uuid. For so few bytes, this loop is faster than Buffer's native decoder. */
export function putUuid(bytes: Buffer, position: number, value: string): void {
  if (typeof value !== 'string') refuseType('a string', value)
  if (value.length !== 22) assert.fail(`not a uuid: ${value}`)
  for (let index = 0, bits = 0; index < 22; index++) {
    bits = (bits << 6) | SEXTETS[value.charCodeAt(index)]!
    // Four base64 characters make three bytes: the second, third and fourth character each complete one byte.
    if (index % 4 > 0) bytes[position++] = bits >> (6 - 2 * (index % 4))
  }
}

/** Writes bytes without a length prefix. */
export function putBytes(bytes: Buffer, position: number, limit: number, value: Uint8Array): number {
  if (position + value.length > limit) throw FULL
  bytes.set(value, position)
  return position + value.length
}

/** Writes the size of a tagged field at position `at`, once the field's content has been written starting at `at + 1`.
 *  If the size needs more than one byte, the content is moved. Returns the position after the field. */
export function closeTag(bytes: Buffer, at: number, position: number, limit: number): number {
  const size = position - at - 1
  if (size < 128) {
    bytes[at] = size
    return position
  }
  const width = size < 1 << 14 ? 2 : size < 1 << 21 ? 3 : size < 1 << 28 ? 4 : 5
  if (at + width + size + 5 > limit) throw FULL
  bytes.copyWithin(at + width, at + 1, position)
  putUvarint(bytes, at, limit, size)
  return at + width + size
}

export class Sink {
  bytes: Buffer
  view: DataView
  limit: number
  position = 0
  #message = 0
  #segment = 0
  /** The pieces of the message so far. Null if `pass` has added no buffer by reference. */
  #parts: Buffer[] | null = null
  /** True if the next message needs a new slab. */
  #isFull = false

  constructor() {
    this.bytes = Buffer.allocUnsafeSlow(SLAB_BYTES)
    this.view = new DataView(this.bytes.buffer)
    this.limit = SLAB_BYTES
  }

  /** Begins a message. If the previous message is unfinished, it is discarded. */
  begin(): void {
    this.position = this.#message
    this.#segment = this.#message
    this.#parts = null
  }

  /** Starts an empty slab. */
  renew(): void {
    this.#slab(SLAB_BYTES)
  }

  /** Called after FULL: allocates a slab with at least twice the space, or with `maxBytes`. Returns false if the message
   *  already had that much space. */
  enlarge(maxBytes = Number.POSITIVE_INFINITY): boolean {
    const had = this.limit - this.#message
    const mayGrow = had < maxBytes
    this.#slab(mayGrow ? Math.max(SLAB_BYTES, Math.min((had < LARGE_BYTES ? 2 : 4) * had, maxBytes)) : SLAB_BYTES)
    return mayGrow
  }

  /** Adds bytes to the message. A small value is copied; a large value becomes a separate piece of the message without
   *  a copy. */
  pass(value: Buffer | readonly Buffer[]): void {
    if (this.#takeIn(value)) return
    this.#parts ??= []
    if (this.position > this.#segment) this.#parts.push(this.bytes.subarray(this.#segment, this.position))
    if (Array.isArray(value)) for (const part of value as Buffer[]) this.#parts.push(part)
    else this.#parts.push(value as Buffer)
    this.#segment = this.position
  }

  #takeIn(value: Buffer | readonly Buffer[]): boolean {
    let size = 0
    if (Array.isArray(value)) for (const part of value as Buffer[]) size += part.length
    else size = (value as Buffer).length
    const at = this.position
    if (at - this.#message + size > COPIED_BYTES_MAX) return false
    if (at + size + ROOM_BYTES > this.limit) {
      this.#isFull = true
      return false
    }
    this.position = at + size
    if (Array.isArray(value)) {
      let to = at
      for (const part of value as Buffer[]) {
        this.bytes.set(part, to)
        to += part.length
      }
    } else this.bytes.set(value as Buffer, at)
    return true
  }

  /** Ends the message and returns its pieces. There is only one piece if `pass` copied all values. */
  finish(): Buffer[] {
    assert(this.position >= this.#segment && this.position <= this.limit, 'a message ends inside its slab')
    let parts = this.#parts
    if (parts === null) parts = [this.bytes.subarray(this.#segment, this.position)]
    else if (this.position > this.#segment) parts.push(this.bytes.subarray(this.#segment, this.position))
    this.#parts = null
    this.#message = this.position
    if (this.#isFull || this.limit - this.position < ROOM_BYTES) this.#slab(SLAB_BYTES)
    return parts
  }

  #slab(size: number): void {
    this.#isFull = false
    this.bytes = Buffer.allocUnsafeSlow(size)
    this.view = new DataView(this.bytes.buffer)
    this.limit = size
    this.#message = 0
  }

  #room(n: number): number {
    const at = this.position
    if (at + n > this.limit) throw FULL
    this.position = at + n
    return at
  }

  i8(value: number): void {
    this.view.setInt8(this.#room(1), value)
  }

  i16(value: number): void {
    this.view.setInt16(this.#room(2), value)
  }

  i32(value: number): void {
    this.view.setInt32(this.#room(4), value)
  }

  i64(value: number): void {
    const at = this.#room(8)
    this.view.setInt32(at, value === INT64_MAX ? 0x7fffffff : Math.floor(value / TWO_32))
    this.view.setUint32(at + 4, value === INT64_MAX ? 0xffffffff : value >>> 0)
  }

  hash64(value: bigint): void {
    this.view.setBigInt64(this.#room(8), value)
  }

  f64(value: number): void {
    this.view.setFloat64(this.#room(8), value)
  }

  uuid(value: string): void {
    putUuid(this.bytes, this.#room(16), value)
  }

  uvarint(value: number): void {
    this.position = putUvarint(this.bytes, this.position, this.limit, value)
  }

  /** Zigzag-encoded, 32 bits. */
  varint(value: number): void {
    this.uvarint((value << 1) ^ (value >> 31))
  }

  /** Zigzag-encoded, 64 bits. */
  varlong(value: number): void {
    // Zigzag encoding doubles the value, which would lose precision beyond 2^52. So the low six bits are encoded
    // separately.
    let magnitude = value < 0 ? -(value + 1) : value
    let byte = ((magnitude % 64) << 1) | (value < 0 ? 1 : 0)
    magnitude = Math.floor(magnitude / 64)
    for (; magnitude > 0; magnitude = Math.floor(magnitude / 128)) {
      this.i8(byte | 0x80)
      byte = magnitude % 128
    }
    this.i8(byte)
  }

  text(value: string, compact: boolean): void {
    this.position = putText(this.bytes, this.position, this.limit, value, compact)
  }

  /** Writes the content of a tagged field with its size before it. */
  tagged(write: () => void): void {
    const at = this.#room(1)
    write()
    this.position = closeTag(this.bytes, at, this.position, this.limit)
  }

  raw(value: Uint8Array): void {
    this.position = putBytes(this.bytes, this.position, this.limit, value)
  }
}
