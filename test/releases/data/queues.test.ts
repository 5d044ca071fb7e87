// Queues continue with their order, pause, delays and attempts. No finished job is repeated, and none runs early.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type { Test } from 'tap'
import { shows } from '../../harness/shows.ts'
import { type Broker, brokerIn } from '../broker.ts'
import { releasedFiles } from '../released-files.ts'
import { eventuallyMatches } from '../retries.ts'
import { testEach } from './archives.ts'
import { startWithStore } from './brokers.ts'
import { isPostponed, MAILS, ORDERS, queueOf, work } from './queues.ts'
import { range } from './records.ts'

const ARCHIVES = releasedFiles('queues.tgz', '0.5.0')

async function resumeOrders(t: Test, broker: Broker, count: number): Promise<string[]> {
  let running = 0
  let most = 0
  const working = work(queueOf(broker, 'orders'), count, async job => {
    if (job.offset % 2 === 1) return
    most = Math.max(most, ++running)
    await nextTurn()
    running--
  })
  await eventuallyMatches(t, () => broker.http('/metrics'), /^moldau_share_stalled_seconds\{.*reason="paused"/m)
  t.equal(most, 0, 'the queue is paused')
  await broker.ok('group resume kitchen')
  const seen = await working
  t.equal(most, 1, 'the jobs of a key run one at a time')
  return seen
}

async function checkQueues(t: Test, directory: string): Promise<void> {
  const broker = await startWithStore(t, directory)
  const due = range(0, MAILS).filter(offset => offset % 2 === 1 && !isPostponed(offset))
  const mails = await work(queueOf(broker, 'mails'), due.length)
  t.strictSame(mails.sort(), due.map(offset => `${offset}#2`).sort())
  t.strictSame(await work(queueOf(broker, 'reminders'), 1), ['3#1'])
  shows(t, await broker.json('group describe post'), [{ partitions: [{ lag: 6 }] }])
  t.match(await broker.ok('group describe alarm'), /discarded/i)
  await broker.ok('config set group:alarm moldau.share.not.before.enable=false')
  t.strictSame(await work(queueOf(broker, 'reminders', { delays: false }), 1), ['1#1'])
  const orders = range(0, ORDERS / 2).map(index => `${2 * index}#${index === 0 ? 2 : 1}`)
  t.strictSame(await resumeOrders(t, broker, orders.length), orders)
}

testEach(ARCHIVES, "with the coordinators' cache", checkQueues)

testEach(ARCHIVES, 'from the records of the share state alone', async (t, directory) => {
  rmSync(join(directory, 'data/__cluster_metadata-0/moldau-state'), { recursive: true })
  await checkQueues(t, directory)
})

testEach(ARCHIVES, 'a backup has the settings and the first unfinished offset', async (t, directory) => {
  const broker = await startWithStore(t, directory, 'new')
  await broker.ok(`restore --from ${pathToFileURL(join(directory, 'bucket'))} --take-over`)
  const orders = range(0, ORDERS).map(offset => `${offset}#1`)
  t.strictSame((await resumeOrders(t, broker, ORDERS)).sort(), orders.sort())
})

testEach(releasedFiles('postponed-jobs.tgz', '0.6.0'), 'postponed jobs outlast a rewind', async (t, directory) => {
  const broker = await brokerIn(t, directory)
  t.strictSame((await work(queueOf(broker, 'calls'), 5)).sort(), ['1#1', '3#2', '6#1', '7#1', '8#1'])
  const postponed = { topic: 'calls', partition: 0, offset: 2 }
  shows(t, await broker.http('POST /api/groups/phone/retry', postponed), { isChanged: true })
  t.strictSame(await work(queueOf(broker, 'calls'), 1), ['2#1'])
})

testEach(releasedFiles('skipped-jobs.tgz', '0.7.0'), 'a skip keeps the jobs that are not due', async (t, directory) => {
  const broker = await brokerIn(t, directory)
  t.strictSame((await work(queueOf(broker, 'calls'), 2)).sort(), ['7#1', '8#1'])
  for (const offset of [1, 3])
    shows(t, await broker.http('POST /api/groups/phone/retry', { topic: 'calls', partition: 0, offset }), {
      isChanged: true
    })
  t.strictSame((await work(queueOf(broker, 'calls'), 2)).sort(), ['1#2', '3#1'])
  shows(t, await broker.http('/api/groups/phone/jobs'), { jobs: [{ offset: 5 }] })
})
