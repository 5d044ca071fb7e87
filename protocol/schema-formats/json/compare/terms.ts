// A subschema as a logical term: its own keywords for one type, or a combination of other terms.
import { isArray, isObject, type Json, JsonNumber } from '../../base/json-tree.ts'
import { decimalOf, isInteger } from '../decimal.ts'
import { ANYTHING, inPlace, type Subschema, TYPES, type Type } from '../model.ts'
import type { Steps } from '../steps.ts'

/** The keywords that are no combinations. `types` are those that a value can have. */
export interface Plain {
  readonly kind: 'plain'
  readonly types: readonly Type[]
  readonly keywords: Subschema
}

export interface Combined {
  /** `keywords` is an `allOf` of the keywords in one subschema. The parts of `if` are `if`, `then` and `else`. */
  readonly kind: 'keywords' | 'allOf' | 'anyOf' | 'oneOf' | 'not' | 'if'
  readonly parts: readonly Subschema[]
}

export type Term = Plain | Combined

export const ANY: Plain = { kind: 'plain', types: TYPES, keywords: ANYTHING }
const COMBINING = ['refs', 'allOf', 'anyOf', 'oneOf', 'not', 'condition'] as const

export const isPlain = (term: Term): term is Plain => term.kind === 'plain'
export const isUnion = (term: Term): boolean => term.kind === 'anyOf' || term.kind === 'oneOf'
export const isIntersection = (term: Term): boolean => term.kind === 'allOf' || term.kind === 'keywords'
export const isImpossible = (term: Term): boolean => term.kind === 'plain' && term.types.length === 0

export function hasType(types: readonly Type[], type: Type): boolean {
  return types.includes(type) || (type === 'integer' && types.includes('number'))
}

/** True if the keywords of `type` apply to a value of one of `types`. */
export function mayBe(types: readonly Type[], type: Type): boolean {
  return hasType(types, type) || (type === 'number' && types.includes('integer'))
}

export class Terms {
  readonly #steps: Steps
  readonly #made = new Map<Subschema, Term>()

  constructor(steps: Steps) {
    this.#steps = steps
  }

  /** A `$ref` has the term of its target, and a list of one that of its element. */
  of(schema: Subschema = ANYTHING): Term {
    const known = this.#made.get(schema)
    if (known !== undefined) return known
    const chain = new Set([schema])
    let term = this.#make(schema)
    while ((isUnion(term) || isIntersection(term)) && (term as Combined).parts.length === 1) {
      const only = (term as Combined).parts[0] as Subschema
      term = chain.has(only) ? ANY : (this.#made.get(only) ?? this.#make(only))
      chain.add(only)
    }
    for (const each of chain) this.#made.set(each, term)
    return term
  }

  /** The terms that a value of all of `terms` fits, with each intersection replaced by its parts. */
  conditionsOf(terms: readonly Term[]): Term[] {
    const all = new Set(terms)
    for (const term of all) {
      if (!isIntersection(term)) continue
      const { parts } = term as Combined
      this.#steps.take(parts.length)
      for (const part of parts) all.add(this.of(part))
    }
    return [...all].filter(each => each !== ANY && !isIntersection(each))
  }

  #make(schema: Subschema): Term {
    this.#steps.take(3)
    const { refs = [], allOf, anyOf, oneOf, not, condition, hasDefault: _, ...own } = this.#withoutUnevaluated(schema)
    const present = COMBINING.filter(keyword => schema[keyword] !== undefined)
    const hasOwn = Object.keys(own).length > 0
    if (present.length === 0) return hasOwn ? ownTerm(own) : ANY
    if (hasOwn || present.length > 1 || refs.length > 0) {
      const others = present.flatMap(keyword => (keyword === 'refs' ? refs : [{ [keyword]: schema[keyword] }]))
      return { kind: 'keywords', parts: hasOwn ? [own, ...others] : others }
    }
    if (allOf) return { kind: 'allOf', parts: allOf }
    if (anyOf) return { kind: 'anyOf', parts: anyOf }
    if (oneOf) return { kind: 'oneOf', parts: oneOf }
    return not ? { kind: 'not', parts: [not] } : { kind: 'if', parts: condition ?? [] }
  }

  /** Says `unevaluatedProperties` and `unevaluatedItems` with the older keywords. What any branch declares counts as
   *  evaluated, whether a value takes this branch or not. */
  #withoutUnevaluated(schema: Subschema): Subschema {
    const { unevaluatedProperties, unevaluatedItems, ...rest } = schema
    if (!unevaluatedProperties && !unevaluatedItems) return schema
    const all = new Set([schema])
    for (const each of all) {
      const parts = inPlace(each)
      const { properties, patternProperties, prefixItems } = each
      this.#steps.take(1 + parts.length + (properties?.size ?? 0) + (patternProperties?.size ?? 0))
      this.#steps.take(prefixItems?.length ?? 0)
      for (const part of parts) all.add(part)
    }
    const others = [...all].slice(1)
    const isAllEvaluated = others.some(each => each.additionalProperties ?? each.unevaluatedProperties)
    if (unevaluatedProperties && !rest.additionalProperties && !isAllEvaluated) {
      rest.additionalProperties = unevaluatedProperties
      for (const keyword of ['properties', 'patternProperties'] as const) {
        const names = others.flatMap(each => [...(each[keyword]?.keys() ?? [])])
        rest[keyword] = new Map([...names.map(name => [name, ANYTHING] as const), ...(schema[keyword] ?? [])])
      }
    }
    if (unevaluatedItems && !rest.items && !others.some(each => each.items ?? each.unevaluatedItems)) {
      const length = [...all].reduce((most, each) => Math.max(most, each.prefixItems?.length ?? 0), 0)
      rest.items = unevaluatedItems
      rest.prefixItems = Array.from({ length }, (_, index) => schema.prefixItems?.[index] ?? ANYTHING)
    }
    return rest
  }
}

function ownTerm(keywords: Subschema): Term {
  const { types = TYPES, values } = keywords
  if (types !== TYPES && types.length > 1)
    return { kind: 'anyOf', parts: types.map(type => ({ ...keywords, types: [type] })) }
  if (values === undefined) return { kind: 'plain', types, keywords }
  const listed = new Set([...values.values()].map(typeOf))
  return { kind: 'plain', types: [...listed].filter(type => hasType(types, type)), keywords }
}

export function typeOf(value: Json): Type {
  if (value instanceof JsonNumber) return isInteger(decimalOf(value.text)) ? 'integer' : 'number'
  if (value === null) return 'null'
  if (isArray(value)) return 'array'
  return isObject(value) ? 'object' : (typeof value as Type)
}
