// What the leader of a tiered partition uploads and deletes, and when.
import { test } from 'tap'
import { ResourceType } from '../../../../../protocol/constants.ts'
import { deleteRecords } from '../../../../../protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../../../protocol/messages/delete-topics.ts'
import { partitionsAmong } from '../../../../../replication/metadata/store-state.ts'
import { shows } from '../../../../harness/shows.ts'
import { NO_DIFFERENCES, RECORD_BYTES, TieredCluster, TOPIC, valuesOf } from './tiered-cluster.ts'

const isIndexPut = (kind: string, key: string): boolean => kind === 'put' && key.endsWith('.index')

test('closed segments are uploaded, and leave the disk only after the commit', async t => {
  const cluster = await TieredCluster.start(t)
  const held = cluster.store.hold(isIndexPut)
  await cluster.produce(10)
  await cluster.rounds()
  t.strictSame([cluster.remote.endOffset, cluster.leader.log.localStartOffset], [0, 0])
  held.release()
  await cluster.until('the deletion', () => cluster.leader.log.localStartOffset === 8)
  shows(t, await cluster.segments(), [
    { baseOffset: 0, endOffset: 4, sizeInBytes: 4 * RECORD_BYTES },
    { baseOffset: 4, endOffset: 8 }
  ])
  t.strictSame(await cluster.consume(), valuesOf(0, 10))
  shows(t, cluster.services.tiering.counts.total, { copyRequests: 2, copyBytes: 8 * RECORD_BYTES, copyErrors: 0 })
})

test('a quiet topic is uploaded within its upload age, also if its leader changes more often', async t => {
  const cluster = await TieredCluster.start(t, {
    topic: { 'moldau.remote.upload.max.age.ms': 3000, 'local.retention.bytes': -2 }
  })
  await cluster.produce(1)
  await cluster.world.run(2000)
  t.equal(cluster.remote.endOffset, 0)
  await cluster.world.run(1500)
  t.equal(cluster.remote.endOffset, 1)
  await cluster.produce(1)
  for (let restarts = 0; restarts < 2; restarts++) {
    await cluster.world.run(1400)
    await cluster.killLeader()
  }
  await cluster.world.run(700)
  t.equal(cluster.remote.endOffset, 2)
  await cluster.produce(3)
  await cluster.rounds()
  t.strictSame(
    (await cluster.segments()).map(each => each.endOffset),
    [1, 2, 4],
    'the rest of the segment follows'
  )
})

test('DeleteRecords and retention by time reach the store, through lists too', async t => {
  const cluster = await TieredCluster.start(t)
  await cluster.produce(40)
  await cluster.world.run(5000)
  await cluster.produce(21)
  await cluster.uploadedTo(60)
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, offset: 10 }] }]
  await cluster.send(deleteRecords, 2, { topics, timeoutMs: 1000 })
  await cluster.rounds()
  t.strictSame([cluster.remote.startOffset, (await cluster.segments())[0]!.baseOffset], [10, 8])
  t.strictSame(await cluster.differences(), NO_DIFFERENCES)
  await cluster.set({ 'retention.ms': 5000 })
  await cluster.rounds()
  t.strictSame(await cluster.consume(), valuesOf(40, 61))
  t.strictSame(await cluster.differences(), NO_DIFFERENCES)
  await cluster.world.run(5000)
  t.strictSame([cluster.leader.logStartOffset, cluster.store.keys('topics/')], [61, []])
  await cluster.produce(5)
  await cluster.uploadedTo(65)
  t.strictSame(await cluster.consume(), valuesOf(61, 66))
})

test('turning tiering off deletes the remote part, and it can be turned on again', async t => {
  const cluster = await TieredCluster.start(t)
  await cluster.produce(18)
  await cluster.until('the deletion', () => cluster.leader.log.localStartOffset === 16)
  await cluster.set({ 'remote.storage.enable': false, 'remote.log.delete.on.disable': true })
  await cluster.rounds()
  t.strictSame([await cluster.consume(), cluster.store.keys('topics/')], [valuesOf(16, 18), []])
  await cluster.produce(4)
  await cluster.set({ 'remote.storage.enable': true })
  await cluster.until('the deletion', () => cluster.leader.log.localStartOffset === 20)
  t.strictSame(await cluster.consume(), valuesOf(16, 22))
})

