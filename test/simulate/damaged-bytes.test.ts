// Bits flip in old records of whole brokers, which run in simulated time.
import { test } from 'tap'
import { type Connection, connect } from '../../clients/connection.ts'
import { damageFindings } from '../../clients/operations/checks/damage.ts'
import { BROKER_PORT } from '../../clients/simulate/world/layout.ts'
import { SimulatedCluster } from '../../clients/simulate/world/world.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { createTopics } from '../../protocol/messages/create-topics.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { findCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { incrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { offsetCommit } from '../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../protocol/messages/offset-fetch.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { batchesOf } from '../../protocol/records/batch.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import type { Api, RequestDraft } from '../../protocol/schema.ts'
import { shows } from '../harness/shows.ts'
import { clearTail } from '../storage/log/state-access.ts'

const LIMIT_MS = 60_000
const TOPIC = 'payments'
const VALUES = ['pay 100', 'pay 200', 'pay 300', 'pay 400']
const WITHOUT_SCRUB = { 'moldau.log.scrub.bytes.per.second': 0 }

/** Broker 1 leads a partition with VALUES, of which no broker has any in memory. */
async function paymentsOn(brokerIds: number[], settings: Record<string, string | number>, brokers = 3) {
  const all = { 'offsets.topic.num.partitions': 1, 'moldau.tail.cache.bytes': 0, ...settings }
  const world = new SimulatedCluster({ seed: 3, brokers, settings: all })
  const client = world.client('client')
  const ask = async <A extends Api>(id: number, api: A, version: number, request: RequestDraft<A>) => {
    const connection: Connection = await world.until(connect(world.node(id).host, BROKER_PORT, client), LIMIT_MS)
    return await world.until(connection.send(api, version, request), LIMIT_MS).finally(() => connection.destroy())
  }
  const services = (id: number) => world.node(id).services!
  await world.start()
  const topics = [
    { name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds }] }
  ]
  await ask(1, createTopics, 7, { topics, timeoutMs: 9000 })
  await world.run(500)
  for (const value of VALUES) {
    const records = buildBatch({ records: [{ timestamp: client.clock.nowMs(), key: null, value: Buffer.from(value) }] })
    await ask(1, produce, 9, {
      acks: -1,
      timeoutMs: 5000,
      topicData: [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
    })
  }
  await world.run(1000)
  const fileOf = (id: number, topic: string) =>
    world
      .node(id)
      .disk.filesUnder('/')
      .find(each => each.includes(`${topic}-0`) && each.endsWith('.log'))!
  return {
    world,
    ask,
    services,
    bytesOf: (id: number) => world.node(id).disk.read(fileOf(id, TOPIC)),
    flip(id: number, text: string, topic = TOPIC): void {
      const { disk } = world.node(id)
      disk.flipBitAt(fileOf(id, topic), disk.read(fileOf(id, topic))!.indexOf(text))
      clearTail(services(id)?.catalog.get({ topic, partition: 0 }))
    },
    /** kafkajs uses version 11. */
    async read(version: number, fetchOffset: number) {
      const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 10_000 }]
      const asked = { maxWaitMs: 5000, minBytes: 1, maxBytes: 10_000, topics: [{ topic: TOPIC, partitions }] }
      const beganMs = world.nowMs
      const answer = (await ask(1, fetch, version, asked)).responses[0]!.partitions[0]!
      const bytes = answer.records ?? Buffer.alloc(0)
      const values = [...batchesOf(bytes)].flatMap(at => [...decodeRecords(bytes, at)].map(each => String(each.value)))
      return { ...answer, values, hasWaited: world.nowMs - beganMs >= 5000 }
    },
    async findings(id: number) {
      return damageFindings((await ask(id, describeCluster, 0, { includeStatus: true })).status)
    }
  }
}

test('a fetch at a damaged record gets the right one, although the other replica is damaged elsewhere', async t => {
  const { world, flip, read, bytesOf, findings } = await paymentsOn([1, 2], WITHOUT_SCRUB)
  const before = Buffer.from(bytesOf(1)!)
  flip(1, '200')
  flip(2, '300')
  t.strictSame((await read(11, 0)).values, ['pay 100'])
  shows(t, await read(11, 1), { errorCode: 0, values: VALUES.slice(1), hasWaited: false })
  await world.run(100)
  t.strictSame(bytesOf(1), before)
  t.match((await findings(1))[0]?.text, 'broker 1 has repaired 1 corrupt range')
  world.end()
})

