// Three nodes with default settings, on whose one listener clients and brokers meet.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Connection, connect } from '../../../clients/connection.ts'
import { freePorts } from '../../../clients/launch/processes/free-ports.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { describeQuorum } from '../../../protocol/messages/describe-quorum.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { untilDone } from '../client/preparation.ts'
import { freshDirectory } from '../subjects/launch.ts'
import { NodeProcesses } from '../subjects/node-processes.ts'
import { DEFAULT_DIRECTORY } from '../subjects/subject.ts'

export const HOST = '127.0.0.1'
export const TOPIC = 'overload'
export const PARTITIONS = 48
const IDS = [1, 2, 3]
const BROKER_RESOURCE = 4

export class Cluster {
  readonly nodes: NodeProcesses
  readonly #ports: readonly number[]
  readonly #directory = freshDirectory(DEFAULT_DIRECTORY)
  readonly #connections = new Map<number, Connection>()

  private constructor(program: string, ports: readonly number[]) {
    this.#ports = ports
    const controllerOf = (id: number): string => `${HOST}:${ports[IDS.length + id - 1]}`
    this.nodes = new NodeProcesses({
      launch: { kind: 'moldau', program, settings: [], flags: [] },
      ids: IDS,
      directory: this.#directory,
      logs: this.#directory,
      settingsOf: id => [
        `node.id=${id}`,
        'process.roles=broker,controller',
        `controller.quorum.voters=${IDS.map(each => `${each}@${controllerOf(each)}`)}`,
        `listeners=PLAINTEXT://${HOST}:${this.portOf(id)},CONTROLLER://${controllerOf(id)}`,
        'controller.listener.names=CONTROLLER',
        `log.dirs=${join(this.#directory, `data-${id}`)}`,
        'min.insync.replicas=2',
        `moldau.http.listener=${this.#httpOf(id)}`
      ],
      environmentOf: () => ({}),
      commandOn: (_, command) => command
    })
  }

  static async start(program: string): Promise<Cluster> {
    const cluster = new Cluster(program, await freePorts(3 * IDS.length))
    await cluster.nodes.startAll()
    for (const id of IDS) {
      const open = () => connect(HOST, cluster.portOf(id)).catch(() => null)
      cluster.#connections.set(id, await untilDone(`node ${id}`, open))
    }
    const topics = [{ name: TOPIC, numPartitions: PARTITIONS, replicationFactor: IDS.length }]
    await untilDone('the topic', async () => {
      await cluster.#connection.send(createTopics, 5, { topics })
      const inSync = (await cluster.partitions()).filter(each => each.isrNodes.length === IDS.length)
      return inSync.length === PARTITIONS || null
    })
    return cluster
  }

  get #connection(): Connection {
    return [...this.#connections.values()][0]!
  }

  portOf(id: number): number {
    return this.#ports[id - 1]!
  }

  #httpOf(id: number): string {
    return `${HOST}:${this.#ports[2 * IDS.length + id - 1]}`
  }

  async partitions() {
    const request = { topics: [{ name: TOPIC }], allowAutoTopicCreation: false }
    return (await this.#connection.send(metadata, 9, request)).topics[0]!.partitions
  }

  /** Counts the log events of all nodes with this name. */
  events(name: string): number {
    const lines = IDS.flatMap(id => readFileSync(join(this.#directory, `${id}.log`), 'utf8').split('\n'))
    return lines.filter(each => each.includes(`"msg":"${name}"`)).length
  }

  async isrChanges(): Promise<number> {
    const pages = await Promise.all(IDS.map(async id => (await fetch(`http://${this.#httpOf(id)}/metrics`)).text()))
    const counts = pages.join('\n').matchAll(/^kafka_server_replicamanager_isr(?:shrinks|expands)_total (\d+)/gm)
    return Array.from(counts, ([, count]) => Number(count)).reduce((sum, each) => sum + each)
  }

  async setLimit(connections: number): Promise<void> {
    const configs = [{ name: 'max.connections', value: String(connections) }]
    const resources = [{ resourceType: BROKER_RESOURCE, resourceName: '', configs }]
    const { responses } = await this.#connection.send(incrementalAlterConfigs, 1, { resources })
    if (responses[0]!.errorCode !== 0) throw new Error(`max.connections was not set: ${responses[0]!.errorMessage}`)
  }

  async killController(): Promise<void> {
    const request = { topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] }
    const { leaderId } = (await this.#connection.send(describeQuorum, 0, request)).topics[0]!.partitions[0]!
    this.#connections.delete(leaderId)
    await this.nodes.kill(leaderId)
  }

  async end(): Promise<void> {
    await Promise.all(IDS.map(id => this.nodes.kill(id)))
  }
}
