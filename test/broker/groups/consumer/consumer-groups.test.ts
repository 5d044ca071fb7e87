// Consumer groups (KIP-848) on one coordinator with a simulated clock.
import { test } from 'tap'
import { ErrorCode as E } from '../../../../protocol/errors.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import { shows } from '../../../harness/shows.ts'
import { beatTogether, Consumer, Scene } from './consumer-fixture.ts'

async function pair(settings = {}, ofSecond = {}) {
  const scene = await Scene.open(settings)
  const a = await scene.joined('a')
  const b = await scene.joined('b', ofSecond)
  return { scene, a, b }
}

test('a partition gets a new owner only after the previous owner has confirmed the revocation', async t => {
  const { scene, a, b } = await pair()
  t.strictSame([a.partitions, b.partitions, scene.listed], [[0, 1, 2, 3], [], 'consumer Reconciling'])
  await a.beat()
  t.strictSame([a.partitions, a.epoch], [[0, 1], 2])
  await a.beat({ topicPartitions: null })
  await b.beat()
  t.strictSame(b.partitions, [], 'a heartbeat without a list of partitions is no report')
  await scene.converge(a, b)
  t.strictSame([b.partitions, a.epoch, scene.listed], [[2, 3], 3, 'consumer Stable'])
  const { appends } = scene.log
  await a.beat()
  t.strictSame([a.last.assignment, scene.log.appends], [null, appends], 'an idle heartbeat writes nothing')
  t.match(scene.reasons, 'member b (client) joined')
})

test('the heartbeat interval is shortened while a member awaits partitions, and after a member has left', async t => {
  const { scene, a, b } = await pair({ 'group.consumer.heartbeat.interval.ms': 6000 })
  t.strictSame([a.last.heartbeatIntervalMs, b.last.heartbeatIntervalMs], [6000, 100])
  await b.beat({ memberEpoch: -1 })
  scene.surroundings.ofGroups.set('consumer.heartbeat.interval.ms', '7000')
  for (const expected of [500, 7000]) {
    await scene.clock.advance(31_000)
    await a.beat()
    t.equal(a.last.heartbeatIntervalMs, expected)
  }
  const plain = await pair({ 'moldau.group.rebalance.heartbeat.interval.ms': 0 })
  t.equal(plain.b.last.heartbeatIntervalMs, 5000)
})

test('a heartbeat with the previous member epoch is accepted only if it lists no revoked partitions', async t => {
  const { scene, a } = await pair()
  const all = a.owned
  await a.beat()
  await scene.done(a.send())
  t.equal(await a.beat({ topicPartitions: all }), E.FENCED_MEMBER_EPOCH)
  t.equal(await a.beat({ memberEpoch: 9 }), E.FENCED_MEMBER_EPOCH)
  t.strictSame([await a.beat(), a.epoch], [0, 3])
})

test('a member is removed if its session expires, or if it is too slow to give up revoked partitions', async t => {
  const { scene, a, b } = await pair({ 'group.consumer.session.timeout.ms': 50_000 })
  const all = a.owned
  await a.beat()
  await scene.clock.advance(19_999)
  t.equal(await a.beat({ topicPartitions: all }), 0)
  await scene.clock.advance(1)
  t.equal(await a.beat(), E.UNKNOWN_MEMBER_ID)
  await b.beat()
  t.strictSame(b.partitions, [0, 1, 2, 3])
  await scene.clock.advance(49_999)
  t.equal(scene.listed, 'consumer Stable')
  await scene.clock.advance(1)
  t.equal(scene.listed, 'consumer Empty')
  t.match(scene.reasons, /did not revoke.*no heartbeat for 50 s/s)
})

test('the assignment interval delays the next assignment, and a full group refuses new members', async t => {
  const { scene, b } = await pair({ 'group.consumer.assignment.interval.ms': 800, 'group.consumer.max.size': 2 })
  t.strictSame([scene.listed, b.last.heartbeatIntervalMs], ['consumer Assigning', 800])
  await scene.clock.advance(800)
  await b.beat()
  t.equal(scene.listed, 'consumer Reconciling')
  t.equal((await scene.joined('c')).last.errorCode, E.GROUP_MAX_SIZE_REACHED)
})

