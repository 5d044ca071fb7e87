// The runbooks of docs/running/undo.md on three broker processes, beside a running producer and group with a ledger.
import { pathToFileURL } from 'node:url'
import stock from 'kafkajs'
import { type Test, test } from 'tap'
import { Kafka as FixedKafka } from '../../clients/kafkajs/index.ts'
import { run } from '../clients/commands/command-process.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { until } from '../harness/waiting.ts'
import { local } from './local.ts'

const KEYS = 7
const CLIENTS = { kafkajs: stock.Kafka, 'moldau/kafkajs': FixedKafka as unknown as typeof stock.Kafka }

/** Each record has a number, and the number chooses its key. Both clients run with their default settings. */
async function startApplication(t: Test, kafka: stock.Kafka, topic: string) {
  const acknowledged: number[] = []
  const handled: number[] = []
  const producer = kafka.producer()
  const consumer = kafka.consumer({ groupId: `of-${topic}` })
  await Promise.all([producer.connect(), consumer.connect()])
  await consumer.subscribe({ topic })
  const isFetching = new Promise(resolve => consumer.on(consumer.events.FETCH_START, resolve))
  await consumer.run({ eachMessage: async ({ message }) => void handled.push(Number(message.value)) })
  await isFetching
  let next = 0
  const send = async (): Promise<void> => {
    const number = next++
    await producer.send({ topic, messages: [{ key: `key-${number % KEYS}`, value: String(number) }] })
    acknowledged.push(number)
  }
  t.teardown(() => void Promise.allSettled([producer.disconnect(), consumer.disconnect()]))
  return {
    acknowledged,
    handled,
    async write(count: number): Promise<void> {
      for (let sent = 0; sent < count; sent++) await send()
    },
    /** No send may fail. */
    async writingDuring<T>(work: Promise<T>): Promise<T> {
      let isDone = false
      const done = work.finally(() => {
        isDone = true
      })
      while (!isDone) await send()
      for (let sent = 0; sent < KEYS; sent++) await send()
      return await done
    },
    allHandled: () =>
      until(() => {
        const seen = new Set(handled)
        return acknowledged.every(each => seen.has(each))
      }, 'the group to handle all acknowledged records')
  }
}

test('the runbooks for a deleted topic, a trim and bad writes', { timeout: 600_000 }, async t => {
  const store = pathToFileURL(temporaryDirectory()).href
  const set = [
    'offsets.topic.num.partitions=2',
    'auto.create.topics.enable=true',
    'num.partitions=1',
    `moldau.remote.store=${store}`
  ]
  const { cluster } = await local(t, { directory: temporaryDirectory(), set })
  await cluster.start()
  const moldau = async (line: string, input = ''): Promise<string> => {
    const { code, out, err } = await run(cluster, line.split(' '), input)
    if (code !== 0) throw new Error(`${line}: ${err}`)
    return out
  }
  const ascending = (numbers: readonly number[]): number[] => numbers.toSorted((a, b) => a - b)

  for (const [client, Kafka] of Object.entries(CLIENTS)) {
    await t.test(client, { timeout: 300_000 }, async t => {
      const topic = client.replace('/', '-')
      await moldau(`topic create ${topic} -p 3`)
      const kafka = new Kafka({ brokers: cluster.bootstrap.split(','), logLevel: stock.logLevel.NOTHING })
      const application = await startApplication(t, kafka, topic)
      const { acknowledged, handled } = application
      const allCommitted = async (): Promise<void> => {
        await application.allHandled()
        await until(async () => {
          const [{ partitions }] = JSON.parse(await moldau(`group describe of-${topic} -o json`))
          return partitions.every((each: { lag: number | null }) => !each.lag)
        }, 'the commits')
      }
      /** A record that is handled just before the switch may be committed too late, so only earlier ones count. */
      const recover = async (line: string): Promise<void> => {
        await allCommitted()
        const committed = new Set(handled)
        const before = handled.length
        await application.writingDuring(moldau(line))
        await application.allHandled()
        t.strictSame(
          handled.slice(before).filter(each => committed.has(each)),
          [],
          `${line}: no committed record is repeated`
        )
        const stored = (await moldau(`consume ${topic} --exit`)).trim().split('\n').map(Number)
        t.strictSame(ascending(stored), acknowledged, `${line}: the topic has each acknowledged record once`)
      }

      await application.write(100)
      await allCommitted()
      await moldau(`topic delete ${topic}`)
      await application.write(20)
      await recover(`topic undelete ${topic} --replace`)

      await allCommitted()
      await moldau('store backup')
      const beforeTrim = new Date().toISOString()
      await moldau(`topic trim ${topic} --before end`)
      await application.write(20)
      await recover(`restore --topic ${topic} --at ${beforeTrim} --replace`)

      await moldau('store backup')
      const goodTime = new Date().toISOString()
      await moldau(`produce ${topic}`, '-1\n-2\n')
      const fixedTime = new Date().toISOString()
      await application.write(20)
      await recover(`restore --topic ${topic} --at ${goodTime} --replace --drop-until ${fixedTime}`)
    })
  }
})
