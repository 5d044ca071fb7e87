// JSON values in the form that ajv takes, without losing the digits of their numbers.
import { isArray, isObject, JSON_DEPTH_MAX, type Json, JsonNumber, parseJson } from '../base/json-tree.ts'
import { type Decimal, decimalKey, decimalOf, isInteger } from './decimal.ts'

/** A double keeps every number with so many digits. */
const DOUBLE_DIGITS = 15
const PLAIN_EXPONENT_MAX = 200
/** Finds every number that is outside these two limits, and some that are not. */
const LONG_NUMBER = /\d[\d.]{15}|\d[eE][+-]?\d{3}/

/** `numberOf` converts the text of a number. */
export function plainOf(value: Json, numberOf: (text: string) => number): unknown {
  if (value instanceof JsonNumber) return numberOf(value.text)
  if (isArray(value)) return value.map(each => plainOf(each, numberOf))
  if (isObject(value)) return Object.fromEntries([...value].map(([key, each]) => [key, plainOf(each, numberOf)]))
  return value
}

/**
 * A parsed value. A number that a double cannot hold is replaced by a placeholder: a double beyond PLAIN_EXPONENT_MAX
 * that is an integer if the number is one. Equal numbers have the same placeholder.
 */
export class PlainValue {
  readonly root: unknown
  readonly #placeholders = new Map<string, number>()
  readonly #replaced = new Map<number, Decimal>()

  /** A string is JSON text. Throws a SchemaError. */
  constructor(text: string) {
    this.root = parsedQuickly(text) ?? plainOf(parseJson(text), digits => this.#numberOf(digits))
  }

  /** True if `number` is not a placeholder. */
  isPlain(number: number): boolean {
    return !this.#replaced.has(number)
  }

  decimal(number: number): Decimal {
    return this.#replaced.get(number) ?? decimalOf(String(number))
  }

  /** Like `valueKey`, for a part of this value. */
  key(part: unknown): string {
    if (typeof part === 'number') return decimalKey(this.decimal(part))
    if (typeof part !== 'object' || part === null) return JSON.stringify(part)
    if (Array.isArray(part)) return `[${part.map(each => this.key(each))}]`
    return objectKey(Object.entries(part).map(([name, each]) => [name, this.key(each)]))
  }

  #numberOf(text: string): number {
    if (!LONG_NUMBER.test(text)) return Number(text)
    const decimal = decimalOf(text)
    if (fitsDouble(decimal)) return Number(text)
    const key = decimalKey(decimal)
    const placeholder = this.#placeholders.get(key) ?? (this.#replaced.size + 1) * (isInteger(decimal) ? 1e250 : 1e-250)
    this.#placeholders.set(key, placeholder)
    this.#replaced.set(placeholder, decimal)
    return placeholder
  }
}

export function fitsDouble({ digits, exponent }: Decimal): boolean {
  return digits.length <= DOUBLE_DIGITS && Math.abs(exponent) <= PLAIN_EXPONENT_MAX
}

/** A text that is the same for the values that JSON Schema calls equal. */
export function valueKey(value: Json): string {
  if (value instanceof JsonNumber) return decimalKey(decimalOf(value.text))
  if (isArray(value)) return `[${value.map(valueKey)}]`
  if (isObject(value)) return objectKey([...value].map(([name, each]) => [name, valueKey(each)]))
  return JSON.stringify(value)
}

function objectKey(entries: [name: string, key: string][]): string {
  entries.sort(([a], [b]) => (a < b ? -1 : 1))
  return `{${entries.map(([name, key]) => `${JSON.stringify(name)}:${key}`)}}`
}

/** Undefined if the exact parser is needed, for the value or for the message of the error. */
function parsedQuickly(text: string): unknown {
  if (LONG_NUMBER.test(text)) return undefined
  try {
    const value: unknown = JSON.parse(text)
    return text.length <= JSON_DEPTH_MAX || isShallow(value, JSON_DEPTH_MAX) ? value : undefined
  } catch {
    return undefined
  }
}

function isShallow(value: unknown, levels: number): boolean {
  if (typeof value !== 'object' || value === null) return true
  return levels > 0 && Object.values(value).every(each => isShallow(each, levels - 1))
}
