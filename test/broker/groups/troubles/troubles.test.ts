// Each trouble of a group and the healthy groups that resemble it, on a coordinator with a simulated clock.
import { test } from 'tap'
import { Notes } from '../../../../broker/groups/troubles/notes.ts'
import { EARLIEST, INITIAL_COMMIT, LATEST } from '../../../../protocol/constants.ts'
import { shows } from '../../../harness/shows.ts'
import { TroubleScene } from './scene.ts'

test('different subscriptions are a trouble only with an assignor that ignores them', async t => {
  const ofKafkajs = await TroubleScene.empty()
  await ofKafkajs.join({ owns: [0] }, { topics: ['other'], owns: [1] })
  t.equal(ofKafkajs.troubles(), '', 'a deployment that holds no record back')
  await ofKafkajs.pass(30)
  t.equal(ofKafkajs.troubles(), 'different-subscriptions; unassigned 1@0+0')
  const ofJava = await TroubleScene.empty('range')
  await ofJava.join({}, { topics: ['other'], owns: [] })
  await ofJava.pass(60)
  t.equal(ofJava.troubles(), '')
})

test('records in an unassigned partition are reported at once, except between cooperative rounds', async t => {
  const expected = { range: 'unassigned 1@0+5', 'cooperative-sticky': '', stream: '' }
  for (const [assignor, troubles] of Object.entries(expected)) {
    const scene = await TroubleScene.empty(assignor)
    scene.write(1, 5)
    await scene.join({ owns: [0] })
    t.equal(scene.troubles(), troubles, assignor)
  }
})

test('a removed member that sends a heartbeat has a slow handler, until the partition advances', async t => {
  const scene = await TroubleScene.behind()
  await scene.clock.advance(36_000)
  shows(t, scene.verdict().troubles, [{ kind: 'slow-handler', times: 0 }])
  await scene.beat()
  await scene.join({})
  shows(t, scene.verdict().troubles, [{ kind: 'slow-handler', times: 1, limitMs: 30_000 }])
  await scene.commitAt(0, 3)
  t.equal(scene.troubles(), '')
})

test('a member that dies and is replaced is no trouble', async t => {
  const scene = await TroubleScene.behind()
  await scene.clock.advance(36_000)
  await scene.join({})
  t.equal(scene.troubles(), '')
})

test('a last member whose connection has ended has no slow handler', async t => {
  const scene = await TroubleScene.behind()
  scene.disconnect()
  await scene.clock.advance(36_000)
  t.equal(scene.troubles(), '')
})

test('a poll timeout is a slow handler', async t => {
  const scene = await TroubleScene.behind('range')
  await scene.leave('consumer poll timeout has expired.')
  t.equal(scene.troubles(), 'slow-handler 0@2+3')
})

test('a group keeps failing if more members leave at one record than a deployment explains', async t => {
  const scene = await TroubleScene.behind()
  await scene.leave()
  await scene.join({})
  t.equal(scene.troubles(), '')
  await scene.leave()
  t.equal(scene.troubles(), 'failing-record 0@2+3')
  await scene.seek(2)
  t.equal(scene.troubles(), '')
})

test('a removed member that leaves has used up its retries', async t => {
  const scene = await TroubleScene.behind()
  await scene.clock.advance(40_000)
  await scene.leave()
  t.equal(scene.troubles(), 'failing-record 0@2+3')
})

test('restarts before a record has arrived do not count, also without a replica', async t => {
  const scene = await TroubleScene.behind()
  scene.localBounds = () => null
  await scene.commitAt(0, 5)
  for (let restarts = 0; restarts < 6; restarts++) {
    await scene.leave()
    await scene.join({})
  }
  scene.write(0, 1)
  t.equal(scene.troubles(), '')
})

test('a member that does not advance is stalled, even if it repeats its commit', async t => {
  const scene = await TroubleScene.behind()
  await scene.pass(20)
  t.equal(scene.troubles(), '')
  await scene.pass(10)
  await scene.commitAt(0, 2)
  t.equal(scene.troubles(), 'stalled 0@2+3')
  await scene.restart('clean')
  t.equal(scene.troubles(), '', 'a new coordinator does not know for how long the member has had the partition')
})