test('a static member that restarts gets its partitions back without a new epoch', async t => {
  const { scene, a, b } = await pair({ 'group.consumer.max.size': 2 }, { instanceId: 'i' })
  await scene.converge(a, b)
  const successor = new Consumer(scene, 'c', { instanceId: 'i' })
  t.equal(await successor.beat(), E.UNRELEASED_INSTANCE_ID)
  await b.beat({ memberEpoch: -2 })
  await scene.restart('crash')
  await scene.converge(a, successor)
  t.strictSame(
    [a.partitions, successor.partitions, successor.epoch, scene.listed],
    [[0, 1], [2, 3], 3, 'consumer Stable']
  )
  t.equal(await b.beat({ memberEpoch: 3 }), E.FENCED_INSTANCE_ID)
  await scene.done(scene.coordinator.leaveGroup('g', [{ memberId: '', groupInstanceId: 'i', reason: null }]))
  t.equal(await successor.beat(), E.UNKNOWN_MEMBER_ID, 'an administrator can remove it')
})

test('assignments are updated for regex subscriptions, new partitions, deleted topics and a new assignor', async t => {
  const scene = await Scene.open({ 'group.consumer.assignors': 'range,uniform' })
  const a = await scene.joined('a', { subscribedTopicNames: [], subscribedTopicRegex: 't.*' })
  for (const [topic, partitions, expected] of [
    ['u', 1, 4],
    ['t2', 2, 6],
    ['t2', 3, 7],
    ['t2', 0, 4]
  ] as const) {
    scene.surroundings.setTopic(topic, partitions)
    await scene.clock.advance(100)
    await scene.converge(a)
    t.equal(a.partitions.length, expected)
  }
  const b = await scene.joined('b')
  await scene.converge(a, b)
  t.strictSame(b.partitions, [2, 3])
  await b.beat({ serverAssignor: 'uniform' })
  t.match(scene.reasons, 'the assignor changed to uniform')
  await a.beat({ subscribedTopicRegex: '' })
  t.strictSame(a.partitions, [])
})

test('a commit with an older epoch is accepted only for partitions that the member had in that epoch', async t => {
  const { scene, a, b } = await pair()
  await scene.converge(a, b)
  await b.beat({ memberEpoch: -1 })
  await a.beat()
  await scene.restart('clean')
  t.equal(await scene.commit('a', 2, 0), 0)
  t.equal(await scene.commit('a', 3, 2), E.STALE_MEMBER_EPOCH)
  t.equal(await scene.commit('a', 4, 2), 0)
  t.equal(await scene.commit('a', 5, 1), E.STALE_MEMBER_EPOCH)
  t.equal(await scene.commit('a', 4, 1, 8), E.UNSUPPORTED_VERSION)
  t.equal(await scene.commit('', -1, 1), E.UNKNOWN_MEMBER_ID)
  for (const [version, expected] of [
    [5, E.ILLEGAL_GENERATION],
    [6, E.STALE_MEMBER_EPOCH]
  ] as const) {
    const outcome = scene.coordinator.commitInTransaction(
      scene.commitRequest('a', 3, 2),
      { producerId: 1, producerEpoch: 0 },
      version
    )
    t.equal((await scene.done(outcome)).errorCode, expected)
  }
  const fetch = { groupId: 'g', topics: null, requireStable: false, memberId: 'a', memberEpoch: 3 }
  t.equal((await scene.coordinator.fetchOffsets(fetch)).errorCode, E.STALE_MEMBER_EPOCH)
})

test('a transaction cannot commit a partition that its member has given up within its epoch', async t => {
  const { scene, a, b } = await pair()
  a.isKafkajs = true
  await a.beat()
  await a.beat({ topicPartitions: [{ topicId: scene.topicId, partitions: [0, 1, 2] }] })
  await b.beat()
  t.strictSame([a.epoch, b.partitions], [2, [3]])
  const commit = async (partition: number) => {
    const request = scene.commitRequest('a', a.epoch, partition)
    const outcome = scene.coordinator.commitInTransaction(request, { producerId: 1, producerEpoch: 0 }, 6)
    return (await scene.done(outcome)).errorCode
  }
  t.strictSame([await commit(2), await commit(3)], [E.NONE, E.STALE_MEMBER_EPOCH])
})

test('after a group seek and a coordinator crash, stale commits fail and members regain their partitions', async t => {
  const { scene, a, b } = await pair()
  await scene.converge(a, b)
  t.equal(await scene.seek(77), 0)
  await scene.restart('crash')
  for (const epoch of [3, -1]) t.equal(await scene.commit('a', epoch, 0), E.UNKNOWN_MEMBER_ID)
  t.equal(await a.beat(), E.FENCED_MEMBER_EPOCH)
  await a.rejoin()
  await b.rejoin()
  t.equal(await scene.commit('a', 3, 0), E.STALE_MEMBER_EPOCH)
  t.strictSame([a.partitions, await scene.offsets(), scene.listed], [[0, 1], [77], 'consumer Stable'])
})

