// The numbers and lengths of Avro's binary encoding.
import { isUtf8 } from 'node:buffer'
import { Misfit } from './misfit.ts'

export function refuse(problem: string): never {
  throw new Misfit(() => problem)
}

/** Throws a Misfit for bytes that are missing or invalid. */
export class BinaryReader {
  readonly bytes: Buffer
  at = 0

  constructor(bytes: Buffer) {
    this.bytes = bytes
  }

  get left(): number {
    return this.bytes.length - this.at
  }

  /** Returns where the skipped bytes start. */
  skip(length: number): number {
    if (length > this.left) refuse(`needs ${length} bytes, but the payload has only ${this.left} more`)
    this.at += length
    return this.at - length
  }

  byte(): number {
    return this.bytes[this.at++] ?? refuse('the payload ends too early')
  }

  /** A bigint only if a number might not be exact. */
  long(): number | bigint {
    let value = 0
    for (let factor = 1; factor < 2 ** 49; factor *= 128) {
      const byte = this.byte()
      value += (byte & 127) * factor
      if (byte < 128) return value % 2 === 0 ? value / 2 : -(value + 1) / 2
    }
    let large = BigInt(value)
    for (let shift = 49n; ; shift += 7n) {
      const byte = this.byte()
      if (shift === 63n && byte > 1) refuse('a number has more than 64 bits')
      large |= BigInt(byte & 127) << shift
      if (byte < 128) return (large >> 1n) ^ -(large & 1n)
    }
  }

  int(): number {
    const value = this.long()
    return value >= -(2 ** 31) && value < 2 ** 31 ? Number(value) : refuse(`${value} is too large for an int`)
  }

  length(): number {
    const length = this.long()
    return length < 0 ? refuse(`has the negative length ${length}`) : Number(length)
  }

  /** Returns where its text starts. */
  skipString(): number {
    const start = this.skip(this.length())
    let ascii = start
    while (ascii < this.at && (this.bytes[ascii] as number) < 128) ascii++
    if (ascii < this.at && !isUtf8(this.bytes.subarray(ascii, this.at))) refuse('a string is not valid UTF-8')
    return start
  }
}

export class BinaryWriter {
  #bytes = Buffer.allocUnsafe(256)
  /** Setting it back drops what was written since. */
  length = 0

  long(value: number | bigint): void {
    this.#reserve(10)
    if (typeof value === 'number') {
      let rest = value < 0 ? -2 * value - 1 : 2 * value
      for (; rest > 127; rest = Math.floor(rest / 128)) this.#bytes[this.length++] = (rest % 128) | 128
      this.#bytes[this.length++] = rest
    } else {
      let rest = (value << 1n) ^ (value >> 63n)
      for (; rest > 127n; rest >>= 7n) this.#bytes[this.length++] = Number(rest & 127n) | 128
      this.#bytes[this.length++] = Number(rest)
    }
  }

  byte(value: number): void {
    this.#reserve(1)
    this.#bytes[this.length++] = value
  }

  float(value: number): void {
    this.#reserve(4)
    this.length = this.#bytes.writeFloatLE(value, this.length)
  }

  double(value: number): void {
    this.#reserve(8)
    this.length = this.#bytes.writeDoubleLE(value, this.length)
  }

  raw(bytes: Buffer): void {
    this.#reserve(bytes.length)
    this.length += bytes.copy(this.#bytes, this.length)
  }

  string(text: string): void {
    const length = Buffer.byteLength(text)
    this.long(length)
    this.#reserve(length)
    this.length += this.#bytes.write(text, this.length)
  }

  written(): Buffer {
    return this.#bytes.subarray(0, this.length)
  }

  #reserve(length: number): void {
    if (this.length + length > this.#bytes.length)
      this.#bytes = Buffer.concat([this.written()], 2 * this.length + length)
  }
}
