// The text of a record's fields, for the columns of the page and of a CSV file.
import { isUtf8 } from 'node:buffer'
import type { LogRecord } from '../../../../protocol/records/records.ts'
import { SchemaError } from '../../../../protocol/schema-formats/base/format.ts'
import {
  isArray,
  isObject,
  type Json,
  parseJson,
  printJson
} from '../../../../protocol/schema-formats/base/json-tree.ts'
import type { Side } from '../../../../protocol/schema-formats/base/wire.ts'
import type { Decodings } from '../../../operations/schemas/decoder.ts'
import type { FieldColumn } from '../../contract/columns.ts'

/** The tree of a longer text could fill the heap of the console's thread. */
const PARSED_LENGTH_MAX = 1024 * 1024

/** Null for a field that the record lacks. Several contents, as in an array or a repeated header, have commas between. */
export function cellsOf(record: LogRecord, decodings: Decodings, columns: readonly FieldColumn[]): (string | null)[] {
  const trees = new Map<Side, Json>()
  return columns.map(column => {
    if (column.root === 'header') {
      return joined(record.headers.filter(each => each.key === column.name).map(each => cellText(each.value) ?? 'null'))
    }
    const { root: side, path } = column
    const text = decodings(side)?.json ?? cellText(record[side])
    if (text === null || path.length === 0) return text
    if (text.length > PARSED_LENGTH_MAX) return `(the ${side} is too large)`
    if (!trees.has(side)) trees.set(side, treeOf(text))
    return joined(nodesAt(trees.get(side), path).map(each => (typeof each === 'string' ? each : printJson(each))))
  })
}

export function cellText(bytes: Buffer | null): string | null {
  if (bytes === null) return null
  return isUtf8(bytes) && !bytes.includes(0) ? bytes.toString() : `base64:${bytes.toString('base64')}`
}

const joined = (texts: readonly string[]): string | null => (texts.length === 0 ? null : texts.join(', '))

/** Unlike JSON.parse, this keeps the digits of numbers. */
function treeOf(text: string): Json {
  try {
    return parseJson(text)
  } catch (error) {
    if (error instanceof SchemaError) return null
    throw error
  }
}

/** As in filters, a name is looked up in each element of an array, and a number selects one element. */
function nodesAt(node: Json | undefined, path: readonly string[]): readonly Json[] {
  if (node === undefined) return []
  const [name, ...rest] = path
  if (name === undefined) return [node]
  if (isObject(node)) return nodesAt(node.get(name), rest)
  if (!isArray(node)) return []
  return /^\d+$/.test(name) ? nodesAt(node[Number(name)], rest) : node.flatMap(each => nodesAt(each, path))
}
