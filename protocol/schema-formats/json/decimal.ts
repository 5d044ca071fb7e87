// Exact numbers. A double cannot tell 2^63 from 2^63 - 1, and does not take 0.07 for a multiple of 0.01.
import { SchemaError } from '../base/format.ts'

/** The value is sign * digits * 10^exponent. `digits` has no zero at either end, and is empty for 0. */
export interface Decimal {
  readonly sign: number
  readonly digits: string
  readonly exponent: number
  /** As written. */
  readonly text: string
}

/** Division takes more than linear time. */
const DIVISION_DIGITS_MAX = 1000
const EXPONENT_MAX = 1e15

/** `text` is a number of JSON. */
export function decimalOf(text: string): Decimal {
  const [mantissa = '', power = '0'] = text.split(/[eE]/)
  const [whole = '', fraction = ''] = mantissa.replace('-', '').split('.')
  const all = whole + fraction
  let start = 0
  let end = all.length
  while (all[start] === '0') start++
  while (end > start && all[end - 1] === '0') end--
  if (start === end) return { sign: 0, digits: '', exponent: 0, text }
  const exponent = Math.max(-EXPONENT_MAX, Math.min(EXPONENT_MAX, Number(power))) + whole.length - end
  return { sign: text[0] === '-' ? -1 : 1, digits: all.slice(start, end), exponent, text }
}

/** The same for equal numbers. */
export function decimalKey({ sign, digits, exponent }: Decimal): string {
  return `${sign < 0 ? '-' : ''}${digits}e${exponent}`
}

export const isInteger = (value: Decimal): boolean => value.exponent >= 0

/** -1, 0 or 1. */
export function compareDecimals(a: Decimal, b: Decimal): number {
  if (a.sign !== b.sign) return Math.sign(a.sign - b.sign)
  const longer = Math.sign(a.digits.length + a.exponent - b.digits.length - b.exponent)
  if (longer !== 0) return a.sign * longer
  if (a.digits === b.digits) return 0
  return a.digits > b.digits ? a.sign : -a.sign
}

export function isMultiple(value: Decimal, divisor: Decimal): boolean {
  if (value.sign === 0) return true
  if (divisor.sign === 0 || value.exponent < divisor.exponent) return false
  if (Math.max(value.digits.length, divisor.digits.length) > DIVISION_DIGITS_MAX)
    throw new SchemaError(`multipleOf is limited to numbers of ${DIVISION_DIGITS_MAX} digits`)
  // Zeros only add the factors 2 and 5, of which a divisor has fewer than four for each of its digits.
  const zeros = Math.min(value.exponent - divisor.exponent, 4 * divisor.digits.length)
  return BigInt(value.digits + '0'.repeat(zeros)) % BigInt(divisor.digits) === 0n
}
