// One simulated run of a cluster with a back-up, which meets one disaster after the other. Every snapshot is checked when the
// store gets it. The last disaster is a restore, after which the groups must finish their work.
import { isLater, RetainedSnapshots } from '../checkers/snapshots/retained-snapshots.ts'
import type { StoredSnapshot } from '../checkers/snapshots/stored-snapshot.ts'
import { Injector } from '../faults/injector.ts'
import { WorldArena } from '../faults/world-arena.ts'
import { Frame, TICK_MS } from '../frame.ts'
import { chosen, EVERY_MS, type RunOptions, type RunResult } from '../run-options.ts'
import { SKEW_MS, settingsFor } from '../workloads/run-settings.ts'
import {
  BACKUP_KINDS,
  DISASTERS,
  type Disaster,
  drawFaults,
  type Fault,
  isOfStore,
  LEAST_FOR_LOSS
} from '../world/fault-kinds.ts'
import { type Layout, layoutOf } from '../world/layout.ts'
import { loadMeter, noStatistics, type Statistics } from '../world/statistics.ts'
import { SimStore } from '../world/store.ts'
import { demand } from '../world/violation.ts'
import { type SimClient, SimulatedCluster } from '../world/world.ts'
import { Disasters, HISTORY_MS } from './disasters.ts'
import { Site } from './site.ts'
import { GROUPS } from './topics.ts'

const LIMIT_MS = 180_000
/** Some clusters live long enough to shorten their history. */
const CALM_MS_MAX = 1.5 * HISTORY_MS

function backupSettings(seed: number, layout: Layout): Record<string, string | number> {
  const minIsr = Math.min(2, layout.replicationFactor)
  return {
    ...settingsFor(seed, layout, 1, []),
    'min.insync.replicas': minIsr,
    'transaction.state.log.min.isr': minIsr,
    'offsets.topic.num.partitions': 2,
    'log.cleaner.backoff.ms': 1500,
    'moldau.remote.backup.interval.ms': 2000,
    'moldau.remote.backup.history.ms': HISTORY_MS,
    'moldau.remote.sweep.interval.ms': 5000,
    // Otherwise the records of plain topics stay in packs.
    ...(seed % 5 < 3 ? { 'moldau.remote.upload.max.age.ms': 3000 } : {})
  }
}

export class BackupRun {
  readonly #o: RunOptions
  /** Has the store and no broker, and outlives the clusters. */
  readonly #world: SimulatedCluster
  readonly #frame: Frame
  readonly #room: SimClient
  readonly #store: SimStore
  readonly #kept: RetainedSnapshots
  readonly #disasters: Disasters
  readonly #statistics = noStatistics()

