// Records as JSON lines, which keep every byte: `moldau consume -o json` writes them and `moldau produce --json` reads
// them. A key or value that is valid UTF-8 becomes a string. Any other key or value becomes {"base64": "..."}. Headers
// are a list, because a name may occur more than once. What a schema has decoded stands beside the bytes. Input may also
// have any JSON as a key or value, and the forms of a kafkajs message.
import { isUtf8 } from 'node:buffer'
import { MoldauError } from '../../../protocol/failure.ts'
import type { LogRecord, RecordHeader } from '../../../protocol/records/records.ts'
import { SchemaError } from '../../../protocol/schema-formats/base/format.ts'
import {
  isArray,
  isObject,
  type Json,
  JsonNumber,
  type JsonObject,
  parseJson,
  printJson
} from '../../../protocol/schema-formats/base/json-tree.ts'
import type { Side } from '../../../protocol/schema-formats/base/wire.ts'
import type { Offset, TimestampMs } from '../../../protocol/types.ts'
import { type Decodings, type Labels, SIDES } from '../schemas/decoder.ts'
import type { NamedSchema } from '../schemas/imported-ids.ts'

type JsonBytes = string | { readonly base64: string } | null

export interface TypedRecord {
  readonly topic: string | null
  readonly partition: number | null
  /** Null means the time at which the record is written. */
  readonly timestamp: TimestampMs | null
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly RecordHeader[]
  /** What the line says about the schemas of the bytes. */
  readonly schemas?: Readonly<Record<Side, NamedSchema | null>>
}

const FIELDS = ['topic', 'partition', 'offset', 'timestamp', 'key', 'value', 'headers']
const HEADER_FORMS = '"headers" must be {"name": "..."}, or a list of {"key": "name", "value": "..."}'
const DECODED = { key: 'decodedKey', value: 'decodedValue' } as const
const ADDED_FIELDS = SIDES.flatMap(side => [DECODED[side], `${side}Schema`, `${side}Problem`])

export function jsonLineOf(
  topic: string,
  partition: number,
  record: LogRecord,
  decodings?: Decodings,
  labels?: Labels
): string {
  const { offset, timestamp, key, value, headers } = record
  const line = JSON.stringify({
    topic,
    partition,
    offset,
    timestamp,
    key: jsonOf(key),
    value: jsonOf(value),
    headers: headers.map(each => ({ key: each.key, value: jsonOf(each.value) }))
  })
  return decodings === undefined && labels === undefined
    ? line
    : `${line.slice(0, -1)}${SIDES.map(each => addedFor(each, decodings, labels)).join('')}}`
}

function addedFor(side: Side, decodings?: Decodings, labels?: Labels): string {
  const { json, schema, problem } = decodings?.(side) ?? {}
  const fields = {
    [DECODED[side]]: json,
    [`${side}Schema`]: JSON.stringify(labels?.(side) ?? schema ?? undefined),
    [`${side}Problem`]: JSON.stringify(problem)
  }
  return Object.entries(fields)
    .map(([name, text]) => (text === undefined ? '' : `,"${name}":${text}`))
    .join('')
}

function jsonOf(bytes: Buffer | null): JsonBytes {
  if (bytes === null) return null
  return isUtf8(bytes) ? bytes.toString() : { base64: bytes.toString('base64') }
}

/** Parses one line. Throws ERR_INVALID_RECORD with the reason. `value` must be present even if it is null: otherwise a
 *  line with a misspelt "value" would delete a key in a compacted topic. The sides in `asJson` are going to be encoded
 *  with a schema: they may be any JSON, and are returned as JSON text. With `isForCheck`, a key or value that is JSON
 *  becomes null unless a header may name its schema: it cannot begin with a schema id, and takes the most time. */
export function parseJsonLine(line: Buffer, asJson: readonly Side[] = [], isForCheck = false): TypedRecord {
  const record = objectIn(line)
  for (const side of asJson) record[side] = jsonTextOf(line, record, side)
  const unknown = Object.keys(record).find(name => !FIELDS.includes(name) && !ADDED_FIELDS.includes(name))
  if (unknown !== undefined)
    throw invalid(
      `unknown field ${JSON.stringify(unknown)}; there are ${FIELDS.join(', ')} (--values stores the whole object)`
    )
  if (record.value === undefined) throw invalid('the field "value" is missing; write null for a record without a value')
  const { topic = null } = record
  if (topic !== null && typeof topic !== 'string') throw invalid('"topic" must be a text')
  // JSON.parse is faster, but rounds large numbers and reorders numeric names.
  let tree: JsonObject | undefined
  const exact = (name: string): Json => {
    tree ??= treeOf(line)
    return tree.get(name) ?? null
  }
  const side = (name: Side): Buffer | null => {
    const given = record[name] ?? null
    if (isBytes(given)) return bytesOf(given, name)
    return isForCheck && record.headers === undefined ? null : Buffer.from(printJson(exact(name)))
  }
  const headers = record.headers ?? []
  return {
    topic,
    partition: numberOf(record.partition, 'partition', 0),
    timestamp: numberOf(record.timestamp, 'timestamp', Number.MIN_SAFE_INTEGER),
    key: side('key'),
    value: side('value'),
    headers: Array.isArray(headers) ? listedHeaders(headers) : namedHeaders(exact('headers')),
    ...((record.keySchema ?? record.valueSchema) !== undefined && {
      schemas: { key: namedSchema(record, 'key'), value: namedSchema(record, 'value') }
    })
  }
}