test('a partition may wait for one turn of the others, and no longer', async t => {
  const scene = await TroubleScene.behind()
  const found: string[] = []
  for (const offset of [1, 2, 3]) {
    scene.write(1, 1)
    await scene.pass(20)
    await scene.commitAt(1, offset)
    found.push(scene.troubles())
  }
  t.strictSame(found, ['', '', 'stalled 0@2+3'])
})

test('a stored start is a position: a stop skips nothing, but a deletion can overtake it', async t => {
  const scene = await TroubleScene.empty()
  await scene.join({})
  scene.coordinator.storeStartOffsets('g', [{ topic: 't', partition: 0, offset: 0 }])
  await scene.commitAt(1, 0)
  await scene.leave()
  scene.write(0, 5)
  shows(t, scene.verdict(), { troubles: [], uncommitted: [{ records: 5 }] })
  scene.logStart = 3
  t.equal(scene.troubles(), 'deleted-unread 0@0+3')
  await scene.join({})
  await scene.commitAt(0, LATEST)
  shows(t, scene.verdict().troubles, [{ partitions: [{ records: 3, skipped: 2 }] }])
})

test('a reader that only makes and withdraws an initial commit loses nothing, and leaves no offsets', async t => {
  const scene = await TroubleScene.empty()
  await scene.join({})
  await scene.commitAt(0, 0, INITIAL_COMMIT)
  scene.write(0, 5)
  scene.logStart = 3
  t.equal(scene.troubles(), '')
  await scene.commitAt(0, -1)
  t.equal(scene.troubles(), '')
  t.equal(scene.coordinator.startOffsetsOf('g')('t', 0)?.offset, 0, 'a rebalance would skip nothing')
  await scene.leave()
  shows(t, scene.verdict(), { troubles: [], uncommitted: [] })
  t.equal(scene.coordinator.offsetCountOf('g'), 0)
})

test('nobody is stalled while the group rebalances', async t => {
  const scene = await TroubleScene.behind()
  await scene.pass(20)
  t.equal(scene.troubles(), '')
  void scene.sendJoin()
  await scene.pass(20)
  t.equal(scene.troubles(), '')
})

test('a large batch gets more time', async t => {
  const scene = await TroubleScene.behind()
  scene.write(0, 1000)
  await scene.pass(290)
  t.equal(scene.troubles(), '')
  await scene.pass(10)
  t.equal(scene.troubles(), 'stalled 0@2+1003')
})

test('the wait begins when a record arrives, even if its timestamp is old', async t => {
  const scene = await TroubleScene.behind()
  await scene.commitAt(0, 5)
  scene.writeMarker(0)
  await scene.pass(100)
  t.equal(scene.troubles(), '')
  scene.write(0, 1, 0)
  t.equal(scene.troubles(), '')
  await scene.pass(30)
  t.equal(scene.troubles(), 'stalled 0@6+1')
})

test('without a commit, lag counts from where the group has begun', async t => {
  const scene = await TroubleScene.empty()
  for (const partition of [0, 1]) scene.write(partition, 5)
  await scene.join({})
  scene.write(0, 2)
  shows(t, scene.verdict(), { troubles: [], uncommitted: [{ partition: 0, offset: 5, records: 2 }] })
  scene.coordinator.noteBeginnings('g', [{ topic: 't', partition: 1, offset: 0 }])
  await scene.pass(30)
  t.equal(scene.troubles(), 'uncommitted 0@5+2 1@0+5')
  await scene.leave()
  t.equal(scene.troubles(), '', 'a reader that never commits has left')
})

