// MirrorMaker 2 copies a topic from the cluster `east` to the cluster `west`, where it is called `east.TOPIC`. Its
// records get other offsets there, so the offsets of groups must be translated.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import kafkajs, { type Admin, type Kafka } from 'kafkajs'
import { classPathOf } from '../../../scripts/kafka/downloads.ts'
import { createTopics } from '../frame/cluster-requests.ts'
import { checkHealth } from '../frame/health.ts'
import { JavaServer, writeProperties } from '../frame/java-server.ts'
import { type Read, read, send } from '../frame/kafkajs-client.ts'
import type { Checks, Suite, Target } from '../frame/suite.ts'
import { startBroker } from '../frame/target.ts'
import { patientKafka } from '../frame/transaction-clients.ts'
import { transactionSettings } from '../transactions/transactions.ts'
import { NO_CONNECT, QUICK_WORKER } from './connect.ts'

const LONG = { limitMs: 300_000 }
const RECORDS = 1000
/** So many records are deleted before MirrorMaker starts. */
const DELETED = 100
const GROUP = 'billing'
const RETENTION = { 'retention.ms': '123456789' }

export const mirrorMaker: Suite = {
  name: 'mirror-maker',
  settings: { ...transactionSettings, 'auto.create.topics.enable': 'false' },
  async run(target, checks) {
    const classPath = classPathOf('connect')
    if (classPath === undefined) return checks.skip('all', NO_CONNECT)
    const west = await startBroker({ kind: 'moldau' }, join(target.scratch, 'west'), mirrorMaker.settings)
    const file = writeSettings(target, west.bootstrap)
    const program = new JavaServer(classPath, 'org.apache.kafka.connect.mirror.MirrorMaker', file)
    const [from, to] = [target, west].map(({ bootstrap }) => sideOf(bootstrap)) as [Side, Side]
    try {
      await Promise.all([from.admin.connect(), to.admin.connect()])
      await checkCopy({ from, to, program, topic: `${target.tag}-orders` }, checks)
      await checkHealth(west, target.scratch, checks)
    } finally {
      await program.stop('SIGKILL')
      await Promise.all([from.admin.disconnect(), to.admin.disconnect()])
      await west.stop()
    }
  }
}

interface Side {
  readonly bootstrap: string
  readonly kafka: Kafka
  readonly admin: Admin
}

interface Scene {
  readonly from: Side
  readonly to: Side
  readonly program: JavaServer
  readonly topic: string
}

function sideOf(bootstrap: string): Side {
  const kafka = patientKafka(bootstrap)
  return { bootstrap, kafka, admin: kafka.admin() }
}

function writeSettings({ bootstrap, scratch, tag }: Target, west: string): string {
  const topics = ['checkpoints.topic', 'heartbeats.topic', 'offset-syncs.topic']
  const stores = ['config.storage', 'offset.storage', 'status.storage']
  const tasks = ['refresh.topics', 'refresh.groups', 'sync.topic.configs', 'sync.group.offsets', 'emit.checkpoints']
  const ofWorkers = Object.entries(QUICK_WORKER).flatMap(([key, value]) =>
    ['east', 'west'].map(name => [`${name}.${key}`, value])
  )
  return writeProperties(join(scratch, 'mirror-maker.properties'), {
    clusters: 'east,west',
    'east.bootstrap.servers': bootstrap,
    'west.bootstrap.servers': west,
    'east->west.enabled': true,
    'east->west.topics': `${tag}-.*`,
    'sync.group.offsets.enabled': true,
    // Every record's new offset is noted, so that the translation is exact.
    'offset.lag.max': 0,
    'replication.factor': 1,
    'plugin.discovery': 'service_load',
    ...Object.fromEntries(ofWorkers),
    ...Object.fromEntries([...topics, ...stores].map(name => [`${name}.replication.factor`, 1])),
    ...Object.fromEntries(tasks.map(name => [`${name}.interval.seconds`, 1]))
  })
}

async function checkCopy(scene: Scene, checks: Checks): Promise<void> {
  const { from, to, program, topic } = scene
  const copy = `east.${topic}`
  const check = (name: string, body: () => Promise<unknown>) => checks.check(name, body, LONG)
  await createTopics(from.bootstrap, [topic], 1, RETENTION)
  const messages = Array.from({ length: RECORDS }, (_, i) => ({
    key: `k${i}`,
    value: `v${i}`,
    headers: { at: `${i}` }
  }))
  await send(from.kafka, topic, messages)
  await from.admin.fetchTopicOffsets(topic) // kafkajs deletes records only of a topic that it knows.
  await from.admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: String(DELETED) }] })
  await from.admin.setOffsets({ groupId: GROUP, topic, partitions: [{ partition: 0, offset: String(RECORDS) }] })
  program.start()
  await check("records arrive with their keys, headers and timestamps, and with the topic's settings", async () => {
    await untilRecords(scene, copy, RECORDS - DELETED)
    const [sent, arrived] = await Promise.all([
      read(from.kafka, topic, RECORDS - DELETED),
      read(to.kafka, copy, RECORDS - DELETED)
    ])
    assert.deepEqual(arrived.map(contentOf), sent.map(contentOf))
    const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: copy, configNames: Object.keys(RETENTION) }]
    const described = await to.admin.describeConfigs({ resources, includeSynonyms: false })
    assert.equal(described.resources[0]?.configEntries[0]?.configValue, RETENTION['retention.ms'])
  })
  await check('heartbeats arrive', () => untilRecords(scene, 'east.heartbeats', 1))
  await check('a checkpoint translates the offset of a group, which continues at the next record', async () => {
    await untilRecords(scene, 'east.checkpoints.internal', 1)
    await program.until('the translated offset', async () => {
      const [committed] = await to.admin.fetchOffsets({ groupId: GROUP, topics: [copy] })
      return committed?.partitions[0]?.offset === String(RECORDS - DELETED) || undefined
    })
    await send(from.kafka, topic, [{ value: 'next' }])
    await untilRecords(scene, copy, RECORDS - DELETED + 1)
    assert.deepEqual(
      (await read(to.kafka, copy, 1, { groupId: GROUP })).map(each => String(each.value)),
      ['next']
    )
  })
  await check('an added partition follows', async () => {
    await from.admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] })
    await program.until('two partitions', async () => {
      return (await to.admin.fetchTopicMetadata({ topics: [copy] })).topics[0]?.partitions.length === 2 || undefined
    })
  })
}

function contentOf({ key, value, headers, timestamp }: Read): object {
  return { key, value, headers, timestamp }
}

async function untilRecords({ to, program }: Scene, topic: string, count: number): Promise<void> {
  await program.until(`the topic ${topic}`, async () => (await to.admin.listTopics()).includes(topic) || undefined)
  await program.until(`${count} records in ${topic}`, async () => {
    const [end] = await to.admin.fetchTopicOffsets(topic).catch(() => []) // The new topic may have no leader yet.
    return Number(end?.high) >= count || undefined
  })
}
