// A connection to another broker. The first request opens it. If the connection has ended, the next request opens it
// again. Several requests may be in flight. `onDown` reports at once how a connection has ended, because a refused or
// lost connection may mean that the peer's process has ended.
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Holds } from '../../protocol/memory-pool.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import type { Api, RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import type { Clock } from '../runtime/clock.ts'
import { Exchange } from './exchange.ts'
import { type Address, type Network, systemCode } from './network.ts'

/** refused: the address has no listener. lost: reset or closed by the peer. silent: no response in time. */
export type LinkEnd = 'refused' | 'lost' | 'silent'

export interface PeerLinkOptions {
  readonly network: Pick<Network, 'connect' | 'loginAt'>
  readonly clock: Clock
  readonly clientId: string
  /** Returns the peer's current address, or null if it is unknown. Called for each new connection. */
  readonly address: () => Address | null
  /** Time limit for a response, including connecting. */
  readonly timeoutMs: () => number
  readonly onDown?: (how: LinkEnd) => void
}

/** Larger than any response that a broker asks for. */
const MAX_RESPONSE_BYTES = 0x7fffffff

/** Errors of the network or of name resolution. The peer may still be alive. */
const SILENT_CODES = new Set([
  'ETIMEDOUT',
  'EHOSTUNREACH',
  'EHOSTDOWN',
  'ENETUNREACH',
  'ENETDOWN',
  'ENOTFOUND',
  'EAI_AGAIN'
])

export class PeerLink {
  readonly #o: PeerLinkOptions
  #exchange: Exchange | null = null
  #isConnected = false
  #isClosed = false

  constructor(options: PeerLinkOptions) {
    this.#o = options
  }

  /** True if the connection exists and has not failed. */
  get isConnected(): boolean {
    return this.#isConnected
  }

  /** Rejects with ERR_REFUSED, ERR_DISCONNECTED or ERR_TIMEOUT. A timeout closes the connection, because responses
   *  come in order and all later ones would be late too. Other requests in flight then fail with ERR_DISCONNECTED. With
   *  `holds`, the response is valid until `holds` is released. */
  async send<A extends Api>(
    api: A,
    version: number,
    request: RequestDraft<A>,
    timeoutMs: number = this.#o.timeoutMs(),
    holds?: Holds
  ): Promise<ResponseOf<A>> {
    const exchange = this.#exchange ?? this.#open()
    let late: MoldauError | null = null
    const answer = exchange.send(api, version, request, holds)
    const timer = this.#o.clock.after(timeoutMs, () => {
      late = new MoldauError('ERR_TIMEOUT', `no response to ${api.name} within ${timeoutMs} ms`)
      exchange.abandon(new MoldauError('ERR_DISCONNECTED', 'closed after a timeout', { cause: late }))
    })
    try {
      return await answer
    } catch (error) {
      throw late ?? error
    } finally {
      timer.cancel()
    }
  }

  #open(): Exchange {
    if (this.#isClosed) throw new MoldauError('ERR_CLOSED', 'the connection was closed')
    const address = this.#o.address()
    if (address === null) throw new MoldauError('ERR_DISCONNECTED', 'the address is not known yet')
    const stream = this.#o.network.connect(address.host, address.port)
    const exchange = new Exchange(stream, {
      clientId: this.#o.clientId,
      maxResponseBytes: MAX_RESPONSE_BYTES,
      login: this.#o.network.loginAt?.(address),
      onEnd: failure => this.#ended(exchange, failure)
    })
    stream.once('connect', () => {
      if (this.#exchange === exchange) this.#isConnected = true
    })
    this.#exchange = exchange
    return exchange
  }

  #ended(exchange: Exchange, failure: MoldauError): void {
    if (this.#exchange !== exchange) return
    this.#exchange = null
    this.#isConnected = false
    this.#o.onDown?.(howItEnded(failure))
  }

  /** Closes the connection permanently. Requests in flight and later requests fail with ERR_CLOSED. `onDown` is not
   *  called. */
  close(): void {
    const exchange = this.#exchange
    this.#isClosed = true
    this.#exchange = null
    this.#isConnected = false
    exchange?.abandon(new MoldauError('ERR_CLOSED', 'the connection was closed'))
  }
}

function howItEnded({ code, cause }: MoldauError): LinkEnd {
  if (code === 'ERR_REFUSED') return 'refused'
  if (cause instanceof MoldauError && cause.code === 'ERR_TIMEOUT') return 'silent'
  return SILENT_CODES.has(systemCode(cause) ?? '') ? 'silent' : 'lost'
}

/** Checks whether a process listens at the address. Only the result 'refused' proves that no process listens there. */
export function probe(
  network: Network,
  clock: Clock,
  { host, port }: Address,
  limitMs: number
): Promise<'accepted' | 'refused' | 'silent'> {
  return new Promise(resolve => {
    const stream = network.connect(host, port)
    const finish = (answer: 'accepted' | 'refused' | 'silent'): void => {
      timer.cancel()
      stream.destroy()
      resolve(answer)
    }
    const timer = clock.after(limitMs, () => finish('silent'))
    stream.once('connect', () => finish('accepted'))
    stream.on('error', error => finish(systemCode(error) === 'ECONNREFUSED' ? 'refused' : 'silent'))
  })
}

/** Checks whether the process at the address responds to a request. The operating system accepts connections even for a
 *  process that hangs or is paused. For a hanging or paused process, the result is 'silent'. */
export async function probeProcess(
  network: Network,
  clock: Clock,
  address: Address,
  limitMs: number
): Promise<'answered' | 'refused' | 'silent'> {
  const timeoutMs = (): number => limitMs
  // Skip the login. ApiVersions needs no login, and the login's round trips would count against the timeout.
  const withoutLogin = { connect: (host: string, port: number) => network.connect(host, port) }
  const link = new PeerLink({ network: withoutLogin, clock, clientId: 'probe', address: () => address, timeoutMs })
  try {
    await link.send(apiVersions, 0, {})
    return 'answered'
  } catch (error) {
    if (!isFailure(error)) throw error
    return error.code === 'ERR_REFUSED' ? 'refused' : 'silent'
  } finally {
    link.close()
  }
}
