// One simulated life of a cluster on the default settings. It begins with one node, and meets one event after the other.
import { isFailure } from '../../../protocol/failure.ts'
import { checkRoom } from '../checkers/lifecycle/growth.ts'
import { type Debt, LifeLedger } from '../checkers/lifecycle/ledger.ts'
import { checkLoneNode } from '../checkers/lifecycle/one-cluster.ts'
import { Frame, TICK_MS } from '../frame.ts'
import { chosen, EVERY_MS, type RunOptions, type RunResult } from '../run-options.ts'
import { SKEW_MS } from '../workloads/run-settings.ts'
import type { Fault, LifecycleKind } from '../world/fault-kinds.ts'
import { BROKER_PORT, layoutOf } from '../world/layout.ts'
import type { Dice } from '../world/random.ts'
import { loadMeter, noStatistics, type Struck } from '../world/statistics.ts'
import { demand } from '../world/violation.ts'
import { SimulatedCluster } from '../world/world.ts'
import { Clients } from './clients.ts'
import { Fleet } from './fleet.ts'
import type { Life, LifeEvent } from './life.ts'
import type { Machine } from './machine.ts'
import { Operator } from './operator.ts'
import { Outages } from './outages.ts'
import { drawEvents } from './plan.ts'
import { Recovery } from './recovery.ts'
import { Turnover } from './turnover.ts'

const MACHINES_MAX = 9
const LIMIT_MS = 180_000
/** Disks are also copied within this time after an event has begun, when the cluster changes most. */
const COPY_WITHIN_MS = 3000

export class LifecycleRun {
  readonly #o: RunOptions
  readonly #world: SimulatedCluster
  readonly #life: Life
  readonly #recovery: Recovery
  readonly #turnover: Turnover
  readonly #outages: Outages
  readonly #statistics = noStatistics()
  readonly #struck: Struck[] = []

