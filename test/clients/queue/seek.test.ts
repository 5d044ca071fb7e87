// Tests that a seek to a time that repeats nothing skips the jobs that are due, and keeps the others as they are.
import { test } from 'tap'
import type { QueueOptions } from '../../../clients/index.ts'
import { applySeek, planSeek } from '../../../clients/operations/group-seek.ts'
import { applyTrim, planTrim } from '../../../clients/operations/partitions/trim.ts'
import { leaderViews } from '../../../clients/operations/queue-status.ts'
import { knownGroup } from '../../../clients/operations/requests/groups.ts'
import { setShareOffsets, shareOffsets } from '../../../clients/operations/requests/share-offsets.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { NOT_BEFORE_HEADER } from '../../../protocol/not-before.ts'
import { startBroker } from '../../harness/brokers.ts'
import { startMoldau } from '../../harness/processes.ts'
import { startProcess } from '../console/console-process.ts'
import { HOUR_MS } from './policy-scenarios.ts'
import { QUEUE_SETTINGS, Stage } from './stage.ts'

const TIME = Date.now() - HOUR_MS
const DUE_TIMES: Readonly<Record<string, number>> = { scheduled: TIME + 2 * HOUR_MS, overdue: TIME }
const discards = (count: number, group: string): string =>
  `this discards up to ${count} unfinished jobs of queue ${group}, without dead letters`

/** Each text has the jobs of a partition, as VALUE or VALUE:KEY. Only the jobs named `fresh` are from after TIME. */
async function fill(stage: Stage, ...partitions: string[]): Promise<void> {
  await stage.fill([], partitions.length)
  const starts = partitions.map((_, partition) => ({ topic: stage.name, partition, offset: 0 }))
  await setShareOffsets(stage.remote, stage.name, starts)
  const writer = await RecordWriter.open(stage.remote)
  for (const [partition, jobs] of partitions.entries()) {
    for (const [value = '', key = value] of jobs.split(' ').map(each => each.split(':'))) {
      const headers = value in DUE_TIMES ? [{ key: NOT_BEFORE_HEADER, value: Buffer.from(`${DUE_TIMES[value]}`) }] : []
      const timestamp = value === 'fresh' ? TIME + 1 : TIME - 1
      const record = { key: Buffer.from(key), value: Buffer.from(value), headers, timestamp }
      await writer.write({ topic: stage.name, partition, ...record })
    }
  }
  await writer.flush()
}

/** Settles the first jobs as their values say. */
async function work(stage: Stage, count: number, options: Partial<QueueOptions> = {}): Promise<void> {
  let left = count
  for await (const job of stage.queue(options)) {
    if (job.text === 'postponed') await job.release({ delayMs: HOUR_MS, usesAttempt: false })
    else if (job.text === 'retrying') await job.release('down')
    else await job.accept()
    if (--left === 0) break
  }
}

async function seek({ remote, name }: Stage): Promise<string[]> {
  const warnings: string[] = []
  const info = await knownGroup(remote, name)
  const to = { kind: 'time', timestamp: TIME } as const
  await applySeek(remote, info, await planSeek(remote, info, { to, onWarnings: each => warnings.push(...each) }))
  return warnings
}

const lagsOf = async ({ remote, name }: Stage) => (await shareOffsets(remote, name)).map(each => each.lag)

async function withBroker(name: string, body: (stage: Stage, advance: () => Promise<void>) => Promise<void>) {
  const broker = await startBroker({ settings: QUEUE_SETTINGS })
  await Stage.use(broker.bootstrap, name, stage => body(stage, () => broker.advance('2h'))).finally(() => broker.stop())
}

test('scheduled, postponed and retrying jobs keep their times and attempts', t =>
  withBroker('mail', async (stage, advance) => {
    await fill(stage, 'done postponed done retrying stale scheduled overdue stale fresh')
    await stage.set('moldau.share.retry.backoff.ms', '600000')
    await work(stage, 4)
    const delays = async () => {
      const [view] = await leaderViews(stage.remote, 'mail', [{ topic: 'mail', partition: 0 }])
      return view?.ranges.filter(each => each.state === 'delayed' && each.cause !== 'header')
    }
    const before = await delays()
    t.equal(before?.length, 2)
    t.strictSame(await seek(stage), [
      discards(3, 'mail'),
      'it keeps 3 jobs that are not yet due; --discard skips those too'
    ])
    t.strictSame(await delays(), before)
    t.strictSame(await lagsOf(stage), [4])
    t.strictSame(await stage.take(1), ['fresh#1'])
    await advance()
    t.strictSame((await stage.take(3)).sort(), ['postponed#1', 'retrying#2', 'scheduled#1'])
    await stage.finished()
  }))

