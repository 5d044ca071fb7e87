// A cluster of real brokers in one thread, on simulated machines. One seed determines all random numbers, and one queue
// orders all events. Two worlds with the same seed, options and calls have the same `traceHash`.

import type { Network } from '../../../broker/net/network.ts'
import type { Clock } from '../../../broker/runtime/clock.ts'
import { renewEncoder } from '../../../protocol/frame.ts'
import { memoryPool } from '../../../protocol/memory-pool.ts'
import { Agenda } from './agenda.ts'
import { BROKER_PORT, hostOf, type Layout, layoutOf } from './layout.ts'
import type { Latency } from './links.ts'
import { wrongIn } from './log-lines.ts'
import { SimNetwork } from './network.ts'
import { type LogLine, type NodeParts, SimNode } from './node.ts'
import { SimProcess } from './process.ts'
import { Dice } from './random.ts'
import { Trace } from './trace.ts'
import type { Violation } from './violation.ts'

export interface SimulatedClusterOptions {
  readonly seed: number | string
  readonly brokers?: number
  /** The default is the layout of a fixed cluster with `brokers` nodes. */
  readonly layout?: Layout
  /** Settings of every broker, by Kafka's names. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
  /** Latency of every link. By default, it is 50 to 500 us. */
  readonly latency?: Latency
  /** The largest difference between the wall clock of a node and the simulated time. */
  readonly skewMs?: number
  /** Gives each process of a broker its object store. */
  readonly tieringOf?: NodeParts['tieringOf']
  /** The cluster then has its own network, and shares the time and the log lines of this one, which must run the events. */
  readonly beside?: SimulatedCluster
}

/** A simulated machine for a client of the test. */
export interface SimClient {
  readonly name: string
  readonly process: SimProcess
  readonly clock: Clock
  readonly random: Dice
  readonly network: Network
}

const START_LIMIT_MS = 60_000
const LINES_KEPT = 5000
const SLAB_BYTES = 8 * 1024

export class SimulatedCluster {
  readonly agenda: Agenda
  readonly trace: Trace
  readonly dice: Dice
  readonly network: SimNetwork
  readonly layout: Layout
  /** The nodes that have handled an event since the last check. `afterEach` empties this list. */
  readonly active: SimNode[] = []
  readonly nodes: readonly SimNode[]
  /** The newest log lines of all brokers. */
  readonly lines: LogLine[] = []
  /** Number of log lines in the whole run, by event name. */
  readonly heard = new Map<string, number>()
  /** Called after every event, when all pending promises have run. An exception ends the run. */
  afterEach: (() => void) | null = null
  /** Called when a node's process has ended. If the process has ended by itself, the node's `failure` is set. */
  onEnded: ((node: SimNode) => void) | null = null
  #clients = 0
  #checkedCount = 0
  /** The first log line that shows a bug. The run ends after the current event, so that the logging code is not
   *  interrupted. */
  #wrong: Violation | null = null

  constructor(options: SimulatedClusterOptions) {
    const { seed, brokers = 1, settings = {}, latency = { leastUs: 50, mostUs: 500 }, skewMs = 0 } = options
    const layout = options.layout ?? layoutOf({ brokers })
    this.layout = layout
    const { beside } = options
    this.agenda = beside?.agenda ?? new Agenda()
    this.trace = beside?.trace ?? new Trace()
    if (beside === undefined) {
      // With small slabs, the memory pool reuses memory sooner. So code that reads memory after releasing it is more
      // likely to get wrong data and be detected.
      memoryPool.renew(SLAB_BYTES)
      memoryPool.isPoisonous = true
      renewEncoder()
    }
    this.dice = new Dice(String(seed))
    const { agenda, trace } = this
    this.network = new SimNetwork({ agenda, trace, dice: this.dice.of('network'), latency })
    for (const { id } of layout.nodes) this.network.addHost(hostOf(id))
    const skews = this.dice.of('skews')
    this.nodes = layout.nodes.map(plan => {
      const dice = this.dice.of(`node ${plan.id}`)
      return new SimNode({
        agenda,
        trace,
        dice,
        layout,
        plan,
        network: this.network,
        settings,
        tieringOf: options.tieringOf,
        skewMs: skewMs === 0 ? 0 : skews.between(-skewMs, skewMs),
        onEvent: node => {
          if (!this.active.includes(node)) this.active.push(node)
        },
        onLine: line => (beside ?? this).#hear(line),
        onEnded: node => this.onEnded?.(node)
      })
    })
  }

  get nowMs(): number {
    return this.agenda.nowUs / 1000
  }

  /** Two worlds with the same seed, options and calls have the same hash. */
  get traceHash(): string {
    return this.trace.hash
  }

  node(id: number): SimNode {
    const node = this.nodes[id - 1]
    if (node === undefined) throw new Error(`no node ${id}`)
    return node
  }

  get brokers(): SimNode[] {
    return this.nodes.filter(({ plan }) => plan.isBroker)
  }

  /** Addresses for clients. */
  get bootstrap(): { host: string; port: number }[] {
    return this.brokers.map(({ host }) => ({ host, port: BROKER_PORT }))
  }

  /** Starts every node that is down, and waits until all are in service. If a node fails to start, throws that node's
   *  error. */
  async start(nodes = this.nodes): Promise<void> {
    const starting = nodes.filter(each => each.process === null).map(each => each.start())
    await this.until(Promise.all(starting), START_LIMIT_MS)
    for (const { failure } of this.nodes) if (failure !== null) throw failure
  }

  /** Advances simulated time. */
  async run(ms: number): Promise<void> {
    await this.agenda.run(this.agenda.nowUs + ms * 1000, () => this.#check(() => false))
  }

  /** Advances simulated time until the promise settles, and returns its result. Throws after the timeout. */
  async until<T>(promise: Promise<T>, limitMs: number): Promise<T> {
    let isSettled = false
    const settle = (): void => {
      isSettled = true
    }
    promise.then(settle, settle)
    const isInTime = await this.agenda.run(this.agenda.nowUs + limitMs * 1000, () => this.#check(() => isSettled))
    if (!isInTime) throw new Error(`no result within ${limitMs} ms of simulated time`)
    return await promise
  }

  /** Advances simulated time until the condition holds. Returns false after the timeout. */
  waitFor(holds: () => boolean, limitMs: number): Promise<boolean> {
    return this.agenda.run(this.agenda.nowUs + limitMs * 1000, () => this.#check(holds))
  }

  /** Adds a machine with one process, which runs until `process.end()` is called. */
  client(name: string): SimClient {
    const { agenda, trace } = this
    const dice = this.dice.of(`client ${name}`)
    const process = new SimProcess({ agenda, trace, dice, skewMs: () => 0, id: ++this.#clients })
    this.network.addHost(name)
    return { name, process, clock: process.clock, random: process.random, network: this.network.attach(name, process) }
  }

  /** Ends the simulation. */
  end(): void {
    this.onEnded = null
    this.afterEach = null
    for (const each of this.nodes) each.kill()
  }

  #check(isDone: () => boolean): boolean {
    if (this.#wrong !== null) throw this.#wrong
    if (this.afterEach !== null && this.agenda.count !== this.#checkedCount) {
      this.#checkedCount = this.agenda.count
      this.afterEach()
    }
    return isDone()
  }

  #hear(line: LogLine): void {
    this.trace.addText(line.msg)
    this.#wrong ??= wrongIn(line)
    this.heard.set(line.msg, (this.heard.get(line.msg) ?? 0) + 1)
    if (this.lines.push(line) > LINES_KEPT * 2) this.lines.splice(0, LINES_KEPT)
  }
}
