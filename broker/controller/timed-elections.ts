// Elections that the controller starts without a request: it moves leaderships back to preferred replicas, and runs
// unclean elections for topics that allow them.
import type { Decision, Rules } from '../../replication/controller/decision.ts'
import { decideBalance } from '../../replication/controller/elections/leaders.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { Clock, Timer } from '../runtime/clock.ts'

/** How often to check whether elections are due. */
const TICK_MS = 500

export interface TimedElectionsOptions {
  readonly clock: Clock
  readonly config: BrokerConfig
  readonly decide: <T>(decide: (image: MetadataImage, rules: Rules) => Decision<T>) => Promise<T>
  /** For topics that have allowed unclean elections after a partition had lost its leader. */
  readonly electUnclean: () => void
  readonly onFailure: (error: unknown) => void
}

/** Runs while this node is the active controller. */
export class TimedElections {
  readonly #o: TimedElectionsOptions
  #timer: Timer | null = null
  #balancedMs = 0
  #uncleanMs = 0

  constructor(options: TimedElectionsOptions) {
    this.#o = options
  }

  begin(): void {
    this.#balancedMs = this.#uncleanMs = this.#o.clock.monotonicMs()
    this.#schedule()
  }

  end(): void {
    this.#timer?.cancel()
    this.#timer = null
  }

  #schedule(): void {
    this.#timer = this.#o.clock.after(TICK_MS, () => {
      this.#elect(this.#o.clock.monotonicMs())
      if (this.#timer !== null) this.#schedule()
    })
  }

  #elect(nowMs: number): void {
    const { config, decide, onFailure } = this.#o
    if (nowMs - this.#balancedMs >= config.get('leader.imbalance.check.interval.seconds') * 1000) {
      this.#balancedMs = nowMs
      const again = (isFull: boolean): void => {
        if (isFull) this.#balancedMs = Number.NEGATIVE_INFINITY
      }
      if (config.get('auto.leader.rebalance.enable')) decide(decideBalance).then(again, onFailure)
    }
    if (nowMs - this.#uncleanMs >= config.get('unclean.leader.election.interval.ms')) {
      this.#uncleanMs = nowMs
      this.#o.electUnclean()
    }
  }
}
