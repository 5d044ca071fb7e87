// What gives a schema its identity: its type and text, its references, its metadata and its rules. Metadata and rules
// have one form, with Confluent's order of keys and without empty parts, so that equal ones print the same.
import { createHash, hash as hashOnce } from 'node:crypto'
import type { SchemaType } from '../../../../protocol/schema-formats/base/format.ts'
import { guidOfHex } from '../../../../protocol/schema-formats/base/wire.ts'
import { invalidSchema, RegistryError } from './errors.ts'

export interface Reference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

type Texts = Readonly<Record<string, string>>

export interface Metadata {
  readonly tags?: Readonly<Record<string, readonly string[]>> | undefined
  readonly properties?: Texts | undefined
  readonly sensitive?: readonly string[] | undefined
}

/** Rules are stored for clients, which execute them. */
type Rule = Readonly<Record<string, string | boolean | readonly string[] | Texts | undefined>>

const RULE_LISTS = ['migrationRules', 'domainRules', 'encodingRules'] as const
export type RuleSet = { readonly [List in (typeof RULE_LISTS)[number]]?: readonly Rule[] | undefined } & {
  readonly enableAt?: string | undefined
}

export interface Content {
  readonly schemaType: SchemaType
  readonly references: readonly Reference[]
  readonly metadata: Metadata | undefined
  readonly ruleSet: RuleSet | undefined
  readonly schema: string
}

export type Fields = Readonly<Record<string, unknown>>

export const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

export const INT32_MAX = 2 ** 31 - 1

/** Reads a field that may be absent or null. */
function optional<T>(value: unknown, what: string, read: (value: unknown, what: string) => T): T | undefined {
  return value === undefined || value === null ? undefined : read(value, what)
}

function fields(value: unknown, what: string): Fields {
  if (!isFields(value)) throw invalidSchema(`${what} must be an object`)
  return value
}

function list(value: unknown, what: string): readonly unknown[] {
  if (!Array.isArray(value)) throw invalidSchema(`${what} must be a list`)
  return value
}

/** Java's JSON reader takes numbers and booleans for strings. */
function text(value: unknown, what: string): string {
  if (typeof value === 'object' || value === undefined) throw invalidSchema(`${what} must be a string`)
  return String(value)
}

function sortedTexts(value: unknown, what: string): readonly string[] | undefined {
  const texts = [...new Set(list(value, what).map(each => text(each, `each of ${what}`)))].sort()
  return texts.length === 0 ? undefined : texts
}

const byKey = <T>(record: Readonly<Record<string, T>>): [string, T][] =>
  Object.entries(record).sort(([a], [b]) => (a < b ? -1 : 1))

function sortedRecord<T>(value: unknown, what: string, read: (value: unknown, what: string) => T) {
  const entries = byKey(fields(value, what)).map(([key, each]) => [key, read(each, `${what}.${key}`)] as const)
  return entries.length === 0 ? undefined : Object.fromEntries(entries)
}

const NO_REFERENCES: readonly Reference[] = []

export function referencesIn(value: unknown): readonly Reference[] {
  const references = optional(value, 'references', list)?.map(each => {
    const { name, subject, version } = fields(each, 'a reference')
    const number = Number(text(version, 'the version of a reference'))
    if (!Number.isInteger(number) || Math.abs(number) > INT32_MAX) {
      throw invalidSchema('the version of a reference must be a whole number')
    }
    return {
      name: text(name, 'the name of a reference'),
      subject: text(subject, 'the subject of a reference'),
      version: number
    }
  })
  return references?.length ? references : NO_REFERENCES
}

export function metadataIn(value: unknown): Metadata | undefined {
  const given = optional(value, 'metadata', fields)
  if (given === undefined) return undefined
  return {
    tags: optional(given.tags, 'metadata.tags', (tags, what) =>
      sortedRecord(tags, what, (each, path) => sortedTexts(each, path) ?? [])
    ),
    properties: optional(given.properties, 'metadata.properties', (each, what) => sortedRecord(each, what, text)),
    sensitive: optional(given.sensitive, 'metadata.sensitive', sortedTexts)
  }
}

