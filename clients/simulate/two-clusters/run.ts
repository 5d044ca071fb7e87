// One simulated run of two clusters and a mirror between them, with faults on both and on the links between them. The
// promotion begins while there are still faults. With an even seed it waits for the source, and must lose nothing. With an
// odd seed it is forced while the source's clients go on.

import { pause } from '../../../storage/files/pause.ts'
import { MirroredTopics } from '../checkers/mirrored-topics.ts'
import { isWhole } from '../checkers/whole.ts'
import { Injector } from '../faults/injector.ts'
import { WorldArena } from '../faults/world-arena.ts'
import { Frame } from '../frame.ts'
import { chosen, EVERY_MS, type RunOptions, type RunResult } from '../run-options.ts'
import { SKEW_MS, settingsFor } from '../workloads/run-settings.ts'
import type { Room } from '../world/courier.ts'
import { drawFaults, type Fault, kindsWith, LEAST_FOR_LOSS, LOSES_A_COPY } from '../world/fault-kinds.ts'
import { BROKER_PORT, layoutOf } from '../world/layout.ts'
import type { SimNode } from '../world/node.ts'
import { noStatistics, type Statistics } from '../world/statistics.ts'
import { demand, Violation } from '../world/violation.ts'
import { SimulatedCluster } from '../world/world.ts'
import { GROUP, SourceClients } from './source-clients.ts'
import { TargetClients } from './target-clients.ts'

const LIMIT_MS = 300_000
/** The share of the time with faults after which the promotion begins. */
const PROMOTED_AFTER = 0.8
const CLIENT_HOSTS = ['of-source', 'of-target']
const SETTINGS = {
  'moldau.mirror.refresh.interval.ms': 1000,
  'log.cleaner.backoff.ms': 2000,
  'log.retention.check.interval.ms': 3000,
  'log.initial.task.delay.ms': 0,
  'offsets.topic.num.partitions': 2,
  'transaction.max.timeout.ms': 600_000
}

export class TwoClusters {
  readonly #o: RunOptions
  readonly #world: SimulatedCluster
  readonly #frame: Frame
  readonly #copies = new MirroredTopics()
  readonly #source: SourceClients
  readonly #target: TargetClients
  readonly #injector: Injector
  readonly #room: Room

