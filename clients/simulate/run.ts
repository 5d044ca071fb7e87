// One simulated run: a cluster, clients and faults, all determined by one seed. Checks run after every event. While
// there are faults, no invariant may be violated. Then all faults are healed, and all work must finish. Two runs with
// the same options have exactly the same events.

import { METADATA_TOPIC, ResourceType } from '../../protocol/constants.ts'
import { Availability, type PartitionState } from './checkers/availability.ts'
import { checkEndings } from './checkers/endings.ts'
import { checkPlacement, type Placed } from './checkers/placement.ts'
import { checkCommittedViews } from './checkers/replicas/committed-views.ts'
import { History } from './checkers/replicas/history.ts'
import { SettledLeaders } from './checkers/settled-leaders.ts'
import { ARCHIVE_PREFIX, Tiers } from './checkers/tiers/tiers.ts'
import { Watch } from './checkers/watch.ts'
import { WatchedNode } from './checkers/watched-node.ts'
import { lackOf } from './checkers/whole.ts'
import { BackupRun } from './disasters/run.ts'
import { scheduleFault } from './faults/at-commit.ts'
import { Injector } from './faults/injector.ts'
import { WorldArena } from './faults/world-arena.ts'
import { Frame, TICK_MS } from './frame.ts'
import { LifecycleRun } from './lifecycle/run.ts'
import { PAIRS_TOPIC } from './models/admin/replica-adder.ts'
import { endKeeping, MISTAKE_PREFIX, TopicDeleter } from './models/topic-deleter.ts'
import { chosen, EVERY_MS, type RunOptions, type RunResult } from './run-options.ts'
import { TwoClusters } from './two-clusters/run.ts'
import { copiesFor, kindsFor, SKEW_MS, settingsFor, USUAL_CLIENTS } from './workloads/run-settings.ts'
import { TOPIC, UNWATCHED, Workload } from './workloads/workload.ts'
import { drawFaults, type Fault, LEAST_FOR_LOSS, LOSES_A_COPY } from './world/fault-kinds.ts'
import { layoutOf } from './world/layout.ts'
import { addUnderLoad, noStatistics, type Statistics } from './world/statistics.ts'
import { SimStore } from './world/store.ts'
import { demand } from './world/violation.ts'
import { SimulatedCluster } from './world/world.ts'

export type { RunOptions, RunResult }

const START_LIMIT_MS = 60_000
/** Time limit for each step of the final phase. */
const HEAL_LIMIT_MS = 180_000
/** The allowed difference between the leader counts of two brokers after balancing. The counts need not be equal,
 *  because balancing also considers load. */
const BALANCED_SPREAD = 2
/** In a growing cluster, the last node starts at most this long after the faults have begun. */
const LATEST_JOIN_MS = 20_000
/** If two acknowledgements are further apart than this, the time between them does not count as time under load. */
const ACK_GAP_MS = 5000

export async function simulate(options: RunOptions): Promise<RunResult> {
  if (options.hasLifecycle) return await new LifecycleRun(options).run()
  if (options.hasDisasters) return await new BackupRun(options).run()
  const run = options.hasMirror ? new TwoClusters(options) : new Run(options)
  return await run.run()
}

class Run {
  readonly #o: RunOptions
  readonly #world: SimulatedCluster
  readonly #frame: Frame
  readonly #history = new History()
  readonly #watch: Watch
  /** Both are null in a run without tiering. */
  readonly #store: SimStore | null = null
  readonly #tiers: Tiers | null = null
  readonly #watched: readonly WatchedNode[]
  readonly #workload: Workload
  readonly #statistics = noStatistics()
  readonly #availability: Availability
  readonly #arena: WorldArena
  readonly #drawn: readonly Fault[]
  readonly #faults: readonly Fault[]
  #injector: Injector | null = null
  #startedMs = 0
  /** True until all partitions of a cluster that began with one node have all their replicas. */
  #isGrowing: boolean

