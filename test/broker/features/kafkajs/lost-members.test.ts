// Consumers of unchanged kafkajs, on their defaults, when nodes are killed. All times are simulated.
import { type Test, test } from 'tap'
import { keyOf } from '../../../../broker/features/kafkajs/clients/surroundings.ts'
import {
  consumersOf,
  type Position,
  positionOf,
  verdictOf
} from '../../../../broker/features/kafkajs/failover/member-rules.ts'
import { byForm } from '../../../form.ts'
import { SPREAD } from './fixture.ts'
import { type Reader, Scene, TOPIC } from './simulated.ts'

/** Two sleeps of kafkajs, and two of its pauses with their largest jitter. */
const LONGEST_DELAY_MS = 11_400
const DOWN_MS = 15_000
const LAYOUTS = { 'no partition': [[2, 3, 1]], 'the only partition': [[1, 2, 3]], 'one of three partitions': SPREAD }

function continues(t: Test, scene: Scene, ...group: Reader[]): void {
  for (const { crashes, memberIds } of group) t.strictSame({ crashes, ids: memberIds.size }, { crashes: [], ids: 1 })
  const delayMs = scene.longestDelayMs(...group)
  t.ok(delayMs >= 0 && delayMs < LONGEST_DELAY_MS, `the longest delay is ${delayMs} ms`)
}

async function killFirstNode(scene: Scene): Promise<void> {
  await scene.send()
  await scene.kill(1, DOWN_MS)
  await scene.finish()
}

for (const [led, replicas] of Object.entries(LAYOUTS)) {
  test(`members find the successor of a coordinator that has led ${led}`, t =>
    Scene.play(1, replicas, async scene => {
      const read = (name: string, coordinator: number, options = {}) =>
        scene.read(scene.groupAt(coordinator, name), { kafka: scene.kafka(name, [1]), ...options })
      const billing = await read('billing', 1)
      const replay = await read('replay', 1, { autoCommit: false })
      const tail = await read('tail', 1, { autoCommit: false, fromBeginning: false })
      const bystander = await read('bystander', 3, { autoCommit: false })
      await killFirstNode(scene)
      for (const each of [billing, replay, tail, bystander]) continues(t, scene, each)
      t.strictSame([replay.jumps, tail.jumps, bystander.jumps, bystander.joins], [[], [], [], 1])
    }))
}

test('the groups of one Kafka object continue, and one whose coordinator survives repeats nothing', t =>
  Scene.play(1, SPREAD, async scene => {
    const kafka = scene.kafka()
    const first = await scene.read(scene.groupAt(1, 'first'), { kafka })
    const second = await scene.read(scene.groupAt(1, 'second'), { kafka })
    const bystander = await scene.read(scene.groupAt(3), { kafka, handlerMs: 100 })
    await killFirstNode(scene)
    for (const each of [first, second, bystander]) continues(t, scene, each)
    t.strictSame(bystander.jumps, [])
  }))

test('the members of one group and one Kafka object continue', t =>
  Scene.play(1, SPREAD, async scene => {
    const kafka = scene.kafka()
    const members: Reader[] = []
    while (members.length < SPREAD.length) members.push(await scene.read(scene.groupAt(1), { kafka }))
    await killFirstNode(scene)
    continues(t, scene, ...members)
  }))

test('a reader without commits is left alone, although a lost member has its client id and partitions', t =>
  Scene.play(1, [[2, 3, 1]], async scene => {
    await scene.read(scene.groupAt(1))
    const bystander = await scene.read(scene.groupAt(3), { autoCommit: false, handlerMs: 220 })
    await killFirstNode(scene)
    t.strictSame([bystander.jumps, bystander.joins], [[], 1])
  }))

for (const [role, coordinator] of Object.entries({ 'a lost member': 1, 'a bystander': 3 })) {
  test(`${role} that replays records before its commit keeps its position`, t =>
    Scene.play(1, [[2, 3, 1]], async scene => {
      if (coordinator !== 1) await scene.read(scene.groupAt(1, 'same-client-id'))
      const replay = await scene.read(scene.groupAt(coordinator), { autoCommit: false })
      await scene.until(replay.consumer.commitOffsets([{ topic: TOPIC, partition: 0, offset: '90' }]))
      await killFirstNode(scene)
      continues(t, scene, replay)
      t.strictSame(replay.jumps, [])
    }))
}

