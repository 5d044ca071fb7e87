// Programs that use the commands and routes introduced in 0.8.0 keep working: the refusals with what overrides them, and
// the previews. The tests share one broker.
import { type Test, test } from 'tap'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { Broker, brokerIn } from '../broker.ts'
import { sendMessages } from '../data/labelled.ts'
import { queueOf, work } from '../data/queues.ts'
import { committedOffsets, timeOf } from '../data/records.ts'
import { ownKafka } from '../own-client.ts'
import { eventuallyEquals, retry } from '../retries.ts'
import { SMALL } from '../settings.ts'
import { jsonLines } from '../shell.ts'

interface Preview {
  readonly preview: string
}

const BASKET = { type: 'record', name: 'Basket', fields: [{ name: 'item', type: 'string' }] }
/** Some tests need expired records that retention has not deleted yet. */
const settings = { ...SMALL, 'log.initial.task.delay.ms': 3_600_000 }
const broker = await Broker.start(temporaryDirectory({ 'basket.avsc': JSON.stringify(BASKET) }), { settings })
const admin = await broker.connect(ownKafka(broker).admin())

async function createWith(topic: string, values: readonly (string | Buffer)[]): Promise<void> {
  await broker.http('POST /api/topics', { name: topic, partitions: 1 })
  const messages = values.map((value, offset) => ({ value, timestamp: String(timeOf(offset)) }))
  if (messages.length > 0) await sendMessages(broker, topic, messages)
}

async function textOf(topic: string): Promise<string> {
  const values: string[] = []
  for await (const { message } of ownKafka(broker).replay({ topic })) values.push(`${message.value}`)
  return values.join(' ')
}

function commit(groupId: string, topic: string, offset: string): Promise<void> {
  return admin.setOffsets({ groupId, topic, partitions: [{ partition: 0, offset }] })
}

async function checkStatus(t: Test, status: number, request: string, body?: object): Promise<void> {
  await t.rejects(broker.http(request, body), { message: new RegExp(`: ${status} `) }, request)
}

async function checkRefused(t: Test, line: string, input?: string): Promise<void> {
  t.match(String(await broker.exitCode(line, input)), /^[12]$/, line)
}

test('a range that lacks records fails, unless --allow-missing or allowMissing accepts that', async t => {
  await createWith('sales', ['a', 'b', 'c', 'd'])
  await commit('archive', 'sales', '1')
  await admin.deleteTopicRecords({ topic: 'sales', partitions: [{ partition: 0, offset: '2' }] })
  shows(t, await broker.run('consume sales --from 0 --exit --format %v'), { code: 1, out: 'c\nd\n' })
  t.equal(await broker.ok('consume sales --from 0 --exit --format %v --allow-missing'), 'c\nd\n')
  await checkRefused(t, 'consume sales --group archive --exit')
  t.strictSame(await committedOffsets(broker, 'archive', 'sales'), [1])
  await checkRefused(t, 'consume sales --from 3 --to 2')
  await checkRefused(t, 'replay sales --from 0 --into copied --create')
  await broker.ok('replay sales --from 0 --into copied --create --allow-missing --rate off')
  t.equal(await textOf('copied'), 'c d')

  const path = '/api/topics/sales/records/export'
  await checkStatus(t, 422, `${path}?from=0`)
  shows(t, await broker.http(`${path}?from=0&allowMissing=true`), { records: 2 })
  shows(t, await broker.http(`${path}?range=0@0-4&allowMissing=true`), { records: 2, deleted: ['0@0-2'] })
  const replay = { topic: 'sales', into: 'copied', from: '0' }
  await checkStatus(t, 422, 'POST /api/replays', replay)
  await broker.http('POST /api/replays', { ...replay, allowMissing: true })
  await eventuallyEquals(t, () => textOf('copied'), 'c d c d')
})

test('an import of expired records is refused, unless a flag accepts it', async t => {
  await broker.http('POST /api/topics', { name: 'imports', partitions: 1, settings: { 'retention.ms': '86400000' } })
  const old = '{"value": "old", "timestamp": 5}'
  await checkRefused(t, 'produce imports --json', old)
  for (const flag of ['--new-timestamps', '--allow-expired']) await broker.ok(`produce imports --json ${flag}`, old)
  const records = jsonLines<{ timestamp: string }>(await broker.ok('consume imports --exit -o json'))
  const [renewedMs = 0, keptMs] = records.map(each => new Date(each.timestamp).getTime())
  t.ok(renewedMs > timeOf(0))
  t.equal(keptMs, 5)
  await createWith('aged', ['aged'])
  await checkRefused(t, 'replay aged --from 0 --into imports --keep-timestamps')
  await broker.ok('replay aged --from 0 --into imports --keep-timestamps --allow-expired')
  t.equal(await textOf('imports'), 'old old aged')
})

test("an import with another cluster's schema ids needs --keep-schema-ids", async t => {
  await createWith('baskets', [])
  await broker.ok('produce baskets --schema basket.avsc', '{"item": "tea"}')
  const line = await broker.ok('consume baskets --exit -o json')
  t.ok(JSON.parse(line).valueSchema.fingerprint)
  await broker.ok('produce baskets --json', line)
  const other = await brokerIn(t, temporaryDirectory())
  await other.http('POST /api/topics', { name: 'baskets', partitions: 1 })
  t.equal(await other.exitCode('produce baskets --json', line), 1)
  await other.ok('produce baskets --json --keep-schema-ids', line)
})

