// The schema in the body of a request.
import { SCHEMA_TYPES, type Schema } from '../../../../../protocol/schema-formats/base/format.ts'
import {
  type Content,
  checkRuleNames,
  type Fields,
  INT32_MAX,
  mergeMetadata,
  mergeRuleSets,
  metadataIn,
  type Reference,
  referencesIn,
  ruleSetIn
} from '../content.ts'
import { invalidSchema, tooLarge } from '../errors.ts'
import { parseNew } from '../new-schemas.ts'
import { missingReference } from '../parser.ts'
import { LATEST } from '../request.ts'
import { subjectOfReference } from '../state.ts'
import { configOf, findVersion, orInvalid, type Situation } from './situation.ts'

export const SCHEMA_CHARACTERS_MAX = 1_000_000
/** A metadata property in which the registry keeps the number of the version. */
export const VERSION_PROPERTY = 'confluent:version'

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
export function numberIn(fields: Fields, key: string, least: number): number | null {
  const value = fields[key] ?? -1
  const number = typeof value === 'string' ? Number(value) : value
  if (typeof number !== 'number' || !Number.isInteger(number) || number > INT32_MAX) {
    throw invalidSchema(`"${key}" must be a whole number up to ${INT32_MAX}`)
  }
  return number < least ? null : number
}

/** Replaces -1 by the latest version. A new schema may refer only to live versions. */
export function resolvedReferences(situation: Situation, subject: string, body: Body, isNew: boolean): Reference[] {
  const { state, permissions } = situation
  return body.references.map(reference => {
    const name = subjectOfReference(reference, subject)
    const target = findVersion(state, name, reference.version, !isNew && reference.version !== LATEST)
    if (target === null || !permissions.mayRead(target)) permissions.require('DESCRIBE', name)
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
  const parse = (asNew: boolean): Schema => parser.parse(state, subject, { ...given, schema: body.schema }, asNew)
  return orInvalid(() => {
    const schema = isStrict ? parseNew(parse) : parse(false)
    const content = isNormalized
      ? { ...given, references: sorted(references), schema: schema.normalized() }
      : { ...given, schema: schema.text }
    return { content, schema, isNormalized }
  })
}

export function sorted(references: readonly Reference[]): readonly Reference[] {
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
