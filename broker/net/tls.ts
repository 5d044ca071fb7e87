// Runs TLS over a stream of network.ts, as server or as client.
import { X509Certificate } from 'node:crypto'
import { isIP, type LookupFunction, Socket } from 'node:net'
import { Duplex } from 'node:stream'
import type { DetailedPeerCertificate, SecureContext, SecureContextOptions, TLSSocket } from 'node:tls'
import { MoldauError } from '../../protocol/failure.ts'
import { lookupOption } from '../../storage/files/name-look-ups.ts'
import { RECORD_BYTES_MAX } from './first-bytes.ts'
import { type ByteStream, type FindAddresses, opened, systemCode } from './network.ts'
import { quickAck } from './quick-ack.ts'

export type { SecureContext, SecureContextOptions }

/** The methods of a TLS socket that identify the peer. */
export interface TlsPeer {
  getPeerX509Certificate(): X509Certificate | undefined
  /** Whether the peer's certificate was verified against the trust store. */
  readonly authorized: boolean
}

interface Trust {
  readonly context: SecureContext
  /**
   * Set if trusted authorities share a name. Decides about a chain in which OpenSSL has found a wrong signature, because
   * OpenSSL tries only one of these authorities.
   */
  readonly verifyAgain?: (chain: readonly X509Certificate[], role: 'client' | 'server') => boolean
}

export interface ServerTls extends Trust {
  /** ssl.client.auth */
  readonly clientAuth: 'none' | 'requested' | 'required'
}

export interface ClientTls extends Trust {
  /** Whether the certificate of the server must contain its host name. */
  readonly checksHost: boolean
  readonly asksForPriority?: boolean
}

/** Nodes and operators offer this application protocol (RFC 7301), so that a broker knows them before it computes a
 *  signature. No server selects it. */
export const PRIORITY_PROTOCOL = 'moldau-priority'

export interface Encrypted {
  readonly stream: ByteStream
  /** The verified certificate of the client, if the client has sent one. */
  readonly certificate: X509Certificate | undefined
}

/** Loads node:tls on first use, so that a broker without TLS starts faster. */
export function nodeTls() {
  return process.getBuiltinModule('node:tls')
}

/** Completes the handshake that began with `hello`. `plain` must be paused. Resolves with null if the client has
 *  closed the connection. Rejects with ERR_AUTHENTICATION. */
export function acceptTls(plain: ByteStream, hello: Buffer, tls: ServerTls): Promise<Encrypted | null> {
  const transport = transportOf(plain)
  transport.unshift(hello)
  const { clientAuth } = tls
  const socket = serverSocket(transport, tls, clientAuth === 'required')
  const stream = streamOf(socket, plain)
  return new Promise((resolve, reject) => {
    const refuse = (reason: string): void => {
      reject(new MoldauError('ERR_AUTHENTICATION', reason))
      socket.destroy()
    }
    const close = (): void => void socket.destroy()
    socket.once('end', close)
    socket.once('close', () => resolve(null))
    socket.on('error', error => (systemCode(error)?.startsWith('ERR_SSL') ? refuse(tlsReason(error)) : resolve(null)))
    socket.once('secure', () => {
      socket.off('end', close)
      // Here rejectUnauthorized only requires that a certificate is sent, so check the verification result explicitly.
      const refusal = clientRefusal(socket, tls)
      if (refusal !== null) refuse(refusal)
      else resolve({ stream, certificate: clientAuth === 'none' ? undefined : socket.getPeerX509Certificate() })
    })
  })
}

/** Begins the server's side of a handshake. The caller must check the client's certificate, with `clientRefusal`. */
export function serverSocket(transport: Duplex, tls: ServerTls, needsCertificate: boolean): TLSSocket {
  const socket = new (nodeTls().TLSSocket)(transport, {
    isServer: true,
    secureContext: tls.context,
    requestCert: tls.clientAuth !== 'none',
    rejectUnauthorized: needsCertificate
  })
  // Without a tls.Server, Node reports an invalid TLS record only through this event, and leaves the socket open.
  socket.on('_tlsError', error => socket.destroy(error))
  if (tls.verifyAgain !== undefined) ignoreWrongAuthority(socket)
  return socket
}

