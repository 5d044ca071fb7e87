// One node of the simulated cluster: a host, a disk, and a process that runs the real broker. The process can be
// paused, killed (written data stays), or lose its power (unsynced data is lost, and connections become silent). It can
// be started again afterwards.
import { tmpdir } from 'node:os'
import path from 'node:path'
import { type Broker, type BrokerOptions, startBroker } from '../../../broker/broker.ts'
import { loadConfig } from '../../../broker/config/config.ts'
import type { MemoryFacts } from '../../../broker/config/process-memory.ts'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Agenda } from './agenda.ts'
import { SimDisk } from './disk.ts'
import { DATA_DIRECTORY, hostOf, type Layout, type NodePlan, placeOf } from './layout.ts'
import type { SimNetwork } from './network.ts'
import { EPOCH_MS, SimProcess } from './process.ts'
import type { Dice } from './random.ts'
import type { Trace } from './trace.ts'

/** A run must not depend on the memory of the machine on which it is simulated. */
export const MEMORY: MemoryFacts = {
  machineBytes: 2 ** 34,
  controlGroupBytes: 0,
  heapSizeLimit: 2 ** 33,
  nodeOptions: '',
  cores: 1
}

/** `failed` means that the broker has ended by itself. The reason is in `failure`. */
export type NodeStatus = 'down' | 'starting' | 'up' | 'paused' | 'stopping' | 'failed'

export interface LogLine {
  readonly atMs: number
  readonly nodeId: number
  readonly level: string
  readonly msg: string
  readonly fields: Readonly<Record<string, unknown>>
}

export interface NodeParts {
  readonly agenda: Agenda
  readonly trace: Trace
  readonly dice: Dice
  readonly network: SimNetwork
  readonly layout: Layout
  readonly plan: NodePlan
  readonly settings: Readonly<Record<string, string | number | boolean>>
  readonly skewMs: number
  readonly tieringOf: ((process: SimProcess) => Pick<BrokerOptions, 'store' | 'listLimits'>) | undefined
  readonly onEvent: (node: SimNode) => void
  readonly onLine: (line: LogLine) => void
  /** Called when a process has ended. */
  readonly onEnded: (node: SimNode) => void
}

/** Time limit for the clean stop of a failing broker. */
const GIVE_UP_MS = 5000
/** A broker with a wrong clock takes the time from the others, and misses it by up to half of a ping's round trip. */
const READING_ERROR_MS = 2500

export class SimNode {
  readonly id: number
  readonly host: string
  readonly disk: SimDisk
  /** The node's roles and settings. A change takes effect at the next start. */
  plan: NodePlan
  readonly #o: NodeParts
  #status: NodeStatus = 'down'
  #process: SimProcess | null = null
  #broker: Broker | null = null
  #services: Services | null = null
  #failure: Error | null = null
  #isPowerOff = false
  /** The number of processes that this node has had so far. */
  lives = 0
  #jumpedMs = 0
  #lastJumpUs = -1
  #clockErrorMs = 0
  /** The most that the clock has been ahead, without the errors that the other brokers must outvote. */
  mostAheadMs: number

  constructor(parts: NodeParts) {
    this.#o = parts
    this.plan = parts.plan
    this.id = parts.plan.id
    this.mostAheadMs = parts.skewMs
    this.host = hostOf(this.id)
    const { agenda, trace, dice } = parts
    const directories = [path.dirname(DATA_DIRECTORY), tmpdir()]
    this.disk = new SimDisk({ agenda, trace, dice: dice.of('disk'), directories, system: parts.layout.system })
  }

  get status(): NodeStatus {
    return this.#process?.isPaused === true ? 'paused' : this.#status
  }

  /** The running broker. Checkers may read its state, but must not change it. */
  get broker(): Broker | null {
    return this.#broker
  }

  /** The broker's services, for checkers. Unlike `broker`, they are already available while the broker is starting. */
  get services(): Services | null {
    return this.#services
  }

