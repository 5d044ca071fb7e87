// JSON with the order of its keys and the digits of its numbers, which JSON.parse loses. Both are part of a schema's
// identity, and records have 64-bit numbers.
import { SchemaError } from './schema-error.ts'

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

/** More than a broker accepts, and less than half of the longest string. */
const ITEM_LENGTH_MAX = 2 ** 27

const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
const QUOTE = 0x22
const BACKSLASH = 0x5c
const SPACE = 0x20
const MAY_NEED_ESCAPE = /["\\\p{Cc}\p{Cs}]/u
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

/** Parses the elements of an array one at a time, or else the values that follow each other in the text. Only the current
 *  item is held in memory. */
export async function* jsonItems(chunks: AsyncIterable<string>): AsyncGenerator<Json> {
  const parser = new Parser('', false)
  let more = ''
  for await (const chunk of chunks) {
    more += chunk
    // An incomplete item is parsed again from its start, so the text must double for the work to stay linear.
    if (more.length < parser.unreadLength) continue
    yield* parser.items(more, false)
    more = ''
  }
  yield* parser.items(more, true)
}

/** Without blanks. */
export function printJson(value: Json): string {
  if (typeof value === 'string') return quoted(value)
  if (value instanceof JsonNumber) return value.text
  if (isArray(value)) return `[${value.map(printJson).join(',')}]`
  if (!isObject(value)) return String(value)
  let members = ''
  for (const [key, each] of value) members += `${members === '' ? '' : ','}${quoted(key)}:${printJson(each)}`
  return `{${members}}`
}

/** The result of JSON.stringify, whose call takes longer than the test of a short text. */
export function quoted(text: string): string {
  return MAY_NEED_ESCAPE.test(text) ? JSON.stringify(text) : `"${text}"`
}

class Parser {
  #text: string
  readonly #allowsComments: boolean
  #at: number
  /** Where `#text` begins in the whole text. */
  #origin = { line: 1, column: 1 }
  /** Whether the text has ended within a string. */
  #isInString = false
  #hasItems = false
  #isArray = false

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

  get unreadLength(): number {
    return this.#text.length - this.#at
  }

  /** Appends `more` to the text, and yields the items that are complete. */
  *items(more: string, isLast: boolean): Generator<Json> {
    if (this.unreadLength > ITEM_LENGTH_MAX) this.#fail('an item is too large, or does not end')
    this.#origin = this.#place()
    this.#text = this.#text.slice(this.#at) + more
    this.#at = 0
    this.#isInString = false
    const mayBeCut = (): boolean => !isLast && (this.#isInString || this.unreadLength < 'false'.length)
    for (;;) {
      const start = this.#at
      let item: Json | undefined
      try {
        item = this.#item()
      } catch (error) {
        if (!mayBeCut()) throw error
      }
      if (mayBeCut() || item === undefined) {
        this.#at = start
        return
      }
      this.#hasItems = true
      yield item
    }
  }

  /** Undefined at the end. */
  #item(): Json | undefined {
    if (!this.#hasItems) this.#isArray = this.#takes('[')
    if (!this.#isArray) return this.#peek() === undefined ? undefined : this.#value(0)
    if (!this.#takes(']')) return !this.#hasItems || this.#takes(',') ? this.#value(1) : this.#expected("',' or ']'")
    return this.#peek() === undefined ? undefined : this.#expected('the end')
  }

  #value(depth: number): Json {
    const first = this.#peek()
    if (first === '"') return this.#string()
    if (first === '{' || first === '[') {
      if (depth === JSON_DEPTH_MAX) this.#fail(`nested more than ${JSON_DEPTH_MAX} levels deep`)
      this.#at++
      return first === '{' ? this.#object(depth + 1) : this.#array(depth + 1)
    }
    const start = this.#at
    NUMBER.lastIndex = start
    if (NUMBER.test(this.#text)) {
      this.#at = NUMBER.lastIndex
      return new JsonNumber(this.#text.slice(start, this.#at))
    }
    const [word, value] = WORDS.find(([each]) => this.#text.startsWith(each, start)) ?? this.#expected('a value')
    this.#at += word.length
    return value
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
    let isPlain = true
    while (end < text.length) {
      const code = text.charCodeAt(end)
      if (code === QUOTE) break
      if (code === BACKSLASH || code < SPACE) isPlain = false
      end += code === BACKSLASH ? 2 : 1
    }
    this.#isInString = end >= text.length
    if (this.#isInString) this.#fail('a string does not end')
    try {
      const value = isPlain ? text.slice(this.#at + 1, end) : (JSON.parse(text.slice(this.#at, end + 1)) as string)
      this.#at = end + 1
      return value
    } catch {
      return this.#fail('a string has a line break, a control character or a wrong escape')
    }
  }

  #takes(character: string): boolean {
    if (this.#peek() !== character) return false
    this.#at++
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

  #place(): { readonly line: number; readonly column: number } {
    const lines = this.#text.slice(0, this.#at).split('\n')
    const { line, column } = this.#origin
    return {
      line: line + lines.length - 1,
      column: (lines.length === 1 ? column : 1) + (lines.at(-1) as string).length
    }
  }

  #fail(problem: string): never {
    const { line, column } = this.#place()
    throw new SchemaError(`line ${line}, column ${column}: ${problem}`)
  }
}

export function withSortedKeys(value: Json): Json {
  if (isArray(value)) return value.map(withSortedKeys)
  if (!isObject(value)) return value
  return new Map([...value.keys()].sort().map(key => [key, withSortedKeys(value.get(key) as Json)]))
}
