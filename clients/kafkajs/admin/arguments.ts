// The arguments of the admin client's methods.
import { longOf } from '../hooks/internals.ts'
import { kafkajs } from '../hooks/stock.ts'
import type { ExtendedAdmin } from '../types.ts'

export type OptionsOf<Name extends Exclude<keyof ExtendedAdmin, 'events'>> = NonNullable<
  Parameters<ExtendedAdmin[Name]>[0]
>

/** The default of the option `timeout`: how long the broker waits for a change to complete. */
export const TIMEOUT_MS = 5000

export function invalid(name: string, value: unknown, expected: string): Error {
  const text = typeof value === 'object' ? JSON.stringify(value) : String(value)
  return new kafkajs.KafkaJSNonRetriableError(`Invalid ${name} ${text}: expected ${expected}`)
}

/** Like kafkajs, accepts strings, numbers, bigints and Long objects. */
export function int64Of(name: string, value: string | number): bigint {
  try {
    const integer = BigInt(String(longOf(value)))
    if (BigInt.asIntN(64, integer) === integer) return integer
  } catch {
    // Reported below.
  }
  throw invalid(name, value, 'a 64-bit integer')
}
