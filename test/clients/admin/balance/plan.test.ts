// The planner and the schedule of moldau cluster balance, drain and replace.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import {
  type BrokerFacts,
  type Goal,
  isChoice,
  type Layout,
  type Move,
  moveOf,
  nameOf,
  type PartitionFacts
} from '../../../../clients/operations/balance/layout.ts'
import { planMoves } from '../../../../clients/operations/balance/plan.ts'
import { addedBy, nextMoves } from '../../../../protocol/move-schedule.ts'

const BALANCE: Goal = { kind: 'balance' }
const MB = 1024 ** 2

function brokersOf(count: number, more: (id: number) => Partial<BrokerFacts> = () => ({})): BrokerFacts[] {
  return Array.from({ length: count }, (_, id) => ({
    id,
    rack: null,
    machine: null,
    isLive: true,
    freeBytes: 2 ** 60,
    ...more(id)
  }))
}

/** Partitions with `factor` replicas, spread evenly over the first `brokers` brokers. */
function topicOf(
  topic: string,
  [count, factor, brokers]: [number, number, number],
  more: (partition: number) => Partial<PartitionFacts> = () => ({})
): PartitionFacts[] {
  return Array.from({ length: count }, (_, partition) => {
    const replicas = Array.from({ length: factor }, (_, index) => (partition + index) % brokers)
    return {
      topic,
      partition,
      replicas,
      leader: partition % brokers,
      bytes: 0,
      load: 0,
      bytesIn: 0,
      ...more(partition)
    }
  })
}

function planned(layout: Layout, goal: Goal = BALANCE): Layout & { moves: Move[]; copies: number } {
  const moves = planMoves(layout, goal)
  const targets = new Map(moves.map(move => [nameOf(move), move.to]))
  const partitions = layout.partitions.map(each => {
    const replicas = targets.get(nameOf(each)) ?? each.replicas
    return { ...each, replicas, leader: replicas[0]! }
  })
  return { ...layout, partitions, moves, copies: moves.flatMap(addedBy).length }
}

function ledBy({ brokers, partitions }: Layout, amountOf: (each: PartitionFacts) => number = () => 1): number[] {
  return brokers.map(({ id }) => partitions.reduce((sum, each) => sum + (each.leader === id ? amountOf(each) : 0), 0))
}

test('a plan for growing from three to five brokers copies only the replicas that the new brokers need', async t => {
  const after = planned({ brokers: brokersOf(5), partitions: topicOf('a', [30, 3, 3], () => ({ bytes: 100 * MB })) })
  t.strictSame(ledBy(after), [6, 6, 6, 6, 6])
  t.equal(after.copies, 36)
})

test('a drain or replacement lowers a factor that nobody chose to the remaining machines, and no further', async t => {
  const after = (brokers: BrokerFacts[], factor: number, goal: Goal, followsMachines = true) => {
    const partitions = topicOf('a', [1, factor, factor], () => ({ followsMachines }))
    return planned({ brokers, partitions }, goal).partitions[0]!.replicas.toSorted()
  }
  const replace: Goal = { kind: 'replace', old: 0, replacement: 1 }
  const drain: Goal = { kind: 'drain', nodes: [0] }
  const withLast = (last: Partial<BrokerFacts>) => brokersOf(4, id => (id === 3 ? last : {}))
  t.strictSame(after(brokersOf(2), 2, replace), [1])
  t.strictSame(after(brokersOf(3), 3, replace), [1, 2])
  t.strictSame(after(withLast({ freeBytes: 0 }), 3, replace), [1, 2], 'the new machine has a copy already')
  t.strictSame(after(brokersOf(3), 3, { kind: 'drain', nodes: [0, 1] }), [2])
  t.strictSame(after(brokersOf(4), 3, drain), [1, 2, 3])
  t.strictSame(after(withLast({ isLive: false }), 3, drain), [1, 2])
  t.strictSame(after(withLast({ isCordoned: true, freeBytes: 0 }), 3, drain), [1, 2])
  t.throws(() => after(withLast({ freeBytes: 0 }), 3, drain), /needs 3 replicas/, 'a full disk costs no copy')
  t.throws(() => after(brokersOf(2), 2, replace, false), /first run 'moldau cluster drain 0 --replication-factor 1'/)
  t.throws(() => after(brokersOf(1), 1, drain), /needs 1 replica/)
  const layout = { brokers: brokersOf(4), partitions: [] }
  t.strictSame(
    [undefined, 2, 3].map(replicationFactor => isChoice({ ...drain, replicationFactor }, layout)),
    [false, true, false]
  )
})