test('with copying disabled, nothing is uploaded, and retention still covers both tiers', async t => {
  const cluster = await TieredCluster.start(t)
  await cluster.produce(10)
  await cluster.until('the deletion', () => cluster.leader.log.localStartOffset === 8)
  await cluster.set({
    'remote.log.copy.disable': true,
    'local.retention.bytes': -2,
    'retention.bytes': 12 * RECORD_BYTES
  })
  await cluster.produce(7)
  await cluster.rounds()
  t.strictSame([cluster.remote.endOffset, await cluster.consume()], [8, valuesOf(4, 17)])
  await cluster.produce(8)
  await cluster.rounds()
  t.strictSame([cluster.store.keys('topics/'), await cluster.consume()], [[], valuesOf(12, 25)])
})

test('the objects of a deleted topic go, even if the broker that should delete them dies, or a write lands late', async t => {
  const cluster = await TieredCluster.start(t, {
    brokers: 3,
    settings: { 'moldau.deleted.topics.retention.ms': 0, 'moldau.remote.sweep.interval.ms': 10_000 }
  })
  await cluster.produce(20)
  await cluster.uploadedTo(16)
  const [key, bytes] = [...cluster.store.objects].find(([each]) => each.startsWith('topics/'))!
  Object.assign(cluster.store.faults, { down: 'refuses', only: (kind: string) => kind === 'delete' })
  await cluster.send(deleteTopics, 6, { topics: [{ name: TOPIC }], timeoutMs: 1000 })
  await cluster.rounds()
  const entries = (): number => [...partitionsAmong(cluster.services.metadata.image.configResources())].length
  t.equal(entries(), 1)
  cluster.world.node(1).kill()
  cluster.store.heal()
  await cluster.until('the removal of the entry', () => entries() === 0)
  t.strictSame(cluster.store.keys('topics/'), [])
  await cluster.create({}, 2)
  await cluster.produce(5)
  await cluster.uploadedTo(4)
  cluster.store.objects.set(key, bytes)
  await cluster.world.run(11_000)
  t.strictSame(await cluster.differences(), NO_DIFFERENCES)
})

test('an upload of a replaced leader is not committed, and is deleted', async t => {
  const cluster = await TieredCluster.start(t, { brokers: 3, settings: { 'moldau.remote.sweep.interval.ms': 1000 } })
  const old = cluster.leaderNode!
  const held = cluster.store.hold((kind, key) => isIndexPut(kind, key) && key.includes('-1-0-'))
  await cluster.produce(5)
  await cluster.world.until(held.reached, 5000)
  old.pause()
  await cluster.until('the new upload', () => cluster.leaderNode !== undefined && cluster.remote.endOffset === 4)
  held.release()
  old.resume()
  await cluster.world.run(3000)
  shows(t, await cluster.segments(), [{ endOffset: 4, uploaderEpoch: 1 }])
  t.strictSame(await cluster.differences(), NO_DIFFERENCES)
})

test('the copy quota spreads the uploads', async t => {
  const cluster = await TieredCluster.start(t)
  await cluster.set({ 'remote.log.manager.copy.max.bytes.per.second': 8 * RECORD_BYTES }, ResourceType.BROKER)
  await cluster.produce(81)
  const beganMs = cluster.world.nowMs
  await cluster.uploadedTo(80)
  const seconds = (cluster.world.nowMs - beganMs) / 1000
  t.ok(seconds > 8.5 && seconds < 10.5, `${seconds} s of simulated time`)
})

test('a store that refuses deletions, or has lost a list, does not hold uploads up', async t => {
  const cluster = await TieredCluster.start(t)
  await cluster.produce(17)
  await cluster.uploadedTo(16)
  for (const key of cluster.store.keys('topics/')) if (key.endsWith('.list')) cluster.store.objects.delete(key)
  Object.assign(cluster.store.faults, { down: 'refuses', only: (kind: string) => kind === 'delete' })
  await cluster.produce(80)
  await cluster.rounds(4)
  t.equal(cluster.remote.endOffset, 96)
  t.match(cluster.services.tiering.uploads.statusOf(cluster.leader)?.failure, /\.list in .* is missing/)
})

test('uploads go on while the listing of a sweep hangs', async t => {
  const cluster = await TieredCluster.start(t)
  await cluster.produce(5)
  await cluster.uploadedTo(4)
  const held = cluster.store.hold((kind, key) => kind === 'list' && key.startsWith('topics/'))
  await cluster.killLeader()
  await cluster.world.until(held.reached, 5000)
  await cluster.produce(40)
  await cluster.uploadedTo(44)
  held.release()
  await cluster.rounds()
  t.strictSame(
    [await cluster.differences(), cluster.services.tiering.uploads.statusOf(cluster.leader)?.failure],
    [NO_DIFFERENCES, null]
  )
})
