// One simulated run of two clusters and a mirror between them, with faults on both and on the links between them. The
// promotion begins while there are still faults. ../world/mirror-mix.ts chooses the features that meet the mirror.

import { pause } from '../../../storage/files/pause.ts'
import { MirrorProgress } from '../checkers/mirror-progress.ts'
import { MirroredTopics, TOPICS, type Topic, WHOLE_TOPICS } from '../checkers/mirrored-topics.ts'
import { isWhole } from '../checkers/whole.ts'
import { Injector } from '../faults/injector.ts'
import { WorldArena } from '../faults/world-arena.ts'
import { Frame, TICK_MS } from '../frame.ts'
import { raiseOffsets } from '../models/high-offsets.ts'
import { chosen, EVERY_MS, type RunOptions, type RunResult } from '../run-options.ts'
import { SKEW_MS, settingsFor } from '../workloads/run-settings.ts'
import { drawFaults, type Fault } from '../world/fault-kinds.ts'
import { layoutOf } from '../world/layout.ts'
import { BYTES_PER_SECOND, canStrike, featuresOf, type Mix, mixOf, tombstoneMsOf } from '../world/mirror-mix.ts'
import type { SimNode } from '../world/node.ts'
import { loadMeter, noStatistics, type Statistics } from '../world/statistics.ts'
import { SimStore } from '../world/store.ts'
import { demand, Violation } from '../world/violation.ts'
import { SimulatedCluster, type SimulatedClusterOptions } from '../world/world.ts'
import { Reader } from './reader.ts'
import { Restores } from './restores.ts'
import { Side } from './side.ts'
import { GROUP, SourceClients } from './source-clients.ts'
import { TargetClients } from './target-clients.ts'

const LIMIT_MS = 300_000
/** The share of the time with faults after which the promotion begins. */
const PROMOTED_AFTER = 0.8
const SETTINGS = {
  'moldau.mirror.refresh.interval.ms': 1000,
  'moldau.remote.backup.interval.ms': 4000,
  'moldau.remote.backup.history.ms': 15_000,
  'log.cleaner.backoff.ms': 2000,
  'log.retention.check.interval.ms': 3000,
  'log.initial.task.delay.ms': 0,
  'offsets.topic.num.partitions': 2,
  'transaction.max.timeout.ms': 600_000
}

export class TwoClusters {
  readonly #o: RunOptions
  readonly #mix: Mix
  readonly #clusterOptions: SimulatedClusterOptions
  readonly #world: SimulatedCluster
  readonly #frame: Frame
  readonly #copies = new MirroredTopics()
  readonly #statistics = noStatistics()
  readonly #source: Side
  readonly #target: Side
  readonly #writers: SourceClients
  readonly #operator: TargetClients
  readonly #reader: Reader
  readonly #restores: Restores
  readonly #injector: Injector

