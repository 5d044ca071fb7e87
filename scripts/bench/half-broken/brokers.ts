// The three nodes of moldau or Apache Kafka on the machines. Both get the same file of settings.
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { Place } from '../../../clients/launch/processes/watch.ts'
import { kafkaJars } from '../../kafka/java-program.ts'
import { run } from '../../kafka/process.ts'
import { SHORT_LIVED_JVM } from '../../kafka/tools.ts'
import { atWorst, ended, type Launch } from '../subjects/launch.ts'
import type { Disks } from './disks.ts'
import { IDS, type Machines } from './machines.ts'

const CLIENT_PORT = 9092
export const CONTROLLER_PORT = 9093
export const BROKER_PORT = 9095
const CLUSTER_ID = 'aGFsZi1icm9rZW4tbm9kZQ'
/** As in Kafka's own start script. */
const JVM = ['-Xmx1g', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20', '-XX:InitiatingHeapOccupancyPercent=35']

export const nameOf = (id: number): string => `kafka-${id}.test`

export interface BrokersOptions {
  readonly launch: Launch
  readonly machines: Machines
  readonly disks: Disks
  readonly directory: string
  /** For the output of the nodes. */
  readonly logs: string
}

export class Brokers {
  readonly places: readonly Place[]
  readonly #o: BrokersOptions
  readonly #processes = new Map<number, ChildProcess>()
  #classPath = ''

  constructor(options: BrokersOptions) {
    this.#o = options
    this.places = IDS.map(nodeId => ({ nodeId, host: options.machines.addressOf(nodeId), port: CLIENT_PORT }))
  }

  async startAll(): Promise<void> {
    const { launch, logs } = this.#o
    mkdirSync(logs, { recursive: true })
    for (const id of IDS) writeFileSync(this.#fileOf(id), this.#settingsOf(id).join('\n'))
    if (launch.kind === 'kafka') {
      this.#classPath = (await kafkaJars(launch)).join(delimiter)
      await Promise.all(IDS.map(id => this.#format(id)))
    }
    for (const id of IDS) this.start(id)
  }

  start(id: number): void {
    const { launch, machines, disks } = this.#o
    const command =
      launch.kind === 'kafka'
        ? ['java', ...JVM, '-cp', this.#classPath, 'kafka.Kafka']
        : [process.execPath, launch.program, 'start']
    const [program = '', ...words] = machines.on(id, [...command, this.#fileOf(id)])
    const output = openSync(this.#logOf(id), 'a')
    const env = { ...process.env, ...disks.environmentOf(id) }
    const child = spawn(program, words, { env, stdio: ['ignore', output, output] })
    closeSync(output)
    child.once(
      'exit',
      atWorst(() => child.kill('SIGKILL'))
    )
    this.#processes.set(id, child)
  }

  async kill(id: number): Promise<void> {
    const child = this.#processes.get(id)
    this.#processes.delete(id)
    if (child !== undefined) await ended(child, 'SIGKILL')
  }

  /** Returns the function that resumes the node. */
  freeze(id: number): () => void {
    const child = this.#processes.get(id)
    child?.kill('SIGSTOP')
    return () => child?.kill('SIGCONT')
  }

  /** One line for each node that has ended by itself. */
  get deaths(): string[] {
    return [...this.#processes]
      .filter(([, child]) => child.exitCode !== null || child.signalCode !== null)
      .map(([id]) => `node ${id} has ended: ${readFileSync(this.#logOf(id), 'utf8').trim().split('\n').at(-1)}`)
  }

  #fileOf(id: number): string {
    return join(this.#o.directory, `${id}.properties`)
  }

  #logOf(id: number): string {
    return join(this.#o.logs, `${id}.log`)
  }

  /** Clients use addresses, so that a fault of the name service concerns only the nodes. */
  #settingsOf(id: number): string[] {
    const { launch, machines, directory } = this.#o
    const address = machines.addressOf(id)
    const listeners = (host: string): string =>
      `CLIENTS://${address}:${CLIENT_PORT},BROKERS://${host}:${BROKER_PORT},CONTROLLER://${host}:${CONTROLLER_PORT}`
    return [
      `node.id=${id}`,
      'process.roles=broker,controller',
      `controller.quorum.voters=${IDS.map(each => `${each}@${nameOf(each)}:${CONTROLLER_PORT}`)}`,
      `listeners=${listeners(address)}`,
      `advertised.listeners=${listeners(nameOf(id))}`,
      'listener.security.protocol.map=CLIENTS:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'controller.listener.names=CONTROLLER',
      'inter.broker.listener.name=BROKERS',
      `log.dirs=${join(directory, `data-${id}`)}`,
      'default.replication.factor=3',
      'min.insync.replicas=2',
      ...launch.settings
    ]
  }

  async #format(id: number): Promise<void> {
    const tool = [...SHORT_LIVED_JVM.split(' '), '-cp', this.#classPath, 'kafka.tools.StorageTool']
    const { code, stdout, stderr } = await run('java', [...tool, 'format', '-t', CLUSTER_ID, '-c', this.#fileOf(id)])
    if (code !== 0) throw new Error(`node ${id} was not formatted: ${stdout}${stderr}`)
  }
}
