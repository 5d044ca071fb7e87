// Muted connections (KIP-219). The broker takes no requests from a throttled connection until its throttle time is over,
// so a client gains nothing by ignoring that time. Responses are still sent.
import type { Connection } from '../net/connection.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Client } from './limits.ts'

export type MutedConnection = Pick<Connection, 'hold' | 'signal'>

interface Mute {
  readonly client: Client
  readonly untilMs: number
  readonly end: () => void
}

export class Mutes {
  readonly #clock: Clock
  readonly #mutes = new Map<MutedConnection, Mute>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get size(): number {
    return this.#mutes.size
  }

  /** Returns 0 if the connection is not muted. */
  remainingMs(connection: MutedConnection): number {
    const mute = this.#mutes.get(connection)
    return mute === undefined ? 0 : Math.max(0, Math.round(mute.untilMs - this.#clock.monotonicMs()))
  }

  /** Mutes the connection for `ms` from now, unless it is already muted for longer. */
  mute(connection: MutedConnection, client: Client, ms: number): void {
    if (ms <= this.remainingMs(connection) || connection.signal.aborted) return
    const release = connection.hold()
    this.#mutes.get(connection)?.end()
    const end = (): void => {
      timer.cancel()
      connection.signal.removeEventListener('abort', end)
      this.#mutes.delete(connection)
      release()
    }
    const timer: Timer = this.#clock.after(ms, end)
    connection.signal.addEventListener('abort', end)
    this.#mutes.set(connection, { client, untilMs: this.#clock.monotonicMs() + ms, end })
  }

  end(connection: MutedConnection): void {
    this.#mutes.get(connection)?.end()
  }

  unmute(isAffected: (client: Client) => boolean): void {
    for (const { client, end } of this.#mutes.values()) if (isAffected(client)) end()
  }
}
