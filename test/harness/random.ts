// Random numbers for tests. The same seed gives the same numbers, so that a failure can be repeated.
import type { Random } from '../../broker/runtime/clock.ts'

export interface SeededRandom extends Random {
  /** A number with 0 <= n < 1. */
  fraction(): number
}

/** The algorithm is mulberry32. The functions of the result need no `this`. */
export function seededRandom(seed = 1): SeededRandom {
  let state = Math.imul(seed, 0x9e3779b1) >>> 0
  const fraction = (): number => {
    state = (state + 0x6d2b79f5) >>> 0
    let mixed = Math.imul(state ^ (state >>> 15), state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
  const below = (limit: number): number => Math.floor(fraction() * limit)
  const uuid = (): string => {
    const text = Buffer.from(Array.from({ length: 16 }, () => below(256))).toString('base64url')
    return text.startsWith('-') ? uuid() : text
  }
  return { fraction, below, uuid }
}
