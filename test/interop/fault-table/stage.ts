// One run of a program with one client and one fault, against a new broker in simulated time.
import type { Socket } from 'node:net'
import type * as KafkaJs from 'kafkajs'
import type { Room } from '../../../clients/simulate/world/courier.ts'
import { BROKER_PORT, hostOf } from '../../../clients/simulate/world/layout.ts'
import { simulatedRequire } from '../../../clients/simulate/world/simulated-require.ts'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { compress, decompress } from '../../../protocol/records/compression.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { ErrorsByApi, Fault } from './faults.ts'
import { Injector } from './injector.ts'
import { classOf, type Outcome } from './outcome.ts'
import { ERROR_MS, ProxySocket } from './proxy.ts'
import { Witness } from './witness.ts'

export interface Program {
  readonly name: string
  /** The APIs and callbacks that meet faults. By default, all that the client uses in `underFault()`. */
  readonly targets?: RegExp
  readonly errors?: ErrorsByApi
  /** Of the broker. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
  readonly hidesTransactionVersion?: boolean
  /** Whether the program should outlast a fault instead of reporting it. */
  readonly shouldWait?: boolean
  run(stage: Stage): Promise<void>
}

const SETTINGS = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'group.initial.rebalance.delay.ms': 0,
  // Most of a run is idle time, which these make cheap.
  'broker.heartbeat.interval.ms': 10_000,
  'broker.session.timeout.ms': 120_000,
  'moldau.progress.timeout.ms': 0,
  'moldau.disk.reserve.bytes': 0
}
const FAULT_LIMIT_MS = 100_000
const HANG_MS = 150_000
const RUN_LIMIT_MS = 1_200_000
/** For retries that outlive `disconnect()`. */
const LINGER_MS = 2000
const UNCAUGHT = ['uncaughtException', 'unhandledRejection', 'rejectionHandled']

export class ApplicationError extends Error {
  override readonly name = 'ApplicationError'
}

export class Stage {
  readonly outcome: Outcome = { end: 'hangs', seconds: 0, defects: new Set(), isHit: false }
  readonly fault: Fault | null
  readonly trace: string[] = []
  readonly library: typeof KafkaJs
  readonly witness: Witness
  readonly injector: Injector
  /** Resolves when the broker has got the request that the fault has held back, if there is one. */
  lateRequest = Promise.resolve()
  readonly #program: Program
  readonly #world: SimulatedCluster
  readonly #room: Room
  readonly #sockets: ProxySocket[] = []

