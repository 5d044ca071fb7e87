// Programs that use the commands, routes and client options introduced in 0.7.0 keep working. The tests share one broker.
// At the end, the JSON fields and metrics that they have observed are compared with the released ones.
import { join } from 'node:path'
import { test } from 'tap'
import { writeClientPackage } from '../../../scripts/client-package/contents.ts'
import { directoryInProject, temporaryDirectory } from '../../harness/directories.ts'
import { NodeProgram } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { Broker } from '../broker.ts'
import { queueOf, work } from '../data/queues.ts'
import { produce, range, timeOf } from '../data/records.ts'
import { imported } from '../package.ts'
import { eventuallyEquals, eventuallyMatches } from '../retries.ts'
import { LONG_HISTORY } from '../settings.ts'
import { linesOf } from '../shell.ts'
import { checkNames } from './name-lists.ts'
import { Observer } from './observer.ts'

/** Some tests need expired records that retention has not deleted yet. */
const settings = { ...LONG_HISTORY, 'log.initial.task.delay.ms': 3_600_000 }
const broker = await Broker.start(temporaryDirectory(), { settings })
const observer = new Observer()

const isoOf = (minute: number): string => new Date(timeOf(minute)).toISOString()
const keysIn = async (selection: string): Promise<string[]> =>
  linesOf(await broker.ok(`consume ${selection} --exit --format %k`))

test('the flag that replaces the client of kafkajs', async t => {
  const check = "process.stdout.write(String('replay' in new Kafka({ brokers: [] })))"
  const cwd = directoryInProject({
    'app.mjs': `import { Kafka } from 'kafkajs'\n${check}`,
    'app.cjs': `const { Kafka } = require('kafkajs')\n${check}`
  })
  writeClientPackage(join(cwd, 'node_modules/client'))
  for (const line of [
    '--import moldau/register app.mjs',
    '--require moldau/register app.cjs',
    '--import client/register.js app.mjs'
  ])
    shows(t, await new NodeProgram(line.split(' '), { cwd }).ended, { code: 0, out: 'true' }, line)
})

test('ranges by time with and without late records', async t => {
  await broker.ok('topic create sales copies -p 1')
  await produce(broker, 'sales', [0, 3, 1, 4, 6])
  const window = `--from ${isoOf(2)} --to ${isoOf(5)}`
  t.strictSame(await keysIn(`sales ${window} --no-exact`), ['k3', 'k1', 'k4'])
  t.strictSame(await keysIn(`sales ${window} --exact`), ['k3', 'k4'])
  t.strictSame(await keysIn("sales --from '2026-01-01 02:05:00+02'"), ['k6'])
  await broker.ok(`replay sales ${window} --no-exact --into copies`)
  const query = { from: isoOf(2), to: isoOf(5), exact: 'false' }
  shows(t, await broker.http(`/api/topics/sales/records?${new URLSearchParams(query)}`), { records: { length: 3 } })
  await broker.http('POST /api/replays', { ...query, exact: false, topic: 'sales', into: 'copies' })
  await eventuallyEquals(t, () => keysIn('copies'), ['k3', 'k1', 'k4', 'k3', 'k1', 'k4'])
})

test('produce: CSV with an unnamed first column, and TSV with a quote', async t => {
  await broker.ok('topic create parts -p 1')
  await broker.ok('produce parts --csv', ',name\n7,bolt\n')
  await broker.ok('produce parts --csv', 'name\tlength\nnail\t2"\n')
  const values = linesOf(await broker.ok('consume parts --exit')).map(line => JSON.parse(line))
  t.strictSame(values, [
    { index: '7', name: 'bolt' },
    { name: 'nail', length: '2"' }
  ])
})

test('undelete keeps expired records on request', async t => {
  await broker.ok('topic create drafts memos -p 1')
  for (const topic of ['drafts', 'memos']) {
    await produce(broker, topic, [0])
    await broker.ok(`config set topic:${topic} retention.ms=1h`)
  }
  await broker.ok('topic delete drafts memos')
  const plan = await observer.json(broker, 'topic undelete drafts --dry-run')
  shows(t, plan, { effects: [{ kind: 'missing', records: { from: 0, to: 1 } }] })
  await broker.ok('topic undelete drafts --keep-expired --yes')
  await broker.http('POST /api/deleted-topics/memos/undelete', { keepExpired: true })
  for (const topic of ['drafts', 'memos']) t.match(await broker.ok(`config get topic:${topic} retention.ms`), /-1/)
})

