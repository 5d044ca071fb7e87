// The consumer and streams groups in the soak with real processes. Their members and checks are those of the simulator.
import type { NodeLayout } from '../../clients/launch/processes/layout.ts'
import { GroupWorkload } from '../../clients/simulate/workloads/group-workload.ts'
import type { Dice } from '../../clients/simulate/world/random.ts'
import { courierOf } from './load.ts'

export class SoakGroups {
  readonly #workload: GroupWorkload
  readonly #onFailed: (error: unknown) => void
  #running: Promise<void> = Promise.resolve()

  constructor(layout: readonly NodeLayout[], dice: Dice, onFailed: (error: unknown) => void) {
    this.#onFailed = onFailed
    this.#workload = new GroupWorkload({
      groupIds: ['consumers', 'migrating', 'streams'],
      dice,
      newCourier: name => courierOf(layout, name, dice.of(name)),
      // With several brokers, a client cannot know whether a coordinator has been replaced. Ownership is then checked
      // only by the members' commits.
      isCoordinator: () => layout.length === 1,
      onFailed
    })
  }

  start(): void {
    this.#running = this.#workload.run().catch(this.#onFailed)
  }

  /** Called when the cluster has recovered. Returns a line for the summary. */
  async finish(): Promise<string> {
    this.#workload.stop()
    await this.#running
    await this.#workload.verify().catch(this.#onFailed)
    const { assignments, migrations, seeks } = this.#workload.counts
    return `consumer and streams groups: ${assignments} assignments, ${migrations} migrations, ${seeks} seeks`
  }
}
