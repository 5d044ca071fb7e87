// Topics, records, topic settings and committed offsets of every release are intact when this build opens them.
import { readdirSync } from 'node:fs'
import kafkajs from 'kafkajs'
import type { Test } from 'tap'
import { type Broker, brokerIn, clusterIn } from '../broker.ts'
import { ALL_RELEASES, releasedFiles } from '../released-files.ts'
import { NO_EXPIRY } from '../settings.ts'
import { jsonLines } from '../shell.ts'
import { testEach } from './archives.ts'
import { committedOffsets, digestOf, type KeyAndValue, latestValues } from './records.ts'

interface PrintedRecord extends KeyAndValue {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: string
  readonly headers: readonly KeyAndValue[]
}

const TOPICS = ['codecs', 'orders', 'short', 'table']
/** The topic `short`, with and without the effect of a DeleteRecords request. */
const TRIMMED = { offsets: '0:7-40', digest: '06be564f2eabfe25' }
const UNTRIMMED = { offsets: '0:0-40', digest: '6ba6b52115b7782e' }

async function checkMetadata(t: Test, broker: Broker, short = TRIMMED): Promise<void> {
  const admin = await broker.admin()
  const topics = await admin.listTopics()
  t.strictSame(topics.filter(name => !name.startsWith('__')).sort(), TOPICS)

  const offsetsOf = async (topic: string): Promise<string[]> => {
    const partitions = await admin.fetchTopicOffsets(topic)
    return partitions.map(({ partition, low, high }) => `${partition}:${low}-${high}`).sort()
  }
  t.strictSame(await offsetsOf('codecs'), ['0:0-2', '1:0-2', '2:0-2', '3:0-2'])
  t.strictSame(await offsetsOf('orders'), ['0:0-200', '1:0-200', '2:0-200'])
  t.strictSame(await offsetsOf('short'), [short.offsets])
  t.strictSame(await offsetsOf('table'), ['0:0-1200'])
  t.strictSame(await committedOffsets(broker, 'billing', 'orders'), [11, 22, 33])

  const configNames = ['retention.ms', 'max.message.bytes']
  const orders = { type: kafkajs.ConfigResourceTypes.TOPIC, name: 'orders', configNames }
  const { resources } = await admin.describeConfigs({ resources: [orders], includeSynonyms: false })
  const settings = resources[0]!.configEntries.map(each => `${each.configName}=${each.configValue}`)
  t.strictSame(settings.sort(), ['max.message.bytes=2000000', 'retention.ms=-1'])
}

const briefLine = ({ partition, offset, value }: PrintedRecord): string => `${partition} ${offset} ${value}`

function fullLine({ partition, offset, timestamp, key, value, headers }: PrintedRecord): string {
  const pairs = headers.map(each => `${each.key}=${each.value}`)
  return `${partition} ${offset} ${new Date(timestamp).getTime()} ${key} ${value} ${pairs.join()}`
}

/** The expected digests were computed from the output of kcat, so they do not depend on moldau's own client. */
async function checkRecords(t: Test, broker: Broker, short = TRIMMED): Promise<void> {
  const records = jsonLines<PrintedRecord>(await broker.ok(`consume ${TOPICS.join(' ')} --exit -o json`))
  const recordsOf = (topic: string): PrintedRecord[] => records.filter(each => each.topic === topic)
  const digest = (lines: string[]): string => digestOf(lines.sort().join('\n'))
  t.equal(digest(recordsOf('orders').map(fullLine)), 'b899f6ffadd528ed', 'orders')
  t.equal(digest(recordsOf('short').map(briefLine)), short.digest, 'short')
  const table = Object.entries(latestValues(recordsOf('table')))
  t.equal(digest(table.map(([key, value]) => `${key}${value.length} ${value}`)), '2f7d9748cd0317cd', 'table')
  const codecs = ['0 0 gzip', '0 1 gzip2', '1 0 snappy', '1 1 snappy2', '2 0 lz4', '2 1 lz42', '3 0 zstd', '3 1 zstd2']
  t.strictSame(recordsOf('codecs').map(briefLine).sort(), codecs)
}

testEach(releasedFiles('single-clean.tgz', ...ALL_RELEASES), 'after a graceful shutdown', async (t, directory) => {
  const broker = await brokerIn(t, directory, { logDirs: readdirSync(directory), settings: NO_EXPIRY })
  await checkMetadata(t, broker)
  await checkRecords(t, broker)
})

testEach(releasedFiles('single-killed.tgz', ...ALL_RELEASES), 'after kill -9', async (t, directory, { release }) => {
  const broker = await brokerIn(t, directory, { logDirs: readdirSync(directory), settings: NO_EXPIRY })
  // 0.1.0 had not stored the new log start offset when it was killed.
  const short = release === '0.1.0' ? UNTRIMMED : TRIMMED
  await checkMetadata(t, broker, short)
  await checkRecords(t, broker, short)
})

testEach(releasedFiles('cluster-clean.tgz', ...ALL_RELEASES), 'three brokers', async (t, directory) => {
  const [broker] = await clusterIn(t, directory, { ...NO_EXPIRY, 'offsets.topic.num.partitions': 4 })
  await checkMetadata(t, broker)
  await checkRecords(t, broker)
})
