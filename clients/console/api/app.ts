// The API behind the console, as a fastify application that does not listen on a socket. The broker's HTTP server
// forwards requests to it.

import assert from 'node:assert/strict'
import swagger from '@fastify/swagger'
import Fastify, {
  type FastifyError,
  type FastifyInstance,
  type FastifyRequest,
  type InjectOptions,
  type LightMyRequestResponse
} from 'fastify'
import { Refusal } from '../../../broker/http/access.ts'
import { missingPermissionText } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, type MoldauError } from '../../../protocol/failure.ts'
import { FilterRefusal } from '../../operations/records/filter/syntax.ts'
import { isDenied } from '../../operations/requests/denied.ts'
import { ResponseError } from '../../operations/requests/remote.ts'
import { RegistryError } from '../../operations/schemas/client.ts'
import { Failure } from '../contract/contract.ts'
import { IN_QUERY, withDotsInQuery } from '../contract/paths.ts'
import type { Callers } from './callers.ts'
import type { ClusterAccess, RequestSecurity } from './cluster/cluster.ts'
import { hasTooManyValues, JSON_VALUES_MAX } from './json-size.ts'
import { brokerRoutes } from './routes/broker-routes.ts'
import { clusterRoutes } from './routes/cluster-routes.ts'
import { deletedTopicRoutes } from './routes/deleted-topic-routes.ts'
import { Download } from './routes/download.ts'
import { groupRoutes } from './routes/group-routes.ts'
import { jobRoutes } from './routes/job-routes.ts'
import { mirrorRoutes } from './routes/mirror-routes.ts'
import { moveRoutes } from './routes/move-routes.ts'
import { recordRoutes } from './routes/record-routes.ts'
import { replayRoutes } from './routes/replay-routes.ts'
import type { Route } from './routes/route.ts'
import { securityRoutes } from './routes/security-routes.ts'
import { subjectRoutes } from './routes/subject-routes.ts'
import { topicRoutes } from './routes/topic-routes.ts'
import { validationText } from './routes/validation.ts'

export interface Api {
  respond(id: number, security: RequestSecurity | null, request: InjectOptions): Promise<LightMyRequestResponse>
}

const ROUTES = [
  ...clusterRoutes,
  ...brokerRoutes,
  ...moveRoutes,
  ...mirrorRoutes,
  ...topicRoutes,
  ...deletedTopicRoutes,
  ...recordRoutes,
  ...subjectRoutes,
  ...groupRoutes,
  ...jobRoutes,
  ...replayRoutes,
  ...securityRoutes
]
const BODY_BYTES = 32 * 1024 * 1024
/** The longest string of Kafka's protocol, percent-encoded. */
const NAME_LENGTH_MAX = 3 * 32_767
/** A route uses this header to look up the caller of a request. Only `respond` sets the header. */
const REQUEST_ID = 'request-id'

export async function buildApi(callers: Callers<ClusterAccess>, version: string): Promise<Api> {
  const open = new Map<unknown, RequestSecurity | null>()
  const app = Fastify({
    logger: false,
    bodyLimit: BODY_BYTES,
    routerOptions: { maxParamLength: NAME_LENGTH_MAX },
    ajv: { customOptions: { coerceTypes: 'array' } }
  })
  // Responses are not checked against their schemas while the broker runs. Only the tests check them.
  app.setSerializerCompiler(() => data => JSON.stringify(data))
  const parse = app.getDefaultJsonParser('error', 'error')
  app.addContentTypeParser('application/json', { parseAs: 'buffer' }, (request, body: Buffer, done) => {
    if (hasTooManyValues(body)) done(new Refusal(413, `the body has more than ${JSON_VALUES_MAX} values`))
    else void parse(request, body.toString(), done)
  })
  app.setErrorHandler((error: FastifyError | MoldauError, _, response) => {
    const { status, body } = failureOf(error)
    return response.code(status).send(body)
  })
  app.setNotFoundHandler((_, response) =>
    response.code(404).send({ error: 'there is no such page', code: 'ERR_UNKNOWN_NAME' })
  )
  await app.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'moldau',
        version,
        description: 'The data and the actions of the console.'
      },
      components: {
        securitySchemes: { basic: { type: 'http', scheme: 'basic' }, bearer: { type: 'http', scheme: 'bearer' } }
      },
      security: [{}, { basic: [] }, { bearer: [] }]
    }
  })
  // The OpenAPI plugin sees only routes that are added after it has loaded, so a later plugin adds the routes.
  await app.register(async scope => {
    for (const each of ROUTES) {
      add(scope, each, request => {
        const security = open.get(request.headers[REQUEST_ID])
        assert(security !== undefined, 'every request passes through respond()')
        return run(each, request, security, callers)
      })
    }
    scope.get('/api/openapi.json', { schema: { hide: true } }, async () => app.swagger())
  })
  await app.ready()
  return {
    async respond(number, security, request) {
      const id = String(number)
      open.set(id, security)
      try {
        return await app.inject({
          ...request,
          url: withDotsInQuery(String(request.url)),
          headers: { ...request.headers, [REQUEST_ID]: id }
        })
      } finally {
        open.delete(id)
      }
    }
  }
}

