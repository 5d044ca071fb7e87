// Starts the broker that is tested. It is a moldau process from the build, or an Apache Kafka, with which the suites
// themselves can be checked. It can also be any running broker, given by its address. Brokers that are started here use
// a temporary folder, and are ended by their process ids.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CONTROLLER_STEP, reserveRange } from '../../../clients/launch/processes/layout.ts'
import { nodeCommand, ServerProcess } from '../../../scripts/harness/server-process.ts'
import { run } from '../../../scripts/kafka/process.ts'
import { freePorts } from '../../harness/ports.ts'
import { CLI } from '../../harness/processes.ts'
import { Links } from './links.ts'
import { type Node, until } from './suite.ts'

const HTTP_LISTENER = 'moldau.http.listener'

export interface RunningBroker {
  /** The addresses of all nodes. */
  bootstrap: string
  controllers: string | undefined
  /** The HTTP listeners of the moldau nodes. */
  httpAddresses: string[]
  /** The data directory of the first node. */
  dataDirectory: string | undefined
  nodes: Node[]
  stop(): Promise<void>
  /** Kills the processes. Data in the operating system's page cache is not lost. */
  kill(): Promise<void>
}

export type BrokerKind = { kind: 'moldau' } | { kind: 'kafka'; program: string } | { kind: 'given'; bootstrap: string }

/** Starts a broker with these settings. Each call uses its own folder and ports. */
export async function startBroker(
  which: BrokerKind,
  folder: string,
  settings: Record<string, string>,
  count = 1,
  responseDelayMs = 0
): Promise<RunningBroker> {
  switch (which.kind) {
    case 'moldau':
      return await startMoldau(folder, settings, count, responseDelayMs)
    case 'kafka':
      return await startKafka(which.program, folder, settings, count)
    case 'given':
      return {
        bootstrap: which.bootstrap,
        controllers: undefined,
        httpAddresses: [],
        dataDirectory: process.env.MOLDAU_INTEROP_DATA,
        nodes: [],
        stop: async () => {},
        kill: async () => {}
      }
  }
}

/** One moldau process, which can be started again on the same directory. */
class MoldauNode implements Node {
  readonly dataDirectory: string
  readonly #file: string
  readonly #output: string
  readonly #sets: string[]
  #process: ServerProcess | undefined

  constructor(folder: string, properties: Record<string, string>, settings: Record<string, string>) {
    mkdirSync(folder, { recursive: true })
    this.dataDirectory = join(folder, 'data')
    this.#file = join(folder, 'server.properties')
    this.#output = join(folder, 'broker.out')
    this.#sets = Object.entries(settings).flatMap(([key, value]) => ['--set', `${key}=${value}`])
    const lines = Object.entries({ ...properties, 'log.dirs': this.dataDirectory }).map(
      ([key, value]) => `${key}=${value}\n`
    )
    writeFileSync(this.#file, lines.join(''))
  }

  /** Resolves when the process reports that it is ready. */
  async start(): Promise<void> {
    const command = [...nodeCommand({ kind: 'moldau', program: CLI }, this.#file), ...this.#sets]
    const node = new ServerProcess(command, { output: this.#output })
    this.#process = node
    await until('moldau is ready', 30_000, () => node.hasPrinted(/ready/) || undefined)
  }

  async stop(): Promise<void> {
    const timer = setTimeout(() => void this.kill(), 20_000)
    await this.#process?.end('SIGTERM')
    clearTimeout(timer)
  }

  async kill(): Promise<void> {
    await this.#process?.end('SIGKILL')
  }
}

async function startMoldau(
  folder: string,
  settings: Record<string, string>,
  count: number,
  responseDelayMs: number
): Promise<RunningBroker> {
  const ports = await freePorts(3 * count)
  const httpAddresses = ports.splice(2 * count).map(port => settings[HTTP_LISTENER] ?? `127.0.0.1:${port}`)
  const clientPorts = ports.slice(0, count)
  const links = new Links(responseDelayMs)
  const advertisedPorts =
    responseDelayMs > 0
      ? await Promise.all(clientPorts.map((port, index) => links.proxy(index + 1, port)))
      : clientPorts
  const voters = ports.slice(count).map((port, index) => `${index + 1}@127.0.0.1:${port}`)
  const nodes = clientPorts.map((port, index) => {
    const properties = {
      'process.roles': 'broker,controller',
      'node.id': String(index + 1),
      'controller.quorum.voters': voters.join(','),
      listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${ports[count + index]}`,
      'advertised.listeners': `PLAINTEXT://127.0.0.1:${advertisedPorts[index]}`,
      [HTTP_LISTENER]: httpAddresses[index]!,
      'controller.listener.names': 'CONTROLLER',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'offsets.topic.replication.factor': String(count),
      ...(count > 1 ? { 'broker.rack': `RACK${index + 1}`, 'default.replication.factor': String(count) } : {})
    }
    return new MoldauNode(count === 1 ? folder : join(folder, String(index + 1)), properties, settings)
  })
  await Promise.all(nodes.map(node => node.start()))
  return {
    bootstrap: advertisedPorts.map(port => `127.0.0.1:${port}`).join(','),
    controllers: ports
      .slice(count)
      .map(port => `127.0.0.1:${port}`)
      .join(','),
    httpAddresses,
    dataDirectory: nodes[0]?.dataDirectory,
    nodes,
    stop: async () => {
      for (const node of nodes) await node.stop()
      links.close()
    },
    kill: async () => {
      await Promise.all(nodes.map(node => node.kill()))
    }
  }
}

/** A broker of a suite runs too briefly to gain from the optimizing compiler, and its classes need no verification. */
export const KAFKA_ENV = {
  KAFKA_HEAP: '1g',
  JAVA_TOOL_OPTIONS: '-XX:TieredStopAtLevel=1 -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote'
}

async function startKafka(
  program: string,
  folder: string,
  settings: Record<string, string>,
  count: number
): Promise<RunningBroker> {
  // The program only gets the first port. Further brokers use the next ports, and the controllers use ports that are
  // 100 higher.
  const port = await reserveRange(count)
  const sets = Object.entries(settings).flatMap(([key, value]) => ['-s', `${key}=${value}`])
  const outcome = await run(program, ['start', folder, '-n', String(count), '-p', String(port), ...sets], {
    env: KAFKA_ENV,
    limitMs: 120_000
  })
  if (outcome.code !== 0) throw new Error(`Apache Kafka did not start: ${outcome.stdout}${outcome.stderr}`)
  const ids = Array.from({ length: count }, (_, index) => String(index + 1))
  const call = async (...words: string[]): Promise<void> => {
    await run(program, words, { env: KAFKA_ENV })
  }
  return {
    bootstrap: ids.map((_, index) => `127.0.0.1:${port + index}`).join(','),
    controllers: ids.map((_, index) => `127.0.0.1:${port + CONTROLLER_STEP + index}`).join(','),
    httpAddresses: [],
    dataDirectory: join(folder, 'data-1'),
    nodes: ids.map(id => ({
      dataDirectory: join(folder, `data-${id}`),
      start: () => call('restart', folder, id),
      stop: () => call('stop', folder, id),
      kill: () => call('kill', folder, id)
    })),
    stop: () => call('stop', folder),
    kill: async () => {
      for (const id of ids) await call('kill', folder, id)
    }
  }
}