function namedSchema(record: Record<string, unknown>, side: Side): NamedSchema | null {
  const given = record[`${side}Schema`] as Record<string, unknown> | null | undefined
  if (given === undefined || given === null) return null
  const text = (name: string): string | null => (typeof given[name] === 'string' ? given[name] : null)
  return {
    subject: text('subject'),
    fingerprint: text('fingerprint'),
    cluster: text('cluster'),
    decoded: record[DECODED[side]]
  }
}

/** A string is the JSON text already, as in the lines of a topic without a schema. */
function jsonTextOf(line: Buffer, record: Record<string, unknown>, side: Side): unknown {
  const name = DECODED[side] in record ? DECODED[side] : side
  const given = record[name]
  if (name === side && (given === undefined || given === null || typeof given === 'string')) return given
  if (name === side && Object.keys(given as object).join() === 'base64') {
    throw invalid(`"${side}" is bytes, but a schema needs JSON; 'moldau consume --decode -o json' writes both`)
  }
  return printJson(treeOf(line).get(name) ?? null)
}

function treeOf(line: Buffer): JsonObject {
  try {
    return parseJson(line.toString()) as JsonObject
  } catch (error) {
    throw error instanceof SchemaError ? invalid(error.message) : error
  }
}

function objectIn(line: Buffer): Record<string, unknown> {
  // Decoding would replace the letters of a Windows code page, and so make different keys equal.
  if (!isUtf8(line)) throw invalid('it is not UTF-8; save the file as UTF-8')
  let parsed: unknown
  try {
    parsed = JSON.parse(line.toString())
  } catch (error) {
    throw invalid(`no valid JSON (${(error as Error).message})`)
  }
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) {
    throw invalid('no JSON object; write {"key": "customer-1", "value": "..."}')
  }
  return parsed as Record<string, unknown>
}

function numberOf(value: unknown, name: string, least: number): Offset | null {
  if (value === undefined || value === null) return null
  // kafkajs writes a timestamp as a string.
  const number = typeof value === 'string' && /^-?\d+$/.test(value) ? Number(value) : value
  if (Number.isSafeInteger(number) && (number as number) >= least) return number as number
  throw invalid(`"${name}" must be a whole number`)
}

function isBytes(value: unknown): boolean {
  if (value === null || typeof value === 'string') return true
  return Object.keys(value as object).join() === 'base64' || isBufferJson(value)
}

/** What JSON.stringify makes of a Buffer. */
function isBufferJson(value: unknown): value is { data: number[] } {
  const { type, data } = value as Record<string, unknown>
  if (type !== 'Buffer' || Object.keys(value as object).length !== 2) return false
  return Array.isArray(data) && data.every(each => Number.isInteger(each) && each >= 0 && each <= 0xff)
}

function bytesOf(value: unknown, name: string): Buffer | null {
  if (value === null) return null
  if (typeof value === 'string') return Buffer.from(value)
  if (isBufferJson(value)) return Buffer.from(value.data)
  const encoded = (value as { base64?: unknown } | undefined)?.base64
  if (typeof encoded === 'string' && Object.keys(value as object).length === 1) {
    const bytes = Buffer.from(encoded, 'base64')
    // Buffer.from ignores characters that are not base64, so the text has to be checked.
    if (bytes.toString('base64') === encoded) return bytes
    throw invalid(`"${name}" is not valid base64`)
  }
  throw invalid(`"${name}" must be a text, null, or {"base64": "..."}`)
}

/** The form of kafkajs, in which a list repeats a name. */
function namedHeaders(headers: Json): readonly RecordHeader[] {
  if (!isObject(headers)) throw invalid(HEADER_FORMS)
  if (headers.size === 2 && headers.has('key') && headers.has('value'))
    throw invalid('"headers" could be one header or two; write a list of {"key": "name", "value": "..."}')
  return [...headers].flatMap(([key, values]) =>
    (isArray(values) ? values : [values]).map(each => {
      const text = printJson(each)
      const isText = each instanceof JsonNumber || typeof each === 'boolean'
      return { key, value: bytesOf(isText ? text : JSON.parse(text), `header ${key}`) }
    })
  )
}

function listedHeaders(headers: readonly unknown[]): readonly RecordHeader[] {
  return headers.map(each => {
    const { key, value, ...others } = (each ?? {}) as Record<string, unknown>
    if (typeof key !== 'string' || value === undefined || Object.keys(others).length > 0) throw invalid(HEADER_FORMS)
    return { key, value: bytesOf(value, `header ${key}`) }
  })
}

export function invalid(why: string): MoldauError {
  return new MoldauError('ERR_INVALID_RECORD', why)
}
