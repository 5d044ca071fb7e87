// Compares the keywords of two subschemas that are no combinations, one keyword at a time.
import { printJson } from '../../base/json-tree.ts'
import { compareDecimals, isMultiple } from '../decimal.ts'
import { BOUNDS, isUpper, type Subschema, TYPES } from '../model.ts'
import { compareArrays } from './arrays.ts'
import { type Comparer, changed, type Difference, type Differences, NONE } from './difference.ts'
import { compareObjects } from './objects.ts'
import { hasType, isUnion, mayBe, type Plain, type Term, typeOf } from './terms.ts'

const CHOICES_SHOWN = 8
/** Texts are compared by their characters. */
const CHARACTERS_PER_STEP = 100

export function comparePlain(writer: Plain, reader: Plain, comparer: Comparer): Differences {
  const { types, keywords: written } = writer
  const read = reader.keywords
  const allowed = read.types ?? TYPES
  if (!types.every(type => hasType(allowed, type))) {
    const kind = types.includes('number') && types.length === 1 && allowed[0] === 'integer' ? 'NARROWED' : 'CHANGED'
    return [changed(`TYPE_${kind}`, 'type', typeText(writer, comparer), typeText(reader, comparer))]
  }
  const found = [...compareValues(writer, read, comparer), ...compareBounds(writer, read, comparer)]
  if (read.outside !== undefined && read.outside !== written.outside)
    found.push(changed('TYPE_CHANGED', '$ref', written.outside, read.outside))
  comparer.steps.take(((read.pattern?.length ?? 0) + (read.outside?.length ?? 0)) / CHARACTERS_PER_STEP)
  if (mayBe(types, 'string') && read.pattern !== undefined && read.pattern !== written.pattern) {
    const kind = written.pattern === undefined ? 'PATTERN_ADDED' : 'PATTERN_CHANGED'
    found.push(changed(kind, 'pattern', written.pattern, read.pattern))
  }
  return found.concat(
    mayBe(types, 'number') ? compareMultiples(written, read, comparer) : NONE,
    mayBe(types, 'array') ? compareArrays(written, read, comparer) : NONE,
    mayBe(types, 'object') ? compareObjects(written, read, comparer) : NONE
  )
}

/** `string`, `null or object`. */
export function typeText(term: Term, comparer: Comparer, isBranch = false): string {
  if (term.kind === 'plain') {
    const types = term.keywords.types ?? term.types
    return types === TYPES ? 'any' : types.join(' or ') || 'none (false)'
  }
  if (isBranch || !isUnion(term)) return term.kind === 'keywords' ? 'allOf' : term.kind
  const shown = term.parts.slice(0, CHOICES_SHOWN).map(part => typeText(comparer.terms.of(part), comparer, true))
  return shown.join(' or ') + (term.parts.length > CHOICES_SHOWN ? ` or ${term.parts.length - CHOICES_SHOWN} more` : '')
}

function compareValues({ types, keywords }: Plain, read: Subschema, { steps }: Comparer): Differences {
  if (read.values === undefined) return NONE
  if (keywords.values === undefined) return [{ kind: 'PRODUCT_TYPE_EXTENDED', path: '', subject: 'enum' }]
  const lost: string[] = []
  let kept = 0
  for (const [key, value] of keywords.values) {
    steps.take(1 + key.length / CHARACTERS_PER_STEP)
    if (read.values.has(key)) kept++
    else if (lost.length < CHOICES_SHOWN && hasType(types, typeOf(value))) {
      lost.push(printJson(value))
      steps.take((lost.at(-1) as string).length / 5)
    }
  }
  const kind = kept === read.values.size ? 'ENUM_ARRAY_NARROWED' : 'ENUM_ARRAY_CHANGED'
  return lost.length === 0 ? NONE : [{ kind, path: '', subject: lost.join(', ') }]
}

function compareBounds({ types, keywords }: Plain, read: Subschema, { steps }: Comparer): Differences {
  const found: Difference[] = []
  for (const [bound, limit] of read.bounds ?? []) {
    if (!mayBe(types, BOUNDS[bound]) || bound.endsWith('Contains')) continue
    steps.take(1 + limit.digits.length / CHARACTERS_PER_STEP)
    const before = keywords.bounds?.get(bound)
    if (before !== undefined && compareDecimals(limit, before) !== (isUpper(bound) ? -1 : 1)) continue
    const change = before === undefined ? 'ADDED' : isUpper(bound) ? 'DECREASED' : 'INCREASED'
    const kind = `${bound.replace(/[A-Z]/, '_$&').toUpperCase()}_${change}`
    found.push(changed(kind, bound, before?.text, limit.text))
  }
  return found
}

function compareMultiples(
  { multipleOf: before }: Subschema,
  { multipleOf }: Subschema,
  { steps }: Comparer
): Differences {
  if (multipleOf === undefined) return NONE
  if (before === undefined) return [changed('MULTIPLE_OF_ADDED', 'multipleOf', undefined, multipleOf.text)]
  steps.take(before.digits.length + multipleOf.digits.length)
  if (compareDecimals(before, multipleOf) === 0 || isMultiple(before, multipleOf)) return NONE
  const kind = isMultiple(multipleOf, before) ? 'MULTIPLE_OF_EXPANDED' : 'MULTIPLE_OF_CHANGED'
  return [changed(kind, 'multipleOf', before.text, multipleOf.text)]
}
