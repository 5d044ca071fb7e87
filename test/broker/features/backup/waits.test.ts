// What a snapshot waits for, and for how long. All time is simulated.
import { type Test, test } from 'tap'
import type { Link } from '../../../../broker/coordination/broker-calls.ts'
import { TAIL_BYTES } from '../../../../broker/features/backup/coverage.ts'
import { SnapshotRequests } from '../../../../broker/features/backup/snapshots/snapshot-requests.ts'
import { systemRandom } from '../../../../broker/runtime/clock.ts'
import type { Remote } from '../../../../clients/operations/requests/remote.ts'
import { takeSnapshot } from '../../../../clients/operations/store/backup.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { TestClock } from '../../../harness/clock.ts'
import { TieredCluster } from '../tiering/uploads/tiered-cluster.ts'

const JOB = { check() {}, reached() {} }
const COPIED = { 'remote.storage.enable': false, 'internal.segment.bytes': 1 << 30 }
/** Makes the deadline 17 s. */
const SETTINGS = {
  'moldau.remote.backup.interval.ms': 3_600_000,
  'remote.log.manager.task.interval.ms': 3_600_000,
  'log.retention.check.interval.ms': 3_600_000,
  'moldau.remote.store.request.timeout.ms': 2000,
  'request.timeout.ms': 2000
}

async function start(t: Test, settings = {}, brokers = 1): Promise<TieredCluster> {
  const cluster = await TieredCluster.start(t, { brokers, topic: COPIED, settings: { ...SETTINGS, ...settings } })
  await cluster.world.run(1000)
  return cluster
}

function snapshot({ world }: TieredCluster, nodeId = 1) {
  return world.until(world.node(nodeId).services!.backup.takeSnapshot('quick', JOB), 60_000)
}

test('a snapshot does not wait for the copies that are made because snapshots are late', async t => {
  const cluster = await start(t, { 'moldau.remote.backup.interval.ms': 2000 })
  const { store, world } = cluster
  Object.assign(store.faults, { down: 'refuses', only: (_: string, key: string) => key.endsWith('.pack') })
  const copy = store.hold((kind, key) => kind === 'put' && key.startsWith('compacted/'))
  await cluster.produce(1)
  await world.until(copy.reached, 60_000)
  store.heal()
  await t.resolves(snapshot(cluster))
})

test('a step without progress is reported, fails with what it waited for, and does not block the next snapshot', async t => {
  const cluster = await start(t, { 'moldau.remote.backup.interval.ms': 2000 }, 2)
  const { world } = cluster
  const { transactions } = world.node(2).services!
  const { backup } = world.node(1).services!
  const { whenCommitsEnded } = transactions
  transactions.whenCommitsEnded = () => {
    transactions.whenCommitsEnded = whenCommitsEnded
    return new Promise(() => {})
  }
  const markers = 'the markers of committed transactions'
  const failed = t.rejects(backup.takeSnapshot('quick', JOB), {
    message: `broker 2: no progress for 17000 ms while waiting for ${markers}`
  })
  await cluster.until('a warning', () => world.heard.has('backup-slow'))
  t.equal(backup.status!.failure, `the snapshot is waiting for ${markers} on broker 2`)
  await world.until(failed, 60_000)
  await t.resolves(snapshot(cluster))
})

for (const [folder, bytes] of [
  ['compacted/', TAIL_BYTES],
  ['cuts/', 50_000]
] as const)
  test(`an upload to ${folder} that makes progress may take longer than the deadline`, async t => {
    const cluster = await start(t, { 'remote.log.manager.copy.max.bytes.per.second': Math.floor(bytes / 25) })
    const { leader, store } = cluster
    const records = [{ timestamp: Math.floor(cluster.nowMs), key: null, value: Buffer.alloc(bytes / 8) }]
    for (let count = 0; count < 8; count++) leader.append(buildBatch({ records }))
    await cluster.until('the commit', () => leader.highWatermark === 8)
    await snapshot(cluster)
    t.ok(store.keys(folder).some(key => store.objects.get(key)!.length > bytes))
  })

test('a broker that has taken no slow snapshot yet finds the hold that a slow cluster needs', async t => {
  const cluster = await start(t)
  const { transactions, clock } = cluster.services
  const holdCommits = transactions.holdCommits.bind(transactions)
  transactions.holdCommits = limitMs => {
    const hold = holdCommits(limitMs)
    void hold.whenReleased()
    return hold
  }
  transactions.whenCommitsEnded = () => pause(clock, 1000).then(() => true)
  await t.resolves(snapshot(cluster))
})

test('a snapshot passes to a broker with a lower id that returns', async t => {
  const cluster = await start(t, {}, 3)
  const { world } = cluster
  await world.until(world.node(1).stop(), 60_000)
  const { transactions, backup } = world.node(2).services!
  const { whenCommitsEnded } = transactions
  transactions.whenCommitsEnded = () => new Promise(() => {})
  const taken = backup.takeSnapshot('quick', JOB)
  await world.run(100)
  transactions.whenCommitsEnded = whenCommitsEnded
  await world.start()
  await world.until(taken, 60_000)
  t.notOk(world.heard.has('backup-failed'))
})

/** Each response takes 10 s, and the hundredth has the result. */
function slowJob(clock: TestClock, message: string) {
  let count = 0
  return async () => {
    clock.advance(10_000)
    return { errorCode: 0, storeResponse: [{ failure: null, message, report: Buffer.from(++count < 100 ? '' : '7') }] }
  }
}

test('the taker of a snapshot leaves the deadline of a step to the other broker', async t => {
  const clock = new TestClock()
  const openLink = () => ({ send: slowJob(clock, 'the upload of segments') }) as unknown as Link
  const requests = new SnapshotRequests({ clock, random: systemRandom, openLink })
  t.equal(await requests.ask(2, { kind: 'prepare', cutId: 'a' }, JOB), 7)
})

test('store backup names what it waits for, in its notes and at its timeout', async t => {
  const clock = new TestClock()
  const remote = { any: slowJob(clock, 'the disk'), persist: (send: () => unknown) => send() } as unknown as Remote
  const notes: string[] = []
  const after = (time: string) => `the snapshot is not complete after ${time}, and is waiting for the disk`
  const taken = takeSnapshot(remote, { isFull: false, timeoutMs: 60_000, clock }, { onWait: text => notes.push(text) })
  await t.rejects(taken, { message: after('1m') })
  t.strictSame(notes, [after('10s')])
})
