// Programs that use the client options, commands and routes introduced in 0.6.0 keep working. The tests share one broker.
// At the end, the JSON fields and metrics that they have observed are compared with the released ones.
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import type { ConfigChange, ConsumerConfig, ExtendedAdmin, ReplayOptions } from '../../../clients/kafkajs/types.ts'
import type { Job } from '../../../clients/queue/index.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePort } from '../../harness/ports.ts'
import { startMoldau } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { needsUnix } from '../../systems.ts'
import { Broker, clusterIn } from '../broker.ts'
import { queueOf, work } from '../data/queues.ts'
import { range, timeOf } from '../data/records.ts'
import { ownKafka, runConsumer } from '../own-client.ts'
import { imported } from '../package.ts'
import { eventuallyEquals, eventuallyMatches, retry } from '../retries.ts'
import { LONG_HISTORY, PROMPT_RETENTION, SMALL, withStore } from '../settings.ts'
import { jsonLines, linesOf } from '../shell.ts'
import { checkNames } from './name-lists.ts'
import { Observer } from './observer.ts'

const TOPIC_RESOURCE = 2
const GROUP_RESOURCE: number = 32
const directory = temporaryDirectory({
  'cluster.json': '{\n  // The imports.\n  "topics": [{ "name": "imports", /* one */ "partitions": 1 }]\n}',
  'orders.csv': '\ufeffid;item;total\r\n007;"tea; green";12.50\r\n',
  'orders.json': '[{"id":7}]'
})
const settings = withStore({ ...LONG_HISTORY, ...PROMPT_RETENTION }, temporaryDirectory())
const broker = await Broker.start(directory, { settings })
const observer = new Observer()
const kafka = ownKafka(broker)
const admin = await broker.connect(kafka.admin() as ExtendedAdmin)
const producer = await broker.connect(kafka.producer({ idempotent: true }))

const isoOf = (minute: number): string => new Date(timeOf(minute)).toISOString()
const at = (minute: number, partition = 0) => ({ partition, value: `${minute}`, timestamp: `${timeOf(minute)}` })
const allOf = (topic: string) => ({ topic, fromBeginning: true })

async function fill(topic: string, minutes: readonly number[]): Promise<void> {
  await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] })
  for (const minute of minutes) await producer.send({ topic, messages: [at(minute)] })
}

async function committed(groupId: string, topic: string, resolveOffsets = false): Promise<string | undefined> {
  const [found] = await admin.fetchOffsets({ groupId, topics: [topic], resolveOffsets })
  return found?.partitions[0]?.offset
}

async function replayed(options: ReplayOptions, client = kafka): Promise<string> {
  const values = []
  for await (const { message } of client.replay({ ...options, batches: false })) values.push(message.value)
  return values.join(' ')
}

test('consumers: groupProtocol, the callbacks, maxBatchRecords and status()', async t => {
  const topic = 'clicks'
  await broker.ok('topic create clicks -p 2')
  await producer.send({ topic, messages: range(0, 10).map(n => at(n, n % 2)) })
  for (const groupProtocol of ['classic', 'consumer'] as const) {
    const sizes: number[] = []
    const assigned: unknown[] = []
    const revoked: unknown[] = []
    const group = { groupId: `deploy-${groupProtocol}`, groupProtocol }
    const config: ConsumerConfig = { ...group, onPartitionsAssigned: event => assigned.push(...event.partitions) }
    const first = await runConsumer(broker, config, allOf(topic), {
      eachBatch: async ({ batch }) => {
        sizes.push(batch.messages.length)
      },
      maxBatchRecords: 2,
      onPartitionsRevoked: event => revoked.push(event)
    })
    await eventuallyEquals(t, () => first.status().partitions.map(each => each.position), ['5', '5'])
    const done = { topic, paused: false, lag: 0 }
    shows(t, observer.record('consumer.status()', first.status()), {
      state: 'running',
      lag: 0,
      partitions: [done, done]
    })
    t.equal(Math.max(...sizes), 2)
    shows(t, assigned, [{ topic }, { topic }])

    const both = [first, await runConsumer(broker, group, allOf(topic))]
    await eventuallyEquals(t, () => both.map(each => each.status().partitions.length), [1, 1])
    shows(t, revoked[0], { lost: false, partitions: { length: groupProtocol === 'classic' ? 2 : 1 } })
    shows(t, await admin.describeGroups([group.groupId]), { groups: [{ members: { length: 2 } }] })
    await Promise.all(both.map(each => each.disconnect()))
    t.equal(first.status().state, 'stopped')
  }
})

