// Programs that use the modules, commands and routes introduced in 0.4.0 keep working. The tests share one broker and build
// on each other. At the end, the JSON fields and metrics that they have observed are compared with the released ones.
import { pathToFileURL } from 'node:url'
import kafkajs from 'kafkajs'
import { test } from 'tap'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { eventually } from '../../harness/waiting.ts'
import { needsUnix } from '../../systems.ts'
import { Broker, brokerIn, clientConfig, clusterIn } from '../broker.ts'
import { imported, required } from '../package.ts'
import { pointInTime } from '../point-in-time.ts'
import { eventuallyEquals, eventuallyMatches, retry } from '../retries.ts'
import { LONG_HISTORY, withStore } from '../settings.ts'
import { jsonLines, linesOf } from '../shell.ts'
import { checkNames } from './name-lists.ts'
import { Observer } from './observer.ts'

const bucket = temporaryDirectory()
const broker = await Broker.start(temporaryDirectory(), { settings: withStore(LONG_HISTORY, bucket) })
const observer = new Observer()
const { Kafka } = required('moldau/kafkajs')

test("moldau/kafkajs: five codecs, kafkajs's error classes, a group and a seek", async t => {
  const { CompressionTypes, KafkaJSError } = await imported('moldau/kafkajs')
  t.equal(KafkaJSError, kafkajs.KafkaJSError)
  const kafka = new Kafka(clientConfig(broker.bootstrap))
  const admin = await broker.connect(kafka.admin())
  await admin.createTopics({ topics: ['codecs', 'results'].map(topic => ({ topic, numPartitions: 1 })) })
  const producer = await broker.connect(kafka.producer({ idempotent: true }))
  const codecs = ['None', 'GZIP', 'Snappy', 'LZ4', 'ZSTD'] as const
  for (const [offset, value] of codecs.entries()) {
    const sent = await producer.send({ topic: 'codecs', compression: CompressionTypes[value], messages: [{ value }] })
    shows(t, sent, [{ topicName: 'codecs', partition: 0, errorCode: 0, baseOffset: `${offset}` }])
  }
  const invalid = producer.send({ topic: 'codecs', messages: [{ partition: 9, value: 'nowhere' }] })
  t.ok((await invalid.catch(error => error)) instanceof KafkaJSError, 'an unknown partition causes a KafkaJSError')

  const consumer = await broker.connect(kafka.consumer({ groupId: 'reader' }))
  const values: string[] = []
  await consumer.subscribe({ topics: ['codecs'], fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ message }) => {
      values.push(String(message.value))
    }
  })
  await eventuallyEquals(t, () => values, codecs)
  consumer.seek({ topic: 'codecs', partition: 0, offset: '3' })
  await eventuallyEquals(t, () => values.slice(codecs.length), ['LZ4', 'ZSTD'])
  await broker.disconnectClients()
})

test('moldau/kafkajs: transactions', async t => {
  const kafka = new Kafka(clientConfig(broker.bootstrap))
  const producer = await broker.connect(kafka.producer({ transactionalId: 'teller', idempotent: true }))
  for (const outcome of ['commit', 'abort'] as const) {
    const partitions = [{ partition: 0, offset: outcome === 'commit' ? '2' : '4' }]
    const transaction = await producer.transaction()
    await transaction.sendBatch({ topicMessages: [{ topic: 'results', messages: [{ value: outcome }] }] })
    await transaction.sendOffsets({ consumerGroupId: 'copier', topics: [{ topic: 'codecs', partitions }] })
    await transaction[outcome]()
  }
  t.equal(await broker.ok('consume results --exit'), 'commit\n')
  const admin = await broker.connect(kafka.admin())
  shows(t, await admin.fetchOffsets({ groupId: 'copier', topics: ['codecs'] }), [{ partitions: [{ offset: '2' }] }])
  await broker.disconnectClients()
})

