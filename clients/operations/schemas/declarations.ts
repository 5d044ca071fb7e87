// What the text of a schema says about itself: its type, and the names under which other schemas refer to it.
import { SchemaError, type SchemaType } from '../../../protocol/schema-formats/base/format.ts'
import { isArray, isObject, type Json, parseJson } from '../../../protocol/schema-formats/base/json-tree.ts'

const AVRO_NAMED = ['record', 'error', 'enum', 'fixed']
const AVRO_ONLY = [...AVRO_NAMED, 'map', 'int', 'long', 'float', 'double', 'bytes']
const JSON_ONLY = ['object', 'integer', 'number']
const JSON_KEYWORDS = '$schema $id $ref properties required oneOf anyOf allOf title definitions $defs'.split(' ')

/** A name that ends with .json says little, because Avro's schemas are saved so too. */
export function typeOf(text: string, path = ''): SchemaType {
  if (/\.avsc$/i.test(path)) return 'AVRO'
  if (/\.proto$/i.test(path)) return 'PROTOBUF'
  const usual = /\.json$/i.test(path) ? 'JSON' : 'AVRO'
  const json = jsonIn(text)
  if (json !== undefined) return typeOfJson(json) ?? usual
  if (/^\s*[[{"]/.test(text) || usual === 'JSON') return /"fields"\s*:/.test(text) ? 'AVRO' : usual
  return 'PROTOBUF'
}

function typeOfJson(json: Json | undefined): SchemaType | null {
  if (typeof json === 'boolean') return 'JSON'
  if (!isObject(json)) return typeof json === 'string' || isArray(json) ? 'AVRO' : null
  const type = json.get('type')
  if (AVRO_ONLY.includes(type as string) || json.has('logicalType')) return 'AVRO'
  if (typeof type !== 'string' || JSON_ONLY.includes(type) || JSON_KEYWORDS.some(each => json.has(each))) return 'JSON'
  return type === 'array' ? typeOfJson(json.get('items')) : null
}

function jsonIn(text: string): Json | undefined {
  try {
    return parseJson(text, { allowsComments: true })
  } catch (error) {
    if (error instanceof SchemaError) return undefined
    throw error
  }
}

/** The full names of Avro's types, the outermost first, or the `$id` of a JSON Schema. Null if the text is not JSON. */
export function declaredNames(text: string, type: SchemaType): readonly string[] | null {
  const json = jsonIn(text)
  if (json === undefined) return null
  if (type === 'AVRO') return avroNames(json, '')
  const id = isObject(json) ? (json.get('$id') ?? json.get('id')) : undefined
  return typeof id === 'string' ? [id.replace(/#$/, '')] : []
}

function avroNames(json: Json | undefined, outer: string): readonly string[] {
  if (isArray(json)) return json.flatMap(each => avroNames(each, outer))
  if (!isObject(json)) return []
  const name = json.get('name')
  const namespace = json.get('namespace') ?? outer
  if (typeof name !== 'string' || !AVRO_NAMED.includes(json.get('type') as string)) {
    return ['type', 'items', 'values'].flatMap(key => avroNames(json.get(key), outer))
  }
  const full = name.includes('.') || namespace === '' ? name : `${namespace}.${name}`
  return [full, ...avroNames(json.get('fields'), full.slice(0, Math.max(0, full.lastIndexOf('.'))))]
}
