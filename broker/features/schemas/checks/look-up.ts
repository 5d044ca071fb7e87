// Asks the registry whether a schema is a live version of the subject that a topic's strategy names. The first request
// of a look-up makes the registry catch up, so a schema that any node has acknowledged before is found.

import { listed } from '../../../../protocol/listing.ts'
import type { Imported, SchemaType } from '../../../../protocol/schema-formats/base/format.ts'
import type { Side } from '../../../../protocol/schema-formats/base/wire.ts'
import type { SubjectStrategy } from '../../../../storage/log/segments/config.ts'
import type { CallRegistry } from '../registry/calls.ts'
import type { TypedSource } from '../registry/parser.ts'
import { contextOf, qualify, scopeOf, split } from '../registry/subjects.ts'
import { schemaText, Undecided } from './verdicts.ts'

export interface Wanted {
  readonly topic: string
  readonly side: Side
  readonly strategy: SubjectStrategy
  readonly schemaId: number | string
  readonly needsSource: boolean
}

/** A problem continues "the key" or "the value". */
export type Answer = { readonly source: TypedSource | null } | { readonly problem: string }

/** The full names of a schema's records, or why it cannot be parsed. */
export type NamesOf = (source: TypedSource) => Promise<readonly string[] | string>

interface SubjectVersion {
  readonly subject: string
  readonly version: number
}

interface Version {
  readonly schema: string
  readonly schemaType?: SchemaType
  readonly references?: readonly (SubjectVersion & { readonly name: string })[]
}

/** As in the registry, which only imported schemas can exceed. */
const IMPORTS_MAX = 1000
const SOURCE_CHARACTERS_MAX = 8 * 1024 * 1024
const SUBJECTS_SHOWN = 3

export async function lookUp(wanted: Wanted, call: CallRegistry, namesOf: NamesOf): Promise<Answer> {
  const { topic, side, strategy, schemaId } = wanted
  const named = `names ${schemaText(schemaId)}`
  const ofTopic = strategy === 'TopicNameStrategy' ? `${topic}-${side}` : null
  const versions = await liveVersions(call, schemaId, ofTopic)
  if (versions === null) return { problem: `${named}, which the registry does not have` }
  if (versions.length === 0) return { problem: `${named}, which was deleted` }
  let subjects = ofTopic === null ? [] : [ofTopic]
  if (ofTopic === null) {
    const source = await sourceOf(call, versions[0]!)
    const names = typeof source === 'string' ? source : await namesOf(source)
    if (typeof names === 'string') return { problem: `${named}, which cannot be used: ${names}` }
    if (names.length === 0) return { problem: `${named}, which has no record name for ${strategy}` }
    subjects = names.map(name => (strategy === 'RecordNameStrategy' ? name : `${topic}-${name}`))
  }
  const version = await versionUnder(call, versions, subjects)
  if (version === undefined) {
    const others = subjectsText(versions.map(each => each.subject))
    return { problem: `${named}, which is no live version of subject ${subjectsText(subjects)}, but of ${others}` }
  }
  const source = wanted.needsSource ? await sourceOf(call, version) : null
  return typeof source === 'string' ? { problem: `${named}, which cannot be used: ${source}` } : { source }
}

/** Null if there is no such schema. With `subject`, an id is also found in that subject's other contexts, as readers
 *  find it. */
async function liveVersions(
  call: CallRegistry,
  schemaId: number | string,
  subject: string | null
): Promise<SubjectVersion[] | null> {
  const ofId = (id: number, scope: string) =>
    get<SubjectVersion[]>(call, `/schemas/ids/${id}/versions?subject=${encodeURIComponent(scope)}`)
  if (typeof schemaId === 'number') return ofId(schemaId, subject ?? '')
  const ids = await get<{ context: string; id: number }[]>(call, `/schemas/guids/${schemaId}/ids`)
  if (ids === null) return null
  let versions: SubjectVersion[] = []
  for (const { context, id } of ids) versions = versions.concat((await ofId(id, scopeOf(context))) ?? [])
  return versions
}

async function versionUnder(
  call: CallRegistry,
  versions: readonly SubjectVersion[],
  subjects: readonly string[]
): Promise<SubjectVersion | undefined> {
  const names = new Set(subjects)
  const direct = versions.find(each => names.has(split(each.subject).name))
  if (direct !== undefined) return direct
  const alias = (await get<{ alias?: string }>(call, `/config/${encodeURIComponent(subjects[0]!)}`))?.alias
  return alias ? versions.find(each => each.subject === qualify(alias)) : undefined
}

/** A string says why there is none. */
async function sourceOf(call: CallRegistry, root: SubjectVersion): Promise<TypedSource | string> {
  const fetch = ({ subject, version }: SubjectVersion) =>
    get<Version>(call, `/subjects/${encodeURIComponent(subject)}/versions/${version}?deleted=true`)
  const imports: Imported[] = []
  const names = new Set<string>()
  let characters = 0
  async function addImports(referrer: string, { references = [] }: Version): Promise<string | null> {
    for (const { name, subject: given, version } of references) {
      if (names.has(name)) continue
      names.add(name)
      const subject = qualify(given, contextOf(referrer))
      const target = await fetch({ subject, version })
      if (target === null) return `its reference "${name}" does not exist`
      characters += target.schema.length
      if (names.size > IMPORTS_MAX || characters > SOURCE_CHARACTERS_MAX) return 'its references are too large'
      const problem = await addImports(subject, target)
      if (problem !== null) return problem
      imports.push({ name, text: target.schema })
    }
    return null
  }
  const found = await fetch(root)
  if (found === null) throw new Undecided('the schema is being deleted')
  return (await addImports(root.subject, found)) ?? { type: found.schemaType ?? 'AVRO', text: found.schema, imports }
}

/** Null for 404. */
async function get<T>(call: CallRegistry, url: string): Promise<T | null> {
  const { status, body } = await call({ method: 'GET', url, body: '' })
  if (status === 200) return JSON.parse(body) as T
  const { error_code: code, message } = JSON.parse(body) as { error_code: number; message: string }
  // A plain 404 says that there is no such route, and nothing about the schema.
  if (status === 404 && code !== 404) return null
  throw new Undecided(`the registry responds: ${message}`)
}

function subjectsText(subjects: readonly string[]): string {
  return listed([...new Set(subjects)], SUBJECTS_SHOWN, each => each.slice(0, 300))
}
