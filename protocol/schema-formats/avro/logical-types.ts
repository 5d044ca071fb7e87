// Avro's logical types as people read and write them. A logical type that is unknown, or that does not fit its
// underlying type, is ignored, as the specification says.

import { isObject, type Json, JsonNumber } from '../base/json-tree.ts'
import { guidText } from '../base/wire.ts'
import { remembered, type Type } from './model.ts'

/** A decimal with a greater precision is shown as bytes. */
export const DECIMAL_DIGITS_MAX = 1000

interface Logical<T> {
  /** For messages. */
  readonly expected: string
  /** JSON, or undefined if the value is outside of what this type can show. */
  show(value: T): string | undefined
  /** Undefined if the value does not fit. */
  read(json: Json): T | undefined
}

export const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i

export const logicalNameOf = (type: Type): Json | undefined =>
  type.kind === 'union' ? undefined : type.properties.get('logicalType')

/** The logical type of an int or a long. */
export function logicalNumberOf(type: Type): Logical<bigint> | undefined {
  const name = logicalNameOf(type)
  return typeof name === 'string' ? NUMBERS.get(`${type.kind} ${name}`) : undefined
}

/** The logical type of bytes or a fixed. */
export const logicalBytesOf: (type: Type) => Logical<Buffer> | undefined = remembered(type => {
  if (type.kind !== 'bytes' && type.kind !== 'fixed') return undefined
  const name = logicalNameOf(type)
  const size = type.kind === 'fixed' ? type.size : undefined
  if (name === 'uuid' && size === 16) return BINARY_UUID
  if (name === 'duration' && size === 12) return DURATION
  if (name !== 'decimal') return undefined
  const precision = wholeNumber(type.properties.get('precision'))
  const scale = type.properties.has('scale') ? wholeNumber(type.properties.get('scale')) : 0
  const digitsMax = size === undefined ? Number.POSITIVE_INFINITY : Math.log10(2) * (8 * size - 1)
  const isValid = precision > 0 && precision <= Math.min(digitsMax, DECIMAL_DIGITS_MAX) && scale <= precision
  return isValid && (size ?? 0) <= DECIMAL_DIGITS_MAX ? decimal(precision, scale, size) : undefined
})

/** The properties that make up the logical type of a type, if that is valid. */
export function logicalKeysOf(type: Type): readonly string[] {
  const name = logicalNameOf(type)
  if (name === undefined || type.kind === 'union') return []
  if (!(logicalNumberOf(type) || logicalBytesOf(type) || (type.kind === 'string' && name === 'uuid'))) return []
  if (name !== 'decimal') return ['logicalType']
  return ['logicalType', 'precision', ...(wholeNumber(type.properties.get('scale')) > 0 ? ['scale'] : [])]
}

/** NaN for anything else. */
const wholeNumber = (json: Json | undefined): number =>
  json instanceof JsonNumber && /^\d+$/.test(json.text) ? Number(json.text) : Number.NaN

/** The number times 10 to the power of `scale`, if that is whole and has at most `digitsMax` digits. */
export function unscaled(text: string, scale: number, digitsMax: number): bigint | undefined {
  const parts = text.length > 2 * DECIMAL_DIGITS_MAX ? null : /^(-?)(\d+)(?:\.(\d+))?(?:e([+-]?\d+))?$/i.exec(text)
  if (!parts) return undefined
  const [, sign, whole, fraction = '', exponent = '0'] = parts
  const digits = `${whole}${fraction}`.replace(/^0+/, '')
  if (digits === '') return 0n
  const length = digits.length + scale - fraction.length + Number(exponent)
  if (length < 1 || length > digitsMax || /[1-9]/.test(digits.slice(length))) return undefined
  return BigInt(`${sign}${digits.slice(0, length).padEnd(length, '0')}`)
}