/**
 * OpenSSL keeps the error of the signature that it checked with the wrong authority. If the rest of the handshake has
 * not arrived yet, Node takes this error for a failure, and closes the socket. If the handshake has really failed, it
 * never ends, whatever is ignored here.
 */
function ignoreWrongAuthority(socket: TLSSocket): void {
  const { ssl } = socket as unknown as { ssl: { onerror(error: Error & { library?: string }): void } }
  const { onerror } = ssl
  ssl.onerror = error => {
    ssl.onerror = onerror
    if (error.library === 'SSL routines') ssl.onerror(error)
  }
  socket.once('secure', () => {
    ssl.onerror = onerror
  })
}

/** Returns why a server refuses its client after the handshake, or null. */
export function clientRefusal(socket: TLSSocket, tls: ServerTls): string | null {
  if (tls.clientAuth === 'none') return null
  const refusal = trustRefusal(socket, 'client', tls)
  if (socket.getPeerX509Certificate() === undefined) {
    return tls.clientAuth === 'required' ? 'the client has sent no certificate' : null
  }
  return refusal === null ? null : `the client's certificate is not trusted: ${refusal}`
}

/** Data that is written to the returned stream is sent only after the server's certificate has been verified. */
export function connectTls(plain: ByteStream, host: string, tls: ClientTls): ByteStream {
  const socket = connectTlsOver({ socket: transportOf(plain) }, host, tls)
  if (!(plain instanceof Socket)) plain.once('connect', () => socket.emit('connect'))
  return streamOf(socket, plain)
}

/** TLS makes the TCP connection itself. If it is given a socket that still connects, and that socket goes on to the
 *  second address of the name, Node.js crashes with a segmentation fault. */
export function connectTlsTo(host: string, port: number, tls: ClientTls, find?: FindAddresses): TLSSocket {
  return opened(connectTlsOver({ port, lookup: lookupOption(find) }, host, tls)).setNoDelay()
}

/** As `connectTls` over a new connection of `nodeNetwork`. */
export function openTlsStream(host: string, port: number, tls: ClientTls, find?: FindAddresses): ByteStream {
  const socket = connectTlsTo(host, port, tls, find)
  return streamOf(socket, socket)
}

function connectTlsOver(
  transport: { socket: Duplex } | { port: number; lookup: LookupFunction },
  host: string,
  tls: ClientTls
): TLSSocket {
  const socket = nodeTls().connect({
    ...transport,
    host,
    secureContext: tls.context,
    rejectUnauthorized: tls.verifyAgain === undefined,
    ...(isIP(host) === 0 && { servername: host }),
    ...(tls.asksForPriority && { ALPNProtocols: [PRIORITY_PROTOCOL] }),
    ...(!tls.checksHost && { checkServerIdentity: () => undefined })
  })
  // Node emits this event before it sends data, at the place where it would refuse the certificate itself.
  return socket.once('secureConnect', () => {
    if (socket.authorized) return
    const distrust = trustRefusal(socket, 'server', tls)
    const certificate = socket.getPeerX509Certificate() as X509Certificate
    const refusal = distrust ?? (tls.checksHost ? hostRefusal(host, certificate) : null)
    const code = distrust === null ? 'ERR_TLS_CERT_ALTNAME_INVALID' : socket.authorizationError
    if (refusal !== null) socket.destroy(Object.assign(new Error(refusal), { code }))
  })
}

/** Returns why the certificate of the peer, which has this role, is not trusted; or null. */
export function trustRefusal(socket: TLSSocket, role: 'client' | 'server', { verifyAgain }: Trust): string | null {
  // Not `ssl`, which can be the handle of an earlier attempt to connect.
  const error = (socket as unknown as { _handle: { verifyError(): Error | null } })._handle.verifyError()
  if (!error) return null
  return systemCode(error) === 'CERT_SIGNATURE_FAILURE' && verifyAgain?.(chainOf(socket), role) ? null : error.message
}

