// The types that JSON shows in a form of their own: Google's well-known types, and Confluent's decimal as a number. A value
// that does not fit that form, such as a timestamp after the year 9999, is shown and accepted with its fields.
import { create, type DescMessage, fromJson, toJson } from '@bufbuild/protobuf'
import { DurationSchema, type Timestamp, TimestampSchema } from '@bufbuild/protobuf/wkt'
import { isArray, isObject, type Json, JsonNumber, type JsonObject } from '../base/json-tree.ts'
import type { Value } from './binary.ts'
import type { MessageType } from './link.ts'
import { remembered } from './members.ts'

/** Of a decimal, also after the point. */
export const DECIMAL_DIGITS_MAX = 1000

export interface WellKnown {
  /** For errors. */
  readonly expected: string
  /** The JSON text, from the items of the field with each number. Without it, the one field stands for the message. */
  show?(items: (number: number) => readonly Value[]): string | undefined
  /** The value as an object with the fields of the message. Undefined if it is not in this type's own form. */
  fields(json: Json): JsonObject | undefined
}

const object = (entries: Record<string, Json>): JsonObject => new Map(Object.entries(entries))
const numberOf = (value: number | bigint): JsonNumber => new JsonNumber(String(value))

/** The library throws for a value outside of the type's range. */
function attempt<T>(action: () => T): T | undefined {
  try {
    return action()
  } catch {
    return undefined
  }
}

/** The library, like Date.parse, takes the 30th of February for a day in March. */
const isWrongDay = (text: string): boolean =>
  /^\d{4}-/.test(text) && !attempt(() => new Date(text.slice(0, 10)).toISOString().startsWith(text.slice(0, 10)))

/** PostgreSQL writes `2026-01-31 12:00:00+00`. */
const asRfc3339 = (text: string): string =>
  text.replace(/^(\d{4}-\d\d-\d\d) /, '$1T').replace(/T[\d:.]+[+-]\d\d$/, '$&:00')

/** In seconds. */
const YEARS_1_TO_9999 = [-62_135_596_800, 253_402_300_799] as const
const WITHIN_10000_YEARS = [-315_576_000_000, 315_576_000_000] as const

function time(schema: DescMessage, expected: string, [first, last]: readonly [number, number]): WellKnown {
  return {
    expected,
    show(items) {
      const seconds = (items(1)[0] ?? 0n) as bigint
      const nanos = (items(2)[0] ?? 0) as number
      // The library's error would take much longer than these tests.
      if (seconds < first || seconds > last || Math.abs(nanos) > 999_999_999) return undefined
      if (schema === TimestampSchema ? nanos < 0 : Number(seconds) * nanos < 0) return undefined
      return attempt(() => JSON.stringify(toJson(schema, create(schema, { seconds, nanos }))))
    },
    fields(json) {
      if (typeof json !== 'string' || isWrongDay(json)) return undefined
      const parsed = attempt(() => fromJson(schema, asRfc3339(json)) as Timestamp)
      return parsed && object({ seconds: numberOf(parsed.seconds), nanos: numberOf(parsed.nanos) })
    }
  }
}

/** The digits without the point, and how many of them are after it. */
export function decimalOf(text: string): { unscaled: bigint; scale: number } | undefined {
  const parts = text.length > DECIMAL_DIGITS_MAX ? null : /^(-?\d+)(?:\.(\d+))?(?:e([+-]?\d+))?$/i.exec(text)
  if (parts === null) return undefined
  const [, whole, fraction = '', exponent = '0'] = parts
  const scale = fraction.length - Number(exponent)
  return Math.abs(scale) > DECIMAL_DIGITS_MAX ? undefined : { unscaled: BigInt(`${whole}${fraction}`), scale }
}

