// The schema in the body of a request, and the stored versions that are the same schema.
import { SCHEMA_TYPES, type Schema } from '../../../../protocol/schema-formats/base/format.ts'
import {
  type Content,
  checkRuleNames,
  type Fields,
  guidOf,
  hasSameAdditions,
  INT32_MAX,
  isSameContent,
  mergeMetadata,
  mergeRuleSets,
  metadataIn,
  type Reference,
  referencesIn,
  ruleSetIn
} from '../content.ts'
import { invalidSchema, tooLarge } from '../errors.ts'
import { missingReference } from '../parser.ts'
import type { Version } from '../records.ts'
import { LATEST } from '../request.ts'
import { subjectOfReference } from '../state.ts'
import { configOf, findVersion, orInvalid, type Situation } from './situation.ts'

export const SCHEMA_CHARACTERS_MAX = 1_000_000
/** The most texts of other registries that are parsed to find one schema. */
const CANDIDATES_MAX = 1000
/** A metadata property in which the registry keeps the number of the version. */
const VERSION_PROPERTY = 'confluent:version'

export interface Body extends Content {
  readonly id: number | null
  readonly version: number | null
}

export interface Offered {
  /** With this registry's print of the text. */
  readonly content: Content
  readonly schema: Schema
  readonly isNormalized: boolean
}

/** An empty text stands for that of the latest version. */
export function bodyIn(situation: Situation, subject: string): Body {
  const { fields } = situation.request
  const schemaType = SCHEMA_TYPES.find(each => each === (fields.schemaType || 'AVRO'))
  if (schemaType === undefined) throw invalidSchema(`Invalid schema type: use one of ${SCHEMA_TYPES.join(', ')}`)
  const schema = fields.schema ?? ''
  if (typeof schema !== 'string') throw invalidSchema('Invalid schema: "schema" must be a string that holds its text')
  if (schema.length > SCHEMA_CHARACTERS_MAX) throw tooLarge(`A schema may have ${SCHEMA_CHARACTERS_MAX} characters`)
  if ([fields.schemaTagsToAdd, fields.schemaTagsToRemove].some(each => Array.isArray(each) && each.length > 0)) {
    throw invalidSchema('This registry does not edit tags. Put them into the text or the metadata of the schema')
  }
  const additions = { metadata: metadataIn(fields.metadata), ruleSet: ruleSetIn(fields.ruleSet) }
  checkRuleNames(additions.ruleSet)
  const numbers = { id: numberIn(fields, 'id', 0), version: numberIn(fields, 'version', 1) }
  if (schema.trim() !== '') {
    return { schemaType, schema, references: referencesIn(fields.references), ...additions, ...numbers }
  }
  const latest = situation.state.latest(subject)
  if (latest === undefined) throw invalidSchema('Empty schema')
  return {
    schemaType: latest.schemaType,
    schema: latest.schema,
    references: latest.references,
    ...additions,
    ...numbers
  }
}

/** Clients send -1 or 0 for a number that they leave open. */
function numberIn(fields: Fields, key: string, least: number): number | null {
  const value = fields[key] ?? -1
  const number = typeof value === 'string' ? Number(value) : value
  if (typeof number !== 'number' || !Number.isInteger(number) || number > INT32_MAX) {
    throw invalidSchema(`"${key}" must be a whole number up to ${INT32_MAX}`)
  }
  return number < least ? null : number
}

/** Replaces -1 by the latest version. A new schema may refer only to live versions. */
export function resolvedReferences(situation: Situation, subject: string, body: Body, isNew: boolean): Reference[] {
  const { state, rights } = situation
  return body.references.map(reference => {
    const name = subjectOfReference(reference, subject)
    const target = findVersion(state, name, reference.version, !isNew && reference.version !== LATEST)
    if (target === null || !rights.mayRead(state, [target])) rights.require('DESCRIBE', name)
    if (target === null) throw invalidSchema(`Invalid schema: ${missingReference(reference).message}`)
    return { ...reference, version: target.version }
  })
}

