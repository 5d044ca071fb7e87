// What machines that join, die or leave do to the topics that follow them.
import { test } from 'tap'
import { ResourceType } from '../../../protocol/constants.ts'
import { roomForCopies } from '../../../protocol/move-schedule.ts'
import type { Rules } from '../../../replication/controller/decision.ts'
import { hasReplicasToFetch } from '../../../replication/controller/partitions/added-replicas.ts'
import { decideCreatePartitions, decideDeleteTopics } from '../../../replication/controller/topics/topics.ts'
import { goalRemoval, topicsWithEntries } from '../../../replication/metadata/replication-goals.ts'
import { seededRandom } from '../../harness/random.ts'
import { type ControllerState, heartbeat, partition, run } from './cluster.ts'
import { clusterOf, create, grow, join, MB, minIsrOf, placed, reassign, set, setIsr } from './growing-cluster.ts'

function stop(on: ControllerState, id: number): void {
  heartbeat(on, id, { wantFence: true })
}

/** The running brokers get in sync. */
function catchUp(on: ControllerState): void {
  setIsr(on, replicas => replicas.filter(id => on.image.brokers.get(id)?.fenced === false))
}

function settle(on: ControllerState): void {
  for (let round = 0; round < 4; round++) {
    grow(on)
    catchUp(on)
  }
}

function addPartition(on: ControllerState, name: string, brokerIds?: number[]): void {
  const count = on.image.topicsByName.get(name)!.partitions.length + 1
  const topics = [{ name, count, assignments: brokerIds ? [{ brokerIds }] : null }]
  run(on, decideCreatePartitions(on.image, { topics, validateOnly: false }, on.rules))
}

/** Topic `a` is on the brokers 1 and 2. */
function pair(asked: object = {}, rules: Partial<Rules> = {}): ControllerState {
  const on = clusterOf([1], rules)
  create(on, 'a', asked)
  join(on, 2)
  settle(on)
  return on
}

const stateOf = (on: ControllerState) => [partition(on).replicas, partition(on).addingReplicas, minIsrOf(on)]
const leadersOf = (on: ControllerState, name = 'a') =>
  on.image.topicsByName.get(name)!.partitions.map(each => each.leader)

test('a new machine takes the place of a stopped one, which gets a replica again if it returns', async t => {
  const on = pair()
  stop(on, 2)
  join(on, 3)
  grow(on)
  grow(on)
  t.strictSame(stateOf(on), [[1, 2, 3], [3], 1], 'the stopped replica stays until the copy is complete')
  settle(on)
  t.strictSame(stateOf(on), [[1, 3], [], 1])
  join(on, 2)
  settle(on)
  t.strictSame(stateOf(on), [[1, 3, 2], [], 2])
})

test('the third replica waits for one that is behind, or whose broker may have lost power', async t => {
  const on = pair()
  const lastOffset = on.endOffset - 1
  join(on, 3)
  grow(on)
  setIsr(on, () => [1, 3])
  grow(on)
  t.strictSame(stateOf(on), [[1, 2, 3], [3], 1])
  setIsr(on)
  grow(on, 0, {}, { offsets: { 2: lastOffset } })
  t.strictSame(stateOf(on), [[1, 2, 3], [3], 1], 'broker 2 has not been heard since broker 3 came')
  grow({ ...on, rules: { ...on.rules, isDown: id => id === 2 } })
  t.strictSame(stateOf(on), [[1, 2, 3], [3], 1])
  grow(on)
  t.strictSame(stateOf(on), [[1, 2, 3], [], 2])
})

test('a command that has taken over the copies gets the replicas that it expects', async t => {
  const on = pair({ numPartitions: 2 })
  join(on, 3)
  grow(on)
  set(on, 'moldau.balance.run', 'x')
  stop(on, 2)
  settle(on)
  t.strictSame(stateOf(on), [[1, 2, 3], [3], 1])
  join(on, 2)
  settle(on)
  t.strictSame(
    [stateOf(on), leadersOf(on)],
    [
      [[1, 2, 3], [], 2],
      [1, 1]
    ]
  )
})

test('a waiting third replica counts at once if someone chooses the factor', async t => {
  const on = pair()
  join(on, 3)
  grow(on)
  setIsr(on, () => [1, 3])
  run(on, { records: goalRemoval(on.image, on.image.topicsByName.get('a')!.topicId), response: null })
  grow(on)
  t.strictSame(stateOf(on), [[1, 2, 3], [], 2])
})

test('new topics and partitions count stopped machines only in a cluster that has had three', async t => {
  const on = pair()
  stop(on, 2)
  join(on, 3)
  grow(on)
  addPartition(on, 'a')
  t.strictSame([on.image.topicsByName.get('a')!.partitions[1]!.replicas.length, create(on, 'b')], [2, 2])
  stop(on, 3)
  create(on, 'chosen', { replicationFactor: 3 })
  t.equal(create(on, 'c'), 2)
  for (const id of [2, 3]) join(on, id)
  settle(on)
  stop(on, 3)
  t.equal(create(on, 'd'), 3)
  t.equal(create(clusterOf([1, 2, 3], { hasRoom: id => id === 1 }), 'a'), 2, 'full disks do not make three')
})

