// The two connections to one broker. kafkajs uses a connection object again for the next socket, with the half-read
// response and the listeners of the last one, and cannot stop waiting for a response. Here each socket has an object of
// its own, which can be cut.
import { codecOf } from '../../../protocol/compile.ts'
import { Cursor } from '../../../protocol/cursor.ts'
import { encodeRequest } from '../../../protocol/frame.ts'
import { type Api, isFlexible, type RequestDraft, type ResponseOf } from '../../../protocol/schema.ts'
import { type Exchange, type Failure, kafkajs, type PlainBroker, PlainConnection, PlainPool } from '../internals.ts'
import { ignore, whileSilent } from '../waiting.ts'

export type Broker = PlainBroker & { connectionPool: Connections }

/** The indexes of kafkajs's two connections. */
export const MAIN = 0
export const FETCHES = 1
/** Requests that change nothing, and that nobody waits for once another broker has answered. */
const DISPENSABLE = new Set(['ApiVersions', 'Metadata', 'GroupCoordinator'])

const leftError = (broker: string): Error =>
  new kafkajs.KafkaJSConnectionError('Connection error: the connection was given up', { broker })

interface CallOptions {
  readonly maxVersion: number
  /** Applies if it is longer than the client's `requestTimeout`. */
  readonly timeoutMs?: number
  readonly expectResponse?: boolean
}

export class Connection extends PlainConnection {
  #opening: Promise<unknown> | undefined
  #isSpent = false
  #loss: Error | undefined
  #join: Exchange | undefined

  constructor(options: object) {
    super(options)
    // With nothing queued, kafkajs sets a timer with a negative time, which then sets itself again every millisecond.
    const queue = this.requestQueue
    const schedule = queue.scheduleCheckPendingRequests.bind(queue)
    queue.scheduleCheckPendingRequests = () => {
      if (queue.pending.length > 0) schedule()
    }
    // kafkajs would log a connection that is closed during its authentication as a failed authentication.
    const { logger } = this
    const namespace = (name: string): typeof logger => {
      const inner = logger.namespace(name)
      return { ...inner, error: (message, extra) => inner[this.#isSpent ? 'debug' : 'error'](message, extra) }
    }
    this.logger = { ...logger, namespace }
  }

  get isSpent(): boolean {
    return this.#isSpent
  }

  override connect(): Promise<unknown> {
    if (this.#opening === undefined) {
      this.#opening = super.connect().catch(error => {
        this.cut()
        throw error
      })
      this.socket?.on('close', () => this.cut())
    }
    return this.#opening
  }

  override disconnect(): Promise<unknown> {
    this.#isSpent = true
    return super.disconnect()
  }

  cut(): void {
    const error = leftError(this.broker)
    this.#isSpent = true
    this.connectionStatus = 'disconnected'
    this.logError = ignore
    this.rejectRequests(error)
    this.authHandlers?.onError()
    this.requestQueue.destroy()
    // The error also ends a connect() that is under way.
    this.socket?.destroy?.(error)
  }

