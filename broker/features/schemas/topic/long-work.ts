// Keeps long decisions from delaying other requests. A route is pure and cannot wait. So it throws when it lacks a format,
// verdicts or time, and is run again once that is provided.
import type { SchemaFormat, SchemaType } from '../../../../protocol/schema-formats/base/format.ts'
import { pause } from '../../../../storage/files/pause.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { Comparisons, type Pair, type Verdict, VerdictsMissing } from '../registry/comparisons.ts'
import { timedOut } from '../registry/errors.ts'
import { FormatMissing, Parser } from '../registry/parser.ts'

export interface LongWorkOptions {
  readonly clock: Clock
  readonly loadFormat: (type: SchemaType) => Promise<SchemaFormat>
  /** Compares in another thread, one pair at a time. Null to compare all pairs in this one. */
  readonly compare: ((pair: Pair) => Promise<Verdict>) | null
}

const TURN_MS = 25
/** A pair with fewer characters is compared sooner than a thread starts. */
const SHORT_PAIR_MAX = 8000

class TurnEnded extends Error {}

/** The turns of one request. */
export class Turns {
  readonly #clock: Clock
  /** The most steps that a run has reached. */
  #reached = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns `Situation.checkTime` for one run. The steps of earlier runs do not count, so each run gets further. */
  begin(): () => void {
    let steps = 0
    let endMs: number | undefined
    return () => {
      if (++steps <= this.#reached) return
      this.#reached = steps
      endMs ??= this.#clock.monotonicMs() + TURN_MS
      if (this.#clock.monotonicMs() > endMs) throw new TurnEnded()
    }
  }
}

export class LongWork {
  readonly parser = new Parser()
  readonly comparisons: Comparisons
  readonly #o: LongWorkOptions
  #lastComparison: Promise<unknown> = Promise.resolve()

  constructor(options: LongWorkOptions) {
    this.#o = options
    this.comparisons = new Comparisons(this.parser, options.compare ? SHORT_PAIR_MAX : Number.POSITIVE_INFINITY)
  }

  /** Runs `work` until it lacks nothing. After the deadline, rejects with an error that clients retry. */
  async finish<T>(work: () => T | Promise<T>, deadlineMs = Number.POSITIVE_INFINITY): Promise<T> {
    for (;;) {
      try {
        return await work()
      } catch (error) {
        if (error instanceof FormatMissing) this.parser.formats.set(error.type, await this.#o.loadFormat(error.type))
        else if (error instanceof VerdictsMissing) await this.#compare(error.pairs, deadlineMs)
        else if (error instanceof TurnEnded) {
          this.#checkDeadline(deadlineMs)
          await pause(this.#o.clock, 1)
        } else throw error
      }
    }
  }

  /** Requests take turns pair by pair, and those with the same schema share the verdicts. */
  async #compare(pairs: readonly Pair[], deadlineMs: number): Promise<void> {
    const { comparisons } = this
    for (const pair of pairs) {
      const verdict = this.#lastComparison.then(async () => {
        this.#checkDeadline(deadlineMs)
        return comparisons.known(pair) ?? comparisons.remember(pair, await this.#o.compare!(pair))
      })
      this.#lastComparison = verdict.catch(() => {})
      if ((await verdict).length > 0) return
    }
  }

  #checkDeadline(deadlineMs: number): void {
    if (this.#o.clock.monotonicMs() > deadlineMs)
      throw timedOut('This node has not finished the request in time; try again')
  }
}
