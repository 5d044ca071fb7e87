// Tests the redrive, which sends dead letters back to their original topic: their content, the stored progress, and
// original records that no longer exist.
import { type Test, test } from 'tap'
import { configureGroup } from '../../../clients/admin/group-changes.ts'
import { redrive, STEP_RECORDS } from '../../../clients/admin/redrive.ts'
import type { RunningBroker } from '../../../clients/index.ts'
import { setShareOffsets } from '../../../clients/remote/share-offsets.ts'
import { RecordWriter } from '../../../clients/remote/writer.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { startBroker } from '../../harness/brokers.ts'
import { shows } from '../../harness/shows.ts'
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
      notes: ['Every other group that reads orders sees these records again: audit.']
    })
    shows(t, await redrive(stage.remote, 'orders', { signal: AbortSignal.abort() }), { sent: 0, remaining: 2 })
    shows(t, await redrive(stage.remote, 'orders', { max: 1 }), { sent: 1, remaining: 1 })
    shows(t, await redrive(stage.remote, 'orders', {}), { sent: 1, remaining: 0 })
    shows(t, await redrive(stage.remote, 'orders', {}), { sent: 0 })
    const contents = (await broker.records('orders')).map(({ key, value, headers }) => ({ key, value, headers }))
    t.strictSame(contents.slice(2), contents.slice(0, 2))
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
    broker.faults.fail('Produce', 'INVALID_RECORD')
    await t.rejects(redrive(stage.remote, 'orders', {}), /INVALID_RECORD/)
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
    shows(t, await redrive(stage.remote, 'orders', {}), { sent: 3, fromCopies: 2, unavailable: 2, remaining: 0 })
    t.strictSame(
      (await broker.records('orders')).slice(2).map(each => each.text),
      ['2', 'deleted', 'of an earlier topic with this name']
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
