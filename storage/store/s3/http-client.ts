// Sends one HTTP request over a connection that is kept, and reads the whole answer.

import type { Agent, ClientRequest, IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { MoldauError } from '../../../protocol/failure.ts'
import { lookupOption } from '../../files/name-look-ups.ts'
import type { StorageClock } from '../../files/storage-clock.ts'
import { PausedConnections, RangeConnection } from './range-connection.ts'

export interface HttpRequest {
  readonly method: string
  /** Scheme, host and port. */
  readonly origin: string
  /** Sent as it is, because it is signed. */
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: readonly Buffer[]
  /** For a GET whose answer should have exactly this length. */
  readonly into?: Buffer | undefined
  /** The attempt fails when no byte has been sent or received for this long. */
  readonly silenceMs: number
  readonly answerBytesMax: number
  readonly signal: AbortSignal
}

export interface HttpAnswer {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
}

/** The authorities in PEM; null for the public ones. */
export type Authorities = () => Promise<string[] | null>

/** Below the 20 s after which Amazon closes an idle connection. */
const IDLE_MS = 15_000
/** TLS encrypts all of a write before it returns. */
const WRITE_BYTES = 256 * 1024
const UNTRUSTED = /SELF_SIGNED|UNABLE_TO_(GET|VERIFY)|CERT_(UNTRUSTED|SIGNATURE)/

export class HttpClient {
  readonly #clock: StorageClock
  readonly #authorities: Authorities
  readonly #agents = new Map<string, Agent>()
  /** The origin of each idle connection. */
  readonly #idle = new Map<RangeConnection, string>()
  /** Origins whose successful answers only node:http understands. */
  readonly #unusual = new Set<string>()
  readonly #paused: PausedConnections
  #trusted: Promise<string[] | null> | null = null

  constructor(clock: StorageClock, authorities: Authorities = async () => null) {
    this.#clock = clock
    this.#paused = new PausedConnections(clock)
    this.#authorities = authorities
  }

  /** Rejects with ERR_DISCONNECTED if another attempt may succeed. */
  async send(request: HttpRequest): Promise<HttpAnswer> {
    const { method, origin, path, headers, signal } = request
    const isTls = origin.startsWith('https:')
    const http = isTls ? process.getBuiltinModule('node:https') : process.getBuiltinModule('node:http')
    const agent =
      this.#agents.get(origin) ?? new http.Agent({ keepAlive: true, timeout: IDLE_MS, lookup: lookupOption() })
    this.#agents.set(origin, agent)
    try {
      if (isTls) this.#trusted ??= this.#authorities()
      const ca = isTls ? await this.#trusted : null
      signal.throwIfAborted()
      const direct = request.into && !this.#unusual.has(origin) && (await this.#getInto(request.into, request, ca))
      if (direct) return direct
      signal.throwIfAborted()
      return await this.#exchange(http.request(origin, { method, path, headers, agent, ...(ca && { ca }) }), request)
    } catch (error) {
      // The file with the authorities may have been corrected or replaced.
      this.#trusted = null
      throw error instanceof MoldauError ? error : failureOf(error as NodeJS.ErrnoException, origin)
    }
  }

  close(): void {
    for (const agent of this.#agents.values()) agent.destroy()
    for (const connection of this.#idle.keys()) connection.destroy()
  }

  /** Null if the request has to be repeated with node:http. */
  async #getInto(into: Buffer, request: HttpRequest, ca: string[] | null): Promise<HttpAnswer | null> {
    const { origin, path, headers, signal, silenceMs } = request
    const connection = this.#connectionTo(origin, ca)
    const onAbort = (): void => connection.destroy(signal.reason)
    const silence = watchSilence(this.#clock, silenceMs, () => connection.destroy(silent(request)))
    signal.addEventListener('abort', onAbort)
    try {
      const { body, ...head } = await connection.get(path, headers, into, silence.note)
      const isShort = head.status === 206 && Number(head.headers['content-length']) < into.length
      if (body === null && head.status < 300 && !isShort) this.#unusual.add(origin)
      if (!connection.socket.destroyed) {
        this.#idle.set(connection, origin)
        connection.keepFor(IDLE_MS)
      }
      return body && { ...head, body }
    } catch (error) {
      connection.destroy()
      throw error
    } finally {
      silence.stop()
      signal.removeEventListener('abort', onAbort)
    }
  }

  #connectionTo(origin: string, ca: string[] | null): RangeConnection {
    const [idle] = [...this.#idle].findLast(([each, to]) => to === origin && !each.socket.destroyed) ?? []
    if (idle !== undefined) {
      this.#idle.delete(idle)
      return idle
    }
    const made = new RangeConnection(this.#clock, this.#paused, origin, ca)
    made.socket.on('close', () => this.#idle.delete(made))
    return made
  }

  async #exchange(outgoing: ClientRequest, request: HttpRequest): Promise<HttpAnswer> {
    const { signal, silenceMs } = request
    let fail!: (error: unknown) => void
    const onAbort = (): void => fail(signal.reason)
    const silence = watchSilence(this.#clock, silenceMs, () => fail(silent(request)))
    try {
      const answer = await new Promise<HttpAnswer>((resolve, reject) => {
        fail = reject
        signal.addEventListener('abort', onAbort)
        outgoing.on('error', reject)
        outgoing.on('response', incoming => readAnswer(incoming, request, silence.note).then(resolve, reject))
        writeBody(outgoing, request.body ?? [], silence.note)
      })
      // A server may refuse a request before it has read the body.
      if (!outgoing.writableFinished) outgoing.destroy()
      return answer
    } catch (error) {
      outgoing.destroy()
      throw error
    } finally {
      silence.stop()
      signal.removeEventListener('abort', onAbort)
    }
  }
}

function silent({ origin, silenceMs }: HttpRequest): MoldauError {
  return new MoldauError('ERR_DISCONNECTED', `${origin} did not respond for ${silenceMs} ms`)
}

function watchSilence(clock: StorageClock, limitMs: number, onSilence: () => void): { note(): void; stop(): void } {
  let heardMs = clock.monotonicMs()
  const check = (): void => {
    const leftMs = heardMs + limitMs - clock.monotonicMs()
    if (leftMs > 0) timer = clock.after(leftMs, check)
    else onSilence()
  }
  let timer = clock.after(limitMs, check)
  return { note: () => (heardMs = clock.monotonicMs()), stop: () => timer.cancel() }
}

export function* slicesOf(pieces: readonly Buffer[], bytesMax: number): Generator<Buffer> {
  for (const piece of pieces)
    for (let at = 0; at < piece.length; at += bytesMax) yield piece.subarray(at, at + bytesMax)
}

function writeBody(outgoing: ClientRequest, body: readonly Buffer[], onProgress: () => void): void {
  const slices = slicesOf(body, WRITE_BYTES)
  const write = (): void => {
    onProgress()
    for (let next = slices.next(); !next.done; next = slices.next())
      if (!outgoing.write(next.value)) {
        outgoing.once('drain', write)
        return
      }
    outgoing.end()
  }
  write()
}

/** With a known length, each piece is copied to its place as it arrives. */
function readAnswer(incoming: IncomingMessage, request: HttpRequest, onProgress: () => void): Promise<HttpAnswer> {
  return new Promise((resolve, reject) => {
    const { statusCode: status = 0, headers } = incoming
    const tooLong = () => reject(new MoldauError('ERR_REMOTE_STORE', `the response of ${request.origin} is too long`))
    const length = Number(headers['content-length'] ?? -1)
    incoming.on('error', reject)
    if (length > request.answerBytesMax) return tooLong()
    const whole = length >= 0 ? Buffer.allocUnsafe(length) : null
    const pieces: Buffer[] = []
    let filled = 0
    onProgress()
    incoming.on('data', (piece: Buffer) => {
      onProgress()
      if (whole === null) pieces.push(piece)
      else piece.copy(whole, filled)
      filled += piece.length
      if (filled > request.answerBytesMax) tooLong()
    })
    incoming.on('end', () => resolve({ status, headers, body: whole?.subarray(0, filled) ?? Buffer.concat(pieces) }))
  })
}

function failureOf({ code = '', message }: NodeJS.ErrnoException, origin: string): MoldauError {
  const final = (why: string) => new MoldauError('ERR_REMOTE_STORE', `${origin} ${why}`)
  if (UNTRUSTED.test(code))
    return final('has a certificate from an unknown CA; see moldau.remote.store.ssl.truststore.location')
  if (/CERT/.test(code)) return final(`has a certificate that is not valid: ${message}`)
  if (/wrong version number|packet length too long/.test(message)) return final('does not use TLS; try http://')
  if (code === 'ERR_INVALID_CHAR') return final('cannot be sent a key or token with such characters')
  const causes: Record<string, string> = {
    ECONNREFUSED: 'refuses connections',
    ENOTFOUND: 'has a host name that is unknown',
    ECONNRESET: 'has closed the connection'
  }
  return new MoldauError('ERR_DISCONNECTED', `${origin} ${causes[code] ?? `cannot be reached: ${code || message}`}`)
}
