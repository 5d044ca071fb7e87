// Faults that the tiered storage of Apache Kafka and its plug-ins had or have, each as a story that must end well here.
import { test } from 'tap'
import { buildMarker } from '../../../../../protocol/cluster/marker.ts'
import { formatRemoteLog, remoteSegmentCount } from '../../../../../protocol/cluster/remote-log.ts'
import { READ_COMMITTED } from '../../../../../protocol/constants.ts'
import { alterReplicaLogDirs } from '../../../../../protocol/messages/alter-replica-log-dirs.ts'
import { buildBatch } from '../../../../../protocol/records/builder.ts'
import { shows } from '../../../../harness/shows.ts'
import { NO_DIFFERENCES, RECORD_BYTES, TieredCluster, TOPIC, valuesOf } from './tiered-cluster.ts'

const retaining = (records: number) => ({ 'retention.bytes': records * RECORD_BYTES })

test('a new leader counts records that are in both tiers once (KAFKA-20732)', async t => {
  const topic = { ...retaining(21), 'local.retention.bytes': -2, 'moldau.remote.upload.max.age.ms': 500 }
  const cluster = await TieredCluster.start(t, { brokers: 3, topic })
  await cluster.produce(22)
  await cluster.uploadedTo(22)
  await cluster.set({ 'moldau.remote.upload.max.age.ms': 60_000 })
  await cluster.killLeader()
  await cluster.produce(2)
  await cluster.rounds()
  t.strictSame(await cluster.consume(), valuesOf(0, 24))
  await cluster.produce(1)
  await cluster.rounds()
  t.strictSame(await cluster.consume(), valuesOf(4, 25), 'one more record lets the first segment go')
})

test('failed attempts and segments with two epochs do not add to the size (KAFKA-17062, KAFKA-15479)', async t => {
  const cluster = await TieredCluster.start(t, { topic: { ...retaining(10), 'moldau.remote.upload.max.age.ms': -1 } })
  await cluster.produce(2)
  await cluster.killLeader()
  Object.assign(cluster.store.faults, { lostAnswers: 1, only: (_: string, key: string) => key.endsWith('.index') })
  await cluster.produce(11)
  await cluster.rounds(5)
  t.ok(cluster.services.tiering.counts.total.copyErrors > 2)
  cluster.store.heal()
  await cluster.rounds()
  t.strictSame([cluster.remote.endOffset, await cluster.consume()], [12, valuesOf(0, 13)])
  t.strictSame(await cluster.differences(), NO_DIFFERENCES)
})

test('a restart of the only replica does not move the log start (KAFKA-15351, KAFKA-16890)', async t => {
  const cluster = await TieredCluster.start(t, { topic: retaining(13) })
  await cluster.produce(18)
  await cluster.until(
    'both deletions',
    () => cluster.leader.log.localStartOffset === 16 && cluster.remote.startOffset === 4
  )
  for (const end of ['stop', 'crash'] as const) {
    await cluster.world.until(Promise.resolve(cluster.world.node(1)[end]()), 10_000)
    await cluster.world.start()
    await cluster.rounds()
    t.strictSame(await cluster.consume(), valuesOf(4, 18), `after a ${end}`)
  }
})

test('a deletion that a dead leader has begun is finished, in epochs long gone (KAFKA-16511, KAFKA-17428)', async t => {
  const cluster = await TieredCluster.start(t, { brokers: 3 })
  await cluster.produce(21)
  await cluster.uploadedTo(20)
  Object.assign(cluster.store.faults, {
    down: 'refuses',
    only: (kind: string, key: string) => kind === 'delete' && !key.endsWith('.index')
  })
  await cluster.set(retaining(1))
  await cluster.rounds()
  t.equal((await cluster.differences()).extra.filter(key => key.endsWith('.log')).length, 5)
  await cluster.killLeader()
  cluster.store.heal()
  await cluster.rounds()
  t.strictSame(cluster.store.keys('topics/'), [])
})

