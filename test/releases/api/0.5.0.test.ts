// Programs that use the queue options and commands introduced in 0.5.0 keep working. The tests share one broker and build
// on each other. At the end, the JSON fields and metrics that they have observed are compared with the released ones.
import { once } from 'node:events'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { test } from 'tap'
import { PREVIOUS_RELEASE } from '../../../protocol/previous-release.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePort, freePorts } from '../../harness/ports.ts'
import { startMoldau } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { Broker, brokerIn, clientConfig, nodesIn, startAll } from '../broker.ts'
import { timeOf } from '../data/records.ts'
import { imported, required } from '../package.ts'
import { pointInTime } from '../point-in-time.ts'
import { eventuallyEquals, eventuallyMatches, retry } from '../retries.ts'
import { LONG_HISTORY, SMALL, withStore } from '../settings.ts'
import { configurationIn, jsonLines, Shell } from '../shell.ts'
import { checkNames } from './name-lists.ts'
import { Observer } from './observer.ts'

const APPLIED = { topics: [{ name: 'applied', partitions: 2, replicas: 1, settings: { 'retention.ms': '7d' } }] }
const directory = temporaryDirectory({ 'cluster.json': JSON.stringify(APPLIED), 'note.avsc': '"string"' })
const broker = await Broker.start(directory, { settings: withStore(LONG_HISTORY, temporaryDirectory()) })
const { bootstrap } = broker
const observer = new Observer()
const { queue } = required('moldau/queue')

test('queue(): add, delays, order, backoff, attempts, dead letters, timeouts and isolation', async t => {
  await broker.ok('topic create jobs tasks -p 1')
  const topic = 'jobs'
  const adder = queue([topic, 'tasks'], { group: 'kitchen', bootstrap })
  const dueMs = Date.now() + 4000
  await adder.add('later', { topic, at: new Date(dueMs), headers: { kind: 'reminder' } })
  await adder.add(Buffer.from('delayed'), { topic, delayMs: 4000 })
  const keys = { fails: 'a', follows: 'a', hangs: 'b', waits: 'c' }
  await adder.addAll(Object.entries(keys).map(([value, key]) => ({ topic, value, key })))
  await adder.close()

  const retries = {
    attempts: 2,
    backoff: { firstMs: 300, factor: 2, maxMs: 500 },
    deadLetters: true,
    jobTimeoutMs: 3000
  }
  const delivery = { concurrency: 4, order: 'key', delays: true, isolation: 'read_committed' } as const
  const jobs = queue(topic, { group: 'kitchen', bootstrap, onWarning() {}, ...retries, ...delivery })
  const times: Record<string, number> = {}
  const running = jobs.run(async job => {
    const name = `${job.text}${job.deliveryCount}`
    times[name] = Date.now()
    if (name === 'later1') t.equal(String(job.headers.find(each => each.key === 'kind')?.value), 'reminder')
    if (name === 'hangs1') await once(job.signal, 'abort').then(() => t.equal(job.signal.reason.code, 'ERR_TIMEOUT'))
    if (name === 'waits1') await job.release({ delayMs: 1500 })
    if (job.text === 'fails') throw new Error('no gas')
  })
  const all = 'delayed1 fails1 fails2 follows1 hangs1 hangs2 later1 waits1 waits2'
  await eventuallyEquals(t, () => Object.keys(times).sort().join(' '), all)
  await Promise.all([jobs.close(), running])
  const earliest = {
    later1: dueMs,
    delayed1: dueMs,
    fails2: times.fails1! + 300,
    follows1: times.fails2!,
    waits2: times.waits1! + 1500
  }
  for (const [name, ms] of Object.entries(earliest)) t.ok(times[name]! >= ms - 20, `${name} is not early`)
  await eventuallyEquals(t, () => broker.ok('consume dlq.kitchen --exit --format %k%v'), 'afails\n')
  const settings = await broker.ok('config get group:kitchen')
  for (const each of [/share\.order\s+key/, /count\.limit\s+2/, /isolation\.level\s+read_committed/])
    t.match(settings, each)
})