  constructor(o: RunOptions) {
    const { seed } = o
    const layout = layoutOf({ ...o, brokers: MACHINES_MAX }, seed)
    const world = new SimulatedCluster({ seed, layout, skewMs: SKEW_MS })
    const dice = world.dice.of('life')
    const fleet = new Fleet(world, !dice.isOneIn(3))
    const frame = new Frame(o, world, {
      limitMs: LIMIT_MS,
      complaint: what => `after ${LIMIT_MS / 1000} s, not yet true: ${what}; ${fleet.lack ?? 'the cluster is whole'}`
    })
    const client = world.client('clients')
    const room = { ...client, bootstrap: new Map(world.nodes.map(({ id, host }) => [id, { host, port: BROKER_PORT }])) }
    const ledger = new LifeLedger()
    const clients = new Clients({ room, fleet, ledger, debtOf: machine => this.#debtOf(machine) })
    this.#o = o
    this.#world = world
    this.#life = { frame, fleet, ledger, clients, operator: new Operator(client, room) }
    this.#recovery = new Recovery(this.#life)
    this.#turnover = new Turnover(this.#life, this.#recovery, dice.isOneIn(4))
    this.#outages = new Outages(this.#life, this.#recovery)
  }

  async run(): Promise<RunResult> {
    const { ms, everyMs = EVERY_MS, kinds, only } = this.#o
    const { frame, ledger } = this.#life
    const drawn = drawEvents(this.#world.dice.of('faults'), Math.ceil(ms / everyMs), everyMs, kinds)
    const faults = this.#o.faults ?? chosen(drawn, only)
    const statistics = () => ({
      ...this.#statistics,
      ...ledger.counts,
      quorumRecoveries: this.#recovery.quorumRecoveries
    })
    return await frame.run({ faults, drawn, phases: () => this.#phases(faults, drawn), statistics })
  }

  async #phases(faults: readonly Fault[], drawn: readonly Fault[]): Promise<void> {
    const { frame } = this.#life
    this.#watch()
    await this.#turnover.found()
    for (const fault of faults) {
      await frame.advance(fault.atMs - (drawn[drawn.indexOf(fault) - 1]?.atMs ?? 0))
      await this.#strike(fault)
    }
    await this.#recovery.complete()
  }

  #watch(): void {
    const { frame, fleet, ledger } = this.#life
    const measureLoad = loadMeter(this.#statistics, TICK_MS)
    const ended = (index: number, failure: Error): void => this.#ended(fleet.machine(index + 1), failure)
    frame.watchFaults({ struck: this.#struck, ended }, () => {
      this.#statistics.ackedRecords = ledger.counts.ackedRecords
      measureLoad()
      // A damaged node's voters are those of its past, or of a cluster of its own.
      for (const machine of fleet.intact) machine.noteVoters()
      for (const { id, node, diskBytes } of fleet.intact) checkRoom(id, node.disk.usedBytes, diskBytes)
    })
  }

  async #strike(fault: Fault): Promise<void> {
    const { agenda, lines } = this.#world
    const dice = this.#world.dice.of(`event ${fault.dice}`)
    this.#copyDisks()
    agenda.after(1000 * dice.below(COPY_WITHIN_MS), () => this.#copyDisks())
    const event = await this.#choose(fault.kind as LifecycleKind, dice)
    if (event === null) return
    const { kind } = fault
    const { nowMs } = this.#world
    const struck = { kind, node: event.nodeId - 1, fromMs: nowMs, toMs: Number.POSITIVE_INFINITY, fault }
    this.#struck.push(struck)
    lines.push({ atMs: nowMs, nodeId: event.nodeId, level: 'warn', msg: 'event', fields: { kind } })
    await event.perform()
    struck.toMs = this.#world.nowMs
  }

  async #choose(kind: LifecycleKind, dice: Dice): Promise<LifeEvent | null> {
    if (kind === 'join') return this.#turnover.join(dice)
    await this.#recovery.expectNodes()
    for (const machine of this.#life.fleet.present) machine.noteVoters()
    switch (kind) {
      case 'leave':
      case 'replace':
      case 'drain':
        return this.#turnover[kind](dice)
      case 'wipe':
      case 'old-snapshot':
        return this.#outages.damage(kind, dice)
      default:
        return this.#outages.powerLoss(kind === 'power-loss-all', dice)
    }
  }

  /** No disk is copied while one is damaged, because a copy of a second cluster is no earlier state of this one. */
  #copyDisks(): void {
    const { fleet } = this.#life
    if (fleet.damaged === null) for (const machine of fleet.present) machine.offerCopy()
  }

  /** A node may exit only because it has met a history that contradicts its own. The intact nodes have no reason to, as
   *  long as they are a majority. */
  #ended(machine: Machine, failure: Error): void {
    const { fleet } = this.#life
    const mayExit = machine === fleet.damaged || (fleet.damaged !== null && !fleet.isMajority(fleet.intact))
    demand(
      mayExit && isFailure(failure, 'ERR_WRONG_DIRECTORY'),
      'healthy-broker',
      () => `node ${machine.id} has exited: ${failure.message}`
    )
    machine.restartSoon()
  }

  #debtOf(machine: Machine): Debt {
    const { fleet } = this.#life
    const { services, plan } = machine.node
    if (machine !== fleet.damaged) return 'in the cluster'
    // The response of a node that has just ended may be that of a lone node.
    if (services === null) return 'on a disk'
    if (!services.controller.metadataLog.isOnlyVoter) return 'in the cluster'
    const running = fleet.intact.filter(each => each.onSinceMs !== null)
    const sinceMs = Math.max(...[machine, ...running].map(each => each.onSinceMs ?? this.#world.nowMs))
    checkLoneNode({
      id: machine.id,
      hasOtherClusterId: services.clusterId !== fleet.clusterId,
      namesPeers: plan.file?.['controller.quorum.bootstrap.servers'] !== undefined,
      besideMajorityMs: fleet.isMajority(running) ? this.#world.nowMs - sinceMs : 0
    })
    return 'on a disk'
  }
}
