// queue() on real brokers: the scenarios that also run on Apache Kafka, lost locks, faults, and usage errors.

import { once } from 'node:events'
import { test } from 'tap'
import { nodeNetwork } from '../../../broker/net/network.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { ClusterIdentity } from '../../../clients/cluster/identity.ts'
import { type Job, queue } from '../../../clients/index.ts'
import { MovingClock } from '../../../clients/launch/in-process/moving-clock.ts'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { groupInfo } from '../../../clients/operations/requests/groups.ts'
import { END, listedOffsets } from '../../../clients/operations/requests/topics.ts'
import { rulesFrom } from '../../../clients/queue/rules.ts'
import { Session } from '../../../clients/queue/session.ts'
import { Worker } from '../../../clients/queue/worker.ts'
import { longOnly } from '../../form.ts'
import { startBroker, startCluster } from '../../harness/brokers.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { SCENARIOS, surviveFaults } from './scenarios.ts'
import { LIMIT_MS, QUEUE_SETTINGS, Stage, titleOf } from './stage.ts'

const LOST = { code: 'ERR_LOCK_LOST' }

test('queue() passes the scenarios of scenarios.ts on a single broker', async t => {
  const broker = await startBroker({ settings: QUEUE_SETTINGS })
  t.teardown(() => broker.stop())
  const runs = Object.entries(SCENARIOS).map(([title, scenario], index) => {
    return t.resolves(Stage.use(broker.bootstrap, `queue-${index}`, scenario), title)
  })
  await Promise.all(runs)
})

test('a job keeps its lock beyond the lock duration only if the lock is renewed', async t => {
  const broker = await startBroker({ settings: QUEUE_SETTINGS })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'orders', async stage => {
    await stage.fill(['a', 'b'])
    const clock = new MovingClock()
    const jobs = new Worker(['orders'], stage.options(), clock).jobs()
    const renewed = (await jobs.next()).value as Job
    await broker.advance('20s')
    clock.advance(20_000)
    await until(async () => {
      const query = { topic: 'orders', partition: 0, timestamp: END }
      const [listed] = await listedOffsets(stage.remote, [query], { shareGroupId: 'orders' })
      return listed?.sharePartitions[0]?.ranges.find(each => each.lockLeftMs > 10_000)
    }, 'the renewal')
    await broker.advance('11s')
    await t.resolves(renewed.accept())
    const expired = (await jobs.next()).value as Job
    await broker.advance('31s')
    await t.rejects(expired.accept(), { ...LOST, message: /^topic orders, partition 0, offset 1: the lock is lost/ })
    t.equal(titleOf((await jobs.next()).value as Job), 'b#2')
    await jobs.return()
  })
})

test('a worker continues after share session errors and group membership errors', async t => {
  const broker = await startBroker({ settings: QUEUE_SETTINGS })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'orders', async stage => {
    await stage.fill(['a'])
    broker.faults.fail('ShareGroupHeartbeat', 'NOT_COORDINATOR')
    broker.faults.fail('ShareFetch', 'SHARE_SESSION_LIMIT_REACHED')
    const next = stage.worker()
    const job = await next()
    broker.faults.fail('ShareAcknowledge', 'INVALID_SHARE_SESSION_EPOCH')
    await t.rejects(job.accept(), LOST)
    await (await next()).accept()
    await broker.caughtUp('orders')
    await broker.advance('60s')
    await until(async () => {
      const { members, history } = await groupInfo(stage.remote, 'orders')
      return history.some(each => each.state === 'Empty') ? members[0] : undefined
    }, 'a second join')
    await stage.write(['b'])
    t.equal((await next()).text, 'b')
  })
})

test('a worker keeps its locks while an acknowledgement takes longer than the request timeout', async t => {
  const broker = await startBroker({ settings: QUEUE_SETTINGS })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'orders', async stage => {
    await stage.fill(['a'])
    const job = await stage.worker({ properties: { 'request.timeout.ms': 2000 } })()
    broker.faults.delay('ShareAcknowledge', 2500)
    await t.resolves(job.accept())
  })
})

test('a worker handles every record while three brokers are killed one after the other', longOnly, async t => {
  const cluster = await startCluster({ settings: QUEUE_SETTINGS })
  t.teardown(() => cluster.stop())
  const kill = async (nodeId: number): Promise<void> => {
    await cluster.kill(nodeId)
    await cluster.restart(nodeId)
  }
  await t.resolves(Stage.use(cluster.bootstrap, 'orders', stage => surviveFaults(stage, kill)))
})

