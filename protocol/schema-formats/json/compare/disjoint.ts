// Whether no value fits all of several schemas. False also means that it is not known. Their keywords are taken
// together, because one part may require a property whose values another part limits.
import { type Json, JsonNumber } from '../../base/json-tree.ts'
import { compareDecimals, type Decimal, decimalOf } from '../decimal.ts'
import { BOUNDS, type Bound, type Subschema, TYPES, type Type } from '../model.ts'
import { excludeEachOther } from '../patterns.ts'
import type { Comparer } from './difference.ts'
import { rulesFor } from './objects.ts'
import { type Combined, hasType, isPlain, isUnion, mayBe, type Plain, type Term, typeOf } from './terms.ts'

const DEPTH_MAX = 8
const RANGES: readonly [upper: Bound, lower: Bound][] = [
  ['maxLength', 'minLength'],
  ['maxItems', 'minItems'],
  ['maxProperties', 'minProperties'],
  ['maximum', 'minimum'],
  ['maximum', 'exclusiveMinimum'],
  ['exclusiveMaximum', 'minimum'],
  ['exclusiveMaximum', 'exclusiveMinimum']
]

/** What a value must fit, and from `not`, what it must not fit. */
interface Conditions {
  readonly wanted: readonly Plain[]
  readonly unwanted: readonly Plain[]
}

export function areDisjoint(terms: readonly Term[], comparer: Comparer): boolean {
  // Mostly a tag at the top decides, and the other properties need no walk.
  return haveNoValue(terms, comparer, 1) || haveNoValue(terms, comparer, DEPTH_MAX)
}

function haveNoValue(terms: readonly Term[], comparer: Comparer, levels: number): boolean {
  if (levels < 0) return false
  const all = comparer.terms.conditionsOf(terms)
  comparer.steps.take(1 + all.length ** 2 / 4)
  const negated = all.flatMap(each => (each.kind === 'not' ? [comparer.terms.of(each.parts[0])] : []))
  if (contradict({ wanted: all.filter(isPlain), unwanted: negated.filter(isPlain) }, comparer, levels)) return true
  const union = all.find(isUnion) as Combined | undefined
  const others = all.filter(each => each !== union)
  return union?.parts.every(part => haveNoValue([comparer.terms.of(part), ...others], comparer, levels - 1)) ?? false
}

function contradict(conditions: Conditions, comparer: Comparer, levels: number): boolean {
  const { wanted, unwanted } = conditions
  const listed = wanted.find(each => each.keywords.values)?.keywords.values
  comparer.steps.take(((listed?.size ?? 0) * (wanted.length + unwanted.length)) / 2)
  if (listed && [...listed].every(([key, value]) => refuse(conditions, key, value, comparer))) return true
  const schemas = wanted.map(each => each.keywords)
  const shared = TYPES.filter(type => type !== 'integer' && wanted.every(each => mayBe(each.types, type)))
  return shared.every(type => {
    if (unwanted.some(each => hasOnly(each, 'types') && hasType(each.types, type))) return true
    if (haveEmptyRange(schemas, type)) return true
    if (type === 'object') return haveNoObject(conditions, comparer, levels)
    if (type === 'array') return haveNoArray(schemas, comparer, levels)
    const patterns = type === 'string' ? schemas.flatMap(each => each.pattern ?? []) : []
    for (const each of patterns) comparer.steps.take((patterns.length * each.length) / 20)
    return patterns.some(one => patterns.some(other => excludeEachOther(one, other)))
  })
}

/** Beside its types. */
const hasOnly = ({ keywords }: Plain, keyword: keyof Subschema): boolean =>
  Object.keys(keywords).every(each => each === keyword || each === 'types')

function refuse({ wanted, unwanted }: Conditions, key: string, value: Json, comparer: Comparer): boolean {
  const type = typeOf(value)
  const lists = ({ types, keywords }: Plain): boolean => hasType(types, type) && (keywords.values?.has(key) ?? true)
  if (!wanted.every(lists) || unwanted.some(each => hasOnly(each, 'values') && lists(each))) return true
  const schemas = wanted.map(each => each.keywords)
  const isOutside = (size: Decimal, lower: Bound, upper: Bound): boolean =>
    haveEmptyRange([...schemas, { bounds: new Map([lower, upper].map(each => [each, size])) }], BOUNDS[lower])
  comparer.steps.take(key.length / 20)
  if (value instanceof JsonNumber) return isOutside(decimalOf(value.text), 'minimum', 'maximum')
  if (typeof value !== 'string') return false
  if (isOutside(decimalOf(String([...value].length)), 'minLength', 'maxLength')) return true
  return schemas.some(({ pattern }) => pattern !== undefined && comparer.matches(pattern, value) === false)
}

function haveEmptyRange(schemas: readonly Subschema[], type: Type): boolean {
  const limits = (bound: Bound): Decimal[] => schemas.flatMap(each => each.bounds?.get(bound) ?? [])
  if (!schemas.some(each => each.bounds)) return false
  return RANGES.some(([upper, lower]) => {
    const gap = `${upper}${lower}`.includes('exclusive') ? 1 : 0
    const lowest = BOUNDS[upper] === type ? limits(lower) : []
    return limits(upper).some(most => lowest.some(least => compareDecimals(most, least) < gap))
  })
}

function haveNoObject({ wanted, unwanted }: Conditions, comparer: Comparer, levels: number): boolean {
  const required = new Set(wanted.flatMap(each => [...(each.keywords.required ?? [])]))
  comparer.steps.take((required.size * wanted.length) / 10)
  for (const each of unwanted) {
    const names = [...(each.keywords.required ?? [])]
    comparer.steps.take(names.length)
    if (hasOnly(each, 'required') && hasType(each.types, 'object') && names.every(name => required.has(name)))
      return true
  }
  for (const name of levels > 0 ? required : []) {
    const rules = wanted.flatMap(each => rulesFor(each.keywords, name, comparer).certain)
    const terms = rules.map(each => comparer.terms.of(each))
    if (haveNoValue(terms, comparer, levels - 1)) return true
  }
  return false
}

function haveNoArray(schemas: readonly Subschema[], comparer: Comparer, levels: number): boolean {
  const isRequired = (index: number): boolean =>
    schemas.some(each => index < Number(each.bounds?.get('minItems')?.text))
  // All items after the longest tuple have the same schemas.
  const last = schemas.reduce((most, each) => Math.max(most, each.prefixItems?.length ?? 0), 0)
  for (let index = 0; levels > 0 && index <= last && isRequired(index); index++) {
    const terms = schemas.map(each => comparer.terms.of(each.prefixItems?.[index] ?? each.items))
    comparer.steps.take(terms.length)
    if (haveNoValue(terms, comparer, levels - 1)) return true
  }
  return false
}
