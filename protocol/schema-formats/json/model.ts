// One form for the schemas of all drafts, with every `$ref` replaced by its target. The result may have cycles.
import { SchemaError } from '../base/format.ts'
import { isArray, isObject, type Json, JsonNumber, type JsonObject } from '../base/json-tree.ts'
import { type Decimal, decimalOf } from './decimal.ts'
import type { Documents, Located, Resource } from './documents.ts'
import { type Draft, draftAt } from './drafts.ts'
import { quoted } from './paths.ts'
import { isPattern } from './patterns.ts'
import type { Steps } from './steps.ts'
import { valueKey } from './values.ts'

export const TYPES = ['null', 'boolean', 'string', 'integer', 'number', 'array', 'object'] as const
export type Type = (typeof TYPES)[number]

/** The keywords whose value is a number, and the type that each applies to. */
export const BOUNDS = {
  minLength: 'string',
  maxLength: 'string',
  minimum: 'number',
  maximum: 'number',
  exclusiveMinimum: 'number',
  exclusiveMaximum: 'number',
  minItems: 'array',
  maxItems: 'array',
  minContains: 'array',
  maxContains: 'array',
  minProperties: 'object',
  maxProperties: 'object'
} as const
export type Bound = keyof typeof BOUNDS
export const isUpper = (bound: Bound): boolean => /max/i.test(bound)

/** The keywords have the meaning that they have in draft 2020-12. One that refuses nothing may be absent. */
export interface Subschema {
  /** Empty for the schema `false`. */
  types?: readonly Type[]
  /** From `enum` and `const`, by `valueKey`. */
  values?: ReadonlyMap<string, Json>
  bounds?: ReadonlyMap<Bound, Decimal>
  multipleOf?: Decimal
  pattern?: string
  uniqueItems?: true
  prefixItems?: readonly Subschema[]
  items?: Subschema
  /** `additionalItems` without a tuple. It has no effect on values, but Confluent compares it. */
  unusedAdditionalItems?: Subschema
  unevaluatedItems?: Subschema
  contains?: Subschema
  properties?: ReadonlyMap<string, Subschema>
  patternProperties?: ReadonlyMap<string, Subschema>
  additionalProperties?: Subschema
  unevaluatedProperties?: Subschema
  propertyNames?: Subschema
  required?: ReadonlySet<string>
  dependentRequired?: ReadonlyMap<string, ReadonlySet<string>>
  dependentSchemas?: ReadonlyMap<string, Subschema>
  /** The targets of `$ref` and its dynamic forms. */
  refs?: readonly Subschema[]
  /** A `$ref` to the meta-schema of a draft or, in a schema that another registry stored, to an unknown document. */
  outside?: string
  allOf?: readonly Subschema[]
  anyOf?: readonly Subschema[]
  oneOf?: readonly Subschema[]
  not?: Subschema
  /** `if`, `then` and `else`. */
  condition?: readonly [Subschema, Subschema, Subschema]
  hasDefault?: true
}

export const ANYTHING: Subschema = Object.freeze({})
export const NOTHING: Subschema = Object.freeze({ types: [] })

interface Model {
  readonly root: Subschema
  /** The parts of the documents that the root reaches. */
  readonly used: ReadonlySet<Json>
}

/** Keywords with values of the wrong type are skipped, because a stored schema may not have been checked. */
export function modelOf(documents: Documents, isNew: boolean, steps: Steps): Model {
  return new Reader(documents, isNew, steps).all()
}

/** The subschemas that apply to the same value as `schema`, and that count for `unevaluatedProperties`. */
export function inPlace(schema: Subschema): Subschema[] {
  const { refs = [], allOf = [], anyOf = [], oneOf = [], condition = [], dependentSchemas } = schema
  return [...refs, ...allOf, ...anyOf, ...oneOf, ...condition, ...(dependentSchemas?.values() ?? [])]
}

/** The keywords that a draft after 4 has introduced. */
const SINCE: ReadonlyMap<string, Draft> = new Map([
  ...['const', 'contains', 'propertyNames'].map(each => [each, 6] as const),
  ['if', 7],
  ...['unevaluatedItems', 'unevaluatedProperties', 'minContains', 'maxContains'].map(each => [each, 2019] as const),
  ...['dependentRequired', 'dependentSchemas', '$recursiveRef'].map(each => [each, 2019] as const),
  ...['prefixItems', '$dynamicRef'].map(each => [each, 2020] as const)
])

class Reader {
  readonly #documents: Documents
  readonly #isNew: boolean
  readonly #steps: Steps
  readonly #made = new Map<JsonObject, Subschema>()
  /** A queue, because a chain of `$ref`s may be longer than the stack is deep. */
  readonly #unread: [Subschema, JsonObject, Resource][] = []

  constructor(documents: Documents, isNew: boolean, steps: Steps) {
    this.#documents = documents
    this.#isNew = isNew
    this.#steps = steps
  }

