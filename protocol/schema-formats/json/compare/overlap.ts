// `oneOf` refuses a value that two branches accept, so a branch that is new or wider must fit no value of the others.
import type { Subschema } from '../model.ts'
import { type Comparer, type Differences, NONE } from './difference.ts'
import { areDisjoint } from './disjoint.ts'
import { hasDefault } from './objects.ts'
import { ANY, type Combined, isImpossible, isPlain, type Plain, type Term } from './terms.ts'

export interface Written {
  /** One term, or the branches of a `oneOf`. */
  readonly branches: readonly Term[]
  /** For each of them, the index of the reader's branch that reads it. */
  readonly partners: readonly number[]
  /** What every written value fits as well. */
  readonly beside: readonly Term[]
}

const OBJECT: Plain = { kind: 'plain', types: ['object'], keywords: { types: ['object'] } }
const OBJECT_KEYWORDS = ['properties', 'patternProperties', 'additionalProperties', 'required', 'dependentRequired']

export function overlap({ branches, partners, beside }: Written, reader: Combined, comparer: Comparer): Differences {
  if (reader.kind !== 'oneOf' || comparer.isLenient) return NONE
  const owners = new Map(partners.map((partner, index) => [partner, branches[index] as Term]))
  // A value that is no object fits all such branches, so the writer has refused it.
  const known = branches.filter(each => limitsOnlyObjects(each, comparer)).length > 1 ? [...beside, OBJECT] : beside
  const written = branches.map(each => comparer.terms.conditionsOf([each, ...known]))
  comparer.steps.take(reader.parts.length + branches.length * known.length)
  for (const [index, part] of reader.parts.entries()) {
    const branch = comparer.terms.of(part)
    const owner = owners.get(index)
    // A branch that accepts no more than its partner accepts no value of the writer's other branches.
    if (owner !== undefined && (branches.length === 1 || comparer.compareTerms(branch, owner).length === 0)) continue
    const read = comparer.terms.conditionsOf([branch])
    const mayOverlap = (terms: readonly Term[]): boolean =>
      !areDisjoint([...terms, ...read], comparer) &&
      !areOtherEvents(terms, read, comparer) &&
      !written.some(rival => rival !== terms && overlapsNoMoreThan(rival, terms, read, comparer))
    if (written.some((each, at) => partners[at] !== index && mayOverlap(each)))
      return [{ kind: 'ONE_OF_BRANCHES_OVERLAP', path: '', subject: String(index + 1) }]
  }
  return NONE
}

function limitsOnlyObjects(term: Term, { terms }: Comparer): boolean {
  const isForObjects = (keyword: string): boolean => OBJECT_KEYWORDS.includes(keyword)
  return terms.conditionsOf([term]).every(each => isPlain(each) && Object.keys(each.keywords).every(isForObjects))
}

const isObject = (terms: readonly Term[]): boolean =>
  terms.some(each => each !== OBJECT && isPlain(each) && each.types.join() === 'object')

/** A topic with several types of event has a `oneOf` of objects, and Confluent's registry lets it grow. They count as
 *  different if the other type refuses an object that has just the written type's properties. */
function areOtherEvents(written: readonly Term[], read: readonly Term[], comparer: Comparer): boolean {
  if (!isObject(written) || !isObject(read)) return false
  const own = written.filter(isPlain).map(each => each.keywords)
  const declared = own.flatMap(each => [...(each.properties ?? [])])
  const names = new Set([...declared.map(([name]) => name), ...own.flatMap(each => [...(each.required ?? [])])])
  comparer.steps.take(names.size * read.length)
  // A union or a condition may declare further properties.
  const areAllKnown = declared.length > 0 && own.length === written.length
  if (areAllKnown && read.some(each => isPlain(each) && refusesNames(each.keywords, names, comparer))) return true
  // pydantic does not require a tag that has a default, but writes it.
  const isTag = (schema: Subschema): boolean =>
    hasDefault(schema) &&
    comparer.terms.conditionsOf([comparer.terms.of(schema)]).some(each => isPlain(each) && each.keywords.values)
  const required = new Set(declared.filter(([, schema]) => isTag(schema)).map(([name]) => name))
  return required.size > 0 && areDisjoint([{ ...OBJECT, keywords: { required } }, ...written, ...read], comparer)
}

/** The writer has refused the objects that also fit its branch `rival`. If that is an open object, a valid record of
 *  the written type has a property on which the two disagree. True if `read` refuses all such records. */
function overlapsNoMoreThan(
  rival: readonly Term[],
  written: readonly Term[],
  read: readonly Term[],
  comparer: Comparer
): boolean {
  const { terms, steps } = comparer
  steps.take(rival.length * written.length)
  if (!isObject(written) || !written.every(isPlain)) return false
  const own = written.map(each => each.keywords)
  if (!own.some(each => each.properties?.size) || own.some(each => each.patternProperties?.size)) return false
  const isHarmless = ([name, rule]: [string, Subschema]): boolean => {
    const declared = own.flatMap(each => each.properties?.get(name) ?? (each.required?.has(name) ? ANY.keywords : []))
    if (declared.length === 0 || declared.some(each => comparer.compare(each, rule).length === 0)) return true
    return areDisjoint([{ ...OBJECT, keywords: { required: new Set([name]) } }, ...written, ...read], comparer)
  }
  return rival.every(term => {
    if (!isPlain(term) || !term.types.includes('object')) return false
    if (written.includes(term)) return true
    const { types: _, properties, required, additionalProperties, ...others } = term.keywords
    if (Object.keys(others).length > 0 || terms.of(additionalProperties) !== ANY) return false
    steps.take(((properties?.size ?? 0) + (required?.size ?? 0)) * own.length)
    const hasRequired = [...(required ?? [])].every(name => own.some(each => each.required?.has(name)))
    return hasRequired && [...(properties ?? [])].every(isHarmless)
  })
}

function refusesNames(schema: Subschema, names: ReadonlySet<string>, comparer: Comparer): boolean {
  const { required, properties, patternProperties, additionalProperties } = schema
  comparer.steps.take(required?.size ?? 0)
  if ([...(required ?? [])].some(name => !names.has(name))) return true
  const isClosed = !patternProperties?.size && isImpossible(comparer.terms.of(additionalProperties))
  return isClosed && [...names].some(name => !properties?.has(name))
}