test('after an unclean election, the store and the new leader have one history (KAFKA-15241)', async t => {
  const topic = { 'unclean.leader.election.enable': true }
  const cluster = await TieredCluster.start(t, { brokers: 5, topic, replicas: 2 })
  await cluster.produce(2)
  const follower = cluster.world.nodes.find(each => cluster.replicaOn(each)?.isFollower)!
  follower.kill()
  await cluster.produce(9, 'old')
  await cluster.uploadedTo(8)
  const old = cluster.leaderNode!
  old.kill()
  void follower.start()
  await cluster.until('the election', () => cluster.leaderNode === follower)
  await cluster.produce(9, 'new')
  await cluster.uploadedTo(16)
  const history = [...valuesOf(0, 2), ...valuesOf(2, 8, 'old'), ...valuesOf(8, 17, 'new')]
  t.strictSame(await cluster.consume(), history)
  await cluster.world.start()
  await cluster.until('the return', () => cluster.leader.leadership?.isr.size === 2)
  await cluster.killLeader()
  t.strictSame([cluster.leaderNode?.id, await cluster.consume()], [old.id, history])
})

test('uploads go on from the right offset after a move between directories (KAFKA-16711)', async t => {
  const cluster = await TieredCluster.start(t, { settings: { 'log.dirs': '/data/one,/data/two' } })
  await cluster.produce(10)
  await cluster.until('the deletion', () => cluster.leader.log.localStartOffset === 8)
  const path = cluster.leader.log.directory.includes('one') ? '/data/two' : '/data/one'
  await cluster.send(alterReplicaLogDirs, 2, { dirs: [{ path, topics: [{ name: TOPIC, partitions: [0] }] }] })
  await cluster.until('the move', () => cluster.leader.log.directory.includes(path.slice(-3)))
  await cluster.rounds()
  await cluster.produce(8)
  await cluster.until('the deletion', () => cluster.leader.log.localStartOffset === 16)
  await cluster.killLeader()
  t.strictSame(
    (await cluster.segments()).map(each => each.baseOffset),
    [0, 4, 8, 12]
  )
  t.strictSame(await cluster.consume(), valuesOf(0, 18))
})

test('read_committed learns of an abort in a later segment from one index (KAFKA-17801, KAFKA-16780)', async t => {
  const cluster = await TieredCluster.start(t)
  const producer = { producerId: 7, producerEpoch: 0 }
  await cluster.produce(5)
  await cluster.produce(1, 'aborted', { ...producer, transactional: true })
  await cluster.produce(40)
  await cluster.rounds()
  t.equal(cluster.remote.endOffset, 4, 'an open transaction stops the uploads')
  cluster.leader.append(buildMarker({ ...producer, commits: false, coordinatorEpoch: 0 }, cluster.nowMs))
  await cluster.until('the deletion', () => cluster.leader.log.localStartOffset >= 44)
  t.strictSame((await cluster.fetch(0, READ_COMMITTED)).abortedTransactions, [])
  await cluster.killLeader()
  await cluster.rounds()
  // Only the objects of the segment itself, and the lists, can be read.
  const only = (kind: string, key: string): boolean =>
    kind === 'get' && /\/0{18}\d\d-/.test(key) && !key.includes('04-0')
  Object.assign(cluster.store.faults, { down: 'refuses', only })
  t.strictSame((await cluster.fetch(4, READ_COMMITTED)).abortedTransactions, [{ producerId: 7, firstOffset: 5 }])
})

test('a broker that starts while the store is down shows the lag, and catches up (KAFKA-19425, KAFKA-19530)', async t => {
  const cluster = await TieredCluster.start(t)
  cluster.store.faults.down = 'hangs'
  await cluster.killLeader()
  const status = () => cluster.services.tiering.uploads.statusOf(cluster.leader)
  await cluster.produce(5)
  shows(t, status(), { lagSegments: 1, lagBytes: 4 * RECORD_BYTES, pendingBytes: 5 * RECORD_BYTES })
  await cluster.produce(8)
  shows(t, status(), { lagSegments: 3, lagBytes: 12 * RECORD_BYTES, pendingOffset: 0 })
  await cluster.until('the report', () => status()?.failure !== null)
  cluster.store.heal()
  await cluster.until('the deletion', () => cluster.leader.log.localStartOffset === 12 && status()?.failure === null)
  shows(t, status(), { lagSegments: 0, lagBytes: 0 })
  t.strictSame(
    ['remote-copy-failed', 'remote-copy-resumed'].map(name => cluster.world.heard.get(name)),
    [1, 1]
  )
})