test('a lost member first fetches the partitions of the lost leader, in which it may be replaying', async t => {
  const partitions = [0, 1].map(partition => ({ topic: TOPIC, partition, offset: 100, committedAgoMs: 60_000 }))
  const member = { groupId: 'g', generationId: 1, memberId: 'm', clientHost: '', hasCommits: true, partitions }
  const at = (partition: number, offset: number) => ({
    topic: TOPIC,
    partition,
    offset,
    forwardForMs: 500,
    hasRecords: false
  })
  const seeing = (...positions: Position[]) =>
    consumersOf([{ shards: [], lossAgoMs: 500, members: [member], connected: [], positions }])
  const fetch = {
    positions: [at(0, 100)],
    hasPaused: true,
    pauseCount: 1,
    lossAgoMs: 500,
    wasLost: false,
    failedAgoMs: Infinity
  }
  t.equal(verdictOf(fetch, seeing(at(0, 100))), 'undecided')
  t.equal(verdictOf({ ...fetch, pauseCount: 3 }, seeing(at(0, 100))), 'join-now', 'the partition may be paused')
  const complete = seeing(at(0, 100), at(1, 40))
  t.equal(verdictOf(fetch, complete), 'join-now')
  t.strictSame(
    partitions.map(each => positionOf('m', keyOf(each), complete)),
    [null, 40]
  )
})

test('a member does not inherit the positions of a consumer that has stopped', t =>
  Scene.play(1, SPREAD, async scene => {
    const reader = await scene.read(scene.groupAt(1), { autoCommit: false })
    const stopping = await scene.read(scene.groupAt(3))
    reader.consumer.pause([{ topic: TOPIC, partitions: [1] }])
    await scene.send()
    await scene.kill(1, 1000)
    await scene.until(stopping.consumer.stop())
    await scene.world.run(40_000)
    reader.consumer.resume([{ topic: TOPIC }])
    await scene.finish()
    t.ok(Number.isFinite(scene.longestDelayMs(reader)))
  }))

test('members whose positions cannot be told apart keep them if their coordinator returns soon', t =>
  Scene.play(1, SPREAD, async scene => {
    const first = await scene.read(scene.groupAt(1, 'first'), { autoCommit: false })
    const second = await scene.read(scene.groupAt(1, 'second'), { autoCommit: false })
    await scene.send()
    await scene.kill(1, 2000)
    await scene.world.start()
    await scene.finish()
    t.strictSame([first.jumps, second.jumps], [[], []])
  }))

test('a member does not use up its retries for the sake of a lost reader whose position is ambiguous', t =>
  Scene.play(6, [[1, 2, 3]], async scene => {
    const billing = await scene.read(scene.groupAt(1, 'billing'))
    await scene.read(scene.groupAt(1, 'tail'), { autoCommit: false })
    await scene.send({ everyMs: 4000 })
    await scene.kill(1, 40_000)
    await scene.finish()
    continues(t, scene, billing)
  }))

// Restarted nodes become coordinators again, so members also lose brokers that only forward their heartbeats, and
// leave open connections to former coordinators.
for (const downMs of [DOWN_MS, 3000]) {
  test(`a consumer never uses up its retries while one node after another is down for ${downMs} ms`, t =>
    Scene.play(2, SPREAD, async scene => {
      const reader = await scene.read(scene.groupAt(1))
      await scene.send()
      for (let kills = 0; kills < byForm({ short: 7, long: 12 }); kills++) {
        await scene.kill([1, 2, 1, 3][kills % 4]!, downMs)
        await scene.world.start()
        await scene.world.run(3000)
      }
      await scene.finish()
      continues(t, scene, reader)
    }))
}

test('a consumer never uses up its retries while each kill follows the last recovery within seconds', t =>
  Scene.play(1, SPREAD, async scene => {
    const reader = await scene.read(scene.groupAt(1))
    await scene.send()
    await scene.world.run(2000)
    for (let kills = 0; kills < 9; kills++) {
      scene.world.node((kills % 3) + 1).kill()
      await scene.world.run(1000)
      const waiting = [...scene.acknowledged.keys()]
      await scene.world.waitFor(() => waiting.every(each => reader.handled.has(each)), 60_000)
      await scene.world.start()
      await scene.world.run(2500)
    }
    await scene.finish()
    continues(t, scene, reader)
  }))
