// Tests the redrive, which sends dead letters back to their original topic: their content, the stored progress, and
// original records that no longer exist.
import { randomBytes } from 'node:crypto'
import { type Test, test } from 'tap'
import type { RunningBroker } from '../../../clients/index.ts'
import { checkQueues } from '../../../clients/operations/checks/queues.ts'
import { deadLetterStatus } from '../../../clients/operations/dead-letters.ts'
import { configureGroup } from '../../../clients/operations/group-changes.ts'
import { groupReport } from '../../../clients/operations/group-report.ts'
import { redrive, STEP_RECORDS } from '../../../clients/operations/redrive.ts'
import { alterSettings, ofTopic, settingsOf } from '../../../clients/operations/requests/configs.ts'
import { storeOffsets } from '../../../clients/operations/requests/group-offsets.ts'
import { setShareOffsets, shareOffsets } from '../../../clients/operations/requests/share-offsets.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { startBroker } from '../../harness/brokers.ts'
import { shows } from '../../harness/shows.ts'
import { run } from '../commands/command-process.ts'
import { numbers, QUEUE_SETTINGS, Stage } from './stage.ts'

/** Runs `work` with a queue whose dead letters contain no copy of the original record. */
async function withQueue(
  t: Test,
  values: string[],
  work: (stage: Stage, broker: RunningBroker) => Promise<void>
): Promise<void> {
  const broker = await startBroker({ settings: QUEUE_SETTINGS, topics: ['other:1'] })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'orders', async stage => {
    await stage.fill(values)
    const settings = { 'errors.deadletterqueue.copy.record.enable': 'false' }
    await configureGroup(stage.remote, 'orders', { deadLetterTopic: '', settings })
    await setShareOffsets(stage.remote, 'orders', [{ topic: 'orders', partition: 0, offset: 0 }])
    await work(stage, broker)
  })
}

async function writeLetters({ remote }: Stage, letters: readonly Record<string, string>[]): Promise<void> {
  const writer = await RecordWriter.open(remote)
  for (const { copy, ...facts } of letters) {
    const headers = Object.entries({ topic: 'orders', partition: '0', group: 'orders', ...facts }).map(
      ([name, value]) => {
        return { key: `__dlq.errors.${name}`, value: Buffer.from(value) }
      }
    )
    await writer.write({
      topic: 'dlq.orders',
      key: null,
      value: copy === undefined ? null : Buffer.from(copy),
      headers
    })
  }
  await writer.flush()
}

test('a redrive restores key, value and headers, and sends each dead letter once', t =>
  withQueue(t, ['a', 'b'], async (stage, broker) => {
    await stage.take(2, 'reject')
    await stage.finished()
    await setShareOffsets(stage.remote, 'audit', [{ topic: 'orders', partition: 0, offset: 0 }])
    shows(t, await redrive(stage.remote, 'orders', { dryRun: true }), {
      sent: 2,
      examples: [
        { offset: 0, deliveries: 1, value: 'a' },
        { offset: 1, deliveries: 1, value: 'b' }
      ],
      risks: ['Other groups read orders, and would process these records again: audit.']
    })
    shows(t, await redrive(stage.remote, 'orders', { signal: AbortSignal.abort() }), { sent: 0, remaining: 2 })
    shows(t, await redrive(stage.remote, 'orders', { max: 1, confirm: true }), { sent: 1, remaining: 1 })
    shows(t, await redrive(stage.remote, 'orders', { confirm: true }), { sent: 1, remaining: 0 })
    shows(t, await redrive(stage.remote, 'orders', {}), { sent: 0 })
    const records = await broker.records('orders')
    const contents = records.map(({ key, value, headers }) => ({
      key,
      value,
      headers: headers.filter(each => !each.key.startsWith('moldau.re'))
    }))
    t.strictSame(contents.slice(2), contents.slice(0, 2))
    shows(t, Object.fromEntries(records[3]!.headers.map(each => [each.key, String(each.value)])), {
      'moldau.replay.topic': 'orders',
      'moldau.replay.offset': '1',
      'moldau.redrive.group': 'orders'
    })
  }))

