// Restarts a broker on the same directory. Tests which data must still exist afterwards, and which deleted data must
// not return.
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { type Broker, startBroker } from '../../broker/broker.ts'
import { loadConfig } from '../../broker/config/config.ts'
import { type Connection, connect } from '../../clients/connection.ts'
import { createTopics } from '../../protocol/messages/create-topics.ts'
import { deleteTopics } from '../../protocol/messages/delete-topics.ts'
import { findCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { listOffsets } from '../../protocol/messages/list-offsets.ts'
import { offsetCommit } from '../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../protocol/messages/offset-fetch.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { type BatchDraft, buildBatch } from '../../protocol/records/builder.ts'
import { testLogger } from '../harness/brokers.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { shows } from '../harness/shows.ts'
import { eventually } from '../harness/waiting.ts'
import { FaultyFiles } from '../storage/catalog/fixture.ts'

class Lives {
  readonly directory = temporaryDirectory()
  readonly lines: { msg: string }[] = []
  readonly fatal: Error[] = []
  files = FaultyFiles.create()
  broker: Broker | null = null
  connection: Connection | null = null
  settings: string[]

  constructor(t: Test, ...set: string[]) {
    this.settings = set
    t.teardown(async () => {
      await this.stop()
    })
  }

  async start(): Promise<Connection> {
    const logger = testLogger(this.lines)
    const { config } = loadConfig({
      set: [
        'listeners=PLAINTEXT://127.0.0.1:0',
        `log.dirs=${this.directory}`,
        'offsets.topic.num.partitions=1',
        ...this.settings
      ]
    })
    this.broker = await startBroker({ config, logger, files: this.files, onFatal: error => this.fatal.push(error) })
    this.connection = await connect('127.0.0.1', this.broker.listeners[0]?.port ?? 0)
    return this.connection
  }

  async stop(): Promise<void> {
    const { broker, connection } = this
    this.broker = this.connection = null
    await connection?.close()
    await broker?.stop()
  }

  get client(): Connection {
    return this.connection as Connection
  }

  async create(name: string, numPartitions = 1): Promise<number> {
    const topics = [{ name, numPartitions, replicationFactor: -1 }]
    const response = await this.client.send(createTopics, 7, { topics, timeoutMs: 10_000 })
    return response.topics[0]!.errorCode
  }

  async remove(name: string): Promise<number> {
    const response = await this.client.send(deleteTopics, 6, { topics: [{ name }], timeoutMs: 10_000 })
    return response.responses[0]!.errorCode
  }

  async produce(name: string, value: string, draft: Partial<BatchDraft> = {}) {
    const records = buildBatch({ ...draft, records: [{ timestamp: Date.now(), key: null, value: Buffer.from(value) }] })
    const topicData = [{ name, partitionData: [{ index: 0, records }] }]
    const response = await this.client.send(produce, 9, { acks: -1, timeoutMs: 10_000, topicData })
    return response.responses[0]!.partitionResponses[0]!
  }

  async end(topic: string): Promise<number> {
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
    const response = await this.client.send(listOffsets, 7, { replicaId: -1, topics })
    return response.topics[0]!.partitions[0]!.offset
  }

  async coordinator(): Promise<void> {
    await eventually(
      () => this.client.send(findCoordinator, 4, { keyType: 0, coordinatorKeys: ['g'] }),
      response => response.coordinators[0]?.errorCode === 0
    )
  }

  async commit(groupId: string, committedOffset: number): Promise<number> {
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset }] }]
    for (;;) {
      const response = await this.client.send(offsetCommit, 8, { groupId, topics })
      const { errorCode } = response.topics[0]!.partitions[0]!
      if (errorCode !== 14 && errorCode !== 16 && errorCode !== 15) return errorCode
    }
  }

  async committed(groupId: string): Promise<number> {
    for (;;) {
      const response = await this.client.send(offsetFetch, 8, {
        groups: [{ groupId, topics: [{ name: 'orders', partitionIndexes: [0] }] }]
      })
      const { errorCode, topics } = response.groups[0]!
      if (errorCode === 0) return topics[0]!.partitions[0]!.committedOffset
    }
  }
}

