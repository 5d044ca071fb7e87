// Writes the archives for data/dead-letters.test.ts.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { brokerIn } from '../broker.ts'
import { LARGE_JOB } from '../data/contents.ts'
import { queueOf, work } from '../data/queues.ts'
import { committedOffsets, consume, produce, range } from '../data/records.ts'
import { runConsumer } from '../own-client.ts'
import { eventuallyEquals, eventuallyMatches, retry } from '../retries.ts'
import { PROMPT_RETENTION, SMALL } from '../settings.ts'
import type { Writer } from './workspace.ts'

export const writeDeadLetters: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory, { settings: { ...SMALL, ...PROMPT_RETENTION } })
  await broker.ok('topic create orders mails scans sales failed -p 1')
  await produce(broker, 'orders', range(0, 6))
  await work(queueOf(broker, 'orders', { deadLetters: true, concurrency: 1 }), 6, job => job.reject('no gas'))
  await eventuallyEquals(t, () => broker.ok('consume dlq.kitchen --exit --format %k'), 'k0\nk1\nk2\nk3\nk4\nk5\n')
  await broker.ok('group redrive kitchen --id 0@1,0@4')
  await work(queueOf(broker, 'orders'), 2)

  await broker.ok('group seek post --create --queue --topic mails --to start')
  await broker.ok('group configure post --dead-letters')
  await produce(broker, 'mails', range(0, 3))
  await broker.ok('config set topic:mails retention.ms=1')
  await eventuallyEquals(t, () => consume(broker, 'mails'), [])
  await broker.ok('config set topic:mails retention.ms=-1')

  await broker.ok('group configure office --dead-letters')
  await broker.ok('config set topic:dlq.office max.message.bytes=2000')
  await broker.ok('produce scans --key large', LARGE_JOB)
  await work(queueOf(broker, 'scans'), 1, job => job.reject())
  await eventuallyMatches(t, () => broker.ok('consume dlq.office --exit --format %h'), /moldau\.omitted\.bytes/)

  await produce(broker, 'sales', range(0, 3))
  const config = { groupId: 'shop', deadLetter: { topic: 'failed', attempts: 1 } }
  const eachMessage = () => Promise.reject(new Error('no stock'))
  const consumer = await runConsumer(broker, config, { topic: 'sales', fromBeginning: true }, { eachMessage })
  await eventuallyEquals(t, () => committedOffsets(broker, 'shop', 'sales'), [3])
  await consumer.disconnect()
  await broker.ok('group redrive shop --filter key=k1')

  await broker.ok('topic trim orders sales --before end')
  await broker.kill()
  workspace.pack('dead-letters.tgz', 'data')
}

/** Frequent snapshots make the list part of a metadata snapshot as well as of the log. */
export const writeQueueTopics: Writer = async (t, workspace) => {
  const settings = { ...SMALL, ...PROMPT_RETENTION, 'metadata.log.max.record.bytes.between.snapshots': 1 }
  const broker = await brokerIn(t, workspace.directory, { settings })
  await broker.ok('topic create mails scans -p 1')
  await broker.ok('group seek post --create --queue --topic mails --to start')
  await broker.ok('group configure post --dead-letters')
  await produce(broker, 'mails', [0, 1])
  const partition = readFileSync(join(workspace.directory, 'data/mails-0/partition.metadata'), 'utf8')
  // Only the list of a queue has a topic id as JSON text.
  const listed = JSON.stringify(/topic_id: (\S+)/.exec(partition)![1])
  const log = join(workspace.directory, 'data/__cluster_metadata-0')
  const hasList = (ending: string): boolean =>
    readdirSync(log).some(file => file.endsWith(ending) && readFileSync(join(log, file)).includes(listed))
  await retry(() => hasList('.log') && hasList('.checkpoint'), Boolean)
  await broker.kill()
  workspace.pack('queue-topics.tgz', 'data')
}

/** Dead letter 0 has expired, 2 and 4 are dismissed, 5 is redriven with marks, and 1, 3 and 6 are pending. */
export const writeDismissedLetters: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory)
  await broker.ok('topic create orders -p 1')
  await produce(broker, 'orders', range(0, 7))
  await work(queueOf(broker, 'orders', { deadLetters: true, concurrency: 1 }), 7, job => job.reject('no gas'))
  await eventuallyEquals(t, () => broker.ok('consume dlq.kitchen --exit --format %k'), 'k0\nk1\nk2\nk3\nk4\nk5\nk6\n')
  await broker.ok('topic trim dlq.kitchen --before 1')
  await broker.ok('group dismiss kitchen --id 0@2')
  await broker.ok('group dismiss kitchen --filter key=k4')
  await broker.ok('group redrive kitchen --id 0@5 --mark --yes')
  await broker.kill()
  workspace.pack('dismissed-letters.tgz', 'data')
}