  all(): Model {
    const root = this.#subschema(this.#documents.root)
    for (const [made, source, resource] of this.#unread) {
      const isOnlyRef = resource.draft <= 7 && typeof source.get('$ref') === 'string'
      for (const [keyword, value] of source) {
        if (isOnlyRef && keyword !== '$ref' && keyword !== 'default') continue
        if ((SINCE.get(keyword) ?? 4) > resource.draft) continue
        this.#readAssertion(made, keyword, value, source)
        this.#readApplicator(made, keyword, value, source, resource)
      }
    }
    return { root, used: new Set(this.#made.keys()) }
  }

  #subschema({ schema, resource }: Located): Subschema {
    if (schema === false) return NOTHING
    if (!isObject(schema) || schema.size === 0) return ANYTHING
    let made = this.#made.get(schema)
    if (made === undefined) {
      made = {}
      this.#made.set(schema, made)
      this.#unread.push([made, schema, resource])
    }
    return made
  }

  #readAssertion(made: Subschema, keyword: string, value: Json, source: JsonObject): void {
    if (keyword === 'type') {
      const types = TYPES.filter(each => each === value || (isArray(value) && value.includes(each)))
      if (types.length > 0) made.types = types
    } else if (keyword === 'const' || (keyword === 'enum' && isArray(value))) {
      const listed = keyword === 'const' ? [value] : (value as readonly Json[])
      const values = listed.map(each => [valueKey(each), each] as const)
      made.values = new Map(values.filter(([key]) => made.values?.has(key) ?? true))
    } else if (Object.hasOwn(BOUNDS, keyword)) {
      // In draft 4, the exclusive bounds are flags.
      const flagged = { exclusiveMinimum: 'minimum', exclusiveMaximum: 'maximum' }[keyword]
      const limit = value === true && flagged ? source.get(flagged) : value
      if (limit instanceof JsonNumber) made.bounds = new Map(made.bounds).set(keyword as Bound, decimalOf(limit.text))
    } else if (keyword === 'multipleOf' && value instanceof JsonNumber) made.multipleOf = decimalOf(value.text)
    else if (keyword === 'pattern' && typeof value === 'string') made.pattern = this.#pattern(value)
    else if (keyword === 'uniqueItems' && value === true) made.uniqueItems = true
    else if (keyword === 'required' && isArray(value)) made.required = namesOf(value)
    else if (keyword === 'default') made.hasDefault = true
  }

  #readApplicator(made: Subschema, keyword: string, value: Json, source: JsonObject, resource: Resource): void {
    const one = (schema: Json | undefined): Subschema =>
      this.#subschema(this.#documents.inside(schema ?? true, resource))
    switch (keyword) {
      case '$ref':
      case '$dynamicRef':
      case '$recursiveRef':
        if (typeof value === 'string') this.#readRef(made, keyword, value, resource)
        break
      case 'items':
        if (isArray(value)) made.prefixItems = value.map(one)
        else made.items = one(value)
        break
      case 'additionalItems':
        if (resource.draft < 2020) made[isArray(source.get('items')) ? 'items' : 'unusedAdditionalItems'] = one(value)
        break
      case 'unevaluatedItems':
      case 'contains':
      case 'additionalProperties':
      case 'unevaluatedProperties':
      case 'propertyNames':
      case 'not':
        made[keyword] = one(value)
        break
      case 'prefixItems':
      case 'allOf':
      case 'anyOf':
      case 'oneOf':
        if (isArray(value) && value.length > 0) made[keyword] = value.map(one)
        break
      case 'if':
        made.condition = [one(value), one(source.get('then')), one(source.get('else'))]
        break
      default:
        if (isObject(value) && value.size > 0) this.#readNamed(made, keyword, value, one)
    }
  }

  #readNamed(made: Subschema, keyword: string, value: JsonObject, one: (schema: Json) => Subschema): void {
    if (keyword === 'properties') made.properties = new Map([...value].map(([name, each]) => [name, one(each)]))
    if (keyword === 'patternProperties')
      made.patternProperties = new Map([...value].map(([pattern, each]) => [this.#pattern(pattern), one(each)]))
    if (keyword !== 'dependencies' && keyword !== 'dependentRequired' && keyword !== 'dependentSchemas') return
    const names = new Map(made.dependentRequired)
    const schemas = new Map(made.dependentSchemas)
    for (const [name, each] of value) {
      if (isArray(each)) names.set(name, namesOf(each))
      else schemas.set(name, one(each))
    }
    if (names.size > 0) made.dependentRequired = names
    if (schemas.size > 0) made.dependentSchemas = schemas
  }

  #readRef(made: Subschema, keyword: string, ref: string, from: Resource): void {
    const target = keyword === '$ref' ? this.#documents.find(ref, from) : this.#documents.findDynamic(ref, from)
    if (target !== undefined) made.refs = [...(made.refs ?? []), this.#subschema(target)]
    else if (this.#isNew && !draftAt(ref)) throw new SchemaError(`${keyword} ${quoted(ref)} names no schema`)
    else made.outside = ref
  }

  #pattern(pattern: string): string {
    if (this.#isNew && !isPattern(pattern, this.#steps))
      throw new SchemaError(`the pattern ${quoted(pattern)} is not a regular expression`)
    return pattern
  }
}

function namesOf(list: readonly Json[]): ReadonlySet<string> {
  return new Set(list.filter(each => typeof each === 'string'))
}
