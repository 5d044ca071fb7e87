// The placement of new partitions over brokers, machines and racks.

import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { machineOf, Placement, type UsableBroker } from '../../../replication/controller/partitions/placement.ts'
import { decideCreateTopics } from '../../../replication/controller/topics/topics.ts'
import { seededRandom } from '../../harness/random.ts'
import { shows } from '../../harness/shows.ts'
import { cluster, register, run } from './cluster.ts'

function brokersOf(list: readonly Partial<UsableBroker>[]): UsableBroker[] {
  return list.map((each, brokerId) => ({ brokerId, rack: null, machine: null, fenced: false, load: 0, ...each }))
}

function placed(placement: Placement, ...wanted: Parameters<Placement['place']>): number[][] {
  const result = placement.place(...wanted)
  return typeof result === 'string' ? assert.fail(result) : result
}

function spread(brokers: readonly UsableBroker[], ids: readonly (number | undefined)[]): number {
  const counts = brokers.map(({ brokerId }) => ids.filter(id => id === brokerId).length)
  return Math.max(...counts) - Math.min(...counts)
}

const machines = fc.array(
  fc.record({
    rack: fc.constantFrom(null, 'a', 'b', 'c'),
    isNamed: fc.boolean(),
    brokers: fc.array(fc.record({ fenced: fc.boolean(), load: fc.nat() }), { minLength: 1, maxLength: 32, size: 'max' })
  }),
  { minLength: 1, maxLength: 6 }
)

test('replicas span as many machines and racks as possible, and live brokers get equal leader counts', async () => {
  const upTo = (max: number) => fc.integer({ min: 1, max })
  const property = fc.property(machines, upTo(70), upTo(5), fc.nat(), (list, count, factor, seed) => {
    const all = brokersOf(
      list.flatMap(({ rack, isNamed, brokers }, index) =>
        brokers.map(each => ({ ...each, rack, machine: isNamed ? `m${index}` : null }))
      )
    )
    const live = all.filter(each => !each.fenced)
    const placement = new Placement(all, [], seededRandom(seed))
    if (live.length === 0 || factor > all.length) return assert.equal(typeof placement.place(count, factor), 'string')
    const partitions = placed(placement, count, factor)
    assert.equal(partitions.length, count)
    for (const replicas of partitions) {
      const used = replicas.map(id => all[id]!)
      assert.deepEqual([used.length, new Set(used).size, used[0]?.fenced], [factor, factor, false])
      for (const domainOf of [machineOf, (each: UsableBroker) => each.rack]) {
        assert.equal(new Set(used.map(domainOf)).size, Math.min(factor, new Set(all.map(domainOf)).size))
      }
    }
    const leaders = partitions.map(([leader]) => leader)
    assert(spread(live, leaders) <= 1)
  })
  await fc.assert(property, { numRuns: 300 })
})

test('many small topics are spread evenly over three machines with 32 brokers each', async t => {
  const all = brokersOf(Array.from({ length: 96 }, (_, id) => ({ machine: `m${id % 3}` })))
  const partitions: { replicas: number[] }[] = []
  for (let topic = 0; topic < 150; topic++) {
    for (const replicas of placed(new Placement(all, [{ partitions }], seededRandom(topic)), 2, 3))
      partitions.push({ replicas })
  }
  const leaders = partitions.map(({ replicas }) => replicas[0])
  const replicas = partitions.flatMap(each => each.replicas)
  t.equal(spread(all, leaders), 1)
  t.ok(spread(all, replicas) <= 3)
})

test('a heavily loaded broker leads no partitions of small new topics, but leads part of a large topic', async t => {
  const partitions = [0, 1, 1, 2, 2].map(id => ({ replicas: [id] }))
  const placement = new Placement(brokersOf([{ load: 50_000_000 }, {}, {}]), [{ partitions }], seededRandom())
  t.strictSame([1, 1, 2].flatMap(count => placed(placement, count, 1).flat()).sort(), [1, 1, 2, 2])
  t.strictSame(placed(placement, 3, 1).flat().sort(), [0, 1, 2])
  t.strictSame(placed(placement, 1, 1, [{ replicas: [1] }, { replicas: [2] }]), [[0]], 'also when the topic grows')
})

test('when a broker fails, the new leaders of its partitions are spread over many brokers', async t => {
  const brokers = brokersOf([{}, {}, {}, {}])
  const partitions = placed(new Placement(brokers, [], seededRandom(5)), 400, 3)
  for (const broker of brokers) {
    const next = partitions.filter(([leader]) => leader === broker.brokerId).map(replicas => replicas[1])
    const others = brokers.filter(each => each !== broker)
    t.ok(spread(others, next) < 30)
  }
})

test("CreateTopics places replicas according to the brokers' machines and reported loads", async t => {
  const on = cluster([1, 2, 3, 4], { loadOf: id => (id === 2 ? 0 : 10_000_000) })
  for (const id of [1, 2, 3]) register(on, id, { machine: 'large' })
  const create = (name: string, numPartitions: number) => {
    const topics = [{ name, numPartitions, replicationFactor: 2, assignments: [], configs: [] }]
    run(on, decideCreateTopics(on.image, { topics, validateOnly: false }, on.rules))
    return on.image.topicsByName.get(name)?.partitions.map(each => each.replicas)
  }
  t.ok(create('a', 12)?.every(replicas => replicas.includes(4)))
  for (const name of ['b', 'c', 'd']) t.strictSame(create(name, 1), [[2, 4]])
})

test('CreateTopics does not put two replicas on one machine while the broker of a voter is unregistered', async t => {
  const on = cluster([1, 1001, 2, 1002], { voters: [1, 2, 3] })
  for (const id of [1, 1001, 2, 1002]) register(on, id, { machine: `node-${id % 1000}` })
  const create = (name: string, replicationFactor: number) => {
    const topics = [{ name, numPartitions: 1, replicationFactor, assignments: [], configs: [] }]
    return run(on, decideCreateTopics(on.image, { topics, validateOnly: false }, on.rules))[0]
  }
  shows(t, create('a', 3), {
    errorCode: ErrorCode.INVALID_REPLICATION_FACTOR,
    errorMessage: /voter 3 is not registered/
  })
  t.equal(create('b', 2)?.errorCode, ErrorCode.NONE)
  register(on, 3, { machine: 'node-3' })
  t.equal(create('a', 3)?.errorCode, ErrorCode.NONE)
  t.equal(create('c', 4)?.errorCode, ErrorCode.NONE, 'replicas share a machine if no further machine is expected')
})

test('the leaders of a topic take turns', async t => {
  const leaders = placed(new Placement(brokersOf([{}, {}, {}]), [], seededRandom(1)), 30, 3).map(([leader]) => leader)
  t.strictSame(leaders.slice(3), leaders.slice(0, -3))
})
