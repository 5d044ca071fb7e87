// Strings and numbers in the notation of .proto files.
import { isUtf8 } from 'node:buffer'
import type { Scalar } from './model.ts'

const LETTERS = 'abfnrtv\\\'"?'
const MEANINGS = '\x07\b\f\n\r\t\v\\\'"?'
const ESCAPE = /\\(?:([0-7]{1,3})|[xX]([\da-fA-F]{1,2})|((?:u[\da-fA-F]{4}\\)?u[\da-fA-F]{4})|U([\da-fA-F]{8})|(.?))/gs

/** The bytes that the text between two quotes stands for. Null if it has a wrong escape. */
export function unescaped(text: string): Buffer | null {
  if (!text.includes('\\')) return Buffer.from(text)
  const asBytes = (characters: string): string => Buffer.from(characters).toString('latin1')
  let isValid = true
  const bytes = asBytes(text).replace(ESCAPE, (_, octal, hex, units, point, letter) => {
    if (octal ?? hex) return String.fromCharCode(Number.parseInt(octal ?? hex, octal ? 8 : 16) & 255)
    if (units) return asBytes(JSON.parse(`"\\${units}"`))
    if (point && Number.parseInt(point, 16) <= 0x10ffff)
      return asBytes(String.fromCodePoint(Number.parseInt(point, 16)))
    const meaning = letter ? MEANINGS[LETTERS.indexOf(letter)] : undefined
    isValid &&= meaning !== undefined
    return meaning ?? ''
  })
  return isValid ? Buffer.from(bytes, 'latin1') : null
}

const octal = (character: string): string => `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`
const escapeOf = (character: string): string =>
  MEANINGS.includes(character) ? `\\${LETTERS[MEANINGS.indexOf(character)]}` : octal(character)

export function inQuotes(bytes: Buffer): string {
  if (!isUtf8(bytes)) return `"${escapedBytes(bytes)}"`
  return `"${bytes.toString().replace(/[^ -~\x80-\uffff]|["'\\]/g, escapeOf)}"`
}

/** As in the `default_value` of a descriptor. */
export function escapedBytes(bytes: Buffer): string {
  return bytes
    .toString('latin1')
    .replace(/[^ -~]|["'\\]/g, each => ('\n\r\t"\'\\'.includes(each) ? escapeOf(each) : octal(each)))
}

/** Decimal, hexadecimal or octal. Longer numbers fit no type. */
export function integerOf(text: string): bigint | null {
  const [, sign, digits] = /^(-?)(0[xX][\da-fA-F]{1,32}|0[0-7]{0,32}|[1-9]\d{0,32})$/.exec(text) ?? []
  if (digits === undefined) return null
  const value = BigInt(digits.replace(/^0(?=\d)/, '0o'))
  return sign ? -value : value
}

export function floatOf(text: string): number | null {
  const sign = text.startsWith('-') ? -1 : 1
  const rest = sign < 0 ? text.slice(1) : text
  if (/^inf(inity)?$/i.test(rest)) return sign * Number.POSITIVE_INFINITY
  if (/^nan$/i.test(rest)) return Number.NaN
  const value = Number(integerOf(rest) ?? (/^[\d.]/.test(rest) ? rest.replace(/[fF]$/, '') : Number.NaN))
  return Number.isNaN(value) ? null : sign * value
}

export function fits(type: Scalar, value: bigint): boolean {
  const bits = type.endsWith('64') ? 64 : 32
  return value === (/^(u|fixed)/.test(type) ? BigInt.asUintN(bits, value) : BigInt.asIntN(bits, value))
}

/** As protoc prints it: like C's `%g`, with more digits if the usual ones give another number. */
export function floatText(value: number, type: 'float' | 'double'): string {
  if (Number.isNaN(value)) return 'nan'
  if (!Number.isFinite(value)) return value < 0 ? '-inf' : 'inf'
  if (Object.is(value, -0)) return '-0'
  const [few, many] = type === 'float' ? [6, 9] : [15, 17]
  const rounded = Number(value.toPrecision(few))
  const digits = (type === 'float' ? Math.fround(rounded) : rounded) === value ? few : many
  const [mantissa, power] = value.toExponential(digits - 1).split('e') as [string, string]
  const trimmed = (text: string): string => (text.includes('.') ? text.replace(/\.?0*$/, '') : text)
  if (Number(power) >= -4 && Number(power) < digits) return trimmed(value.toPrecision(digits))
  return `${trimmed(mantissa)}e${power[0]}${power.slice(1).padStart(2, '0')}`
}
