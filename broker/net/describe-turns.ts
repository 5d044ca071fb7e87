// Requests that describe or list things are small, but their responses can be large and take many milliseconds to
// build. Once such responses have been built, further requests of this kind are taken one in each turn of the event
// loop, so that all other requests are handled in between.
import { APIS } from '../../protocol/apis.ts'
import { type Clock, inNextTurn } from '../runtime/clock.ts'
import type { AcceptBursts } from './accept-bursts.ts'

const DESCRIBING: ReadonlySet<number> = new Set(
  APIS.filter(({ name }) => /Describe|^List(?!Offsets)|^Metadata$|^OffsetFetch$/.test(name)).map(({ key }) => key)
)
/** Building this many bytes takes a few milliseconds. */
const TURN_BYTES = 128 * 1024
const SMALL_BYTES = 16 * 1024
/** The size of the previous response of a connection that has had none. */
export const NONE_YET = -1

export function isDescribing(frame: Buffer): boolean {
  return frame.length >= 2 && DESCRIBING.has(frame.readInt16BE(0))
}

export class DescribeTurns {
  readonly #clock: Clock
  readonly #bursts: Pick<AcceptBursts, 'isHurried'>
  /** The waiting connections whose previous response was large, and all others. */
  readonly #heavy: (() => void)[] = []
  readonly #others: (() => void)[] = []
  #bytes = 0
  #isRationed = false
  #turn = 0

  constructor(clock: Clock, bursts: Pick<AcceptBursts, 'isHurried'>) {
    this.#clock = clock
    this.#bursts = bursts
  }

  /** Whether a request may be handled at once. `previousBytes`: the size of the connection's previous such response. */
  mayTake(previousBytes: number): boolean {
    if (!this.#isRationed) return true
    return previousBytes !== NONE_YET && previousBytes < SMALL_BYTES && this.#bytes < TURN_BYTES
  }

  /** Calls `goOn` when it is the connection's turn. Only for a request that `mayTake` has refused. */
  later(previousBytes: number, goOn: () => void): void {
    ;(previousBytes < SMALL_BYTES ? this.#others : this.#heavy).push(goOn)
  }

  built(bytes: number): void {
    this.#bytes += bytes
    if (this.#bytes < TURN_BYTES || this.#isRationed) return
    this.#isRationed = true
    this.#clock.endOfTurn(() => inNextTurn(this.#clock, this.#goOn))
  }

  readonly #goOn = (): void => {
    this.#bytes = 0
    if (!this.#bursts.isHurried) {
      const next = this.#next()
      this.#isRationed = next !== undefined
      next?.()
    }
    if (this.#isRationed) inNextTurn(this.#clock, this.#goOn)
  }

  /** The newest request has a turn too, so that a new client does not wait for a whole crowd that came before it. */
  #next(): (() => void) | undefined {
    this.#turn = (this.#turn + 1) % 3
    if (this.#turn === 0) return this.#heavy.shift() ?? this.#others.shift()
    return (this.#turn === 1 ? this.#others.pop() : this.#others.shift()) ?? this.#heavy.shift()
  }
}
