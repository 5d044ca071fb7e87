// A simulated cluster with one tiered topic of one partition, and a store in memory. Each record is a batch of its own and
// all have the same size, so that a test can count bytes in records.
import assert from 'node:assert/strict'
import type { Test } from 'tap'
import type { Services } from '../../../../../broker/handlers/base/services.ts'
import type { Partition } from '../../../../../broker/partitions/partition/partition.ts'
import { connect } from '../../../../../clients/connection.ts'
import { BROKER_PORT } from '../../../../../clients/simulate/world/layout.ts'
import type { SimNode } from '../../../../../clients/simulate/world/node.ts'
import { type SimClient, SimulatedCluster } from '../../../../../clients/simulate/world/world.ts'
import type { RemoteLog, RemoteSegment } from '../../../../../protocol/cluster/remote-log.ts'
import { ResourceType } from '../../../../../protocol/constants.ts'
import { createTopics } from '../../../../../protocol/messages/create-topics.ts'
import { fetch } from '../../../../../protocol/messages/fetch.ts'
import { incrementalAlterConfigs } from '../../../../../protocol/messages/incremental-alter-configs.ts'
import { batchesOf, lastOffset } from '../../../../../protocol/records/batch.ts'
import { type BatchDraft, buildBatch } from '../../../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../../../protocol/records/records.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../../../protocol/schema.ts'
import { remoteLogOf } from '../../../../../replication/metadata/store-state.ts'
import { keysOf } from '../../../../../storage/remote/garbage.ts'
import { listKey, partitionFolder } from '../../../../../storage/remote/keys.ts'
import { segmentsOf } from '../../../../../storage/remote/segment-lists.ts'
import { MemoryStore } from '../../../../../storage/store/memory-store.ts'

export const TOPIC = 'orders'
export const RECORD_BYTES = batchOf('', 0).length
export const SEGMENT_RECORDS = 4
export const ROUND_MS = 200
const LIMIT_MS = 60_000

type Settings = Readonly<Record<string, string | number | boolean>>

function batchOf(value: string, timestamp: number, draft: Partial<BatchDraft> = {}): Buffer {
  return buildBatch({ ...draft, records: [{ timestamp, key: null, value: Buffer.from(value.padEnd(200)) }] })
}

export function valuesOf(from: number, upto: number, mark = 'v'): string[] {
  return Array.from({ length: upto - from }, (_, index) => `${mark}${from + index}`)
}

export class TieredCluster {
  readonly world: SimulatedCluster
  readonly store: MemoryStore
  readonly #client: SimClient
  topicId = ''

  static async start(
    t: Test,
    o: { brokers?: number; replicas?: number; topic?: Settings; settings?: Settings } = {}
  ): Promise<TieredCluster> {
    const cluster = new TieredCluster(o.brokers ?? 1, o.settings ?? {})
    t.teardown(() => cluster.world.end())
    await cluster.world.start()
    await cluster.create(o.topic ?? {}, o.replicas)
    return cluster
  }

