// The HTTP server of a broker: /livez, /readyz and /metrics. The server is loaded after the Kafka port is open, and a
// failure of the server never stops the broker.
import assert from 'node:assert/strict'
import type { RequestListener, Server } from 'node:http'
import Fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify'
import type { BoundListener } from '../config/broker-settings.ts'
import type { BrokerConfig } from '../config/config.ts'
import { httpAddress } from '../config/endpoints.ts'
import type { Limits } from '../limits/limits.ts'
import { METRICS_TYPE } from '../metrics/exposition.ts'
import { type Measured, Metrics } from '../metrics/metrics.ts'
import { systemClock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Security } from '../security/security.ts'
import type { Readiness } from '../startup/progress.ts'
import { type Access, Refusal } from './access.ts'
import { Bodies, SMALL_BODY_BYTES } from './bodies.ts'
import { HttpConnections } from './connections.ts'
import type { Https } from './https.ts'
import { ANSWER_MS, type ParentLink } from './parent.ts'
import { bodyOf, paced } from './transfers.ts'
import { visiblePieces } from './visible-metrics.ts'

export interface Health {
  readonly readiness: Readiness
}

/** The parts of the broker that are available to routes of other modules, such as clients/console. */
export interface HttpContext {
  readonly config: BrokerConfig
  /** The host in moldau.http.listener. */
  readonly listenerHost: string
  /** The sockets for clients, brokers and controllers. */
  readonly listeners: readonly BoundListener[]
  readonly security: Security
  /** Null on a broker without security. */
  readonly access: Access | null
  readonly bodies: Bodies
  readonly logger: Logger
}

/** Adds the routes of another module. Returns false if the settings do not allow these routes. */
export type AddRoutes = (app: FastifyInstance, context: HttpContext) => boolean

export interface HttpOptions {
  /** `host:port`. */
  readonly listener: string
  /** If true, and if the port in `listener` is taken, the next free port is used. */
  readonly nextFree: boolean
  /** The ports that `nextFree` passes over, because the broker may have yet to open them. */
  readonly reserved?: readonly number[]
  readonly broker: Health
  readonly measured: Measured
  readonly limits: Pick<Limits, 'http-bodies' | 'http-connections'>
  /** Null or missing on a broker without security. */
  readonly access?: Access | null
  readonly https?: Https | null
  /** If set, /readyz and /metrics cover all brokers of this machine. */
  readonly parent?: ParentLink | undefined
  readonly logger: Logger
  /** Adds the routes of another module. `host` is the host in `listener`. */
  readonly addRoutes?: (app: FastifyInstance, host: string, bodies: Bodies) => boolean
}

export interface HttpServer {
  readonly host: string
  readonly port: number
  /** True if `addRoutes` has added its routes. */
  readonly hasMore: boolean
  close(): Promise<void>
}

const PORTS_TO_TRY = 100

/** Returns null if the server could not be opened; the reason has then been logged. */
export async function openHttp(options: HttpOptions): Promise<HttpServer | null> {
  const { listener, nextFree, addRoutes = () => false, logger } = options
  const { host, port: first } = httpAddress(listener)
  const bodies = new Bodies(options.limits['http-bodies'], systemClock)
  for (let port = first; ; port++) {
    if (nextFree && options.reserved?.includes(port)) continue
    const app = routes(options, bodies)
    try {
      const hasMore = addRoutes(app, host, bodies)
      await app.listen({ host, port })
      const bound = app.server.address()
      const opened = typeof bound === 'object' && bound !== null ? bound.port : port
      return { host, port: opened, hasMore, close: () => app.close() }
    } catch (error) {
      await app.close()
      const { code, message } = error as NodeJS.ErrnoException
      // Windows answers EACCES for ports that it has reserved, for example for Hyper-V.
      if ((code === 'EADDRINUSE' || code === 'EACCES') && nextFree && port + 1 < first + PORTS_TO_TRY) continue
      logger.warn({ listener, reason: code === 'EADDRINUSE' ? 'the port is in use' : message }, 'no-http')
      return null
    }
  }
}

const withoutSchemas = () => (): never => assert.fail('the routes of this server have no schemas')

/** A server without routes, with the limits on connections. */
export function createApp(limits: HttpOptions['limits'], https: Https | null): FastifyInstance {
  const app = Fastify({
    logger: false,
    forceCloseConnections: true,
    // Only /api takes large bodies, and it reads them itself.
    bodyLimit: SMALL_BODY_BYTES,
    // No route has a schema, and fastify's own compilers would take 2 MB.
    schemaController: { compilersFactory: { buildValidator: withoutSchemas, buildSerializer: withoutSchemas } },
    ...(https && { serverFactory: (handler: RequestListener): Server => https.createServer(handler) })
  })
  const connections = HttpConnections.sharing(limits['http-connections'])
  connections.watch(app.server)
  app.addHook('preClose', async () => connections.closeAll())
  return app
}

function routes(
  { broker, measured, limits, access = null, https = null, parent }: HttpOptions,
  bodies: Bodies
): FastifyInstance {
  const app = createApp(limits, https)
  app.setErrorHandler((error, request, response) => {
    if (!(error instanceof Refusal)) throw error
    // The console's page sends X-Requested-With, and gets a Bearer challenge. With a Basic challenge, the browser would
    // show its own login dialog on top of the console's login form.
    const scheme = request.headers['x-requested-with'] === undefined ? 'Basic charset="UTF-8",' : 'Bearer'
    if (error.status === 401) response.header('www-authenticate', `${scheme} realm="moldau"`)
    if (error.status === 429) response.header('retry-after', '1')
    // fastify would close the connection, and a client that is still sending would then lose the response.
    response.removeHeader('connection')
    return response.code(error.status).send({ error: error.message, code: error.code })
  })
  app.get('/livez', async () => ({ status: 'live' }))
  app.get('/readyz', async (_, response) => {
    const readiness = parent ? await parent.ask('readiness', 2 * ANSWER_MS.readiness) : broker.readiness
    if (readiness === 'ready') return { status: 'ready' }
    return response.code(503).send({ status: 'not ready', why: readiness ?? 'the parent process does not respond' })
  })
  const metrics = new Metrics(measured)
  const readAll = async () => (await parent?.ask('metrics', 2 * ANSWER_MS.metrics)) ?? (await metrics.read())
  const read = async (request: FastifyRequest, response: FastifyReply): Promise<readonly (string | Buffer)[]> => {
    if (access === null) return await readAll()
    const caller = await access.scraperOf(request, response)
    access.requireMetricsPermission(caller)
    return await visiblePieces(await readAll(), (type, name) => access.mayDescribe(caller, type, name))
  }
  app.get('/metrics', async (request, response) => {
    const pieces = await read(request, response)
    const bytes = pieces.reduce((sum, each) => sum + each.length, 0)
    bodies.force(bodyOf(request, response, bodies, null), bytes)
    return response.type(METRICS_TYPE).send(paced(pieces))
  })
  return app
}
