// Whether no value fits two schemas. False also means that it is not known.
import { compareDecimals } from '../decimal.ts'
import { BOUNDS, type Bound, type Subschema, TYPES, type Type } from '../model.ts'
import type { Comparer } from './difference.ts'
import { type Combined, isIntersection, isUnion, mayBe, type Plain, type Term } from './terms.ts'

const DEPTH_MAX = 8
const RANGES: readonly [upper: Bound, lower: Bound][] = [
  ['maxLength', 'minLength'],
  ['maxItems', 'minItems'],
  ['maximum', 'minimum'],
  ['maximum', 'exclusiveMinimum'],
  ['exclusiveMaximum', 'minimum'],
  ['exclusiveMaximum', 'exclusiveMinimum']
]

export function areDisjoint(a: Term, b: Term, comparer: Comparer, depth = 0): boolean {
  comparer.steps.take(2)
  if (depth > DEPTH_MAX) return false
  for (const [one, other] of [[a, b] as const, [b, a] as const]) {
    const excludesOther = (part: Subschema): boolean => areDisjoint(comparer.terms.of(part), other, comparer, depth + 1)
    if (isUnion(one)) return (one as Combined).parts.every(excludesOther)
    if (isIntersection(one)) return (one as Combined).parts.some(excludesOther)
  }
  if (a.kind !== 'plain' || b.kind !== 'plain') return false
  const first = a.keywords.values
  const second = b.keywords.values
  if (first && second) {
    comparer.steps.take(first.size)
    if (![...first.keys()].some(key => second.has(key))) return true
  }
  const shared = TYPES.filter(type => type !== 'integer' && mayBe(a.types, type) && mayBe(b.types, type))
  return shared.every(type => excludes(a, b, type, comparer, depth) || excludes(b, a, type, comparer, depth))
}

/** Among the values of one type. */
function excludes(
  { keywords: a }: Plain,
  { keywords: b }: Plain,
  type: Type,
  comparer: Comparer,
  depth: number
): boolean {
  if (type !== 'object') {
    return RANGES.some(([upper, lower]) => {
      const most = a.bounds?.get(upper)
      const least = b.bounds?.get(lower)
      if (BOUNDS[upper] !== type || !most || !least) return false
      return compareDecimals(most, least) < (`${upper}${lower}`.includes('exclusive') ? 1 : 0)
    })
  }
  const termOf = (schema: Subschema, name: string): Term =>
    comparer.terms.of(
      schema.properties?.get(name) ?? (schema.patternProperties?.size ? undefined : schema.additionalProperties)
    )
  for (const name of a.required ?? [])
    if (areDisjoint(termOf(a, name), termOf(b, name), comparer, depth + 1)) return true
  return false
}