async function run(
  route: Route,
  request: FastifyRequest,
  security: RequestSecurity | null,
  callers: Callers<ClusterAccess>
): Promise<unknown> {
  try {
    const result = await callers.use(security?.caller ?? null, cluster => {
      cluster.beginRequest(security)
      const address = security === null && route.method !== 'GET' ? request.ip : null
      return cluster.changing.run(address, () =>
        route.handle(request, cluster, {
          requestId: Number(request.headers[REQUEST_ID]),
          clusters: () => callers.states
        })
      )
    })
    if (route.method !== 'GET') for (const each of callers.states) each.changed()
    return result
  } catch (error) {
    if (!isDenied(error)) throw error
    const names: Record<string, unknown> = { ...(request.body as object), ...(request.params as object) }
    const permissions = route.needs.replace(/\{(\w+)\}/g, (_, name: string) => String(names[name]))
    throw new Refusal(403, missingPermissionText(security?.caller.principal ?? 'the caller', permissions))
  }
}

function add(app: FastifyInstance, route: Route, handle: (request: FastifyRequest) => Promise<unknown>): void {
  const { method, url, summary, needs, params, query, body, response } = route
  app.route({
    method,
    url,
    schema: {
      summary,
      description: `With ACLs, this needs ${needs}.`,
      ...(params && { params }),
      ...(query && { querystring: query }),
      ...(body && { body }),
      response: { ...(response && { 200: response }), '4xx': Failure, '5xx': Failure }
    },
    preValidation: async request => takeNamesFromQuery(request),
    handler: async (request, response) => {
      const result = await handle(request)
      if (result instanceof Download) {
        return response
          .header('content-disposition', `attachment; filename="${result.name}"`)
          .type('application/octet-stream')
          .send(result.bytes)
      }
      return response.send(result)
    }
  })
}

function takeNamesFromQuery(request: FastifyRequest): void {
  const params = request.params as Record<string, unknown>
  const query = request.query as Record<string, unknown>
  for (const [name, value] of Object.entries(params)) {
    if (value === IN_QUERY && query[name] !== undefined) params[name] = query[name]
  }
}

const CONFLICTS: readonly number[] = [
  ErrorCode.TOPIC_ALREADY_EXISTS,
  ErrorCode.NON_EMPTY_GROUP,
  ErrorCode.DUPLICATE_RESOURCE
]
const MISSING: readonly number[] = [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.GROUP_ID_NOT_FOUND]

function failureOf(error: FastifyError | MoldauError): { status: number; body: Failure } {
  if (error instanceof Refusal) return { status: error.status, body: { error: error.message, code: error.code } }
  if (error instanceof FilterRefusal) {
    const { message, code, filter, position } = error
    return { status: 400, body: { error: message, code, filter, position } }
  }
  if (error instanceof ResponseError) {
    const { errorCode, message, code } = error
    const status = CONFLICTS.includes(errorCode) ? 409 : MISSING.includes(errorCode) ? 404 : 422
    return { status, body: { error: message, code } }
  }
  if (error instanceof RegistryError) {
    if (error.status === 403) return failureOf(new Refusal(403, error.message))
    // A 401 is about the console's login to another registry. Passing it on would end the caller's session.
    const status = [404, 409, 422].includes(error.status) ? error.status : 503
    return { status, body: { error: error.message, code: error.code } }
  }
  if (isFailure(error)) {
    const statuses: Readonly<Record<string, number>> = {
      ERR_USAGE: 400,
      ERR_NOT_CONFIRMED: 409,
      ERR_CONFLICT: 409,
      ERR_UNKNOWN_NAME: 404,
      ERR_NO_REGISTRY: 404,
      ERR_INVALID_RECORD: 422,
      ERR_OUT_OF_RANGE: 422,
      ERR_REQUEST_FAILED: 422
    }
    return { status: statuses[error.code] ?? 503, body: { error: error.message, code: error.code } }
  }
  const { statusCode = 500, message, validation } = error as FastifyError
  const text = validation ? validationText(validation) : message
  return { status: statusCode, body: { error: text, code: statusCode < 500 ? 'ERR_USAGE' : 'ERR_INTERNAL' } }
}