test('consumers: groupInstanceId', async t => {
  await fill('views', [1])
  const config = { groupId: 'static', groupInstanceId: 'pod-0' }
  const first = await runConsumer(broker, config, allOf('views'))
  const crash = new Promise(resolve => first.on(first.events.CRASH, resolve))
  const second = await runConsumer(broker, config, allOf('views'))
  shows(t, await crash, { payload: { restart: false, error: { type: 'FENCED_INSTANCE_ID' } } })
  await Promise.all([first.disconnect(), second.disconnect()])
  shows(t, await admin.describeGroups(['static']), { groups: [{ members: { length: 1 } }] })
})

test('admin: incrementalAlterConfigs', async t => {
  await fill('tuned', [])
  const resource = { type: TOPIC_RESOURCE, name: 'tuned' }
  const alter = (configEntries: ConfigChange[], validateOnly = false) =>
    admin.incrementalAlterConfigs({ resources: [{ ...resource, configEntries }], validateOnly })
  const result = await alter([
    { name: 'segment.ms', value: '7000000' },
    { name: 'max.message.bytes', value: '5000' }
  ])
  observer.record('incrementalAlterConfigs()', result)
  await alter([
    { name: 'segment.ms', operation: 'delete' },
    { name: 'cleanup.policy', value: 'compact', operation: 'append' }
  ])
  await alter([{ name: 'cleanup.policy', value: 'delete', operation: 'subtract' }])
  await alter([{ name: 'max.message.bytes', value: '6000', operation: 'set' }], true)
  const { resources } = await admin.describeConfigs({ resources: [resource], includeSynonyms: false })
  const values = Object.fromEntries(resources[0]!.configEntries.map(each => [each.configName, each.configValue]))
  shows(t, values, { 'segment.ms': '604800000', 'max.message.bytes': '5000', 'cleanup.policy': 'compact' })
  const configEntries = [{ name: 'consumer.session.timeout.ms', value: '50000' }]
  await admin.incrementalAlterConfigs({ resources: [{ type: GROUP_RESOURCE, name: 'patient', configEntries }] })
})

test('admin: resetOffsets and deleteOffsets', async t => {
  const groupId = 'resets'
  const topic = 'visits'
  await fill(topic, [1, 2])
  await admin.resetOffsets({ groupId, topic, earliest: true })
  t.equal(await committed(groupId, topic), '-2')
  t.equal(await committed(groupId, topic, true), '0')
  await admin.deleteOffsets({ groupId, topic, partitions: [0] })
  t.equal(await committed(groupId, topic), '-1')
})

test("replay: ISO times, a group's offsets, Unix times, and the test broker's client", async t => {
  const topic = 'sales'
  await fill(topic, [1, 3, 9, 5])
  t.equal(await replayed({ topic, from: isoOf(2), to: isoOf(6) }), '3 5')
  await admin.setOffsets({ groupId: 'billing', topic, partitions: [{ partition: 0, offset: '3' }] })
  const offsets = await admin.fetchOffsets({ groupId: 'billing', topics: [topic] })
  t.equal(await replayed({ topic, to: offsets }), '1 3 9')
  t.equal(await replayed({ topic, from: offsets[0]! }), '5')
  await t.rejects(replayed({ topic, from: Date.now() }), /Unix time/)
  t.equal(await broker.exitCode(`group seek billing --to ${Date.now()}`), 2)
  const { startBroker } = await imported('moldau')
  const embedded = await startBroker({ topics: ['sales:1'] })
  t.teardown(() => embedded.stop())
  await embedded.produce(topic, [{ value: 'tea' }])
  t.equal(await replayed({ topic }, embedded.kafka()), 'tea')
})

test('ranges: late records, deleted records and open transactions', async t => {
  const topic = 'payments'
  const records = '/api/topics/payments/records'
  await fill(topic, [1, 3, 9, 5])
  t.equal(await broker.ok(`consume payments --from ${isoOf(2)} --to ${isoOf(6)}`), '3\n5\n')
  shows(t, await broker.http(`${records}/export?format=csv&range=0@0-4~${timeOf(2)}~${timeOf(6)}`), { records: 2 })
  await broker.ok('topic trim payments --before 2 --yes')
  shows(t, await observer.http(broker, `${records}?from=0`), { warnings: { length: 1 } })
  t.match((await broker.run('consume payments --from 0 --exit')).err, /deleted/)

  const teller = kafka.producer({ transactionalId: 'teller', idempotent: true, transactionTimeout: 600_000 })
  const open = await (await broker.connect(teller)).transaction()
  await open.send({ topic, messages: [at(10)] })
  await producer.send({ topic, messages: [at(11)] })
  const waiting = Promise.all([
    replayed({ topic }),
    replayed({ topic, openTransactions: 'wait' }),
    broker.ok('consume payments --exit --open-transactions wait')
  ])
  t.equal(await replayed({ topic, openTransactions: 'stop' }), '9 5')
  t.equal(await broker.ok('consume payments --exit --open-transactions stop'), '9\n5\n')
  await broker.ok('replay payments --from start --into settled --create --open-transactions stop')
  t.equal(await replayed({ topic: 'settled' }), '9 5')
  const request = { topic, into: 'settled', from: 'start', openTransactions: 'stop', dryRun: true }
  shows(t, await observer.http(broker, 'POST /api/replays', request), { warnings: { length: 1 } })
  await open.commit()
  t.strictSame(await waiting, ['9 5 10 11', '9 5 10 11', '9\n5\n10\n11\n'])
})

