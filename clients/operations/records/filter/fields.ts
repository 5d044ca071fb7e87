// Finds the contents of a field in a record.
import type { LogRecord } from '../../../../protocol/records/records.ts'
import type { Decodings } from '../../schemas/decoder.ts'
import { deadLetterOf } from '../dead-letter.ts'
import type { Field } from './syntax.ts'

export interface Content {
  /** Objects and arrays as JSON. Empty for a key, value or header that is null. */
  readonly text: string
  /** `absent` is a key or value that is null; `null` is null in JSON, or a header without a value. `stored` is the
   *  bytes of a key or value that was decoded with its schema. */
  readonly type: 'text' | 'number' | 'array' | 'null' | 'absent' | 'stored'
}

type Part = 'key' | 'value'

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|[-\d][-+.\deE]*/g

/** The fields of one record. Its key and value are parsed at most once for all conditions. */
export class RecordFields {
  readonly record: LogRecord
  readonly #partition: number
  readonly #decodings: Decodings
  readonly #texts: { key?: string; value?: string } = {}
  readonly #parsed: { key?: unknown; value?: unknown } = {}

  constructor(record: LogRecord, partition: number, decodings: Decodings) {
    this.#decodings = decodings
    this.record = record
    this.#partition = partition
  }

  /** There are several contents if a header is repeated, or if the path leads through an array or ends at one. */
  contentsOf(field: Field): readonly Content[] {
    const { headers } = this.record
    switch (field.root) {
      case 'key':
      case 'value':
        return field.path.length === 0
          ? this.#wholes(field.root)
          : (unlessTooDeep(() => this.#inJson(field.root, field.path)) ?? [])
      case 'header':
        return headers.filter(each => each.key === field.name).map(headerContent)
      case 'any':
        return [...this.#wholes('key'), ...this.#wholes('value'), ...headers.map(headerContent)]
      case 'reason': {
        const text = deadLetterOf(this.record)?.reason
        return text === undefined ? [] : [{ text, type: 'text' }]
      }
      case 'partition':
        return [{ text: String(this.#partition), type: 'number' }]
      default:
        return [{ text: String(this.record[field.root]), type: 'number' }]
    }
  }

  /** Undefined if the key or value is not JSON. */
  json(part: Part): unknown {
    if (!(part in this.#parsed)) this.#parsed[part] = parsedJson(this.#jsonText(part))
    return this.#parsed[part]
  }

  #jsonText(part: Part): string {
    return this.#decodings(part)?.json ?? this.#whole(part).text
  }

  /** The stored bytes count too, so that a filter finds the same records with and without a registry. */
  #wholes(part: Part): readonly Content[] {
    const json = this.#decodings(part)?.json
    if (json === undefined) return [this.#whole(part)]
    const isNumber = /^[-\d]/.test(json)
    const text = json.startsWith('"') ? String(this.json(part)) : json
    return [
      { text, type: isNumber ? 'number' : 'text' },
      { text: this.#whole(part).text, type: 'stored' }
    ]
  }

  #whole(part: Part): Content {
    const bytes = this.record[part]
    this.#texts[part] ??= bytes?.toString() ?? ''
    return { text: this.#texts[part], type: bytes === null ? 'absent' : 'text' }
  }

  #inJson(part: Part, path: readonly string[]): readonly Content[] {
    const found = valuesAt(this.json(part), path).flatMap(withElements)
    if (!found.some(isRounded)) return found.map(contentOf)
    // JSON.parse rounds whole numbers beyond 2^53. A second parse, with these numbers as strings, has their digits.
    const text = this.#jsonText(part).replace(STRING_OR_NUMBER, each => (/^-?\d{16,}$/.test(each) ? `"${each}"` : each))
    const exact = valuesAt(parsedJson(text), path).flatMap(withElements)
    return found.map((each, index) => {
      return isRounded(each) ? { text: contentOf(exact[index]).text, type: 'number' } : contentOf(each)
    })
  }
}

/** Null if a record's JSON is nested so deeply that `read` overflows the stack. */
export function unlessTooDeep<T>(read: () => T): T | null {
  try {
    return read()
  } catch (error) {
    if (error instanceof RangeError) return null
    throw error
  }
}

function headerContent({ value }: LogRecord['headers'][number]): Content {
  return { text: value?.toString() ?? '', type: value === null ? 'null' : 'text' }
}

function parsedJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** Returns the values at a path in a JSON value. In an array, a name is looked up in each element, and a number selects
 *  one element. */
export function valuesAt(value: unknown, path: readonly string[]): readonly unknown[] {
  const [name, ...rest] = path
  if (name === undefined) return value === undefined ? [] : [value]
  if (typeof value !== 'object' || value === null) return []
  if (Array.isArray(value) && !/^\d+$/.test(name)) return value.flatMap(each => valuesAt(each, path))
  return Object.hasOwn(value, name) ? valuesAt((value as Record<string, unknown>)[name], rest) : []
}

const withElements = (value: unknown): readonly unknown[] => (Array.isArray(value) ? [value, ...value] : [value])

const isRounded = (value: unknown): boolean => typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER

function contentOf(value: unknown): Content {
  if (typeof value === 'string') return { text: value, type: 'text' }
  const type = value === null ? 'null' : typeof value === 'number' ? 'number' : Array.isArray(value) ? 'array' : 'text'
  return { text: JSON.stringify(value), type }
}
