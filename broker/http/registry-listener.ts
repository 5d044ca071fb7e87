// The schema registry's own port. Until the first connection it is only a socket, and no HTTP server is loaded.
import type { Outside } from '../broker.ts'
import type { BrokerConfig } from '../config/config.ts'
import { httpAddress } from '../config/endpoints.ts'
import { listenPaused, type PausedSocket } from '../net/paused-listener.ts'
import { systemClock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import { httpsFor, schemeAt } from './https.ts'

export interface RegistryListenerOptions {
  /** `host:port`. */
  readonly listener: string
  readonly config: BrokerConfig
  readonly broker: Pick<Outside, 'security' | 'assembled' | 'readiness' | 'limits'>
  readonly logger: Logger
}

export interface RegistryListener {
  readonly scheme: 'http' | 'https'
  readonly host: string
  readonly port: number
  close(): Promise<void>
}

/** Returns null if the port cannot be opened; the reason has then been logged. */
export async function openRegistryListener(options: RegistryListenerOptions): Promise<RegistryListener | null> {
  const { listener, config, logger } = options
  const { host, port } = httpAddress(listener)
  let app: ReturnType<typeof appFor> | null = null
  let isClosed = false
  const take = async (socket: PausedSocket): Promise<void> => {
    socket.on('error', () => {})
    app ??= appFor(options, host)
    const server = await app.then(each => each.server).catch(err => logger.error({ err }, 'schema-registry-failed'))
    if (!server || isClosed || socket.destroyed) return void socket.destroy()
    server.emit('connection', socket)
    socket.resume()
  }
  try {
    const listening = await listenPaused({ host, port }, socket => void take(socket))
    const close = async (): Promise<void> => {
      isClosed = true
      listening.close()
      await (await app?.catch(() => null))?.close()
    }
    return { scheme: schemeAt(config, host), host, port: listening.port, close }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    logger.warn({ listener, reason: code === 'EADDRINUSE' ? 'the port is in use' : message }, 'no-http')
    return null
  }
}

async function appFor({ config, broker, logger }: RegistryListenerOptions, listenerHost: string) {
  const { createApp } = await import('./server.ts')
  const { accessFor } = await import('./access.ts')
  const { Bodies } = await import('./bodies.ts')
  const { serveRegistry } = await import('./registry-routes.ts')
  const https = httpsFor(config, broker.security)
  const access = accessFor({ config, clock: systemClock, broker, https, logger })
  const app = createApp(broker.limits, https)
  const bodies = new Bodies(broker.limits['http-bodies'], systemClock)
  serveRegistry(app, { config, listenerHost, access, bodies, broker }, () => true)
  await app.ready()
  // An instance of fastify has a method `then`.
  return { server: app.server, close: () => app.close() }
}