test('a plan spreads each topic despite many empty partitions, and can raise the replication factor', async t => {
  const partitions = [...topicOf('internal', [50, 1, 1]), ...topicOf('a', [6, 1, 1], () => ({ bytes: MB }))]
  for (const [replicationFactor, copies] of [
    [1, 37],
    [3, 112]
  ]) {
    const after = planned({ brokers: brokersOf(3), partitions }, { kind: 'balance', replicationFactor })
    t.strictSame(
      ledBy(after, each => each.bytes / MB),
      [2, 2, 2]
    )
    t.equal(after.copies, copies)
  }
})

test('a plan evens out load and size if the partition counts are already even', async t => {
  for (const [key, factor] of [
    ['load', 3],
    ['load', 1],
    ['bytes', 1]
  ] as const) {
    const partitions = topicOf('a', [18, factor, 3], index => ({ [key]: index % 3 === 0 ? 100 * MB : 0 }))
    const after = planned({ brokers: brokersOf(3), partitions })
    t.strictSame(
      ledBy(after, each => each[key] / MB),
      [200, 200, 200]
    )
    t.strictSame(ledBy(after), [6, 6, 6])
  }
})

test('a plan moves nothing for a small imbalance, but elects preferred leaders that are not leading', async t => {
  const noisy = (index: number) => ({
    bytes: (100 + (index % 7)) * MB,
    load: (50 + (index % 4)) * MB,
    ...(index === 0 && { leader: 1 })
  })
  const { moves } = planned({ brokers: brokersOf(4), partitions: topicOf('a', [400, 2, 4], noisy) })
  t.strictSame(
    moves.map(each => [each.partition, each.to]),
    [[0, [0, 1]]]
  )
})

const layouts = fc
  .tuple(
    fc.array(fc.tuple(fc.constantFrom(null, 'a', 'b', 'c'), fc.integer({ min: 1, max: 32 })), {
      minLength: 1,
      maxLength: 4
    }),
    fc.array(fc.record({ ids: fc.array(fc.nat(), { minLength: 1, maxLength: 4 }), bytes: fc.nat(), load: fc.nat() }), {
      maxLength: 40,
      size: 'max'
    })
  )
  .map(([machines, list]): Layout => {
    const places = machines.flatMap(([rack, count], index) => Array(count).fill({ rack, machine: `m${index}` }))
    const partitions = list.map(({ ids, bytes, load }, partition) => {
      const replicas = [...new Set(ids.map(id => id % places.length))]
      return {
        topic: `t${partition % 3}`,
        partition,
        replicas,
        leader: replicas[0]!,
        bytes,
        load,
        bytesIn: load >> 2
      }
    })
    return { brokers: brokersOf(places.length, id => places[id]), partitions }
  })

/** Shrinking a layout can take longer than the time limit of a test file, which would hide the failure. */
const RUNS = { numRuns: 40, endOnFailure: true }

test('after balancing, replicas span as many machines and racks as possible', async () => {
  const property = fc.property(layouts, layout => {
    const after = planned(layout)
    for (const [index, { replicas }] of after.partitions.entries()) {
      assert.equal(new Set(replicas).size, layout.partitions[index]?.replicas.length)
      for (const domain of ['machine', 'rack'] as const) {
        const available = new Set(layout.brokers.map(each => each[domain])).size
        assert.equal(
          new Set(replicas.map(id => layout.brokers[id]?.[domain])).size,
          Math.min(available, replicas.length)
        )
      }
    }
  })
  await fc.assert(property, RUNS)
})

