// Power failures of one machine or of all, after which one disk may be empty or put back to an earlier copy.
import type { BrokerId } from '../../../protocol/types.ts'
import type { Entry, Survivors } from '../checkers/lifecycle/ledger.ts'
import type { Dice } from '../world/random.ts'
import type { NamedPartition } from './fleet.ts'
import type { Life, LifeEvent } from './life.ts'
import type { Machine } from './machine.ts'
import type { Recovery } from './recovery.ts'

type Damage = 'wipe' | 'old-snapshot'
/** The delay of each machine that has lost power, in the order of booting. */
type Boots = ReadonlyMap<Machine, number>

/** Most machines boot within seconds, and some after every timeout of the others has passed. */
const DELAY_LIMITS_MS = [300, 300, 3000, 3000, 15_000, 40_000]
const LEAD_LIMITS_MS = [1000, 15_000]
/** Responses that were sent before a power failure arrive within this time. */
const IN_FLIGHT_MS = 5
/** After a full outage, an election waits this long for a replica that does not respond (leader-elections.md). */
const ELECTION_WAIT_MS = 5000
/** A start, including the move of outdated data, takes less than this. */
const START_MS = 150

export class Outages {
  readonly #life: Life
  readonly #recovery: Recovery

  constructor(life: Life, recovery: Recovery) {
    this.#life = life
    this.#recovery = recovery
  }

  powerLoss(isOfAll: boolean, dice: Dice): LifeEvent {
    const { present } = this.#life.fleet
    const machines = isOfAll ? present : [dice.pick(present)]
    const perform = async (): Promise<void> => {
      for (const each of machines) each.losePower()
      await this.#boot(drawBoots(machines, dice))
      await this.#recovery.expectNodes()
    }
    return { nodeId: machines[0]!.id, perform }
  }

  /** Null if there is no second machine that could keep anything. */
  damage(how: Damage, dice: Dice): LifeEvent | null {
    const { present } = this.#life.fleet
    if (present.length < 2) return null
    // The oldest machine is the one that may have been the only voter.
    const machine = dice.isOneIn(2) ? present[0]! : dice.pick(present)
    return { nodeId: machine.id, perform: () => this.#damage(machine, how, dice) }
  }

  async #damage(machine: Machine, how: Damage, dice: Dice): Promise<void> {
    const { frame, fleet, ledger } = this.#life
    const { partitions } = fleet
    const boots = drawBootsAround(machine, fleet.present, dice)
    for (const each of boots.keys()) each.losePower()
    await frame.advance(IN_FLIGHT_MS)
    fleet.damaged = machine
    const exposed = new Set(
      partitions.filter(({ isr }) => !fleet.intact.some(each => isr.includes(each.id))).map(each => each.name)
    )
    const late = how === 'wipe' ? [] : this.#lateMachines(machine, boots)
    ledger.excuse(this.#survivors(partitions, exposed, late))
    if (how === 'wipe') machine.node.wipe()
    else machine.putBack(dice.pick(machine.copies), { bringsLostRecords: this.#recovery.hasElectedUncleanly })
    await this.#boot(boots)
    if (dice.isOneIn(3)) await this.#interruptStart(machine, dice)
    await this.#recovery.complete(exposed)
  }

  async #boot(boots: Boots): Promise<void> {
    let passedMs = 0
    for (const [machine, delayMs] of boots) {
      await this.#life.frame.advance(delayMs - passedMs)
      passedMs = delayMs
      machine.boot()
    }
  }

  /** Cuts the power of a damaged machine again while it rejoins, if possible in the start after it has exited. */
  async #interruptStart(machine: Machine, dice: Dice): Promise<void> {
    const { frame } = this.#life
    const { node } = machine
    const { lives } = node
    await frame.waitFor(() => node.lives > lives, ELECTION_WAIT_MS)
    await frame.advance(dice.below(START_MS))
    machine.losePower()
    machine.boot()
  }

  /** The machines that boot after the cluster has had the time to elect leaders with the restored one. */
  #lateMachines(restored: Machine, boots: Boots): BrokerId[] {
    const { fleet } = this.#life
    const running = fleet.present.filter(each => !boots.has(each))
    let majorityMs = Number.POSITIVE_INFINITY
    for (const [machine, delayMs] of boots) {
      running.push(machine)
      if (running.includes(restored) && fleet.isMajority(running)) majorityMs = Math.min(majorityMs, delayMs)
    }
    return [...boots].filter(([, delayMs]) => delayMs > majorityMs + ELECTION_WAIT_MS).map(([{ id }]) => id)
  }

  #survivors(
    partitions: readonly NamedPartition[],
    exposed: ReadonlySet<string>,
    late: readonly BrokerId[]
  ): Survivors {
    const { fleet } = this.#life
    const marks = new Map(fleet.intact.map(each => [each.id, each.marks()]))
    const replicas = new Map(partitions.map(each => [each.name, each.replicas]))
    const hasMajority = fleet.isMajority(fleet.intact)
    const candidatesOf = ({ partition }: Entry): readonly BrokerId[] =>
      replicas.get(partition ?? '') ?? [...marks.keys()]
    return {
      holdersOf: entry => candidatesOf(entry).filter(id => marks.get(id)?.has(entry.mark)),
      isExposed: ({ partition }) => (partition === null ? !hasMajority : exposed.has(partition)),
      isLate: id => late.includes(id)
    }
  }
}

function drawBoots(machines: readonly Machine[], dice: Dice): Boots {
  const delays = machines.map(each => [each, dice.below(dice.pick(DELAY_LIMITS_MS))] as const)
  return new Map(delays.sort((one, other) => one[1] - other[1]))
}

/** The damaged machine fails alone, or with all others. In half of those outages it boots first, which is the hardest order. */
function drawBootsAround(damaged: Machine, all: readonly Machine[], dice: Dice): Boots {
  if (dice.isOneIn(4)) return drawBoots([damaged], dice)
  if (dice.isOneIn(2)) return drawBoots(all, dice)
  const leadMs = dice.below(dice.pick(LEAD_LIMITS_MS))
  const others = all.filter(each => each !== damaged)
  const later = [...drawBoots(others, dice)].map(([machine, delayMs]) => [machine, leadMs + delayMs] as const)
  return new Map([[damaged, 0], ...later])
}