test('the scrub repairs a follower that nobody reads', async t => {
  const { world, flip, bytesOf, services } = await paymentsOn([1, 2, 3], {})
  flip(3, '400')
  t.ok(await world.waitFor(() => services(3).repairs.counts.repaired === 1, 20_000))
  t.strictSame(bytesOf(3), bytesOf(1))
  world.end()
})

test('the scrub goes on after a restart where it was, and remembers damage', async t => {
  const { world, flip, services, ask } = await paymentsOn([1], { 'moldau.log.scrub.bytes.per.second': 65_536 }, 1)
  const records = buildBatch({
    records: [{ timestamp: world.client('c').clock.nowMs(), key: null, value: Buffer.alloc(60_000) }]
  })
  for (let count = 0; count < 10; count++)
    await ask(1, produce, 9, {
      acks: -1,
      timeoutMs: 5000,
      topicData: [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
    })
  flip(1, '200')
  await world.waitFor(() => services(1).repairs.scrub.progress > 0.7, LIMIT_MS)
  await world.until(world.node(1).stop(), LIMIT_MS)
  await world.until(world.node(1).start(), LIMIT_MS)
  const { repairs } = services(1)
  await world.run(100)
  shows(t, repairs.damage[0], { topic: TOPIC, firstOffset: 1, lastOffset: 1 })
  t.ok(await world.waitFor(() => repairs.scrub.progress === 1, LIMIT_MS))
  t.ok(repairs.scrub.checkedBytes < 400_000)
  world.end()
})

test('without a copy, readers wait and are told the offsets, until the records are given up', async t => {
  const { world, flip, read, ask, findings } = await paymentsOn([1], WITHOUT_SCRUB, 1)
  flip(1, '200')
  shows(t, await read(11, 1), { errorCode: 0, values: [], hasWaited: true })
  const told = { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, damageStartOffset: 1, damageEndOffset: 2, hasWaited: true }
  shows(t, await read(12, 1), told)
  t.strictSame((await read(11, 2)).values, VALUES.slice(2))
  await world.run(60_000)
  t.strictSame([world.heard.get('log-damaged'), world.heard.get('log-not-repaired')], [1, 1])
  const [finding] = await findings(1)
  t.match(finding?.text, 'offsets 1 to 1 of payments:0 are corrupt on broker 1')
  const [, name = '', value = ''] = /broker:1 (.*)=(.*)$/.exec(finding?.advice ?? '') ?? []
  const resources = [{ resourceType: 4, resourceName: '1', configs: [{ name, configOperation: 0, value }] }]
  await ask(1, incrementalAlterConfigs, 1, { resources })
  await world.run(100)
  t.strictSame((await read(11, 1)).values, VALUES.slice(2))
  t.strictSame(await findings(1), [])
  world.end()
})

test('a coordinator that loads a damaged offset waits for the repair', async t => {
  const { world, flip, ask, services } = await paymentsOn([1, 2, 3], WITHOUT_SCRUB)
  const coordinator = async (): Promise<number> =>
    (await ask(1, findCoordinator, 3, { key: 'bank', keyType: 0 })).nodeId
  const committed = async (id: number) => {
    const { errorCode, topics } = await ask(id, offsetFetch, 7, {
      groupId: 'bank',
      topics: [{ name: TOPIC, partitionIndexes: [0] }]
    })
    return errorCode === 0 ? topics[0]?.partitions[0]?.metadata : errorCode
  }
  await coordinator()
  await world.run(2000)
  const partitions = [{ partitionIndex: 0, committedOffset: 2, committedMetadata: 'as written' }]
  await ask(await coordinator(), offsetCommit, 8, { groupId: 'bank', topics: [{ name: TOPIC, partitions }] })
  await world.run(1000)
  const id = await coordinator()
  // Without a snapshot, the coordinator has to read its log.
  for (const { services } of world.nodes) Object.assign(services!.catalog.snapshots, { put() {} })
  await world.until(Promise.all(world.nodes.map(node => node.stop())), LIMIT_MS)
  flip(id, 'written', '__consumer_offsets')
  await world.until(Promise.all(world.nodes.map(node => node.start())), LIMIT_MS)
  await world.run(5000)
  t.equal(services(id).repairs.counts.repaired, 1)
  t.equal(await committed(await coordinator()), 'as written')
  world.end()
})
