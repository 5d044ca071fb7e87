// One socket, with its requests in flight. Responses come in order, so only the oldest request has a timeout, and any
// failure ends the socket and all its requests. The timeout measures silence: it starts again whenever bytes arrive.
import { type FailureCode, MoldauError } from '../../protocol/failure.ts'
import { Frames } from './frames.ts'
import {
  type Address,
  ConnectionFailure,
  type FailureDetails,
  messageOf,
  type SentRequest,
  type Stream,
  type Transport
} from './transport.ts'
import { afterRunning, ignore, Latch } from './waiting.ts'

export interface Call extends SentRequest {
  readonly bytes: Buffer
  readonly timeoutMs: number
  /** A raw response has no header. */
  readonly response: 'expected' | 'none' | 'raw'
  sentMs: number
  /** Throws if the frame cannot be decoded. It is empty if no response is expected. */
  resolve(frame: Buffer): void
  reject(error: Error): void
}

interface Owner {
  onConnect(): void
  onResponse(): void
  /** Called once. Returns the error for the requests. */
  onEnd(failure: MoldauError): MoldauError
}

const NO_RESPONSE = Buffer.alloc(0)

export class Wire {
  readonly inFlight: Call[] = []
  /** Set when the socket has ended. */
  failure: MoldauError | undefined
  /** The end of the pause that a quota has demanded. The broker reads no request until then (KIP-219). */
  pausedUntilMs = 0
  readonly #address: Address
  readonly #transport: Transport
  readonly #owner: Owner
  readonly #frames = new Frames()
  #stream: Stream | undefined
  #cancelTimeout: () => void = ignore
  #drained: Latch | undefined

  constructor(address: Address, transport: Transport, owner: Owner) {
    this.#address = address
    this.#transport = transport
    this.#owner = owner
  }

  connect(): void {
    const { connectTimeoutMs } = this.#transport
    const connected = new Latch()
    void connected.opened.then(() => {
      this.#cancelTimeout()
      if (this.failure === undefined) this.#owner.onConnect()
    })
    this.#cancelTimeout = afterRunning(connectTimeoutMs, () =>
      this.fail('ERR_TIMEOUT', `no connection within ${connectTimeoutMs} ms`, { stage: 'socket' })
    )
    try {
      this.#stream = this.#transport.connect(this.#address, () => connected.open())
      this.#listen(this.#stream, connected)
    } catch (cause) {
      this.fail('ERR_DISCONNECTED', messageOf(cause), { stage: 'create', cause })
    }
  }

  #listen(stream: Stream, connected: Latch): void {
    const onClose = (): void => this.fail('ERR_DISCONNECTED', 'the broker closed the connection', { stage: 'closed' })
    stream.on('data', chunk => this.#receive(chunk))
    stream.on('drain', () => this.#drained?.open())
    // During a TLS handshake, the error that names the cause follows this event.
    stream.on('end', () => connected.isOpen && onClose())
    stream.on('close', onClose)
    stream.on('error', error => this.#failWith(error))
  }

  write(call: Call): void {
    if (this.failure !== undefined) {
      call.reject(this.failure)
      return
    }
    call.sentMs = Date.now()
    if (call.response !== 'none' && this.inFlight.push(call) === 1) this.#watchOldest()
    try {
      this.#stream!.write(call.bytes)
    } catch (error) {
      this.#failWith(error)
    }
    if (call.response === 'none') void this.#awaitWritten(call)
  }

  /** Without responses, only the socket shows that the broker does not keep up. */
  async #awaitWritten(call: Call): Promise<void> {
    if (this.failure === undefined && this.#stream!.writableNeedDrain) {
      if (this.#drained?.isOpen !== false) this.#drained = new Latch()
      await this.#drained.opened
    }
    // acks 0 means at most once, so a request that may have been sent is not reported for a retry.
    call.resolve(NO_RESPONSE)
    this.#transport.observer?.onResponse(this.#address, call, 0)
  }

  #watchOldest(): void {
    const request = this.inFlight[0]
    this.#cancelTimeout()
    if (request === undefined) return
    this.#cancelTimeout = afterRunning(request.timeoutMs + Math.max(0, this.pausedUntilMs - performance.now()), () => {
      const message = `no response to ${request.api.name} within ${Math.round(request.timeoutMs)} ms`
      this.fail('ERR_TIMEOUT', message, { stage: 'request', request })
    })
  }

  #receive(chunk: Buffer): void {
    try {
      for (const frame of this.#frames.push(chunk)) if (this.failure === undefined) this.#answer(frame)
    } catch (error) {
      this.#failWith(error)
    }
    if (this.isReceiving) this.#watchOldest()
  }

  /** True while a part of a response has arrived. */
  get isReceiving(): boolean {
    return this.failure === undefined && this.#frames.isPartial
  }

  #answer(frame: Buffer): void {
    const call = this.inFlight[0]
    if (call === undefined || (call.response !== 'raw' && frame.readInt32BE(0) !== call.correlationId)) {
      // Some services respond to a request with acks 0.
      if (call === undefined || frame.readInt32BE(0) < call.correlationId) return
      throw new MoldauError('ERR_MALFORMED', 'a response has no matching request')
    }
    call.resolve(frame)
    this.inFlight.shift()
    this.#watchOldest()
    this.#owner.onResponse()
    this.#transport.observer?.onResponse(this.#address, call, frame.length)
  }

  #failWith(cause: unknown): void {
    const { code } = (cause ?? {}) as { code?: string }
    // The error for several addresses of one host has no message.
    const message = messageOf(cause) || String(code)
    this.fail(code === 'ECONNREFUSED' ? 'ERR_REFUSED' : 'ERR_DISCONNECTED', message, { stage: 'socket', cause })
  }

  fail(code: FailureCode, message: string, details: FailureDetails): void {
    if (this.failure === undefined) this.end(new ConnectionFailure(code, message, this.#address, details))
  }

  /** An orderly end lets the socket write what was sent with acks 0. */
  end(failure: MoldauError, isOrderly = false): void {
    if (this.failure !== undefined) return
    const stream = this.#stream
    const isStalled = this.inFlight.length > 0 && Boolean(stream?.writableLength)
    this.failure = failure
    this.#cancelTimeout()
    if (stream?.destroy && (isStalled || !isOrderly)) stream.destroy()
    else stream?.end?.()
    stream?.unref?.()
    this.failure = this.#owner.onEnd(failure)
    for (const call of this.inFlight.splice(0)) call.reject(this.failure)
    this.#drained?.open()
  }
}
