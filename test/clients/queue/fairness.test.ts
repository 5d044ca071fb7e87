// Jobs that succeed are not repeated or misplaced because of other jobs or of the worker.
import { type Test, test } from 'tap'
import { type Clock, systemClock } from '../../../broker/runtime/clock.ts'
import { addPartitions } from '../../../clients/admin/topics.ts'
import type { RunningBroker } from '../../../clients/index.ts'
import { Worker } from '../../../clients/queue/worker.ts'
import { startBroker } from '../../harness/brokers.ts'
import { until } from '../../harness/waiting.ts'
import { numbers, QUEUE_SETTINGS, Stage } from './stage.ts'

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

test('a shutdown waits as long as a job may take', t =>
  withJobs(t, 1, async stage => {
    const timeouts: number[] = []
    const after: Clock['after'] = (ms, action) => {
      timeouts.push(ms)
      return systemClock.after(ms, action)
    }
    const worker = new Worker(['orders'], stage.options({ jobTimeoutMs: 123_000 }), { ...systemClock, after })
    const { value: job } = await worker.jobs().next()
    timeouts.length = 0
    await Promise.all([worker.stop(), job?.accept()])
    t.ok(timeouts.includes(123_000), String(timeouts))
  }))
