// The options of queue() for retries, group settings and order, and adding jobs.
import { test } from 'tap'
import { type Clock, systemClock } from '../../../broker/runtime/clock.ts'
import { Lags } from '../../../clients/console/api/cluster/lags.ts'
import type { Job } from '../../../clients/index.ts'
import { MovingClock } from '../../../clients/launch/in-process/moving-clock.ts'
import { alterSettings, ofGroup, ofTopic, settingsOf } from '../../../clients/operations/requests/configs.ts'
import { setShareOffsets, shareOffsets } from '../../../clients/operations/requests/share-offsets.ts'
import { END, listedOffsets } from '../../../clients/operations/requests/topics.ts'
import { recordOf } from '../../../clients/queue/adding/new-job.ts'
import { Lock } from '../../../clients/queue/lock.ts'
import { Worker } from '../../../clients/queue/worker.ts'
import { startBroker } from '../../harness/brokers.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { HOUR_MS, POLICY_SCENARIOS } from './policy-scenarios.ts'
import { QUEUE_SETTINGS, Stage, titleOf } from './stage.ts'

const warned = (stage: Stage, text: RegExp) => until(async () => text.test(stage.warnings.join()), `a warning ${text}`)

test('queue() applies its policy', async t => {
  const broker = await startBroker({ settings: { ...QUEUE_SETTINGS, 'group.share.max.delivery.count.limit': '999' } })
  t.teardown(() => broker.stop())
  const runs = Object.entries(POLICY_SCENARIOS).map(([title, scenario], index) => {
    return t.resolves(Stage.use(broker.bootstrap, `queue-${index}`, scenario), title)
  })
  await Promise.all(runs)

  await Stage.use(broker.bootstrap, 'letters', async stage => {
    await stage.fill(['a', 'b', 'c'])
    const rejectOne = async () => (await stage.worker({ deadLetters: true, attempts: 3 })()).reject()
    await Promise.all([rejectOne(), rejectOne()])
    await until(async () => (await broker.records('dlq.letters')).length === 2, 'the dead letters')
    t.strictSame(stage.warnings, [], 'workers that agree can start together')
    await t.rejects(stage.worker({ attempts: 1000 })(), /cannot apply 'attempts'.*at most .* \(999\)/)
    await (await stage.worker({ deadLetters: false, attempts: 4 })()).reject()
    t.match(stage.warnings.join(), /attempts: 4 has replaced share.delivery.count.limit=3.*is discarded/)

    await stage.finished()
    await setShareOffsets(stage.remote, 'letters', [{ topic: 'letters', partition: 0, offset: 0 }], { isInitial: true })
    t.equal((await shareOffsets(stage.remote, 'letters'))[0]?.offset, 3, 'initial offsets do not move a running group')
    await Stage.use(broker.bootstrap, 'second', async other => {
      await other.fill(['a'])
      await other.worker({ group: 'letters' })()
    })
    const [reset] = await settingsOf(stage.remote, [ofGroup('letters')], ['share.auto.offset.reset'])
    t.equal(reset?.[0]?.value, 'latest', 'a second topic needs no setting')
  })

  await Stage.use(broker.bootstrap, 'delays', async stage => {
    const jobs = stage.queue()
    await stage.fill([])
    broker.faults.fail('Produce', 'NOT_LEADER_OR_FOLLOWER')
    await jobs.addAll([{ value: 'later', delayMs: HOUR_MS }, { value: 'now' }])
    t.strictSame(await stage.take(1), ['now#1'])
    const behindMs = async () => {
      const lags = new Lags()
      await lags.measure(stage.remote)
      return lags.groups.find(each => each.group === 'delays')?.behindMs
    }
    t.equal(await behindMs(), 0, 'the console does not count a delayed job as late')
    const nextWeek = { delayMs: 7 * 24 * HOUR_MS }
    await Promise.all([t.rejects(jobs.add('a', nextWeek), /keeps records for only 7d/), jobs.add('b')])
    t.type(await behindMs(), 'number')
    await alterSettings(stage.remote, ofTopic('delays'), [{ name: 'retention.ms', value: '-1' }], [])
    await jobs.add('a', nextWeek)
    await stage.set('moldau.share.not.before.enable', 'false')
    await t.rejects(stage.queue().add('a', { at: Date.now() + HOUR_MS }), /its delay would be ignored/)
    const job = await stage.worker()()
    t.match(stage.warnings.join(), /offset 0: the job runs although it is not due/)
    await t.rejects(job.release({ delay: 5 }), /no option 'delay'/)
  })
})

test('a new job gets the headers of the active trace, unless the caller sets them', async t => {
  const api = Symbol.for('opentelemetry.js.api.1')
  const inject = (context: string, headers: object, setter: typeof Reflect) =>
    setter.set(headers, 'traceparent', context)
  Reflect.set(globalThis, api, { context: { active: () => 'active' }, propagation: { inject } })
  t.teardown(() => Reflect.deleteProperty(globalThis, api))
  const sent = (headers = {}) =>
    recordOf('a', { headers }, ['jobs'], Date.now).headers?.map(each => `${each.key}=${each.value}`)
  t.strictSame(sent(), ['traceparent=active'])
  t.strictSame(sent({ TraceParent: 'own' }), ['TraceParent=own'])
})

