// A worker waits at every leader, holds only the jobs that it can start, and runs ahead of the share coordinator.
import { type Test, test } from 'tap'
import { OrderedPersister } from '../../../broker/features/shares/state/ordered-persister.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { Latch } from '../../../clients/cluster/waiting.ts'
import type { Job, QueueOptions } from '../../../clients/index.ts'
import { MovingClock } from '../../../clients/launch/in-process/moving-clock.ts'
import { leaderViews } from '../../../clients/operations/queue-status.ts'
import { unconfirmedMax } from '../../../clients/queue/fetch-plan.ts'
import { HeldLocks } from '../../../clients/queue/held-locks.ts'
import { Sessions } from '../../../clients/queue/sessions.ts'
import { Worker } from '../../../clients/queue/worker.ts'
import { startCluster } from '../../harness/brokers.ts'
import { until } from '../../harness/waiting.ts'
import { numbers, QUEUE_SETTINGS, Stage, titleOf } from './stage.ts'

async function onCluster(t: Test, name: string, work: (stage: Stage) => Promise<void>): Promise<void> {
  const cluster = await startCluster({ settings: QUEUE_SETTINGS })
  t.teardown(() => cluster.stop())
  await Stage.use(cluster.bootstrap, name, work)
}

/** The number of locked records in the first partitions. */
async function lockedIn({ remote, name }: Stage, count: number): Promise<number> {
  const partitions = numbers(count).map((_, partition) => ({ topic: name, partition }))
  const ranges = (await leaderViews(remote, name, partitions, true)).flatMap(each => each.ranges)
  return ranges.reduce((sum, each) => sum + (each.state === 'acquired' ? each.lastOffset - each.firstOffset + 1 : 0), 0)
}

/** Delays the writes of all share partitions until the latch opens. */
function stallCoordinator(t: Test): Latch {
  const latch = new Latch()
  const { write } = OrderedPersister.prototype
  t.capture(OrderedPersister.prototype, 'write', function (this: OrderedPersister, ...call: Parameters<typeof write>) {
    return latch.opened.then(() => write.apply(this, call))
  })
  return latch
}

test('with three leaders and one free place, a worker needs no pause to get a job', t =>
  onCluster(t, 'idle', async stage => {
    await stage.fill(numbers(3), 3)
    await stage.take(3)
    // No pause would end on this clock.
    const worker = new Worker(['idle'], stage.options({ concurrency: 2 }), { ...systemClock, monotonicMs: () => 0 })
    const long = new Latch()
    const handled: string[] = []
    void worker.run(job => handled.push(job.text) === 1 && long.opened)
    for (let round = 1; round <= 3; round++) {
      await stage.write(numbers(3))
      await until(() => handled.length === 3 * round, 'the jobs')
    }
    long.open()
    await worker.stop()
    t.strictSame(stage.warnings, [])
  }))

for (const [name, options] of Object.entries<Partial<QueueOptions>>({ unordered: {}, ordered: { order: 'key' } })) {
  test(`a worker holds only the job that it runs, and the others keep their attempts (${name})`, t =>
    onCluster(t, name, async stage => {
      await stage.fill(numbers(3), 3)
      const long = new Latch()
      const handled: string[] = []
      void stage.queue(options).run(job => handled.push(titleOf(job)) > 3 && long.opened)
      await stage.finished()
      await stage.write(['a', 'b', 'c', 'd', 'e', 'f'])
      await until(async () => handled.length === 4 && (await lockedIn(stage, 3)) === 1, 'a single lock')
      const others = await stage.take(5, 'accept', options)
      t.strictSame([...handled.slice(3), ...others].sort(), ['a#1', 'b#1', 'c#1', 'd#1', 'e#1', 'f#1'])
      long.open()
    }))
}

test('a job that waits after a blocked event loop keeps its place', t =>
  onCluster(t, 'blocked', async stage => {
    await stage.fill(numbers(3), 3)
    const long = new Latch()
    const handled: string[] = []
    void stage.queue({ concurrency: 2 }).run(job => handled.push(job.text) > 3 && long.opened)
    await stage.finished()
    // Blocks between the next delivery and its job, and lengthens the pause that follows, so that other leaders deliver in it.
    const added = t.capture(HeldLocks.prototype, 'add', HeldLocks.prototype.add)
    const { schedule } = Sessions.prototype
    const { setTimeout } = globalThis
    let hasBlocked = false
    t.capture(Sessions.prototype, 'schedule', function (this: Sessions) {
      schedule.call(this)
      if (hasBlocked || added.calls.length === 0) return
      hasBlocked = true
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 210)
      Object.assign(globalThis, { setTimeout: (end: () => void, ms: number) => setTimeout(end, Math.max(ms, 200)) })
      setImmediate(() => Object.assign(globalThis, { setTimeout }))
    })
    await stage.write(['a', 'b', 'c'])
    await until(async () => handled.length >= 5 && (await lockedIn(stage, 3)) === handled.length - 3, 'the jobs')
    t.equal(handled.length, 5)
    long.open()
  }))

test('while nothing can be stored, a worker runs a limited number of jobs, and none counts as accepted', t =>
  onCluster(t, 'ahead', async stage => {
    await stage.fill(['first'])
    const handled: Job[] = []
    void stage.queue().run(job => handled.push(job))
    await stage.finished()
    const coordinator = stallCoordinator(t)
    await stage.write(numbers(30))
    const limit = 2 + unconfirmedMax(1)
    await until(() => handled.length >= limit, 'the jobs')
    let isAccepted = false
    const accepted = handled[1]!.accept().then(() => {
      isAccepted = true
    })
    // These requests take some time, in which a faulty worker would go on.
    for (let i = 0; i < 5; i++) await stage.remote.metadata([])
    t.strictSame([handled.length, isAccepted], [limit, false])
    coordinator.open()
    await accepted
    await stage.finished()
    t.strictSame([handled.length, stage.warnings], [31, []])
  }))

test('a lock is renewed while an acknowledgement waits for the coordinator', t =>
  onCluster(t, 'renewed', async stage => {
    await stage.fill(['long', 'short'])
    const clock = new MovingClock()
    const jobs = new Worker(['renewed'], stage.options({ concurrency: 2 }), clock).jobs()
    const long = (await jobs.next()).value as Job
    const short = (await jobs.next()).value as Job
    const coordinator = stallCoordinator(t)
    const sent = t.capture(HeldLocks.prototype, 'sent', HeldLocks.prototype.sent)
    const accepted = short.accept()
    await until(() => sent.calls.length === 1, 'the acknowledgement')
    const { partitions } = sent.calls[0]!.args[0]
    const { expiresMs } = partitions[0]!.locks[0]!
    clock.advance(15_000)
    await until(() => (sent.calls[1]?.args[0].partitions[0]?.locks[0]?.expiresMs ?? 0) > expiresMs, 'the renewal')
    coordinator.open()
    await t.resolves(Promise.all([accepted, long.accept()]))
    await jobs.return()
  }))