test('in any order of events, the first broker leads and writes alone until three were in sync', async t => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = seededRandom(seed)
    const on = clusterOf([1])
    create(on, 'first')
    const all = () => [...on.image.topicsByName.values()].flatMap(each => each.partitions)
    const isRunning = (id: number): boolean => on.image.brokers.get(id)?.fenced === false
    const others = [2, 3, 4]
    for (let step = 0; step < 40 && all().every(each => each.isr.length < 3); step++) {
      const id = others[random.below(others.length)]!
      const events = [
        () => (isRunning(id) ? stop(on, id) : join(on, id)),
        () => grow(on),
        () => catchUp(on),
        // With two other machines, a new partition may have no replica on the first.
        () => others.filter(isRunning).length < 2 && create(on, `topic-${step}`)
      ]
      events[random.below(events.length)]!()
      const raised = [...on.image.topicsByName.keys()].filter(name => minIsrOf(on, name) > 1)
      if (raised.length > 0 || leadersOf(on, 'first')[0] !== 1) t.fail(`seed ${seed}, step ${step}: ${raised}`)
    }
  }
  t.pass()
})

test('copies leave a third of the space that logs can have', async t => {
  const room = (...spaces: [number, number][]) =>
    roomForCopies(spaces.map(([spareBytes, storedBytes]) => ({ spareBytes, storedBytes })))
  t.strictSame([room([90, 0]), room([60, 30]), room([20, 70]), room([900, 0], [90, 0]), room()], [60, 30, 0, 60, 0])
})

test('a finished copy needs its room until its broker has reported again', async t => {
  const on = clusterOf([1])
  create(on, 'a', { numPartitions: 2 })
  join(on, 2)
  const spare = { 2: 1.5 * MB }
  t.strictSame(grow(on, MB, spare), ['a:0'])
  setIsr(on)
  t.strictSame(grow(on, MB, spare, { copies: [{ name: 'a:0', brokerId: 2, bytes: MB }] }), [])
  t.strictSame(grow(on, MB, spare), ['a:1'])
})

test('a topic keeps following the machines after a planned move, and not after a choice', async t => {
  const regrown = (replicas: number[], isPlanned: boolean): number => {
    const on = pair()
    join(on, 3)
    settle(on)
    set(on, 'cordoned.log.dirs', '*', { resourceType: ResourceType.BROKER, resourceName: '3' })
    reassign(on, replicas, isPlanned)
    join(on, 4)
    settle(on)
    reassign(on, partition(on).replicas.slice(0, 1), true)
    settle(on)
    return partition(on).replicas.length
  }
  t.strictSame([regrown([1, 2], true), regrown([1, 2], false)], [3, 1])
  const born = clusterOf([1, 2, 3])
  create(born, 'a')
  reassign(born, [1], true)
  settle(born)
  t.equal(partition(born).replicas.length, 3, 'also one that was created with three replicas')
  run(born, decideDeleteTopics(born.image, [{ name: 'a', topicId: 'AAAAAAAAAAAAAAAAAAAAAA' }], born.rules))
  grow(born)
  t.strictSame([...topicsWithEntries(born.image)], [], 'a deleted topic leaves no entry')
})

test('leaders are shared within each topic and among topics, once there are three replicas', async t => {
  const on = pair({ numPartitions: 6 })
  t.strictSame(leadersOf(on), [1, 1, 1, 1, 1, 1])
  join(on, 3)
  settle(on)
  t.strictSame(leadersOf(on), [1, 2, 3, 1, 2, 3])
  t.strictSame(on.image.topicsByName.get('a')!.partitions[1]!.replicas, [2, 3, 1])

  const small = clusterOf([1])
  for (const name of ['a', 'b', 'c']) create(small, name)
  create(small, 'assigned', placed(1))
  for (const id of [2, 3]) join(small, id)
  settle(small)
  t.strictSame(
    ['a', 'b', 'c', 'assigned'].flatMap(name => leadersOf(small, name)),
    [1, 2, 3, 1]
  )
})

test('leaders that someone has chosen stay, and none goes to a full or degraded broker', async t => {
  const after = (act: (on: ControllerState) => unknown, rules: Partial<Rules> = {}): number[] => {
    const on = pair({ numPartitions: 3 })
    act(on)
    join(on, 3)
    grow(on)
    settle({ ...on, rules: { ...on.rules, ...rules } })
    return leadersOf(on).slice(0, 3)
  }
  const nothing = (): void => {}
  const cases: Record<string, [number[], number[]]> = {
    moved: [after(on => reassign(on, [1, 2])), [1, 1, 1]],
    balanced: [after(on => reassign(on, [1, 2], true)), [1, 2, 3]],
    'added with an assignment': [after(on => addPartition(on, 'a', [1, 2])), [1, 1, 1]],
    'auto.leader.rebalance.enable=false': [after(nothing, { movesLeaders: false }), [1, 1, 1]],
    full: [after(nothing, { hasRoom: id => id !== 2 }), [1, 3, 1]],
    degraded: [after(nothing, { isDegraded: id => id === 3 }), [1, 2, 1]]
  }
  for (const [name, [found, expected]] of Object.entries(cases)) t.strictSame(found, expected, name)
})

test('a broker has replicas to fetch while one is out of sync, whether it had it or is being given it', async t => {
  const on = pair()
  const fetching = (): number[] => [1, 2, 3].filter(id => hasReplicasToFetch(on.image, id))
  join(on, 3)
  grow(on)
  t.strictSame([partition(on).addingReplicas, fetching()], [[3], [3]])
  setIsr(on, () => [1, 3])
  t.strictSame(fetching(), [2])
  setIsr(on, () => [])
  t.strictSame([partition(on).elr.includes(1), fetching()], [true, [1, 2, 3]])
})
