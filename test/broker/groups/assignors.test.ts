// Properties of the assignors of consumer groups and streams groups.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import type { Work } from '../../../broker/groups/assigned/target.ts'
import type { Cohort } from '../../../broker/groups/consumer/assignor.ts'
import { assignRanges } from '../../../broker/groups/consumer/range-assignor.ts'
import type { Target } from '../../../broker/groups/consumer/state.ts'
import { assignUniformly } from '../../../broker/groups/consumer/uniform-assignor.ts'
import { NO_TASKS, type Target as Tasks } from '../../../broker/groups/streams/group.ts'
import { assignTasks } from '../../../broker/groups/streams/sticky-assignor.ts'

function finish<T>(work: Work<T>): T {
  for (;;) {
    const step = work.next()
    if (step.done) return step.value
  }
}

/** `subscriptions` has the indexes of each member's topics, and `sizes` the number of partitions of each topic. */
function cohorts(
  subscriptions: readonly number[][],
  sizes: readonly number[],
  previous = new Map<string, Target>()
): Cohort[] {
  return subscriptions.map((topics, i) => ({
    members: [{ memberId: `m${i}`, instanceId: null, previous: previous.get(`m${i}`)?.topicPartitions ?? [] }],
    topics: topics.map(topic => [`${topic}`, sizes[topic] as number] as const)
  }))
}

const partitionsOf = (target: Target | undefined): string[] =>
  target?.topicPartitions.flatMap(({ topicId, partitions }) => partitions.map(each => `${topicId}:${each}`)) ?? []
const tasksOf = (tasks: Tasks['activeTasks']): string[] =>
  tasks.flatMap(({ subtopologyId, partitions }) => partitions.map(each => `${subtopologyId}:${each}`))
const spread = (loads: number[]): number => Math.max(...loads) - Math.min(...loads)
const SIZES = fc.array(fc.integer({ min: 1, max: 20 }), { minLength: 4, maxLength: 4 })
const SUBSCRIPTIONS = fc.array(fc.subarray([0, 1, 2, 3]), { minLength: 1, maxLength: 8 })

test('uniform assignor: each partition goes to one subscriber, and no single move improves the balance', async t => {
  const property = fc.property(SUBSCRIPTIONS, SIZES, SUBSCRIPTIONS, SIZES, (oldMembers, oldSizes, members, sizes) => {
    const previous = finish(assignRanges(cohorts(oldMembers, oldSizes)))
    previous.set('m1', previous.get('m0') as Target)
    const targets = finish(assignUniformly(cohorts(members, sizes, previous)))
    const owned = [...targets.values()].map(partitionsOf)
    const expected = [...new Set(members.flat())].flatMap(topic =>
      Array.from({ length: sizes[topic]! }, (_, i) => `${topic}:${i}`)
    )
    assert.deepEqual(owned.flat().sort(), expected.sort())
    for (const [i, own] of owned.entries()) {
      for (const topic of own.map(each => Number(each[0]))) {
        assert(members[i]?.includes(topic))
        assert(owned.every((other, k) => !members[k]?.includes(topic) || other.length >= own.length - 1))
      }
    }
    assert.deepEqual(finish(assignUniformly(cohorts(members, sizes, targets))), targets)
  })
  await t.resolves(fc.assert(property, { numRuns: 500 }))
})

test('uniform assignor: with equal subscriptions, only partitions of joining or leaving members move', async t => {
  const count = fc.integer({ min: 1, max: 12 })
  const property = fc.property(count, count, SIZES, (before, after, sizes) => {
    const previous = finish(assignUniformly(cohorts(Array(before).fill([0, 1, 2, 3]), sizes)))
    const next = finish(assignUniformly(cohorts(Array(after).fill([0, 1, 2, 3]), sizes, previous)))
    const [few, many] = before < after ? [previous, next] : [next, previous]
    for (const [id, target] of few)
      assert(partitionsOf(many.get(id)).every(each => partitionsOf(target).includes(each)))
  })
  await t.resolves(fc.assert(property, { numRuns: 300 }))
})

test('range assignor: static members come first, and topics of equal size are divided identically', async t => {
  const members = [
    ['a', null],
    ['b', 'y'],
    ['c', 'x']
  ].map(([memberId, instanceId = null]) => ({ memberId: memberId as string, instanceId, previous: [] }))
  const targets = finish(
    assignRanges([
      {
        members,
        topics: [
          ['t', 4],
          ['u', 4]
        ]
      }
    ])
  )
  t.strictSame(
    [...targets.values()].map(each => partitionsOf(each).join()),
    ['t:3,u:3', 't:2,u:2', 't:0,t:1,u:0,u:1']
  )
})

function sticky(
  processes: readonly number[],
  sizes: readonly number[],
  standbys: number,
  previous = new Map<string, Tasks>()
) {
  const members = processes.map((process, i) => ({
    memberId: `m${i}`,
    processId: `${process}`,
    previous: previous.get(`m${i}`) ?? NO_TASKS,
    taskOffsets: []
  }))
  return finish(
    assignTasks(
      members,
      sizes.map((taskCount, i) => ({ subtopologyId: `${i}`, taskCount, hasState: i < 2 })),
      standbys
    )
  )
}

test("sticky assignor: each task runs once, loads are even, and a task's copies are in separate processes", async t => {
  const list = fc.array(fc.nat(3), { minLength: 1, maxLength: 8 })
  const property = fc.property(list, list, SIZES, fc.nat(2), (before, processes, sizes, standbys) => {
    const targets = sticky(processes, sizes, standbys, sticky(before, sizes, 1))
    const activeOf = (all: Map<string, Tasks>) => [...all.values()].map(each => tasksOf(each.activeTasks))
    const active = activeOf(targets)
    const total = sizes.reduce((sum, each) => sum + each)
    assert.deepEqual([active.flat().length, new Set(active.flat()).size], [total, total])
    assert(spread(active.map(each => each.length)) <= 1)
    assert(spread(active.map(each => each.filter(task => task < '2').length)) <= 1)
    const copies = [...targets].flatMap(([id, each]) =>
      tasksOf([...each.activeTasks, ...each.standbyTasks]).map(task => `${task} ${processes[Number(id[1])]}`)
    )
    const expected = total + (sizes[0]! + sizes[1]!) * Math.min(standbys, new Set(processes).size - 1)
    assert.deepEqual([copies.length, new Set(copies).size], [expected, expected])
    assert.deepEqual(activeOf(sticky(processes, sizes, standbys, targets)), active)
  })
  await t.resolves(fc.assert(property, { numRuns: 300 }))
})

test('sticky assignor: a task goes to the member that has its standby task or its newest state on disk', async t => {
  const task = [{ subtopologyId: '0', partitions: [0] }]
  t.strictSame(
    sticky([0, 1, 2], [1], 0, new Map([['m2', { ...NO_TASKS, standbyTasks: task }]])).get('m2')?.activeTasks,
    task
  )
  const members = [5, 9, 7].map(offset => ({
    memberId: `${offset}`,
    processId: `${offset}`,
    previous: NO_TASKS,
    taskOffsets: [{ subtopologyId: '0', partition: 0, offset }]
  }))
  t.strictSame(
    finish(assignTasks(members, [{ subtopologyId: '0', taskCount: 1, hasState: true }], 0)).get('9')?.activeTasks,
    task
  )
})
