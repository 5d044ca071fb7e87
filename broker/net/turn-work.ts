// Limits how much all connections together receive or send in one turn of the event loop. The remaining work continues
// in a later turn, after newly arrived data was handled. Otherwise a peer with large requests, many small ones, or
// large responses would delay all other peers. The limit is in bytes and not in time, because on a busy machine time
// also passes while this process is not running.
import { type Clock, inNextTurn } from '../runtime/clock.ts'
import type { AcceptBursts } from './accept-bursts.ts'
import { DescribeTurns } from './describe-turns.ts'

/** Limit on the bytes received per turn. The limit leaves time for the file writes and responses of the same turn.
 *  Counting may start in the middle of a turn, so a turn can receive up to twice this amount. */
const TAKEN_BYTES = 512 * 1024
/** Limit for sent bytes of large responses. Copying this many bytes takes one or two milliseconds. */
export const SENT_BYTES = 4 * 1024 * 1024
/** The default max.in.flight.requests.per.connection of clients. */
export const USUAL_IN_FLIGHT = 5
/** Limit on the requests per turn of all greedy connections, which have more than USUAL_IN_FLIGHT requests in progress.
 *  Beyond it, each of them gets one request in a turn. They still get many requests in progress, but turns stay short. */
export const GREEDY_REQUESTS = 12
/** Larger requests do not count as greedy, because TAKEN_BYTES allows only a few of them in a turn. */
export const GREEDY_BYTES_MAX = 12 * 1024
/** Short turns cost throughput. After this many greedy requests in a row, no other client is active that gains by them. */
export const GREEDY_ALONE = 2000
/** The fixed overhead of one request, expressed as an equivalent number of bytes. */
export const REQUEST_COST_BYTES = 4 * 1024
/** Maximum number of postponed connections that resume in one turn. Each may have up to 256 KiB to handle. */
const GOING_ON_MAX = 32

export class TurnWork {
  readonly #clock: Clock
  readonly #turnBytes: number
  readonly #bursts: Pick<AcceptBursts, 'isHurried'>
  readonly #waitsForReads: boolean
  #leftBytes = 0
  /** True while a callback for the end of the current turn is registered. */
  #isWatched = false
  #late: (() => void)[] = []

  /** `waitsForReads`: postponed work goes on only after all sockets were read again. That keeps turns shortest, but costs
   *  a further turn and two system calls for each pause, which would slow down large requests. */
  constructor(clock: Clock, turnBytes: number, bursts = { isHurried: false }, waitsForReads = false) {
    this.#waitsForReads = waitsForReads
    this.#bursts = bursts
    this.#clock = clock
    this.#turnBytes = turnBytes
  }

  /** True if the limit for this turn is used up. */
  get isOver(): boolean {
    return (this.#isWatched && this.#leftBytes <= 0) || this.#bursts.isHurried
  }

  /** Counts finished work against the limit. Returns false if the limit for this turn is used up. */
  spend(bytes: number): boolean {
    this.#leftBytes -= bytes
    if (this.#leftBytes > 0) return true
    if (this.#isWatched) return false
    // The bytes counted so far may be from earlier turns. So the count starts again, and from now on it covers only
    // this turn.
    this.#isWatched = true
    this.#leftBytes = this.#turnBytes
    this.#clock.endOfTurn(() => {
      this.#isWatched = false
    })
    return true
  }

  /** Calls `goOn` when the writes and responses of this turn are done. */
  later(goOn: () => void): void {
    if (this.#late.push(goOn) === 1) this.#schedule()
  }

  #schedule(): void {
    const clock = this.#clock
    clock.endOfTurn(() => (this.#waitsForReads ? inNextTurn(clock, this.#goOn) : clock.endOfTurn(this.#goOn)))
  }

  readonly #goOn = (): void => {
    const some = this.#late.splice(0, this.#bursts.isHurried ? 0 : GOING_ON_MAX)
    if (this.#late.length > 0) this.#schedule()
    for (const each of some) each()
  }
}

/** The limit for greedy connections. */
export class GreedyWork extends TurnWork {
  #inRow = 0

  constructor(clock: Clock, bursts: Pick<AcceptBursts, 'isHurried'>) {
    super(clock, GREEDY_REQUESTS * REQUEST_COST_BYTES, bursts, true)
  }

  /** Counts a request of any connection. Returns false if that connection has to wait for the next turn. */
  took(isGreedy: boolean): boolean {
    this.#inRow = isGreedy ? Math.min(this.#inRow + 1, GREEDY_ALONE) : 0
    return !isGreedy || this.#inRow === GREEDY_ALONE || this.spend(REQUEST_COST_BYTES)
  }
}

/** What some connections together may do in one turn. Nodes have their own, so that they never wait behind clients. */
export interface TurnLimits {
  readonly turnWork: TurnWork
  readonly greedyWork: GreedyWork
  readonly sendWork: TurnWork
  readonly describeTurns: DescribeTurns
}

export function turnLimits(clock: Clock, bursts = { isHurried: false }): TurnLimits {
  return {
    turnWork: new TurnWork(clock, TAKEN_BYTES, bursts),
    greedyWork: new GreedyWork(clock, bursts),
    sendWork: new TurnWork(clock, SENT_BYTES, bursts),
    describeTurns: new DescribeTurns(clock, bursts)
  }
}