test('without other readers, a copy has only its original headers, unless --mark is given', t =>
  withQueue(t, ['a', 'b'], async (stage, broker) => {
    await writeLetters(stage, [{ offset: '0' }, { offset: '1' }])
    shows(t, await run(broker, ['group', 'redrive', 'orders', '-n', '1']), { code: 0 })
    shows(t, await run(broker, ['group', 'redrive', 'orders', '--mark']), { code: 0 })
    const [original, , plain, marked] = await broker.records('orders')
    t.strictSame(plain!.headers, original!.headers)
    t.equal(String(marked!.headers.find(each => each.key === 'moldau.redrive.group')?.value), 'orders')
  }))

test('dismissed dead letters are neither sent nor reported, and can be chosen by their reason', t =>
  withQueue(t, ['a', 'b'], async (stage, broker) => {
    await writeLetters(stage, [
      { offset: '0', message: 'fetch failed' },
      { offset: '1', message: 'no such customer' }
    ])
    const dismiss = (...flags: string[]) => run(broker, ['group', 'dismiss', 'orders', ...flags])
    shows(t, await dismiss('--dry-run'), { out: /would dismiss 2 dead letters/ })
    shows(t, await dismiss('--filter', 'reason~customer'), { code: 0, out: /dismissed 1 dead letter in dlq.orders/ })
    shows(t, await redrive(stage.remote, 'orders', {}), { sent: 1, remaining: 0 })
    t.equal((await broker.records('orders')).map(each => each.text).join(''), 'aba')
    t.strictSame(await checkQueues(stage.remote), [])
  }))

test('dead letters are reported however old they are, and after their expiry until a dismissal', t =>
  withQueue(t, [], async (stage, broker) => {
    await writeLetters(stage, [{ offset: '0' }, { offset: '1' }, { offset: '2' }])
    await redrive(stage.remote, 'orders', { ids: ['0@1'], dismisses: true })
    await broker.advance('8d')
    t.strictSame(await deadLetterStatus(stage.remote, 'orders'), { topic: 'dlq.orders', pending: 0, expired: 2 })
    shows(t, await checkQueues(stage.remote), [{ level: 'warning', text: /2 dead letters of group orders expired/ }])
    t.match((await checkQueues(stage.remote))[0]?.advice, /group dismiss orders' ends this warning$/)
    shows(t, await run(broker, ['group', 'describe', 'orders']), { out: /and 2 expired without a redrive/ })
    shows(t, await redrive(stage.remote, 'orders', { dismisses: true }), { notes: [/Expired .* 2 dead letters/] })
    t.strictSame(await checkQueues(stage.remote), [])
  }))

test("a new dead-letter topic keeps records as long as the group's topics, and at least for the default", async t => {
  const broker = await startBroker({ settings: QUEUE_SETTINGS, topics: ['brief:1', 'monthly:1'] })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'orders', async ({ remote }) => {
    const retentionOf = async (group: string, topics?: string[]) => {
      await configureGroup(remote, group, { deadLetterTopic: '', ...(topics && { topics }) })
      return (await settingsOf(remote, [ofTopic(`dlq.${group}`)], ['retention.ms']))[0]![0]!.value
    }
    const set = (topic: string, value: string) =>
      alterSettings(remote, ofTopic(topic), [{ name: 'retention.ms', value }], [])
    await set('brief', '1000')
    await set('monthly', '2592000000')
    t.equal(await retentionOf('a', ['brief']), '604800000')
    t.equal(await retentionOf('b', ['brief', 'monthly']), '2592000000')
    t.equal(await retentionOf('not-started'), '2592000000')
    await set('brief', '-1')
    await setShareOffsets(remote, 'started', [{ topic: 'monthly', partition: 0, offset: 0 }])
    t.equal(await retentionOf('started'), '2592000000')
    t.equal(await retentionOf('c', ['monthly', 'brief']), '-1')
    await alterSettings(remote, ofTopic('monthly'), [{ name: 'cleanup.policy', value: 'compact,delete' }], [])
    t.equal(await retentionOf('d', ['monthly']), '2592000000')
    await alterSettings(remote, ofTopic('monthly'), [{ name: 'cleanup.policy', value: 'compact' }], [])
    t.equal(await retentionOf('e', ['monthly']), '-1')
  })
})

