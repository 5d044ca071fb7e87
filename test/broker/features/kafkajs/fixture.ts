// Three brokers in this process, with leaders that a test moves, for unchanged kafkajs and for requests in its versions.

import assert from 'node:assert/strict'
import type { Consumer, ConsumerRunConfig } from 'kafkajs'
import type { Test } from 'tap'
import type { Services } from '../../../../broker/handlers/base/services.ts'
import type { Connection as Accepted } from '../../../../broker/net/connection.ts'
import { type Connection, connect } from '../../../../clients/connection.ts'
import type { RunningCluster } from '../../../../clients/index.ts'
import { alterClientQuotas } from '../../../../protocol/messages/alter-client-quotas.ts'
import { alterPartitionReassignments } from '../../../../protocol/messages/alter-partition-reassignments.ts'
import { createTopics } from '../../../../protocol/messages/create-topics.ts'
import { electLeaders } from '../../../../protocol/messages/elect-leaders.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { type BatchDraft, buildBatch } from '../../../../protocol/records/builder.ts'
import { startCluster } from '../../../harness/brokers.ts'
import { stockKafka } from '../../../harness/stock-kafkajs.ts'
import { until } from '../../../harness/waiting.ts'
import { logIn } from '../../permissions/users.ts'

export const SPREAD = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2]
]
const SETTINGS = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'group.initial.rebalance.delay.ms': 0,
  // Only the tests move leaders, however long their cuts and pauses last on a busy machine.
  'broker.session.timeout.ms': 60_000,
  'moldau.progress.timeout.ms': 0
}

export interface Member {
  readonly consumer: Consumer
  readonly read: string[]
  joins: number
  heartbeats: number
  crashes: number
}

export class Brokers {
  readonly cluster: RunningCluster
  readonly #t: Test
  readonly #hasLogins: boolean
  readonly #opened: Connection[] = []

  private constructor(t: Test, cluster: RunningCluster, hasLogins: boolean) {
    this.#t = t
    this.cluster = cluster
    this.#hasLogins = hasLogins
  }

  static async start(t: Test, settings: Record<string, string | boolean> = {}): Promise<Brokers> {
    const cluster = await startCluster({ settings: { ...SETTINGS, ...settings } })
    const brokers = new Brokers(t, cluster, 'sasl.enabled.mechanisms' in settings)
    t.teardown(async () => {
      for (const each of brokers.#opened) each.destroy()
      await cluster.stop()
    })
    return brokers
  }

  services(nodeId: number): Services {
    return this.cluster.node(nodeId).broker?.services as Services
  }

  accepted(nodeId: number): Accepted[] {
    return [...this.services(nodeId).measures.connections] as Accepted[]
  }

  /** The brokers at which stock producers with this client id have written. */
  gatewaysOf(clientId: string): number[] {
    const running = this.cluster.nodes.filter(each => each.state !== 'down').map(each => each.nodeId)
    return running.flatMap(nodeId => {
      const direct = this.accepted(nodeId).filter(each => each.forwardedFor === null && each.clientId === clientId)
      return direct.filter(each => each.hasReplicatedWrites).map(() => nodeId)
    })
  }

  gatewayOf(clientId: string): number {
    const gateways = this.gatewaysOf(clientId)
    assert.equal(gateways.length, 1, `${clientId} writes to one broker`)
    return gateways[0]!
  }

  get controller(): number {
    return this.cluster.nodes.find(each => each.broker?.services.controller.isActive)?.nodeId ?? 1
  }

  state(topic: string, partition = 0, nodeId = this.controller) {
    return this.services(nodeId).metadata.image.topicsByName.get(topic)?.partitions[partition]
  }

  logEnd(nodeId: number, topic: string): number | undefined {
    return [...this.services(nodeId).partitions.all()].find(each => each.topicPartition.topic === topic)?.logEndOffset
  }

  async open(nodeId: number, user = 'admin'): Promise<Connection> {
    const { port } = this.cluster.node(nodeId)
    const connection = await (this.#hasLogins ? logIn(port, user) : connect('127.0.0.1', port))
    this.#opened.push(connection)
    return connection
  }

  async create(name: string, replicas: readonly number[][]): Promise<void> {
    const assignments = replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments }]
    await (await this.open(this.controller)).send(createTopics, 7, { topics })
    await this.#everywhere(nodeId => this.state(name, 0, nodeId))
  }