test('each partition keeps its own jobs, also after a trim', t =>
  withBroker('mail', async stage => {
    await fill(stage, 'stale stale scheduled stale fresh', 'stale overdue', 'scheduled scheduled stale fresh')
    const trimmed = [{ topic: 'mail', partitions: [0] }]
    await applyTrim(stage.remote, await planTrim(stage.remote, trimmed, { kind: 'offset', offset: 1 }))
    await seek(stage)
    t.strictSame(await lagsOf(stage), [2, 0, 3])
    t.strictSame(await stage.take(2), ['fresh#1', 'fresh#1'])
  }))

test('a seek that repeats a job in one partition keeps the earlier jobs of all', t =>
  withBroker('mail', async stage => {
    await fill(stage, 'fresh', 'scheduled')
    await work(stage, 1)
    const writer = await RecordWriter.open(stage.remote)
    await writer.write({ topic: 'mail', partition: 1, key: null, value: Buffer.from('stale'), timestamp: TIME - 1 })
    await writer.flush()
    t.match(String(await seek(stage)), /^queue mail keeps up to 2 unfinished jobs/)
    t.strictSame((await stage.take(2)).sort(), ['fresh#1', 'stale#1'])
  }))

test('an ordered queue skips the backlog of a key, and keeps its order', t =>
  withBroker('orders', async (stage, advance) => {
    await fill(stage, `postponed:a ${'stale:a '.repeat(300)}scheduled:a fresh:a`)
    await work(stage, 1, { order: 'key' })
    t.equal((await seek(stage))[0], discards(300, 'orders'))
    await stage.write(['other'])
    t.strictSame(await stage.take(1), ['other#1'])
    await advance()
    t.strictSame(await stage.take(3), ['postponed#1', 'scheduled#1', 'fresh#1'])
  }))

test('a group that ignores schedules skips scheduled jobs too', t =>
  withBroker('mail', async stage => {
    await fill(stage, 'stale scheduled fresh')
    await stage.set('moldau.share.not.before.enable', 'false')
    t.strictSame(await seek(stage), [discards(2, 'mail')])
    t.strictSame(await stage.take(1), ['fresh#1'])
  }))

test('all jobs are kept if the leader cannot list the delayed ones', t =>
  withBroker('mail', async stage => {
    await fill(stage, `${'postponed done '.repeat(251)}stale fresh`)
    await work(stage, 502)
    t.match(String(await seek(stage)), /^queue mail keeps up to 252 unfinished jobs/)
    t.strictSame(await lagsOf(stage), [253])
  }))

test('the command and the route, their dry runs, and --discard', async t => {
  const settings = Object.entries(QUEUE_SETTINGS).map(each => each.join('='))
  const { bootstrap, address } = await startProcess(t, settings)
  const to = new Date(TIME).toISOString()
  const command = async (...flags: string[]) => {
    const { out } = await startMoldau(['group', 'seek', 'mail', '--to', to, '-b', bootstrap, '-o', 'json', ...flags])
      .ended
    return JSON.parse(out).partitions
  }
  const route = async (more: object) => {
    const content = { headers: { 'content-type': 'application/json' }, body: JSON.stringify({ to, ...more }) }
    const response = await fetch(`${address}/api/groups/mail/seek`, { method: 'POST', ...content })
    return ((await response.json()) as { partitions: unknown }).partitions
  }
  await Stage.use(bootstrap, 'mail', async stage => {
    await fill(stage, 'stale scheduled stale fresh')
    const move = { topic: 'mail', partition: 0, from: 0, to: 3, skipped: 3, earlierJobs: 'discarded' }
    t.strictSame(await command('--dry-run'), [{ ...move, notDue: 1 }])
    t.strictSame(await route({ dryRun: true }), [{ ...move, notDue: 1 }])
    t.strictSame(await lagsOf(stage), [4])
    t.strictSame(await route({}), [{ ...move, notDue: 1 }])
    t.strictSame(await lagsOf(stage), [2])
    t.strictSame(await command(), [{ ...move, from: 1, skipped: 2, earlierJobs: 'kept' }])
    t.strictSame(await lagsOf(stage), [2])
    t.strictSame(await command('--discard'), [{ ...move, from: 1, skipped: 2 }])
    t.strictSame(await lagsOf(stage), [1])
  })
})