test('a deletion is remembered after the group has gone on, until a seek', async t => {
  for (const hasReplica of [true, false]) {
    for (const [to, skipped] of [
      [LATEST, 1],
      [EARLIEST, 0],
      [5, 0]
    ] as const) {
      const scene = await TroubleScene.behind()
      if (!hasReplica) scene.localBounds = () => null
      scene.logStart = 4
      t.equal(scene.troubles(), 'deleted-unread 0@2+2')
      await scene.commitAt(0, to)
      shows(t, scene.verdict().troubles, [{ times: 1, partitions: [{ offset: 2, records: 2, skipped }] }])
      t.equal(scene.lines.filter(each => each.message === 'group-records-deleted-unread').length, 1)
      await scene.seek(4)
      t.equal(scene.troubles(), '')
    }
  }
})

test("a deleted marker and a member's own jump to the end are no loss", async t => {
  const scene = await TroubleScene.behind()
  await scene.commitAt(0, LATEST)
  t.equal(scene.troubles(), '')
  await scene.commitAt(0, 5)
  scene.writeMarker(0)
  scene.logStart = 6
  t.equal(scene.troubles(), '')
})

test('the next coordinator knows that a deleted range had only markers', async t => {
  const scene = await TroubleScene.behind()
  await scene.commitAt(0, 5)
  await scene.leave()
  for (let markers = 0; markers < 3; markers++) scene.writeMarker(0)
  t.equal(scene.troubles(), '')
  await scene.clock.advance(100)
  scene.logStart = 8
  await scene.restart('clean')
  t.equal(scene.troubles(), '')
  scene.write(0, 2)
  scene.logStart = 10
  t.equal(scene.troubles(), 'deleted-unread 0@5+5')
})

test('restarts beside a paused topic are no failures, unless the group stops advancing', async t => {
  for (const isCompacted of [true, false]) {
    const scene = await TroubleScene.empty()
    scene.surroundings.setTopic('side', 1)
    scene.isSideCompacted = isCompacted
    for (const offset of [1, 2, 3]) {
      await scene.join({ topics: ['t', 'side'] })
      scene.write(0, 1)
      await scene.commitAt(0, offset)
      await scene.pass(70)
      t.equal(scene.troubles(), isCompacted ? '' : `uncommitted 0@0+${offset}`)
      await scene.leave()
      shows(t, scene.verdict(), { troubles: [], uncommitted: [] })
    }
    for (let restarts = 0; restarts < 4; restarts++) {
      await scene.join({ topics: ['t', 'side'] })
      await scene.leave()
    }
    t.equal(scene.troubles(), 'failing-record 0@0+3')
  }
})

test('a topic is ignored while the members read only others', async t => {
  const scene = await TroubleScene.behind()
  await scene.leave()
  t.strictSame(scene.verdict().ignoredTopics, [])
  await scene.join({ topics: ['other'], owns: [] })
  t.strictSame(scene.verdict().ignoredTopics, ['t'])
})

test('members of the consumer protocol can stall, and fail at a record', async t => {
  const scene = await TroubleScene.empty()
  scene.write(0, 5)
  const first = await scene.joined('a')
  await scene.commit('a', first.epoch, 0)
  await scene.clock.advance(35_000)
  t.equal(scene.troubles(), 'stalled 0@1+4')
  await first.beat({ memberEpoch: -1 })
  const second = await scene.joined('b')
  t.equal(scene.troubles(), '')
  await second.beat({ memberEpoch: -1 })
  t.equal(scene.troubles(), 'failing-record 0@1+4')
})

test('a full table of notes forgets the oldest group, and then takes no more', async t => {
  const notes = new Notes<number>(4)
  notes.set('old', 'a', 0)
  for (const key of 'abcde') notes.set('new', key, 0)
  t.strictSame([notes.of('old').size, notes.of('new').size], [0, 3])
})

test('a full table of notes makes room for several groups at once', async t => {
  const notes = new Notes<number>(1000)
  const ids = Array.from({ length: 501 }, (_, index) => `group-${index}`)
  for (const id of ids) notes.set(id, '', 0)
  t.strictSame(
    ids.filter(id => notes.of(id).size === 0),
    ids.slice(0, 6)
  )
})
