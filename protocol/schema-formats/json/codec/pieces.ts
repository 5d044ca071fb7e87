// Rewrites a subschema for ajv. ajv's compiler is slow and recursive, so it gets a large schema in small pieces, each
// when a value first reaches it. No `$id`, `$ref` or unknown keyword of the author reaches ajv.
import type { AnySchema, SchemaObject } from 'ajv'
import { SchemaError } from '../../base/format.ts'
import { ANYTHING, inPlace, NOTHING, type Subschema } from '../model.ts'

/** Counts steps, and checks the keywords of run.ts. Its value is an `Own`. */
export const OWN_KEYWORD = 'own'
/** Checks the value against another piece. Its value returns the subschema: as a function, ajv does not walk it. */
export const PIECE_KEYWORD = 'piece'

export type Own = () => {
  readonly schema: Subschema
  /** The steps for the subschema itself, and for each item, property or 20 characters of the value. */
  readonly steps: number
  readonly stepsPerMember: number
  /** The keyword also checks the declared properties. */
  readonly checksProperties: boolean
}

/** After so many subschemas, further ones become pieces of their own. */
const PIECE_SIZE = 50
/** A piece grows beyond PIECE_SIZE by long lists, and by what `unevaluatedProperties` needs to see. */
const PIECE_SIZE_MAX = 3000
const PATTERNS_MAX = 200
const INLINE_DEPTH_MAX = 64
const COUNTS = ['minLength', 'maxLength', 'minItems', 'maxItems', 'minProperties', 'maxProperties'] as const
const CONTAINS_COUNTS = ['minContains', 'maxContains'] as const
const MEMBERS = ['items', 'unevaluatedItems', 'contains', 'additionalProperties', 'unevaluatedProperties'] as const

export class Piece {
  readonly forAjv: AnySchema
  /** The number of subschemas below its root. */
  size = 0
  hasUnevaluated = false

  constructor(schema: Subschema) {
    this.forAjv = this.#inline(schema, false, 0)
  }

  /** `isWatched`: an outer subschema must learn which properties and items this one has evaluated. */
  #part(schema: Subschema, isWatched: boolean, depth: number, isApart = false): AnySchema {
    this.size++
    this.#checkSize(depth)
    if (schema === ANYTHING || schema === NOTHING) return schema === ANYTHING
    // In a loop over members, ajv would count what it has evaluated in one member for the next too.
    const isInline = isWatched || (!isApart && !watches(schema) && this.size < PIECE_SIZE)
    return isInline ? this.#inline(schema, isWatched, depth + 1) : { [PIECE_KEYWORD]: () => schema }
  }

  #checkSize(depth: number): void {
    if (this.size > PIECE_SIZE_MAX || depth > INLINE_DEPTH_MAX)
      throw new SchemaError('the schema has too many subschemas in one place to check values against it')
  }

  #inline(schema: Subschema, isWatchedOutside: boolean, depth: number): AnySchema {
    if (schema === ANYTHING || schema === NOTHING) return schema === ANYTHING
    const isWatched = isWatchedOutside || watches(schema)
    this.hasUnevaluated ||= isWatched
    const made = { ...assertionsOf(schema), ...this.#members(schema, isWatched, depth) }
    const part = (each: Subschema): AnySchema => this.#part(each, isWatched, depth)
    const refs = (schema.refs ?? []).map(each => this.#part(each, isWatched, depth, true))
    if (schema.refs ?? schema.allOf) made.allOf = [...refs, ...(schema.allOf ?? []).map(part)]
    if (schema.anyOf) made.anyOf = schema.anyOf.map(part)
    if (schema.oneOf) made.oneOf = schema.oneOf.map(part)
    if (schema.not) made.not = this.#part(schema.not, false, depth)
    for (const [index, each] of (schema.condition ?? []).entries()) made[['if', 'then', 'else'][index]!] = part(each)
    // ajv forgets what `if` has evaluated when `then` is absent.
    if (isWatched && schema.condition) made.allOf = [...(made.allOf ?? []), { anyOf: [made.if, true] }]
    if (made.prefixItems && schema.contains) made.allOf = [...(made.allOf ?? []), takeContains(made)]
    if (schema.dependentSchemas) made.dependentSchemas = mapped(schema.dependentSchemas, part)
    for (const names of schema.dependentRequired?.values() ?? []) this.size += 1 + names.size
    this.#checkSize(depth)
    return made
  }

  #members(schema: Subschema, isWatched: boolean, depth: number): SchemaObject {
    const member = (each: Subschema): AnySchema => this.#part(each, false, depth)
    // ajv escapes a property's name again for everything below it, and the value's author chooses its length.
    const underAnyName = (each: Subschema): AnySchema => this.#part(each, false, depth, !isOnlyType(each))
    const made: SchemaObject = {}
    const { properties, patternProperties, prefixItems, propertyNames } = schema
    if (properties && !checksProperties(schema)) made.properties = mapped(properties, member)
    else if (properties && isWatched) made.properties = mapped(properties, () => member(ANYTHING))
    else if (properties && schema.additionalProperties) made.properties = mapped(properties, () => true)
    if ((patternProperties?.size ?? 0) > PATTERNS_MAX)
      throw new SchemaError(`values cannot be checked against more than ${PATTERNS_MAX} patternProperties in one place`)
    if (patternProperties) made.patternProperties = mapped(patternProperties, underAnyName)
    if (prefixItems) made.prefixItems = prefixItems.map(member)
    if (propertyNames) made.propertyNames = member(propertyNames)
    for (const keyword of MEMBERS)
      if (schema[keyword]) made[keyword] = (keyword.endsWith('Properties') ? underAnyName : member)(schema[keyword])
    return made
  }
}

