// JSON with the order of its keys and the digits of its numbers, which JSON.parse loses. Both are part of a schema's
// identity, and records have 64-bit numbers.
import { SchemaError } from './format.ts'

export class JsonNumber {
  /** As written. */
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

export type JsonObject = ReadonlyMap<string, Json>
export type Json = null | boolean | string | JsonNumber | readonly Json[] | JsonObject

export const JSON_DEPTH_MAX = 256

export const isObject = (value: Json | undefined): value is JsonObject => value instanceof Map
export const isArray = (value: Json | undefined): value is readonly Json[] => Array.isArray(value)

const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
const WORDS = [
  ['true', true],
  ['false', false],
  ['null', null]
] as const

/** Skips a byte order mark. Of a repeated key, the first place and the last value count. Throws a SchemaError with the
 *  line and the column. */
export function parseJson(text: string, { allowsComments = false } = {}): Json {
  return new Parser(text, allowsComments).whole()
}

/** Parses the elements of an array one at a time, or else the values that follow each other in the text. */
export function jsonItems(text: string): Iterable<Json> {
  return new Parser(text, false).items()
}

/** Without blanks. */
export function printJson(value: Json): string {
  if (value instanceof JsonNumber) return value.text
  if (isArray(value)) return `[${value.map(printJson).join(',')}]`
  if (isObject(value))
    return `{${[...value].map(([key, each]) => `${JSON.stringify(key)}:${printJson(each)}`).join(',')}}`
  return JSON.stringify(value)
}

class Parser {
  readonly #text: string
  readonly #allowsComments: boolean
  #at: number

  constructor(text: string, allowsComments: boolean) {
    this.#text = text
    this.#allowsComments = allowsComments
    this.#at = text.startsWith('\uFEFF') ? 1 : 0
  }

  whole(): Json {
    const value = this.#value(0)
    if (this.#peek() !== undefined) this.#expected('the end')
    return value
  }

  *items(): Generator<Json> {
    if (!this.#takes('[')) {
      while (this.#peek() !== undefined) yield this.#value(0)
    } else if (!this.#takes(']')) {
      do yield this.#value(1)
      while (this.#takes(','))
      if (!this.#takes(']')) this.#expected("',' or ']'")
    }
    if (this.#peek() !== undefined) this.#expected('the end')
  }

  #value(depth: number): Json {
    const first = this.#peek()
    if (first === '"') return this.#string()
    if (first === '{' || first === '[') {
      if (depth === JSON_DEPTH_MAX) this.#fail(`nested more than ${JSON_DEPTH_MAX} levels deep`)
      this.#at++
      return first === '{' ? this.#object(depth + 1) : this.#array(depth + 1)
    }
    for (const [word, value] of WORDS) if (this.#takes(word)) return value
    NUMBER.lastIndex = this.#at
    const digits = NUMBER.exec(this.#text)?.[0] ?? this.#expected('a value')
    this.#at += digits.length
    return new JsonNumber(digits)
  }

  #object(depth: number): JsonObject {
    const entries = new Map<string, Json>()
    if (this.#takes('}')) return entries
    do {
      const key = this.#peek() === '"' ? this.#string() : this.#expected('a key in double quotes')
      if (!this.#takes(':')) this.#expected("':'")
      entries.set(key, this.#value(depth))
    } while (this.#takes(','))
    return this.#takes('}') ? entries : this.#expected("',' or '}'")
  }

  #array(depth: number): readonly Json[] {
    const items: Json[] = []
    if (this.#takes(']')) return items
    do items.push(this.#value(depth))
    while (this.#takes(','))
    return this.#takes(']') ? items : this.#expected("',' or ']'")
  }

  #string(): string {
    const text = this.#text
    let end = this.#at + 1
    while (end < text.length && text[end] !== '"') end += text[end] === '\\' ? 2 : 1
    if (end >= text.length) this.#fail('a string does not end')
    try {
      const value = JSON.parse(text.slice(this.#at, end + 1)) as string
      this.#at = end + 1
      return value
    } catch {
      return this.#fail('a string has a line break, a control character or a wrong escape')
    }
  }

  #takes(word: string): boolean {
    if (this.#peek() !== word[0] || !this.#text.startsWith(word, this.#at)) return false
    this.#at += word.length
    return true
  }

  /** The next character that is no blank and no comment. */
  #peek(): string | undefined {
    for (;;) {
      const next = this.#text[this.#at]
      if (next === ' ' || next === '\n' || next === '\r' || next === '\t') this.#at++
      else if (next !== '/' || !this.#allowsComments || !this.#skipsComment()) return next
    }
  }

  #skipsComment(): boolean {
    const kind = this.#text[this.#at + 1]
    if (kind !== '/' && kind !== '*') return false
    const closing = kind === '/' ? '\n' : '*/'
    const end = this.#text.indexOf(closing, this.#at + 2)
    if (end < 0 && kind === '*') this.#fail('a comment does not end')
    this.#at = end < 0 ? this.#text.length : end + closing.length
    return true
  }

  #expected(what: string): never {
    const found = this.#text[this.#at]
    return this.#fail(
      `expected ${what}, but ${found === undefined ? 'the text ends' : `found ${JSON.stringify(found)}`}`
    )
  }

  #fail(problem: string): never {
    const lines = this.#text.slice(0, this.#at).split('\n')
    throw new SchemaError(`line ${lines.length}, column ${(lines.at(-1) as string).length + 1}: ${problem}`)
  }
}

export function withSortedKeys(value: Json): Json {
  if (isArray(value)) return value.map(withSortedKeys)
  if (!isObject(value)) return value
  return new Map([...value.keys()].sort().map(key => [key, withSortedKeys(value.get(key) as Json)]))
}
