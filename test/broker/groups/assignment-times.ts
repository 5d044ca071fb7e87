// Measures how long a coordinator with an in-memory log takes to assign 10,000 partitions to 1,000 members of a
// consumer group. Reports the time until the new target assignment is appended, and the longest event loop turn during
// that time. The figures are medians, except for the first assignment of a group.
import { beatTogether, Consumer, Scene } from './consumer/consumer-fixture.ts'

const MEMBERS = 1_000
const PARTITIONS = 10_000
const ROUNDS = 9
const INTERVAL_MS = 1_000

async function measure(scene: Scene, member: Consumer): Promise<{ totalMs: number; turnMs: number }> {
  await scene.clock.advance(INTERVAL_MS)
  const beganMs = performance.now()
  let lastMs = beganMs
  let turnMs = 0
  const watch = (): void => {
    const nowMs = performance.now()
    turnMs = Math.max(turnMs, nowMs - lastMs)
    lastMs = nowMs
    if (scene.listed.endsWith('Assigning')) scene.clock.endOfTurn(watch)
  }
  scene.clock.endOfTurn(watch)
  await member.beat()
  return { totalMs: lastMs - beganMs, turnMs }
}

function report(what: string, rounds: readonly { totalMs: number; turnMs: number }[]): string {
  const median = (key: 'totalMs' | 'turnMs') => rounds.map(each => each[key]).sort((a, b) => a - b)[rounds.length >> 1]
  return `${what} ${median('totalMs')?.toFixed(0)} ms (longest turn ${median('turnMs')?.toFixed(0)})`
}

for (const topics of [1, 100]) {
  for (const assignor of ['uniform', 'range']) {
    const scene = await Scene.open({
      'group.consumer.assignors': assignor,
      'group.consumer.assignment.interval.ms': INTERVAL_MS
    })
    const subscribedTopicNames = Array.from({ length: topics }, (_, i) => `topic-${i}`)
    for (const name of subscribedTopicNames) scene.surroundings.setTopic(name, PARTITIONS / topics)
    const members = Array.from({ length: MEMBERS }, (_, i) => new Consumer(scene, `m${i}`, { subscribedTopicNames }))
    await beatTogether(scene, members)
    const last = members.at(-1)!
    const first = await measure(scene, last)
    const complete = []
    for (let round = 0; round < ROUNDS; round++) {
      // Recreated topics have new ids, so every member gets a new target assignment.
      for (const name of subscribedTopicNames) {
        scene.surroundings.setTopic(name, 0)
        scene.surroundings.setTopic(name, PARTITIONS / topics)
      }
      complete.push(await measure(scene, last))
    }
    const later = []
    for (const member of members.slice(0, ROUNDS)) {
      await member.beat({ memberEpoch: -1 })
      later.push(await measure(scene, last))
    }
    const parts = [report('first', [first]), report('all targets change', complete), report('one member leaves', later)]
    console.log(`${assignor}, ${topics} topics: ${parts.join('; ')}`)
  }
}
