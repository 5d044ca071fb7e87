// GET /api/rights: what the caller may do, so that the page shows only the buttons that work. The answer depends only on
// the caller's ACLs, so it does not reveal whether a topic or group exists.
import type { FastifyInstance } from 'fastify'
import type { HttpContext } from '../../broker/http/server.ts'
import { CLUSTER_NAME, OPERATIONS_OF, type ResourceKind } from '../../protocol/acls.ts'
import type { Permissions } from './contract/security.ts'

type Query = Readonly<Record<'topic' | 'group', string | string[] | undefined>>

const NAMES_MAX = 100

export function addPermissionsRoute(app: FastifyInstance, { access }: HttpContext): void {
  app.get<{ Querystring: Query }>('/api/rights', async (request, response) => {
    const caller = await access?.callerOf(request, response)
    const topics = [request.query.topic ?? []].flat()
    const groups = [request.query.group ?? []].flat()
    if (topics.length + groups.length > NAMES_MAX) {
      return response.code(400).send({ error: `ask for at most ${NAMES_MAX} names at a time`, code: 'ERR_USAGE' })
    }
    const allowed = (kind: ResourceKind, name: string) =>
      OPERATIONS_OF[kind].filter(each => caller === undefined || access?.may(caller, each, kind, name))
    return {
      cluster: allowed('CLUSTER', CLUSTER_NAME),
      someTopic: OPERATIONS_OF.TOPIC.filter(each => caller === undefined || access?.maySome(caller, each, 'TOPIC')),
      topics: topics.map(name => ({ name, operations: allowed('TOPIC', name) })),
      groups: groups.map(name => ({ name, operations: allowed('GROUP', name) }))
    } satisfies Permissions
  })
}
