// What every simulated run has, with one cluster or with two: it notes the first violation, lets simulated time pass
// until something has happened, and ends with a result.
import type { Injector } from './faults/injector.ts'
import type { RunOptions, RunResult } from './run-options.ts'
import type { Fault } from './world/fault-kinds.ts'
import { countFaults, type Statistics } from './world/statistics.ts'
import { demand, type Violation, violationOf } from './world/violation.ts'
import type { SimulatedCluster } from './world/world.ts'

export const TICK_MS = 500

export interface Patience {
  /** How long `finish` and `expect` wait. */
  readonly limitMs: number
  /** The message of the violation if `what` has not happened in time. */
  complaint(what: string): string
}

export interface Play {
  readonly faults: readonly Fault[]
  readonly drawn: readonly Fault[]
  phases(): Promise<void>
  /** Called after the world has ended. The frame adds the counts that all runs have. */
  statistics(): Statistics
}

export class Frame {
  readonly #o: RunOptions
  readonly #world: SimulatedCluster
  readonly #patience: Patience
  #injector: Pick<Injector, 'struck'> | null = null
  #failure: Violation | null = null

  constructor(options: RunOptions, world: SimulatedCluster, patience: Patience) {
    this.#o = options
    this.#world = world
    this.#patience = patience
  }

  get hasFailed(): boolean {
    return this.#failure !== null
  }

  /** Only the first failure counts. It ends the run after the current event. */
  readonly fail = (error: unknown): void => {
    this.#failure ??= violationOf(error)
  }

  async run({ faults, drawn, phases, statistics: ownStatistics }: Play): Promise<RunResult> {
    const world = this.#world
    const startCpu = process.cpuUsage()
    process.on('unhandledRejection', this.fail)
    try {
      await phases()
    } catch (error) {
      this.fail(error)
    } finally {
      world.end()
      process.off('unhandledRejection', this.fail)
    }
    const { user, system } = process.cpuUsage(startCpu)
    const statistics = {
      ...ownStatistics(),
      runs: 1,
      simulatedMs: world.nowMs,
      events: world.agenda.count,
      cpuMs: (user + system) / 1000
    }
    const struck = this.#injector?.struck ?? []
    countFaults(statistics, struck)
    return {
      seed: this.#o.seed,
      violation: this.#failure,
      atMs: world.nowMs,
      faults,
      drawn,
      statistics,
      traceHash: world.traceHash,
      struck,
      lines: world.lines
    }
  }

  /** From now on, the injector judges each node that ends by itself, and `look` is called every `TICK_MS`, first at once. */
  watchFaults(injector: Pick<Injector, 'struck' | 'ended'>, look: () => void): void {
    const world = this.#world
    const startedMs = world.nowMs
    this.#injector = injector
    world.onEnded = ({ id, failure }) => {
      try {
        if (failure !== null) injector.ended(id - 1, failure)
      } catch (error) {
        this.fail(error)
      }
    }
    const tick = (): void => {
      look()
      this.#o.onTime?.(world.nowMs - startedMs)
      world.agenda.after(TICK_MS * 1000, tick)
    }
    tick()
  }

  /** Lets simulated time pass. This and the next three methods throw the run's first failure as soon as there is one. */
  async advance(ms: number): Promise<void> {
    await this.#until(() => false, ms)
  }

  /** Returns false if the condition does not hold in time. */
  waitFor(holds: () => boolean, limitMs: number): Promise<boolean> {
    return this.#until(holds, limitMs)
  }

  async expect(what: string, holds: () => boolean, moreMs = 0): Promise<void> {
    const isInTime = await this.#until(holds, this.#patience.limitMs + moreMs)
    demand(isInTime, 'progress', () => this.#patience.complaint(what))
  }

  async finish<T>(what: string, work: Promise<T>, moreMs = 0): Promise<T> {
    let isSettled = false
    const settle = (): void => {
      isSettled = true
    }
    work.then(settle, settle)
    await this.expect(what, () => isSettled, moreMs)
    return await work
  }

  async #until(holds: () => boolean, limitMs: number): Promise<boolean> {
    const isInTime = await this.#world.waitFor(() => this.hasFailed || holds(), limitMs)
    if (this.#failure !== null) throw this.#failure
    return isInTime
  }
}