  /** `client` is the name or the path of a module with the interface of kafkajs. */
  constructor(program: Program, client: string, fault: Fault | null) {
    this.fault = fault
    this.#program = program
    this.#world = new SimulatedCluster({ seed: 0, settings: { ...SETTINGS, ...program.settings } })
    const bootstrap = new Map([[1, this.#world.bootstrap[0]!]])
    this.#room = { ...this.#world.client('application'), bootstrap }
    this.witness = new Witness({ ...this.#world.client('witness'), bootstrap })
    this.injector = new Injector(fault, this.#room.clock)
    this.library = simulatedRequire(client, { ...this.#room, clock: this.#catchingClock() }) as typeof KafkaJs
    this.library.CompressionCodecs[this.library.CompressionTypes.Snappy] = () => ({
      compress: this.asyncCallback('codec', ({ buffer }: { buffer: Buffer }) =>
        Buffer.from(compress('snappy', buffer))
      ),
      decompress: this.asyncCallback('codec', (bytes: Buffer) => Buffer.from(decompress('snappy', bytes, 2 ** 20)))
    })
  }

  async play(): Promise<this> {
    for (const event of UNCAUGHT) process.on(event, this.#onUncaught)
    try {
      await this.#world.start()
      await this.#world.until(this.witness.createTopic(), RUN_LIMIT_MS)
      await this.#world.until(this.#program.run(this), RUN_LIMIT_MS)
      this.outcome.isHit = this.injector.hits > 0
      return this
    } finally {
      this.#world.end()
      for (const event of UNCAUGHT) process.off(event, this.#onUncaught)
    }
  }

  /** All timeouts and retries have their defaults. */
  kafka(config: Partial<KafkaJs.KafkaConfig> = {}, port = BROKER_PORT): KafkaJs.Kafka {
    return new this.library.Kafka({
      brokers: this.asyncCallback('brokers', () => [`${hostOf(1)}:${port}`]),
      socketFactory: this.callback('socketFactory', options => this.#connect(options)),
      logCreator: () => entry => this.#note(`${entry.label} ${entry.log.message}`),
      ...config
    })
  }

  /** A function of the application that throws when it meets the fault. */
  callback<A extends unknown[], R>(name: string, body: (...values: A) => R): (...values: A) => R {
    return (...values) => {
      if (this.injector.faultFor(name) === null) return body(...values)
      this.#note(`${name} throws`)
      throw new ApplicationError(`${name} failed`)
    }
  }

  asyncCallback<A extends unknown[], R>(
    name: string,
    body: (...values: A) => R | Promise<R>
  ): (...values: A) => Promise<R> {
    return async (...values) => {
      try {
        return await this.callback(name, body)(...values)
      } catch (error) {
        await this.pause(ERROR_MS)
        throw error
      }
    }
  }

  listenTo(client: KafkaJs.Producer | KafkaJs.Consumer | KafkaJs.Admin): void {
    for (const event of Object.values(client.events)) {
      const on = client.on as (event: string, listener: () => void) => void
      on(
        event,
        this.callback('listener', () => {})
      )
      on(
        event,
        this.asyncCallback('asyncListener', () => {})
      )
    }
  }

  /** The step of the program that meets the fault. Returns whether it has resolved. */
  async underFault(step: () => Promise<unknown>): Promise<boolean> {
    const { outcome, injector } = this
    const beganMs = this.#world.nowMs
    this.#note('the step begins')
    injector.isOn = true
    const running = step().catch(error => {
      outcome.error = classOf(error)
      outcome.message = error.message
      throw error
    })
    const early = await this.#endOf(running, FAULT_LIMIT_MS)
    injector.isOn = false
    const final = early !== 'hangs' ? early : await this.#endOf(running, HANG_MS)
    outcome.end = early === final ? final : 'waited'
    outcome.seconds = (this.#world.nowMs - beganMs) / 1000
    this.#note(`the step has ended: ${outcome.end}`)
    return final === 'resolved'
  }

  /** A step after the fault, with the same client. */
  async afterwards(step: () => Promise<unknown>): Promise<void> {
    this.defectIf((await this.#endOf(step(), HANG_MS)) !== 'resolved', 'unusable')
  }

  async disconnect(client: { disconnect(): Promise<void> }): Promise<void> {
    await this.lateRequest
    const end = await this.#endOf(client.disconnect(), HANG_MS)
    this.defectIf(end !== 'resolved', `disconnect ${end}`)
    await this.pause(LINGER_MS)
    this.defectIf(
      this.#sockets.some(each => each.writable),
      'stays connected'
    )
  }

  defectIf(isPresent: boolean, defect: string): void {
    if (isPresent) this.outcome.defects.add(defect)
  }

  /** Closes all connections, and raises the leader epochs. */
  async restartBroker(): Promise<void> {
    await this.#world.node(1).stop()
    await this.#world.node(1).start()
  }

  pause(ms: number): Promise<void> {
    return pause(this.#room.clock, ms)
  }

  #endOf(step: Promise<unknown>, limitMs: number): Promise<Outcome['end']> {
    return new Promise(resolve => {
      this.#room.clock.after(limitMs, () => resolve('hangs'))
      step.then(
        () => resolve('resolved'),
        error => {
          this.#note(`rejected: ${error}`)
          resolve('rejected')
        }
      )
    })
  }

  #connect({ host, port, onConnect }: KafkaJs.ISocketFactoryArgs): Socket {
    const name = `connection ${this.#sockets.length}`
    const socket = new ProxySocket(this.#room.network.connect(host, port), {
      clock: this.#room.clock,
      injector: this.injector,
      hidesTransactionVersion: this.#program.hidesTransactionVersion === true,
      onLateRequest: arrived => {
        this.lateRequest = arrived
      },
      trace: line => this.#note(`${name}: ${line}`)
    })
    this.#sockets.push(socket)
    return socket.once('connect', onConnect) as unknown as Socket
  }

  /** An exception in a timer of the client would end the simulation. */
  #catchingClock(): Room['clock'] {
    const { clock } = this.#room
    return { ...clock, after: (ms, run) => clock.after(ms, () => queueMicrotask(run)) }
  }

  readonly #onUncaught = (error: unknown): void => {
    this.#note(`uncaught: ${(error as Error).stack}`)
    this.outcome.defects.add('uncaught error')
  }

  #note(line: string): void {
    this.trace.push(`${(this.#world.nowMs / 1000).toFixed(3)} ${line}`)
  }
}
