// Finds the stored versions that are the schema of a request: by its text, or else by its meaning.
import { SchemaError } from '../../../../../protocol/schema-formats/base/format.ts'
import { type Content, guidOf, hasSameAdditions, isSameContent, metadataIn } from '../content.ts'
import { digestOf } from '../parser.ts'
import type { Version } from '../records.ts'
import { inheriting, type Offered, sorted, VERSION_PROPERTY } from './offered.ts'
import { orInvalid, type Situation } from './situation.ts'

/** The most texts of other registries that are parsed to find one schema. */
const CANDIDATES_MAX = 1000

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
export function versionWith(
  situation: Situation,
  subject: string,
  offered: Offered,
  isWanted: (version: Version) => boolean
) {
  const accepts = (each: Version): boolean => each.subject === subject && isWanted(each)
  const inherited = inheriting(situation, subject, offered, situation.state.latest(subject)?.version ?? 1)
  const forms = hasSameAdditions(inherited.content, offered.content) ? [offered] : [inherited, offered]
  for (const form of forms) {
    const found = equalVersions(situation, form, accepts)
    if (found.length > 0) return found.findLast(each => !each.deleted) ?? (found.at(-1) as Version)
  }
  const hasMeaning = meaningTest(situation, offered)
  const isEquivalent = (each: Version): boolean =>
    forms.some(form => hasEquivalentAdditions(form.content, each)) && hasMeaning(each)
  const versions = situation.state.versionsOf(subject).filter(isWanted)
  return (
    versions.findLast(each => !each.deleted && isEquivalent(each)) ??
    versions.findLast(each => each.deleted && isEquivalent(each)) ??
    null
  )
}

/** As in Confluent's ParsedSchema.canLookup, a client need not send the number in `confluent:version`, nor references:
 *  a class that is generated from Avro has their types written out, and Protobuf's well-known files need none. */
function hasEquivalentAdditions(offered: Content, stored: Version): boolean {
  const number = Number(offered.metadata?.properties?.[VERSION_PROPERTY])
  if (number > 0 && number !== Number(stored.metadata?.properties?.[VERSION_PROPERTY] ?? stored.version)) return false
  const comparable = (content: Content): Content => {
    const { [VERSION_PROPERTY]: _, ...properties } = content.metadata?.properties ?? {}
    const references = offered.references.length === 0 ? [] : content.references
    return { ...content, references, metadata: metadataIn({ ...content.metadata, properties }) }
  }
  return hasSameAdditions(comparable(offered), comparable(stored))
}

/** Without `normalize`, Confluent takes JSON Schema or Protobuf in another order for another schema. */
function meaningTest({ state, parser, checkTime }: Situation, offered: Offered): (version: Version) => boolean {
  let meaning: string | undefined
  return version => {
    if (version.schema === offered.content.schema) return true
    if (version.schemaType !== 'AVRO' && version.isOwnPrint) return false
    checkTime()
    meaning ??= meaningOf(offered)
    return parser.meaningOf(state, version) === meaning
  }
}

/** Empty if the schema exceeds a limit once its references are written out. */
function meaningOf({ schema }: Offered): string {
  try {
    return digestOf(schema.meaning())
  } catch (error) {
    if (error instanceof SchemaError) return ''
    throw error
  }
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
