// Spreads the work of a snapshot that nobody waits for. A request with acks=all needs several turns of the event loop on several
// brokers, and all brokers work on a snapshot at once. With a slice in every turn, the request would wait for all those slices.
import { pause } from '../../../../storage/files/pause.ts'
import type { Clock } from '../../../runtime/clock.ts'

const WORK_MS = 1
const REST_MS = 2

export class Rests {
  readonly #clock: Clock
  #restedMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#restedMs = clock.monotonicMs()
  }

  async takeIfDue(): Promise<void> {
    if (this.#clock.monotonicMs() - this.#restedMs < WORK_MS) return
    await pause(this.#clock, REST_MS)
    this.#restedMs = this.#clock.monotonicMs()
  }
}
