// A connection between two brokers of replication-fixture.ts. Tests can cut the connection.
import { setMaxListeners } from 'node:events'
import { setImmediate as turn } from 'node:timers/promises'
import { takeSyncedEnds } from '../../../broker/fetch/follower-progress.ts'
import type { Services } from '../../../broker/handlers/base/services.ts'
import type { RequestContext } from '../../../broker/net/request-context.ts'
import type { FetcherLink } from '../../../broker/partitions/fetchers/leader-link.ts'
import { endEarlierWaits } from '../../../broker/runtime/ended-waits.ts'
import { syncedEnds } from '../../../protocol/cluster/synced-ends.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { completed } from '../../../protocol/frame.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'

export interface SentRequest {
  readonly from: number
  readonly to: number
  readonly api: string
  readonly request: object
  readonly limitMs: number
  readonly link: Link
}

export type Arrival = Pick<RequestContext, 'connectionId' | 'correlationId' | 'arrivedMs'>

let connections = 0

/** The broker that sends the requests, and the cluster that delivers them. */
interface Follower {
  readonly id: number
  readonly cluster: {
    readonly requests: SentRequest[]
    readonly cuts: ReadonlySet<string>
    readonly onWire: <A extends Api>(api: A, response: ResponseOf<A>) => ResponseOf<A>
    node(id: number): {
      readonly isUp: boolean
      readonly services: Services
      serve<A extends Api>(
        api: A,
        version: number,
        request: RequestDraft<A>,
        signal: AbortSignal,
        arrival: Arrival
      ): Promise<ResponseOf<A>>
    }
  }
}

/** One connection from a follower to a leader. There are no timeouts, because every request gets either a response or
 *  an error. */
export class Link implements FetcherLink {
  readonly #from: Follower
  readonly #to: number
  #gone = new AbortController()
  #isClosed = false
  #connectionId = ++connections
  #requests = 0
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
    const arrivedMs = cluster.node(this.#to).services.clock.monotonicMs()
    const arrival = { connectionId: this.#connectionId, correlationId: ++this.#requests, arrivedMs }
    // ApiVersions does not wait for an earlier fetch.
    if ('endsWaits' in request) void turn().then(() => isCut() || endEarlierWaits({ signal, ...arrival }))
    const answer = this.#busy.then(async () => {
      await turn()
      if (isCut()) throw new MoldauError('ERR_REFUSED', 'refused')
      const response = await cluster.node(this.#to).serve(api, version, request, signal, arrival)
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

  sendOneWay<A extends Api>(api: A, version: number, request: RequestDraft<A>): void {
    const { cluster, id } = this.#from
    cluster.requests.push({ from: id, to: this.#to, api: api.name, request, limitMs: 0, link: this })
    const report = completed(syncedEnds.request, version, request)
    const connectionId = this.#connectionId
    void turn().then(() => {
      const { isUp, services } = cluster.node(this.#to)
      if (!isUp || cluster.cuts.has(`${id}>${this.#to}`)) this.drop()
      else takeSyncedEnds(report, connectionId, services)
    })
  }

  /** Ends the connection. The next request opens a new one. */
  drop(): void {
    const { signal } = this.#gone
    if (!signal.aborted) this.#gone.abort()
    this.#gone = new AbortController()
    this.#connectionId = ++connections
    this.#busy = Promise.resolve()
  }

  close(): void {
    this.#isClosed = true
    this.#gone.abort()
  }
}