function decimal(precision: number, scale: number, size: number | undefined): Logical<Buffer> {
  return {
    expected: `a decimal with at most ${precision - scale} digits before the point and ${scale} after it`,
    show(bytes) {
      if (bytes.length > DECIMAL_DIGITS_MAX) return undefined
      const value = BigInt.asIntN(8 * bytes.length, BigInt(`0x0${bytes.toString('hex')}`))
      const digits = String(value < 0n ? -value : value).padStart(scale + 1, '0')
      return `${value < 0n ? '-' : ''}${scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`}`
    },
    read(json) {
      const text = json instanceof JsonNumber ? json.text : json
      const value = typeof text === 'string' ? unscaled(text, scale, precision) : undefined
      if (value === undefined) return undefined
      const length = size ?? ((value < 0n ? ~value : value).toString(2).length >> 3) + 1
      const hex = BigInt.asUintN(8 * length, value).toString(16)
      return Buffer.from(hex.padStart(2 * length, '0'), 'hex')
    }
  }
}

const BINARY_UUID: Logical<Buffer> = {
  expected: 'a UUID',
  show: bytes => `"${guidText(bytes)}"`,
  read: json => (typeof json === 'string' && UUID.test(json) ? Buffer.from(json.replaceAll('-', ''), 'hex') : undefined)
}

const DURATION_PARTS = ['months', 'days', 'milliseconds']

const DURATION: Logical<Buffer> = {
  expected: 'a duration such as {"months":0,"days":1,"milliseconds":500}',
  show: bytes => `{${DURATION_PARTS.map((part, index) => `"${part}":${bytes.readUInt32LE(4 * index)}`).join(',')}}`,
  read(json) {
    if (!isObject(json)) return undefined
    const bytes = Buffer.alloc(12)
    for (const [part, each] of json) {
      const count = wholeNumber(each)
      if (!DURATION_PARTS.includes(part) || !(count < 2 ** 32)) return undefined
      bytes.writeUInt32LE(count, 4 * DURATION_PARTS.indexOf(part))
    }
    return bytes
  }
}

const SECONDS_A_DAY = 86_400
const FIRST_SECOND = Date.parse('0000-01-01T00:00:00Z') / 1000
const LAST_SECOND = Date.parse('9999-12-31T23:59:59Z') / 1000

/** `2026-01-31T12:00:00`, in the years that have four digits. */
function secondText(second: number): string | undefined {
  if (!(second >= FIRST_SECOND && second <= LAST_SECOND)) return undefined
  // Several times as fast as toISOString.
  const date = new Date(second * 1000)
  const day = `${String(date.getUTCFullYear()).padStart(4, '0')}-${two(date.getUTCMonth() + 1)}-${two(date.getUTCDate())}`
  return `${day}T${two(date.getUTCHours())}:${two(date.getUTCMinutes())}:${two(date.getUTCSeconds())}`
}

const two = (number: number): string => (number < 10 ? `0${number}` : `${number}`)

/** Undefined for the 30th of February too, which Date.parse accepts. */
function secondOf(text: string): number | undefined {
  const second = Date.parse(`${text}Z`) / 1000
  return secondText(second) === text ? second : undefined
}

/** `digits` is the number of digits after the seconds. */
function instantText(value: bigint, digits: number): string | undefined {
  const unit = BigInt(10 ** digits)
  const fraction = ((value % unit) + unit) % unit
  const text = secondText(Number((value - fraction) / unit))
  return text && `${text}.${String(fraction).padStart(digits, '0')}`
}

const INSTANT = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d)?(\.\d{1,9})?(Z|([+-])([01]\d|2[0-3])(?::?([0-5]\d))?)?$/

function instantOf(text: string, digits: number, hasZone: boolean): bigint | undefined {
  const [, day, minute, seconds, fraction, zone, sign, zoneHours = 0, zoneMinutes = 0] = INSTANT.exec(text) ?? []
  if (day === undefined || (zone !== undefined) !== hasZone || (fraction && !seconds)) return undefined
  const second = secondOf(`${day}T${minute}${seconds ?? ':00'}`)
  const rest = unscaled(`0${fraction ?? ''}`, digits, digits)
  if (second === undefined || rest === undefined) return undefined
  const offset = (sign === '-' ? -60 : 60) * (60 * Number(zoneHours) + Number(zoneMinutes))
  return BigInt(second - offset) * 10n ** BigInt(digits) + rest
}

const inQuotes = (text: string | undefined, ending = ''): string | undefined => text && `"${text}${ending}"`

const DATE: Logical<bigint> = {
  expected: 'a date such as "2026-01-31"',
  show: days => inQuotes(secondText(Number(days) * SECONDS_A_DAY)?.slice(0, 10)),
  read(json) {
    const second = typeof json === 'string' && json.length === 10 ? secondOf(`${json}T00:00:00`) : undefined
    return second === undefined ? undefined : BigInt(second / SECONDS_A_DAY)
  }
}

const time = (digits: number): Logical<bigint> => ({
  expected: `a time such as "12:30:00.${'0'.repeat(digits)}"`,
  show: value =>
    value >= 0n && value < SECONDS_A_DAY * 10 ** digits ? inQuotes(instantText(value, digits)?.slice(11)) : undefined,
  read: json => (typeof json === 'string' ? instantOf(`1970-01-01T${json}`, digits, false) : undefined)
})

const timestamp = (digits: number, zone: 'Z' | ''): Logical<bigint> => ({
  expected: `a timestamp such as "2026-01-31T12:30:00.${'0'.repeat(digits)}${zone}"`,
  show: value => inQuotes(instantText(value, digits), zone),
  read: json => (typeof json === 'string' ? instantOf(json, digits, zone !== '') : undefined)
})

const NUMBERS: ReadonlyMap<string, Logical<bigint>> = new Map([
  ['int date', DATE],
  ['int time-millis', time(3)],
  ['long time-micros', time(6)],
  ['long timestamp-millis', timestamp(3, 'Z')],
  ['long timestamp-micros', timestamp(6, 'Z')],
  ['long timestamp-nanos', timestamp(9, 'Z')],
  ['long local-timestamp-millis', timestamp(3, '')],
  ['long local-timestamp-micros', timestamp(6, '')],
  ['long local-timestamp-nanos', timestamp(9, '')]
])
