// The socket that a client gets. It passes frames to and from the broker in their order, and applies the fault of the cell.
import { Duplex } from 'node:stream'
import type { ByteStream } from '../../../broker/net/network.ts'
import type { Clock } from '../../../broker/runtime/clock.ts'
import { apiByKey } from '../../../protocol/apis.ts'
import { decodeRequest, parseRequestHeader } from '../../../protocol/frame.ts'
import { frameSplitter } from '../../../scripts/harness/proxy.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Fault } from './faults.ts'
import type { Injector } from './injector.ts'
import { errorResponse, needsResponse, type Request, withoutTransactionVersion } from './responses.ts'

/** Below and above the default `requestTimeout`. */
const SLOW_MS = 8000
const LATE_MS = 35_000
/** A client that repeats a failed step without a pause would otherwise take most of the table's time. */
export const ERROR_MS = 50

export interface ProxyOptions {
  readonly clock: Clock
  readonly injector: Injector
  readonly hidesTransactionVersion: boolean
  readonly onLateRequest: (arrived: Promise<void>) => void
  readonly trace: (line: string) => void
}

export class ProxySocket extends Duplex {
  readonly #broker: ByteStream
  readonly #o: ProxyOptions
  readonly #receivers: ((response: Buffer) => void)[] = []
  readonly #split = frameSplitter(frame => this.#onRequest(frame))
  #toBroker: Promise<unknown> = Promise.resolve()
  #toClient: Promise<unknown> = Promise.resolve()
  #dropsRequests = false
  #hasEnded = false

  constructor(broker: ByteStream, options: ProxyOptions) {
    super({ allowHalfOpen: false })
    this.#broker = broker
    this.#o = options
    broker.on('connect', () => this.destroyed || this.emit('connect'))
    broker.on(
      'data',
      frameSplitter(frame => this.#receivers.shift()!(frame))
    )
    broker.on('error', error => this.destroy(error))
    // The last responses must first pass their promises.
    broker.on('close', () => options.clock.after(0, () => this.#close()))
  }

  setNoDelay(): void {}
  setKeepAlive(): void {}
  ref(): void {}
  unref(): void {}
  override _read(): void {}

  override _write(bytes: Buffer, _: string, done: () => void): void {
    this.#split(bytes)
    done()
  }

  override _final(done: () => void): void {
    void this.#toBroker.then(() => this.#broker.end())
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    void this.#toBroker.then(() => this.#broker.end())
    done(error)
  }

  #close(): void {
    this.#dropsRequests = true
    this.#hasEnded = true
    this.push(null)
  }

  #onRequest(frame: Buffer): void {
    if (this.#dropsRequests) return
    const header = parseRequestHeader(frame.subarray(4))
    const api = apiByKey(header.apiKey)!
    const request = { ...header, api, body: decodeRequest(api, header.apiVersion, frame.subarray(4), header.position) }
    const fault = this.#o.injector.faultFor(api.name, hasErrorField(request))
    this.#o.trace(`${api.name} v${header.apiVersion}${fault === null ? '' : ' meets the fault'}`)
    const outcome = this.#handle(request, frame, fault)
    this.#toClient = this.#toClient.then(async () => {
      const response = await outcome
      if (this.#hasEnded) return
      if (response === 'close') this.#close()
      else if (fault?.kind === 'reset in response') this.#resetWithin(response)
      else if (response !== undefined) this.push(response)
    })
  }

  #resetWithin(response: Buffer | undefined): void {
    if (response !== undefined) this.push(response.subarray(0, -1))
    this.destroy(Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' }))
  }

  async #handle(request: Request, frame: Buffer, fault: Fault | null): Promise<Buffer | 'close' | undefined> {
    const { clock, onLateRequest } = this.#o
    const kind = fault?.kind
    if (kind === 'silence' || kind === 'closed before') {
      this.#dropsRequests = true
      await pause(clock, ERROR_MS)
      return kind === 'silence' ? undefined : 'close'
    }
    if (kind === 'late request') {
      this.#toBroker = this.#toBroker.then(() => pause(clock, LATE_MS))
      onLateRequest(pause(clock, LATE_MS + 500))
    }
    const response = kind === 'error' && !needsResponse(request) ? undefined : await this.#forward(request, frame)
    if (kind === 'slow response') await pause(clock, SLOW_MS)
    if (kind === 'late response') await pause(clock, LATE_MS)
    if (fault?.error === undefined && kind !== 'closed after') return response
    await pause(clock, ERROR_MS)
    // With acks=0, a broker reports an error by closing the connection.
    if (fault?.error === undefined || request.body.acks === 0) return 'close'
    return errorResponse(request, fault.error, response)
  }

  async #forward(request: Request, frame: Buffer): Promise<Buffer | undefined> {
    this.#toBroker = this.#toBroker.then(() => this.#broker.write(frame))
    if (request.body.acks === 0) return undefined
    const response = await new Promise<Buffer>(resolve => this.#receivers.push(resolve))
    return this.#o.hidesTransactionVersion ? withoutTransactionVersion(request, response) : response
  }
}

/** Metadata has errors only for the topics that the request names. */
function hasErrorField({ api, body }: Request): boolean {
  return api.name !== 'Metadata' || (Array.isArray(body.topics) && body.topics.length > 0)
}
