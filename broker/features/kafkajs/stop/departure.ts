// Sends the kafkajs clients of a stopping broker to the others, after its leaderships have moved. Until then their
// requests are forwarded. Each kind of client notices a stop safely in only one way; README.md lists them.

import { type Client, NEVER } from '../clients/client.ts'
import type { OtherBrokers } from '../clients/other-brokers.ts'
import type { Surroundings } from '../clients/surroundings.ts'
import type { ForwardedWrites } from '../forwarding/writes.ts'
import { Notices } from './notices.ts'
import {
  CLIENTS_UNTIL_MS,
  CLOSE_MS,
  FETCHER_SILENT_MS,
  MEMBER_SILENT_MS,
  MEMBERS_UNTIL_MS,
  REACTION_MS
} from './timeline.ts'
import { Waits } from './waits.ts'

interface DepartureParts {
  readonly broker: Surroundings
  readonly others: OtherBrokers
  readonly writes: ForwardedWrites
  /** The open connections that come from kafkajs itself. */
  readonly clients: () => Client[]
  /** Closes the ports for clients. */
  readonly refuseConnections: () => void
  /** When the leaderships were handed over, on the monotonic clock. */
  readonly beganMs: number
}

export class Departure {
  /** True once a Fetch ends its connection. */
  endsFetches = false
  readonly #parts: DepartureParts
  readonly #waits: Waits
  readonly #notices: Notices

  constructor(parts: DepartureParts) {
    this.#parts = parts
    this.#waits = new Waits(parts.broker.clock, parts.beganMs + CLIENTS_UNTIL_MS)
    this.#notices = new Notices(parts.broker, parts.others, this.#waits)
  }

  async run(): Promise<void> {
    const { clients, broker } = this.#parts
    for (const { connection } of clients()) broker.quotas.mutes.end(connection)
    await this.#notices.send()
    void this.#notices.keepSending()
    await this.#sendConsumersOn()
    await this.#storeUnawaitedWrites()
    this.#waits.isOver = true
    await this.#notices.send()
  }

  /** Members go first. A consumer whose Fetch fails forgets this broker, and cannot commit through it any more. */
  async #sendConsumersOn(): Promise<void> {
    const { clients, beganMs } = this.#parts
    const isMember = (each: Client) => each.isCoordinatedHere && this.#waits.nowMs - each.heardMs < MEMBER_SILENT_MS
    const isCommitting = (each: Client) => this.#waits.nowMs - each.heardMs < REACTION_MS
    const isFetching = (each: Client) =>
      each.fetchedMs !== NEVER && (this.#waits.nowMs - each.fetchedMs < FETCHER_SILENT_MS || !each.connection.isIdle(0))
    const membersMs = beganMs + MEMBERS_UNTIL_MS - this.#waits.nowMs
    await this.#waits.until(() => !clients().some(each => isMember(each) || isCommitting(each)), membersMs)
    this.endsFetches = true
    for (const { fetchedMs, connection } of clients()) {
      if (fetchedMs !== NEVER && !connection.isIdle(0)) connection.endResponses()
    }
    await this.#waits.until(() => !clients().some(isFetching), FETCHER_SILENT_MS)
  }

  /** A closing listener discards the requests that it has not begun, and a producer with acks=0 would not repeat them.
   *  So its requests are handled until it has noticed the end of its connection. */
  async #storeUnawaitedWrites(): Promise<void> {
    const { clients, writes, refuseConnections } = this.#parts
    refuseConnections()
    const unawaiting = clients().filter(each => !each.awaitsResponses)
    for (const { connection } of unawaiting) connection.endResponses()
    await this.#waits.until(() => unawaiting.every(each => each.connection.signal.aborted), CLOSE_MS)
    await this.#waits.until(() => !writes.hasUnawaited, CLOSE_MS)
  }
}
