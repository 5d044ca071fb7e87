// Offsets that nobody has used for seven days, if offsets.retention.minutes is not set.
import { test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { Scene } from './consumer/consumer-fixture.ts'

const DAY_MS = 86_400_000

async function open(): Promise<Scene> {
  const scene = new Scene()
  scene.surroundings.configure({ 'group.consumer.assignment.interval.ms': 0 })
  Object.assign(scene.settings, { keepsIdleOffsets: true, retentionCheckIntervalMs: DAY_MS / 4 })
  await scene.start()
  return scene
}

async function commit(scene: Scene, groupId: string, more: object = {}): Promise<number> {
  const request = { ...scene.commitRequest('', -1, 0), groupId, ...more }
  return (await scene.done(scene.coordinator.commitOffsets(request, 9))).errorCode
}

const idsOf = (scene: Scene): string[] =>
  scene.coordinator
    .listGroups({ statesFilter: [], typesFilter: [] })
    .groups.map(each => each.groupId)
    .sort()

const evictedIn = (scene: Scene): unknown[] =>
  scene.lines.filter(each => each.message === 'idle-offsets-evicted').map(each => each.data.groupId)

test('a stopped group keeps its offsets, and is not examined after seven days until it returns', async t => {
  const scene = await open()
  const member = await scene.joined('a')
  await scene.commit('a', member.epoch, 0)
  await member.beat({ memberEpoch: -1 })
  const state = () => [scene.coordinator.isIdle('g'), scene.coordinator.examine('g')?.places.length]
  await scene.clock.advance(7 * DAY_MS - 1000)
  t.strictSame(state(), [false, 4])
  await scene.clock.advance(20 * DAY_MS)
  await scene.restart('crash')
  t.strictSame([state(), await scene.offsets()], [[true, undefined], [1]])
  await scene.joined('b')
  t.strictSame(state(), [false, 4])
})

test('a topic that a running group has left becomes idle, and stays so when the group stops', async t => {
  const scene = await open()
  scene.settings.offsetsRetentionMs = 60_000
  scene.settings.retentionCheckIntervalMs = 10_000
  await scene.restart('clean')
  await commit(scene, 'g')
  scene.surroundings.setTopic('next', 1)
  const member = await scene.joined('a', { subscribedTopicNames: ['next'] })
  for (let round = 0; round < 3; round++) await scene.clock.advance(30_000).then(() => member.beat())
  t.strictSame([[...scene.coordinator.idleTopicsOf('g')], scene.coordinator.isIdle('g')], [['t'], false])
  await member.beat({ memberEpoch: -1 })
  await scene.clock.advance(30_000)
  t.strictSame([[...scene.coordinator.idleTopicsOf('g')], await scene.offsets()], [['t'], [1]])
})

test('offsets with a retention time of their own, and those of deleted topics, are deleted', async t => {
  const scene = await open()
  await commit(scene, 'kept')
  await commit(scene, 'chosen', { retentionTimeMs: DAY_MS })
  const { topics } = scene.commitRequest('', -1, 0)
  await commit(scene, 'gone', { topics: topics.map(each => ({ ...each, name: 'deleted' })) })
  await scene.clock.advance(8 * DAY_MS)
  t.strictSame(idsOf(scene), ['kept'])
})

test('new groups evict the oldest idle ones, but no group that was used within seven days', async t => {
  const scene = await open()
  const old = Array.from({ length: 40 }, (_, index) => `old-${99 - index}`)
  for (const groupId of old) await commit(scene, groupId).then(() => scene.clock.advance(1000))
  scene.maxBytes = 2 * scene.limit.usedBytes
  await scene.clock.advance(8 * DAY_MS)
  t.strictSame(idsOf(scene), old.toSorted(), 'half of the memory is free')
  const young: string[] = []
  while ((await commit(scene, `new-${10 + young.length}`)) === ErrorCode.NONE) {
    young.push(`new-${10 + young.length}`)
    if (young.length === 20) t.ok(evictedIn(scene).length > 0 && evictedIn(scene).length < 15)
  }
  t.strictSame(evictedIn(scene), old)
  await scene.clock.advance(6 * DAY_MS)
  t.strictSame(idsOf(scene), young)
  await scene.clock.advance(2 * DAY_MS)
  t.ok(scene.limit.usedBytes <= 0.6 * scene.maxBytes, 'the periodic check frees memory too')
  t.ok(scene.limit.usedBytes > 0.55 * scene.maxBytes)
})
