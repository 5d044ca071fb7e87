// Runs moldau in a JavaScript process: the real broker on a free port with its own directory, for tests, examples and
// tools. stop() ends the broker and removes its temporary directory. Also exports the package's other functions.
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { KafkaConfig } from 'kafkajs'
import { type Broker, startBroker as startBrokerWith } from '../broker/broker.ts'
import { loadConfig } from '../broker/config/config.ts'
import { HANDLERS } from '../broker/handlers/index.ts'
import { keepingAlive, systemClock } from '../broker/runtime/clock.ts'
import { createLogger } from '../broker/runtime/logger.ts'
import { withUnixRules } from '../storage/files/files-windows.ts'
import type { KafkaWithReplay } from './kafkajs/types.ts'
import { checkOptions, START_RULES } from './launch/in-process/arguments.ts'
import { prepareFile } from './launch/in-process/given-file.ts'
import { KafkaClients } from './launch/in-process/kafka-clients.ts'
import { durationOf, MovingClock } from './launch/in-process/moving-clock.ts'
import { accessTo, type Inspection, inspectionOf, registerSchemasIn } from './launch/in-process/records.ts'
import { REGISTRY_DEFAULTS, serveRegistryOf } from './launch/in-process/registry.ts'
import { type Faults, RequestFaults } from './launch/in-process/request-faults.ts'
import { runRetention } from './launch/in-process/retention.ts'
import type { StartBrokerOptions } from './launch/in-process/start-options.ts'
import { storageFor } from './launch/in-process/storage.ts'
import { removeTemporaryDirectory } from './launch/temporary-directory.ts'
import { announceClock } from './queue/broker-clocks.ts'

export type { Backoff } from './cluster/retry-delay.ts'
// Without a name for what kafka() returns, TypeScript cannot write the declarations of a module that exports it.
export type * from './kafkajs/types.ts'
export type { ApiName } from './launch/in-process/api-names.ts'
export { type RunningCluster, type StartClusterOptions, startCluster } from './launch/in-process/cluster.ts'
export type { DecodedRecord } from './launch/in-process/decoding-thread.ts'
export type { RecordToProduce } from './launch/in-process/given-records.ts'
export type { DescribedSchema, GivenSchema, GivenSchemas } from './launch/in-process/given-schemas.ts'
export type { Inspection } from './launch/in-process/records.ts'
export type { FaultError, FaultOptions, Faults } from './launch/in-process/request-faults.ts'
export type { StartBrokerOptions } from './launch/in-process/start-options.ts'
export type { TopicRecord } from './operations/records/topic-record.ts'
export type { AddOptions, Job, JobPosition, NewJob, Queue, ReleaseOptions } from './queue/job.ts'
export type { QueueOptions } from './queue/options.ts'
export { queue } from './queue/queue.ts'

export interface RunningBroker extends Inspection {
  /** `host:port` for a client's list of brokers. */
  readonly bootstrap: string
  readonly port: number
  /** The URL of the broker's schema registry. */
  readonly schemaRegistry: string
  readonly clusterId: string
  readonly dataDirectory: string
  /** A client of `moldau/kafkajs` for the broker, without log output, and with the credentials and certificates that the brokers
   *  use. `config` overrides any of this. stop() disconnects its producers, consumers, admins and replays. */
  kafka(config?: Partial<KafkaConfig>): KafkaWithReplay
  /** Makes the next requests of clients fail or wait. */
  readonly faults: Faults
  /** Moves the clock for records and group members forward. `time` is a duration such as '8d' or '30s', or a number of
   *  milliseconds. Resolves when retention has deleted the records that are too old at the new time, after any dead
   *  letters for them. */
  advance(time: string | number): Promise<void>
  /** Stops the broker after it has finished the requests that it has accepted. */
  stop(): Promise<void>
}

/** Defaults for a program that starts a broker for its own use: a new group does not wait for further members. */
const DEFAULTS = { 'group.initial.rebalance.delay.ms': 0, listeners: 'PLAINTEXT://127.0.0.1:0', ...REGISTRY_DEFAULTS }

/** Throws a MoldauError for invalid settings or schemas, an unusable directory or a port in use. */
export async function startBroker(options: StartBrokerOptions = {}): Promise<RunningBroker> {
  checkOptions('startBroker', options, START_RULES)
  const applyFile = await prepareFile(options.apply)
  const directory = options.dataDirectory ?? mkdtempSync(join(tmpdir(), 'moldau-'))
  const leaveNothing = () => {
    if (options.dataDirectory === undefined) removeTemporaryDirectory(directory)
  }
  const clock = new MovingClock()
  const faults = new RequestFaults()
  const broker = await brokerIn(directory, options, clock, faults).catch(error => {
    leaveNothing()
    throw error
  })
  const registry = await applyFile([broker])
    .then(() => registerSchemasIn(accessTo([broker]), options.schemas))
    .then(() => serveRegistryOf(() => broker))
    .catch(async error => {
      await keepingAlive(broker.stop())
      leaveNothing()
      throw error
    })
  const { host, port } = broker.listeners[0] as { host: string; port: number }
  const bootstrap = `${host === '' ? 'localhost' : host}:${port}`
  const clients = new KafkaClients([broker])
  const withdrawClock = announceClock([bootstrap], () => clock.nowMs())
  return {
    bootstrap,
    schemaRegistry: registry.url,
    kafka: config => clients.create(config),
    ...inspectionOf(accessTo([broker])),
    faults,
    async advance(time) {
      clock.advance(durationOf(time))
      await runRetention(broker)
    },
    port,
    clusterId: broker.clusterId,
    dataDirectory: broker.dataDirectory,
    async stop() {
      withdrawClock()
      await clients.disconnect()
      await keepingAlive(registry.close())
      await keepingAlive(broker.stop())
      leaveNothing()
    }
  }
}

async function brokerIn(
  directory: string,
  { settings, topics, logLevel, dataDirectory }: StartBrokerOptions,
  dataClock: MovingClock,
  faults: RequestFaults
): Promise<Broker> {
  const created = topics === undefined ? {} : { 'moldau.topics': topics.join('\n') }
  const all = { ...DEFAULTS, 'log.dirs': directory, ...created, ...settings }
  const set = Object.entries(all).map(([key, value]) => `${key}=${value}`)
  const { config } = loadConfig({ set, setOrigin: 'settings' })
  const logger = createLogger({ level: logLevel ?? 'silent' })
  const onFatal = (error: Error): void => logger.fatal({ err: error }, 'broker-failed')
  const storage = storageFor(config, dataDirectory === undefined ? directory : null)
  const files = withUnixRules(storage.files, systemClock)
  return await keepingAlive(
    startBrokerWith({ ...storage, files, config, logger, dataClock, handlers: faults.wrap(HANDLERS), onFatal })
  )
}