test('a group without topics inherits no limits from other dead-letter topics', t =>
  withQueue(t, [], async ({ remote }) => {
    await alterSettings(remote, ofTopic('dlq.orders'), [{ name: 'retention.ms', value: '-1' }], [])
    const lines = await configureGroup(remote, 'new', { deadLetterTopic: '' })
    t.equal(lines[1], 'topic dlq.new has retention.bytes=-1 and retention.ms=604800000')
    shows(t, await settingsOf(remote, [ofTopic('dlq.new')], ['max.message.bytes']), [[{ isSetHere: false }]])
  }))

test('earlier deletions in a dead-letter topic are not the expired letters of a new group', t =>
  withQueue(t, [], async (stage, broker) => {
    await writeLetters(stage, [{ offset: '0' }, { offset: '1' }])
    await broker.advance('8d')
    const topic = 'dlq.orders'
    for (const group of ['new', 'orders']) await configureGroup(stage.remote, group, { deadLetterTopic: topic })
    t.strictSame(await deadLetterStatus(stage.remote, 'new'), { topic, pending: 0 })
    t.strictSame(await deadLetterStatus(stage.remote, 'orders'), { topic, pending: 0, expired: 2 })
  }))

test('dead letters that were chosen by a filter or an id are not sent a second time', t =>
  withQueue(t, ['a', 'b', 'c', 'd'], async (stage, broker) => {
    await writeLetters(
      stage,
      [...'abcd'].map((copy, offset) => ({ copy, offset: `${offset}` }))
    )
    const send = (...flags: string[]) => run(broker, ['group', 'redrive', 'orders', ...flags])
    shows(t, await send('--filter', 'value=d'), { out: /sent 1 record.*next redrive: 3 records/s })
    shows(t, await send('--id', '0@1'), { code: 0 })
    await t.rejects(redrive(stage.remote, 'orders', { ids: ['0@1'] }), /no waiting dead letter 0@1/)
    shows(t, await deadLetterStatus(stage.remote, 'orders'), { pending: 2 })
    shows(t, await redrive(stage.remote, 'orders', {}), { sent: 2, remaining: 0 })
    t.equal((await broker.records('orders')).map(each => each.text).join(''), 'abcddbac')
  }))

test("a consumer group's dead letters are found, and a copy is sent only from a topic that is named", t =>
  withQueue(t, ['a'], async (stage, broker) => {
    const { remote } = stage
    await storeOffsets(remote, 'service', [{ topic: 'orders', partition: 0, offset: 1n, metadata: '' }])
    await writeLetters(stage, [
      { group: 'service', offset: '0' },
      { group: 'service', offset: '99', copy: 'z' }
    ])
    shows(t, await groupReport(remote, 'service'), { deadLetters: { topic: 'dlq.orders', pending: 2 } })
    shows(t, (await checkQueues(remote))[0], { text: /2 dead letters wait in dlq.orders, where group service/ })
    shows(t, await redrive(remote, 'service', { max: 1, confirm: true }), { sent: 1 })
    await t.rejects(redrive(remote, 'service', {}), /--from dlq.orders/)
    await redrive(remote, 'service', { from: 'dlq.orders', confirm: true })
    t.equal((await broker.records('orders')).map(each => each.text).join(''), 'aaz')
  }))