test('produce: CSV and JSON documents; comments in the file of apply', async t => {
  await broker.ok('apply cluster.json')
  await broker.ok('produce imports --csv --key-field id --json-columns total --file orders.csv')
  await broker.ok('produce imports --csv --separator : --header-row 2', 'Orders\na:b\n1:2\n')
  await broker.ok('produce imports --json --file orders.json')
  await broker.ok('produce imports --json --key-field id', '{"id": "a"}')
  await broker.ok('produce imports --values', '{"value": 1}')
  await broker.ok(
    'produce imports --json',
    '{"key":{"type":"Buffer","data":[107]},"value":{"n":12345678901234567890},"headers":{"a":"b"},"timestamp":"5"}'
  )
  t.equal(await broker.exitCode('produce imports --csv', 'a,b\n1,2\n3\n'), 1)
  t.strictSame(linesOf(await broker.ok('consume imports --exit --format %k|%v|%h')), [
    '007|{"id":"007","item":"tea; green","total":12.50}|',
    '|{"a":"1","b":"2"}|',
    '|{"id":7}|',
    'a|{"id":"a"}|',
    '|{"value":1}|',
    'k|{"n":12345678901234567890}|a=b'
  ])
})

test('queues: usesAttempt, the list of jobs, a retry, and seeks that keep or discard jobs', async t => {
  await fill('calls', range(0, 4))
  let postponements = 0
  const handle = async (job: Job): Promise<void> => {
    if (job.offset === 0 && postponements++ < 2) await job.release({ delayMs: 50, usesAttempt: false })
    if (job.offset === 1) await job.release('busy', { delayMs: 600_000 })
  }
  const next = async (count: number) => (await work(queueOf(broker, 'calls'), count, handle)).sort()
  t.strictSame(await next(6), ['0#1', '0#1', '0#1', '1#1', '2#1', '3#1'])
  const listed = await observer.http(broker, '/api/groups/phone/jobs?state=backing%20off&limit=5')
  shows(t, listed, { jobs: [{ offset: 1, attempts: 1, lastError: 'busy' }], hasMore: false })
  await eventuallyMatches(t, () => observer.scrape(broker), /^moldau_share_start_offset\{.*phone.*\} 1$/m)

  const to = isoOf(3)
  shows(t, await observer.json(broker, `group seek phone --to ${to}`), { partitions: [{ to: 3, earlierJobs: 'kept' }] })
  t.strictSame(await next(1), ['3#1'])
  const failed = { topic: 'calls', partition: 0, offset: 1 }
  shows(t, await observer.http(broker, 'POST /api/groups/phone/retry', failed), { isChanged: true })
  t.strictSame(await next(1), ['1#2'])
  const plan = await observer.http(broker, 'POST /api/groups/phone/seek', { to, discard: true, dryRun: true })
  shows(t, plan, { partitions: [{ earlierJobs: 'discarded' }] })
  await broker.ok(`group seek phone --to ${to} --discard --yes`)
  t.strictSame(await next(1), ['3#1'])
  shows(t, await broker.http('/api/groups/phone/jobs'), { jobs: [] })
  await broker.ok('group delete-offsets phone calls --yes')
})

test('queues: expired jobs become dead letters, or are reported', async t => {
  await fill('mails', [])
  for (const group of ['post', 'lossy'])
    await broker.ok(`group seek ${group} --create --queue --topic mails --to start`)
  await broker.ok('group configure post --dead-letters')
  await broker.ok('produce mails --key k -H kind=welcome', 'hello')
  await broker.ok('config set topic:mails retention.ms=1')
  await until(async () => (await admin.fetchTopicOffsets('mails'))[0]?.low === '1')
  const letter = await broker.ok('consume dlq.post --exit --format %k|%v|%h')
  t.match(letter, /^k\|hello\|.*kind=welcome/)
  t.match(letter, 'message=The retention of the topic ended before the job was finished.')
  const codes: unknown[] = []
  const jobs = queueOf(broker, 'mails', { group: 'lossy', onWarning: each => codes.push(Reflect.get(each, 'code')) })
  const running = jobs.run(() => {})
  t.teardown(() => Promise.all([jobs.close(), running]))
  await until(() => codes.includes('ERR_JOB_DISCARDED'))
})

