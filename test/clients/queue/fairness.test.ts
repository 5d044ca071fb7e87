// Jobs that succeed are not repeated or misplaced because of other jobs or of the worker.
import { type Test, test } from 'tap'
import { type Clock, systemClock } from '../../../broker/runtime/clock.ts'
import type { RunningBroker } from '../../../clients/index.ts'
import { MovingClock } from '../../../clients/launch/in-process/moving-clock.ts'
import { leaderViews } from '../../../clients/operations/queue-status.ts'
import { addPartitions } from '../../../clients/operations/topics.ts'
import { Worker } from '../../../clients/queue/worker.ts'
import { startBroker, startCluster } from '../../harness/brokers.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { HOUR_MS } from './policy-scenarios.ts'
import { numbers, QUEUE_SETTINGS, Stage, titleOf } from './stage.ts'

async function withJobs(
  t: Test,
  count: number,
  work: (stage: Stage, broker: RunningBroker) => Promise<void>
): Promise<void> {
  const broker = await startBroker({ settings: QUEUE_SETTINGS })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'orders', async stage => {
    await stage.fill(numbers(count))
    await work(stage, broker)
  })
}

test('a job is postponed more often than it has attempts', t =>
  withJobs(t, 1, async stage => {
    const deliveries: number[] = []
    for await (const job of stage.queue({ attempts: 2 })) {
      await t.rejects(job.release({ usesAttempt: false }), /needs a delayMs/)
      await job.release({ delayMs: 1, usesAttempt: false })
      if (deliveries.push(job.deliveryCount) === 3) break
    }
    t.strictSame([deliveries, stage.warnings], [[1, 1, 1], []])
  }))

test('the event loop turns between handlers that block it', t =>
  withJobs(t, 2, async stage => {
    const events: string[] = []
    void stage.queue({ concurrency: 2 }).run(() => {
      events.push('job')
      setTimeout(() => events.push('turn'))
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 250)
    })
    await until(() => events.length === 4)
    t.strictSame(events, ['job', 'turn', 'job', 'turn'])
  }))

test('add() follows added partitions', t =>
  withJobs(t, 0, async (stage, broker) => {
    const jobs = stage.queue()
    const add = () => jobs.addAll(numbers(4).map(key => ({ key, value: key })))
    await add()
    await addPartitions(stage.remote, 'orders', 4)
    await t.resolves(
      until(() => add().then(async () => (await broker.records('orders')).some(each => each.partition > 0)))
    )
  }))

test('a shutdown waits for a job without a limit, and says so', t =>
  withJobs(t, 1, async stage => {
    const clock = new MovingClock()
    const worker = new Worker(['orders'], stage.options(), clock)
    const { value: job } = await worker.jobs().next()
    const stopped = worker.stop()
    await until(() => {
      clock.advance(1000)
      return stage.warnings.some(each => /waits for its jobs: topic orders, partition 0, offset 0/.test(each.message))
    })
    await t.resolves(job!.accept())
    await stopped
  }))

test("an exception leaves the loop without waiting for its job's timeout", t =>
  withJobs(t, 1, async stage => {
    // Only the usual wait of a shutdown is cut short.
    const clock: Clock = { ...systemClock, after: (ms, action) => systemClock.after(ms === 10_000 ? 0 : ms, action) }
    const worker = new Worker(['orders'], stage.options({ concurrency: 2, jobTimeoutMs: HOUR_MS }), clock)
    const jobs = worker.jobs()
    await jobs.next()
    await jobs.return()
    t.strictSame(await stage.take(1), ['0#2'])
  }))

test('a release with a delay and a reason, and a postponement by 0 ms', t =>
  withJobs(t, 2, async (stage, broker) => {
    const next = stage.worker({ attempts: 2, deadLetters: true })
    await (await next()).release({ delayMs: HOUR_MS, reason: 'busy' })
    await (await next()).release({ delayMs: 0, usesAttempt: false })
    const postponed = await next()
    t.equal(titleOf(postponed), '1#1')
    await postponed.reject(new Error('fetch failed', { cause: Object.assign(new Error(''), { code: 'ECONNREFUSED' }) }))
    const [view] = await leaderViews(stage.remote, 'orders', [{ topic: 'orders', partition: 0 }], true)
    shows(t, view?.ranges[0], { firstOffset: 0, state: 'delayed', cause: 'worker' })
    t.match(view?.lastErrors[0]?.error, /reason: 'busy'/)
    const letter = await until(async () => (await broker.records('dlq.orders'))[0])
    const error = letter.headers.find(each => each.key === 'moldau.worker.error')
    t.equal(String(error?.value), 'fetch failed: ECONNREFUSED')
  }))

test("after advance(), the delay of a new job counts from the broker's time", t =>
  withJobs(t, 0, async (stage, broker) => {
    await broker.advance('1d')
    await stage.queue().addAll([{ value: 'later', delayMs: HOUR_MS }, { value: 'now' }])
    t.strictSame(await stage.take(1), ['now#1'])
    await broker.advance('1h')
    t.strictSame(await stage.take(1), ['later#1'])
  }))

test('advance() waits for the dead letters of expired jobs, and for their deletion', async t => {
  for (const start of [startBroker, startCluster]) {
    const broker = await start({ settings: QUEUE_SETTINGS })
    t.teardown(() => broker.stop())
    await Stage.use(broker.bootstrap, 'orders', async stage => {
      // In a cluster, some of these partitions have another leader than the dead letters.
      await stage.fill(numbers(4), 3)
      for await (const job of stage.queue({ deadLetters: true })) {
        await job.accept()
        break
      }
      await broker.advance('8d')
      t.strictSame(await broker.records('orders'), [])
      t.equal((await broker.records('dlq.orders')).length, 3)
    })
  }
})
