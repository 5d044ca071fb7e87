// A follower replaces its unreadable log only while it cannot be elected. Its own metadata may be out of date.
import { test } from 'tap'
import { MoldauError } from '../../../protocol/failure.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { LIMIT_MS, payments, TOPIC } from './fixture.ts'

const UNREADABLE = new MoldauError('ERR_STORAGE', 'read: EIO')

type Payments = Awaited<ReturnType<typeof payments>>

const AFTERWARDS: Record<string, (cluster: Payments) => Promise<unknown>> = {
  'its leader dies': async ({ world, start }) => {
    world.node(1).kill()
    await world.run(5000)
    await start(1)
  },
  'all brokers die': async ({ world, start }) => {
    world.node(1).kill()
    await world.run(100)
    for (const id of [2, 3]) world.node(id).kill()
    await start(1, 2, 3)
  }
}

for (const replicas of [
  [1, 2],
  [1, 2, 3]
]) {
  for (const [what, happen] of Object.entries(AFTERWARDS)) {
    test(`one of ${replicas.length} logs becomes unreadable as it joins the in-sync set, and ${what}`, async t => {
      const cluster = await payments(200, {}, replicas.length - 1)
      const { world, logOf, bytesOf, stop, reassign, registeredAt } = cluster
      const before = bytesOf(1)
      await reassign(...replicas)
      await stop(2)
      await world.run(2000)
      void world.node(2).start()
      await world.waitFor(() => [1, 3].some(id => registeredAt(id).isr.includes(2)), LIMIT_MS)
      t.notOk(registeredAt(2).isr.includes(2), 'the follower does not know yet')
      logOf(2).reportUnreadable(UNREADABLE)
      await happen(cluster)
      await world.run(10_000)
      for (const id of replicas) t.ok(bytesOf(id).equals(before), `broker ${id} has all records`)
      t.equal(registeredAt(3).isr.length, replicas.length)
      world.end()
    })
  }
}

test('an unreadable log is not replaced in a leader epoch in which it has fetched', async t => {
  const { world, logOf, stop, registeredAt } = await payments(200)
  const { partitions } = world.node(2).services!
  logOf(2).reportUnreadable(UNREADABLE)
  // Like the controller of an earlier release, this one removes the replica from the in-sync set and keeps the epoch.
  const unreadableReplicas = partitions.sickness.unreadableReplicas.map(each => ({ ...each, leaderEpochs: [] }))
  Object.defineProperty(partitions, 'sickness', { value: { fullLogDirs: [], unreadableReplicas } })
  t.ok(await world.waitFor(() => !registeredAt(2).isr.includes(2), LIMIT_MS))
  await world.run(3000)
  const { partitionEpoch } = registeredAt(3)
  await world.run(3000)
  t.equal(registeredAt(3).partitionEpoch, partitionEpoch, 'the replica does not come and go')
  t.equal(world.heard.get('damaged-log-fetched-again'), undefined)
  await stop(1)
  await world.run(100)
  t.equal(world.heard.get('damaged-log-fetched-again'), 1)
  world.end()
})

test('a log that waits for its replacement fetches again when min.insync.replicas needs it', async t => {
  const { world, ask, logOf, registeredAt } = await payments(200)
  const { partitions } = world.node(2).services!
  logOf(2).reportUnreadable(UNREADABLE)
  const unreadableReplicas = partitions.sickness.unreadableReplicas.map(each => ({ ...each, leaderEpochs: [] }))
  Object.defineProperty(partitions, 'sickness', { value: { fullLogDirs: [], unreadableReplicas } })
  await world.run(6000)
  t.equal(registeredAt(1).isr.length, 2)
  const configs = [{ name: 'min.insync.replicas', configOperation: 0, value: '3' }]
  await ask(incrementalAlterConfigs, 1, { resources: [{ resourceType: 2, resourceName: TOPIC, configs }] })
  await world.run(3000)
  t.equal(registeredAt(1).isr.length, 3)
  world.end()
})

test('a log that is unreadable again at once is replaced after growing pauses', async t => {
  const { world, logOf, registeredAt } = await payments(200)
  for (let ms = 0; ms < 14_000; ms += 100) {
    logOf(2)?.reportUnreadable(UNREADABLE)
    await world.run(100)
  }
  t.equal(world.heard.get('damaged-log-fetched-again'), 4)
  await world.run(8000)
  t.equal(registeredAt(1).isr.length, 3)
  world.end()
})

test('a replaced log leads once it has caught up', async t => {
  const { world, logOf, stop } = await payments(200)
  logOf(2).reportUnreadable(UNREADABLE)
  await world.run(3000)
  t.equal(world.heard.get('damaged-log-fetched-again'), 1)
  await stop(1)
  await world.run(1000)
  t.equal(world.node(2).services!.partitions.locate('payments', null, 0).partition?.highWatermark, 6)
  world.end()
})
