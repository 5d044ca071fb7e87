// A raw Kafka connection with typed requests and responses. Any number of requests may be in flight, and their
// responses come in order. The connection never retries, batches or asks for metadata, because tests, tools and load
// generators have to see every response.
import { Exchange, failureOf } from '../broker/net/exchange.ts'
import { type ByteStream, type Login, type Network, nodeNetwork } from '../broker/net/network.ts'
import { MoldauError } from '../protocol/failure.ts'

export interface ConnectionOptions {
  readonly clientId?: string | null
  /** The maximum size of a response. */
  readonly maxResponseBytes?: number
}

/** Requests fail with ERR_DISCONNECTED when the broker closes the connection, and with ERR_CLOSED after `close` or
 *  `destroy`. */
export class Connection extends Exchange {
  readonly #stream: ByteStream

  constructor(stream: ByteStream, options: ConnectionOptions = {}, login?: Login) {
    const { clientId = 'moldau', maxResponseBytes = 0x7fffffff } = options
    super(stream, { clientId, maxResponseBytes, login })
    this.#stream = stream
  }

  /** The number of bytes that the operating system has not accepted yet. A load generator waits for `drained` when this
   *  number grows. */
  get unsentBytes(): number {
    return this.#stream.writableLength
  }

  /** Resolves when the operating system has accepted everything that was written. */
  drained(): Promise<void> {
    if (this.#stream.writableLength === 0 || this.failure) return Promise.resolve()
    return new Promise(resolve => this.#stream.write('', () => resolve()))
  }

  /** Resolves with the reason when the connection has ended. */
  get closed(): Promise<Error> {
    if (this.failure) return Promise.resolve(this.failure)
    return new Promise(resolve => this.#stream.once('close', () => resolve(this.failure as Error)))
  }

  /** Closes the connection without a reset: bytes that were written are still sent, and requests in flight fail. */
  close(): Promise<Error> {
    const closed = this.closed
    this.#stream.end()
    this.fail(new MoldauError('ERR_CLOSED', 'the connection was closed'))
    return closed
  }

  /** Closes with a reset, as when a process is killed. */
  destroy(): void {
    this.#stream.resetAndDestroy()
    this.fail(new MoldauError('ERR_CLOSED', 'the connection was closed'))
  }
}

/** Connects to a broker's listener. Rejects with ERR_REFUSED if nothing listens there, and with
 *  ERR_AUTHENTICATION if the TLS handshake or the login of `network` fails. */
export function connect(
  host: string,
  port: number,
  { network = nodeNetwork, ...options }: ConnectionOptions & { readonly network?: Network } = {}
): Promise<Connection> {
  return new Promise((resolve, reject) => {
    const stream = network.connect(host, port)
    const refuse = (error: Error) => reject(failureOf(error))
    stream.once('error', refuse)
    stream.once('connect', () => {
      stream.off('error', refuse)
      const connection = new Connection(stream, options, network.loginAt?.({ host, port }))
      connection.loggedIn().then(() => resolve(connection), reject)
    })
  })
}
