// One simulated run: a cluster, clients and faults, all determined by one seed. Checks run after every event. While
// there are faults, no invariant may be violated. Then all faults are healed, and all work must finish. Two runs with
// the same options have exactly the same events.
import { MoldauError } from '../../protocol/failure.ts'
import { scheduleFault } from './at-commit.ts'
import { Availability, type PartitionState } from './checkers/availability.ts'
import { checkEndings } from './checkers/endings.ts'
import { Violation } from './checkers/violation.ts'
import { drawFaults, type Fault, type FaultKind, LOSES_A_COPY } from './faults.ts'
import { History } from './history.ts'
import { Injector } from './injector.ts'
import { PAIRS_TOPIC } from './models/replica-adder.ts'
import type { LogLine } from './node.ts'
import { CLIENT_KINDS, type ClientKind, copiesFor, SKEW_MS, settingsFor } from './run-settings.ts'
import { addUnderLoad, countFaults, noStatistics, type Statistics, type Struck } from './statistics.ts'
import { Watch } from './watch.ts'
import { WatchedNode } from './watched-node.ts'
import { lackOf } from './whole.ts'
import { TOPIC, UNWATCHED, Workload } from './workload.ts'
import { World } from './world.ts'
import { WorldArena } from './world-arena.ts'

export interface RunOptions {
  readonly seed: number
  /** Duration of the phase with faults. The final phase, in which everything recovers, takes additional time. */
  readonly ms: number
  readonly brokers: number
  readonly kinds: readonly FaultKind[]
  /** Average time between faults. */
  readonly everyMs?: number
  /** The pauses between busy phases are multiplied by this number. A number above 1 also lowers the load in most busy
   *  phases. */
  readonly rest?: number
  /** Uses these faults instead of the faults of the seed. */
  readonly faults?: readonly Fault[]
  /** Uses only the faults with these numbers, counted from 0. */
  readonly only?: readonly number[]
  /** By default, all kinds of clients run. */
  readonly clients?: readonly ClientKind[]
}

export interface RunResult {
  readonly seed: number
  readonly violation: Violation | null
  /** Time of the violation, in milliseconds of the run. */
  readonly atMs: number
  readonly faults: readonly Fault[]
  /** All faults that the seed determines. `faults` contains only those that were used. */
  readonly drawn: readonly Fault[]
  readonly statistics: Statistics
  /** A hash of all events. Two runs with the same options have the same hash. */
  readonly traceHash: string
  /** The faults that had an effect, and the newest log lines. */
  readonly struck: readonly Struck[]
  readonly lines: readonly LogLine[]
}

const EVERY_MS = 20_000
const START_LIMIT_MS = 60_000
/** Time limit for each step of the final phase. */
const HEAL_LIMIT_MS = 180_000
const TICK_MS = 500
/** ResourceType of topics in configuration records. */
const TOPIC_RESOURCE = 2
/** If there is no acknowledgement for longer than this, that time does not count as time under load. */
const ACK_GAP_MS = 5000

export async function simulate(options: RunOptions): Promise<RunResult> {
  const run = new Run(options)
  return await run.run()
}

class Run {
  readonly #o: RunOptions
  readonly #world: World
  readonly #history = new History()
  readonly #watch: Watch
  readonly #watched: readonly WatchedNode[]
  readonly #workload: Workload
  readonly #statistics = noStatistics()
  readonly #availability: Availability
  readonly #drawn: readonly Fault[]
  readonly #faults: readonly Fault[]
  #injector: Injector | null = null
  #failure: Violation | null = null
  #atMs = 0
  #startedMs = 0