const DECIMAL: WellKnown = {
  expected: 'a decimal number',
  show(items) {
    const bytes = (items(1)[0] ?? Buffer.alloc(0)) as Buffer
    const scale = (items(3)[0] ?? 0) as number
    if (bytes.length > DECIMAL_DIGITS_MAX / 2.5 || Math.abs(scale) > DECIMAL_DIGITS_MAX / 2) return undefined
    const value = BigInt.asIntN(8 * bytes.length, BigInt(`0x0${bytes.toString('hex')}`))
    if (scale <= 0) return scale === 0 ? `${value}` : `${value}e${-scale}`
    const digits = String(value < 0n ? -value : value).padStart(scale + 1, '0')
    return `${value < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`
  },
  fields(json) {
    const text = json instanceof JsonNumber ? json.text : json
    const parsed = typeof text === 'string' ? decimalOf(text) : undefined
    if (parsed === undefined) return undefined
    const { unscaled, scale } = parsed
    const length = ((unscaled < 0n ? ~unscaled : unscaled).toString(2).length >> 3) + 1
    const hex = BigInt.asUintN(8 * length, unscaled).toString(16)
    const value = Buffer.from(hex.padStart(2 * length, '0'), 'hex').toString('base64')
    return object({ value, precision: numberOf(String(unscaled).replace('-', '').length), scale: numberOf(scale) })
  }
}

const FIELD_MASK: WellKnown = {
  expected: 'paths with commas between them',
  show: items => (items(1).every(each => /^[^,]+$/.test(`${each}`)) ? JSON.stringify(items(1).join()) : undefined),
  fields: json => (typeof json === 'string' ? object({ paths: json === '' ? [] : json.split(',') }) : undefined)
}

const VALUE: WellKnown = {
  expected: 'any JSON',
  fields(json) {
    if (json === null) return object({ null_value: 'NULL_VALUE' })
    if (json instanceof JsonNumber) return object({ number_value: json })
    if (typeof json !== 'object') return object({ [typeof json === 'string' ? 'string_value' : 'bool_value']: json })
    return object({ [isArray(json) ? 'list_value' : 'struct_value']: json })
  }
}

const WRAPPER: WellKnown = {
  expected: 'a plain value',
  fields: json => (isObject(json) ? undefined : object({ value: json }))
}
const WRAPPED = {
  Double: 'double',
  Float: 'float',
  Int64: 'int64',
  UInt64: 'uint64',
  Int32: 'int32',
  UInt32: 'uint32',
  Bool: 'bool',
  String: 'string',
  Bytes: 'bytes'
}

/** By name and fields, because a schema can give one of these names to a type of its own. */
const KNOWN = new Map<string, WellKnown>([
  [
    'google.protobuf.Timestamp 1:int64 2:int32',
    time(TimestampSchema, 'a time such as "2026-01-31T12:00:00Z"', YEARS_1_TO_9999)
  ],
  ['google.protobuf.Duration 1:int64 2:int32', time(DurationSchema, 'a duration such as "1.5s"', WITHIN_10000_YEARS)],
  ['google.protobuf.FieldMask 1:string[]', FIELD_MASK],
  ['google.protobuf.Struct 1:FieldsEntry[]', { expected: 'an object', fields: json => object({ fields: json }) }],
  ['google.protobuf.ListValue 1:Value[]', { expected: 'an array', fields: json => object({ values: json }) }],
  ['google.protobuf.Value 1:NullValue 2:double 3:string 4:bool 5:Struct 6:ListValue', VALUE],
  ['confluent.type.Decimal 1:bytes 2:uint32 3:int32', DECIMAL],
  ...Object.entries(WRAPPED).map(([name, type]) => [`google.protobuf.${name}Value 1:${type}`, WRAPPER] as const)
])

const signatureOf = remembered(({ scope, fields }: MessageType): string => {
  if (fields.length > 6) return ''
  const parts = fields.map(
    ({ number, type, isRepeated }) =>
      `${number}:${typeof type === 'string' ? type : type.source.name}${isRepeated ? '[]' : ''}`
  )
  return [scope.fullName, ...parts].join(' ')
})

export const wellKnown = (type: MessageType): WellKnown | undefined => KNOWN.get(signatureOf(type))
export const isAny = (type: MessageType): boolean => signatureOf(type) === 'google.protobuf.Any 1:string 2:bytes'