test('moldau/kafkajs: the initial position is committed, new partitions are read, and disconnect() waits', async t => {
  await broker.ok('topic create growing -p 1')
  await broker.ok('produce growing', 'too old')
  const kafka = new Kafka(clientConfig(broker.bootstrap))
  const admin = await broker.connect(kafka.admin())
  const consumer = await broker.connect(kafka.consumer({ groupId: 'late' }))
  const values: string[] = []
  await consumer.subscribe({ topic: 'growing' })
  await consumer.run({
    eachBatch: async ({ batch }) => {
      values.push(...batch.messages.map(each => String(each.value)))
    }
  })
  shows(t, await admin.fetchOffsets({ groupId: 'late', topics: ['growing'] }), [{ partitions: [{ offset: '1' }] }])
  await admin.createPartitions({ topicPartitions: [{ topic: 'growing', count: 2 }] })
  const producer = await broker.connect(kafka.producer())
  const sent = producer.send({ topic: 'growing', messages: [{ partition: 1, value: 'new' }] })
  await Promise.all([sent, producer.disconnect()])
  await eventuallyEquals(t, () => values, ['new'])
  await broker.disconnectClients()
})

test('moldau/queue, with import and require()', async t => {
  await broker.ok('topic create jobs -p 1')
  await broker.ok('produce jobs', 'tea\ncake\n')
  const modules = { imported: await imported('moldau/queue'), required: required('moldau/queue') }
  for (const [group, { queue }] of Object.entries(modules)) {
    const jobs = queue(['jobs'], { group, bootstrap: broker.bootstrap, concurrency: 2 })
    const texts: string[] = []
    const running = jobs.run(job => texts.push(job.text))
    await eventuallyEquals(t, () => texts.toSorted(), ['cake', 'tea'])
    await Promise.all([jobs.close(), running])
  }
})

test('topic undelete, /api/deleted-topics, deletion protection and topic purge', async t => {
  await broker.ok('topic create drafts spare -p 1')
  await broker.ok('produce drafts', 'a\nb\n')
  await broker.ok('topic delete drafts')
  const deleted = await broker.json<[{ topicId: string }]>('topic list --deleted')
  const [{ topicId }] = observer.record('topic list --deleted', deleted)
  await broker.ok(`topic undelete drafts --id=${topicId} --as drafts-old --accept-loss --allow-new-readers`)
  await broker.ok('topic delete drafts-old')
  shows(t, await observer.http(broker, '/api/deleted-topics'), { topics: [{ topic: 'drafts-old', topicId }] })
  const undelete = 'POST /api/deleted-topics/drafts-old/undelete'
  shows(t, await observer.http(broker, undelete, { as: 'drafts', topicId }), { topic: 'drafts' })
  t.equal(await broker.ok('consume drafts --exit'), 'a\nb\n')

  await broker.ok('config set topic:drafts moldau.deletion.protection=true')
  t.equal(await broker.exitCode('topic delete drafts'), 1)
  await broker.ok('config delete topic:drafts moldau.deletion.protection')
  await broker.ok('topic delete drafts')
  await broker.ok('topic purge drafts --yes')
  await broker.ok('topic delete spare --purge')
  t.strictSame(await broker.json('topic list --deleted'), [])
  t.equal(await broker.exitCode('topic undelete drafts'), 1)
})

