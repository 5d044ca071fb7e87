// The files of a project that uses the test kit, as its users would write them for each test runner and compiler.

/** The same tests for jest and vitest. `timers` is `jest` or `vi`, and `load()` loads moldau. */
const tests = (timers: string, load: string): string => `
const SCHEMAS = {
  avro: { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'long' }] },
  protobuf: 'syntax = "proto3"; message Order { int32 id = 1; }',
  json: { type: 'object' }
}

async function exercise(kit, kafkajs) {
  await kit.produce('orders', [{ key: 'a', value: { id: 1 } }])
  const kafka = kit.kafka()
  const producer = kafka.producer()
  await producer.connect()
  kit.faults.fail('Produce', 'NOT_ENOUGH_REPLICAS')
  kit.faults.delay('Produce', 20)
  await producer.send({ topic: 'orders', compression: kafkajs.CompressionTypes.GZIP, messages: [{ value: 'two' }] })
  kit.faults.fail('Produce', 'MESSAGE_TOO_LARGE')
  await expect(producer.send({ topic: 'orders', messages: [{ value: 'x' }] })).rejects.toBeInstanceOf(kafkajs.KafkaJSError)
  const consumer = kafka.consumer({ groupId: 'billing' })
  const seen = []
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) })
  await kit.caughtUp('billing', { timeoutMs: 60000 })
  expect(seen).toStrictEqual(['{"id":1}', 'two'])
  const records = await kit.records('orders')
  expect(records.map(each => each.text)).toStrictEqual(seen)
  expect(records[0].timestamp.getUTCFullYear()).toBeGreaterThan(2020)
  expect(() => kit.faults.fail('produce', 'NOT_CONTROLLER')).toThrow(Error)
  await expect(kit.caughtUp('nobody', { timeoutMs: 50 })).rejects.toThrow(/did not catch up/)
  await consumer.disconnect()
  await kit.advance('8d')
  expect(await kit.records('orders')).toStrictEqual([])
}

afterEach(() => void ${timers}.useRealTimers())

test('a broker', async () => {
  if (process.env.FAKE === 'before the import') ${timers}.useFakeTimers({ now: 0 })
  const [moldau, kafkajs] = [${load}('moldau'), ${load}('kafkajs')]
  const broker = await moldau.startBroker({ topics: ['orders:1', 'typed:1'], schemas: SCHEMAS })
  if (process.env.FAKE === 'after the start') ${timers}.useFakeTimers({ now: 0 })
  const payloads = [[1, ...Buffer.from('8280808080808020', 'hex')], [2, 0, 8, 7], [3, ...Buffer.from('{"id":[7]}')]]
  await broker.produce('typed', payloads.map(each => Buffer.from([0, 0, 0, 0, ...each])))
  const decoded = (await broker.records('typed')).map(each => each.decodedValue)
  expect(decoded).toStrictEqual([{ id: 9007199254740993n }, { id: 7 }, { id: [7] }])
  await exercise(broker, kafkajs.default ?? kafkajs)
  await broker.produce('orders', ['job'])
  const jobs = moldau.queue('orders', { group: 'workers', bootstrap: broker.bootstrap, from: 'start' })
  for await (const job of jobs) {
    await job.accept()
    break
  }
  expect(${timers}.getTimerCount()).toBe(0)
  await broker.stop()
}, 100000)

test('a cluster', async () => {
  ${timers}.useFakeTimers({ now: 0 })
  const cluster = await (${load}('moldau')).startCluster({ topics: ['orders:1'] })
  await cluster.produce('orders', ['one'])
  await cluster.restart(2)
  const producer = cluster.kafka().producer()
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value: 'two' }] })
  expect((await cluster.records('orders')).map(each => each.text)).toContain('two')
  await cluster.stop()
}, 100000)
`

const AVA = `
import test from 'ava'
import { startBroker } from 'moldau'

test('a broker', async t => {
  const broker = await startBroker({ topics: ['orders:1'] })
  t.teardown(() => broker.stop())
  await broker.produce('orders', ['tea'])
  t.deepEqual((await broker.records('orders')).map(each => each.text), ['tea'])
})
`

const TYPED = `
import { type RunningBroker, startBroker } from 'moldau'

export async function texts(): Promise<string[]> {
  const broker: RunningBroker = await startBroker({ topics: ['orders:1'] })
  await broker.produce('orders', ['one'])
  const producer = broker.kafka().producer()
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value: 'two' }] })
  const records = await broker.records('orders')
  await broker.stop()
  return records.map(each => each.text)
}

export function inferred(broker: RunningBroker) {
  const kafka = broker.kafka()
  const consumer = kafka.consumer({ groupId: 'billing' })
  return { kafka, consumer, status: consumer.status?.(), admin: kafka.admin(), producer: kafka.producer(), replay: kafka.replay }
}

export function mistakes(broker: RunningBroker): void {
  // @ts-expect-error
  broker.faults.fail('produce', 'MESSAGE_TOO_LARGE')
  // @ts-expect-error
  broker.faults.fail('Produce', 'NOT_LEADER')
  // @ts-expect-error
  broker.faults.delay('Fetch', 5, { time: 2 })
}
`

const tsconfig = (options: object, files = ['main.ts']): string =>
  JSON.stringify({
    compilerOptions: { strict: true, target: 'es2020', types: ['node'], esModuleInterop: true, ...options },
    files
  })

export const PROJECT: Readonly<Record<string, string>> = {
  'package.json': '{ "name": "shop", "private": true, "ava": { "files": ["*.ava.mjs"] } }',
  'common.test.js': tests('jest', 'require'),
  'module.test.mjs': `import { jest } from '@jest/globals'\n${tests('jest', 'await import')}`,
  'vitest.test.mjs': `import { afterEach, expect, test, vi } from 'vitest'\n${tests('vi', 'await import')}`,
  'first.ava.mjs': AVA,
  'second.ava.mjs': AVA,
  'typed.ts': TYPED,
  'typed.mts': TYPED,
  'main.ts': "import { texts } from './typed'\n\ntexts().then(all => console.log(all.join()))\n",
  'typed.test.ts':
    "import { texts } from './typed'\n\ntest('types', async () => expect(await texts()).toEqual(['one', 'two']), 100000)\n",
  'tsconfig.json': tsconfig({ module: 'commonjs', types: ['node', 'jest'], skipLibCheck: true }),
  'tsconfig.commonjs.json': tsconfig({ module: 'commonjs', declaration: true }),
  'tsconfig.node16.json': tsconfig({ module: 'node16', skipLibCheck: true, declaration: true }, [
    'main.ts',
    'typed.mts'
  ])
}