test("a consumer's dead letters: the list, and redrives by id, filter and topic", async t => {
  await fill('orders', range(0, 5))
  await fill('failed', [])
  const config = { groupId: 'shop', deadLetter: { topic: 'failed', attempts: 1 } }
  const eachMessage = () => Promise.reject(new Error('no stock'))
  const consumer = await runConsumer(broker, config, allOf('orders'), { eachMessage })
  await eventuallyEquals(t, () => committed('shop', 'orders'), '5')
  await consumer.disconnect()
  shows(t, await observer.json(broker, 'group describe shop'), [{ deadLetters: { topic: 'failed', pending: 5 } }])
  const listed = await retry(() => observer.http(broker, '/api/groups/shop/dead-letters?filter=value%3D2&limit=5'))
  shows(t, listed, { deadLetters: [{ id: '0@2', offset: 2, reason: 'no stock' }] })
  shows(t, await observer.json(broker, 'group redrive shop --id 0@3'), { sent: 1, remaining: 4 })
  await broker.ok('group redrive shop --filter value=1 --from failed')
  await observer.http(broker, 'POST /api/groups/shop/redrive', { ids: ['0@4'], from: 'failed' })
  await observer.http(broker, 'POST /api/groups/shop/redrive', { filters: ['value=2'] })
  await broker.ok('group redrive shop')
  t.equal(await replayed({ topic: 'orders', from: 5 }), '3 1 4 2 0')
})

test('undelete and restore: dry runs and --keep-order; store backup --timeout', async t => {
  await fill('drafts', [1, 2])
  await broker.ok('group seek editors --create --topic drafts --to 1')
  await broker.ok('topic delete drafts')
  await fill('drafts', [3])
  await broker.ok('group seek editors --create --topic drafts --to 1')
  // The restore has a note only if a snapshot has this topic, which the undelete replaces.
  await retry(() => broker.ok('store backup --timeout 2m'))
  const undelete = 'topic undelete drafts --replace --keep-order'
  const plan = await observer.json<{ effects: { kind: string; group?: string }[] }>(broker, `${undelete} --dry-run`)
  shows(t, plan, { isChanged: false })
  t.ok(plan.effects.some(each => each.kind === 'repeated' && each.group === 'editors'))
  shows(t, await observer.json(broker, undelete), { isChanged: true })
  t.equal(await replayed({ topic: 'drafts' }), '1 2 3')
  t.equal(await committed('editors', 'drafts'), '1')
  await retry(() => broker.ok('store backup --timeout 2m'))
  const restore = await broker.json('restore --topic drafts --replace --keep-order --dry-run')
  shows(t, observer.record('restore --keep-order', restore), { isChanged: false })
  t.match(JSON.stringify(restore), 'an earlier topic of this name was deleted')
})

test('three nodes: quarantine', async t => {
  const nodes = await clusterIn(t, temporaryDirectory(), { ...SMALL, 'moldau.disk.shared': true })
  const [first] = nodes
  await retry(() => first.ok('topic create orders -p 1 -r 3'))
  await first.ok('produce orders', 'a\nb\n')
  await retry(() => first.ok('topic rebuild orders:0 --broker 2 --yes'))
  const list = () => observer.json<unknown[]>(first, 'quarantine list orders:0 --broker 2 --kind replica')
  shows(t, await retry(list, found => found.length > 0), [{ broker: 2, kind: 'replica', topic: 'orders' }])
  await first.ok('quarantine remove --all --dry-run')
  const exported = jsonLines(await first.ok('quarantine export orders --undecided'))
  shows(t, observer.record('quarantine export', exported), [{ value: 'a' }, { value: 'b' }])
  await first.ok('quarantine remove orders --yes')
  t.strictSame(await first.json('quarantine list'), [])
  for (const node of nodes) await observer.scrape(node)
})

test('other users cannot enter a log directory', needsUnix('file modes'), async t => {
  t.equal(statSync(join(directory, 'data')).mode & 0o007, 0)
})

test('the log file of dev, and the choices of sim', async t => {
  const line = `dev --brokers 1 --port ${await freePort()} --data local --set moldau.http.listener=off`
  const dev = startMoldau(line.split(' '), { cwd: directory })
  t.teardown(() => dev.stop('SIGINT'))
  await eventuallyMatches(t, async () => readFileSync(join(directory, 'local/brokers.log'), 'utf8'), /node 1/)
  await broker.ok('sim --seed 1 --hours 0.001 --with cpu-limits --faults overload --clients moldau/kafkajs')
})

test('JSON fields and metrics', async t => {
  t.teardown(() => broker.kill())
  await observer.scrape(broker)
  checkNames(t, 'fields-0.6.0', observer.fields, '0.6.0')
  checkNames(t, 'metrics-0.6.0', observer.metrics, '0.6.0')
})
