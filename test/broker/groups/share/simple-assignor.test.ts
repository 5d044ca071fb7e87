// The assignor of share groups, on random sequences of members and partitions.
import assert from 'node:assert/strict'
import { test } from 'tap'
import { assignSimply } from '../../../../broker/groups/share/simple-assignor.ts'
import type { Target } from '../../../../broker/groups/share/state.ts'
import { Dice } from '../../../../clients/simulate/world/random.ts'

type Targets = ReadonlyMap<string, Target>

const range = (length: number): number[] => Array.from({ length }, (_, i) => i)

/** `subscriptions` has the topics of each member as letters, and `counts` the initialized partitions of each topic. */
function assign(
  subscriptions: Record<string, string>,
  counts: Record<string, number>,
  previous: Targets = new Map()
): Targets {
  const cohorts = Object.entries(subscriptions).map(([memberId, topics]) => ({
    members: [{ memberId, instanceId: null, previous: previous.get(memberId)?.topicPartitions ?? [] }],
    topics: Array.from(topics, topic => [topic, 100] as const)
  }))
  const work = assignSimply(cohorts, new Map(Object.entries(counts).map(([topic, count]) => [topic, range(count)])))
  for (let step = work.next(); ; step = work.next()) if (step.done) return step.value
}

function listsOf(targets: Targets): string[][] {
  return Array.from(targets.values(), each =>
    each.topicPartitions.flatMap(({ topicId, partitions }) => partitions.map(index => topicId + index))
  )
}

test('all partitions get the same number of members, and all members about the same number of partitions', async () => {
  const dice = new Dice('simple')
  let targets: Targets = new Map()
  for (let round = 0; round < 1000; round++) {
    const members = range(dice.between(1, 24)).filter(i => i === 0 || !dice.isOneIn(4))
    const counts = { a: dice.between(1, 8), b: dice.below(8) }
    targets = assign(Object.fromEntries(members.map(i => [i, 'ab'])), counts, targets)
    const lists = listsOf(targets)
    const loads = lists.map(each => each.length)
    assert(Math.min(...loads) >= Math.max(1, Math.max(...loads) - 1), `${loads}`)
    const all = Object.entries(counts).flatMap(([topic, count]) => range(count).map(index => topic + index))
    assert.deepEqual(
      lists.flat().sort(),
      range(Math.ceil(members.length / all.length))
        .flatMap(() => all)
        .sort()
    )
  }
})

test('when a member joins or leaves, only the partitions that this member gains or loses are reassigned', async t => {
  const first = assign({ x: 'a', y: 'a' }, { a: 6 })
  const second = assign({ x: 'a', y: 'a', z: 'a' }, { a: 6 }, first)
  const third = assign({ y: 'a', z: 'a' }, { a: 6 }, second)
  t.strictSame(
    [first, second, third].map(each => listsOf(each).join(' ')),
    ['a0,a2,a4 a1,a3,a5', 'a0,a2 a1,a3 a4,a5', 'a0,a1,a3 a2,a4,a5']
  )
})

test('a member is assigned only initialized partitions of the topics that it subscribes to', async t => {
  t.strictSame(listsOf(assign({ x: 'ab', y: 'b', z: 'c' }, { a: 2, b: 1 })), [['a0', 'a1', 'b0'], ['b0'], []])
})