  private constructor(brokers: number, settings: Settings) {
    const listLimits = { inlineMax: 2, listSegments: 4, listsMax: 3 }
    this.world = new SimulatedCluster({
      seed: 1,
      brokers,
      tieringOf: () => ({ store: this.store.client(), listLimits }),
      settings: {
        'moldau.remote.store': 'file:///unused',
        'moldau.remote.backup.interval.ms': -1,
        'remote.log.manager.task.interval.ms': ROUND_MS,
        'log.retention.check.interval.ms': ROUND_MS,
        'log.initial.task.delay.ms': 0,
        'auto.leader.rebalance.enable': false,
        ...settings
      }
    })
    this.#client = this.world.client('client')
    this.store = new MemoryStore({ ...this.#client, timeoutMs: 5000 })
    this.store.faults.latencyMs = 2
  }

  async create(settings: Settings, replicationFactor = this.world.nodes.length): Promise<void> {
    const all = {
      'remote.storage.enable': true,
      'internal.segment.bytes': SEGMENT_RECORDS * RECORD_BYTES,
      'local.retention.bytes': RECORD_BYTES,
      'min.insync.replicas': 1,
      ...settings
    }
    const configs = Object.entries(all).map(([name, value]) => ({ name, value: String(value) }))
    const topic = { name: TOPIC, numPartitions: 1, replicationFactor, configs }
    const [created] = (await this.send(createTopics, 7, { topics: [topic], timeoutMs: 10_000 }, this.#up[0])).topics
    assert.equal(created!.errorMessage, null)
    this.topicId = created!.topicId
    await this.until('a leader', () => this.leaderNode !== undefined)
  }

  get #up(): SimNode[] {
    return this.world.nodes.filter(each => each.status === 'up')
  }

  get leaderNode(): SimNode | undefined {
    return this.#up.find(each => each.services!.partitions.locate(TOPIC, null, 0).partition !== null)
  }

  get services(): Services {
    return (this.leaderNode ?? this.#up[0]!).services!
  }

  get leader(): Partition {
    return this.replicaOn(this.leaderNode!)
  }

  replicaOn(node: SimNode): Partition {
    return node.services!.partitions.get(this.topicId, 0)!
  }

  get remote(): RemoteLog {
    return remoteLogOf(this.services.metadata.image, { topicId: this.topicId, partition: 0 })
  }

  get folder(): string {
    return partitionFolder({ topicId: this.topicId, partition: 0 })
  }

  async send<A extends Api>(
    api: A,
    version: number,
    request: RequestDraft<A>,
    node = this.leaderNode
  ): Promise<ResponseOf<A>> {
    const connection = await this.world.until(connect(node!.host, BROKER_PORT, this.#client), LIMIT_MS)
    return await this.world.until(connection.send(api, version, request), LIMIT_MS).finally(() => connection.destroy())
  }

  async set(settings: Settings, resourceType: number = ResourceType.TOPIC): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({
      name,
      configOperation: 0,
      value: String(value)
    }))
    const resources = [{ resourceType, resourceName: resourceType === ResourceType.TOPIC ? TOPIC : '', configs }]
    assert.equal((await this.send(incrementalAlterConfigs, 1, { resources })).responses[0]!.errorCode, 0)
  }

  /** Appends records whose values name their offsets, and waits until they are committed. */
  async produce(count: number, mark = 'v', draft: Partial<BatchDraft> = {}): Promise<void> {
    const { leader } = this
    const from = leader.logEndOffset
    for (const value of valuesOf(from, from + count, mark)) {
      const end = leader.append(batchOf(value, this.nowMs, draft))
      // A log starts no second segment before its directory exists.
      if (end === 1 || end === from + count) await this.until('the commit', () => leader.highWatermark === end)
    }
  }

  get nowMs(): number {
    return this.#client.clock.nowMs()
  }

  /** The values from the log start to the high watermark, as a consumer gets them. */
  async consume(): Promise<string[]> {
    const values: string[] = []
    for (let fetchOffset = this.leader.logStartOffset, tries = 0; fetchOffset < this.leader.highWatermark;) {
      const { errorCode, records } = await this.fetch(fetchOffset)
      assert(errorCode === 0 && ++tries < 1000, `error ${errorCode} at offset ${fetchOffset}`)
      for (const at of batchesOf(records!)) {
        for (const { value } of decodeRecords(records!, at, {})) values.push(String(value).trim())
        fetchOffset = lastOffset(records!, at) + 1
      }
    }
    return values
  }

  async fetch(fetchOffset: number, isolationLevel = 0) {
    const topics = [{ topic: TOPIC, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }] }]
    const request = { maxWaitMs: 500, minBytes: 1, maxBytes: 1 << 20, isolationLevel, topics }
    return (await this.send(fetch, 12, request)).responses[0]!.partitions[0]!
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    assert(await this.world.waitFor(holds, LIMIT_MS), `never happened: ${what}`)
  }

  uploadedTo(offset: number): Promise<void> {
    return this.until(`an upload to ${offset}`, () => this.remote.endOffset >= offset)
  }

  rounds(count = 3): Promise<void> {
    return this.world.run(count * ROUND_MS)
  }

  /** Kills the leader, and waits for the next one, which is the same broker if it is the only one. */
  async killLeader(): Promise<SimNode> {
    const node = this.leaderNode!
    node.kill()
    if (this.#up.length === 0) await this.world.start()
    await this.until('a new leader', () => this.leaderNode !== undefined)
    return node
  }

  async segments(): Promise<RemoteSegment[]> {
    const read = async (all: RemoteSegment[]): Promise<RemoteSegment[]> => {
      for await (const segments of segmentsOf(this.store, this.folder, this.remote)) all.push(...segments)
      return all
    }
    return await this.world.until(read([]), LIMIT_MS)
  }

  /** The keys below `topics/` that the remote log does not name, and those that it names and the store lacks. */
  async differences(): Promise<{ extra: string[]; missing: string[] }> {
    const lists = this.remote.lists.map(each => listKey(this.folder, each))
    const named = [...lists, ...keysOf(this.folder, await this.segments())]
    const stored = this.store.keys('topics/')
    return { extra: stored.filter(key => !named.includes(key)), missing: named.filter(key => !stored.includes(key)) }
  }
}

export const NO_DIFFERENCES = { extra: [], missing: [] }
