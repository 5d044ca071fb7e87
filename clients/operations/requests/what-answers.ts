// Identifies the kind of server at an address that gave no valid Kafka response. The result is used in error messages.
import { isIP, Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import tls from 'node:tls'
import { type Address, type ByteStream, nodeNetwork, systemCode } from '../../../broker/net/network.ts'
import { encodeRequest } from '../../../protocol/frame.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'

export type Listener =
  'kafka' | 'tls' | 'http' | 'unknown' | 'closes' | 'silent' | 'refused' | 'unresolved' | 'slow look-up' | 'unreachable'

const LIMIT_MS = 2000
const CORRELATION_ID = 0x6d6f6c64
/** The first bytes of a TLS alert: its content type, and the major version. */
const TLS_ALERT = Buffer.from([0x15, 0x03])

export async function whatAnswers(address: Address, limitMs = LIMIT_MS): Promise<Listener> {
  const answer = await firstBytes(address, limitMs)
  if (typeof answer === 'string') return answer
  if (answer.subarray(0, 2).equals(TLS_ALERT)) return 'tls'
  if (answer.subarray(0, 5).toString('latin1') === 'HTTP/') return 'http'
  if (answer.length >= 8 && answer.readInt32BE(4) === CORRELATION_ID) return 'kafka'
  if (answer.length > 0) return 'unknown'
  // Many TLS servers close the connection without an alert. So a TLS handshake is tried too.
  return (await acceptsTls(address, limitMs)) ? 'tls' : 'closes'
}

/** Calls `onLate` when this thread has waited for `limitMs`. Time in which the thread was busy counts only by a fifth,
 *  because responses may lie unread meanwhile. Returns a function that cancels the call. */
export function afterWaiting(limitMs: number, onLate: () => void): () => void {
  const before = performance.eventLoopUtilization()
  const beganMs = performance.now()
  const look = (): void => {
    const idleMs = performance.eventLoopUtilization().idle - before.idle
    const leftMs = limitMs - idleMs - (performance.now() - beganMs - idleMs) / 5
    if (leftMs < 1) onLate()
    else timer = setTimeout(look, leftMs)
  }
  let timer = setTimeout(look, limitMs)
  return () => clearTimeout(timer)
}

/** A new connection has received nothing in time. */
export class Silence extends Error {
  readonly listener: Listener

  constructor(listener: Listener) {
    super(listenerProblem(listener))
    this.listener = listener
  }
}

/** Destroys a new connection unless it begins to receive a Kafka response within `limitMs`. A slow login does not count. */
export function expectResponse(stream: ByteStream, host: string, limitMs: number): void {
  const waitedFor = watchSteps(stream, host)
  const cancel = afterWaiting(limitMs, () => stream.destroy(new Silence(waitedFor())))
  const onData = (chunk: Buffer): void => {
    cancel()
    stream.off('data', onData)
    // The response to ApiVersions is far below 16 MiB, so its size begins with a zero.
    if (chunk[0] !== 0) stream.destroy(new Error(listenerProblem('unknown')))
  }
  stream.on('data', onData)
  stream.once('close', cancel)
}

/** Returns a function that tells at which step a new connection has stopped. */
function watchSteps(stream: ByteStream, host: string): () => Listener {
  let step: Listener = 'unreachable'
  if (stream instanceof Socket && isIP(host) === 0) {
    step = 'slow look-up'
    stream.once('lookup', () => {
      step = 'unreachable'
    })
  }
  stream.once('connect', () => {
    step = 'silent'
  })
  return () => step
}

/** Sends an ApiVersions request and returns the first bytes of the response. The result is empty if the listener closes
 *  the connection. */
function firstBytes({ host, port }: Address, limitMs: number): Promise<Buffer | Listener> {
  return new Promise(resolve => {
    const stream = nodeNetwork.connect(host, port)
    const waitedFor = watchSteps(stream, host)
    const finish = (answer: Buffer | Listener): void => {
      clearTimeout(timer)
      resolve(answer)
      stream.destroy()
    }
    const timer = setTimeout(() => finish(waitedFor()), limitMs)
    stream.on('data', chunk => finish(Buffer.from(chunk)))
    stream.on('end', () => finish(Buffer.alloc(0)))
    stream.on('error', error => finish(waitedFor() === 'silent' ? Buffer.alloc(0) : connectError(error)))
    for (const part of encodeRequest(apiVersions, 0, CORRELATION_ID, 'moldau', {})) stream.write(part)
  })
}

function connectError(error: Error): Listener {
  const code = systemCode(error)
  if (code === 'ECONNREFUSED') return 'refused'
  return code === 'ENOTFOUND' || code === 'EAI_AGAIN' ? 'unresolved' : 'unreachable'
}

function acceptsTls({ host, port }: Address, limitMs: number): Promise<boolean> {
  return new Promise(resolve => {
    // The certificate is not checked: the connection only serves to find out whether the listener uses TLS, and no data
    // is sent.
    const socket = tls.connect({ host, port, rejectUnauthorized: false })
    const finish = (isTls: boolean): void => {
      clearTimeout(timer)
      resolve(isTls)
      socket.destroy()
    }
    const timer = setTimeout(() => finish(false), limitMs)
    socket.once('secureConnect', () => finish(true))
    // A TLS alert or certificate error also proves that the server uses TLS. It occurs, for example, if the server
    // requires a client certificate.
    socket.on('error', error => finish(/alert|certificate/i.test(error.message)))
  })
}

export const DEFAULT_SECURITY_ORIGIN = '--config FILE'

/** Returns the part of an error message that says why a client cannot use the address. `securityOrigin` is the flag
 *  that takes security settings. */
export function listenerProblem(listener: Listener, securityOrigin = DEFAULT_SECURITY_ORIGIN): string {
  switch (listener) {
    case 'refused':
      return 'no process listens there'
    case 'unresolved':
      return 'the host name cannot be resolved'
    case 'slow look-up':
      return 'the lookup of the host name takes too long; a name server may be down'
    case 'unreachable':
      return 'the host does not respond'
    case 'silent':
      return 'it accepts connections but does not respond; the process may be paused or overloaded'
    case 'tls':
      return `the port speaks TLS; give ${securityOrigin} with security.protocol=SSL or SASL_SSL, and a key if the listener requires one`
    case 'http':
      return 'the port speaks HTTP; use the port of the Kafka listener'
    case 'unknown':
      return 'the port does not speak the Kafka protocol'
    case 'closes':
      return 'it closes connections without a response; the broker may be at a connection limit (max.connections), or the port may not lead to a broker'
    case 'kafka':
      return 'the connection was closed; the port speaks Kafka without TLS, so check security.protocol'
  }
}