  constructor(o: RunOptions) {
    this.#o = o
    const layout = layoutOf(o, o.seed)
    // Each cluster must survive the loss of a disk.
    const minIsr = Math.min(2, layout.replicationFactor)
    const durable = { 'min.insync.replicas': minIsr, 'transaction.state.log.min.isr': minIsr }
    const settings = { ...settingsFor(o.seed, layout, 1, []), ...SETTINGS, ...durable }
    this.#world = new SimulatedCluster({ seed: o.seed, layout, settings, skewMs: SKEW_MS })
    this.#frame = new Frame(o, this.#world, {
      limitMs: LIMIT_MS,
      complaint: what => `long after the last fault, not yet true: ${what}`
    })
    const [ofSource, ofTarget] = CLIENT_HOSTS.map((host, side): Room => {
      const nodes = this.#world.nodes.filter(node => this.#isSource(node) === (side === 0))
      return {
        ...this.#world.client(host),
        bootstrap: new Map(nodes.map(({ id, host }) => [id, { host, port: BROKER_PORT }]))
      }
    }) as [Room, Room]
    this.#room = ofSource
    this.#source = new SourceClients(ofSource, this.#copies)
    this.#target = new TargetClients(ofTarget, this.#copies)
    this.#injector = new Injector(
      new WorldArena(this.#world, CLIENT_HOSTS, new Map()),
      this.#world.client('faults').clock,
      () => {}
    )
  }

  run(): Promise<RunResult> {
    const { ms, brokers, everyMs = EVERY_MS, only } = this.#o
    const world = this.#world
    const kinds = this.#o.kinds.filter(
      kind => kindsWith([], true).includes(kind) && (brokers >= LEAST_FOR_LOSS || !LOSES_A_COPY.has(kind))
    )
    const drawn = drawFaults(world.dice.of('faults'), {
      fromMs: 1000,
      untilMs: ms,
      everyMs,
      nodes: world.nodes.length,
      kinds
    })
    const faults = this.#o.faults ?? chosen(drawn, only)
    return this.#frame.run({ faults, drawn, phases: () => this.#phases(faults), statistics: () => this.#count() })
  }

  #count(): Statistics {
    const { ackedRecords, transactions, committedTransactions } = this.#source
    return {
      ...noStatistics(),
      ackedRecords,
      transactions,
      committedTransactions,
      mirroredRecords: this.#copies.checkedRecords,
      mirrorRemedies: this.#target.remedies
    }
  }

  #isSource({ id }: SimNode): boolean {
    return id <= this.#o.brokers
  }

  async #phases(faults: readonly Fault[]): Promise<void> {
    const { seed, ms } = this.#o
    const world = this.#world
    const source = this.#source
    const target = this.#target
    const isForced = seed % 2 === 1
    const acceptsLosses = seed % 4 < 2
    world.afterEach = () => {
      for (const node of world.active.splice(0)) this.#copies.look(node, this.#isSource(node))
    }
    await world.start()
    await this.#frame.finish('the topics exist', source.createTopics())
    const clients = source.run()
    this.#beginFaults(faults)
    const untilMs = world.nowMs + PROMOTED_AFTER * ms
    await this.#frame.finish(
      'the mirror is created',
      target.create([...this.#room.bootstrap.values()], seed % 3 === 0 ? 20_000 : -1)
    )
    await this.#frame.finish('the operator has finished', this.#operate(untilMs, acceptsLosses), ms)
    if (!isForced) {
      source.stop()
      await this.#frame.finish("the source's clients have stopped", clients)
    }
    await this.#frame.finish('the mirror is promoted', target.promote(isForced, acceptsLosses), ms)
    source.stop()
    await this.#frame.finish('the target is checked', this.#checkTarget(isForced), ms)
  }

  async #operate(untilMs: number, acceptsLosses: boolean): Promise<void> {
    const { clock, random } = this.#room
    while (this.#world.nowMs < untilMs) {
      await pause(clock, random.below(Math.min(15_000, untilMs - this.#world.nowMs)) + 1)
      await this.#target.tryToWrite()
      await this.#target.mend(acceptsLosses)
    }
  }

  async #checkTarget(isForced: boolean): Promise<void> {
    const copies = this.#copies
    const target = this.#target
    // A forced promotion may come before a topic is created.
    for (const topic of (['plain', 'transactional', 'compacted'] as const).filter(
      each => !isForced || copies.endOf(each) > 0
    )) {
      await target.writeOwn(topic)
      const values = await target.readCopied(topic)
      const end = copies.endOf(topic)
      const sourceEnd = copies.sourceEndOf(topic)
      const expected = copies.committedValues(topic)
      const isSame = topic === 'compacted' || values.join() === expected.join()
      demand(
        isSame,
        'isolation',
        () => `${topic}: a consumer of the target gets ${values.length} records, not these ${expected.length}`
      )
      const isWhole = isForced || end >= this.#source.ackedEndOf(topic)
      demand(
        isWhole,
        'mirror-whole',
        () => `${topic} was promoted at offset ${end}, but the source ends at ${sourceEnd}`
      )
    }
    if (isForced) return
    const offset = await target.groupOffset()
    const wanted = this.#source.groupOffset
    demand(
      offset >= Math.min(wanted, copies.endOf('plain')),
      'mirror-whole',
      () => `the group continues at offset ${offset}, not at ${wanted}`
    )
  }

  #beginFaults(faults: readonly Fault[]): void {
    const world = this.#world
    const injector = this.#injector
    for (const fault of faults) world.agenda.after(fault.atMs * 1000, () => this.#strike(fault))
    this.#frame.watchFaults(injector, () => {
      if (injector.damaged >= 0 && world.nodes.every(isWhole)) injector.recovered()
      for (const node of world.nodes) if (!this.#isSource(node)) this.#checkGroup(node)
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
    if (offset > end)
      this.#frame.fail(
        new Violation('group-offsets', `broker ${id} has offset ${offset} for a copy that ends at ${end}`)
      )
  }
}
