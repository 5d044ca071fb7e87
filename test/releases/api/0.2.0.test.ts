// Programs that use the functions, commands and routes introduced in 0.2.0 keep working. The tests share one broker.
import kafkajs from 'kafkajs'
import { test } from 'tap'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { Broker, clientConfig } from '../broker.ts'
import { imported } from '../package.ts'
import { jsonLines } from '../shell.ts'
import { checkNames } from './name-lists.ts'
import { metricNames } from './observer.ts'

const { queue, startBroker } = await imported('moldau')
const settings = { 'group.initial.rebalance.delay.ms': 0 }
const broker = await Broker.start(temporaryDirectory(), { settings, args: ['--topic', 'orders:1'] })
await broker.ok('produce orders', 'a\nb\nc\nd\n')
await broker.ok('consume orders -g billing --from start --exit')

test('metrics', async t => {
  checkNames(t, 'metrics-0.2.0', metricNames(await broker.http('/metrics')), '0.2.0')
})

test('consume, JSON lines, produce, replay and group seek', async t => {
  t.equal(await broker.ok('consume orders --from 1 -n 2 --format %o:%v'), '1:b\n2:c\n')
  const lines = await broker.ok('consume orders --from start --exit -o json')
  shows(t, jsonLines(lines)[3], { value: 'd' })
  await broker.ok('topic create copy -p 1')
  await broker.ok('produce copy --json', lines)
  await broker.ok('replay orders --from 2 --into copy')
  t.equal(await broker.ok('consume copy --from start --exit'), 'a\nb\nc\nd\nc\nd\n')
  await broker.ok('group seek billing --to 3')
  t.equal(await broker.ok('consume orders -g billing --exit'), 'd\n')
  t.not(await broker.exitCode('consume missing --exit'), 0)
})

test('/api: filtered records, and a dry run of a seek', async t => {
  const found = JSON.stringify(await broker.http('/api/topics/orders/records?filter=value%3Db&limit=10'))
  t.match(found, '"b"')
  t.notMatch(found, '"c"')
  const response = await fetch(`${broker.url}/api/groups/billing/seek`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ by: '-1h', dryRun: true })
  })
  t.equal(response.status, 200)
})

test('startBroker({ topics }): records(), faults, caughtUp() and advance()', async t => {
  const embedded = await startBroker({ topics: ['orders:3', 'prices:1:compact'] })
  const producer = new kafkajs.Kafka({ ...clientConfig(embedded.bootstrap), retry: { retries: 0 } }).producer()
  t.teardown(async () => {
    await producer.disconnect()
    await embedded.stop()
  })
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ partition: 1, key: 'k', value: 'v', headers: { h: '1' } }] })
  shows(t, await embedded.records('orders'), [{ partition: 1, offset: 0, text: 'v', key: Buffer.from('k') }])
  embedded.faults.fail('Produce', 'NOT_ENOUGH_REPLICAS', { times: 1, topic: 'orders' })
  await t.rejects(producer.send({ topic: 'orders', messages: [{ value: 'rejected' }] }))
  embedded.faults.delay('Fetch', 50)
  embedded.faults.clear()
  await broker.ok(`consume orders -g readers --from start --exit -b ${embedded.bootstrap}`)
  await embedded.caughtUp('readers', { timeoutMs: 5000 })
  await embedded.advance('8d')
  t.strictSame(await embedded.records('orders'), [])
})

test('queue(): accept(), release(), reject() and run()', async t => {
  const { bootstrap } = broker
  await broker.ok('topic create jobs -p 1')
  await broker.ok('produce jobs', 'tea\nunicorn\ncake\n')
  const deliveries: string[] = []
  for await (const job of queue('jobs', { group: 'kitchen', bootstrap })) {
    deliveries.push(`${job.text} ${job.deliveryCount}`)
    if (job.text === 'unicorn') await job.reject()
    else if (job.text === 'cake' && job.deliveryCount < 2) await job.release()
    else await job.accept()
    if (deliveries.length === 4) break
  }
  t.strictSame(deliveries, ['tea 1', 'unicorn 1', 'cake 1', 'cake 2'])

  const stop = new AbortController()
  const texts: string[] = []
  await queue('jobs', { group: 'others', bootstrap, concurrency: 2, signal: stop.signal }).run(async job => {
    texts.push(job.text)
    if (texts.length === 3) stop.abort()
  })
  t.strictSame(texts.sort(), ['cake', 'tea', 'unicorn'])
})

test('graceful shutdown', async t => {
  await t.resolves(broker.stop())
})
