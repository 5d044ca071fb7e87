// Recognises markers that arrive late. After a timeout, a coordinator closes its connection and sends the marker again
// on a new connection. The first request may still arrive after that. Before transaction version 2, consecutive
// transactions have the same producer epoch, so the late marker would commit or abort the records that the producer's
// next transaction has written so far.
import type { RequestContext } from '../../net/request-context.ts'

/** The client id of the connections on which a coordinator sends markers (controller/links.ts). */
const COORDINATOR = /^broker-(\d+)-markers-/

export class MarkerConnections {
  readonly #isBroker: (brokerId: number) => boolean
  /** The id of the newest connection of each coordinator. Connection ids increase. */
  readonly #newest = new Map<number, number>()

  constructor(isBroker: (brokerId: number) => boolean) {
    this.#isBroker = isBroker
  }

  /**
   * Called for each WriteTxnMarkers request. The returned function tells whether the request may still be performed: it
   * returns false once the same coordinator has used a newer connection.
   */
  note({ clientId, connectionId }: Pick<RequestContext, 'clientId' | 'connectionId'>): () => boolean {
    const brokerId = Number(COORDINATOR.exec(clientId ?? '')?.[1])
    if (!this.#isBroker(brokerId)) return () => true
    this.#newest.set(brokerId, Math.max(connectionId, this.#newest.get(brokerId) ?? connectionId))
    return () => this.#newest.get(brokerId) === connectionId
  }
}
