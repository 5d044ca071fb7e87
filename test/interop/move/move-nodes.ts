// A cluster whose directories Apache Kafka formats. Apache Kafka and moldau run its nodes in turns, with the same settings.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { nodeCommand, ServerProcess } from '../../../scripts/harness/server-process.ts'
import { run } from '../../../scripts/kafka/process.ts'
import { SHORT_LIVED_JVM } from '../../../scripts/kafka/tools.ts'
import { freePorts } from '../../harness/ports.ts'
import { CLI, LATE_SYNCS } from '../../harness/processes.ts'
import { kafkaOf } from '../frame/kafkajs-client.ts'
import { until } from '../frame/suite.ts'

const LISTENERS = ['MAIN', 'SASL', 'CONTROLLER']

export type Program = 'kafka' | 'moldau'

export interface Layout {
  readonly kafkaVersion: string
  /** process.roles of each node. The ids of the nodes begin with 1. */
  readonly roles: readonly string[]
  readonly directories: readonly string[]
  readonly metadataDirectory?: string
  /** The log names the voters (kraft.version 1), and the settings do not. */
  readonly hasDynamicVoters?: boolean
  /** The disks of moldau's nodes count as slow. */
  readonly hasSlowSyncs?: boolean
  /** Further arguments of kafka-storage format. */
  readonly format?: readonly string[]
}

/** Returns the port that a node advertises for the port on which it listens. */
export type Advertise = (nodeId: number, port: number) => Promise<number>

export function propertiesText(settings: Record<string, string>): string {
  return Object.entries(settings)
    .map(([key, value]) => `${key}=${value}\n`)
    .join('')
}

export class MovedNodes {
  readonly ids: readonly number[]
  readonly #program: string
  readonly #home: string
  readonly #layout: Layout
  readonly #env: Record<string, string>
  /** The ports of all nodes, for each node in the order of LISTENERS. */
  #ports: number[] = []
  #advertised: number[] = []
  readonly #running = new Map<number, { program: Program; server: ServerProcess }>()

  constructor(program: string, home: string, layout: Layout) {
    this.ids = layout.roles.map((_, index) => index + 1)
    this.#program = program
    this.#home = home
    this.#layout = layout
    this.#env = { KAFKA_VERSION: layout.kafkaVersion, KAFKA_OPTS: SHORT_LIVED_JVM }
  }

  get brokers(): { readonly nodeId: number; readonly address: string; readonly saslAddress: string }[] {
    return this.withRole('broker').map(nodeId => ({
      nodeId,
      address: this.#address(nodeId, 'MAIN'),
      saslAddress: this.#address(nodeId, 'SASL')
    }))
  }

  get bootstrap(): string {
    return this.brokers.map(each => each.address).join(',')
  }

