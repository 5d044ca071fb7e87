// What the console shows of subjects and their versions.
import {
  contextOf,
  qualify,
  scopeOf,
  topicAndSuffix,
  topicOf
} from '../../../../broker/features/schemas/registry/subjects.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import {
  type RegistryClient,
  type SubjectVersion,
  unlessMissing,
  type Version
} from '../../../operations/schemas/client.ts'
import { readEach } from '../../../operations/schemas/contents.ts'
import { readableText } from '../../../operations/schemas/readable.ts'
import type { Compatibility, SchemaVersion, SubjectRow } from '../../contract/schemas.ts'
import type { ClusterAccess } from '../cluster/cluster.ts'

export const REFERRERS_MAX = 100

/** Null for a part that has just been deleted, or that the caller may not read. */
function unlessHidden<T>(part: Promise<T>): Promise<T | null> {
  return unlessMissing(part, [403, 404])
}

/** A broker without a registry is an ordinary state for a list, and not an error. */
export async function subjectNames(
  client: RegistryClient
): Promise<{ names: readonly string[]; noRegistry: string | null }> {
  try {
    return { names: await client.subjects(), noRegistry: null }
  } catch (error) {
    if (isFailure(error, 'ERR_NO_REGISTRY')) return { names: [], noRegistry: error.message }
    throw error
  }
}

/** The topic in `TOPIC-key`, `TOPIC-value` and `TOPIC-record.Name`. A subject such as `orders-eu` names none. */
export function topicNamedBy(subject: string): string | null {
  const parts = topicAndSuffix(subject)
  return parts !== null && /^(key$|value$|[A-Z]|.*\.)/.test(parts.suffix) ? parts.topic : null
}

/** The topic whose permissions decide which buttons the page offers. The registry itself also looks at the schema. */
export async function topicOfPermissions(cluster: ClusterAccess, subject: string): Promise<string> {
  const topics = await cluster.topics.get()
  return topicOf(subject, { hasTopic: name => topics.some(each => each.name === name), hasRecord: () => null })
}

export async function rowsOf(cluster: ClusterAccess, subjects: readonly string[]): Promise<SubjectRow[]> {
  if (subjects.length === 0) return []
  const { client } = cluster.schemas
  const topics = new Set((await cluster.topics.get()).map(each => each.name))
  const rowOf = async (subject: string): Promise<SubjectRow> => {
    const { schemaType: type, version, id } = await client.version(subject, 'latest')
    const named = topicNamedBy(subject)
    const topic = named !== null && topics.has(named) ? named : null
    return { subject, type, version, id, compatibility: await compatibilityOf(client, subject), topic }
  }
  return (await readEach(subjects, each => unlessHidden(rowOf(each)))).filter(each => each !== null)
}

export async function compatibilityOf(client: RegistryClient, subject: string): Promise<Compatibility> {
  const { compatibility: own, ...others } = (await client.config(subject)) ?? {}
  if (own !== undefined && Object.keys(others).length === 0) return { level: own, isSetHere: true }
  // Beside a subject's other settings, a registry also shows the level that the subject only inherits.
  const above = own === undefined ? subject : scopeOf(contextOf(subject)) || null
  const { compatibility: inherited = 'BACKWARD' } = await client.configInForce(above)
  return { level: own ?? inherited, isSetHere: own !== undefined && own !== inherited }
}

/** Null returns to the inherited level. The subject's other settings stay. */
export async function setLevel(client: RegistryClient, subject: string, level: string | null): Promise<void> {
  if (level !== null) return await client.setConfig(subject, { compatibility: level })
  const { compatibility: _, ...others } = (await client.config(subject)) ?? {}
  await client.unsetConfig(subject)
  if (Object.keys(others).length > 0) await client.setConfig(subject, others)
}

export async function versionView(client: RegistryClient, found: Version): Promise<SchemaVersion> {
  const { subject, version, id, guid = null, schemaType: type, metadata, ruleSet } = found
  const references = found.references.map(each => ({ ...each, subject: qualify(each.subject, contextOf(subject)) }))
  const referring = await referrersOf(client, found)
  return { subject, version, id, guid, type, text: readableText(found), references, ...referring, metadata, ruleSet }
}

export async function referrersOf(
  client: RegistryClient,
  { subject, version }: SubjectVersion
): Promise<Pick<SchemaVersion, 'referrers' | 'hasMoreReferrers'>> {
  const path = `/subjects/${encodeURIComponent(subject)}/versions/${version}/referencedby`
  const answer = await unlessHidden(client.request('GET', path))
  const ids: number[] = Array.isArray(answer) ? answer.filter(Number.isSafeInteger) : []
  const lists = await readEach(ids.slice(0, REFERRERS_MAX), id => unlessHidden(client.versionsWithId(id, subject)))
  const referrers = lists.flatMap(each => each ?? []).map(each => ({ subject: each.subject, version: each.version }))
  return {
    referrers: referrers.slice(0, REFERRERS_MAX),
    hasMoreReferrers: Math.max(ids.length, referrers.length) > REFERRERS_MAX
  }
}
