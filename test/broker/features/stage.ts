// Three simulated brokers, and a client that sends raw requests. Nothing here retries, so that requests can be counted.
import assert from 'node:assert/strict'
import type * as KafkaJs from 'kafkajs'
import type { Test } from 'tap'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { connect } from '../../../clients/connection.ts'
import { simulatedKafka } from '../../../clients/simulate/models/kafkajs/client.ts'
import { BROKER_PORT, layoutOf } from '../../../clients/simulate/world/layout.ts'
import { simulatedRequire } from '../../../clients/simulate/world/simulated-require.ts'
import { type SimClient, SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { CONSUMER_OFFSETS, ResourceType, SHARE_GROUP_STATE } from '../../../protocol/constants.ts'
import { errorName } from '../../../protocol/errors.ts'
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { unregisterBroker } from '../../../protocol/messages/unregister-broker.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import { MemoryStore } from '../../../storage/store/memory-store.ts'
import { KAFKA_FEATURES } from '../../replication/controller/cluster.ts'

export type Settings = Readonly<Record<string, string | number | boolean>>

export const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'
const LIMIT_MS = 120_000
const KAFKA_BROKER = 9
const SETTINGS = {
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 3,
  'min.insync.replicas': 1,
  'group.initial.rebalance.delay.ms': 0,
  'log.initial.task.delay.ms': 0,
  'log.retention.check.interval.ms': 1000,
  'auto.leader.rebalance.enable': false
}

export interface StageOptions {
  readonly settings?: Settings
  /** Adds a second cluster, with the nodes 4 to 6. */
  readonly hasMirror?: boolean
}

export function assertNoErrors(results: readonly { readonly errorCode: number }[]): void {
  for (const { errorCode } of results) assert.equal(errorName(errorCode), 'NONE')
}

export class Stage {
  readonly world: SimulatedCluster
  /** Used if the settings name a store. */
  readonly store: MemoryStore
  readonly client: SimClient

  static async start(t: Test, options: StageOptions = {}): Promise<Stage> {
    const stage = new Stage(options)
    t.teardown(() => stage.world.end())
    await stage.world.start()
    await stage.done(stage.services().channel.autoCreate([CONSUMER_OFFSETS, SHARE_GROUP_STATE]))
    await stage.world.run(1000)
    return stage
  }

  private constructor({ settings = {}, hasMirror = false }: StageOptions) {
    this.world = new SimulatedCluster({
      seed: 1,
      layout: layoutOf({ brokers: 3, hasMirror }),
      settings: { ...SETTINGS, ...settings },
      tieringOf: () => ('moldau.remote.store' in settings ? { store: this.store.client() } : {})
    })
    this.client = this.world.client('client')
    this.store = new MemoryStore({ ...this.client, timeoutMs: 5000 })
  }

  services(nodeId = this.world.nodes.find(each => each.status === 'up')!.id): Services {
    return this.world.node(nodeId).services!
  }

  done<T>(work: Promise<T>): Promise<T> {
    return this.world.until(work, LIMIT_MS)
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    assert(await this.world.waitFor(holds, LIMIT_MS), `never happened: ${what}`)
  }

  topic(name: string) {
    return this.services().metadata.image.topicsByName.get(name) ?? assert.fail(`no topic ${name}`)
  }

  /** Of all groups. */
  get coordinator(): number {
    return this.topic(CONSUMER_OFFSETS).partitions[0]!.leader
  }

  async send<A extends Api>(api: A, version: number, request: RequestDraft<A>, nodeId = this.services().nodeId) {
    const connection = await this.done(connect(this.world.node(nodeId).host, BROKER_PORT, this.client))
    const response: ResponseOf<A> = await this.done(connection.send(api, version, request))
    connection.destroy()
    return response
  }

  /** Each list of `replicas` is a partition. The first replica tells the cluster. */
  async create(names: readonly string[], replicas: readonly number[][], settings: Settings = {}): Promise<void> {
    const assignments = replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value: String(value) }))
    const topics = names.map(name => ({ name, numPartitions: -1, replicationFactor: -1, assignments, configs }))
    assertNoErrors((await this.send(createTopics, 7, { topics, timeoutMs: LIMIT_MS }, replicas[0]![0])).topics)
    await this.world.run(1000)
  }

  async delete(topicNames: string[]): Promise<void> {
    assertNoErrors((await this.send(deleteTopics, 5, { topicNames, timeoutMs: LIMIT_MS })).responses)
    await this.world.run(1000)
  }

  async produce(names: readonly string[], nodeId: number, index = 0): Promise<void> {
    const record = { timestamp: this.client.clock.nowMs(), key: null, value: Buffer.alloc(100) }
    const topicData = names.map(name => ({
      name,
      partitionData: [{ index, records: buildBatch({ records: [record] }) }]
    }))
    const { responses } = await this.send(produce, 9, { acks: -1, timeoutMs: LIMIT_MS, topicData }, nodeId)
    assertNoErrors(responses.flatMap(each => each.partitionResponses))
  }

  /** Null removes the setting. */
  async set(kind: 'TOPIC' | 'GROUP', names: readonly string[], name: string, value: string | null): Promise<void> {
    const configs = [{ name, value, configOperation: value === null ? 1 : 0 }]
    const resources = names.map(resourceName => ({ resourceType: ResourceType[kind], resourceName, configs }))
    assertNoErrors((await this.send(incrementalAlterConfigs, 1, { resources })).responses)
  }

  /** Lets a share group read partition 0 from its beginning. Returns the name of the error. */
  async subscribe(groupId: string, topicName: string): Promise<string> {
    const topics = [{ topicName, partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
    const response = await this.send(alterShareGroupOffsets, 0, { groupId, topics }, this.coordinator)
    return errorName(response.errorCode || response.responses[0]!.partitions[0]!.errorCode)
  }

  /** Registers a broker with the features of Apache Kafka. Returns the function that removes it. */
  async addKafkaBroker(): Promise<() => Promise<void>> {
    const { channel, clusterId, random } = this.services()
    const listeners = [{ name: 'PLAINTEXT', host: 'kafka-broker', port: BROKER_PORT, securityProtocol: 0 }]
    const identity = { brokerId: KAFKA_BROKER, clusterId, incarnationId: random.uuid(), logDirs: [random.uuid()] }
    assertNoErrors([await this.done(channel.registerBroker({ ...identity, listeners, features: KAFKA_FEATURES }))])
    await this.world.run(1000)
    return async () => {
      assertNoErrors([await this.send(unregisterBroker, 0, { brokerId: KAFKA_BROKER })])
      await this.world.run(1000)
    }
  }

  /** Unchanged kafkajs on a machine of its own. */
  kafkajs(host = 'application'): KafkaJs.Kafka {
    const bootstrap = new Map(this.world.bootstrap.map((each, at) => [at + 1, each]))
    const room = { ...this.world.client(host), bootstrap }
    return simulatedKafka(simulatedRequire('kafkajs', room) as typeof KafkaJs, room, 'kafkajs')
  }
}