/** Removes `contains` and its counts, and returns them as a subschema. Beside `prefixItems`, ajv skips them for an array
 *  that ends before the first item with a constraint. */
function takeContains(made: SchemaObject): SchemaObject {
  const taken: SchemaObject = {}
  for (const keyword of ['contains', ...CONTAINS_COUNTS]) {
    if (keyword in made) taken[keyword] = made[keyword]
    delete made[keyword]
  }
  return taken
}

/** ajv nests its code one level deeper for each property, and skips one that is named __proto__. */
function checksProperties({ properties }: Subschema): boolean {
  return properties !== undefined && (properties.size > PIECE_SIZE || properties.has('__proto__'))
}

const watches = (schema: Subschema): boolean => Boolean(schema.unevaluatedProperties ?? schema.unevaluatedItems)

const isOnlyType = (schema: Subschema): boolean =>
  Object.keys(schema).every(keyword => keyword === 'types' || keyword === 'hasDefault')

function assertionsOf(schema: Subschema): SchemaObject {
  const { types, required, dependentRequired, bounds } = schema
  const made: SchemaObject = types ? { type: [...types] } : {}
  if (required) made.required = [...required]
  if (dependentRequired) made.dependentRequired = mapped(dependentRequired, names => [...names])
  for (const keyword of schema.contains ? [...COUNTS, ...CONTAINS_COUNTS] : COUNTS) {
    const limit = bounds?.get(keyword)
    if (limit) made[keyword] = Math.max(0, Math.min(Number(limit.text), Number.MAX_SAFE_INTEGER))
  }
  // The subschema that applies one with only a type takes the step for it.
  if (isOnlyType(schema)) return made
  const declared = checksProperties(schema) ? 0 : (schema.properties?.size ?? 0)
  const listed = (required?.size ?? 0) + (schema.prefixItems?.length ?? 0) + declared
  const dependent = [...(dependentRequired?.values() ?? [])].reduce((sum, names) => sum + 1 + names.size, 0)
  const walks = MEMBERS.some(keyword => schema[keyword]) || schema.propertyNames || bounds || checksProperties(schema)
  const own = {
    schema,
    steps: 2 + listed + dependent + 3 * inPlace(schema).length,
    stepsPerMember:
      (walks ? 1 : 0) +
      ((schema.contains ?? schema.unevaluatedProperties) ? 10 : 0) +
      2 * (schema.patternProperties?.size ?? 0),
    checksProperties: checksProperties(schema)
  }
  return { ...made, [OWN_KEYWORD]: (() => own) satisfies Own }
}

function mapped<T>(entries: ReadonlyMap<string, T>, convert: (value: T) => unknown): object {
  return Object.fromEntries([...entries].map(([name, value]) => [name, convert(value)]))
}
