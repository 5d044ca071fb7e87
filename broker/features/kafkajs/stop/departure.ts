// Sends the kafkajs clients of a stopping broker to the others, after its leaderships have moved. Until then their
// requests are forwarded. Each kind of client notices a stop safely in only one way; README.md lists them.

import { type Client, NEVER } from '../clients/client.ts'
import { Notices } from './notices.ts'
import { DepartingProducers, type DepartureParts } from './producers.ts'
import {
  CLOSE_MS,
  FETCHER_SILENT_MS,
  MEMBER_SILENT_MS,
  MEMBERS_UNTIL_MS,
  PRODUCERS_FROM_MS,
  PRODUCERS_UNTIL_MS,
  REACTION_MS
} from './timeline.ts'
import { Waits } from './waits.ts'

export class Departure {
  /** True once a Fetch ends its connection. */
  endsFetches = false
  readonly producers: DepartingProducers
  readonly #parts: DepartureParts
  readonly #waits: Waits
  readonly #notices: Notices

  constructor(parts: DepartureParts) {
    this.#parts = parts
    this.#waits = new Waits(parts.broker.clock, parts.beganMs + PRODUCERS_UNTIL_MS)
    this.#notices = new Notices(parts.broker, parts.others, this.#waits)
    this.producers = new DepartingProducers(parts, this.#waits, this.#notices)
  }

  async run(): Promise<void> {
    const { clients, writes, beganMs, broker } = this.#parts
    const waits = this.#waits
    for (const { connection } of clients()) broker.quotas.mutes.end(connection)
    await this.#notices.send()
    void this.#notices.keepSending()
    const consumersGone = this.#sendConsumersOn()
    // Producers may need several seconds, so they cannot wait for the slowest member.
    await Promise.race([consumersGone, waits.pause(beganMs + PRODUCERS_FROM_MS - waits.nowMs)])
    if (!this.producers.exist) await consumersGone
    if (!waits.isOver && this.producers.exist) await this.producers.sendOn()
    await consumersGone
    await waits.until(() => writes.clients.length === 0, CLOSE_MS)
    waits.isOver = true
    if (!this.#notices.isPortClosed) await this.#notices.send()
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
}
