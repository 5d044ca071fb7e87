// Opens the HTTP listener, and logs what the start of the broker is waiting for. Both tasks are deferred, so that they
// do not slow down a normal startup.
import type { Outside } from '../broker.ts'
import type { BrokerConfig } from '../config/config.ts'
import { addressText } from '../config/endpoints.ts'
import { isRegistryOn } from '../features/schemas/registry-thread.ts'
import type { Measured, Metrics } from '../metrics/metrics.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { LoopTurns } from '../runtime/loop-turns.ts'
import { tellWhileWaiting } from '../startup/waiting.ts'
import type { Access } from './access.ts'
import { httpsFor, passwordWarning, schemeAt, tlsListenerOf } from './https.ts'
import type { ParentLink } from './parent.ts'
import { openRegistryListener, type RegistryListener } from './registry-listener.ts'
import type { AddRoutes, HttpServer } from './server.ts'

/** Loading fastify takes half as long as an ordinary start, and blocks the same thread. So fastify is loaded after the
 *  start, or after this time if the start takes longer. */
const UNDISTURBED_MS = 1000
const REGISTRY_LISTENER = 'moldau.schema.registry.listener'

export interface OpenHttp extends HttpServer {
  readonly scheme: 'http' | 'https'
}

export interface MonitoringOptions {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly turns: LoopTurns
  readonly addRoutes: AddRoutes
  readonly logger: Logger
  readonly parent?: ParentLink | undefined
}

export class Monitoring {
  readonly #o: MonitoringOptions
  #registry: Promise<RegistryListener | null> = Promise.resolve(null)
  #http: Promise<OpenHttp | null> = Promise.resolve(null)
  #endWaitLogging = (): void => {}
  #openHttpNow = (): void => {}
  #outside: Outside | null = null
  #isClosed = false

  constructor(o: MonitoringOptions) {
    this.#o = o
    // Fails the start if the setting is wrong.
    tlsListenerOf(o.config)
  }

  /** Called when the broker's ports are open. */
  begin(outside: Outside): void {
    const { clock, logger } = this.#o
    this.#outside = outside
    this.#endWaitLogging = tellWhileWaiting({ clock, logger, waitingFor: () => outside.waitingFor })
    this.#o.parent?.on('readiness', () => outside.readiness)
    this.#giveMetricsToParent(this.#measured(outside, null))
    const undisturbed = new Promise<void>(resolve => {
      this.#openHttpNow = resolve
      clock.after(UNDISTURBED_MS, resolve)
    })
    this.#http = undisturbed.then(() => this.#open(outside))
    this.#registry = undisturbed.then(() => this.#openRegistry(outside))
  }

  /** Called when the broker has started. Resolves with the HTTP server once the server is open, or with null if there
   *  is no HTTP server. */
  async brokerStarted(): Promise<OpenHttp | null> {
    this.#endWaitLogging()
    this.#openHttpNow()
    const server = await this.#http
    const services = this.#outside?.assembled
    if (server?.hasMore && services) services.console.url = `${server.scheme}://${addressText(server)}/`
    return server
  }

  /** Where the schema registry is served, once the broker has started. */
  async registryAddress(): Promise<Omit<RegistryListener, 'close'> | null> {
    return (await this.#registry) ?? (isRegistryOn(this.#o.config) ? await this.#http : null)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    const server = await this.brokerStarted()
    await Promise.all([server?.close(), (await this.#registry)?.close()])
  }

  #giveMetricsToParent(measured: Measured): void {
    let metrics: Metrics | undefined
    this.#o.parent?.on('metrics', async () => {
      metrics ??= new (await import('../metrics/metrics.ts')).Metrics(measured)
      return (await metrics.read()).map(String)
    })
  }

  #measured(outside: Outside, access: Access | null): Measured {
    return {
      ...(access && { httpLogins: access.logins.counts }),
      turns: this.#o.turns,
      memory: outside.memory,
      get connections() {
        return outside.connectionCount
      },
      get readiness() {
        return outside.readiness
      },
      get replicas() {
        return outside.assembled
      }
    }
  }

  async #openRegistry(broker: Outside): Promise<RegistryListener | null> {
    const { config, logger } = this.#o
    const listener = config.get(REGISTRY_LISTENER)
    if (listener === 'off' || !isRegistryOn(config) || this.#isClosed) return null
    const opened = await openRegistryListener({ listener, config, broker, logger })
    const warning = opened && passwordWarning(config, opened.host, REGISTRY_LISTENER)
    if (warning !== null) logger.warn({ warning }, 'settings')
    return opened
  }

  async #open(outside: Outside): Promise<OpenHttp | null> {
    const { config, clock, parent, addRoutes, logger } = this.#o
    const listener = config.get('moldau.http.listener')
    if (listener === 'off' || this.#isClosed) return null
    const { openHttp } = await import('./server.ts')
    const { accessFor } = await import('./access.ts')
    const { isForRegistry, serveRegistry } = await import('./registry-routes.ts')
    const https = httpsFor(config, outside.security)
    const access = accessFor({ config, clock, broker: outside, https, logger })
    const measured = this.#measured(outside, access)
    this.#giveMetricsToParent(measured)
    const nextFree = !config.isGiven('moldau.http.listener')
    const { listeners, security } = outside
    const server = await openHttp({
      listener,
      nextFree,
      reserved: config.listeners.map(each => each.port),
      broker: outside,
      measured,
      limits: outside.limits,
      access,
      https,
      parent,
      logger,
      addRoutes: (app, listenerHost, bodies) => {
        const context = { config, listenerHost, listeners, security, access, bodies, logger }
        if (isRegistryOn(config)) serveRegistry(app, { ...context, broker: outside }, isForRegistry)
        return addRoutes(app, context)
      }
    })
    const warning = server && passwordWarning(config, server.host)
    if (warning !== null) logger.warn({ warning }, 'settings')
    // Log the address only while the broker is still starting. If the server opens later, the startup banner shows the
    // address.
    if (server !== null && outside.readiness === 'starting') {
      logger.info({ host: server.host, port: server.port }, 'http-open')
    }
    return server && { ...server, scheme: schemeAt(config, server.host) }
  }
}
