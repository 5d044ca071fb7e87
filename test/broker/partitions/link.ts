// A connection between two brokers of replication-fixture.ts. Tests can cut the connection.
import { setMaxListeners } from 'node:events'
import { setImmediate as turn } from 'node:timers/promises'
import type { ReplicaLink } from '../../../broker/partitions/fetchers/leader-link.ts'
import { waitersFor } from '../../../broker/runtime/waiters.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'

export interface SentRequest {
  readonly from: number
  readonly to: number
  readonly api: string
  readonly request: object
  readonly limitMs: number
  readonly link: Link
}

/** The broker that sends the requests, and the cluster that delivers them. */
interface Follower {
  readonly id: number
  readonly cluster: {
    readonly requests: SentRequest[]
    readonly cuts: ReadonlySet<string>
    readonly onWire: <A extends Api>(api: A, response: ResponseOf<A>) => ResponseOf<A>
    node(id: number): {
      readonly isUp: boolean
      serve<A extends Api>(
        api: A,
        version: number,
        request: RequestDraft<A>,
        signal: AbortSignal
      ): Promise<ResponseOf<A>>
    }
  }
}

/** One connection from a follower to a leader. There are no timeouts, because every request gets either a response or
 *  an error. */
export class Link implements ReplicaLink {
  readonly #from: Follower
  readonly #to: number
  #gone = new AbortController()
  #isClosed = false
  /** The leader handles one request at a time, as on a real connection. */
  #busy: Promise<unknown> = Promise.resolve()

  constructor(from: Follower, to: number) {
    this.#from = from
    this.#to = to
  }

  async send<A extends Api>(
    api: A,
    version: number,
    request: RequestDraft<A>,
    limitMs = Number.POSITIVE_INFINITY
  ): Promise<ResponseOf<A>> {
    const { cluster, id } = this.#from
    const { signal } = this.#gone
    // Each request adds a listener, which stays until the connection ends.
    setMaxListeners(0, signal)
    if (this.#isClosed) throw new MoldauError('ERR_CLOSED', 'closed')
    cluster.requests.push({ from: id, to: this.#to, api: api.name, request, limitMs, link: this })
    const isCut = () => cluster.cuts.has(`${id}>${this.#to}`) || !cluster.node(this.#to).isUp
    // ApiVersions does not wait for an earlier fetch.
    if ('endsWaits' in request) void turn().then(() => isCut() || waitersFor(signal).endWaits())
    const answer = this.#busy.then(async () => {
      await turn()
      if (isCut()) throw new MoldauError('ERR_REFUSED', 'refused')
      const response = await cluster.node(this.#to).serve(api, version, request, signal)
      await turn()
      if (isCut()) throw new MoldauError('ERR_DISCONNECTED', 'cut')
      return cluster.onWire(api, response)
    })
    this.#busy = answer.catch(() => {})
    const ended = new Promise<never>((_, reject) => {
      const code = () => (this.#isClosed ? 'ERR_CLOSED' : 'ERR_DISCONNECTED')
      signal.addEventListener('abort', () => reject(new MoldauError(code(), 'ended')), { once: true })
    })
    return await Promise.race([answer, ended])
  }

  /** Ends the connection. The next request opens a new one. */
  drop(): void {
    const { signal } = this.#gone
    if (!signal.aborted) this.#gone.abort()
    this.#gone = new AbortController()
    this.#busy = Promise.resolve()
  }

  close(): void {
    this.#isClosed = true
    this.#gone.abort()
  }
}
