// Writes the archives for data/queues.test.ts.

import assert from 'node:assert/strict'
import type { Job, NewJob } from '../../../clients/queue/index.ts'
import { shows } from '../../harness/shows.ts'
import { brokerIn } from '../broker.ts'
import { startWithStore } from '../data/brokers.ts'
import { produceLabelled, valuesIn } from '../data/labelled.ts'
import { isPostponed, MAILS, ORDERS, type QueueTopic, queueOf, work } from '../data/queues.ts'
import { messageAt, produce, range, timeOf } from '../data/records.ts'
import { eventuallyEquals } from '../retries.ts'
import type { Writer } from './workspace.ts'

const FIFTY_YEARS_MS = 50 * 365 * 86_400_000
const SOON_MS = 60_000

export const writeQueues: Writer = async (t, workspace) => {
  const broker = await startWithStore(t, workspace.directory)
  await broker.ok('topic create orders mails reminders -p 1')
  const add = async (topic: QueueTopic, jobs: NewJob[]): Promise<void> => {
    const queue = queueOf(broker, topic)
    await queue.addAll(jobs).finally(() => queue.close())
  }
  await add(
    'orders',
    range(0, ORDERS).map(n => ({ key: n % 2 === 0 ? 'busy' : `k${n % 50}`, value: `order ${n}` }))
  )
  await add(
    'mails',
    range(0, MAILS).map(n => ({ value: `mail ${n}` }))
  )
  const dueMs = Date.now() + SOON_MS
  await add('reminders', [
    { value: 'rejected' },
    { value: 'far', delayMs: FIFTY_YEARS_MS },
    { value: 'done' },
    { value: 'soon', delayMs: SOON_MS }
  ])

  const release = (job: Job) => job.release({ delayMs: isPostponed(job.offset) ? FIFTY_YEARS_MS : dueMs - Date.now() })
  await work(queueOf(broker, 'reminders'), 2, job => job.offset === 0 && job.reject())
  await work(queueOf(broker, 'mails'), MAILS, job => job.offset % 2 === 1 && release(job))
  await work(queueOf(broker, 'orders', { order: 'key' }), ORDERS / 2 + 1, job => job.offset === 0 && release(job))
  await broker.ok('group pause kitchen')
  await broker.ok('store backup')
  await broker.stop()
  assert.ok(Date.now() < dueMs, 'jobs became due too early')
  workspace.pack('queues.tgz', 'data', 'bucket')
}

/** Jobs 1 and 2 are postponed without using an attempt, and job 3 has failed once. The queue is rewound to job 6. */
export const writePostponedJobs: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory)
  await broker.ok('topic create calls -p 1')
  await produce(broker, 'calls', range(0, 9))
  const dueMs = Date.now() + SOON_MS
  await work(queueOf(broker, 'calls'), 9, async job => {
    if (job.offset === 1) await job.release({ delayMs: SOON_MS, usesAttempt: false })
    if (job.offset === 2) await job.release({ delayMs: FIFTY_YEARS_MS, usesAttempt: false })
    if (job.offset === 3) await job.release({ delayMs: SOON_MS })
  })
  await broker.ok(`group seek phone --to ${new Date(timeOf(6)).toISOString()}`)
  await broker.kill()
  assert.ok(Date.now() < dueMs, 'jobs became due too early')
  workspace.pack('postponed-jobs.tgz', 'data')
}

/** A seek has skipped to job 7, except for three that are not due: job 1 has failed, 3 is postponed, and 5 is scheduled. */
export const writeSkippedJobs: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory)
  await broker.ok('topic create calls -p 1')
  await produce(broker, 'calls', range(0, 4))
  await work(queueOf(broker, 'calls'), 4, async job => {
    if (job.offset % 2 === 1) await job.release({ delayMs: FIFTY_YEARS_MS, usesAttempt: job.offset === 1 })
  })
  const scheduled = { 'moldau.not.before': `${Date.now() + FIFTY_YEARS_MS}` }
  const messages = range(4, 9).map(offset => ({ ...messageAt(offset), headers: offset === 5 ? scheduled : {} }))
  await (await broker.producer()).send({ topic: 'calls', messages })
  const seek = await broker.json(`group seek phone --to ${new Date(timeOf(7)).toISOString()}`)
  shows(t, seek, { partitions: [{ to: 7, earlierJobs: 'discarded', notDue: 3 }] })
  await broker.kill()
  workspace.pack('skipped-jobs.tgz', 'data')
}

/** `a/b` and `a b` have rejected job 0, and both prefer the dead-letter topic `dlq.a_b`. `quiet` has discarded it. For
 *  `patient`, it has failed 30 times and is delayed. */
export const writeDefaultLetters: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory)
  await broker.ok('topic create mails -p 1')
  await produceLabelled(broker, 'mails', [0])
  await broker.ok('group configure quiet --no-dead-letters')
  for (const group of ['a/b', 'a b', 'quiet']) await work(queueOf(broker, 'mails', { group }), 1, job => job.reject())
  const patient = queueOf(broker, 'mails', { group: 'patient', attempts: 100 })
  await work(patient, 30, job => job.release({ delayMs: job.deliveryCount < 30 ? 0 : FIFTY_YEARS_MS }))
  const topics = await (await broker.admin()).listTopics()
  const hashed = topics.find(name => name.startsWith('dlq.a_b-'))!
  for (const topic of ['dlq.a_b', hashed]) await eventuallyEquals(t, () => valuesIn(broker, topic), ['mails 0'])
  await broker.kill()
  workspace.save('facts.json', { hashed })
  workspace.pack('default-letters.tgz', 'data', 'facts.json')
}