test('filters with a zone or with single quotes, UTF-16 without a mark, and durations in words', async t => {
  await createWith('events', ['{"at":"2026-01-01T00:30:00Z"}', '{"at":"2026-01-01T09:30:00Z"}', 'salt and pepper'])
  const matching = (filter: string) => broker.http(`/api/topics/events/records?filter=${encodeURIComponent(filter)}`)
  shows(t, await matching('value.at > 2026-01-01T10:00 at time zone "Asia/Tokyo"'), { records: [{ offset: 1 }] })
  shows(t, await matching("value='salt and pepper'"), { records: [{ offset: 2 }] })
  t.equal(await broker.ok("consume events --from '2026-01-01 00:02 UTC' --exit --format %o"), '2\n')
  await createWith('wide', [Buffer.from('tea', 'utf16le').swap16()])
  t.equal(await broker.ok('consume wide --exit --value-as utf16be --format %v'), 'tea\n')
  await broker.ok("config set topic:wide 'segment.ms=7 days'")
  t.match(await broker.ok('config get topic:wide segment.ms -o json'), /"604800000"/)
})

test('a redrive that reaches another group must be confirmed, and its preview is executed once', async t => {
  await createWith('orders', ['a', 'b', 'c'])
  await work(queueOf(broker, 'orders', { concurrency: 1 }), 3, job => job.reject('no gas'))
  await eventuallyEquals(t, () => textOf('dlq.kitchen'), 'a b c')
  await commit('audit', 'orders', '3')
  const request = 'POST /api/groups/kitchen/redrive'
  await checkRefused(t, 'group redrive kitchen -n 1')
  await checkStatus(t, 409, request, { max: 1 })
  await broker.ok('group redrive kitchen -n 1 --yes')
  const confirmed = { max: 1, confirm: true }
  const { preview, risks } = await broker.http<Preview & { risks: unknown[] }>(request, { ...confirmed, dryRun: true })
  t.not(risks.length, 0)
  shows(t, await broker.http(request, { ...confirmed, preview }), { sent: 1, remaining: 1 })
  await checkStatus(t, 409, request, { ...confirmed, preview })
  t.equal(await textOf('orders'), 'a b c a b')
  await checkRefused(t, 'group delete kitchen.redrive')
})

test('HTTP: previews of a seek and a replay, writeId, and the method override', async t => {
  await createWith('notes', ['a', 'b'])
  await commit('readers', 'notes', '0')
  const replay = { topic: 'notes', into: 'notes-again', from: '0', create: true }
  const moved = await broker.http<Preview>('POST /api/groups/readers/seek', { to: 'end', dryRun: true })
  const copied = await broker.http<Preview>('POST /api/replays', { ...replay, dryRun: true })
  shows(t, [moved, copied], [{ partitions: [{ to: 2, skipped: 2 }] }, { records: 2 }])
  for (const _attempt of [1, 2]) await broker.http('POST /api/topics/notes/records', { value: 'c', writeId: 'once' })
  t.equal(await textOf('notes'), 'a b c')

  await broker.http('POST /api/groups/readers/seek', { to: 'end', preview: moved.preview })
  t.strictSame(await committedOffsets(broker, 'readers', 'notes'), [2])
  await broker.http('POST /api/replays', { ...replay, preview: copied.preview })
  await retry(
    () => broker.http<{ state: string }[]>('/api/replays'),
    replays => replays.every(each => each.state !== 'running')
  )
  t.equal(await textOf('notes-again'), 'a b')

  const headers = { 'content-type': 'application/json', 'X-HTTP-Method-Override': 'GET' }
  const response = await fetch(`${broker.url}/api/topics/notes/records`, { method: 'POST', headers, body: '"limit=2"' })
  shows(t, await response.json(), { records: { length: 2 } })
})

test('deletions: maxDeleted, topicId, and internal topics', async t => {
  await createWith('logs', ['a', 'b'])
  const change = { settings: { 'retention.ms': '1000' } }
  await checkStatus(t, 409, 'PATCH /api/topics/logs', change)
  shows(t, await broker.http('PATCH /api/topics/logs', { ...change, dryRun: true }), { loss: { records: 2 } })
  t.match(await broker.ok('config get topic:logs retention.ms -o json'), /"-1"/)
  await broker.http('PATCH /api/topics/logs', { ...change, maxDeleted: 2 })

  const deleteWithIdOf = async (topic: string): Promise<unknown> => {
    const { topicId } = await broker.http<{ topicId: string }>(`/api/topics/${topic}`)
    return await broker.http(`DELETE /api/topics/logs?topicId=${encodeURIComponent(topicId)}`)
  }
  await t.rejects(deleteWithIdOf('notes'), { message: /^DELETE/ })
  await deleteWithIdOf('logs')

  const listsSchemas = async (query: string): Promise<boolean> => {
    const { topics } = await broker.http<{ topics: { topic: string }[] }>(`/api/topics${query}`)
    return topics.some(each => each.topic === '_schemas')
  }
  await eventuallyEquals(t, () => Promise.all([listsSchemas('?internal=true'), listsSchemas('')]), [true, false])
  await checkRefused(t, 'topic delete _schemas')
  await t.rejects(broker.http('DELETE /api/topics/_schemas'))
  await broker.ok('topic delete _schemas --internal')
})

test('the broker stops', () => broker.stop())