test('a failing job has a backoff by default, and its last attempts do not keep other jobs waiting', async t => {
  const broker = await startBroker({ settings: QUEUE_SETTINGS })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'orders', async stage => {
    await stage.fill(['a'])
    void stage.queue().run(job => (job.deliveryCount < 4 ? job.release({ delayMs: 0 }) : Promise.reject('down')))
    await warned(stage, /failed in delivery 4/)
    await stage.write(['b'])
    await warned(stage, /offset 1: the handler failed/)
    const query = { topic: 'orders', partition: 0, timestamp: END }
    const [listed] = await listedOffsets(stage.remote, [query], { shareGroupId: 'orders' })
    shows(t, listed?.sharePartitions[0]?.ranges[0], { firstOffset: 0, state: 'delayed', deliveryCount: 4 })
  })
  for (const attempts of [1, 30]) {
    await Stage.use(broker.bootstrap, `tried-${attempts}`, async stage => {
      await stage.fill(['a'])
      const taken = await stage.take(attempts, 'release', { attempts, backoff: { firstMs: 0 } })
      await stage.finished()
      t.equal(taken.at(-1), `a#${attempts}`)
      t.equal((await broker.records(`dlq.${stage.name}`)).length, 1)
    })
  }
  await Stage.use(broker.bootstrap, 'payments', async stage => {
    await stage.fill(['a'])
    // Without long timers, a pause in fetching would never end.
    const clock: Clock = { ...systemClock, after: (ms, fn) => systemClock.after(ms < 10_000 ? ms : HOUR_MS, fn) }
    const jobs = new Worker(['payments'], stage.options({ concurrency: 2, stopTimeoutMs: 0 }), clock).jobs()
    const next = async () => (await jobs.next()).value as Job
    for (let i = 0; i < 4; i++) await (await next()).release('down', { delayMs: 0 })
    t.equal(titleOf(await next()), 'a#5')
    await stage.write(['b'])
    t.equal(titleOf(await next()), 'b#1')
    await jobs.return()
  })
})

test('a worker that was frozen starts no job whose lock has expired since it asked', async t => {
  const broker = await startBroker({ settings: QUEUE_SETTINGS })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'orders', async stage => {
    await stage.fill(['first'])
    await stage.set('share.record.lock.duration.ms', '1000')
    const clock = new MovingClock()
    const worker = new Worker(['orders'], stage.options(), clock)
    t.teardown(() => worker.stop())
    const started: string[] = []
    void worker.run(job => started.push(titleOf(job)))
    await stage.finished()
    const { prototype } = Lock
    const { jobFor } = prototype
    const frozen = t.capture(prototype, 'jobFor', function (this: Lock, record, deliveryCount) {
      if (deliveryCount === 1) clock.advance(1000)
      return jobFor.call(this, record, deliveryCount)
    })
    await stage.write(['late'])
    await until(async () => started.length === 2, 'the job')
    t.strictSame([started, frozen.calls.length], [['first#1', 'late#2'], 2])
    await worker.stop()
  })
})

test("an ordered worker waits for its key's stale handler, and takes no job without the order", async t => {
  const broker = await startBroker({ settings: QUEUE_SETTINGS })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'orders', async stage => {
    await stage.fill([])
    await alterSettings(stage.remote, ofTopic('orders'), [{ name: 'cleanup.policy', value: 'compact' }], [])
    await stage.set('share.record.lock.duration.ms', '60000')
    const jobs = stage.queue()
    await jobs.addAll(['a1', 'a2', 'a3'].map(value => ({ value, key: 'a' })))
    const clock = new MovingClock()
    const worker = new Worker(['orders'], stage.options({ order: 'key', concurrency: 4, stopTimeoutMs: 0 }), clock)
    t.teardown(() => worker.stop())
    const returns = new Map<string, (value?: unknown) => void>()
    const accepted = (title: string) => until(async () => returns.has(title), title)
    void worker.run(async job => {
      await job.accept()
      await new Promise(resolve => returns.set(titleOf(job), resolve))
    })
    await accepted('a1#1')
    t.match(stage.warnings.join(), /topic orders is compacted/)
    await jobs.add('b1', { key: 'b' })
    await accepted('b1#1')
    t.strictSame([...returns.keys()], ['a1#1', 'b1#1'])
    returns.get('a1#1')?.()
    returns.get('b1#1')?.()
    await accepted('a2#1')
    await jobs.add('b2', { key: 'b' })
    await accepted('b2#1')
    clock.advance(30_000)
    await warned(stage, /offset 2: the job starts although an earlier handler of its key is still running/)
    await worker.stop()
  })
  await Stage.use(broker.bootstrap, 'invoices', async stage => {
    await stage.fill(['a'])
    await alterSettings(stage.remote, ofTopic('invoices'), [{ name: 'cleanup.policy', value: 'compact' }], [])
    await (await stage.worker()()).accept()
    t.match(stage.warnings.join(), /topic invoices is compacted/, 'a worker without order warns too')
  })
  await Stage.use(broker.bootstrap, 'payments', async stage => {
    await stage.fill(['a'])
    const next = stage.worker({ order: 'key' })
    await (await next()).accept()
    await stage.set('moldau.share.order', 'none')
    await stage.write(['b'])
    const job = next()
    await warned(stage, /does not order group payments by key/)
    await stage.set('moldau.share.order', 'key')
    t.equal(titleOf(await job), 'b#1')
  })
})
