// Which topics use which subjects. A registry does not know that: it follows from the names of subjects, from their
// references, and from the schemas that records name.
import { ignoreFailure } from '../../../../protocol/failure.ts'
import { readEach } from '../../../operations/schemas/contents.ts'
import { versionsNamed } from '../../../operations/schemas/names.ts'
import type { SubjectsOfTopic, TopicsOfSubject } from '../../contract/schemas.ts'
import type { ClusterAccess } from '../cluster/cluster.ts'
import { findRecords } from '../records/records.ts'
import { referrersOf, rowsOf, subjectNames, topicNamedBy } from './subjects.ts'

/** A topic counts as using a subject if one of its latest records, of which this many are read, has that schema. */
export const RECORDS_READ = 20
/** This many topics are sampled for a subject whose name matches no topic. */
export const TOPICS_READ_MAX = 50
/** Subjects that import a subject are looked up for this many of its latest versions. */
const VERSIONS_FOLLOWED = 10
const SUBJECTS_MAX = 100
const OTHERS_MAX = 1000

export async function subjectsOfTopic(cluster: ClusterAccess, topic: string): Promise<SubjectsOfTopic> {
  const { names, noRegistry } = await subjectNames(cluster.schemas.client)
  const inRecords = names.length === 0 ? new Set<string>() : await subjectsInRecords(cluster, topic)
  const isUsed = (subject: string): boolean => topicNamedBy(subject) === topic || inRecords.has(subject)
  const rows = await rowsOf(cluster, names.filter(isUsed).slice(0, SUBJECTS_MAX))
  return {
    noRegistry,
    subjects: rows.map(row => ({ ...row, foundBy: topicNamedBy(row.subject) === topic ? 'name' : 'records' })),
    others: names.filter(each => !isUsed(each)).slice(0, OTHERS_MAX)
  }
}

/** Reading records is the expensive way, so it is only for a subject that is named after no topic. */
export async function topicsOfSubject(cluster: ClusterAccess, subject: string): Promise<TopicsOfSubject> {
  const { client } = cluster.schemas
  const versions = (await versionsNamed(client, subject)).slice(-VERSIONS_FOLLOWED)
  const all = (await cluster.topics.get()).filter(each => !each.isInternal).map(each => each.name)
  const found = new Map<string, TopicsOfSubject['topics'][number]>()
  const add = (topic: string | null, foundBy: 'name' | 'reference' | 'records'): void => {
    if (topic !== null && all.includes(topic) && !found.has(topic)) found.set(topic, { topic, foundBy })
  }
  add(topicNamedBy(subject), 'name')
  const isNamedAfterTopic = found.size > 0
  for (const version of versions) {
    for (const each of (await referrersOf(client, { subject, version })).referrers)
      add(topicNamedBy(each.subject), 'reference')
  }
  const others = isNamedAfterTopic ? [] : all.filter(each => !found.has(each))
  const read = others.slice(0, TOPICS_READ_MAX)
  const subjects = await readEach(read, topic => subjectsInRecords(cluster, topic))
  for (const [index, topic] of read.entries()) if (subjects[index]?.has(subject)) add(topic, 'records')
  return { topics: [...found.values()], unread: others.length - read.length }
}

/** Empty if the records cannot be read, for lack of a permission or of a leader. */
async function subjectsInRecords(cluster: ClusterAccess, topic: string): Promise<Set<string>> {
  const search = async () =>
    await findRecords(await cluster.remote(), cluster.schemas.decoder, topic, { limit: RECORDS_READ })
  const records = (await search().catch(ignoreFailure))?.records ?? []
  return new Set(records.flatMap(({ key, value }) => [key, value].flatMap(each => each?.schema?.subject ?? [])))
}
