// Batches requests of one kind to other brokers: all items that are queued for one broker during one turn of the event
// loop go into one request. Each kind of request has its own connections, because responses on a connection arrive in
// request order. Otherwise a transaction verification that waits for a marker could block that marker's request.

import { isFailure } from '../../protocol/failure.ts'
import type { BrokerId } from '../../protocol/types.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { PeerLink } from '../net/peers.ts'
import type { Clock } from '../runtime/clock.ts'
import type { PeerDenials } from '../security/acls/peer-denials.ts'

export type Link = Pick<PeerLink, 'send' | 'close'>

export interface CallOptions {
  readonly clock: Clock
  readonly metadata: MetadataCache
  readonly denials: PeerDenials
  readonly openLink: (brokerId: BrokerId) => Link
}

/** Sends the items in one request, and returns their results in the same order. */
type Send<Item, Result> = (link: Link, items: Item[]) => Promise<readonly Result[]>

interface Call<Item, Result> {
  readonly item: Item
  readonly resolve: (result: Result | null) => void
}

/** Keeps a request small even if many large transactions end at once. */
const ITEMS_MAX = 32

export class BrokerCalls<Item, Result> {
  readonly #o: CallOptions
  readonly #send: Send<Item, Result>
  readonly #links = new Map<BrokerId, Link>()
  #queued = new Map<BrokerId, Call<Item, Result>[]>()
  #isClosed = false

  constructor(options: CallOptions, send: Send<Item, Result>) {
    this.#o = options
    this.#send = send
    // A call that was repeated shortly before the failover would otherwise wait for a second timeout.
    options.metadata.onBrokerLost(brokerId => {
      this.#links.get(brokerId)?.close()
      this.#links.delete(brokerId)
    })
  }

  /** Resolves with null if no response arrives. The request may have had its effect anyway. */
  call(brokerId: BrokerId, item: Item): Promise<Result | null> {
    if (this.#queued.size === 0) this.#o.clock.endOfTurn(() => this.#flush())
    const calls = this.#queued.get(brokerId) ?? []
    this.#queued.set(brokerId, calls)
    return new Promise(resolve => calls.push({ item, resolve }))
  }

  close(): void {
    this.#isClosed = true
    for (const link of this.#links.values()) link.close()
  }

  #flush(): void {
    const queued = this.#queued
    this.#queued = new Map()
    for (const [brokerId, calls] of queued) {
      for (let at = 0; at < calls.length; at += ITEMS_MAX) void this.#request(brokerId, calls.slice(at, at + ITEMS_MAX))
    }
  }

  async #request(brokerId: BrokerId, calls: readonly Call<Item, Result>[]): Promise<void> {
    const items = calls.map(({ item }) => item)
    let results: readonly Result[] = []
    try {
      if (!this.#isClosed) results = await this.#send(this.#linkTo(brokerId), items)
    } catch (error) {
      if (!isFailure(error)) throw error
    }
    for (const [index, { resolve }] of calls.entries()) resolve(results[index] ?? null)
  }

  #linkTo(brokerId: BrokerId): Link {
    const link = this.#links.get(brokerId) ?? this.#o.openLink(brokerId)
    this.#links.set(brokerId, link)
    return link
  }
}