test('the audit log', async t => {
  const lines = linesOf(broker.program.output).filter(line => /"admin-change"/.test(line) && /"drafts/.test(line))
  const changes: { action: string }[] = lines.map(line => JSON.parse(line))
  const eventOf = (action: string): object | undefined => changes.find(each => each.action === action)
  const expected = { resource: 'topic', outcome: 'done', principal: 'User:ANONYMOUS', address: '127.0.0.1' }
  for (const action of ['create', 'delete', 'undelete', 'change-settings', 'purge']) {
    shows(t, eventOf(action), expected, action)
  }
  observer.record('admin-change', eventOf('change-settings'))
})

test("/api: record copies, a key's history, columns and exports", async t => {
  const sales = '/api/topics/sales'
  await broker.ok('topic create sales -p 1')
  await broker.ok('produce sales --key-separator =', 'a={"total":5}\nb={"total":6}\na={"total":7}\n')
  await retry(() => broker.http(sales))
  await observer.http(broker, `POST ${sales}/partitions/0/records/1/copy`, { value: '{"total":8}' })
  t.equal(await broker.ok('consume sales --from 3 --exit --format %k%v'), 'b{"total":8}\n')
  for (const key of ['YQ%3D%3D', '0@2']) {
    const path = `${sales}/records?key=${key}&columns=value.total`
    const { records } = await observer.http<{ records: { offset: number; cells: unknown[] }[] }>(broker, path)
    t.strictSame(records.map(each => `${each.offset} ${each.cells}`).sort(), ['0 5', '2 7'])
  }
  const jsonl = await observer.http<{ text: string }>(broker, `${sales}/records/export?format=jsonl`)
  shows(t, jsonLines(jsonl.text), [{ key: 'a' }, { key: 'b' }, { key: 'a' }, { key: 'b' }])
  const csv = await observer.http<{ text: string }>(broker, `${sales}/records/export?format=csv&columns=value.total`)
  t.match(csv.text, /,0,3,b,8\s*$/)
})

test('/api: schema registration and compatibility checks', async t => {
  const check = (schema: string) => observer.http(broker, 'POST /api/subjects/counts/check', { schema })
  await observer.http(broker, 'POST /api/subjects/counts/versions', { schema: '"int"', type: 'AVRO' })
  shows(t, await check('"long"'), { isCompatible: true })
  shows(t, await check('"string"'), { isCompatible: false })
  await t.rejects(broker.http('POST /api/subjects/counts/versions', { schema: '"string"' }), /: 409 /)
  await broker.ok('schema config counts --no-validate')
  await eventuallyMatches(t, async () => JSON.stringify(await broker.http('/api/topics?internal=true')), /"_schemas"/)
})

test('a group whose unread records were deleted is reported', async t => {
  await broker.ok('topic create letters -p 1')
  await broker.ok('produce letters', 'a\nb\nc\nd\n')
  await broker.ok('group seek behind --create --topic letters --to 1')
  await broker.ok('topic trim letters --before 3')
  for (const line of ['group describe behind', 'group list']) {
    await eventuallyMatches(t, async () => JSON.stringify(await observer.json(broker, line)), /"deleted-unread"/)
  }
  await eventuallyMatches(t, () => observer.scrape(broker), /^moldau_group_trouble\{.*trouble="deleted-unread".*\} 1$/m)
})

test('store backup, restore --topic, --at and --all-records, and store claim', async t => {
  await broker.ok('topic create prices -p 1')
  await broker.ok('topic create unsaved -p 1 --set moldau.remote.backup.enable=false')
  await broker.ok('produce prices', 'right')
  await observer.json(broker, 'store backup')
  const time = await pointInTime()
  await broker.ok('produce prices', 'wrong')
  await observer.json(broker, 'store backup --full')
  t.match(JSON.stringify(await retry(() => observer.json(broker, 'store verify'))), /"unsaved"/)
  observer.record('restore --topic', await broker.json(`restore --topic prices --at ${time} --as prices-before`))
  t.equal(await broker.ok('consume prices-before --exit'), 'right\n')

  const other = await brokerIn(t, temporaryDirectory(), { settings: withStore(LONG_HISTORY, bucket) })
  const restore = `restore --from ${pathToFileURL(bucket)} --take-over`
  await observer.json(other, `${restore} --all-records --dry-run`)
  await observer.json(other, `${restore} --at ${time}`)
  t.equal(await other.ok('consume prices --exit'), 'right\n')
  await other.stop()
  await eventuallyEquals(t, () => broker.exitCode('store verify'), 1)
  await observer.json(broker, 'store claim --yes')
  await retry(() => broker.ok('store backup'))
})

test('mirror verify, mirror promote --topics and mirror create --reverse', async t => {
  const source = await brokerIn(t, temporaryDirectory(), { settings: LONG_HISTORY })
  await source.ok('topic create far farther -p 1')
  await source.ok('produce far', 'a\nb\n')
  await broker.ok(`mirror create old --from ${source.bootstrap} --topics far*`)
  await eventuallyEquals(t, () => broker.ok('consume far --exit'), 'a\nb\n')
  await retry(() => observer.json(broker, 'mirror verify old'))
  await broker.ok('config set topic:farther cleanup.policy=compact')
  t.equal(await broker.exitCode('mirror verify old --quick --topics farther'), 1)
  await broker.ok('mirror promote old --topics far --quiet-for 500ms --timeout 40s')
  t.equal(await broker.exitCode('produce farther', 'too early'), 1)
  await observer.json(broker, 'mirror status old')
  await source.ok(`mirror create back --from ${broker.bootstrap} --topics far --reverse`)
  await broker.ok('produce far', 'c')
  await eventuallyEquals(t, () => source.ok('consume far --exit --format %o%v'), '0a\n1b\n2c\n')
  await observer.scrape(broker)
  await source.stop()
})

/** The controller is slower to mark a broker as degraded if other nodes have stalled within the last 10 seconds, as they
 *  can during startup. On a busy machine the broker is then fenced first, and the test tries again after this time. */
const STALL_MEMORY_MS = 11_000

test('a frozen broker is marked as degraded, and moldau/kafkajs continues', needsUnix('SIGSTOP'), async t => {
  const nodes = await clusterIn(t, temporaryDirectory(), {
    ...LONG_HISTORY,
    'moldau.kafkajs.workarounds.enable': false,
    'moldau.replica.fetch.continued': 'always',
    'moldau.progress.timeout.ms': 1500,
    'moldau.log.check.reads': false,
    'moldau.log.scrub.bytes.per.second': 65_536,
    'moldau.log.scrub.interval.ms': 1000,
    'moldau.deleted.topics.max': 1
  })
  await retry(() => nodes[0].ok('topic create orders -p 3 -r 3'))
  const kafka = new Kafka(clientConfig(nodes.map(each => each.bootstrap).join()))
  const producer = await nodes[0].connect(kafka.producer({ idempotent: true }))
  const send = (value: string) =>
    producer.send({ topic: 'orders', messages: [0, 1, 2].map(partition => ({ partition, value })) })
  await send('a')
  const metrics = await Promise.all(nodes.map(each => observer.scrape(each)))
  const active = metrics.findIndex(text => /^kafka_controller_kafkacontroller_activecontrollercount 1$/m.test(text))
  const controller = nodes[active]!
  const { child } = nodes.find(each => each !== controller)!.program

  const isDegraded = async () => /^moldau_degraded_broker\{.*\} 1$/m.test(await observer.scrape(controller))
  let sent: Promise<unknown> | undefined
  const freeze = async (): Promise<boolean> => {
    child.kill('SIGSTOP')
    sent ??= send('b')
    const verdict = eventually(isDegraded, Boolean, { limitMs: 10_000, pauseMs: 200 }).catch(() => false)
    await Promise.all([sent, verdict]).finally(() => child.kill('SIGCONT'))
    return await verdict
  }
  await eventually(freeze, Boolean, { what: 'a degraded broker', pauseMs: STALL_MEMORY_MS })
  const records = linesOf(await controller.ok('consume orders --exit --format %p%o%v'))
  t.strictSame(records.sort(), ['00a', '01b', '10a', '11b', '20a', '21b'])
  await producer.disconnect()
})

test('JSON fields and their types', async t => {
  checkNames(t, 'fields-0.4.0', observer.fields, '0.4.0')
})

test('metrics, their types and their labels', needsUnix('the metrics of a frozen broker'), async t => {
  await observer.scrape(broker)
  checkNames(t, 'metrics-0.4.0', observer.metrics, '0.4.0')
})

test('graceful shutdown', async t => {
  await t.resolves(broker.stop())
})
