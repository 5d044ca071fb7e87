// Adds the console to the broker's HTTP server: the files of the page, and /api, which is served by a separate thread.
import { readFileSync } from 'node:fs'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { advertised, ownAddress } from '../../broker/config/broker-settings.ts'
import { PROTOCOLS } from '../../broker/config/endpoints.ts'
import { type Access, addressOf, type HttpCaller, Refusal } from '../../broker/http/access.ts'
import { type Allowed, hostProblem, originProblem, sourceOf } from '../../broker/http/guard.ts'
import type { HttpContext } from '../../broker/http/server.ts'
import { bodyOf, busy, paced, receive } from '../../broker/http/transfers.ts'
import { isLoopback } from '../../broker/net/network.ts'
import { VERSION } from '../../broker/version.ts'
import { CLUSTER_NAME, missingPermissionText } from '../../protocol/acls.ts'
import { isFailure } from '../../protocol/failure.ts'
import { addressText } from '../operations/requests/addresses.ts'
import { MECHANISM } from '../operations/secure/client-settings.ts'
import type { ConsoleOptions, RequestSecurity } from './api/cluster/cluster.ts'
import type { RunningReplay } from './api/records/replays.ts'
import { type ApiResponse, ConsoleThread } from './console-thread.ts'
import { addPermissionsRoute } from './permissions-route.ts'
import { addSessionRoutes } from './session-routes.ts'

/** The maximum size of the body of a request. */
const BODY_BYTES = 32 * 1024 * 1024
const QUERY_BYTES = 1024 * 1024

/** The page has to be bundled, so the sources also serve that of the build. */
const PAGE_DIRECTORY = new URL(import.meta.url.endsWith('.ts') ? '../../build/bin/' : '.', import.meta.url)
/** The files of the page by path. */
const FILES: Readonly<Record<string, readonly [file: string, type: string]>> = {
  '/': ['console.html', 'text/html; charset=utf-8'],
  '/console.js': ['console.js', 'text/javascript; charset=utf-8'],
  '/console.css': ['console.css', 'text/css; charset=utf-8'],
  '/console.svg': ['console.svg', 'image/svg+xml']
}

/** The page loads nothing from elsewhere, and no other page may show it in a frame. */
const PAGE_HEADERS = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
  'referrer-policy': 'no-referrer',
  'cross-origin-resource-policy': 'same-origin',
  'cross-origin-opener-policy': 'same-origin',
  'cache-control': 'no-cache'
}

/** Why this node serves no console, or null. With moldau.console=auto, only programs on this machine can reach it. */
function whyOff({ config, listenerHost }: HttpContext): string | null {
  // The console connects to this node's broker as a client.
  if (!config.isBroker) return 'This node is only a controller. Open the console of a broker.'
  const choice = config.get('moldau.console')
  if (choice === 'off') return 'The console is turned off by moldau.console=off.'
  if (choice === 'on' || isLoopback(listenerHost)) return null
  return [
    'The console is off, because other machines may reach this port.',
    'To turn it on, set moldau.console=on (in a container: MOLDAU_CONSOLE=on).',
    'Without authentication, whoever reaches it can read and delete all data, so publish the port only on 127.0.0.1.'
  ].join('\n')
}

/** Returns false if the settings do not allow the console. */
export function serveConsole(app: FastifyInstance, context: HttpContext): boolean {
  const reason = whyOff(context)
  if (reason !== null) {
    app.get('/', async (_, response) => response.code(404).headers(PAGE_HEADERS).send(`${reason}\n`))
    return false
  }
  const { config, listenerHost, access, logger } = context
  const allowed: Allowed = { listenerHost, hosts: config.get('moldau.console.hosts') }
  const thread = new ConsoleThread(() => optionsFor(context), logger, config.memory.heapBytes)
  app.addHook('onClose', () => thread.close())
  for (const [path, [file, type]] of Object.entries(FILES)) {
    // Each file is read once at startup, because a rebuild may replace it while this process is running.
    const content = readFileSync(new URL(file, PAGE_DIRECTORY))
    app.get(path, async (request, response) => {
      const problem = hostProblem(sourceOf(request), allowed)
      if (problem !== null) return refuse(response, problem)
      // Starts the thread while the browser is still loading the other files, because the page requests data at once.
      if (path === '/' && access === null) thread.start()
      return response.headers(PAGE_HEADERS).type(type).send(content)
    })
  }
  app.register(async scope => addApi(scope, context, thread, allowed))
  return true
}

function addApi(app: FastifyInstance, context: HttpContext, thread: ConsoleThread, allowed: Allowed): void {
  // The routes of sessions parse their bodies themselves.
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', { parseAs: 'buffer' }, (_, body, done) => done(null, body))
  app.addHook('onRequest', async (request, response) => {
    response.headers({ ...PAGE_HEADERS, 'cache-control': 'no-store' })
    const source = sourceOf(request)
    const problem = hostProblem(source, allowed) ?? originProblem(source, allowed)
    return problem === null ? undefined : refuse(response, problem)
  })
  addSessionRoutes(app, context, () => optionsFor(context).bootstrap)
  addPermissionsRoute(app, context)
  app.register(async scope => addThreadRoutes(scope, context, thread))
}