  constructor(options: RunOptions) {
    this.#o = options
    const { seed, ms, kinds, everyMs = EVERY_MS, rest = 1, clients = USUAL_CLIENTS } = options
    const layout = layoutOf(options, seed)
    const copies = copiesFor(seed, layout)
    this.#isGrowing = layout.grows
    this.#world = new SimulatedCluster({
      seed,
      layout,
      settings: settingsFor(seed, layout, rest, clients),
      skewMs: SKEW_MS,
      tieringOf: process =>
        this.#store?.optionsFor(process, (kind, key) => kind === 'put' && this.#tiers?.snapshots.sent(key)) ?? {}
    })
    this.#frame = new Frame(options, this.#world, {
      limitMs: HEAL_LIMIT_MS,
      complaint: what =>
        `${HEAL_LIMIT_MS / 1000} s after healing, not yet true: ${what}; ${this.#lack() ?? (this.#isGrowing ? this.#lackOfReplicas() : null) ?? 'cluster is healthy'}`
    })
    if (layout.features.includes('tiering')) {
      this.#store = new SimStore(this.#world.client('store').process, this.#frame.fail)
      this.#tiers = new Tiers(this.#store.bucket, this.#world.nodes)
    }
    this.#availability = new Availability(copies, node => this.#arena.machineOf(node))
    this.#watch = new Watch({
      nodeIds: this.#world.nodes.map(each => each.id),
      history: this.#history,
      topics: new Set([TOPIC]),
      unwatched: {
        has: topic =>
          UNWATCHED.has(topic) ||
          topic.startsWith(ARCHIVE_PREFIX) ||
          topic.startsWith(MISTAKE_PREFIX) ||
          this.#workload.queue?.removesFrom(topic) === true
      },
      copies: layout.grows ? 1 : copies
    })
    this.#watched = this.#world.nodes.map(each => new WatchedNode(each))
    const parts = { world: this.#world, watch: this.#watch, history: this.#history, tiers: this.#tiers }
    this.#workload = new Workload({ ...parts, untilMs: ms, rest, copies, clients })
    this.#arena = new WorldArena(this.#world, this.#workload.hosts, this.#watch.ledgers, this.#store)
    const plan = {
      fromMs: 3000,
      untilMs: ms,
      everyMs,
      nodes: layout.nodes.length,
      kinds: kindsFor(kinds, layout, copies)
    }
    this.#drawn = drawFaults(this.#world.dice.of('faults'), plan)
    this.#faults = options.faults ?? chosen(this.#drawn, options.only)
  }

  run(): Promise<RunResult> {
    return this.#frame.run({
      faults: this.#faults,
      drawn: this.#drawn,
      phases: () => this.#phases(),
      statistics: () => this.#count()
    })
  }

  async #phases(): Promise<void> {
    const world = this.#world
    world.afterEach = () => this.#look()
    await world.start(this.#isGrowing ? [world.node(1)] : world.nodes)
    await world.until(this.#workload.createTopic(), START_LIMIT_MS)
    if (!this.#isGrowing) this.#checkPlacement(1)
    this.#workload.begin(this.#o.seed % 5 === 3 ? 0 : 2, this.#frame.fail)
    this.#startedMs = world.nowMs
    const injector = this.#prepare()
    this.#store?.setUnreliable(this.#o.seed % 2 === 1 && this.#faults.length > 0)
    await this.#frame.advance(this.#o.ms)
    this.#store?.setUnreliable(false)
    injector.heal()
    await this.#finish(injector)
  }

  #prepare(): Injector {
    const world = this.#world
    const { clock } = world.client('faults')
    const injector = new Injector(this.#arena, clock, node => {
      for (const ledger of this.#watch.ledgers.values()) ledger.mirrors.get(node + 1)?.damaged(ledger.end)
    })
    this.#injector = injector
    if (this.#isGrowing) {
      const dice = world.dice.of('growth')
      for (const { id } of world.nodes.slice(1)) injector.join(id - 1, dice.between(2000, LATEST_JOIN_MS))
    }
    this.#arena.deleter = this.#newDeleter(injector)
    this.#arena.hotTopic = TOPIC
    this.#workload.beginChanges(
      { isDiskDamaged: () => injector.damaged >= 0, restart: node => injector.restart(node.id - 1) },
      this.#frame.fail
    )
    this.#beginKafkajs(injector)
    const changes = world.layout.features.length > 0 ? this.#watch.onChange : null
    for (const fault of this.#faults) {
      scheduleFault(world.agenda, { commits: this.#workload.commits, changes }, fault, node => {
        if (this.#isGrowing && (LOSES_A_COPY.has(fault.kind) || fault.kind === 'clock-jump')) return
        const endangersQuorum = LOSES_A_COPY.has(fault.kind) && this.#workload.voterChanger?.survivesLoss === false
        if (!endangersQuorum || fault.kind === 'failed-directory') injector.strike(fault, node)
      })
    }
    const leaders = new SettledLeaders(!world.layout.features.includes('voters'))
    this.#frame.watchFaults(injector, () => {
      const isWhole = this.#lack() === null
      if (this.#isGrowing && isWhole) this.#lookAtGrowth()
      // A node with a slow disk can still be in sync while it records that its directory has failed.
      if (injector.damaged >= 0 && isWhole && !this.#arena.hasOfflineDirectory(injector.damaged)) injector.recovered()
      this.#arena.checkDirectories(injector.damaged)
      injector.repair()
      this.#workload.voterChanger?.tick(isWhole && injector.isQuiet)
      this.#lookAtAvailability(injector, isWhole)
      const areAllUp = world.nodes.every(node => node.status === 'up')
      leaders.look({ nowMs: clock.monotonicMs(), struck: injector.struck, areAllUp, heard: world.heard })
      addUnderLoad(this.#statistics, {
        isBusy: this.#workload.load.isBusy(world.nowMs - this.#startedMs),
        hasAcks: world.nowMs - this.#history.lastAckMs < ACK_GAP_MS,
        ms: TICK_MS
      })
    })
    return injector
  }

  #lookAtGrowth(): void {
    const { layout } = this.#world
    if (this.#lackOfReplicas() !== null) return
    this.#isGrowing = false
    this.#watch.requireCopies(copiesFor(this.#o.seed, layout))
    this.#workload.beginOperator(this.#frame.fail)
  }

  #lackOfReplicas(): string | null {
    const { replicationFactor } = this.#world.layout
    for (const { id, services } of this.#world.brokers) {
      for (const { name, partitions } of services?.metadata.image.topicsById.values() ?? []) {
        // These have the factor that their creator has chosen.
        if (name.startsWith(ARCHIVE_PREFIX)) continue
        const short = partitions.find(each => each.replicas.length - each.addingReplicas.length < replicationFactor)
        if (short !== undefined) return `${name} has only the replicas [${short.replicas}] according to node ${id}`
      }
    }
    return null
  }

  #newDeleter({ struck }: Injector): TopicDeleter {
    const store = this.#store
    return new TopicDeleter({
      nodes: this.#world.nodes,
      newRoom: () => this.#workload.newRoom('deleter'),
      objects: store && (() => store.bucket.objects),
      wasDiskFull: () => struck.some(each => each.kind === 'disk-full'),
      onPurge: ({ name, topicId }) => {
        if (this.#tiers !== null) this.#tiers.partition(name, topicId, 0).isDeleted = true
      },
      onFailed: this.#frame.fail
    })
  }

  #beginKafkajs(injector: Injector): void {
    const { replicationFactor, features } = this.#world.layout
    // Changes of roles restart brokers too, which could stop two at once.
    const isPlanned = this.#faults.length === 0 && replicationFactor >= LEAST_FOR_LOSS && !features.includes('voters')
    const isWhole = (): boolean => injector.isQuiet && this.#lack() === null
    const restart = (nodeId: number, downMs: number): void => injector.restart(nodeId - 1, downMs)
    this.#workload.beginKafkajs({ isPlanned, isWhole, restart }, this.#frame.fail)
  }

  #lookAtAvailability(injector: Injector, isWhole: boolean): void {
    if (this.#frame.hasFailed || injector.isHealing || this.#isGrowing) return
    const { firstVoters, nodes } = this.#world.layout
    if (!(this.#workload.voterChanger?.survivesLoss ?? firstVoters.length >= Math.min(LEAST_FOR_LOSS, nodes.length))) {
      this.#availability.suspend()
      return
    }
    const { struck, strikes } = injector
    const moment = {
      nowMs: this.#world.nowMs,
      isWhole,
      struck,
      strikes,
      partitions: this.#partitions([TOPIC, PAIRS_TOPIC]),
      waitingSinceMs: this.#history.waitingSinceMs(),
      failingReadsSinceMs: this.#workload.failingReadsSinceMs,
      lastAckMs: this.#history.lastAckMsOf
    }
    try {
      this.#availability.look(moment)
    } catch (error) {
      this.#frame.fail(error)
    }
  }

  /** The partitions of some or all topics, in the newest metadata that any node has. */
  #partitions(names?: readonly string[]): (PartitionState & Placed)[] {
    const known = this.#world.nodes.flatMap(({ services }) => (services === null ? [] : [services.metadata]))
    known.sort((one, other) => other.endOffset - one.endOffset)
    return [...(known[0]?.image.topicsById.values() ?? [])]
      .filter(({ name }) => names?.includes(name) !== false)
      .flatMap(({ name, partitions }) => partitions.map((each, index) => ({ ...each, name: `${name}-${index}` })))
  }

  #checkPlacement(spread: number): void {
    checkPlacement(this.#partitions(), new Map(this.#world.brokers.map(({ id, plan }) => [id, plan.machine])), spread)
  }

  /** Ends all faults, and waits until the cluster has recovered and all clients have finished. */
  async #finish(injector: Injector): Promise<void> {
    const workload = this.#workload
    const frame = this.#frame
    await frame.expect('every node is back', () => injector.isQuiet)
    if (this.#isGrowing) await frame.expect('every topic has followed the growth', () => !this.#isGrowing)
    await frame.finish('every writer has its responses', workload.stopWriters())
    await frame.finish('every reassignment is finished', workload.stopOperator())
    await frame.expect('the cluster is whole', () => this.#lack() === null)
    checkCommittedViews(this.#world.nodes)
    if (this.#world.layout.sharesMachines) {
      await frame.finish('the cluster is balanced', workload.balance())
      this.#checkPlacement(BALANCED_SPREAD)
    }
    const verified = workload.verify().catch(frame.fail)
    await frame.expect('the group has read everything', () => workload.isGroupDone)
    await frame.finish('the group is moved', workload.moveGroup())
    await frame.expect('the group has read everything again', () => workload.isGroupDone)
    await frame.finish('every consumer has finished', workload.stopConsumers())
    checkEndings(this.#history, await frame.finish('everything is read back', workload.readBack()))
    await frame.finish('the clients have made their last checks', verified)
    checkCommittedViews(this.#world.nodes)
    if (this.#tiers !== null) await this.#settleStore(this.#tiers)
    for (const { broker } of this.#world.nodes) {
      const image = broker?.services.metadata.image
      workload.operations.check(name =>
        image?.topicsByName.has(name) ? image.configs(ResourceType.TOPIC, name) : null
      )
    }
  }

  async #settleStore(tiers: Tiers): Promise<void> {
    await this.#frame.finish('no deleted topic is kept', endKeeping(this.#workload.newRoom('deleter')))
    for (let waitedMs = 0; tiers.lack() !== null; waitedMs += TICK_MS) {
      demand(
        waitedMs < HEAL_LIMIT_MS,
        'store-settles',
        () => `${HEAL_LIMIT_MS / 1000} s after healing, ${tiers.lack()}`
      )
      await this.#frame.advance(TICK_MS)
    }
  }

  #lack(): string | null {
    return lackOf(this.#world.nodes, this.#watch.ledgers.values()) ?? this.#arena.deleter?.lack ?? null
  }

  #look(): void {
    if (this.#frame.hasFailed) return
    const { active } = this.#world
    for (let node = active.pop(); node !== undefined; node = active.pop()) {
      const watched = this.#watched[node.id - 1]!
      if (watched.isThere) this.#watch.look(watched)
      if (node.services !== null) this.#workload.queue?.watch.look(node.id, node.services, node.rightTimeMs)
      this.#tiers?.look(node)
    }
    this.#tiers?.snapshots.look()
    this.#workload.kafkajs?.lookAtCoordinator()
  }

  #count(): Statistics {
    const s = this.#statistics
    const { attempts } = this.#history
    s.ackedRecords = this.#history.ackedRecords
    s.ackedAttempts = attempts.acked
    s.refusedAttempts = attempts.refused
    s.unknownAttempts = attempts.unknown
    for (const ledger of this.#watch.ledgers.values()) {
      s.committedBatches += ledger.rows.length
      if (ledger.topic === METADATA_TOPIC) s.quorumEpochs += ledger.leaders.size
      else s.elections += ledger.leaders.size
    }
    s.snapshotsWritten = this.#world.heard.get('metadata-snapshot-written') ?? 0
    s.snapshotsFetched = this.#world.heard.get('metadata-snapshot-fetched') ?? 0
    const transactions = this.#workload.transactions?.attempts ?? []
    s.transactions = transactions.length
    s.committedTransactions = transactions.filter(({ result }) => result === 'commit').length
    s.timedOutTransactions = this.#world.heard.get('transaction-timed-out') ?? 0
    Object.assign(s, ...this.#workload.counts)
    s.voterChanges = this.#watch.voters.changes
    s.directoryMoves = this.#watch.directoryMoves
    s.remoteSegments = this.#tiers?.segmentCount ?? 0
    s.cuts = this.#tiers?.snapshots.written.length ?? 0
    s.leadersFromStore = this.#world.heard.get('leader-began-from-store') ?? 0
    s.lostMarkers = this.#world.heard.get('lost-markers-appended') ?? 0
    s.operations = this.#workload.operatorActs
    for (const member of this.#workload.members) s.generations += member.generations
    s.disksReplaced = this.#injector?.disksReplaced ?? 0
    return s
  }
}
