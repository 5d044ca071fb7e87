// A complete broker with several log directories on an in-memory disk. The test can cut the broker's power and damage
// the disk.

import assert from 'node:assert/strict'
import type { Test } from 'tap'
import { type Broker, startBroker } from '../../../broker/broker.ts'
import { loadConfig } from '../../../broker/config/config.ts'
import { nodeNetwork } from '../../../broker/net/network.ts'
import { wholeBatches } from '../../../broker/partitions/whole-batches.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { connect } from '../../../clients/connection.ts'
import { clockOf, Incarnation } from '../../../clients/launch/in-process/life.ts'
import { Links } from '../../../clients/launch/in-process/links.ts'
import { IncarnationNetwork } from '../../../clients/launch/in-process/network.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import { errorName } from '../../../protocol/errors.ts'
import { alterReplicaLogDirs } from '../../../protocol/messages/alter-replica-log-dirs.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { batchesOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import { MemoryKeyStores } from '../../../storage/catalog/directory/snapshot-cache.ts'
import { MemoryFiles, unixPath } from '../../../storage/files/files-memory.ts'
import type { CrashKind } from '../../../storage/files/memory-disk.ts'
import { seededRandom } from '../../harness/random.ts'
import { until } from '../../harness/waiting.ts'

export const RATE = 'replica.alter.log.dirs.io.max.bytes.per.second'
const SETTINGS = [
  'listeners=PLAINTEXT://127.0.0.1:0',
  'log.dirs=/a,/b',
  'metadata.log.dir=/m',
  'broker.heartbeat.interval.ms=20'
]

export class DiskNode {
  files = new MemoryFiles({ later: complete => void setImmediate(complete) })
  /** The events that the current broker process has logged. */
  events: string[] = []
  fatal: Error | null = null
  readonly #settings: readonly string[]
  readonly #stores = new MemoryKeyStores()
  #life = new Incarnation()
  #broker: Broker | null = null

  constructor(t: Test, ...settings: string[]) {
    this.#settings = settings
    t.teardown(() => this.cutPower())
  }

  get services(): Broker['services'] {
    return (this.#broker ?? assert.fail('not started')).services
  }

  get isDead(): boolean {
    return this.#life.isDead
  }

  async start(...more: string[]): Promise<this> {
    const { config } = loadConfig({ set: [...SETTINGS, ...this.#settings, ...more] })
    const events: string[] = []
    this.events = events
    this.#life = new Incarnation()
    this.#broker = await startBroker({
      config,
      logger: createLogger({ level: 'info', to: { write: line => events.push(JSON.parse(line).msg) } }),
      clock: clockOf(this.#life, systemClock),
      network: new IncarnationNetwork(this.#life, config.nodeId, new Links(), nodeNetwork),
      files: this.files,
      openKeyStore: this.#stores.open,
      onFatal: error => {
        this.fatal = error
      }
    })
    return this
  }

  async stop(): Promise<void> {
    await this.#broker?.stop()
  }

  cutPower(kind: CrashKind = 'drop', seed = 1): void {
    this.files = this.files.crash(seededRandom(seed), kind)
    this.#stores.crash()
    void this.#life.end()
  }

  /** Makes every later access to a log directory fail. */
  breakDisk(directory: string): void {
    for (const operation of ['open', 'write', 'read', 'sync', 'rename'] as const) {
      this.files.inject({ operation, path: `${directory}/`, code: 'EIO' })
    }
  }

  async send<A extends Api>(api: A, request: RequestDraft<A>): Promise<ResponseOf<A>> {
    const connection = await connect('127.0.0.1', this.#broker?.listeners[0]?.port ?? 0)
    return await connection.send(api, api.versions[1], request).finally(() => connection.close())
  }

  async create(name: string, brokerIds = [1], settings: Record<string, string> = {}): Promise<void> {
    const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value }))
    const topic = { name, numPartitions: -1, replicationFactor: -1, assignments: [{ brokerIds }], configs }
    const [created] = (await this.send(createTopics, { topics: [topic], timeoutMs: 10_000 })).topics
    assert.equal(created?.errorMessage, null)
  }

  /** Changes a setting of this broker. Returns the error message, or null. */
  async set(name: string, value: string | null): Promise<string | null | undefined> {
    const configs = [{ name, value, configOperation: value === null ? 1 : 0 }]
    const resources = [{ resourceType: ResourceType.BROKER, resourceName: `${this.services.nodeId}`, configs }]
    return (await this.send(incrementalAlterConfigs, { resources })).responses[0]?.errorMessage
  }

  /** Appends a record to partition 0 and waits for its commit. Returns the name of the error code. */
  async write(topic: string, value: string): Promise<string> {
    const { partition, errorCode } = this.services.partitions.locate(topic, null, 0)
    if (partition === null) return errorName(errorCode)
    const records = [{ timestamp: Date.now(), key: Buffer.from('key'), value: Buffer.from(value) }]
    const result = partition.appendAsLeader(buildBatch({ records }), 'client')
    if (result.kind === 'refused') return errorName(result.errorCode)
    return errorName(await new Promise(done => partition.whenCommitted(result.lastOffset + 1, { done })))
  }

  /** The values in this broker's replica of partition 0. */
  async read(topic: string): Promise<string[]> {
    const log = this.services.catalog.get({ topic, partition: 0 }) ?? assert.fail('no log')
    const values: string[] = []
    for await (const bytes of wholeBatches(log, log.logStartOffset, log.logEndOffset)) {
      for (const at of batchesOf(bytes)) for (const { value } of decodeRecords(bytes, at)) values.push(`${value}`)
    }
    return values
  }

  /** Returns the name of the error code. */
  async move(name: string, path: string): Promise<string> {
    const { results } = await this.send(alterReplicaLogDirs, { dirs: [{ path, topics: [{ name, partitions: [0] }] }] })
    return errorName(results[0]?.partitions[0]?.errorCode ?? -1)
  }

  /** The topics in each log directory, according to DescribeLogDirs. */
  async layout(): Promise<Record<string, string>> {
    const { results } = await this.send(describeLogDirs, { topics: null })
    return Object.fromEntries(
      results.map(({ logDir, errorCode, topics }) => {
        const names = topics.map(({ name, partitions }) => (partitions[0]?.isFutureKey ? `future ${name}` : name))
        return [unixPath(logDir), errorCode === 0 ? names.join() : errorName(errorCode)]
      })
    )
  }

  /** The metadata of partition 0. */
  stateOf(topic: string) {
    return this.services.metadata.image.topicsByName.get(topic)?.partitions[0] ?? assert.fail('no partition')
  }

  async logged(event: string, count = 1): Promise<void> {
    await until(() => this.events.filter(each => each === event).length >= count)
  }
}

/** A single broker with the topic `one` in /a and the topic `two` in /b. Each topic has the record `old`. */
export async function nodeWithTopics(t: Test, ...settings: string[]): Promise<DiskNode> {
  const node = await new DiskNode(t, ...settings).start()
  for (const topic of ['one', 'two']) {
    await node.create(topic, [1], { 'internal.segment.bytes': '1024' })
    assert.equal(await node.write(topic, 'old'), 'NONE')
  }
  return node
}
