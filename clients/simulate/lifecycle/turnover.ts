// Machines join, leave for good, and are replaced or drained. An event is null if the cluster has no machine for which
// it makes sense.
import type { Goal } from '../../operations/balance/layout.ts'
import type { Dice } from '../world/random.ts'
import type { Life, LifeEvent } from './life.ts'
import { LARGE_DISK_BYTES, type Machine } from './machine.ts'
import type { Recovery } from './recovery.ts'

/** The bulk topic has 7.2 MB. */
const SMALL_DISK_BYTES = { least: 5_000_000, most: 9_000_000 }
const PRESENT_MAX = 5
/** The operator replaces a machine within this time after the new one has started. */
const TYPING_MS = 3000

export class Turnover {
  readonly #life: Life
  readonly #recovery: Recovery
  readonly #hasSmallDisks: boolean

  constructor(life: Life, recovery: Recovery, hasSmallDisks: boolean) {
    this.#life = life
    this.#recovery = recovery
    this.#hasSmallDisks = hasSmallDisks
  }

  /** Starts the first node as a single broker, without a controller listener. */
  async found(): Promise<void> {
    const { frame, fleet, clients } = this.#life
    const first = fleet.add(LARGE_DISK_BYTES)
    first.hasControllerListener = false
    first.boot()
    await frame.expect('node 1 has started', () => first.node.status === 'up')
    fleet.clusterId = first.node.services!.clusterId
    if (this.#hasSmallDisks) await frame.finish('the bulk topic is written', clients.writeBulk(first))
    clients.writeTo(first).catch(frame.fail)
  }

  /** The event ends when the machine boots, so the next one may meet the growth in any state. */
  join(dice: Dice): LifeEvent | null {
    const { fleet } = this.#life
    if (!fleet.canGrow || fleet.present.length >= PRESENT_MAX) return null
    const isSmall = this.#hasSmallDisks && !dice.isOneIn(3)
    const diskBytes = isSmall ? dice.between(SMALL_DISK_BYTES.least, SMALL_DISK_BYTES.most) : LARGE_DISK_BYTES
    return { nodeId: fleet.nextId, perform: () => this.#add(diskBytes) }
  }

  /** The machine is one that the cluster can spare: it leaves a majority, and an in-sync replica of each partition. */
  leave(dice: Dice): LifeEvent | null {
    const { frame, fleet } = this.#life
    const spare = fleet.present.filter(machine => {
      const others = fleet.present.filter(each => each !== machine)
      const areCopied = fleet.partitions.every(({ isr }) => others.some(each => isr.includes(each.id)))
      return areCopied && fleet.isMajority(others)
    })
    if (spare.length === 0) return null
    const machine = dice.pick(spare)
    const perform = async (): Promise<void> => {
      if (dice.isOneIn(2)) await frame.finish(`node ${machine.id} has stopped`, machine.shutDown())
      fleet.remove(machine)
      await this.#recovery.complete()
    }
    return { nodeId: machine.id, perform }
  }

  replace(dice: Dice): LifeEvent | null {
    const { frame, fleet } = this.#life
    if (!fleet.canGrow) return null
    const old = this.#chooseOld(dice)
    const perform = async (): Promise<void> => {
      const replacement = await this.#add(LARGE_DISK_BYTES)
      await this.#recovery.expectNodes()
      await frame.advance(dice.below(TYPING_MS))
      await this.#remove(old, { kind: 'replace', old: old.id, replacement: replacement.id }, replacement)
    }
    return { nodeId: old.id, perform }
  }

  /** Replicas are drained only to large disks, so that all replicas on a small one are there unasked. */
  drain(dice: Dice): LifeEvent | null {
    const { fleet } = this.#life
    const old = this.#chooseOld(dice)
    const others = fleet.present.filter(each => each !== old)
    const voters = fleet.quorum!.voters.filter(id => id !== old.id)
    const keepsMajority = others.filter(each => voters.includes(each.id)).length > voters.length / 2
    if (!keepsMajority || !others.every(each => each.hasLargeDisk)) return null
    // With two of three replicas gone, a drain of only one would wait for the other, to keep two in sync.
    const leaving = fleet.departed.includes(old) ? fleet.departed : [old]
    const goal: Goal = { kind: 'drain', nodes: leaving.map(each => each.id) }
    return { nodeId: old.id, perform: () => this.#remove(old, goal, dice.pick(others)) }
  }

  #chooseOld(dice: Dice): Machine {
    const { departed, present } = this.#life.fleet
    return dice.pick(departed.length > 0 ? departed : present)
  }

  async #add(diskBytes: number): Promise<Machine> {
    const { frame, fleet, clients } = this.#life
    const first = fleet.machine(1)
    if (!first.hasControllerListener) {
      await frame.finish('node 1 has stopped', first.shutDown())
      first.offerCopy()
      first.hasControllerListener = true
      first.boot()
      await this.#recovery.expectNodes()
    }
    const machine = fleet.add(diskBytes)
    machine.boot()
    clients.writeTo(machine).catch(frame.fail)
    return machine
  }

  /** The command runs again after the node has stopped, to unregister it. */
  async #remove(old: Machine, goal: Goal, via: Machine): Promise<void> {
    const { frame, fleet, operator } = this.#life
    if (fleet.present.includes(old)) {
      await frame.finish(`node ${old.id} is empty`, operator.reach(goal, via))
      await frame.finish(`node ${old.id} has stopped`, old.shutDown())
      fleet.remove(old)
      await this.#recovery.expectNodes()
    }
    await frame.finish(`node ${old.id} is removed`, operator.reach(goal, via))
    await this.#recovery.complete()
  }
}
