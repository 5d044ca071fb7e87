// Programs that consume in a group. Their step rejects if a call does, or if the consumer crashes without a restart.
import type { Consumer, EachBatchPayload, EachMessagePayload, PartitionAssigner } from 'kafkajs'
import { ApplicationError, type Program, type Stage } from '../stage.ts'
import { GROUP, TOPIC, valuesOf } from '../witness.ts'
import { kafkaWith, type Login, SESSION_MS, WITH_LOGIN } from './logins.ts'

interface Options {
  readonly login?: Login
  readonly commitsManually?: boolean
}

const POLL_MS = 100
/** Stock kafkajs sends a heartbeat within this time. */
const HEARTBEAT_MS = 6000

class Service {
  readonly consumer: Consumer
  /** The handler throws until the consumer has crashed. */
  isFailing = false
  readonly #stage: Stage
  readonly #options: Options
  readonly #handled: string[] = []
  readonly #written: string[] = []
  #isRunning = false
  #crash: Error | undefined

  constructor(stage: Stage, options: Options) {
    this.#stage = stage
    this.#options = options
    const assigner: PartitionAssigner = parts => {
      const inner = stage.library.PartitionAssigners.roundRobin(parts)
      return {
        ...inner,
        assign: stage.asyncCallback('assign', inner.assign.bind(inner)),
        protocol: stage.callback('assignerProtocol', inner.protocol.bind(inner))
      }
    }
    this.consumer = kafkaWith(stage, options.login).consumer({
      groupId: GROUP,
      partitionAssigners: [assigner],
      retry: { restartOnFailure: stage.asyncCallback('restartOnFailure', () => true) }
    })
    this.consumer.on('consumer.crash', ({ payload }) => {
      this.isFailing = false
      if (!payload.restart) this.#crash = payload.error
    })
    stage.listenTo(this.consumer)
  }

  /** Writes records, and resolves when the handler has got them. Starts the consumer if it does not run. */
  async receive(): Promise<void> {
    const name = String(this.#written.length)
    this.#written.push(name)
    await this.#stage.witness.write(name)
    if (!this.#isRunning) await this.#start()
    while (this.#crash === undefined && !this.#hasHandled(name)) await this.#stage.pause(POLL_MS)
    while (this.#crash === undefined && this.#options.commitsManually && !(await this.#hasCommitted()))
      await this.#stage.pause(10 * POLL_MS)
    await this.#stage.pause(POLL_MS)
    if (this.#crash === undefined) return
    this.#isRunning = false
    throw this.#crash
  }

  async disconnect(): Promise<void> {
    this.#isRunning = false
    await this.consumer.disconnect()
  }

  async finish(): Promise<void> {
    const stage = this.#stage
    await stage.afterwards(() => this.receive())
    await stage.disconnect(this)
    stage.defectIf(new Set(this.#handled).size < this.#handled.length, 'repeated')
    if (stage.outcome.defects.has('unusable')) return
    stage.defectIf(!this.#written.every(name => this.#hasHandled(name)), 'lost')
    stage.defectIf(!(await this.#hasCommitted()), 'not committed')
  }

  async #hasCommitted(): Promise<boolean> {
    return (await this.#stage.witness.offsetsOf(GROUP)).every(each => each === this.#written.length)
  }

  #hasHandled(name: string): boolean {
    return valuesOf(name).every(each => this.#handled.includes(each))
  }

  async #start(): Promise<void> {
    const stage = this.#stage
    this.#crash = undefined
    await this.consumer.connect()
    await this.consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await this.consumer.run(
      this.#options.commitsManually
        ? { autoCommit: false, eachBatch: stage.asyncCallback('eachBatch', this.#eachBatch) }
        : { eachMessage: stage.asyncCallback('eachMessage', this.#eachMessage) }
    )
    this.#isRunning = true
  }

  readonly #eachMessage = ({ message }: EachMessagePayload): void => {
    if (this.isFailing) throw new ApplicationError('the database is down')
    this.#handled.push(String(message.value))
  }

  readonly #eachBatch = async ({ batch, heartbeat }: EachBatchPayload): Promise<void> => {
    this.#handled.push(...batch.messages.map(each => String(each.value)))
    const offset = String(Number(batch.lastOffset()) + 1)
    await this.consumer.commitOffsets([{ topic: TOPIC, partition: batch.partition, offset }])
    await heartbeat()
  }
}

type Step = (service: Service, stage: Stage) => Promise<unknown>

/** Without a step, the fault meets the start of the consumer. */
const consuming =
  (options: Options, step?: Step) =>
  async (stage: Stage): Promise<void> => {
    await stage.witness.startCoordinator('group')
    const service = new Service(stage, options)
    if (step !== undefined) await service.receive()
    await stage.underFault(() => step?.(service, stage) ?? service.receive())
    await service.finish()
  }

const runFor =
  (ms: number): Step =>
  async (service, stage) => {
    await service.receive()
    await stage.pause(ms)
    await service.receive()
  }

const restart: Step = async (service, stage) => {
  await stage.restartBroker()
  await runFor(HEARTBEAT_MS)(service, stage)
}

const crash: Step = service => {
  service.isFailing = true
  return service.receive()
}

const RUNNING: readonly Program[] = [
  { name: 'new consumer', targets: /^(?!Heartbeat|Fetch|OffsetCommit)/, run: consuming({}) },
  { name: 'consumer', run: consuming({}, runFor(HEARTBEAT_MS)) },
  {
    name: 'manual commits',
    targets: /^OffsetCommit|^eachBatch/,
    run: consuming({ commitsManually: true }, runFor(HEARTBEAT_MS))
  },
  { name: 'reconnecting consumer', targets: /^(?!Heartbeat|Fetch|OffsetCommit)/, run: consuming({}, restart) },
  { name: 'crashing consumer', targets: /^[a-z]|^OffsetFetch/, run: consuming({}, crash) },
  { name: 'consumer with token', ...WITH_LOGIN, run: consuming({ login: 'token' }, runFor(SESSION_MS)) },
  {
    name: 'consumer with plug-in',
    ...WITH_LOGIN,
    targets: /^plugIn/,
    run: consuming({ login: 'plug-in' }, runFor(SESSION_MS))
  },
  { name: 'reconnecting consumer with token', ...WITH_LOGIN, run: consuming({ login: 'token' }, restart) }
]

export const CONSUMERS: readonly Program[] = [
  ...RUNNING.map(each => ({ ...each, shouldWait: true })),
  { name: 'leaving consumer', run: consuming({}, service => service.disconnect()) }
]
