// The routes under /api/subjects: the subjects of the schema registry, their versions, and the topics that use them.

import { Type } from 'typebox'
import { topicsOf } from '../../../operations/requests/topics.ts'
import { diffOf } from '../../../operations/schemas/diff.ts'
import { parseVersion, versionNamed, versionsNamed } from '../../../operations/schemas/names.ts'
import {
  Registered,
  SchemaDiff,
  SchemaDraft,
  SchemaVerdict,
  SchemaVersion,
  Subject,
  SubjectChange,
  SubjectList,
  SubjectsOfTopic,
  TopicsOfSubject
} from '../../contract/schemas.ts'
import type { ClusterAccess } from '../cluster/cluster.ts'
import { checkDraft, registerDraft } from '../schemas/drafts.ts'
import {
  compatibilityOf,
  rowsOf,
  setLevel,
  subjectNames,
  topicOfPermissions,
  versionView
} from '../schemas/subjects.ts'
import { subjectsOfTopic, topicsOfSubject } from '../schemas/usage.ts'
import { Done, type Route, route } from './route.ts'

const named = { subject: Type.String({ minLength: 1 }) }
const Named = Type.Object(named)
const VersionName = Type.String({ description: 'A number, or latest' })
const LISTED_MAX = 500
const TO_READ = 'Describe on the topic of the subject {subject}'

export const subjectRoutes: readonly Route[] = [
  route({
    method: 'GET',
    url: '/api/subjects',
    summary: 'Subjects with their latest version and their compatibility level',
    needs: 'Describe on the topic of each subject that is listed',
    query: Type.Object({
      search: Type.Optional(Type.String({ description: 'A part of the name' })),
      offset: Type.Optional(Type.Integer({ minimum: 0 })),
      limit: Type.Optional(Type.Integer({ minimum: 1, maximum: LISTED_MAX }))
    }),
    response: SubjectList,
    handle: async ({ query: { search = '', offset = 0, limit = 50 } }, cluster) => {
      const { names, noRegistry } = await subjectNames(cluster.schemas.client)
      const matching = names.filter(each => each.toLowerCase().includes(search.toLowerCase()))
      return {
        noRegistry,
        ...outsideMark(cluster),
        total: matching.length,
        subjects: await rowsOf(cluster, matching.slice(offset, offset + limit))
      }
    }
  }),
  route({
    method: 'GET',
    url: '/api/subjects/:subject',
    summary: 'One subject: its versions, its compatibility level and its mode',
    needs: TO_READ,
    params: Named,
    response: Subject,
    handle: async ({ params: { subject } }, cluster) => {
      const { client } = cluster.schemas
      return {
        subject,
        versions: [...(await versionsNamed(client, subject))],
        compatibility: await compatibilityOf(client, subject),
        mode: await client.modeInForce(subject),
        rightsOf: cluster.options.outsideRegistry === null ? await topicOfPermissions(cluster, subject) : null
      }
    }
  }),
  route({
    method: 'POST',
    url: '/api/subjects/:subject/check',
    summary:
      'Whether a schema is compatible with a subject, and how it differs from the latest version. Nothing is written',
    needs: TO_READ,
    params: Named,
    body: SchemaDraft,
    response: SchemaVerdict,
    handle: ({ params, body }, { schemas }) => checkDraft(schemas.client, params.subject, body)
  }),
  route({
    method: 'POST',
    url: '/api/subjects/:subject/versions',
    summary: 'Register a schema as the next version of a subject',
    needs: 'Write on the topic of the subject {subject}',
    params: Named,
    body: SchemaDraft,
    response: Registered,
    handle: ({ params, body }, { schemas }) => registerDraft(schemas.client, params.subject, body)
  }),
  route({
    method: 'PATCH',
    url: '/api/subjects/:subject',
    summary: 'Change the compatibility level of a subject',
    needs: 'AlterConfigs on the topic of the subject {subject}',
    params: Named,
    body: SubjectChange,
    response: Done,
    handle: async ({ params: { subject }, body }, { schemas: { client } }) => {
      await versionsNamed(client, subject)
      await setLevel(client, subject, body.compatibility)
      return { done: true }
    }
  }),
  route({
    method: 'GET',
    url: '/api/subjects/:subject/versions/:version',
    summary: 'One version: its schema, its references, and the versions that refer to it',
    needs: TO_READ,
    params: Type.Object({ ...named, version: VersionName }),
    response: SchemaVersion,
    // A version that is soft-deleted can still be named by a record or by a reference.
    handle: async ({ params: { subject, version } }, { schemas: { client } }) =>
      await versionView(
        client,
        await versionNamed(client, subject, parseVersion(version), { deleted: version !== 'latest' })
      )
  }),
  route({
    method: 'GET',
    url: '/api/subjects/:subject/diff/:from/:to',
    summary: 'The lines of two versions, each marked as the same, removed or added',
    needs: TO_READ,
    params: Type.Object({ ...named, from: VersionName, to: VersionName }),
    response: SchemaDiff,
    handle: async ({ params }, { schemas: { client } }) => {
      const find = (name: string) =>
        versionNamed(client, params.subject, parseVersion(name), { deleted: name !== 'latest' })
      const from = await find(params.from)
      const to = await find(params.to)
      return { from: from.version, to: to.version, lines: [...diffOf(from, to)] }
    }
  }),
  route({
    method: 'GET',
    url: '/api/subjects/:subject/topics',
    summary: 'The topics that use a subject',
    needs: `${TO_READ}, and Read on a topic to find the subject in its records`,
    params: Named,
    response: TopicsOfSubject,
    handle: ({ params }, cluster) => topicsOfSubject(cluster, params.subject)
  }),
  route({
    method: 'GET',
    url: '/api/topics/:topic/subjects',
    summary: 'The subjects that are named after a topic, or whose schemas its newest records have',
    needs: 'Describe on topic {topic}',
    params: Type.Object({ topic: Type.String() }),
    response: SubjectsOfTopic,
    handle: async ({ params: { topic } }, cluster) => {
      await topicsOf(await cluster.remote(), [topic])
      return { ...(await subjectsOfTopic(cluster, topic)), ...outsideMark(cluster) }
    }
  })
]

function outsideMark({ options }: ClusterAccess): { isOutside?: true } {
  return options.outsideRegistry === null ? {} : { isOutside: true }
}