test('while the store is down, segments beyond the total retention leave the disks (KAFKA-19952)', async t => {
  const cluster = await TieredCluster.start(t, { brokers: 3, topic: retaining(20) })
  await cluster.produce(21)
  await cluster.uploadedTo(20)
  cluster.store.faults.down = 'hangs'
  await cluster.rounds()
  await cluster.produce(40)
  await cluster.rounds(6)
  t.strictSame(
    cluster.world.nodes.map(each => cluster.replicaOn(each).log.sizeInBytes / RECORD_BYTES),
    [21, 21, 21]
  )
  cluster.store.heal()
  await cluster.uploadedTo(60)
  await cluster.rounds()
  t.strictSame([await cluster.consume(), await cluster.differences()], [valuesOf(40, 61), NO_DIFFERENCES])
})

test('an upload that gets no response ends, and is made again', async t => {
  const cluster = await TieredCluster.start(t)
  await cluster.produce(5)
  await cluster.uploadedTo(4)
  Object.assign(cluster.store.faults, { down: 'hangs', only: (kind: string) => kind === 'put' })
  await cluster.produce(4)
  await cluster.rounds()
  cluster.store.heal()
  await cluster.until('the deletion', () => cluster.leader.log.localStartOffset === 8)
  shows(t, cluster.services.tiering.counts.total, { copyRequests: 3, copyErrors: 1 })
})

test('the objects of a failed upload serve the next attempt, and are deleted if none is due', async t => {
  const cluster = await TieredCluster.start(t, { topic: { 'local.retention.bytes': -2 } })
  const failedUpload = async (): Promise<string[]> => {
    const only = (kind: string, key: string): boolean => kind === 'put' && key.endsWith('.index')
    Object.assign(cluster.store.faults, { failures: 1, only })
    await cluster.produce(5)
    await cluster.rounds(5)
    return (await cluster.differences()).extra
  }
  const arrived = await failedUpload()
  cluster.store.heal()
  await cluster.uploadedTo(4)
  t.strictSame(
    cluster.store.keys('topics/').filter(key => key.endsWith('.log')),
    arrived
  )
  t.equal((await failedUpload()).length, 1)
  await cluster.set({ 'remote.log.copy.disable': true })
  await cluster.rounds()
  t.strictSame(await cluster.differences(), NO_DIFFERENCES)
})

test('a timestamp in the future keeps no uploaded segment on the disks (KAFKA-20609)', async t => {
  const topic = { 'local.retention.bytes': -2, 'local.retention.ms': 1000 }
  const cluster = await TieredCluster.start(t, { brokers: 3, topic })
  await cluster.produce(1)
  const records = [{ timestamp: cluster.nowMs + 3_000_000, key: null, value: Buffer.from('v1') }]
  cluster.leader.append(buildBatch({ records }))
  await cluster.produce(8)
  await cluster.until('the deletion', () =>
    cluster.world.nodes.every(each => cluster.replicaOn(each).log.localStartOffset === 10)
  )
  t.strictSame(await cluster.consume(), valuesOf(0, 10))
})

test('a replica that was away drops its old local segments (KAFKA-17020)', async t => {
  const cluster = await TieredCluster.start(t, { brokers: 3 })
  cluster.store.faults.down = 'refuses'
  await cluster.produce(10)
  const away = await cluster.killLeader()
  cluster.store.heal()
  await cluster.produce(31)
  await cluster.until('the deletion', () => cluster.leader.log.localStartOffset >= 36)
  await cluster.world.start()
  await cluster.until('the return', () => cluster.replicaOn(away).logEndOffset === 41)
  await cluster.rounds()
  const { logStartOffset, sizeInBytes } = cluster.replicaOn(away).log
  t.strictSame([logStartOffset, sizeInBytes <= 5 * RECORD_BYTES], [0, true])
})

test('the replicated state stays small, and a start does not need the store', async t => {
  const cluster = await TieredCluster.start(t)
  await cluster.produce(241)
  await cluster.uploadedTo(240)
  t.equal(remoteSegmentCount(cluster.remote), 60)
  t.ok(formatRemoteLog(cluster.remote).length < 700)
  cluster.store.faults.down = 'hangs'
  const beganMs = cluster.world.nowMs
  await cluster.killLeader()
  await cluster.produce(1)
  t.ok(cluster.world.nowMs - beganMs < 1000, 'in simulated time')
  t.equal(cluster.leader.logStartOffset, 0)
})