  override authenticate(): Promise<void> {
    return super.authenticate().catch(error => this.#fail(error))
  }

  override async send(exchange: Exchange): Promise<unknown> {
    if (exchange.request.apiName === 'JoinGroup') this.#join = exchange
    try {
      // A join may take longer than other requests, and so may those that wait behind it.
      return await super.send(this.#join ? { ...exchange, requestTimeout: this.#join.requestTimeout } : exchange)
    } catch (error) {
      return this.#fail(error as Failure)
    } finally {
      if (this.#join === exchange) this.#join = undefined
    }
  }

  /** Sends a request with the codecs of protocol/. It is queued before this returns, so calls keep their order. kafkajs's
   *  queue provides timeouts, throttling and events. The result is undefined only if no response is expected. */
  async call<A extends Api>(api: A, body: RequestDraft<A>, options: CallOptions): Promise<ResponseOf<A> | undefined> {
    const { maxVersion, timeoutMs: requestTimeout = 0, expectResponse = true } = options
    const { key: apiKey, name: apiName } = api
    this.failIfNotConnected()
    const apiVersion = Math.min(maxVersion, this.versions[apiKey]?.maxVersion ?? -1)
    if (apiVersion < api.versions[0]) {
      const message = `Broker ${this.broker} does not support ${apiName} version ${api.versions[0]} (Apache Kafka 0.11)`
      throw new kafkajs.KafkaJSServerDoesNotSupportApiKey(message, { apiKey, apiName })
    }
    const correlationId = this.nextCorrelationId()
    const parts = encodeRequest(api, apiVersion, correlationId, this.clientId, body)
    const sendRequest = () => this.socket!.write(parts.length === 1 ? parts[0]! : Buffer.concat(parts))
    try {
      const { payload } = await new Promise<{ payload: Buffer }>((resolve, reject) => {
        const entry = { apiKey, apiName, apiVersion, correlationId, resolve, reject }
        // When a throttle has just expired, kafkajs would send this request before those that are queued.
        this.requestQueue.checkPendingRequests()
        this.requestQueue.push({ entry, expectResponse, requestTimeout, sendRequest })
      })
      if (!expectResponse) return await this.#drained()
      const cursor = new Cursor(payload)
      if (isFlexible(api.response, apiVersion)) cursor.skipTags()
      const response = codecOf(api.response, apiVersion).read(cursor)
      this.requestQueue.maybeThrottle(Number(response.throttleTimeMs))
      return response as ResponseOf<A>
    } catch (error) {
      return this.#fail(error as Failure)
    }
  }

  /** Without responses, only the socket shows that the broker does not keep up. */
  async #drained(): Promise<undefined> {
    const socket = this.socket!
    if (!socket.writableNeedDrain) return
    await new Promise<void>(resolve => {
      const finish = (): void => {
        socket.off('drain', finish).off('close', finish)
        resolve()
      }
      socket.on('drain', finish).on('close', finish)
    })
  }

  #fail(error: Failure): never {
    const isTimeout = error instanceof kafkajs.KafkaJSRequestTimeoutError
    if (isTimeout || error instanceof kafkajs.KafkaJSConnectionError) this.#loss = error
    // Responses come in order, so every later request would wait behind the missing one.
    if (isTimeout) this.cut()
    if (error.name !== 'KafkaJSSASLAuthenticationError' && error.type !== 'ILLEGAL_SASL_STATE') throw error
    this.cut()
    // kafkajs reports a broker that dies during the login like a wrong password, which is never retried.
    throw this.#loss ?? error
  }
}

export class Connections extends PlainPool {
  declare pool: Connection[]
  readonly #options: object
  readonly #onSilence: () => Promise<unknown>
  readonly #awaited = new Set<Promise<unknown>>()
  #isClosed = false

  constructor(options: object, onSilence: () => Promise<unknown>) {
    super(options)
    this.#options = options
    this.#onSilence = onSilence
    this.pool = this.pool.map(() => new Connection(options))
  }

  override async getConnection(index = MAIN): Promise<Connection> {
    const { isSpent, broker, versions, supportAuthenticationProtocol } = this.pool[index]!
    if (this.#isClosed) throw leftError(broker)
    if (isSpent)
      this.pool[index] = Object.assign(new Connection(this.#options), { versions, supportAuthenticationProtocol })
    const connection = this.pool[index]!
    await connection.connect()
    return connection
  }

  async authenticated(index: number): Promise<Connection> {
    const connection = await this.getConnection(index)
    if (connection.sasl) await connection.authenticate()
    return connection
  }

  override send(exchange: Exchange): Promise<unknown> {
    const response = super.send(exchange)
    if (DISPENSABLE.has(exchange.request.apiName)) return response
    this.#awaited.add(response)
    return whileSilent(response, this.#onSilence).finally(() => this.#awaited.delete(response))
  }

  /** kafkajs calls this when the broker has closed one connection, and would wait for the long poll on the other. */
  override async destroy(): Promise<void> {}

  /** Fails the open requests of a connection. The next request opens a new one. */
  cut(index: number): void {
    this.pool[index]!.cut()
  }

  /** Resolves when the requests that matter have ended. */
  idle(): Promise<unknown> {
    return Promise.allSettled(this.#awaited)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.cut(FETCHES)
    const main = this.pool[MAIN]!
    const isStalled = main.requestQueue.inflight.size > 0 && Boolean(main.socket?.writableLength)
    if (this.#awaited.size > 0 || isStalled || !main.isConnected()) return main.cut()
    // An orderly end lets the socket write what was sent with acks 0.
    main.rejectRequests(leftError(main.broker))
    main.socket?.removeAllListeners?.('data')
    main.logError = ignore
    await main.disconnect()
  }
}

/** The same broker, with a change to each request that is made through the result. */
export function through(broker: Broker, change: (exchange: Exchange) => Exchange): Broker {
  const send = (exchange: Exchange) => broker.connectionPool.send(change(exchange))
  return Object.assign(Object.create(broker), { connectionPool: { send, destroy: ignore } })
}

/** kafkajs throws a whole response away if one partition has an error. This leaves the errors to the caller. */
export const withErrors = (exchange: Exchange): Exchange => ({
  ...exchange,
  response: { ...exchange.response, parse: async decoded => decoded }
})