test('committed offsets expire only if no member subscribes to their topic; an empty group expires too', async t => {
  const scene = await Scene.open()
  scene.settings.offsetsRetentionMs = 1
  const a = await scene.joined('a')
  await scene.commit('a', a.epoch, 0)
  for (let i = 0; i < 16; i++) await scene.clock.advance(40_000).then(() => a.beat())
  t.strictSame(await scene.offsets(), [1])
  shows(t, await scene.coordinator.deleteGroups(['g']), [{ errorCode: E.NON_EMPTY_GROUP }])
  await scene.clock.advance(600_000)
  await scene.restart('crash')
  t.strictSame([await scene.offsets(), scene.listed], [[], ''])
})

test('a group change is rolled back if its append fails, and a failed removal of a member is retried', async t => {
  const { scene, a, b } = await pair()
  await scene.converge(a, b)
  scene.log.failAppends = new MoldauError('ERR_LOG_OFFLINE', 'the disk is full')
  t.equal(await b.beat({ memberEpoch: -1 }), E.NOT_COORDINATOR)
  t.strictSame([await a.beat(), a.partitions], [0, [0, 1]])
  await scene.clock.advance(50_000)
  t.equal(scene.listed, 'consumer Stable')
  scene.log.failAppends = null
  await scene.clock.advance(1_000)
  t.equal(scene.listed, 'consumer Empty')
})

test('a member does not see a group change before its record is committed', async t => {
  const { scene, a, b } = await pair()
  await scene.converge(a, b)
  scene.log.isHeld = true
  const responses = Promise.all([b.send({ memberEpoch: -1 }), a.send(), a.send()])
  await scene.restart('crash')
  t.strictSame(
    (await responses).map(each => each.errorCode),
    Array(3).fill(E.NOT_COORDINATOR)
  )
  t.strictSame([await b.beat(), scene.listed], [0, 'consumer Stable'])
})

test("a follower that becomes the coordinator knows each partition's owner without rereading the log", async t => {
  const { scene, a, b } = await pair()
  await a.beat()
  scene.reboot()
  scene.coordinator.followPartition(0, scene.log.lead())
  await scene.clock.settle()
  const { reads } = scene.log
  await scene.start()
  t.strictSame([await b.beat(), b.partitions, scene.log.reads], [0, [], reads])
})

test('a group of 1,000 members and 10,000 partitions converges, and moves few partitions after a change', async t => {
  const scene = await Scene.open()
  scene.surroundings.setTopic('t', 10_000)
  const members = Array.from({ length: 1000 }, (_, i) => new Consumer(scene, `m${i}`, { instanceId: `i${i}` }))
  const converge = () => scene.converge(...Array(2).fill({ beat: () => beatTogether(scene, members) }))
  const sizes = () => [...new Set(members.map(each => each.partitions.length))].sort()
  await converge()
  t.strictSame([sizes(), new Set(members.flatMap(each => each.partitions)).size], [[10], 10_000])

  const gone = members.pop() as Consumer
  const before = members.map(each => each.partitions)
  await gone.beat({ memberEpoch: -1 })
  const first = members[0]!
  void first.send()
  t.equal(scene.listed, 'consumer Assigning', 'the assignment takes more than one turn of the event loop')
  void first.send({ memberEpoch: -2 })
  members[0] = await scene.joined('successor', { instanceId: 'i0' })
  await converge()
  t.equal(members.flatMap(each => each.partitions).length, 10_000, 'a static member was replaced during the assignment')
  t.ok(
    members.every((each, i) => before[i]?.every(partition => each.partitions.includes(partition))),
    'no other member loses a partition'
  )
})

test('if member ids are very long, target assignments and tombstones are split into batches below 1 MB', async t => {
  const scene = await Scene.open({ 'group.consumer.assignment.interval.ms': 1000 })
  const members = Array.from({ length: 40 }, (_, i) => new Consumer(scene, `${i}`.padEnd(30_000, 'x')))
  await beatTogether(scene, members)
  await scene.clock.advance(1_000)
  await beatTogether(scene, members)
  await scene.clock.advance(45_000)
  t.strictSame([scene.listed, scene.log.batches.filter(each => each.length > 1e6).length], ['consumer Empty', 0])
})
