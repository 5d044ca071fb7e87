// What a share session keeps between the fetches of a member that sets `isPipelined`: the results of acknowledgements
// that no response has reported, and the latest deliveries, which the member can withdraw.
import { WITHDRAWN_FETCHES_MAX } from '../../../protocol/messages/share-fetch.ts'
import type { Outcome } from '../../../replication/controller/decision.ts'
import type { Delivery, PartitionId, SharePartition } from './share-partition.ts'

/** With more acknowledgements than this waiting for the coordinator, a response waits for those of its request. */
const UNSTORED_MAX = 1024

export type Acknowledged = PartitionId & Outcome

export interface Delivered {
  readonly share: SharePartition
  readonly previous: Delivery['previous']
}

export class Pipeline {
  /** What the latest response has said. */
  hasBacklog = false
  /** Set by a fetch that waits for results. */
  onResult: (() => void) | null = null
  readonly results: (Acknowledged & { readonly shareSessionEpoch: number })[] = []
  #unstored = 0
  /** One entry for each fetch, the latest first. */
  readonly #deliveries: (readonly Delivered[])[] = []

  get isFull(): boolean {
    return this.#unstored > UNSTORED_MAX
  }

  async report(shareSessionEpoch: number, pending: Promise<Acknowledged>): Promise<void> {
    this.#unstored++
    this.results.push({ ...(await pending), shareSessionEpoch })
    this.#unstored--
    this.onResult?.()
  }

  noteFetch(delivered: readonly Delivered[]): void {
    if (this.#deliveries.unshift(delivered) > WITHDRAWN_FETCHES_MAX) this.#deliveries.pop()
  }

  withdraw(memberId: string, fetches: number): void {
    for (const { share, previous } of this.#deliveries.splice(0, fetches).flat()) share.withdraw(memberId, previous)
  }
}