test("when the only broker stops, a running job's signal is aborted, and the worker waits for the broker", async t => {
  const cluster = await startCluster({ brokers: 1, settings: QUEUE_SETTINGS })
  t.teardown(() => cluster.stop())
  await Stage.use(cluster.bootstrap, 'orders', async stage => {
    await stage.fill(['a'])
    const next = stage.worker()
    const job = await next()
    await Promise.all([once(job.signal, 'abort'), cluster.kill(1)])
    await t.rejects(job.accept(), LOST)
    await t.rejects(stage.take(1), { code: 'ERR_DISCONNECTED' }, 'a new worker fails at once')
    await t.rejects(stage.remote.metadata([]))
    const again = next()
    await cluster.restart(1)
    t.equal((await again).text, 'a')
    await t.resolves(stage.remote.metadata([]), 'a client that found no broker searches again')
  })
})

test('a wrong use of queue() fails with a message that names the cause', async t => {
  const broker = await startBroker({ settings: { ...QUEUE_SETTINGS, 'auto.create.topics.enable': 'false' } })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'orders', async stage => {
    await stage.fill(['a'])
    const ignore = (): void => {}
    const misspelled = queue('ordres', stage.options())
    const message = /auto.create.topics.enable=true\): there is no topic 'ordres'; did you mean 'orders'/
    await Promise.all(
      [misspelled.run(ignore), misspelled.add('a')].map((each: Promise<unknown>) => t.rejects(each, message))
    )
    await misspelled.close()
    const next = stage.worker()
    await next()
    await t.rejects(next(), /offset 0: the loop continued without settling the job/)
    t.strictSame((await groupInfo(stage.remote, 'orders')).members, [], 'the worker has left the group')
    const stopped = stage.queue({ signal: AbortSignal.abort() })
    await stopped.run(() => t.fail('a stopped queue has no jobs'))
    await t.rejects(stopped.run(ignore), /only one loop/)
    const member = await GroupMember.open(stage.remote, 'classic', ['orders'])
    await member.join()
    await t.rejects(stage.queue({ group: 'classic' }).run(ignore), /not a share group; choose another name/)
    await member.leave()
  })
})

test("a new group uses its share.auto.offset.reset, unless the worker has the option 'from'", async t => {
  const broker = await startBroker({ settings: QUEUE_SETTINGS })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'orders', async stage => {
    await stage.fill(['old'])
    await stage.set('share.auto.offset.reset', 'latest')
    const first = stage.worker()()
    await stage.finished()
    await stage.write(['new'])
    t.equal((await first).text, 'new')
  })
  await Stage.use(broker.bootstrap, 'payments', async stage => {
    await stage.fill(['old'])
    await stage.set('share.auto.offset.reset', 'latest')
    t.equal((await stage.worker({ from: 'start' })()).text, 'old')
  })
})

test("a worker's share session requests no records from a broker until that broker has responded", async t => {
  const broker = await startBroker()
  t.teardown(() => broker.stop())
  const ignore = (): void => {}
  const session = new Session(
    { host: '127.0.0.1', port: broker.port },
    {
      identity: new ClusterIdentity(),
      groupId: 'billing',
      memberId: 'one',
      clientId: 'test',
      network: nodeNetwork,
      clock: systemClock,
      requestTimeoutMs: LIMIT_MS,
      requiresOrder: false,
      backoff: undefined,
      unconfirmedMax: 1,
      derivedRules: async () => rulesFrom([]),
      onDelivery: ignore,
      onDelivered: ignore,
      onChange: ignore,
      onFailure: ignore,
      onSilence: ignore,
      onWarning: ignore
    }
  )
  session.fetch(1, 0)
  shows(t, session, { isBusy: true, requested: 0 })
  session.disconnect('the test has ended')
})

test('beside a job whose deliveries keep ending without an outcome, a worker starts no other job', async t => {
  const broker = await startBroker({ settings: QUEUE_SETTINGS })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'orders', async stage => {
    await stage.fill(['a', 'b'])
    for (let delivery = 1; delivery < 4; delivery++) {
      const jobs = stage.queue({ concurrency: 2, stopTimeoutMs: 0 })
      for await (const job of jobs) if (job.text === 'b') void jobs.close()
    }
    const events: string[] = []
    void stage.queue({ concurrency: 2 }).run(async () => {
      events.push('begin')
      // These requests take some time, in which a faulty worker would fetch the other record.
      for (let i = 0; i < 5; i++) await groupInfo(stage.remote, 'orders')
      events.push('end')
    })
    await stage.finished()
    t.strictSame(events, Array(2).fill(['begin', 'end']).flat())
  })
})
