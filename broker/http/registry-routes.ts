// The schema registry over HTTP. This thread checks the login and moves the bytes; the registry's thread does the rest.
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Outside } from '../broker.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { RegistryResponse } from '../features/schemas/registry/calls.ts'
import { RegistryError } from '../features/schemas/registry/errors.ts'
import { isRegistryOn, REQUEST_BYTES_MAX } from '../features/schemas/registry-thread.ts'
import { isLoopback } from '../net/network.ts'
import { ANONYMOUS } from '../net/request-context.ts'
import { type Access, addressOf, Refusal } from './access.ts'
import type { Bodies } from './bodies.ts'
import { hostProblem, originProblem, sourceOf } from './guard.ts'
import { bodyOf, busy, paced, receive } from './transfers.ts'

export interface RegistryContext {
  readonly config: BrokerConfig
  readonly listenerHost: string
  /** Null on a broker without security. */
  readonly access: Access | null
  readonly bodies: Bodies
  readonly broker: Pick<Outside, 'assembled' | 'readiness'>
}

const MEDIA_TYPE = 'application/vnd.schemaregistry.v1+json'
const PATHS =
  /^\/+(subjects|schemas|config|mode|compatibility|contexts|associations|master_available|v1\/metadata)([/?]|$)/
/** A form on a foreign page can send none of these. */
const BODY_TYPES = /^application\/(vnd\.schemaregistry(\.v1)?\+json|json|octet-stream)\s*(;|$)/i

/** On a listener that the registry shares with the console. A browser that asks for `/` gets the console's page. */
export function isForRegistry({ url, headers }: FastifyRequest): boolean {
  if (PATHS.test(url)) return true
  return (
    url === '/' && /json/.test(`${headers.accept} ${headers['content-type']}`) && !/html/.test(headers.accept ?? '')
  )
}

/** The registry has its own table of routes, so its requests are taken before fastify looks for a route. */
export function serveRegistry(app: FastifyInstance, context: RegistryContext, takes: typeof isForRegistry): void {
  app.addHook('onRequest', async (request, response) => {
    if (!takes(request)) return undefined
    const { status, body } = await answer(request, response, context).catch(error => refused(error, response))
    const headers = { 'x-content-type-options': 'nosniff', 'cache-control': 'no-store', 'content-length': body.length }
    return response
      .code(status)
      .type(mediaTypeFor(request))
      .headers(headers)
      .send(paced([body]))
  })
}

function mediaTypeFor({ headers: { accept = '' } }: FastifyRequest): string {
  if (accept.includes(MEDIA_TYPE)) return MEDIA_TYPE
  return ['application/vnd.schemaregistry+json', 'application/json'].find(each => accept === each) ?? MEDIA_TYPE
}

interface Answer {
  readonly status: number
  readonly body: Buffer
}

const answerOf = ({ status, body }: RegistryResponse): Answer => ({ status, body: Buffer.from(body) })

function refused(error: unknown, response: FastifyReply): Answer {
  if (error instanceof RegistryError) return answerOf(error.response)
  if (!(error instanceof Refusal)) throw error
  if (error.status === 401) response.header('www-authenticate', 'Basic charset="UTF-8", realm="moldau"')
  if (error.status === 429) response.header('retry-after', '1')
  return answerOf(new RegistryError(error.status, error.message).response)
}

async function answer(request: FastifyRequest, response: FastifyReply, context: RegistryContext): Promise<Answer> {
  const { config, access, bodies, broker } = context
  const { method, url } = request
  if (!isRegistryOn(config)) throw new Refusal(403, 'this broker has moldau.schema.registry=off')
  checkSource(request, context)
  const clientHost = addressOf(request)
  let caller = (await access?.callerOf(request, response)) ?? null
  const memory = bodyOf(request, response, bodies, caller?.principal ?? null)
  const isRead = method === 'GET' || method === 'HEAD'
  const received = isRead
    ? null
    : await receive(request, bodies, memory, Math.min(REQUEST_BYTES_MAX, bodies.largestBytes))
  const type = request.headers['content-type']
  if (received?.length && type !== undefined && !BODY_TYPES.test(type)) {
    throw new RegistryError(415, `HTTP 415 Unsupported Media Type: send Content-Type: ${MEDIA_TYPE}`)
  }
  memory.waitsForClient = false
  // The user may have been deleted while the body arrived.
  if (access !== null && !isRead) caller = await access.callerOf(request, response)
  const registry = broker.readiness === 'starting' ? undefined : broker.assembled?.schemas
  if (registry === undefined) throw new Refusal(503, 'the broker is starting; try again')
  const sender = {
    principal: caller?.principal ?? ANONYMOUS,
    clientHost,
    clientId: request.headers['user-agent'] ?? null
  }
  const result = answerOf(await registry.call({ method, url, body: received?.toString() ?? '' }, sender))
  memory.waitsForClient = true
  if (!isRead) bodies.force(memory, result.body.length)
  else if (!bodies.resize(memory, result.body.length)) throw busy()
  return result
}

/** Programs call a registry in a network under any name. So there, the name is checked only for requests of web pages. */
function checkSource(request: FastifyRequest, { config, listenerHost }: RegistryContext): void {
  const source = { ...sourceOf(request), contentType: undefined }
  const allowed = { listenerHost, hosts: config.get('moldau.console.hosts') }
  const isOfPage = source.origin !== undefined || request.headers['user-agent']?.startsWith('Mozilla/')
  const ofName = isOfPage || isLoopback(listenerHost) ? hostProblem(source, allowed, 'the schema registry') : null
  const problem = ofName ?? originProblem(source, allowed)
  if (problem !== null) throw new Refusal(403, problem)
}
