// Writes the archives for data/topics.test.ts.
import kafkajs, { type ITopicConfig, type Producer } from 'kafkajs'
import { type Broker, brokerIn, clientConfig, clusterIn } from '../broker.ts'
import { range, timeOf } from '../data/records.ts'
import { required } from '../package.ts'
import { NO_EXPIRY } from '../settings.ts'
import type { Writer } from './workspace.ts'

const entriesOf = (settings: Record<string, string>) =>
  Object.entries(settings).map(([name, value]) => ({ name, value }))

const TOPICS: readonly ITopicConfig[] = [
  { topic: 'orders', numPartitions: 3 },
  {
    topic: 'table',
    numPartitions: 1,
    configEntries: entriesOf({
      'cleanup.policy': 'compact',
      'segment.bytes': '1048576',
      'min.cleanable.dirty.ratio': '0.01'
    })
  },
  {
    topic: 'short',
    numPartitions: 1,
    configEntries: entriesOf({
      'retention.ms': '-1',
      'segment.bytes': '1048576',
      'message.timestamp.type': 'LogAppendTime'
    })
  },
  { topic: 'codecs', numPartitions: 4 },
  { topic: 'gone', numPartitions: 1 }
]

async function produceRecords(producer: Producer): Promise<void> {
  for (const batch of range(0, 30)) {
    const messages = range(0, 20).map(index => ({
      partition: (batch + index) % 3,
      key: `k${(batch * 20 + index) % 17}`,
      value: `order ${batch * 20 + index}`,
      headers: { n: String(index) },
      timestamp: String(timeOf(batch) + index)
    }))
    await producer.send({ topic: 'orders', messages })
  }
  for (const batch of range(0, 60)) {
    const messages = range(0, 20).map(index => {
      const isTombstone = batch === 59 && index % 5 === 0
      return { key: `id-${index}`, value: isTombstone ? null : `v${batch}-${'x'.repeat(1900)}` }
    })
    await producer.send({ topic: 'table', messages })
  }
  for (const batch of range(0, 40)) {
    await producer.send({ topic: 'short', messages: [{ value: `s${batch} ${'y'.repeat(60_000)}` }] })
  }
  await producer.send({ topic: 'gone', messages: [{ value: 'x' }] })
}

/** Uses moldau/kafkajs, because stock kafkajs supports only gzip. */
async function produceCompressed(broker: Broker): Promise<void> {
  const { Kafka, CompressionTypes } = required('moldau/kafkajs')
  const producer = await broker.connect(new Kafka(clientConfig(broker.bootstrap)).producer())
  const codecs = ['GZIP', 'Snappy', 'LZ4', 'ZSTD'] as const
  for (const [partition, codec] of codecs.entries()) {
    const messages = [codec, `${codec}2`].map(text => ({ partition, value: text.toLowerCase() }))
    await producer.send({ topic: 'codecs', compression: CompressionTypes[codec], messages })
  }
}

async function fill(broker: Broker, replicationFactor: number): Promise<void> {
  const admin = await broker.admin()
  await admin.createTopics({ topics: TOPICS.map(each => ({ ...each, replicationFactor })) })
  await produceRecords(await broker.producer())
  await produceCompressed(broker)
  await admin.deleteTopics({ topics: ['gone'] })
  await admin.deleteTopicRecords({ topic: 'short', partitions: [{ partition: 0, offset: '7' }] })
  const partitions = ['11', '22', '33'].map((offset, partition) => ({ partition, offset }))
  await admin.setOffsets({ groupId: 'billing', topic: 'orders', partitions })
  const configEntries = entriesOf({ 'retention.ms': '-1', 'max.message.bytes': '2000000' })
  const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: 'orders', configEntries }]
  await admin.alterConfigs({ resources, validateOnly: false })
}

export const writeCleanBroker: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory, { settings: NO_EXPIRY })
  await fill(broker, 1)
  await broker.stop()
  workspace.pack('single-clean.tgz', 'data')
}

export const writeKilledBroker: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory, { settings: NO_EXPIRY })
  await fill(broker, 1)
  await broker.kill()
  workspace.pack('single-killed.tgz', 'data')
}

export const writeCluster: Writer = async (t, workspace) => {
  const brokers = await clusterIn(t, workspace.directory, { ...NO_EXPIRY, 'offsets.topic.num.partitions': 4 })
  await fill(brokers[0], 3)
  await Promise.all(brokers.map(each => each.stop()))
  workspace.pack('cluster-clean.tgz', 'data-1', 'data-2', 'data-3')
}