  withRole(role: 'broker' | 'controller'): number[] {
    return this.ids.filter(nodeId => this.#layout.roles[nodeId - 1]?.includes(role))
  }

  /** Undefined if the node does not run. */
  programOf(nodeId: number): Program | undefined {
    return this.#running.get(nodeId)?.program
  }

  /** Contains all directories of the node. */
  folderOf(nodeId: number): string {
    return join(this.#home, String(nodeId))
  }

  directoriesOf(nodeId: number): string[] {
    return this.#layout.directories.map(name => join(this.folderOf(nodeId), name))
  }

  /** Writes the settings files. */
  async configure(settings: Record<string, string>, advertise: Advertise = async (_, port) => port): Promise<void> {
    mkdirSync(this.#home, { recursive: true })
    this.#ports = await freePorts(LISTENERS.length * this.ids.length)
    const nodeAt = (index: number): number => Math.floor(index / LISTENERS.length) + 1
    this.#advertised = await Promise.all(this.#ports.map((port, index) => advertise(nodeAt(index), port)))
    for (const nodeId of this.ids) {
      writeFileSync(this.#fileOf(nodeId), propertiesText({ ...this.#settingsOf(nodeId), ...settings }))
    }
  }

  #settingsOf(nodeId: number): Record<string, string> {
    const { roles, metadataDirectory, hasDynamicVoters, format } = this.#layout
    const role = roles[nodeId - 1] ?? ''
    const names = LISTENERS.filter(name => role.includes(name === 'CONTROLLER' ? 'controller' : 'broker'))
    const listeners = (ports: number[]) => names.map(name => `${name}://${this.#address(nodeId, name, ports)}`).join()
    const voters = this.withRole('controller')
    return {
      'process.roles': role,
      'node.id': String(nodeId),
      ...(hasDynamicVoters || format?.includes('--standalone')
        ? { 'controller.quorum.bootstrap.servers': voters.map(id => this.#address(id, 'CONTROLLER')).join() }
        : { 'controller.quorum.voters': voters.map(id => `${id}@${this.#address(id, 'CONTROLLER')}`).join() }),
      listeners: listeners(this.#ports),
      'advertised.listeners': listeners(this.#advertised),
      'controller.listener.names': 'CONTROLLER',
      'inter.broker.listener.name': 'MAIN',
      'listener.security.protocol.map': 'MAIN:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
      'listener.name.sasl.scram-sha-256.sasl.jaas.config':
        'org.apache.kafka.common.security.scram.ScramLoginModule required;',
      'log.dirs': this.directoriesOf(nodeId).join(),
      ...(metadataDirectory ? { 'metadata.log.dir': join(this.folderOf(nodeId), metadataDirectory) } : {})
    }
  }

  #address(nodeId: number, listener: string, ports = this.#advertised): string {
    return `127.0.0.1:${ports[LISTENERS.length * (nodeId - 1) + LISTENERS.indexOf(listener)]}`
  }

  #fileOf(nodeId: number): string {
    return join(this.#home, `${nodeId}.properties`)
  }

  async format(ids = this.ids): Promise<void> {
    const { hasDynamicVoters, format = [] } = this.#layout
    const voters = this.withRole('controller').map(
      id => `${id}@${this.#address(id, 'CONTROLLER')}:${String(id).repeat(21)}A`
    )
    const kafka = async (...words: string[]): Promise<void> => {
      const { code, stdout, stderr } = await run(this.#program, words, { env: this.#env, limitMs: 300_000 })
      assert.equal(code, 0, stdout + stderr)
    }
    // The first call for a version of Kafka may download it, which two calls must not do at once.
    await run(this.#program, ['kafka.Kafka'], { env: { ...this.#env, KAFKA_OPTS: '--dry-run' }, limitMs: 600_000 })
    const words = ['kafka.tools.StorageTool', 'format', '-t', 'bW92ZWQtY2x1c3Rlci0wMQ', ...format]
    if (hasDynamicVoters) words.push('--initial-controllers', voters.join())
    await Promise.all(ids.map(nodeId => kafka(...words, '-c', this.#fileOf(nodeId))))
  }

  async checkData(): Promise<void> {
    for (const nodeId of this.ids) {
      const { stdout, stderr } = await run(process.execPath, [CLI, 'check-data', this.#fileOf(nodeId)])
      assert.match(stdout + stderr, /^moldau can start .*ACLs: [1-9]/)
    }
  }

  /** Does not wait for the node. */
  startNode(nodeId: number, program: Program): void {
    const file = this.#fileOf(nodeId)
    const output = `${file}.${program}.out`
    const flags = this.#layout.hasSlowSyncs ? LATE_SYNCS : []
    const isKafka = program === 'kafka'
    const command = nodeCommand({ kind: program, program: isKafka ? this.#program : CLI, flags }, file)
    const server = new ServerProcess(command, { env: isKafka ? this.#env : {}, output })
    this.#running.set(nodeId, { program, server })
  }

  async endNode(nodeId: number, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const node = this.#running.get(nodeId)
    this.#running.delete(nodeId)
    await node?.server.end(signal)
  }

  /** Throws the last output of a node that has ended by itself. */
  checkRunning(): void {
    for (const { server } of this.#running.values()) server.checkRunning()
  }

  /** Starts all nodes. Resolves when every broker answers and all replicas are in sync. */
  async start(program: Program): Promise<void> {
    for (const nodeId of this.ids) this.startNode(nodeId, program)
    for (const { address } of this.brokers) {
      await until(`${program} answers`, 120_000, async () => {
        this.checkRunning()
        return (await this.#isComplete(address)) || undefined
      })
    }
  }

  async #isComplete(bootstrap: string): Promise<boolean> {
    const admin = kafkaOf({ bootstrap }).admin({ retry: { retries: 0 } })
    try {
      await admin.connect()
      const partitions = (await admin.fetchTopicMetadata()).topics.flatMap(each => each.partitions)
      const isInSync = partitions.every(each => each.isr.length === each.replicas.length)
      return isInSync && (await admin.describeCluster()).brokers.length === this.brokers.length
    } catch {
      return false // The broker is still starting.
    } finally {
      await admin.disconnect()
    }
  }

  /** Stops the nodes that are only controllers last, because brokers need them for an orderly stop. */
  async stop(): Promise<void> {
    for (const ids of [this.withRole('broker'), this.ids]) {
      await Promise.all(ids.map(nodeId => this.endNode(nodeId, 'SIGTERM')))
    }
  }
}