test('after __consumer_offsets was deleted, old offsets do not return, and new ones survive a restart', async t => {
  const lives = new Lives(t)
  await lives.start()
  await lives.create('orders')
  await lives.coordinator()
  for (let at = 1; at <= 10; at++) t.equal(await lives.commit('old', at), 0)
  await lives.stop()
  await lives.start()
  t.equal(await lives.committed('old'), 10)
  t.equal(await lives.remove('__consumer_offsets'), 0)
  await lives.coordinator()
  t.equal(await lives.committed('old'), -1)
  for (let at = 1; at <= 5; at++) t.equal(await lives.commit('young', at), 0)
  for (let at = 1; at <= 15; at++) t.equal(await lives.commit('other', at), 0)
  t.equal(await lives.committed('young'), 5)
  // The next start finds no snapshot, as after a kill.
  const { snapshots } = lives.broker!.services.catalog
  snapshots.put = () => {}
  await lives.stop()
  await lives.start()
  t.equal(await lives.committed('young'), 5)
  t.equal(await lives.committed('old'), -1)
})

test('a topic with a damaged log can be deleted and created again', async t => {
  const lives = new Lives(t)
  await lives.start()
  await lives.create('orders')
  for (let i = 0; i < 5; i++) t.equal((await lives.produce('orders', `v${i}`)).errorCode, 0)
  await lives.stop()
  const file = join(lives.directory, 'orders-0', '00000000000000000000.log')
  const bytes = readFileSync(file)
  bytes.writeUInt8(bytes.readUInt8(100) ^ 1, 100)
  writeFileSync(file, bytes)
  rmSync(join(lives.directory, 'moldau-clean-shutdown'))
  rmSync(join(lives.directory, 'orders-0', '00000000000000000000.index'))
  await lives.start()
  t.equal((await lives.produce('orders', 'x')).errorCode, 56)
  t.equal(await lives.remove('orders'), 0)
  t.equal(await lives.create('orders'), 0)
  shows(t, await lives.produce('orders', 'y'), { errorCode: 0, baseOffset: 0 })
  await lives.stop()
  await lives.start()
  t.equal(await lives.end('orders'), 1)
})

test('a partition whose directory is missing after a restart is not created again', async t => {
  const lives = new Lives(t)
  await lives.start()
  await lives.create('orders')
  for (let i = 0; i < 5; i++) t.equal((await lives.produce('orders', `v${i}`)).errorCode, 0)
  await lives.stop()
  rmSync(join(lives.directory, 'orders-0'), { recursive: true })
  await lives.start()
  t.equal((await lives.produce('orders', 'x')).errorCode, 56)
  await lives.stop()
  await lives.start()
  t.equal((await lives.produce('orders', 'x')).errorCode, 56, 'the next start does not create it again either')
  t.equal(await lives.remove('orders'), 0)
  t.equal(await lives.create('orders'), 0)
  shows(t, await lives.produce('orders', 'y'), { errorCode: 0, baseOffset: 0 })
  t.strictSame(lives.fatal, [])
})

test('an unreadable partition.metadata makes only its own partition unavailable', async t => {
  const lives = new Lives(t)
  await lives.start()
  await lives.create('orders')
  await lives.create('others')
  await lives.produce('orders', 'v')
  await lives.stop()
  const directory = join(lives.directory, 'orders-0')
  // As after the log's first checkpoint.
  for (const name of readdirSync(directory)) if (name.startsWith('moldau-topic-')) rmSync(join(directory, name))
  writeFileSync(join(directory, 'partition.metadata'), 'garbage')
  await lives.start()
  t.equal((await lives.produce('orders', 'x')).errorCode, 56)
  t.equal((await lives.produce('others', 'x')).errorCode, 0)
  t.strictSame(lives.fatal, [])
})

test('a new cluster stores min.insync.replicas from the settings file; later edits only cause a warning', async t => {
  const asked: string[] = []
  const lives = new Lives(t)
  const warnings = async (...set: string[]) => {
    lives.settings = set
    lives.lines.length = 0
    await lives.start()
    const holds = lives.broker?.services.config.get('min.insync.replicas')
    await lives.stop()
    const said = (lives.lines as { msg: string; warning?: string }[]).filter(({ msg }) => msg === 'settings')
    asked.push(`${set} ${holds}`)
    return said.map(({ warning }) => warning)
  }
  t.strictSame(await warnings('min.insync.replicas=2'), [], 'the first start stores the value')
  t.strictSame(await warnings('min.insync.replicas= 2'), [])
  t.strictSame(await warnings(), [], 'without the setting there is no warning')
  const [line, ...more] = await warnings('min.insync.replicas=1')
  t.match(
    line,
    /^min\.insync\.replicas=1 has no effect: the cluster-wide setting is 2; .*moldau config set broker min\.insync\.replicas=1$/
  )
  t.strictSame(more, [])
  t.strictSame(asked, ['min.insync.replicas=2 2', 'min.insync.replicas= 2 2', ' 2', 'min.insync.replicas=1 2'])
})