export function offeredIn(situation: Situation, subject: string, body: Body, isNew: boolean): Offered {
  const { request, state, parser } = situation
  const config = configOf(situation, subject)
  const isNormalized = request.flag('normalize') || config.normalize === true
  const references = resolvedReferences(situation, subject, body, isNew)
  const given = { schemaType: body.schemaType, references, metadata: body.metadata, ruleSet: body.ruleSet }
  const isStrict = isNew && config.validateNewSchemas !== false
  return orInvalid(() => {
    const schema = parser.parse(state, subject, { ...given, schema: body.schema }, isStrict)
    const content = isNormalized
      ? { ...given, references: sorted(references), schema: schema.normalized() }
      : { ...given, schema: schema.text }
    return { content, schema, isNormalized }
  })
}

function sorted(references: readonly Reference[]): readonly Reference[] {
  const order = (a: string, b: string): number => (a < b ? -1 : Number(a > b))
  const distinct = new Map(references.map(each => [JSON.stringify(each), each]))
  return [...distinct.values()].sort(
    (a, b) => order(a.name, b.name) || order(a.subject, b.subject) || a.version - b.version
  )
}

/** Adds the metadata and the rules of the latest version where the body has none, and those of the config. `number` is
 *  that of the version that the schema is to become. */
export function inheriting(situation: Situation, subject: string, offered: Offered, number: number): Offered {
  const config = configOf(situation, subject)
  const latest = situation.state.latest(subject)
  const { content } = offered
  let metadata = mergeMetadata([config.defaultMetadata, content.metadata ?? latest?.metadata, config.overrideMetadata])
  if (metadata?.properties?.[VERSION_PROPERTY] !== undefined) {
    metadata = mergeMetadata([metadata, { properties: { [VERSION_PROPERTY]: String(number) } }])
  }
  const ruleSet = mergeRuleSets([config.defaultRuleSet, content.ruleSet ?? latest?.ruleSet, config.overrideRuleSet])
  return { ...offered, content: { ...content, metadata, ruleSet } }
}

/** The versions that are the offered schema and that `accepts`, in ascending order of their numbers. */
export function equalVersions(
  situation: Situation,
  offered: Offered,
  accepts: (version: Version) => boolean
): Version[] {
  const { state } = situation
  const { content } = offered
  const found = [...state.withGuid(guidOf(content))].filter(each => accepts(each) && isSameContent(each, content))
  if (found.length === 0) found.push(...printedDifferently(situation, offered, accepts))
  return found.sort((a, b) => a.version - b.version)
}

/** The newest version of a subject that is the offered schema, as it is or with what it would inherit. */
export function versionWith(situation: Situation, subject: string, offered: Offered, withDeleted: boolean) {
  const accepts = (each: Version): boolean => each.subject === subject && (withDeleted || !each.deleted)
  const inherited = inheriting(situation, subject, offered, situation.state.latest(subject)?.version ?? 1)
  const forms = hasSameAdditions(inherited.content, offered.content) ? [offered] : [inherited, offered]
  for (const form of forms) {
    const found = equalVersions(situation, form, accepts)
    if (found.length > 0) return found.findLast(each => !each.deleted) ?? (found.at(-1) as Version)
  }
  return null
}

/** Searches the texts that came from other registries. Only those with the schema's longest words are parsed. */
function printedDifferently(situation: Situation, offered: Offered, accepts: (version: Version) => boolean): Version[] {
  const { state, parser } = situation
  const { content, isNormalized } = offered
  if (state.notOwnPrints.size === 0) return []
  // A print may add or drop this keyword of Avro.
  const words = [...new Set(content.schema.match(/\w+/g))].filter(each => each !== 'namespace' && each.length > 4)
  const longest = words.sort((a, b) => b.length - a.length).slice(0, 4)
  const candidates: Version[] = []
  for (const each of state.notOwnPrints) {
    if (each.schemaType !== content.schemaType || !accepts(each)) continue
    if (longest.every(word => each.schema.includes(word))) candidates.push(each)
  }
  const printed = candidates.slice(-CANDIDATES_MAX).flatMap(version => {
    situation.checkTime()
    const comparable = isNormalized ? { ...version, references: sorted(version.references) } : version
    const prints = hasSameAdditions(comparable, content) ? parser.printsOf(state, version) : null
    return prints === null ? [] : [{ version, ...prints }]
  })
  const same = printed.filter(each => each.text === content.schema)
  if (same.length > 0 || printed.length === 0) return same.map(each => each.version)
  // Karapace has sorted the keys of what a client registered.
  const normalized = orInvalid(() => offered.schema.normalized())
  return printed.filter(each => each.normalized === normalized).map(each => each.version)
}
