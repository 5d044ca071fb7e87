// The time that a stopping broker has for its kafkajs clients. Every wait of the stop ends when it is used up.

import { pause } from '../../../../storage/files/pause.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { RETRY_MS } from '../clients/surroundings.ts'

export class Waits {
  /** True if too few nodes stay to serve the clients, or when the departure is complete. Nothing is waited for then. */
  isOver = false
  readonly #clock: Clock
  /** On the monotonic clock. */
  readonly #untilMs: number

  constructor(clock: Clock, untilMs: number) {
    this.#clock = clock
    this.#untilMs = untilMs
  }

  get nowMs(): number {
    return this.#clock.monotonicMs()
  }

  /** Each look comes after the sockets were read, so that a stall of this process does not pass for silence. */
  async until(holds: () => boolean, limitMs: number): Promise<void> {
    const untilMs = Math.min(this.nowMs + limitMs, this.#untilMs)
    while (!this.isOver && !holds() && this.nowMs < untilMs) {
      await pause(this.#clock, RETRY_MS)
      await new Promise<void>(resolve => this.#clock.endOfTurn(resolve))
    }
  }
}
