// The client side of a connection: sends typed requests and decodes the responses. Any number of requests may be in
// flight. Kafka answers the requests of a connection in order, so each response belongs to the oldest request that has
// no response yet. A response to any other request closes the connection. Used for connections between brokers and by
// the raw client.
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { decodeResponse, encodeRequest } from '../../protocol/frame.ts'
import { type Holds, memoryPool } from '../../protocol/memory-pool.ts'
import type { Api, RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import { FrameReader } from './frames.ts'
import { type ByteStream, type Login, type Send, systemCode } from './network.ts'

/** What has passed over some connections. */
export class LinkCounts {
  requests = 0
  responses = 0
  bytesOut = 0
  bytesIn = 0
}

export interface ExchangeOptions {
  readonly counts?: LinkCounts | undefined
  readonly clientId: string | null
  /** For the first request, by which the peer recognises a role (roles.ts). */
  readonly firstClientId?: string | undefined
  /** The maximum size of a response. */
  readonly maxResponseBytes: number
  readonly login?: Login | undefined
  /** Called once when the connection ends. Requests in flight have failed with the same error. */
  readonly onEnd?: (failure: MoldauError) => void
}

/** Position of the correlation id in a request frame: after the size, the API key and the version. */
const CORRELATION_AT = 8

/** The receiver of one response. */
export interface Asker {
  /** If set, the response is received into pooled memory, which stays valid until `holds` is released. */
  readonly holds: Holds | undefined
  /** Called with the response frame without its size field. Must not throw. */
  resolve(frame: Buffer): void
  reject(error: Error): void
}

interface Waiting {
  readonly correlationId: number
  readonly asker: Asker
}

export class Exchange {
  readonly #stream: ByteStream
  readonly #o: ExchangeOptions
  readonly #reader: FrameReader
  #waiting: Waiting[] = []
  #waitingFrom = 0
  #nextCorrelationId = 0
  #failure: MoldauError | null = null
  #receivedBytes = 0
  /** Writes that are queued until the login in progress completes. Null if no login is in progress. */
  #afterLogin: (() => void)[] | null = null

  /** The stream may still be connecting; requests are sent once it is connected. */
  constructor(stream: ByteStream, options: ExchangeOptions) {
    this.#stream = stream
    this.#o = options
    this.#reader = new FrameReader({
      maxBytes: options.maxResponseBytes,
      isPooled: () => this.#waiting[this.#waitingFrom]?.asker.holds !== undefined,
      // This side never stops reading, and a frame without room would be copied again with each piece that arrives.
      hasRoom: () => true
    })
    stream.on('data', chunk => this.#receive(chunk))
    stream.on('end', () => this.#lost())
    stream.on('error', error => this.abandon(failureOf(error)))
    stream.on('close', () => {
      this.#reader.close()
      this.#lost()
    })
    if (options.login !== undefined) this.#logIn(options.login)
  }

  /** Resolves when no login is in progress. Rejects if the connection has failed. */
  loggedIn(): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#whenLoggedIn(() => (this.#failure ? reject(this.#failure) : resolve()))
    )
  }

  /** Why the connection has ended; null while it is open. */
  get failure(): MoldauError | null {
    return this.#failure
  }

  get receivedBytes(): number {
    return this.#receivedBytes
  }

  get inFlight(): number {
    return this.#waiting.length - this.#waitingFrom
  }

  /** Sends one request and returns its response. With `holds`, the response is in pooled memory, and valid until
   *  `holds` is released. Without `holds`, the response stays valid. */
  async send<A extends Api>(api: A, version: number, request: RequestDraft<A>, holds?: Holds): Promise<ResponseOf<A>> {
    const parts = this.#encode(api, version, request)
    return decodeResponse(api, version, await this.exchange(parts, holds)).body
  }

  /** Like `send`, but without a promise and without decoding. Throws if the request cannot be encoded. */
  ask<A extends Api>(api: A, version: number, request: RequestDraft<A>, asker: Asker): void {
    this.#askLoggedIn(this.#encode(api, version, request), asker)
  }

  /** Sends a request that gets no response: Produce with acks=0. */
  sendOneWay<A extends Api>(api: A, version: number, request: RequestDraft<A>): void {
    this.write(this.#encode(api, version, request))
  }

  /** Sends an encoded frame and returns the response frame without its size field. The first buffer must contain the
   *  size and the header. The caller may choose any correlation id. */
  exchange(frame: Buffer | readonly Buffer[], holds?: Holds): Promise<Buffer> {
    return new Promise((resolve, reject) => this.#askLoggedIn(frame, { holds, resolve, reject }))
  }

  #askLoggedIn(frame: Buffer | readonly Buffer[], asker: Asker): void {
    if (this.#o.login === undefined) this.#ask(frame, asker)
    else this.#whenLoggedIn(() => this.#ask(frame, asker))
  }

  #ask(frame: Buffer | readonly Buffer[], asker: Asker): void {
    if (this.#failure) {
      asker.reject(this.#failure)
      return
    }
    const correlationId = (Buffer.isBuffer(frame) ? frame : frame[0]!).readInt32BE(CORRELATION_AT)
    this.#waiting.push({ correlationId, asker })
    this.#write(frame)
  }

  /** Sends raw bytes, without expecting a response. */
  write(bytes: Buffer | readonly Buffer[]): void {
    if (this.#o.login === undefined) this.#write(bytes)
    else this.#whenLoggedIn(() => this.#write(bytes))
  }

  #whenLoggedIn(write: () => void): void {
    const { login } = this.#o
    if (this.#afterLogin === null && this.#failure === null && login?.isDue()) this.#logIn(login)
    if (this.#afterLogin === null) write()
    else this.#afterLogin.push(write)
  }

  #logIn(login: Login): void {
    this.#afterLogin = []
    const send: Send = async (api, version, request) => {
      const parts = this.#encode(api, version, request)
      const frame = new Promise<Buffer>((resolve, reject) => this.#ask(parts, { holds: undefined, resolve, reject }))
      return decodeResponse(api, version, await frame).body
    }
    login.run(send).then(
      () => this.#loginEnded(),
      error => this.abandon(isFailure(error) ? error : failureOf(error))
    )
  }

  #loginEnded(): void {
    const writes = this.#afterLogin ?? []
    this.#afterLogin = null
    for (const write of writes) write()
  }

  #write(bytes: Buffer | readonly Buffer[]): void {
    if (this.#failure) return
    const { counts } = this.#o
    if (counts !== undefined) {
      counts.requests++
      for (const each of [bytes].flat()) counts.bytesOut += each.length
    }
    if (Buffer.isBuffer(bytes)) {
      this.#stream.write(bytes)
      return
    }
    if (bytes.length === 1) {
      this.#stream.write(bytes[0]!)
      return
    }
    this.#stream.cork()
    for (const each of bytes) this.#stream.write(each)
    this.#stream.uncork()
  }

  /** Fails all requests in flight and all later ones. Does not close the stream. */
  fail(reason: MoldauError): void {
    if (this.#failure) return
    const failure = this.#afterLogin === null ? reason : (this.#o.login as Login).explain(reason)
    this.#failure = failure
    const waiting = this.#waiting.slice(this.#waitingFrom)
    this.#waiting = []
    this.#waitingFrom = 0
    for (const { asker } of waiting) asker.reject(failure)
    this.#loginEnded()
    this.#o.onEnd?.(failure)
  }

  /** Fails all requests and closes the stream at once. */
  abandon(failure: MoldauError): void {
    this.fail(failure)
    this.#stream.destroy()
  }

  /** Called when the peer has closed its side. Fails all requests in flight. */
  #lost(): void {
    if (this.#failure) return
    this.abandon(new MoldauError('ERR_DISCONNECTED', 'the broker closed the connection'))
  }

  #encode<A extends Api>(api: A, version: number, request: RequestDraft<A>): Buffer[] {
    const { clientId, firstClientId = clientId } = this.#o
    const correlationId = this.#nextCorrelationId
    this.#nextCorrelationId = (correlationId + 1) & 0x7fffffff
    return encodeRequest(api, version, correlationId, correlationId === 0 ? firstClientId : clientId, request)
  }

  #receive(chunk: Buffer): void {
    this.#receivedBytes += chunk.length
    if (this.#o.counts !== undefined) this.#o.counts.bytesIn += chunk.length
    try {
      this.#reader.push(chunk)
      for (let frame = this.#reader.next(); frame !== null; frame = this.#reader.next()) this.#answer(frame)
      this.#reader.keep()
    } catch (error) {
      this.abandon(error as MoldauError)
    }
  }

  #answer(frame: Buffer): void {
    const waiting = this.#waiting[this.#waitingFrom]
    if (waiting === undefined || frame.length < 4 || frame.readInt32BE(0) !== waiting.correlationId) {
      throw new MoldauError('ERR_MALFORMED', 'a response has no matching request')
    }
    this.#waitingFrom++
    if (this.#o.counts !== undefined) this.#o.counts.responses++
    if (this.#waitingFrom === this.#waiting.length) {
      this.#waiting = []
      this.#waitingFrom = 0
    } else if (this.#waitingFrom === 4096) {
      this.#waiting.splice(0, 4096)
      this.#waitingFrom = 0
    }
    const { asker } = waiting
    if (asker.holds) memoryPool.hold(frame, asker.holds)
    asker.resolve(frame)
  }
}

/** Converts a socket error to a MoldauError. */
export function failureOf(error: Error): MoldauError {
  const code = systemCode(error) === 'ECONNREFUSED' ? 'ERR_REFUSED' : 'ERR_DISCONNECTED'
  return new MoldauError(code, error.message, { cause: error })
}
