// TLS for the HTTP server, with the certificate and the TLS settings of a Kafka listener. With moldau.http.tls.listener,
// the port serves only HTTPS. Without it, a broker with SASL_SSL serves both protocols on the port, so that probes and
// scrapes need no certificate, and passwords are encrypted as they are on the Kafka listener.
import assert from 'node:assert/strict'
import type { IncomingMessage, RequestListener } from 'node:http'
import { createServer, type Server } from 'node:https'
import type { Duplex } from 'node:stream'
import { MoldauError } from '../../protocol/failure.ts'
import type { BrokerConfig } from '../config/config.ts'
import { type Listener, usesSasl, usesTls } from '../config/endpoints.ts'
import { isLoopback } from '../net/network.ts'
import { serverSocket, type TlsPeer, trustRefusal } from '../net/tls.ts'
import type { Security } from '../security/security.ts'
import type { ListenerTls } from '../security/tls/listener-tls.ts'

type Socket = IncomingMessage['socket']

const HANDSHAKE_MS = 10_000
/** The keep-alive timeout that fastify sets on the servers that it creates itself. */
const KEEP_ALIVE_MS = 72_000
/** The first byte of a TLS handshake. No HTTP method begins with it. */
const HANDSHAKE_RECORD = 0x16

export class Https {
  /** Whether the port also serves plain HTTP. */
  readonly #isOptional: boolean
  readonly #tls: ListenerTls

  constructor(tls: ListenerTls, isOptional: boolean) {
    this.#tls = tls
    this.#isOptional = isOptional
  }

  /** The handshake succeeds without a client certificate, because /livez and /readyz are open to every caller. */
  createServer(handler: RequestListener): Server {
    const limits = { handshakeTimeout: HANDSHAKE_MS, keepAliveTimeout: KEEP_ALIVE_MS }
    const server = createServer({ ...this.#tls.options, ...limits }, handler)
    const [accept] = server.listeners('connection')
    const acceptTls = (plain: Socket): void => {
      if (this.#tls.current.verifyAgain === undefined) accept?.call(server, plain)
      else this.#acceptWithSecondCheck(server, plain)
    }
    const acceptEither = (plain: Socket): void =>
      onFirstByte(plain, byte => {
        if (byte === HANDSHAKE_RECORD) return acceptTls(plain)
        server.emit('secureConnection', plain)
        plain.resume()
      })
    server.removeAllListeners('connection').on('connection', this.#isOptional ? acceptEither : acceptTls)
    const unsubscribe = this.#tls.onChange(() => server.setSecureContext(this.#tls.options))
    server.once('close', unsubscribe)
    return server
  }

  /** Node's own server would refuse the clients of all but one authority of a name. */
  #acceptWithSecondCheck(server: Server, plain: Duplex): void {
    const tls = this.#tls.current
    const socket = serverSocket(plain, tls, false)
    const close = (): void => void socket.destroy()
    socket.on('error', close).once('end', close).setTimeout(HANDSHAKE_MS, close)
    socket.once('secure', () => {
      socket.off('end', close).off('timeout', close).setTimeout(0)
      socket.authorized = tls.clientAuth !== 'none' && trustRefusal(socket, 'client', tls) === null
      server.emit('secureConnection', socket)
    })
  }

  /** True if ssl.client.auth of the listener is `required`, and the client has sent no trusted certificate. */
  lacksCertificate(request: IncomingMessage): boolean {
    if (this.#tls.current.clientAuth !== 'required' || !isEncrypted(request)) return false
    // Check for the certificate too: Node also sets `authorized` for a resumed TLS 1.3 session that never had a client
    // certificate.
    const peer = peerOf(request)
    return !peer.authorized || peer.getPeerX509Certificate() === undefined
  }

  /** The user in the client's certificate, and when that certificate expires. */
  userOf(request: IncomingMessage): { readonly principal: string; readonly expiresMs: number } | null {
    const peer = peerOf(request)
    const principal = this.#tls.principalOf(peer)
    if (principal === null) return null
    return {
      principal,
      expiresMs: Date.parse(peer.getPeerX509Certificate()?.validTo ?? '') || Number.POSITIVE_INFINITY
    }
  }
}

const peerOf = ({ socket }: IncomingMessage): TlsPeer => socket as typeof socket & TlsPeer

export function isEncrypted({ socket }: IncomingMessage): boolean {
  return 'encrypted' in socket
}

/** Leaves the socket paused, with all its bytes unread. */
function onFirstByte(socket: Socket, take: (byte: number | undefined) => void): void {
  const close = (): void => void socket.destroy()
  socket.on('error', close).once('end', close).setTimeout(HANDSHAKE_MS, close)
  socket.once('data', (chunk: Buffer) => {
    socket.off('end', close).off('timeout', close).setTimeout(0)
    socket.pause().unshift(chunk)
    take(chunk[0])
  })
}

// Checks the settings that decide whether the HTTP server uses TLS.

const SETTING = 'moldau.http.tls.listener'

/** Returns the listener whose certificate the HTTP server uses, or null for plain HTTP. Throws ERR_CONFIG. */
export function tlsListenerOf(config: BrokerConfig): Listener | null {
  const name = config.get(SETTING)
  if (!name) {
    const all = config.listeners.filter(each => each.protocol === 'SASL_SSL' && each.controller !== config.isBroker)
    return all.find(each => each.name !== config.interBrokerListener) ?? all[0] ?? null
  }
  const encrypted = config.listeners.filter(each => usesTls(each.protocol))
  const found = encrypted.find(each => each.name === name.toUpperCase())
  if (found !== undefined) return found
  const names = encrypted.map(each => each.name).join(', ') || 'none'
  throw new MoldauError(
    'ERR_CONFIG',
    `${SETTING}=${name} must name an SSL or SASL_SSL listener; this broker has ${names}`
  )
}

/** Null for plain HTTP. */
export function httpsFor(config: BrokerConfig, security: Pick<Security, 'tlsOf'>): Https | null {
  const listener = tlsListenerOf(config)
  if (listener === null) return null
  const tls = security.tlsOf(listener.name)
  assert(tls !== null, 'an SSL or SASL_SSL listener has TLS settings')
  return new Https(tls, !config.get(SETTING))
}

/** The scheme that users should choose for an HTTP port on this host. */
export function schemeAt(config: BrokerConfig, host: string): 'http' | 'https' {
  return config.get(SETTING) || (tlsListenerOf(config) !== null && !isLoopback(host)) ? 'https' : 'http'
}

/** Returns a warning if callers would send passwords over a network without TLS, and otherwise null. */
export function passwordWarning(config: BrokerConfig, host: string, setting = 'moldau.http.listener'): string | null {
  const hasLogins = config.listeners.some(each => usesSasl(each.protocol))
  if (!hasLogins || isLoopback(host) || tlsListenerOf(config) !== null) return null
  return `passwords and tokens reach ${setting} without encryption; use SASL_SSL, ${SETTING} or a loopback address`
}
