// Reads a JSON array, or a sequence of JSON values with any line breaks, as records.
import { SchemaError } from '../../../protocol/schema-formats/base/format.ts'
import { isObject, type Json, jsonItems, printJson } from '../../../protocol/schema-formats/base/json-tree.ts'
import type { Side } from '../../../protocol/schema-formats/base/wire.ts'
import { type Document, plainRecord, type Text } from './document.ts'
import { invalid, parseJsonLine, type TypedRecord } from './json-line.ts'

export interface JsonOptions {
  readonly values?: boolean
  readonly keyField?: string
}

/** In any case, so that a misspelt record is refused instead of being stored as a value. */
const RECORD_FIELD = /^((decoded)?(key|value)|headers)$/i

/** Whether the first line of an input begins an array or an object of several lines. */
export function beginsDocument(line: string): boolean {
  const text = line.trim()
  return text.startsWith('[') || (text.startsWith('{') && /[{[,]$/.test(text))
}

/** `asJson` are the sides that a schema will encode. */
export async function jsonDocument(
  text: Text,
  { values, keyField }: JsonOptions,
  asJson: readonly Side[]
): Promise<Document> {
  const areValues = values || keyField !== undefined || (await isArrayOfValues(text))
  const parse = (item: Json): TypedRecord => {
    if (!areValues) return parseJsonLine(Buffer.from(printJson(item)), asJson)
    if (item === null) throw invalid('it is null; a record without a value is {"key": "...", "value": null}')
    const key = keyField === undefined ? null : textOf(keyOf(item, keyField), asJson.includes('key'))
    return plainRecord(key, textOf(item, asJson.includes('value')))
  }
  return {
    unit: 'item',
    async *entries() {
      let number = 0
      for await (const item of itemsOf(text)) yield { number: ++number, parse: () => parse(item) }
    }
  }
}

async function isArrayOfValues(text: Text): Promise<boolean> {
  for await (const chunk of text()) {
    if (/^\s*\[/.test(chunk)) break
    if (/\S/.test(chunk)) return false
  }
  for await (const item of itemsOf(text)) {
    if (isObject(item) && [...item.keys()].some(name => RECORD_FIELD.test(name))) return false
  }
  return true
}

async function* itemsOf(text: Text): AsyncGenerator<Json> {
  try {
    yield* jsonItems(text())
  } catch (error) {
    throw error instanceof SchemaError ? invalid(`no valid JSON: ${error.message}`) : error
  }
}

function keyOf(item: Json, field: string): Json {
  const key = isObject(item) ? item.get(field) : null
  if (key === null || key === undefined) throw invalid(`it has no ${JSON.stringify(field)} for the key`)
  return key
}

function textOf(value: Json, isJson: boolean): string {
  return typeof value === 'string' && !isJson ? value : printJson(value)
}
