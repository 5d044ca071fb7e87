// The part of a schema that decides about records. Only this part is checked against the draft: Confluent's parser does
// not look at the rest, so producers have schemas with mistakes there.
import { isArray, isObject, type Json, JsonNumber, type JsonObject } from '../base/json-tree.ts'
import { WITH_NAMED_SCHEMAS, WITH_SCHEMAS } from './documents.ts'
import type { Draft } from './drafts.ts'
import { BOUNDS } from './model.ts'

const ofType = (type: string, keywords: string) => keywords.split(' ').map(each => [each, type] as const)

/** The keywords that apply to values of one type. */
const TYPED: ReadonlyMap<string, string> = new Map([
  ...Object.entries(BOUNDS),
  ...ofType('string', 'pattern'),
  ...ofType('number', 'multipleOf'),
  ...ofType('array', 'items prefixItems additionalItems unevaluatedItems contains uniqueItems'),
  ...ofType('object', 'properties patternProperties additionalProperties unevaluatedProperties propertyNames'),
  ...ofType('object', 'required dependencies dependentRequired dependentSchemas')
])
const FOR_ALL_TYPES = new Set('type enum $ref $dynamicRef $recursiveRef allOf anyOf oneOf not if then else'.split(' '))
/** An empty schema in these keywords is not the same as none. */
const TESTS = ['not', 'if', 'contains']
const DEFINITIONS = ['definitions', '$defs']
const ANYTHING: JsonObject = new Map()

/** `used` are the subschemas that the root reaches. */
export function effectivePart(schema: Json, draft: Draft, used: ReadonlySet<Json>): Json {
  const partOf = (each: Json): Json => effectivePart(each, draft, used)
  if (isArray(schema)) return schema.map(partOf)
  // Draft 4 has no such schemas, but their meaning is clear.
  if (typeof schema === 'boolean') return ANYTHING
  if (!isObject(schema)) return schema
  const kept = new Map<string, Json>()
  for (const [keyword, value] of schema) {
    const isDefinitions = DEFINITIONS.includes(keyword) && isObject(value)
    if (!isDefinitions && !hasEffect(keyword, value, schema, draft)) continue
    if (WITH_NAMED_SCHEMAS.has(keyword) && isObject(value)) {
      const members = [...value].filter(([, each]) => (isDefinitions ? used.has(each) : !isEmptyList(each)))
      kept.set(keyword, new Map(members.map(([name, each]) => [name, partOf(each)])))
    } else kept.set(keyword, WITH_SCHEMAS.has(keyword) ? partOf(value) : value)
  }
  return kept
}

const isEmptyList = (value: Json): boolean => isArray(value) && value.length === 0

function hasEffect(keyword: string, value: Json, schema: JsonObject, draft: Draft): boolean {
  if (value === null || isEmptyList(value)) return TESTS.includes(keyword)
  if (draft <= 7 && typeof schema.get('$ref') === 'string') return false
  const type = TYPED.get(keyword)
  if (type === undefined) return FOR_ALL_TYPES.has(keyword)
  const types = [schema.get('type') ?? type].flat()
  if (!types.some(each => each === type || (each === 'integer' && type === 'number'))) return false
  if (keyword.startsWith('exclusive') && value === true) return schema.has(keyword.replace('exclusiveM', 'm'))
  if (keyword.startsWith('exclusive') || keyword === 'required') return value !== false
  const isNegativeCount = /^min[A-Z]/.test(keyword) && value instanceof JsonNumber && value.text.startsWith('-')
  return !isNegativeCount
}
