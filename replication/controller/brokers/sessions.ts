// The time of the last contact with each broker (BrokerHeartbeatManager.java). The times are kept only in memory. So a
// new controller waits for the whole session timeout before a broker can count as dead.
import type { BrokerId, Offset } from '../../../protocol/types.ts'

interface Session {
  lastContactMs: number
  /** The end offset of the metadata that the broker has read. */
  metadataOffset: Offset
  /** The metadata offset that the other brokers have to reach before this broker may exit. Null before the controlled
   *  shutdown of this broker. */
  shutdownOffset: Offset | null
}

export class Sessions {
  readonly #byBroker = new Map<BrokerId, Session>()
  readonly #timeoutMs: () => number

  constructor(timeoutMs: () => number) {
    this.#timeoutMs = timeoutMs
  }

  /** Renews the session of a broker. Called for every heartbeat with the current broker epoch. */
  touch(brokerId: BrokerId, metadataOffset: Offset, nowMs: number): void {
    const session = this.#byBroker.get(brokerId)
    if (!session) this.#byBroker.set(brokerId, { lastContactMs: nowMs, metadataOffset, shutdownOffset: null })
    else Object.assign(session, { lastContactMs: nowMs, metadataOffset })
  }

  remove(brokerId: BrokerId): void {
    this.#byBroker.delete(brokerId)
  }

  isValid(brokerId: BrokerId, nowMs: number): boolean {
    const session = this.#byBroker.get(brokerId)
    return session !== undefined && nowMs - session.lastContactMs <= this.#timeoutMs()
  }

  /** The brokers that have been silent for more than half of the session timeout. */
  overdue(nowMs: number): BrokerId[] {
    const beforeMs = nowMs - this.#timeoutMs() / 2
    return [...this.#byBroker].filter(([, session]) => session.lastContactMs < beforeMs).map(([brokerId]) => brokerId)
  }

  /** The brokers that have not contacted this controller within the session timeout. */
  expired(nowMs: number): BrokerId[] {
    return [...this.#byBroker.keys()].filter(brokerId => !this.isValid(brokerId, nowMs))
  }

  /** Extends all sessions by the time in which this process was stalled and could not read heartbeats. */
  credit(ms: number): void {
    for (const session of this.#byBroker.values()) session.lastContactMs += ms
  }

  shutdownBegan(brokerId: BrokerId, lastOffset: Offset): void {
    const session = this.#byBroker.get(brokerId)
    if (session) session.shutdownOffset ??= lastOffset
  }

  shutdownOffset(brokerId: BrokerId): Offset | null {
    return this.#byBroker.get(brokerId)?.shutdownOffset ?? null
  }

  /** The lowest metadata offset of the other brokers for which `counts` is true. Infinity if there are none. */
  lowestOffsetBut(brokerId: BrokerId, counts: (brokerId: BrokerId) => boolean): Offset {
    let lowest = Number.POSITIVE_INFINITY
    for (const [id, { metadataOffset }] of this.#byBroker) {
      if (id !== brokerId && counts(id)) lowest = Math.min(lowest, metadataOffset)
    }
    return lowest
  }
}