// The planner tries only a few leaders for each partition, and which ones depends on the current replicas. In one of
// several thousand layouts, a second plan therefore finds a further gain. The fixed seed includes such a layout.
test('a second plan is nearly always empty, and a third plan is empty', async t => {
  for (const seed of [{}, { seed: 798829108 }]) {
    const secondPlans = (await fc.sample(layouts, { ...RUNS, ...seed })).map(layout => planned(planned(layout)))
    const withMoves = secondPlans.filter(each => each.moves.length > 0)
    t.ok(withMoves.length <= 1, `${withMoves.length} second plans have moves`)
    for (const each of withMoves) t.strictSame(planned(each).moves, [])
  }
})

test('a drain replaces exactly the replicas of the drained brokers', async () => {
  const property = fc.property(layouts, layout => {
    fc.pre(layout.brokers.length >= 6)
    const after = planned(layout, { kind: 'drain', nodes: [0, 1] })
    assert.equal(after.copies, layout.partitions.flatMap(each => each.replicas).filter(id => id < 2).length)
    for (const { from, to } of after.moves) assert(new Set(to).size === from.length && to.every(id => id >= 2))
  })
  await fc.assert(property, RUNS)
})

test('a replacement broker gets the replicas and the leaderships of the dead broker', async t => {
  const layout = { brokers: brokersOf(5, id => ({ isLive: id !== 0 })), partitions: topicOf('a', [3, 2, 3]) }
  const after = planned(layout, { kind: 'replace', old: 0, replacement: 4 })
  t.strictSame(
    after.partitions.map(each => `${each.replicas}`),
    ['4,1', '1,2', '2,4']
  )
  t.throws(() => planned(layout), /broker 0 has replicas and is not running/)
  t.throws(() => planned(layout, { kind: 'replace', old: 1, replacement: 0 }), /broker 0 is not running/)
})

test('a balance plan never fills up a disk, and lowers the replication factor only on request', async t => {
  const partitions = topicOf('a', [12, 2, 2], () => ({ bytes: 100 * MB }))
  const layout = { brokers: brokersOf(3, () => ({ freeBytes: 250 * MB })), partitions }
  t.equal(planned(layout).copies, 2)
  t.throws(() => planned(layout, { kind: 'drain', nodes: [0] }), /needs 2 replicas.*--replication-factor 1/)
  const after = planned(layout, { kind: 'drain', nodes: [0], replicationFactor: 1 })
  t.ok(after.partitions.every(each => `${each.replicas}` === '1'))
})

test('a broker gets several replica moves at once only if they are small and stay within the rate limit', async t => {
  const together = (more: Partial<PartitionFacts>) => {
    const moves = topicOf('a', [80, 1, 1], () => more).map(each => moveOf(each, [1]))
    return nextMoves(moves, [], 8 * MB).length
  }
  t.strictSame([{}, { bytes: 10 * MB }, { bytes: 9000 * MB }, { bytesIn: MB }].map(together), [50, 2, 1, 4])
})

test('the planner takes into account that brokers on the same file system share their free space', async t => {
  const drain = (freeBytes: number, partitions: PartitionFacts[]) => {
    const brokers = brokersOf(4, id => (id < 2 ? {} : { freeBytes, sharesSpaceWith: [id === 2 ? 3 : 2] }))
    return planned({ brokers, partitions }, { kind: 'drain', nodes: [0, 1] })
  }
  for (const factor of [1, 2]) {
    const partitions = topicOf('a', [2 / factor, factor, 2], () => ({ bytes: 2 * MB }))
    t.throws(() => drain(3 * MB, partitions), /with room for/)
    t.equal(drain(5 * MB, partitions).copies, 2)
  }
})
