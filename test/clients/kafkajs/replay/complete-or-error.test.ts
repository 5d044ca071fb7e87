// `kafka.replay()`, `moldau consume` and `moldau replay` read the same random range. Some timestamps are far off. An open
// transaction holds all three back while the log changes. Each delivers the whole range, or says that it has not.
import type { Producer, Transaction } from 'kafkajs'
import { test } from 'tap'
import type { RunningCluster } from '../../../../clients/index.ts'
import type { KafkaWithReplay, ReplayOptions } from '../../../../clients/kafkajs/types.ts'
import { byForm } from '../../../form.ts'
import { startCluster } from '../../../harness/brokers.ts'
import { type SeededRandom, seededRandom } from '../../../harness/random.ts'
import { until } from '../../../harness/waiting.ts'
import { start } from '../../commands/command-process.ts'
import { Stage } from '../stage.ts'

const NOW_MS = Date.now()
const YEAR_MS = 365 * 86_400_000
const TOPIC_SETTINGS = {
  'unclean.leader.election.enable': 'true',
  'min.insync.replicas': '1',
  'retention.ms': '-1',
  'internal.segment.bytes': '400',
  'message.timestamp.after.max.ms': String(2 * YEAR_MS)
}

class Log {
  /** Their indexes are their offsets, up to the first marker. */
  readonly written: { value: string; timestamp: number; isInTransaction: boolean }[] = []
  readonly stage: Stage
  readonly #random: SeededRandom

  constructor(stage: Stage, random: SeededRandom) {
    this.stage = stage
    this.#random = random
  }

  async create(): Promise<void> {
    const { admin, topic } = this.stage
    const configEntries = Object.entries(TOPIC_SETTINGS).map(([name, value]) => ({ name, value }))
    await admin.createTopics({
      topics: [{ topic, configEntries, replicaAssignment: [{ partition: 0, replicas: [2, 3] }] }]
    })
  }

  async write(batches: number, transaction?: Transaction): Promise<void> {
    const { below } = this.#random
    const sender: Pick<Producer, 'send'> = transaction ?? (await this.stage.producer({ idempotent: true }))
    for (let left = batches; left > 0; left--) {
      const records = [0, 1, 2].map(index => {
        const number = this.written.length + index
        const errorMs = [YEAR_MS, -YEAR_MS, -below(90)][below(20)] ?? 0
        return {
          value: String(number),
          timestamp: NOW_MS + number + errorMs,
          isInTransaction: transaction !== undefined
        }
      })
      const messages = records.map(({ value, timestamp }) => ({ value, timestamp: String(timestamp) }))
      await sender.send({ topic: this.stage.topic, messages })
      this.written.push(...records)
    }
  }
}

const CHANGES: Record<string, (log: Log, cluster: RunningCluster, transaction: Transaction) => Promise<void>> = {
  commit: (_, __, transaction) => transaction.commit(),
  abort: (_, __, transaction) => transaction.abort(),
  async failover(_, cluster, transaction) {
    await cluster.kill(2)
    await transaction.commit()
  },
  async trim({ stage: { admin, topic } }, _, transaction) {
    await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '70' }] })
    await transaction.commit()
  },
  async 're-creation'(log) {
    await log.stage.admin.deleteTopics({ topics: [log.stage.topic] })
    await log.create()
    await log.write(40)
  },
  async truncation(log, cluster) {
    await cluster.kill(2)
    await cluster.restart(3)
    await log.write(40)
  }
}
const HARMLESS = ['commit', 'abort', 'failover']

interface Reader {
  isWaiting(): boolean
  /** The values, or the error or warning. */
  readonly outcome: Promise<string[] | string>
}

function inLibrary(kafka: KafkaWithReplay, options: ReplayOptions) {
  const replay = kafka.replay({ ...options, batches: false })
  const read = async (): Promise<string[]> => {
    const values: string[] = []
    for await (const { message } of replay) values.push(String(message.value))
    return values
  }
  return {
    replay,
    isWaiting: () => replay.position !== undefined,
    outcome: read().catch(error => String(error.message))
  }
}

function inCommand(cluster: RunningCluster, line: string, valuesOf: (out: string) => Promise<string[]>): Reader {
  const { child, ended } = start(cluster, line.split(' '))
  let said = ''
  child.stderr.on('data', text => {
    said += text
  })
  return {
    isWaiting: () => said.includes('an open transaction') || child.exitCode !== null,
    outcome: ended.then(async ({ code, out, err }) =>
      code !== 0 || err.includes('deleted') ? err : await valuesOf(out)
    )
  }
}

const changes = Object.entries(CHANGES)
for (let seed = 0; seed < changes.length * byForm({ short: 1, long: 2 }); seed++) {
  const [name, change] = changes[seed % changes.length]!
  test(`seed ${seed}: ${name}`, async t => {
    const random = seededRandom(seed)
    const cluster = await startCluster({
      settings: { 'transaction.state.log.num.partitions': 1, 'unclean.leader.election.interval.ms': 500 }
    })
    t.teardown(() => cluster.stop())
    const stage = await new Stage(t, cluster).create(1, 'copy')
    const { topic } = stage
    const kafka = stage.kafka as KafkaWithReplay
    const log = new Log(stage, random)
    await log.create()
    const producer = await stage.producer({ transactionalId: topic, idempotent: true })
    await log.write(10)
    if (name === 'truncation') await cluster.kill(3)
    await log.write(10)
    const earlier = inLibrary(kafka, { topic })
    await earlier.outcome
    const transaction = await producer.transaction()
    await log.write(1, transaction)
    await log.write(10)

    const limits = [random.below(50), 66 + random.below(25)] as const
    const isByTime = random.below(3) > 0
    const [from, to] = limits.map(each => (isByTime ? new Date(NOW_MS + each).toISOString() : each))
    const expected = log.written
      .filter(({ timestamp, isInTransaction }, offset) => {
        const place = isByTime ? timestamp - NOW_MS : offset
        return limits[0] <= place && place < limits[1] && !(isInTransaction && name === 'abort')
      })
      .map(each => each.value)
    const range = `${topic} --from ${from} --to ${to}`
    const readers: Record<string, Reader> = {
      library: inLibrary(kafka, { topic, from, to, order: random.below(2) === 0 ? 'partition' : 'timestamp' }),
      consume: inCommand(cluster, `consume ${range}`, async out => out.split('\n').slice(0, -1)),
      replay: inCommand(cluster, `replay ${range} --into copy`, async () =>
        (await cluster.records('copy')).map(each => each.text!)
      )
    }
    await until(() => Object.values(readers).every(each => each.isWaiting()))
    await change(log, cluster, transaction)
    for (const [reader, { outcome }] of Object.entries(readers)) {
      const result = await outcome
      if (typeof result !== 'string' || HARMLESS.includes(name)) t.strictSame(result, expected, reader)
      else t.match(result, /deleted|truncated|another topic|does not exist|no topic/, reader)
    }
    const resumed = await inLibrary(kafka, { topic, from: earlier.replay.position }).outcome
    t.equal(Array.isArray(resumed), HARMLESS.includes(name), 'a position continues only in the same log', { resumed })
  })
}