  constructor(options: RunOptions) {
    this.#o = options
    const { seed, brokers, ms, kinds, everyMs = EVERY_MS, rest = 1, clients = CLIENT_KINDS } = options
    const copies = copiesFor(seed, brokers)
    this.#world = new World({ seed, brokers, settings: settingsFor(seed, brokers, rest, clients), skewMs: SKEW_MS })
    this.#availability = new Availability(copies)
    this.#watch = new Watch({
      nodeIds: this.#world.nodes.map(each => each.id),
      history: this.#history,
      topics: new Set([TOPIC]),
      unwatched: UNWATCHED,
      copies
    })
    this.#watched = this.#world.nodes.map(each => new WatchedNode(each))
    const parts = { world: this.#world, watch: this.#watch, history: this.#history }
    this.#workload = new Workload({ ...parts, untilMs: ms, rest, copies, clients })
    const mayLoseCopies = copies > 1 || brokers === 1
    const plan = {
      fromMs: 3000,
      untilMs: ms,
      everyMs,
      nodes: brokers,
      kinds: mayLoseCopies ? kinds : kinds.filter(kind => !LOSES_A_COPY.has(kind))
    }
    this.#drawn = drawFaults(this.#world.dice.of('faults'), plan)
    this.#faults = options.faults ?? chosen(this.#drawn, options.only)
  }

  async run(): Promise<RunResult> {
    const startCpu = process.cpuUsage()
    const onRejection = (reason: unknown): void => this.#fail(reason)
    process.on('unhandledRejection', onRejection)
    try {
      await this.#phases()
    } catch (error) {
      this.#fail(error)
    } finally {
      this.#atMs = this.#world.nowMs
      this.#world.end()
      process.off('unhandledRejection', onRejection)
    }
    const { user, system } = process.cpuUsage(startCpu)
    this.#count((user + system) / 1000)
    return {
      seed: this.#o.seed,
      violation: this.#failure,
      atMs: this.#atMs,
      faults: this.#faults,
      drawn: this.#drawn,
      statistics: this.#statistics,
      traceHash: this.#world.traceHash,
      struck: this.#injector?.struck ?? [],
      lines: this.#world.lines
    }
  }

  async #phases(): Promise<void> {
    const world = this.#world
    world.afterEach = () => this.#look()
    await world.start()
    await world.until(this.#workload.createTopic(), START_LIMIT_MS)
    this.#workload.begin(this.#o.seed % 5 === 3 ? 0 : 2, error => this.#fail(error))
    this.#startedMs = world.nowMs
    const injector = this.#prepare()
    await this.#until(this.#o.ms, () => false)
    injector.heal()
    await this.#finish(injector)
  }

  #prepare(): Injector {
    const world = this.#world
    const arena = new WorldArena(world, this.#workload.hosts, this.#watch.ledgers)
    const { clock } = world.client('faults')
    const injector = new Injector(arena, clock, node => {
      for (const ledger of this.#watch.ledgers.values()) ledger.mirrors.get(node + 1)?.damaged(ledger.end)
    })
    this.#injector = injector
    for (const fault of this.#faults) {
      scheduleFault(world.agenda, this.#workload.commits, fault, () => injector.strike(fault))
    }
    world.onEnded = node => {
      if (node.failure !== null) {
        try {
          injector.ended(node.id - 1, node.failure)
        } catch (error) {
          this.#fail(error)
        }
      }
    }
    const tick = (): void => {
      const isWhole = this.#lack() === null
      if (injector.damaged >= 0 && isWhole) injector.recovered()
      this.#lookAtAvailability(injector, isWhole)
      addUnderLoad(this.#statistics, {
        isBusy: this.#workload.load.isBusy(world.nowMs - this.#startedMs),
        hasAcks: world.nowMs - this.#history.lastAckMs < ACK_GAP_MS,
        ms: TICK_MS
      })
      world.agenda.after(TICK_MS * 1000, tick)
    }
    tick()
    return injector
  }

  #lookAtAvailability(injector: Injector, isWhole: boolean): void {
    if (this.#failure !== null || injector.isHealing) return
    const { struck, strikes } = injector
    const moment = {
      nowMs: this.#world.nowMs,
      isWhole,
      struck,
      strikes,
      partitions: this.#partitions(),
      waitingSinceMs: this.#history.waitingSinceMs(),
      failingReadsSinceMs: this.#workload.failingReadsSinceMs,
      lastAckMs: this.#history.lastAckMsOf
    }
    try {
      this.#availability.look(moment)
    } catch (error) {
      this.#fail(error)
    }
  }

  /** The state of each partition in the newest metadata that any node has. */
  #partitions(): PartitionState[] {
    const known = this.#world.nodes.flatMap(({ services }) => (services === null ? [] : [services.metadata]))
    known.sort((one, other) => other.endOffset - one.endOffset)
    return [TOPIC, PAIRS_TOPIC].flatMap(name => {
      const topic = known[0]?.image.topicsByName.get(name)
      return (topic?.partitions ?? []).map((partition, index) => ({ ...partition, name: `${name}-${index}` }))
    })
  }

  /** Ends all faults, and waits until the cluster has recovered and all clients have finished. */
  async #finish(injector: Injector): Promise<void> {
    const workload = this.#workload
    await this.#must('every node is back', () => injector.isQuiet)
    let areWritersDone = false
    void workload.stopWriters().then(() => {
      areWritersDone = true
    })
    await this.#must('every writer has its responses', () => areWritersDone)
    let isOperatorDone = false
    void workload.stopOperator().then(() => {
      isOperatorDone = true
    })
    await this.#must('every reassignment is finished', () => isOperatorDone)
    await this.#must('the cluster is whole', () => this.#lack() === null)
    let isVerified = false
    workload.verify().then(
      () => {
        isVerified = true
      },
      error => this.#fail(error)
    )
    await this.#must('the group has read everything', () => workload.isGroupDone)
    let isMoved = false
    workload.moveGroup().then(
      () => {
        isMoved = true
      },
      error => this.#fail(error)
    )
    await this.#must('the group is moved', () => isMoved)
    await this.#must('the group has read everything again', () => workload.isGroupDone)
    let areConsumersDone = false
    void workload.stopConsumers().then(() => {
      areConsumersDone = true
    })
    await this.#must('every consumer has finished', () => areConsumersDone)
    let readTo: Map<string, number> | null = null
    workload.readBack().then(
      found => {
        readTo = found
      },
      error => this.#fail(error)
    )
    await this.#must('everything is read back', () => readTo !== null)
    checkEndings(this.#history, readTo ?? new Map())
    await this.#must('the clients with topics of their own have made their checks', () => isVerified)
    for (const { broker } of this.#world.nodes) {
      const image = broker?.services.metadata.image
      workload.operations.check(name => (image?.topicsByName.has(name) ? image.configs(TOPIC_RESOURCE, name) : null))
    }
  }

  #lack(): string | null {
    return lackOf(this.#world.nodes, this.#watch.ledgers.values())
  }

  async #must(what: string, holds: () => boolean): Promise<void> {
    const isInTime = await this.#until(HEAL_LIMIT_MS, holds)
    if (isInTime) return
    throw new Violation(
      'progress',
      `${HEAL_LIMIT_MS / 1000} s after healing not yet: ${what}; ${this.#lack() ?? 'it is whole'}`
    )
  }

  async #until(ms: number, holds: () => boolean): Promise<boolean> {
    const isOver = await this.#world.waitFor(() => this.#failure !== null || holds(), ms)
    if (this.#failure !== null) throw this.#failure
    return isOver
  }

  #look(): void {
    if (this.#failure !== null) return
    for (const each of this.#watched) if (each.isThere && each.hasRun()) this.#watch.look(each)
  }

  #fail(error: unknown): void {
    if (this.#failure !== null) return
    this.#atMs = this.#world.nowMs
    this.#failure =
      error instanceof Violation ? error : new Violation('healthy-broker', String((error as Error)?.stack ?? error))
  }

  #count(cpuMs: number): void {
    const s = this.#statistics
    const { attempts } = this.#history
    s.runs = 1
    s.simulatedMs = this.#world.nowMs
    s.events = this.#world.agenda.count
    s.cpuMs = cpuMs
    s.ackedRecords = this.#history.ackedRecords
    s.ackedAttempts = attempts.acked
    s.refusedAttempts = attempts.refused
    s.unknownAttempts = attempts.unknown
    for (const ledger of this.#watch.ledgers.values()) {
      s.committedBatches += ledger.rows.length
      if (ledger.topic === '__cluster_metadata') s.quorumEpochs += ledger.leaders.size
      else s.elections += ledger.leaders.size
    }
    s.snapshotsWritten = this.#world.heard.get('metadata-snapshot-written') ?? 0
    s.snapshotsFetched = this.#world.heard.get('metadata-snapshot-fetched') ?? 0
    const transactions = this.#workload.transactions?.attempts ?? []
    s.transactions = transactions.length
    s.committedTransactions = transactions.filter(({ result }) => result === 'commit').length
    s.timedOutTransactions = this.#world.heard.get('transaction-timed-out') ?? 0
    Object.assign(s, ...this.#workload.counts)
    s.operations = this.#workload.operatorActs
    for (const member of this.#workload.members) s.generations += member.generations
    s.disksReplaced = this.#injector?.disksReplaced ?? 0
    countFaults(s, this.#injector?.struck ?? [])
  }
}

function chosen(drawn: readonly Fault[], only: readonly number[] | undefined): readonly Fault[] {
  const missing = only?.find(each => drawn[each] === undefined)
  if (missing === undefined) return drawn.filter((_, number) => only === undefined || only.includes(number))
  throw new MoldauError('ERR_CONFIG', `there is no fault ${missing}: this seed has ${drawn.length}, numbered from 0`)
}
