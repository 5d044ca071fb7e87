// Compares the keywords for objects. An object is open if it allows any property that it does not declare, closed if it
// allows none, and else partly open.
import type { Subschema } from '../model.ts'
import { propertyStep, quoted } from '../paths.ts'
import { excludeEachOther } from '../patterns.ts'
import { below, type Comparer, type Difference, type Differences, NONE, stricter, summed } from './difference.ts'
import { ANY, isImpossible } from './terms.ts'

/** Undefined allows everything. */
type Rule = Subschema | undefined

/** The schemas that a property's value must fit. */
interface Rules {
  readonly certain: Rule[]
  /** They depend on a pattern that RE2 cannot express. */
  readonly possible: { rule: Rule; pattern?: string }[]
}

export function compareObjects(writer: Subschema, reader: Subschema, comparer: Comparer): Differences {
  const found: Difference[] = []
  const names = new Set([
    ...(writer.properties?.keys() ?? []),
    ...(reader.properties?.keys() ?? []),
    ...(reader.required ?? [])
  ])
  comparer.steps.take(2 * names.size)
  for (const name of names) {
    const ofValue = compareProperty(writer, reader, name, comparer)
    const isExplained = ofValue[0]?.kind.startsWith('REQUIRED_PROPERTY') && ofValue[0].path === ''
    const all = isExplained ? ofValue : ofValue.concat(compareRequired(writer, reader, name, comparer))
    if (all.length > 0) found.push(...below(propertyStep(name), all))
  }
  return found.concat(
    compareUndeclared(writer, reader, comparer),
    compareDependencies(writer, reader, comparer),
    reader.propertyNames ? below('.(names)', stricter(compareNames(writer, reader, comparer))) : NONE
  )
}

function compareProperty(writer: Subschema, reader: Subschema, name: string, comparer: Comparer): Differences {
  const written = writer.properties?.get(name)
  const read = reader.properties?.get(name)
  if (!written && !read) return NONE
  const writerRules = rulesFor(writer, name, comparer)
  const readerRules = rulesFor(reader, name, comparer)
  const follows = (rule: Rule, samePattern: Rule): Differences => {
    const known = samePattern ? [...writerRules.certain, samePattern] : writerRules.certain
    const ofKnown = known.map(each => comparer.compare(each, rule))
    if (ofKnown.some(each => each.length === 0)) return NONE
    return ofKnown[0] ?? writerRules.possible.flatMap(each => comparer.compare(each.rule, rule))
  }
  const found = [
    ...readerRules.certain.flatMap(rule => follows(rule, undefined)),
    ...readerRules.possible.flatMap(({ rule, pattern }) =>
      follows(rule, pattern === undefined ? undefined : writer.patternProperties?.get(pattern))
    )
  ]
  if (found.length === 0 || (written && read)) return found
  if (read) {
    if (comparer.terms.of(writerRules.certain[0]) !== ANY)
      return summed('PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL', 'further properties', found)
    const isRequired = reader.required?.has(name)
    const withDefault = hasDefault(read)
    if (comparer.isLenient && (!isRequired || withDefault)) return NONE
    const what = isRequired ? `REQUIRED_PROPERTY${withDefault ? '_WITH_DEFAULT' : ''}` : 'OPTIONAL_PROPERTY'
    return [{ kind: `${what}_ADDED_TO_OPEN_CONTENT_MODEL`, path: '' }]
  }
  if (!isImpossible(comparer.terms.of(readerRules.certain[0])))
    return summed('PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL', 'further properties', found)
  return comparer.isLenient ? NONE : [{ kind: 'PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL', path: '' }]
}

export function rulesFor(schema: Subschema, name: string, comparer: Comparer): Rules {
  const declared = schema.properties?.get(name)
  const { certain, possible }: Rules = { certain: declared ? [declared] : [], possible: [] }
  for (const [pattern, rule] of schema.patternProperties ?? []) {
    const matches = comparer.matches(pattern, name)
    if (matches === undefined) possible.push({ rule, pattern })
    else if (matches) certain.push(rule)
  }
  if (certain.length > 0) return { certain, possible }
  const rule = schema.additionalProperties
  return possible.length === 0 ? { certain: [rule], possible } : { certain, possible: [...possible, { rule }] }
}

