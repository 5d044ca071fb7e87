// Random numbers from a seed. Every part of the simulation has its own generator, made from the seed and a name. So if
// one part needs more or fewer numbers, the other parts still get the same numbers.
import type { Random } from '../../../broker/runtime/clock.ts'

/** The algorithm sfc32, which is fast and has 128 bits of state. */
export class Dice implements Random {
  readonly #name: string
  #a: number
  #b: number
  #c: number
  #count = 1

  constructor(name: string) {
    this.#name = name
    this.#a = hashOf(name, 0x9e3779b9)
    this.#b = hashOf(name, 0x243f6a88)
    this.#c = hashOf(name, 0xb7e15162)
    for (let round = 0; round < 12; round++) this.next()
  }

  /** Returns the generator with this name. Its numbers do not depend on how the other generators are used. */
  of(name: string): Dice {
    return new Dice(`${this.#name}/${name}`)
  }

  /** Returns 32 random bits. */
  next(): number {
    const sum = (((this.#a + this.#b) | 0) + this.#count) | 0
    this.#count = (this.#count + 1) | 0
    this.#a = this.#b ^ (this.#b >>> 9)
    this.#b = (this.#c + (this.#c << 3)) | 0
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + sum) | 0
    return sum >>> 0
  }

  /** Returns a random integer from 0 to `limit` - 1. */
  below(limit: number): number {
    return Math.floor((this.next() / 4294967296) * limit)
  }

  /** Returns a random integer between the two bounds. Both bounds are possible results. */
  between(least: number, most: number): number {
    return least + this.below(most - least + 1)
  }

  isOneIn(count: number): boolean {
    return this.below(count) === 0
  }

  pick<T>(list: readonly T[]): T {
    return list[this.below(list.length)]!
  }

  uuid(): string {
    const bytes = Buffer.allocUnsafe(16)
    for (;;) {
      for (let at = 0; at < 16; at += 4) bytes.writeUInt32LE(this.next(), at)
      const text = bytes.toString('base64url')
      if (!text.startsWith('-')) return text
    }
  }
}

export function hashOf(text: string, start: number): number {
  let hash = start
  for (let i = 0; i < text.length; i++) {
    hash = Math.imul(hash ^ text.charCodeAt(i), 0x85ebca6b)
    hash ^= hash >>> 13
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) | 0
}