  constructor(o: RunOptions) {
    this.#o = o
    this.#mix = o.mix ?? mixOf(o.seed)
    const layout = layoutOf({ ...o, features: featuresOf(this.#mix) }, o.seed)
    // Each cluster must survive the loss of a disk.
    const minIsr = Math.min(2, layout.replicationFactor)
    const durable = { 'min.insync.replicas': minIsr, 'transaction.state.log.min.isr': minIsr }
    this.#clusterOptions = {
      seed: o.seed,
      layout,
      settings: { ...settingsFor(o.seed, layout, 1, []), ...SETTINGS, ...durable },
      skewMs: SKEW_MS,
      tieringOf: process => {
        if (!this.#mix.includes('store')) return {}
        if (this.#source.nodes.some(each => each.process === process)) return sourceStore.optionsFor(process)
        return store.optionsFor(process, (kind, key) => kind === 'put' && this.#restores.snapshots.sent(key))
      }
    }
    const world = new SimulatedCluster(this.#clusterOptions)
    this.#world = world
    this.#frame = new Frame(o, world, {
      limitMs: LIMIT_MS + o.ms,
      complaint: what =>
        `long after the last fault, not yet true: ${what}; ${this.#operator.failure ?? this.#restores.jobs.failure ?? 'no command fails'}`
    })
    const sourceStore = new SimStore(world.client('source-store').process, this.#frame.fail)
    const store = new SimStore(world.client('store').process, this.#frame.fail)
    this.#source = new Side(world.nodes.slice(0, o.brokers), world.client('of-source'))
    this.#target = new Side(world.nodes.slice(o.brokers), world.client('of-target'))
    this.#writers = new SourceClients(this.#source.room, this.#copies, this.#statistics)
    this.#operator = new TargetClients(this.#target, this.#copies, this.#mix)
    this.#reader = new Reader(this.#target.room, this.#copies, 'the target')
    this.#restores = new Restores(this.#target, store, this.#copies)
    const arena = new WorldArena(world, [this.#source.room.name, this.#target.room.name], new Map(), store)
    this.#injector = new Injector(arena, world.client('faults').clock, () => {})
  }

  run(): Promise<RunResult> {
    const { ms, brokers, everyMs = EVERY_MS, only } = this.#o
    const { dice, nodes } = this.#world
    const kinds = this.#o.kinds.filter(kind => canStrike(kind, this.#mix, brokers))
    const drawn = drawFaults(dice.of('faults'), { fromMs: 1000, untilMs: ms, everyMs, nodes: nodes.length, kinds })
    const faults = this.#o.faults ?? chosen(drawn, only)
    return this.#frame.run({ faults, drawn, phases: () => this.#phases(faults), statistics: () => this.#count() })
  }

  #count(): Statistics {
    return {
      ...this.#statistics,
      cuts: this.#restores.snapshots.written.length,
      mirroredRecords: this.#copies.checkedRecords,
      mirrorRemedies: this.#operator.remedies
    }
  }

  async #phases(faults: readonly Fault[]): Promise<void> {
    const world = this.#world
    const frame = this.#frame
    const mix = this.#mix
    const lookAtSnapshots = (): void => this.#restores.snapshots.look()
    world.afterEach = () => {
      for (const node of world.active.splice(0)) this.#copies.look(node, this.#source.nodes.includes(node))
      lookAtSnapshots()
    }
    await world.start()
    await frame.finish('the topics exist', this.#prepareSource())
    this.#writers.start()
    this.#beginFaults(faults)
    const untilMs = world.nowMs + PROMOTED_AFTER * this.#o.ms
    const rate = mix.includes('rate') ? BYTES_PER_SECOND * this.#o.brokers : -1
    await frame.finish('the mirror is created', this.#operator.create(this.#source, { rate }))
    await frame.finish('the undeletes and restores have finished', this.#operate(untilMs))
    await frame.finish('the mirror is promoted', this.#promote())
    // A forced promotion may come before a topic is created.
    const topics = WHOLE_TOPICS.filter(each => !mix.includes('forced') || this.#target.idOf(each))
    for (const topic of topics) await frame.finish(`${topic} is read to its end`, this.#checkPromoted(topic))
    // From here on the source gets the target's records, so only consumers compare the two.
    world.afterEach = lookAtSnapshots
    if (!mix.includes('forced')) {
      await frame.finish('the group has its offset', this.#checkGroupOffset())
      await frame.finish('the mirror is reversed', this.#reverse())
    }
    if (mix.includes('store')) await this.#restoreTarget(topics)
  }

  async #prepareSource(): Promise<void> {
    const { nodes, room } = this.#source
    await this.#writers.createTopics(tombstoneMsOf(this.#mix))
    if (this.#mix.includes('high-offsets')) await Promise.all(TOPICS.map(topic => raiseOffsets(nodes, room, topic)))
    if (this.#mix.includes('quota')) await this.#source.setQuota()
  }

  async #operate(untilMs: number): Promise<void> {
    const { clock, random } = this.#target.room
    let isOver = false
    void Promise.all([pause(clock, Math.max(0, untilMs - this.#world.nowMs)), ...this.#useFeatures(untilMs)]).then(
      () => {
        isOver = true
      }
    )
    while (!isOver) {
      await pause(clock, random.below(8000))
      await this.#operator.tryToWrite()
      await this.#reader.check(random.pick(WHOLE_TOPICS))
      await this.#operator.mend()
    }
  }

  /** Yields the work that must end before the promotion. */
  *#useFeatures(untilMs: number): Generator<Promise<void>> {
    const world = this.#world
    const mix = this.#mix
    const { clock, random } = this.#source.room
    const someTime = (): Promise<void> => pause(clock, random.below(Math.max(1, untilMs - world.nowMs)))
    for (const side of [this.#source, this.#target]) {
      if (mix.includes('store')) yield side.tier()
      if (mix.includes('moves')) yield side.move(world.layout.replicationFactor, () => world.nowMs < untilMs)
    }
    if (mix.includes('store')) yield* WHOLE_TOPICS.map(topic => someTime().then(() => this.#restores.tryTopic(topic)))
    if (mix.includes('undelete')) yield someTime().then(() => this.#source.deleteAndUndelete(random.pick(WHOLE_TOPICS)))
    if (!mix.includes('backlog')) return
    const ms = random.between(1, 5) * tombstoneMsOf(mix)
    yield someTime().then(() => {
      this.#strike({ kind: 'cut', atMs: 0, node: 0, other: 0, ms, dice: 0 })
      return pause(clock, ms)
    })
  }

  async #promote(): Promise<void> {
    const { random } = this.#target.room
    const early = this.#mix.includes('by-topic') ? WHOLE_TOPICS.filter(() => random.isOneIn(2)) : []
    const waits = !this.#mix.includes('forced')
    for (const topic of early) {
      if (waits) await this.#writers.stop([topic])
      await this.#operator.promote([topic])
      await this.#operator.writeOwn(topic)
    }
    if (waits) await this.#writers.stop(TOPICS)
    await this.#operator.promote()
    await this.#writers.stop(TOPICS)
  }

  async #checkPromoted(topic: Topic): Promise<void> {
    const target = this.#target
    if (this.#mix.includes('undelete') && target.room.random.isOneIn(3)) await target.deleteAndUndelete(topic)
    await this.#operator.writeOwn(topic)
    await this.#reader.checkPromoted(topic)
    const end = this.#copies.endOf(topic)
    demand(
      this.#mix.includes('forced') || end >= this.#writers.ackedEndOf(topic),
      'mirror-whole',
      () => `${topic} was promoted at offset ${end}, but the source ends at ${this.#copies.sourceEndOf(topic)}`
    )
  }

  async #checkGroupOffset(): Promise<void> {
    const offset = await this.#operator.groupOffset()
    const wanted = this.#writers.groupOffset
    demand(
      offset >= Math.min(wanted, this.#copies.endOf('plain')),
      'mirror-whole',
      () => `the group continues at offset ${offset}, not at ${wanted}`
    )
  }

  async #reverse(): Promise<void> {
    const topics = await this.#operator.reversibleAmong(WHOLE_TOPICS)
    if (topics.length === 0) return
    const operator = new TargetClients(this.#source, this.#copies, this.#mix)
    await operator.create(this.#target, { topics: topics.join(), isReverse: true })
    const reader = new Reader(this.#source.room, this.#copies, 'the former source')
    for (const topic of topics) await reader.checkPromoted(topic)
  }

  async #restoreTarget(topics: readonly Topic[]): Promise<void> {
    const { seed, brokers } = this.#o
    this.#injector.heal()
    await this.#frame.expect('all faults have ended', () => this.#injector.isQuiet && this.#injector.damaged < 0)
    for (const node of this.#source.nodes) node.kill()
    const layout = layoutOf({ brokers, features: ['tiering'] }, seed)
    const empty = new SimulatedCluster({
      ...this.#clusterOptions,
      seed: `${seed} restored`,
      layout,
      beside: this.#world
    })
    await this.#frame
      .finish('the target is restored', this.#restores.replaceTarget(empty, topics))
      .finally(() => empty.end())
  }

  #beginFaults(faults: readonly Fault[]): void {
    const world = this.#world
    const injector = this.#injector
    const progress = new MirrorProgress(this.#copies)
    const countLoad = loadMeter(this.#statistics, TICK_MS)
    for (const fault of faults) world.agenda.after(fault.atMs * 1000, () => this.#strike(fault))
    this.#frame.watchFaults(injector, () => {
      const isUndeleting = this.#source.isUndeleting || this.#target.isUndeleting
      const isHealthy = (node: SimNode): boolean => isWhole(node) && node.offlineDirectories.length === 0
      if (injector.damaged >= 0 && !isUndeleting && world.nodes.every(isHealthy)) injector.recovered()
      injector.repair()
      countLoad()
      for (const node of this.#target.nodes) this.#checkGroup(node)
      progress.look(world.nowMs, !injector.isQuiet || isUndeleting)
    })
  }

  /** Every second fault of a link hits all links between the clusters. */
  #strike(fault: Fault): void {
    const { brokers } = this.#o
    if (!['cut', 'cut-one-way', 'slow-link'].includes(fault.kind) || fault.dice % 2 === 1) this.#injector.strike(fault)
    else
      for (let at = 0; at < brokers ** 2; at++)
        this.#injector.strike({ ...fault, node: at % brokers, other: brokers + Math.floor(at / brokers) })
  }

  #checkGroup({ id, services }: SimNode): void {
    const offset = services?.groups.offsetOf(GROUP, 'plain', 0)?.offset ?? 0
    const end = this.#copies.endOf('plain')
    // A copy without records may already end at the start of its source.
    if (offset > Math.max(end, this.#copies.sourceStartOf('plain')))
      this.#frame.fail(
        new Violation('group-offsets', `broker ${id} has offset ${offset} for a copy that ends at ${end}`)
      )
  }
}