function chainOf(socket: TLSSocket): X509Certificate[] {
  const chain = new Set<DetailedPeerCertificate>()
  // A root is its own issuer.
  for (let next = socket.getPeerCertificate(true); next?.raw && !chain.has(next); next = next.issuerCertificate) {
    chain.add(next)
  }
  return [...chain].map(each => new X509Certificate(each.raw))
}

/** Returns why a client that connects to `host` would refuse the names in this certificate, or null. */
export function hostRefusal(host: string, certificate: X509Certificate): string | null {
  return nodeTls().checkServerIdentity(host, certificate.toLegacyObject())?.message ?? null
}

/** True if a certificate or the protocol was refused, and false for a failure of the network. */
export function isTlsRefusal(error: unknown): boolean {
  return /^(ERR_SSL_|ERR_TLS_|EPROTO$|UNABLE_TO_|INVALID_(CA|PURPOSE))|CERT/.test(systemCode(error) ?? '')
}

/** A proxy that terminates TLS may refuse PRIORITY_PROTOCOL. */
export function refusesPriority(error: unknown): boolean {
  return error instanceof Error && error.message.includes('no application protocol')
}

/** Returns the human-readable part of an OpenSSL error. The full message also has addresses and source file names. */
export function tlsReason(error: Error): string {
  return (error as { reason?: string }).reason ?? /SSL routines:[^:]*:([^:]+)/.exec(error.message)?.[1] ?? error.message
}

/** Node's TLS reads a socket directly. The streams of an in-process cluster are not sockets, and need an adapter. */
function transportOf(plain: ByteStream): Duplex {
  if (plain instanceof Socket) return plain
  const transport = new Duplex({
    read: () => void plain.resume(),
    write: (chunk, _, done) => void plain.write(chunk, done),
    final(done) {
      plain.end()
      done()
    },
    destroy(error, done) {
      plain.destroy()
      done(error)
    }
  })
  plain.on('data', chunk => transport.push(Buffer.from(chunk)) || plain.pause())
  plain.on('end', () => transport.push(null))
  plain.on('error', error => transport.destroy(error))
  plain.on('close', () => transport.destroy())
  return transport
}

/** Adapts a TLS socket to ByteStream. A TLS socket cannot send a TCP reset, so `resetAndDestroy` only destroys the
 *  socket. TLS over an in-process stream has no addresses, so the addresses are copied from `plain`. */
function streamOf(socket: TLSSocket, plain: ByteStream): ByteStream {
  socket.resetAndDestroy = () => socket.destroy()
  if (plain instanceof Socket) return Object.assign(withOwnBuffer(socket), { quickAck: () => quickAck(plain) })
  for (const name of ['remoteAddress', 'remotePort', 'localAddress', 'localPort'] as const) {
    Object.defineProperty(socket, name, { value: plain[name] })
  }
  return socket
}

/** Makes the socket decrypt into one reused buffer, instead of a new buffer for each TLS record. This saves a third of
 *  the CPU time for receiving. Node ignores the `onread` option for TLS over an existing socket, so this function sets
 *  the internal fields behind that option. If a Node version lacks those fields, the socket is left unchanged. */
function withOwnBuffer(socket: TLSSocket): TLSSocket {
  const switchOver = (): void => {
    // Do not switch to the reused buffer while the stream has undelivered data, because later data would be delivered
    // first.
    if (socket.readableLength > 0) return
    socket.off('data', switchOver)
    const symbols = Object.getOwnPropertySymbols(socket)
    const [bufferKey, callbackKey] = ['kBuffer', 'kBufferCb'].map(name =>
      symbols.find(each => each.description === name)
    )
    const handle = (socket as unknown as { _handle: { useUserBuffer?(buffer: Buffer): void } | null })._handle
    if (!bufferKey || !callbackKey || !handle?.useUserBuffer) return
    const buffer = Buffer.allocUnsafeSlow(RECORD_BYTES_MAX)
    const onRead = (count: number): boolean => {
      socket.emit('data', buffer.subarray(0, count))
      return !socket.isPaused()
    }
    Object.assign(socket, { [bufferKey]: buffer, [callbackKey]: onRead })
    handle.useUserBuffer(buffer)
  }
  return socket.prependListener('data', switchOver)
}
