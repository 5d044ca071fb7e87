// The text of a schema for people. A registry stores Avro and JSON Schema as one line.
import { SchemaError } from '../../../protocol/schema-formats/base/format.ts'
import { isArray, isObject, type Json, parseJson, printJson } from '../../../protocol/schema-formats/base/json-tree.ts'
import type { SchemaBody } from './client.ts'

/** A list or object that is no longer than this stays on one line, as most fields of Avro do. */
const LINE_MAX = 80

export function readableText({ schemaType, schema }: Pick<SchemaBody, 'schemaType' | 'schema'>): string {
  try {
    return schemaType === 'PROTOBUF' ? schema.trimEnd() : indented(parseJson(schema), '')
  } catch (error) {
    if (error instanceof SchemaError) return schema
    throw error
  }
}

function indented(value: Json, indent: string): string {
  if (!isArray(value) && !isObject(value)) return printJson(value)
  const inner = `${indent}  `
  const items = isArray(value)
    ? value.map(each => indented(each, inner))
    : [...value].map(([key, each]) => `${JSON.stringify(key)}: ${indented(each, inner)}`)
  const [open, close] = isArray(value) ? '[]' : '{}'
  const line = items.join(', ')
  // Each field of a record gets its own line, so that a diff shows only those that have changed.
  const isFlat = ![...value.values()].some(isObject) && !line.includes('\n')
  if (items.length === 0 || (isFlat && indent !== '' && line.length <= LINE_MAX)) return `${open}${line}${close}`
  return `${open}\n${inner}${items.join(`,\n${inner}`)}\n${indent}${close}`
}