  async limit(clientId: string, bytesPerSecond: number): Promise<void> {
    const entity = [{ entityType: 'client-id', entityName: clientId }]
    const entries = [{ entity, ops: [{ key: 'producer_byte_rate', value: bytesPerSecond }] }]
    await (await this.open(this.controller)).send(alterClientQuotas, 1, { entries })
    await this.#everywhere(nodeId => this.services(nodeId).quotas.hasClientQuotas)
  }

  /** Makes the first replica the leader. Other nodes than the controller may not know it yet. */
  async beginMove(name: string, replicas: number[]): Promise<void> {
    const admin = await this.open(this.controller)
    await admin.send(alterPartitionReassignments, 0, { topics: [{ name, partitions: [{ replicas }] }] })
    await until(async () => {
      await admin.send(electLeaders, 2, { topicPartitions: [{ topic: name, partitions: [0] }] })
      return this.state(name)?.leader === replicas[0] && this.state(name)?.replicas.length === replicas.length
    }, 'the new leader')
  }

  async move(name: string, replicas: number[]): Promise<void> {
    await this.beginMove(name, replicas)
    await this.#everywhere(nodeId => this.state(name, 0, nodeId)?.leader === replicas[0])
  }

  async moveToNext(name: string): Promise<void> {
    await this.move(name, SPREAD[this.state(name)!.leader % 3]!)
  }

  async values(topic: string): Promise<string[]> {
    return (await this.cluster.records(topic)).map(each => String(each.value))
  }

  /** Resolves when the member has its positions. Its group has the name of the topic. */
  async member(topic: string, run: ConsumerRunConfig = {}, fromBeginning = false): Promise<Member> {
    const consumer = stockKafka(this.#t, this.cluster).consumer({ groupId: topic, heartbeatInterval: 100 })
    const member: Member = { consumer, read: [], joins: 0, heartbeats: 0, crashes: 0 }
    consumer.on(consumer.events.GROUP_JOIN, () => member.joins++)
    consumer.on(consumer.events.HEARTBEAT, () => member.heartbeats++)
    consumer.on(consumer.events.CRASH, () => member.crashes++)
    await consumer.subscribe({ topic, fromBeginning })
    await consumer.run({ eachMessage: async ({ message }) => void member.read.push(String(message.value)), ...run })
    await until(() => member.heartbeats > 0, 'a heartbeat')
    return member
  }

  async #everywhere(isSo: (nodeId: number) => unknown): Promise<void> {
    await until(() => [1, 2, 3].every(isSo), 'all nodes')
    await Promise.all([1, 2, 3].map(nodeId => this.services(nodeId).partitions.settled()))
  }
}

type WriteOptions = Omit<BatchDraft, 'records'> & { readonly acks?: number; readonly version?: number }

/** Writes one record to partition 0 as kafkajs does, and returns the error code and the offset. */
export async function write(connection: Connection, name: string, value: string, options: WriteOptions = {}) {
  const { acks = -1, version = 7, ...batch } = options
  const record = { timestamp: Date.now(), key: null, value: Buffer.from(value) }
  const records = buildBatch({ producerEpoch: 0, ...batch, records: [record] })
  const topicData = [{ name, partitionData: [{ index: 0, records }] }]
  const { responses } = await connection.send(produce, version, { acks, timeoutMs: 30_000, topicData })
  const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!
  return [errorCode, baseOffset]
}

/** One record for each partition of SPREAD. */
export const toEach = (name: string) => [0, 1, 2].map(partition => ({ partition, value: `${name}-${partition}` }))
export const valuesOf = (...names: string[]): string[] => names.flatMap(name => toEach(name).map(each => each.value))