function addThreadRoutes(app: FastifyInstance, context: HttpContext, thread: ConsoleThread): void {
  const { access, bodies } = context
  // The handler reads the body itself.
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', (_request, _payload, done) => done(null))
  app.all('/api/*', async (request, response) => {
    // The login is checked before the body is read, so that an unauthenticated caller cannot fill the memory. The login
    // is checked again afterwards, because the user may have been deleted while the body arrived.
    const first = await access?.callerOf(request, response)
    const memory = bodyOf(request, response, bodies, first?.principal ?? null)
    const bytesMax = hasQueryInBody(request) ? QUERY_BYTES : BODY_BYTES
    const body = await receive(request, bodies, memory, Math.min(bytesMax, bodies.largestBytes))
    memory.waitsForClient = false
    const caller = (await access?.callerOf(request, response)) ?? null
    const result = await passOn(request, body, caller, thread, context)
    memory.waitsForClient = true
    // The result of an action is sent in any case, because the caller must not repeat the action.
    if (request.method !== 'GET' && !hasQueryInBody(request)) bodies.force(memory, result.body.length)
    else if (!bodies.resize(memory, result.body.length)) throw busy()
    return response
      .code(result.status)
      .headers({ ...result.headers, 'content-length': result.body.length })
      .send(paced([Buffer.from(result.body.buffer, result.body.byteOffset, result.body.byteLength)]))
  })
}

/** Servers and proxies limit a URL to a few KiB, and a cursor grows with the partitions. Such a request counts as a GET. */
function hasQueryInBody({ method, headers }: FastifyRequest): boolean {
  return method === 'POST' && headers['x-http-method-override'] === 'GET'
}

/** The body of every request is JSON. A percent-encoded query needs no escapes in it. */
function queryIn(body: Buffer): string {
  const query = /^"([^"\\]*)"$/.exec(body.toString().trim())?.[1]
  if (query === undefined) throw new Refusal(400, 'the body must be the query as a JSON string, such as "limit=5"')
  return query
}

function securityOf(httpCaller: HttpCaller | null, { access, security }: HttpContext): RequestSecurity | null {
  if (access === null || httpCaller === null) return null
  const caller = { principal: httpCaller.principal, clientHost: httpCaller.clientHost }
  return {
    caller,
    mayDescribeCluster: access.mayDescribe(caller, 'CLUSTER', CLUSTER_NAME),
    mayAlterCluster: access.may(caller, 'ALTER', 'CLUSTER', CLUSTER_NAME),
    properties: [...security.interBrokerProperties()],
    certificates: security.certificates()
  }
}

/** Returns why a replay of `caller` must end, or null. */
function replayProblem(caller: HttpCaller, { topic, into }: RunningReplay, access: Access): string | null {
  const { principal } = caller
  if (!caller.isValid()) return `the login of ${principal} has ended: deleted, changed or expired`
  if (!access.may(caller, 'READ', 'TOPIC', topic)) return missingPermissionText(principal, `Read on topic ${topic}`)
  return access.may(caller, 'WRITE', 'TOPIC', into) ? null : missingPermissionText(principal, `Write on topic ${into}`)
}

async function passOn(
  incoming: FastifyRequest,
  body: Buffer,
  caller: HttpCaller | null,
  thread: ConsoleThread,
  context: HttpContext
): Promise<ApiResponse> {
  const { access } = context
  const { method, url, headers } = incoming
  const contentType = headers['content-type']
  const message = hasQueryInBody(incoming)
    ? { method: 'GET', url: `${url}${url.includes('?') ? '&' : '?'}${queryIn(body)}`, headers: {}, body: null }
    : {
        method,
        url,
        headers: contentType === undefined ? {} : { 'content-type': contentType },
        body: body.length > 0 ? body : null
      }
  try {
    const request = { ...message, remoteAddress: addressOf(incoming), security: securityOf(caller, context) }
    return await thread.request(request, replay => caller && access && replayProblem(caller, replay, access))
  } catch (error) {
    if (!isFailure(error)) throw error
    const prefix = error.code === 'ERR_CONFIG' ? 'the console cannot authenticate to the inter-broker listener: ' : ''
    throw new Refusal(503, prefix + error.message, error.code)
  }
}

function refuse(response: FastifyReply, problem: string): FastifyReply {
  return response.code(403).send({ error: problem, code: 'ERR_FORBIDDEN' })
}

/** The console connects to the inter-broker listener, because this broker can reach that listener on every other
 *  broker. */
function optionsFor({ config, listeners, security }: HttpContext): ConsoleOptions {
  const clients = listeners.filter(each => !each.isController)
  const inner = clients.find(each => each.name === config.interBrokerListener) ?? clients[0]
  const shown = clients[0]
  const local = (host: string): string => (['', '0.0.0.0', '::'].includes(host) ? 'localhost' : host)
  const port = inner?.port ?? 0
  const encrypted = advertised(config, listeners).filter(each => security.tlsOf(each.name) !== null)
  const withScram = encrypted.filter(
    ({ name, securityProtocol }) =>
      PROTOCOLS[securityProtocol] === 'SASL_SSL' &&
      config.ofListener(name, 'sasl.enabled.mechanisms').includes(MECHANISM)
  )
  const scram = withScram.find(each => each.name !== inner?.name) ?? withScram[0]
  return {
    address: ownAddress(config, listeners),
    scramAddress: scram === undefined ? null : addressText(scram),
    bootstrap: addressText({ host: local(shown?.host ?? ''), port: shown?.port ?? port }),
    version: VERSION,
    schemasTopic: config.get('moldau.schema.registry.topic'),
    outsideRegistry: outsideRegistryOf(config)
  }
}

/** The settings have the names of a client's properties, after `moldau.console.`. */
function outsideRegistryOf(config: HttpContext['config']): ReadonlyMap<string, string> | null {
  if (!config.get('moldau.console.schema.registry.url')) return null
  const names = ['url', 'basic.auth.user.info', 'bearer.auth.token', 'ssl.truststore.location'] as const
  return new Map(
    names.map(name => [`schema.registry.${name}`, config.get(`moldau.console.schema.registry.${name}`) ?? ''])
  )
}