function compareRequired(writer: Subschema, reader: Subschema, name: string, comparer: Comparer): Differences {
  if (!reader.required?.has(name) || writer.required?.has(name)) return NONE
  const written = writer.properties?.get(name)
  const read = reader.properties?.get(name)
  if (read && hasDefault(read)) return NONE
  // Confluent overlooks a required name that is not among the declared properties.
  if (!written && !read && reader.properties) return NONE
  if (written || !read) return [{ kind: 'REQUIRED_ATTRIBUTE_ADDED', path: '' }]
  const isOpen = !writer.patternProperties?.size && comparer.terms.of(writer.additionalProperties) === ANY
  return [{ kind: `REQUIRED_PROPERTY_ADDED_TO_${isOpen ? 'OPEN' : 'UNOPEN'}_CONTENT_MODEL`, path: '' }]
}

export const hasDefault = (schema: Subschema): boolean => (schema.hasDefault ?? schema.refs?.[0]?.hasDefault) === true

/** The properties that neither side declares. */
function compareUndeclared(writer: Subschema, reader: Subschema, comparer: Comparer): Differences {
  const found = [...compareAdditional(writer.additionalProperties, reader.additionalProperties, comparer)]
  const add = (pattern: string, inner: Differences): void => {
    if (inner.length > 0) found.push(...below(`[${quoted(pattern)}]`, stricter(inner)))
  }
  for (const [pattern, read] of reader.patternProperties ?? []) {
    const written = writer.patternProperties?.get(pattern)
    add(
      pattern,
      written ? comparer.compare(written, read) : compareAdditional(writer.additionalProperties, read, comparer)
    )
    for (const [other, rule] of written ? [] : (writer.patternProperties ?? [])) {
      comparer.steps.take(2 + (pattern.length + other.length) / 20)
      if (!excludeEachOther(pattern, other)) add(pattern, comparer.compare(rule, read))
    }
  }
  for (const [pattern, written] of writer.patternProperties ?? []) {
    comparer.steps.take(1)
    if (!reader.patternProperties?.has(pattern))
      add(pattern, compareAdditional(written, reader.additionalProperties, comparer))
  }
  return found
}

function compareAdditional(written: Rule, read: Rule, comparer: Comparer): Differences {
  const found = comparer.compare(written, read)
  if (found.length === 0) return NONE
  const isClosed = isImpossible(comparer.terms.of(read))
  if (!isClosed && comparer.terms.of(written) !== ANY) return below('.*', found)
  if (comparer.isLenient) return NONE
  return [{ kind: `ADDITIONAL_PROPERTIES_${isClosed ? 'REMOVED' : 'NARROWED'}`, path: '', subject: 'properties' }]
}

const ANY_NAME: Subschema = { types: ['string'] }

function compareNames(writer: Subschema, reader: Subschema, comparer: Comparer): Differences {
  const ofAny = comparer.compare(ANY_NAME, reader.propertyNames)
  return ofAny.length > 0 && writer.propertyNames ? comparer.compare(writer.propertyNames, reader.propertyNames) : ofAny
}

function compareDependencies(writer: Subschema, reader: Subschema, comparer: Comparer): Differences {
  const found: Difference[] = []
  for (const [name, needed] of reader.dependentRequired ?? []) {
    comparer.steps.take(1 + needed.size)
    const before = writer.dependentRequired?.get(name)
    const added = [...needed].filter(each => !before?.has(each))
    if (added.length === 0) continue
    const change = !before ? 'ADDED' : needed.size - added.length === before.size ? 'EXTENDED' : 'CHANGED'
    found.push({ kind: `DEPENDENCY_ARRAY_${change}`, path: propertyStep(name), subject: quoted(added[0] as string) })
  }
  for (const [name, read] of reader.dependentSchemas ?? []) {
    const written = writer.dependentSchemas?.get(name)
    const inner = comparer.compare(written, read)
    if (written) found.push(...inner)
    else if (inner.length > 0) found.push({ kind: 'DEPENDENCY_SCHEMA_ADDED', path: propertyStep(name) })
  }
  return found
}