  constructor(o: RunOptions) {
    const { seed } = o
    const layout = layoutOf({ ...o, features: ['tiering'] }, seed)
    this.#o = o
    this.#world = new SimulatedCluster({ seed, brokers: 0 })
    this.#frame = new Frame(o, this.#world, {
      limitMs: LIMIT_MS,
      complaint: what => `after ${LIMIT_MS / 1000} s, not yet true: ${what}; ${this.#obstacle}`
    })
    this.#room = this.#world.client('store')
    this.#store = new SimStore(this.#room.process, this.#frame.fail)
    this.#kept = new RetainedSnapshots(this.#store.bucket.objects)
    this.#kept.onDeleted = snapshot => this.#checkExpired(snapshot)
    const parts = { store: this.#store, kept: this.#kept, statistics: this.#statistics, fail: this.#frame.fail }
    const options = { layout, settings: backupSettings(seed, layout), skewMs: SKEW_MS, beside: this.#world }
    this.#disasters = new Disasters(
      this.#frame,
      this.#world.client('disasters'),
      (number, siteCopy) => new Site(parts, { ...options, seed: `${seed} ${number}` }, siteCopy)
    )
  }

  async run(): Promise<RunResult> {
    const { ms, brokers, everyMs = EVERY_MS, only } = this.#o
    const kinds = this.#o.kinds.filter(kind => BACKUP_KINDS.includes(kind))
    const drawn = drawFaults(this.#world.dice.of('faults'), { fromMs: 0, untilMs: ms, everyMs, nodes: brokers, kinds })
    const faults = this.#o.faults ?? chosen(drawn, only)
    const phases = () =>
      this.#phases(faults).finally(() => {
        for (const site of this.#disasters.sites) site.end()
      })
    return await this.#frame.run({ faults, drawn, phases, statistics: () => this.#count() })
  }

  get #obstacle(): string {
    const { operator, current } = this.#disasters
    const failures = current.cluster.nodes.map(each => each.services?.backup.status?.failure)
    return operator.jobs.failure ?? failures.find(Boolean) ?? current.deleter.lack ?? 'no broker reports a failure'
  }

  #count(): Statistics {
    return { ...this.#statistics, cuts: this.#kept.written.length }
  }

  async #phases(faults: readonly Fault[]): Promise<void> {
    const world = this.#world
    const frame = this.#frame
    const disasters = this.#disasters
    world.afterEach = () => {
      this.#kept.look()
      for (const site of disasters.sites) site.look()
    }
    await frame.finish('the cluster has started', disasters.current.start())
    await frame.finish('the topics exist', disasters.current.createTopics())
    if (world.dice.of('offsets').isOneIn(2))
      await frame.finish('the offsets are high', disasters.current.raiseOffsets())
    disasters.current.startClients()
    await disasters.nextSnapshot()
    this.#beginFaults(faults)
    const dice = world.dice.of('calm')
    for (const disaster of this.#o.disasters ?? this.#drawDisasters(world.nowMs + this.#o.ms)) {
      await frame.advance(dice.below(CALM_MS_MAX))
      await this.#strike(disaster)
    }
    await this.#strike('restore')
    disasters.current.clients.stopWriters()
    await frame.expect('the groups have done all orders', () => {
      const last = disasters.current.snapshots.at(-1)!
      return GROUPS.every(group => last.offsetOf(group) === last.recordsOf('orders').length)
    })
  }

  async #strike(disaster: Disaster): Promise<void> {
    const { lines, nowMs } = this.#world
    lines.push({ atMs: nowMs, nodeId: 0, level: 'warn', msg: 'disaster', fields: { disaster } })
    this.#statistics.disasters++
    await this.#disasters.strike(disaster)
    await this.#disasters.nextSnapshot()
  }

  *#drawDisasters(untilMs: number): Generator<Disaster> {
    const dice = this.#world.dice.of('disasters')
    const possible = DISASTERS.filter(each => each !== 'lost-partition' || this.#o.brokers >= LEAST_FOR_LOSS)
    while (this.#world.nowMs < untilMs) yield dice.pick(possible)
  }

  #beginFaults(faults: readonly Fault[]): void {
    const world = this.#world
    const disasters = this.#disasters
    const ofStore = new Injector(new WorldArena(world, [], new Map(), this.#store), this.#room.clock, () => {})
    for (const fault of faults)
      world.agenda.after(fault.atMs * 1000, () =>
        (isOfStore(fault.kind) ? ofStore : disasters.current.injector).strike(fault)
      )
    this.#store.setUnreliable(this.#o.seed % 2 === 1 && faults.length > 0)
    world.agenda.after(this.#o.ms * 1000, () => this.#store.setUnreliable(false))
    const all = {
      get struck() {
        return [ofStore, ...disasters.sites.map(each => each.injector)].flatMap(each => each.struck)
      },
      ended() {}
    }
    this.#frame.watchFaults(all, loadMeter(this.#statistics, TICK_MS))
  }

  #checkExpired({ key, name }: StoredSnapshot): void {
    const limitMs = this.#room.clock.nowMs() + SKEW_MS - HISTORY_MS
    demand(
      this.#kept.written.some(each => isLater(each, name) && each.takenMs <= limitMs),
      'history-kept',
      () => `${key} is deleted, although no later snapshot is ${HISTORY_MS} ms old`
    )
  }
}