test('a dead letter has the error of the last delivery, and the redrive shows it as the reason', t =>
  withQueue(t, ['rejected', 'thrown', 'silent', 'long'], async (stage, broker) => {
    await stage.set('share.delivery.count.limit', '2')
    void stage.queue().run(async job => {
      if (job.text === 'thrown') throw new Error(`attempt ${job.deliveryCount}`)
      await job.reject({ rejected: 'card declined', long: 'x'.repeat(9000) }[job.text as string])
    })
    await stage.finished()
    const { examples } = await redrive(stage.remote, 'orders', { dryRun: true })
    t.strictSame(
      examples.toSorted((a, b) => a.offset - b.offset).map(each => each.reason),
      ['card declined', 'attempt 2', 'Offset rejected by client.', 'x'.repeat(500)]
    )
    const [first] = await broker.records('dlq.orders')
    const message = first?.headers.find(each => each.key === '__dlq.errors.message')
    t.equal(`${message?.value}`, 'Offset rejected by client.', "Kafka's header keeps its text")
  }))

test('after a failed write, the next redrive continues with the failed step', t =>
  withQueue(t, numbers(STEP_RECORDS + 3), async (stage, broker) => {
    const values = numbers(STEP_RECORDS + 3)
    await writeLetters(
      stage,
      values.map(offset => ({ offset }))
    )
    broker.faults.delay('Produce', 0)
    broker.faults.fail('Produce', 'TOPIC_AUTHORIZATION_FAILED')
    await t.rejects(redrive(stage.remote, 'orders', {}), /TOPIC_AUTHORIZATION_FAILED/)
    shows(t, await redrive(stage.remote, 'orders', {}), { sent: 3 })
    t.strictSame(
      (await broker.records('orders')).map(each => each.text),
      [...values, ...values]
    )
  }))

test("a redrive uses the dead letter's copy of a deleted record, and skips duplicate and foreign letters", t =>
  withQueue(t, numbers(4), async (stage, broker) => {
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 2 }] }]
    await stage.remote.any(deleteRecords, { topics, timeoutMs: 10_000 })
    await writeLetters(stage, [
      { offset: '0' },
      { offset: '1', copy: 'deleted' },
      { offset: '3', group: 'audit' },
      { offset: '2' },
      { offset: '2' },
      { offset: '3', copy: 'of an earlier topic with this name' },
      { offset: 'none' },
      { offset: '0', topic: 'other', copy: 'foreign' }
    ])
    shows(t, await redrive(stage.remote, 'orders', { marksAll: true }), {
      sent: 3,
      fromCopies: 2,
      unavailable: 2,
      remaining: 0
    })
    t.strictSame(
      (await broker.records('orders')).slice(2).map(each => each.text),
      ['2', 'deleted', 'of an earlier topic with this name']
    )
    t.strictSame(
      (await broker.records('orders')).slice(2).map(each => each.headers.some(at => at.key.endsWith('.timestamp'))),
      [true, false, false],
      'only an original has a known time'
    )
    t.strictSame(await broker.records('other'), [])
  }))

test('two dead letters for the same offset are both redriven if they contain different records', t =>
  withQueue(t, ['new'], async (stage, broker) => {
    await writeLetters(
      stage,
      ['old', 'new', 'new'].map(copy => ({ offset: '0', copy }))
    )
    await redrive(stage.remote, 'orders', {})
    t.strictSame(
      (await broker.records('orders')).map(each => each.text),
      ['new', 'old', 'new']
    )
  }))

test('a record that is too large with the added headers is sent without them, in its order', t =>
  withQueue(t, [], async (stage, broker) => {
    const { remote } = stage
    await alterSettings(remote, ofTopic('orders'), [{ name: 'max.message.bytes', value: '10000' }], [])
    const writer = await RecordWriter.open(remote)
    const headers = [{ key: 'own', value: Buffer.from('1') }]
    for (const value of [randomBytes(9860), Buffer.from('small')])
      await writer.write({ topic: 'orders', key: null, value, headers })
    await writer.flush()
    await writeLetters(stage, [{ offset: '0' }, { offset: '1' }])
    const { sent, notes } = await redrive(remote, 'orders', { marksAll: true })
    t.equal(sent, 2)
    t.equal(notes.at(-1), 'Sent without origin and group headers, to fit the size limit: 1 record.')
    t.strictSame(
      (await broker.records('orders')).slice(2).map(each => [each.value?.length, each.headers.length]),
      [
        [9860, 1],
        [5, 6]
      ]
    )
  }))

