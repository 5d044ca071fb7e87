// Three brokers use the same data directory, one after the other: moldau, Apache Kafka, and moldau again. Each broker
// reads the records, topics, settings, groups and transactions of its predecessor. Then moldau is killed, and Kafka
// must refuse the directory until moldau has recovered it. At the end Kafka is killed, and moldau recovers.
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Kafka } from 'kafkajs'
import { run } from '../../../scripts/kafka/process.ts'
import { kafkaOf, read, send } from '../frame/kafkajs-client.ts'
import type { Suite, Target } from '../frame/suite.ts'
import { until } from '../frame/suite.ts'
import { KAFKA_ENV, type RunningBroker, startBroker } from '../frame/target.ts'
import { noTools } from '../java/tools.ts'
import { MovedGroups } from './move-groups.ts'
import { MovedTransactions } from './move-transactions.ts'

const settings = {
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
  'share.coordinator.state.topic.num.partitions': '1',
  'group.streams.initial.rebalance.delay.ms': '0',
  'num.partitions': '1'
}
const TOPICS = ['plain', 'compacted']

export const move: Suite = {
  name: 'move',
  settings,
  async run(target, checks) {
    const { tools, kind, scratch } = target
    if (tools === undefined) return checks.skip('all', noTools)
    if (kind !== 'moldau') return checks.notApplicable('all', 'this suite starts its own broker')
    const home = join(scratch, 'home')
    // With a store, the metadata log has entries of a kind that Kafka does not know.
    const store = join(scratch, 'store')
    mkdirSync(store)
    const moldau = () =>
      startBroker({ kind: 'moldau' }, home, { ...settings, 'moldau.remote.store': pathToFileURL(store).href })
    const kafka = () => startKafkaOn(tools.program, home)
    const transactions = new MovedTransactions()
    const groups = new MovedGroups()
    let written = 0
    const live = async (name: string, start: () => Promise<RunningBroker>, isKilled = false): Promise<boolean> =>
      checks.check(
        name,
        async () => {
          const broker = await start()
          try {
            await prove({ ...target, bootstrap: broker.bootstrap }, written)
            await groups.continueOn(broker.bootstrap)
            await transactions.continueOn(broker.bootstrap)
            written += 100
          } finally {
            await (isKilled ? broker.kill() : broker.stop())
          }
        },
        { limitMs: 120_000 }
      )
    const steps = [
      () => live('moldau fills the directory', moldau),
      () => live('Apache Kafka goes on with it', kafka),
      () => live('moldau takes it back, and is killed', moldau, true),
      () => checks.check('Apache Kafka refuses it', () => expectRefusal(tools.program, home), { limitMs: 120_000 }),
      () => live('moldau recovers it', moldau),
      () => live('Apache Kafka goes on again, and is killed', kafka, true),
      () => live('and moldau once more', moldau)
    ]
    // After the first failure, the suite ends: the next broker could not continue with the directory.
    for (const step of steps) if (!(await step())) return
  }
}

/** Checks that all earlier data is there, and that the broker accepts a hundred more records and commits. */
export async function prove(target: Target, before: number): Promise<void> {
  const client = kafkaOf(target)
  if (before === 0) await prepare(client)
  const values = (from: number, count: number) => Array.from({ length: count }, (_, i) => `value-${from + i}`)
  for (const topic of TOPICS) {
    if (before > 0) await expectAll(client, topic, values(0, before))
    await send(
      client,
      topic,
      values(before, 100).map(value => ({ key: value, value })),
      { acks: -1 }
    )
    await expectAll(client, topic, values(0, before + 100))
  }
  // The group has committed its offsets on the previous broker, and must continue at these offsets.
  const fresh = await read(client, 'plain', 100, { groupId: 'movers' })
  assert.deepEqual(
    fresh.map(message => String(message.value)),
    values(before, 100)
  )
  await describe(client, before + 100)
}

async function prepare(client: Kafka): Promise<void> {
  const admin = client.admin()
  await admin.connect()
  const configEntries = [{ name: 'cleanup.policy', value: 'compact' }]
  await admin.createTopics({
    topics: [{ topic: 'plain' }, { topic: 'compacted', configEntries }],
    waitForLeaders: false
  })
  // Apache Kafka responds before its brokers know the topics.
  await until('the topics are known', 30_000, async () => (await admin.listTopics()).includes('compacted') || undefined)
  await admin.disconnect()
}

async function expectAll(client: Kafka, topic: string, values: string[]): Promise<void> {
  const messages = await read(client, topic, values.length)
  assert.deepEqual(
    messages.map(message => String(message.value)),
    values
  )
  assert.deepEqual(
    messages.map(message => message.offset),
    values.map((_, i) => String(i))
  )
}

async function describe(client: Kafka, end: number): Promise<void> {
  const admin = client.admin()
  await admin.connect()
  try {
    assert.deepEqual((await admin.listTopics()).filter(name => TOPICS.includes(name)).sort(), [...TOPICS].sort())
    const [offsets] = await admin.fetchOffsets({ groupId: 'movers', topics: ['plain'] })
    assert.equal(offsets?.partitions[0]?.offset, String(end))
    const { resources } = await admin.describeConfigs({
      includeSynonyms: false,
      resources: [{ type: 2, name: 'compacted', configNames: ['cleanup.policy'] }]
    })
    assert.equal(resources[0]?.configEntries[0]?.configValue, 'compact')
  } finally {
    await admin.disconnect()
  }
}

/** Uses the settings file of Kafka's earlier start. */
async function expectRefusal(program: string, home: string): Promise<void> {
  const ended = await run(program, ['kafka.Kafka', join(home, 'kafka', '1.properties')], { env: KAFKA_ENV })
  assert.equal(ended.code, 1)
  assert.match(
    ended.stdout + ended.stderr,
    /'(in-use-by-moldau|unreplayed-journal)' is not in the form of topic-partition/
  )
}

/** Starts Apache Kafka on the same directory, with the settings file that moldau used. */
async function startKafkaOn(program: string, home: string): Promise<RunningBroker> {
  const folder = join(home, 'kafka')
  mkdirSync(folder, { recursive: true })
  const given = readFileSync(join(home, 'server.properties'), 'utf8')
  const more = Object.entries(settings).map(([key, value]) => `${key}=${value}\n`)
  writeFileSync(join(folder, '1.properties'), given + more.join(''))
  const bootstrap = /^advertised\.listeners=PLAINTEXT:\/\/(.*)$/m.exec(given)?.[1] ?? ''
  const started = await run(program, ['restart', folder, '1'], { env: KAFKA_ENV })
  assert.equal(started.code, 0, started.stderr)
  const end = (how: string) => async (): Promise<void> => {
    await run(program, [how, folder, '1'])
  }
  const admin = kafkaOf({ bootstrap }).admin({ retry: { retries: 0 } })
  await until('Apache Kafka answers', 60_000, async () => {
    try {
      await admin.connect()
      const { brokers } = await admin.describeCluster()
      return brokers.length > 0 || undefined
    } catch {
      return undefined // Apache Kafka is still starting.
    }
  })
  await admin.disconnect()
  return {
    bootstrap,
    controllers: undefined,
    httpAddresses: [],
    dataDirectory: join(home, 'data'),
    nodes: [],
    stop: end('stop'),
    kill: end('kill')
  }
}
