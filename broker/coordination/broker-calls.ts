// Batches requests of one kind to other brokers: all items that are queued for one broker during one turn of the event
// loop go into one request. Each kind of request has its own connections, because responses on a connection arrive in
// request order. Otherwise a transaction verification that waits for a marker could block that marker's request.

import { isFailure } from '../../protocol/failure.ts'
import type { BrokerId } from '../../protocol/types.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { PeerLink } from '../net/peers.ts'
import type { Clock } from '../runtime/clock.ts'
import type { PeerDenials } from '../security/acls/peer-denials.ts'
import { type Role, whileLeader } from './while-leader.ts'

export type Link = Pick<PeerLink, 'send' | 'close'>

export interface CallOptions {
  readonly clock: Clock
  readonly metadata: MetadataCache
  readonly denials: PeerDenials
  readonly openLink: (brokerId: BrokerId) => Link
}

export interface CallKind<Item, Result> {
  /** Sends the items in one request. The returned function finds an item's result by its key, never by its position:
   *  Apache Kafka answers in the order of completion or of a hash table. */
  send(link: Link, items: Item[]): Promise<(item: Item) => Result | undefined>
  /** What identifies an item in the response. Items with equal keys go into separate requests. Omitted if they may
   *  share a result. */
  keyOf?(item: Item): string | number
}

interface Call<Item, Result> {
  readonly item: Item
  readonly resolve: (result: Result | null) => void
}

/** Keeps a request small even if many large transactions end at once. */
const ITEMS_MAX = 32

export class BrokerCalls<Item, Result> {
  readonly #o: CallOptions
  readonly #kind: CallKind<Item, Result>
  readonly #links = new Map<BrokerId, Link>()
  #queued = new Map<BrokerId, Call<Item, Result>[]>()
  #isClosed = false

  constructor(options: CallOptions, kind: CallKind<Item, Result>) {
    this.#o = options
    this.#kind = kind
  }

  /** Resolves with null if no response arrives while the broker has the role. The request may have its effect anyway.
   *  The connection stays open, because the broker may still have the roles of other calls. */
  call(role: Role, item: Item): Promise<Result | null> {
    if (this.#queued.size === 0) this.#o.clock.endOfTurn(() => this.#flush())
    const calls = this.#queued.get(role.leader) ?? []
    this.#queued.set(role.leader, calls)
    return whileLeader(this.#o, role, new Promise<Result | null>(resolve => calls.push({ item, resolve })))
  }

  close(): void {
    this.#isClosed = true
    for (const link of this.#links.values()) link.close()
  }

  #flush(): void {
    const queued = this.#queued
    this.#queued = new Map()
    for (const [brokerId, calls] of queued) {
      const request = new Map<unknown, Call<Item, Result>>()
      for (const call of calls) {
        const key = this.#kind.keyOf?.(call.item) ?? call
        if (request.size === ITEMS_MAX || request.has(key)) {
          void this.#request(brokerId, [...request.values()])
          request.clear()
        }
        request.set(key, call)
      }
      void this.#request(brokerId, [...request.values()])
    }
  }

  async #request(brokerId: BrokerId, calls: readonly Call<Item, Result>[]): Promise<void> {
    const items = calls.map(({ item }) => item)
    let resultOf = (_item: Item): Result | undefined => undefined
    try {
      if (!this.#isClosed) resultOf = await this.#kind.send(this.#linkTo(brokerId), items)
    } catch (error) {
      if (!isFailure(error)) throw error
    }
    for (const { item, resolve } of calls) resolve(resultOf(item) ?? null)
  }

  #linkTo(brokerId: BrokerId): Link {
    const link = this.#links.get(brokerId) ?? this.#o.openLink(brokerId)
    this.#links.set(brokerId, link)
    return link
  }
}