test('queues: the forms of release(), and a seek past a delayed job', async t => {
  await broker.ok('topic create calls -p 1')
  await produce(broker, 'calls', [0, 1])
  let isPostponed = false
  const seen = await work(queueOf(broker, 'calls'), 3, async job => {
    if (job.offset === 0) return await job.release({ delayMs: 3_600_000, reason: 'no answer' })
    if (isPostponed) return
    isPostponed = true
    await job.release({ delayMs: 0, usesAttempt: false })
  })
  t.strictSame(seen.sort(), ['0#1', '1#1', '1#1'])
  await produce(broker, 'calls', [2, 3])
  const result = { partitions: [{ to: 3, earlierJobs: 'discarded', notDue: 1 }] }
  shows(t, await observer.http(broker, 'POST /api/groups/phone/seek', { to: isoOf(3), dryRun: true }), result)
  shows(t, await observer.json(broker, `group seek phone --to ${isoOf(3)}`), result)
})

test('dead letters: expired ones, group dismiss and --mark', async t => {
  await broker.ok('topic create orders -p 1')
  await produce(broker, 'orders', range(0, 5))
  const failure = new Error('no payment', { cause: new Error('timeout') })
  const jobs = queueOf(broker, 'orders', { deadLetters: true, concurrency: 1 })
  await work(jobs, 5, job => job.reject(job.offset === 1 ? failure : 'no gas'))
  await eventuallyEquals(t, () => keysIn('dlq.kitchen'), ['k0', 'k1', 'k2', 'k3', 'k4'])
  await broker.ok('topic trim dlq.kitchen --before 1')
  shows(t, await broker.json('group describe kitchen'), [{ deadLetters: { pending: 4, expired: 1 } }])
  await eventuallyMatches(t, () => observer.scrape(broker), /^moldau_share_dead_letters\{.*"kitchen".*\} 5$/m)

  const byReason = await observer.json(broker, "group dismiss kitchen --filter 'reason=no payment: timeout'")
  shows(t, byReason, { dismissed: 1, sent: 0, remaining: 3 })
  shows(t, await observer.http(broker, 'POST /api/groups/kitchen/dismiss', { ids: ['0@2'] }), { dismissed: 1 })
  await broker.ok('group redrive kitchen --id 0@3 --mark --yes')
  const headers = await broker.ok('consume orders --from 5 --exit --format %h')
  t.match(headers, /moldau\.replay\.offset=3.*moldau\.redrive\.group=kitchen/)
  await broker.ok('group dismiss kitchen --yes')
  await eventuallyMatches(t, () => observer.scrape(broker), /^moldau_share_dead_letters\{.*"kitchen".*\} 0$/m)
})

test("the test broker's client has the options of moldau/kafkajs", async t => {
  const { startBroker } = await imported('moldau')
  const embedded = await startBroker({ topics: ['sales:1', 'failed:1'] })
  const consumer = embedded.kafka().consumer({ groupId: 'shop', deadLetter: { topic: 'failed', attempts: 1 } })
  t.teardown(() => consumer.disconnect().then(() => embedded.stop()))
  await embedded.produce('sales', ['tea'])
  await consumer.connect()
  await consumer.subscribe({ topic: 'sales', fromBeginning: true })
  await consumer.run({ eachMessage: () => Promise.reject(new Error('sold out')) })
  await eventuallyEquals(t, async () => (await embedded.records('failed')).map(each => each.text), ['tea'])
})

test('JSON fields and metrics', async t => {
  t.teardown(() => broker.kill())
  checkNames(t, 'fields-0.7.0', observer.fields, '0.7.0')
  checkNames(t, 'metrics-0.7.0', observer.metrics, '0.7.0')
})