/** Writes a dead letter for each of the first three jobs, and deletes the first of these letters. */
async function writeExpiredAndWaiting(stage: Stage): Promise<void> {
  await writeLetters(stage, [{ offset: '0' }, { offset: '1' }, { offset: '2' }])
  const topics = [{ name: 'dlq.orders', partitions: [{ partitionIndex: 0, offset: 1 }] }]
  await stage.remote.any(deleteRecords, { topics, timeoutMs: 10_000 })
}

test('a declined or selective run keeps the report of expired dead letters', t =>
  withQueue(t, numbers(3), async (stage, broker) => {
    const { remote } = stage
    const status = () => deadLetterStatus(remote, 'orders')
    await writeExpiredAndWaiting(stage)
    await setShareOffsets(remote, 'audit', [{ topic: 'orders', partition: 0, offset: 0 }])
    await t.rejects(redrive(remote, 'orders', { confirm: () => Promise.reject(new Error('no')) }), /^no$/)
    shows(t, await run(broker, ['group', 'dismiss', 'orders', '--filter', 'key=nomatch']), { code: 0 })
    t.strictSame(await shareOffsets(remote, 'orders.redrive'), [])
    shows(t, await redrive(remote, 'orders', { ids: ['0@1'], confirm: true }), { sent: 1, remaining: 1 })
    shows(t, await status(), { pending: 1, expired: 1 })
    shows(t, await redrive(remote, 'orders', { ids: ['0@2'], dismisses: true }), { dismissed: 1, remaining: 0 })
    shows(t, await status(), { pending: 0, expired: 1 })
    shows(t, await redrive(remote, 'orders', {}), { sent: 0 })
    t.strictSame(await status(), { topic: 'dlq.orders', pending: 0 })
  }))

test('the report of expired dead letters can be ended without giving up those that wait', t =>
  withQueue(t, numbers(3), async stage => {
    const { remote } = stage
    await writeExpiredAndWaiting(stage)
    t.match((await checkQueues(remote))[1]?.advice, /short; the next redrive of all dead letters ends this warning$/)
    shows(t, await redrive(remote, 'orders', { dismisses: true, max: 0 }), { dismissed: 0, remaining: 2 })
    t.strictSame(await deadLetterStatus(remote, 'orders'), { topic: 'dlq.orders', pending: 2 })
  }))

test('each group of a shared dead-letter topic ends its own count', t =>
  withQueue(t, numbers(2), async stage => {
    const { remote } = stage
    const pendingOf = async (group: string) => (await deadLetterStatus(remote, group))?.pending
    await configureGroup(remote, 'audit', { deadLetterTopic: 'dlq.orders' })
    await setShareOffsets(remote, 'audit', [{ topic: 'orders', partition: 0, offset: 0 }])
    await writeLetters(stage, [{ offset: '0' }, { offset: '1' }])
    const notes = ['Not from this group, so only taken off its count: 2 records.']
    shows(t, await redrive(remote, 'audit', { dismisses: true, dryRun: true }), { dismissed: 0, notes })
    t.equal(await pendingOf('audit'), 2)
    for (const options of [{}, { dismisses: true }, { dismisses: true, max: 0 }]) {
      await setShareOffsets(remote, 'audit.redrive', [{ topic: 'dlq.orders', partition: 0, offset: 0 }])
      await redrive(remote, 'audit', options)
      t.strictSame([await pendingOf('audit'), await pendingOf('orders')], [0, 2])
    }
  }))
