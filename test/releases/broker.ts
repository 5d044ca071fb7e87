// A broker process that is used only through its public interfaces: commands, HTTP and stock kafkajs.
import { join } from 'node:path'
import kafkajs, { type Admin, type Kafka, type KafkaConfig, type Producer, type ProducerConfig } from 'kafkajs'
import type { Test } from 'tap'
import { setFlags } from '../../scripts/program.ts'
import { freePort, freePorts } from '../harness/ports.ts'
import { CLI, NodeProgram } from '../harness/processes.ts'
import { retry } from './retries.ts'
import { type Settings, SMALL } from './settings.ts'
import { Shell } from './shell.ts'

export interface BrokerOptions {
  /** The names of the log directories in the working directory. The default is `data`. */
  readonly logDirs?: readonly string[]
  readonly settings?: Settings
  readonly port?: number
  /** Enables ACLs, and a second listener with SCRAM on this port. Clients of the first listener are super users. */
  readonly saslPort?: number
  /** Additional arguments of `moldau start`. */
  readonly args?: readonly string[]
  readonly nodeOptions?: readonly string[]
}

interface Client {
  connect(): Promise<void>
  disconnect(): Promise<void>
}

/** The password of the user `alice` in all archives. */
export const PASSWORD = 'a long pass phrase'

const RETRY = { initialRetryTime: 100, maxRetryTime: 300, retries: 100 }
/** kafkajs logs a warning unless a producer specifies its partitioner. */
const createPartitioner = kafkajs.Partitioners.DefaultPartitioner

export class Broker extends Shell {
  readonly bootstrap: string
  readonly url: string
  readonly program: NodeProgram
  readonly #saslAddress: string
  readonly #clients: Client[] = []

  private constructor(directory: string, bootstrap: string, httpAddress: string, options: BrokerOptions) {
    super(directory, { MOLDAU_BOOTSTRAP: bootstrap })
    const { logDirs = ['data'], settings = SMALL, saslPort, args = [], nodeOptions = [] } = options
    this.bootstrap = bootstrap
    this.url = `http://${httpAddress}`
    this.#saslAddress = `127.0.0.1:${saslPort}`
    const security = {
      listeners: `PLAINTEXT://${bootstrap},SASL_PLAINTEXT://${this.#saslAddress}`,
      'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS'
    }
    const all = {
      listeners: `PLAINTEXT://${bootstrap}`,
      'log.dirs': logDirs.map(name => join(directory, name)).join(),
      'moldau.http.listener': httpAddress,
      ...(saslPort === undefined ? {} : security),
      ...settings
    }
    const flags = setFlags(Object.entries(all).map(([key, value]) => `${key}=${value}`))
    const env = { PATH: process.env.PATH }
    this.program = new NodeProgram([...nodeOptions, CLI, 'start', ...args, ...flags], { cwd: directory, env })
  }

  /** Waits until the broker is ready. `directory` is the working directory of the broker and of its commands. */
  static async start(directory: string, options: BrokerOptions = {}): Promise<Broker> {
    const port = options.port ?? (await freePort())
    const broker = new Broker(directory, `127.0.0.1:${port}`, `127.0.0.1:${await freePort()}`, options)
    await retry(() => broker.program.isRunning && broker.http('/readyz'))
    if (!broker.program.isRunning) throw new Error(`the broker exited: ${(await broker.program.ended).err}`)
    return broker
  }

  /** `request` is a path, or a method and a path. Rejects unless the status is 2xx. Parses objects, arrays and numbers. */
  async http<T>(request: string, body?: object): Promise<T> {
    const [path, method = 'GET'] = request.split(' ').reverse()
    const content = body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    const response = await fetch(`${this.url}${path}`, { method, ...content })
    const text = await response.text()
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`)
    return /^[[{\d]/.test(text) ? JSON.parse(text) : (text as T)
  }

  kafka(config: Partial<KafkaConfig> = {}): Kafka {
    return new kafkajs.Kafka({ ...clientConfig(this.bootstrap), retry: RETRY, ...config })
  }

  /** Connects the client. It is disconnected before the broker is stopped or killed. */
  async connect<T extends Client>(client: T): Promise<T> {
    this.#clients.push(client)
    await client.connect()
    return client
  }

  admin(): Promise<Admin> {
    return this.connect(this.kafka().admin())
  }

  producer(config: ProducerConfig = {}): Promise<Producer> {
    const defaults = { idempotent: true, maxInFlightRequests: 1, allowAutoTopicCreation: false, createPartitioner }
    return this.connect(this.kafka().producer({ ...defaults, ...config }))
  }

  producerOfAlice(): Promise<Producer> {
    const sasl = { mechanism: 'scram-sha-512', username: 'alice', password: PASSWORD } as const
    const kafka = this.kafka({ brokers: [this.#saslAddress], sasl, retry: { retries: 1 } })
    return this.connect(kafka.producer({ createPartitioner }))
  }

  /** Rejects unless the graceful shutdown succeeds. */
  async stop(): Promise<void> {
    await this.disconnectClients()
    const { code, err } = await this.program.stop()
    if (code !== 0) throw new Error(`the broker exited with ${code}: ${err}`)
  }

  async kill(): Promise<void> {
    await this.disconnectClients()
    await this.program.kill()
  }

  async disconnectClients(): Promise<void> {
    await Promise.all(this.#clients.splice(0).map(client => client.disconnect()))
  }
}

export function clientConfig(bootstrap: string): KafkaConfig {
  return { brokers: bootstrap.split(','), logLevel: kafkajs.logLevel.NOTHING, connectionTimeout: 30_000 }
}

/** Starts a broker that is killed after the test. */
export async function brokerIn(t: Test, directory: string, options?: BrokerOptions): Promise<Broker> {
  const broker = await Broker.start(directory, options)
  t.teardown(() => broker.kill())
  return broker
}

export interface Nodes {
  /** The broker is killed after the test. */
  start(id: number): Promise<Broker>
  /** The settings of a node, for a command that needs no running broker. */
  flagsOf(id: number): string
}

/** Three nodes with the log directories `data-1` to `data-3`. `ports` are those of the brokers, then of the controllers. */
export function nodesIn(t: Test, directory: string, shared: Settings, ports: readonly number[]): Nodes {
  const controllers = ports.slice(3).map(port => `127.0.0.1:${port}`)
  const settingsOf = (id: number): Settings => ({
    ...shared,
    'process.roles': 'broker,controller',
    'node.id': id,
    'log.dirs': join(directory, `data-${id}`),
    'controller.quorum.voters': controllers.map((address, index) => `${index + 1}@${address}`).join(),
    listeners: `PLAINTEXT://127.0.0.1:${ports[id - 1]},CONTROLLER://${controllers[id - 1]}`,
    'controller.listener.names': 'CONTROLLER',
    'min.insync.replicas': 2,
    'offsets.topic.replication.factor': 3
  })
  return {
    start: id => brokerIn(t, directory, { settings: settingsOf(id), port: ports[id - 1]! }),
    flagsOf: id =>
      Object.entries(settingsOf(id))
        .map(([key, value]) => `--set '${key}=${value}'`)
        .join(' ')
  }
}

export function startAll({ start }: Nodes): Promise<[Broker, Broker, Broker]> {
  return Promise.all([start(1), start(2), start(3)])
}

export async function clusterIn(t: Test, directory: string, shared: Settings): Promise<[Broker, Broker, Broker]> {
  return await startAll(nodesIn(t, directory, shared, await freePorts(6)))
}