function ruleIn(value: unknown): Rule {
  const given = fields(value, 'a rule')
  const texts = (...keys: string[]): Rule =>
    Object.fromEntries(keys.map(key => [key, optional(given[key], `a rule's ${key}`, text)]))
  return {
    ...texts('name', 'doc', 'kind', 'mode', 'type'),
    tags: optional(given.tags, "a rule's tags", sortedTexts),
    params: optional(given.params, "a rule's params", (each, what) => sortedRecord(each, what, text)),
    ...texts('expr', 'onSuccess', 'onFailure'),
    disabled: given.disabled === true
  }
}

export function ruleSetIn(value: unknown): RuleSet | undefined {
  const given = optional(value, 'ruleSet', fields)
  if (given === undefined) return undefined
  const lists = RULE_LISTS.map(key => [key, optional(given[key], key, list)?.map(ruleIn)] as const)
  return {
    ...Object.fromEntries(lists.filter(([, rules]) => rules?.length)),
    enableAt: optional(given.enableAt, 'enableAt', text)
  }
}

/** Clients refer to a rule by its name. */
export function checkRuleNames(ruleSet: RuleSet | undefined): void {
  for (const key of RULE_LISTS) {
    const names = (ruleSet?.[key] ?? []).map(each => each.name)
    if (names.some(each => !each) || new Set(names).size < names.length) {
      throw new RegistryError(42210, `each of the ${key} needs a name of its own`)
    }
  }
}

/** Later parts take precedence. */
export function mergeMetadata(parts: readonly (Metadata | undefined)[]): Metadata | undefined {
  const given = parts.filter(each => each !== undefined)
  if (given.length < 2) return given[0]
  return metadataIn({
    tags: Object.fromEntries(given.flatMap(each => Object.entries(each.tags ?? {}))),
    properties: Object.fromEntries(given.flatMap(each => Object.entries(each.properties ?? {}))),
    sensitive: given.flatMap(each => each.sensitive ?? [])
  })
}

/** A rule replaces that of the same name in an earlier part. */
export function mergeRuleSets(parts: readonly (RuleSet | undefined)[]): RuleSet | undefined {
  const given = parts.filter(each => each !== undefined)
  if (given.length < 2) return given[0]
  const lists = RULE_LISTS.map(key => {
    const rules = given.flatMap(each => each[key] ?? [])
    const last = new Map(rules.map(rule => [rule.name, rule]))
    return [key, rules.filter(rule => last.get(rule.name) === rule)]
  })
  return ruleSetIn({ ...Object.fromEntries(lists), enableAt: given.findLast(each => each.enableAt)?.enableAt })
}

/** Whether two schemas agree in all but their text. */
export function hasSameAdditions(a: Content, b: Content): boolean {
  const printed = ({ references, metadata, ruleSet }: Content): string =>
    JSON.stringify([references, metadata ?? {}, ruleSet ?? {}])
  return a.schemaType === b.schemaType && printed(a) === printed(b)
}

/** Equal guids are not enough: they leave out the type, and two texts can be made to have one MD5. */
export const isSameContent = (a: Content, b: Content): boolean => a.schema === b.schema && hasSameAdditions(a, b)

/** The same in every registry (Confluent's MD5 class). */
export function guidOf({ schema, references, metadata, ruleSet }: Content): string {
  if (references.length === 0 && !metadata && !ruleSet) return guidOfHex(hashOnce('md5', schema))
  const hash = createHash('md5').update(schema)
  const add = (value: unknown): void => {
    if (typeof value === 'string') hash.update(value)
    else if (value === true) hash.update(Buffer.of(1))
    else if (Array.isArray(value)) for (const each of value) add(each)
    else if (isFields(value)) add(byKey(value))
  }
  for (const { name, subject, version } of references) {
    const number = Buffer.alloc(4)
    number.writeInt32BE(version)
    hash.update(name).update(subject).update(number)
  }
  if (metadata) add([metadata.tags, metadata.properties, metadata.sensitive])
  if (ruleSet) add([RULE_LISTS.map(key => ruleSet[key]?.map(Object.values)), ruleSet.enableAt])
  return guidOfHex(hash.digest('hex'))
}