  get offlineDirectories(): string[] {
    if (this.#services === null) return []
    const { members, unopened } = this.#services.catalog
    return [...members.filter(each => each.isOffline).map(each => each.directory), ...unopened.keys()]
  }

  get process(): SimProcess | null {
    return this.#process
  }

  /** Why the broker ended by itself. */
  get failure(): Error | null {
    return this.#failure
  }

  /** Starts a process. Resolves when the broker is in service or has ended. Never rejects. */
  start(): Promise<NodeStatus> {
    if (this.#process !== null) throw new Error(`node ${this.id} runs already`)
    const { agenda, trace, dice, network, onEvent } = this.#o
    const skewMs = (): number => this.#o.skewMs + this.#jumpedMs + this.#clockErrorMs
    const life = ++this.lives
    const process = new SimProcess({ agenda, trace, skewMs, id: this.id * 4096 + life, dice: dice.of(`life ${life}`) })
    process.onEvent = () => onEvent(this)
    this.#process = process
    this.#status = 'starting'
    this.#failure = null
    if (this.#isPowerOff) network.powerOn(this.host)
    this.#isPowerOff = false
    return new Promise(resolve => {
      process.onEnd(() => resolve(this.#status))
      // Each start is an event of its own, so that several nodes always start in the same order.
      agenda.after(0, () => process.run('io', () => void this.#live(process).then(() => resolve(this.#status))))
    })
  }

  async #live(process: SimProcess): Promise<void> {
    const { network, settings, layout } = this.#o
    try {
      const set = Object.entries({ ...placeOf(layout, this.plan), ...settings }).map(
        ([key, value]) => `${key}=${value}`
      )
      const { config } = loadConfig({ set }, MEMORY)
      const logger = createLogger({ level: 'debug', to: { write: line => this.#tell(this.id, line) } })
      const disk = await this.disk.attach(process)
      const parts = { clock: process.clock, random: process.random, network: network.attach(this.host, process) }
      const onFatal = (reason: Error): void => void this.#giveUp(process, reason)
      const onAssembled = (services: Services): void => {
        if (this.#process === process) this.#services = services
      }
      const broker = await startBroker({
        config,
        logger,
        ...parts,
        ...disk,
        ...this.#o.tieringOf?.(process),
        onFatal,
        onAssembled
      })
      if (this.#failure !== null) return
      this.#broker = broker
      this.#status = 'up'
    } catch (error) {
      this.#failed(error as Error)
    }
  }

  #tell(nodeId: number, line: string): void {
    const { level, msg, time: _, ...fields } = JSON.parse(line) as Record<string, unknown>
    const atMs = this.#o.agenda.nowUs / 1000
    this.#o.onLine({ atMs, nodeId, level: String(level), msg: String(msg), fields })
  }

  /** Stops a failing broker in the same way as `moldau start` does. */
  async #giveUp(process: SimProcess, reason: Error): Promise<void> {
    this.#failure ??= reason
    const limit = pause(process.clock, GIVE_UP_MS)
    await Promise.race([this.#broker?.stop().catch(() => {}), limit])
    this.#failed(reason)
  }

  #failed(reason: Error): void {
    this.#failure ??= reason
    this.#end('failed')
    this.disk.processDied()
    this.#o.onEnded(this)
  }

  /** Stops the broker cleanly, as with SIGTERM. Resolves when the process has ended. */
  stop(): Promise<NodeStatus> {
    const process = this.#process
    if (process === null) return Promise.resolve(this.#status)
    const broker = this.#broker
    if (broker === null) {
      this.kill()
      return Promise.resolve(this.#status)
    }
    this.#status = 'stopping'
    return new Promise(resolve => {
      process.onEnd(() => resolve(this.#status))
      process.run('io', () => void this.#stopInOrder(broker))
    })
  }

  async #stopInOrder(broker: Broker): Promise<void> {
    try {
      await broker.stop()
    } catch (error) {
      this.#failed(error as Error)
      return
    }
    this.kill()
  }

  /** Kills the process as kill -9 does: its connections end, its port refuses connections, and written data stays. */
  kill(): void {
    if (this.#process === null) return
    this.#end('down')
    this.disk.processDied()
    this.#o.onEnded(this)
  }

  /** Crashes the machine. The machine is available again at once. Like `kill`, but unsynced data is lost too. */
  crash(kind: 'drop' | 'mixed' = 'mixed'): void {
    if (this.#process !== null) this.#end('down')
    this.disk.powerLost(kind)
    this.#o.onEnded(this)
  }

  /** Turns the machine off: its connections become silent, and unsynced data is lost. `start` turns it on again. */
  powerOff(kind: 'drop' | 'mixed' = 'mixed'): void {
    this.#isPowerOff = true
    this.#o.network.powerOff(this.host)
    this.crash(kind)
  }

  /** Pauses the process as SIGSTOP does: the operating system still accepts connections and data, but the process does
   *  nothing. */
  pause(): void {
    this.#process?.pause()
  }

  resume(): void {
    this.#process?.resume()
  }

  /** Changes the wall clock. */
  jumpClock(ms: number): void {
    this.#jumpedMs += ms
    this.#lastJumpUs = this.#o.agenda.nowUs
    this.mostAheadMs = Math.max(this.mostAheadMs, this.#o.skewMs + this.#jumpedMs)
  }

  /** Makes the wall clock wrong by so much that nothing may go by it. */
  setClockError(ms: number): void {
    this.#clockErrorMs = ms
    this.#lastJumpUs = this.#o.agenda.nowUs
    this.mostAheadMs = Math.max(this.mostAheadMs, READING_ERROR_MS)
  }

  /** The time of the simulation as a wall clock. */
  get rightTimeMs(): number {
    return EPOCH_MS + Math.floor(this.#o.agenda.nowUs / 1000)
  }

  /** True if a jump has made the wall clock wrong at any moment since the simulated time `atMs`. */
  hadWrongClockSince(atMs: number): boolean {
    return this.#jumpedMs !== 0 || this.#clockErrorMs !== 0 || this.#lastJumpUs >= Math.max(0, atMs * 1000)
  }

  /** Replaces the disk by an empty one. The process must have ended. */
  wipe(): void {
    if (this.#process !== null) throw new Error(`node ${this.id} runs`)
    this.disk.wipe()
  }

  #end(status: NodeStatus): void {
    this.#status = status
    this.#broker = null
    this.#services = null
    const process = this.#process
    this.#process = null
    process?.end()
  }
}
