// Tests which redrives need a confirmation, and that a refused redrive sends nothing.
import { type Test, test } from 'tap'
import type { RunningBroker } from '../../../clients/index.ts'
import { configureGroup } from '../../../clients/operations/group-changes.ts'
import { redrive, STEP_RECORDS } from '../../../clients/operations/redrive.ts'
import { alterSettings, ofGroup, ofTopic } from '../../../clients/operations/requests/configs.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { setShareOffsets } from '../../../clients/operations/requests/share-offsets.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { startBroker } from '../../harness/brokers.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { run } from '../commands/command-process.ts'
import { numbers, QUEUE_SETTINGS, Stage } from './stage.ts'

const NOT_CONFIRMED = { code: 'ERR_NOT_CONFIRMED' }

/** Runs `work` with the queue `mail`, which reads `orders` and `refunds`. */
async function withQueue(t: Test, work: (remote: Remote, broker: RunningBroker) => Promise<void>): Promise<void> {
  const broker = await startBroker({ settings: QUEUE_SETTINGS, topics: ['orders:1', 'refunds:1'] })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'orders', async ({ remote }) => {
    await configureGroup(remote, 'mail', { deadLetterTopic: '' })
    await setShareOffsets(remote, 'mail', [start('orders'), start('refunds')])
    await work(remote, broker)
  })
}

const start = (topic: string) => ({ topic, partition: 0, offset: 0 })

/** Each entry is KEY=VALUE, or KEY for a tombstone. The entries at the offsets `failed` get dead letters, in that order. */
async function write(remote: Remote, topic: string, entries: readonly string[], failed: readonly number[]) {
  const writer = await RecordWriter.open(remote)
  const records = entries.map(entry => {
    const [key, value] = entry.split('=')
    return { key: Buffer.from(key!), value: value === undefined ? null : Buffer.from(value) }
  })
  for (const record of records) await writer.write({ topic, ...record })
  for (const offset of failed) {
    const headers = Object.entries({ topic, partition: 0, group: 'mail', offset }).map(([name, value]) => {
      return { key: `__dlq.errors.${name}`, value: Buffer.from(String(value)) }
    })
    await writer.write({ topic: 'dlq.mail', ...records[offset]!, headers })
  }
  await writer.flush()
}

const compact = (remote: Remote) =>
  alterSettings(remote, ofTopic('orders'), [{ name: 'cleanup.policy', value: 'compact' }], [])

test('a script sends nothing that another group would process again, unless it has --yes', t =>
  withQueue(t, async (remote, broker) => {
    const entries = numbers(STEP_RECORDS + 1).map(each => `${each}=x`)
    await write(remote, 'orders', entries, [...entries.keys()])
    await write(remote, 'refunds', ['a=1'], [0])
    await setShareOffsets(remote, 'audit', [start('refunds')])
    const command = ['group', 'redrive', 'mail']
    shows(t, await run(broker, [...command, '--dry-run']), { code: 0, out: /read refunds.*: audit\.\n.*--yes/ })
    shows(t, await run(broker, command), { code: 1, err: /read refunds.*: audit\.\n.*nothing was sent; add --yes/ })
    t.equal((await broker.records('orders')).length, entries.length, 'not even the steps before that record')
    shows(t, await run(broker, [...command, '-n', '1']), { code: 0, err: '' }, 'only the selection counts')
    shows(t, await run(broker, [...command, '--yes']), { code: 0, err: /audit/, out: /sent 501 records/ })
  }))

test('a group that reads without committing is another reader', t =>
  withQueue(t, async (remote, broker) => {
    await write(remote, 'orders', ['a=1'], [0])
    const consumer = broker.kafka().consumer({ groupId: 'cache' })
    const seen: string[] = []
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({ autoCommit: false, eachMessage: async ({ message }) => void seen.push(message.offset) })
    await until(() => seen[0], 'the record')
    await t.rejects(redrive(remote, 'mail', {}), { ...NOT_CONFIRMED, message: /again: cache\./ })
    await consumer.disconnect()
  }))

const KEY_HISTORIES = [
  { name: 'a newer value', entries: ['a=1', 'b=1', 'a=2'], failed: [0, 1], outdated: '0@0' },
  { name: 'a tombstone', entries: ['a=1', 'b=1', 'b'], failed: [0, 1], outdated: '0@1' },
  { name: 'a value after a failed tombstone', entries: ['a', 'a='], failed: [0], outdated: '0@0' },
  { name: 'only older values', entries: ['a=1', 'b=1', 'a=2'], failed: [1, 2], outdated: null },
  { name: 'the same value again', entries: ['a=1', 'a=1'], failed: [0], outdated: null },
  { name: 'a newer value that is sent afterwards', entries: ['a=1', 'a=2'], failed: [0, 1], outdated: null },
  { name: 'a deleted original', entries: ['a=1', 'b=1'], failed: [0], deletedBefore: 1, outdated: '0@0' }
]

for (const { name, entries, failed, deletedBefore = 0, outdated } of KEY_HISTORIES) {
  test(`a compacted topic with ${name}`, t =>
    withQueue(t, async (remote, broker) => {
      await write(remote, 'orders', entries, failed)
      const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: deletedBefore }] }]
      await remote.any(deleteRecords, { topics, timeoutMs: 10_000 })
      t.strictSame((await redrive(remote, 'mail', { dryRun: true })).risks, [], 'no risk without compaction')
      await compact(remote)
      if (outdated !== null) {
        const message = new RegExp(`compacted, and 1 record may replace .*: ${outdated}\\.`)
        await t.rejects(redrive(remote, 'mail', {}), { ...NOT_CONFIRMED, message })
        t.equal((await broker.records('orders')).length, entries.length - deletedBefore)
      }
      shows(t, await redrive(remote, 'mail', { confirm: outdated !== null }), { sent: failed.length })
    }))
}

test('a job of an ordered queue does not follow a later job of its key', t =>
  withQueue(t, async remote => {
    await write(remote, 'orders', ['a=paid', 'a=shipped'], [0])
    await alterSettings(remote, ofGroup('mail'), [{ name: 'moldau.share.order', value: 'key' }], [])
    await t.rejects(redrive(remote, 'mail', {}), { ...NOT_CONFIRMED, message: /mail is ordered by key/ })
  }))

test('a dead letter that arrives during the confirmation waits for the next redrive', t =>
  withQueue(t, async (remote, broker) => {
    await write(remote, 'orders', ['a=1'], [0])
    await setShareOffsets(remote, 'audit', [start('orders'), start('refunds')])
    shows(t, await redrive(remote, 'mail', { confirm: () => write(remote, 'refunds', ['b=1'], [0]) }), { sent: 1 })
    t.equal((await broker.records('refunds')).length, 1)
  }))
