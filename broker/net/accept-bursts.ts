// Node.js accepts only one connection in each turn of the event loop. When many clients connect at once, the last of
// them waits for as many turns. So during such a burst, most turns leave out the work that can be postponed.
import { type Clock, inNextTurn } from '../runtime/clock.ts'

/** A burst begins after this many consecutive turns with a new connection. */
const BURST_TURNS = 4
/** During a burst, one of this many turns does postponed work. */
const WORKING_TURN = 32

export class AcceptBursts {
  readonly #clock: Clock
  #hasAccepted = false
  #turns = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** True if this turn should be short. */
  get isHurried(): boolean {
    return this.#turns >= BURST_TURNS && this.#turns % WORKING_TURN !== 0
  }

  accepted(): void {
    if (this.#turns === 0 && !this.#hasAccepted) this.#clock.endOfTurn(this.#count)
    this.#hasAccepted = true
  }

  readonly #count = (): void => {
    this.#turns = this.#hasAccepted ? this.#turns + 1 : 0
    this.#hasAccepted = false
    if (this.#turns > 0) inNextTurn(this.#clock, this.#count)
  }
}