test('queues: pause, blocked keys, discarded jobs and excused groups', async t => {
  await broker.ok('produce tasks --key-separator :', 'a:reject\nb:hold\nb:blocked\n')
  await broker.ok('group configure office --order key --no-not-before --no-dead-letters')
  await broker.ok('config set group:office moldau.alerts.enable=false moldau.alerts.ignored.topics=rates')
  await broker.ok('config set group:office moldau.share.partition.max.tracked.records=100000')
  const warnings: unknown[] = []
  const seen: unknown[] = []
  const jobs = queue('tasks', {
    group: 'office',
    bootstrap,
    concurrency: 2,
    onWarning: each => warnings.push(Reflect.get(each, 'code'))
  })
  const running = jobs.run(async job => {
    seen.push(job.text)
    if (job.text === 'reject') await job.reject()
    if (job.text === 'hold') await job.release('busy', { delayMs: 600_000 })
  })
  t.teardown(() => Promise.all([jobs.close(), running]))
  await eventuallyEquals(t, () => [seen.toSorted(), warnings], [['hold', 'reject'], ['ERR_JOB_DISCARDED']])
  const hasMetric = (pattern: RegExp) => eventuallyMatches(t, () => observer.scrape(broker), pattern)
  await hasMetric(/^moldau_share_records\{(?=.*office)(?=.*state="blocked").*\} 1$/m)
  await hasMetric(/^moldau_share_events_total\{(?=.*office)(?=.*event="discarded").*\} 1$/m)
  await hasMetric(/^moldau_share_last_discard_timestamp_seconds\{.*office.*\} [1-9]/m)
  await hasMetric(/^moldau_group_alerts_disabled\{.*office.*\} 1$/m)
  await broker.ok('group pause office')
  await hasMetric(/^moldau_share_stalled_seconds\{.*reason="paused"/m)
  await broker.ok('produce tasks', 'paused')
  await observer.json(broker, 'group describe office')
  await observer.http(broker, '/api/groups/office')
  t.equal(seen.length, 2)
  await broker.ok('group resume office')
  await eventuallyEquals(t, () => seen[2], 'paused')
})

test('apply --dry-run, dev --apply, and the option apply of the test helpers', async t => {
  t.match(await broker.ok('apply cluster.json --dry-run'), /applied/)
  t.equal(await broker.exitCode('topic describe applied'), 1)
  const file = join(directory, 'cluster.json')
  const { startBroker, startCluster } = await imported('moldau')
  for (const each of [
    await startBroker({ apply: file }),
    await startCluster({ brokers: 1, apply: pathToFileURL(file) })
  ])
    await each.produce('applied', [{ partition: 1, value: 'tea' }]).finally(() => each.stop())
  const port = await freePort()
  const dev = startMoldau(
    ['dev', '--brokers', '1', '--port', `${port}`, '--apply', file, '--set', 'moldau.http.listener=off'],
    { cwd: temporaryDirectory() }
  )
  t.teardown(() => dev.stop('SIGINT'))
  await retry(() => broker.ok(`topic describe applied -b 127.0.0.1:${port}`))
})

test('consume and replay with --exact, and replay --into-profile', async t => {
  await broker.ok('topic create visits typed -p 1')
  const messages = [1, 3, 9, 5].map(minute => ({ value: `${minute}`, timestamp: `${timeOf(minute)}` }))
  await (await broker.producer()).send({ topic: 'visits', messages })
  const times = `--from ${new Date(timeOf(2)).toISOString()} --to ${new Date(timeOf(6)).toISOString()}`
  t.equal(await broker.ok(`consume visits ${times} --exact`), '3\n5\n')
  t.equal(await broker.ok(`consume visits ${times} --max-lateness 1m`), '3\n')

  const other = await brokerIn(t, temporaryDirectory())
  const shell = new Shell(directory, { MOLDAU_BOOTSTRAP: bootstrap, ...configurationIn(temporaryDirectory()) })
  await shell.ok(`profile add dev -b ${other.bootstrap}`)
  await shell.ok(`replay visits ${times} --exact --into sample --into-profile dev --create --translate none`)
  t.equal(await other.ok('consume sample --exit'), '3\n5\n')
  await other.http('POST /subjects/first/versions', { schema: '"int"' })
  await broker.ok('produce typed --schema note.avsc', '"tea"')
  const line = 'replay typed --from start --into typed --into-profile dev --create --translate values'
  const schemas = [{ subject: 'typed-value', sourceId: 1, targetId: 2, status: 'registered' }]
  shows(t, await observer.json(shell, line), { intoProfile: 'dev', schemas })
  shows(t, jsonLines(await other.ok('consume typed --exit --decode -o json')), [{ decodedValue: 'tea' }])
})

test('undelete and restore with --replace', async t => {
  await broker.ok('topic create drafts -p 1')
  await broker.ok('produce drafts', 'old')
  const recreate = ['topic delete drafts', 'topic create drafts -p 1']
  for (const line of [...recreate, 'topic undelete drafts', ...recreate]) await broker.ok(line)
  await broker.ok('produce drafts', 'new')
  t.equal(await broker.exitCode('topic undelete drafts'), 1)
  await broker.ok('topic undelete drafts --replace --accept-loss --ignore-space')
  await broker.ok('store backup')
  const good = await pointInTime()
  await broker.ok('produce drafts', 'wrong')
  const restore = `restore --topic drafts --at ${good} --replace --drop-until now --accept-losses`
  observer.record('restore --replace', await broker.json(restore))
  t.equal(await broker.ok('consume drafts --exit'), 'old\nnew\n')
  observer.record('topic list --deleted', await broker.json('topic list --deleted'))
  await retry(() => observer.json(broker, 'store verify'))
  await observer.json(broker, 'disk list')
})

test('can-roll-back has a note for a cluster with a backup', async t => {
  const rollback = await broker.run(`cluster can-roll-back ${PREVIOUS_RELEASE} -o json`)
  shows(t, observer.record('cluster can-roll-back', JSON.parse(rollback.out)), { release: PREVIOUS_RELEASE })
})

test('three nodes: topic verify and rebuild, and quorum recover', async t => {
  const nodes = nodesIn(t, temporaryDirectory(), { ...SMALL, 'moldau.disk.shared': true }, await freePorts(6))
  const brokers = await startAll(nodes)
  const [first] = brokers
  await retry(() => first.ok('topic create orders -p 1 -r 3'))
  await first.ok('produce orders', 'a\nb\n')
  await retry(() => first.ok('topic rebuild orders:0 --broker 2 --yes'))
  const verified = await retry(() => observer.json(first, 'topic verify orders --rate 100MB'))
  shows(t, verified, { records: 2, differences: [], isComplete: true })
  await observer.scrape(first)
  await Promise.all(brokers.map(each => each.kill()))
  t.match(await first.ok(`quorum recover --dry-run --lost 2,3 --keep-min-isr ${nodes.flagsOf(1)}`), /\S/)
  await first.ok(`quorum recover --yes ${nodes.flagsOf(1)}`)
  const survivor = await nodes.start(1)
  await retry(() => survivor.ok('produce orders', 'c'))
  t.equal(await survivor.ok('consume orders --exit'), 'a\nb\nc\n')
})

test('JSON fields and metrics', async t => {
  t.teardown(() => broker.kill())
  const { Kafka } = required('moldau/kafkajs')
  const replay = new Kafka(clientConfig(bootstrap)).replay({ topic: 'visits' })
  await replay.next()
  observer.record('replay.progress', replay.progress)
  await replay.return()
  await observer.scrape(broker)
  checkNames(t, 'fields-0.5.0', observer.fields, '0.5.0')
  checkNames(t, 'metrics-0.5.0', observer.metrics, '0.5.0')
})
