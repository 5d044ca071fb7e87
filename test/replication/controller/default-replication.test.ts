// The replication factor and the min.insync.replicas of topics for which nobody has chosen them.
import { test } from 'tap'
import { ResourceType } from '../../../protocol/constants.ts'
import { controllerFeatures, decideRegisterController } from '../../../replication/controller/activation.ts'
import { decideAlterConfigs } from '../../../replication/controller/configs/configs.ts'
import type { Rules } from '../../../replication/controller/decision.ts'
import { partitionChange } from '../../../replication/controller/partitions/partition-change.ts'
import { decideDeleteTopics } from '../../../replication/controller/topics/topics.ts'
import { MIN_ISR } from '../../../replication/metadata/min-isr.ts'
import { hasReplicationGoals } from '../../../replication/metadata/replication-goals.ts'
import { type ControllerState, heartbeat, KAFKA_FEATURES, partition, restartAs, run } from './cluster.ts'
import {
  ALL_BROKERS,
  clusterOf,
  clusterSetting,
  create,
  grow,
  join,
  MB,
  minIsrOf,
  placed,
  reassign,
  set,
  setIsr
} from './growing-cluster.ts'

test('a new topic has a replica on each machine, up to three', async t => {
  const sizes = [[1], [1, 2], [1, 2, 3], [1, 2, 3, 4]]
  t.strictSame(
    sizes.map(ids => create(clusterOf(ids), 'a')),
    [1, 2, 3, 3]
  )
  const oneDown = clusterOf([1, 2, 3], { voters: [1, 2, 3] })
  heartbeat(oneDown, 3, { wantFence: true })
  t.equal(create(oneDown, 'a'), 3, 'a machine that is down counts')
  t.equal(hasReplicationGoals(oneDown.image), false, 'a topic with all its replicas has no goal')
  const shared = clusterOf([])
  for (const id of [1, 2, 3]) join(shared, id, { machine: 'one' })
  t.equal(create(shared, 'a'), 1, 'brokers of one machine count once')
  t.strictSame(grow(shared), [])
  const drained = clusterOf([1, 2, 3])
  set(drained, 'cordoned.log.dirs', '*', { resourceName: '3' })
  t.equal(create(drained, 'a'), 2, 'a cordoned broker does not count')
  t.strictSame(grow(drained), [])
  t.equal(create(clusterOf([1, 2], { voters: [1, 2, 3] }), 'a'), 2, 'a voter that has never run is not awaited')
})

test('a topic follows the machines, unless its factor was chosen', async t => {
  const on = clusterOf([1])
  create(on, 'a')
  create(on, 'asked', { replicationFactor: 1 })
  create(on, 'assigned', placed(1))
  create({ ...on, rules: { ...on.rules, defaultReplicationFactor: 1 } }, 'set')
  create(on, 'internal', { replicationFactor: 1, replicationGoal: 2 })
  t.strictSame(grow(on), [])
  join(on, 2)
  t.strictSame(grow(on), ['a:0', 'internal:0'])
  t.equal(clusterSetting(on, 'moldau.balance.partitions'), 'a:0,internal:0', 'the copies are throttled')
  join(on, 3)
  t.strictSame(grow(on), [], 'a running reassignment is left alone')
  setIsr(on)
  t.strictSame(grow(on), ['a:0'])
  t.equal(clusterSetting(on, 'moldau.balance.partitions'), 'a:0')
  setIsr(on)
  join(on, 4)
  t.strictSame([grow(on), grow(on)], [[], []])
  t.strictSame(
    [...on.image.topicsByName.values()].map(each => each.partitions[0]!.replicas),
    [[1, 2, 3], [1], [1], [1], [1, 2]]
  )
  t.strictSame([clusterSetting(on, 'moldau.balance.partitions'), hasReplicationGoals(on.image)], [undefined, false])
})

test('a later choice of the factor ends the growth, and a move or a cancellation does not', async t => {
  const grown = (act: (on: ControllerState) => void, rules: Partial<Rules> = {}): number => {
    const on = clusterOf([1])
    create(on, 'a')
    for (const id of [2, 3]) join(on, id)
    act(on)
    setIsr(on)
    grow({ ...on, rules: { ...on.rules, ...rules } })
    return partition(on).replicas.length
  }
  const cancel = (on: ControllerState): void => {
    grow(on)
    reassign(on, null)
  }
  t.strictSame([grown(on => reassign(on, [1, 2])), grown(on => reassign(on, [2])), grown(cancel)], [2, 3, 3])
  t.strictSame(
    [1, 2, 5].map(defaultReplicationFactor => grown(() => {}, { defaultReplicationFactor })),
    [1, 2, 3]
  )
})

test('replicas are added only where there is room, a few at a time, and not beside a command', async t => {
  const on = clusterOf([1])
  create(on, 'a', { numPartitions: 3 })
  for (const id of [2, 3]) join(on, id)
  t.strictSame(grow(on, MB, { 2: MB, 3: 0 }), [])
  set(on, 'moldau.balance.run', 'x')
  t.strictSame(grow(on), [])
  set(on, 'moldau.balance.run', null)
  t.strictSame(grow(on, MB, { 2: 1.5 * MB, 3: 0 }), ['a:0'])
  t.strictSame(partition(on).replicas, [1, 2])
  t.strictSame(grow(on, MB, { 2: 1.5 * MB, 3: 0 }), [], 'the running copy needs its room')
  t.strictSame(grow(on, 200 * MB), [], 'a large copy uses the whole rate')
  heartbeat(on, 2, { wantFence: true })
  t.strictSame(grow(on, 200 * MB), ['a:0'], 'a copy to a stopped broker uses none')
})

test('another machine takes the place of a fenced broker that was being added', async t => {
  const blocked = (begin: (on: ControllerState) => unknown = grow): ControllerState => {
    const on = clusterOf([1])
    create(on, 'a')
    for (const id of [2, 3]) join(on, id)
    begin(on)
    setIsr(on, () => [1, 2])
    heartbeat(on, 3, { wantFence: true })
    return on
  }
  const on = blocked()
  const state = () => [partition(on).replicas, partition(on).addingReplicas, partition(on).isr].map(String)
  t.strictSame(grow(on), [], 'without another machine, the copy waits for its broker')
  join(on, 4)
  t.strictSame(grow(on), ['a:0'])
  t.strictSame(state(), ['1,2,4', '2,4', '1,2'])
  t.equal(clusterSetting(on, 'moldau.balance.partitions'), 'a:0')
  t.strictSame(grow(on), [])
  setIsr(on)
  grow(on)
  t.strictSame(state(), ['1,2,4', '', '1,2,4'])

  const ofOperator = blocked(on => [grow(on), set(on, 'moldau.balance.partitions', null)])
  join(ofOperator, 4)
  t.strictSame(grow(ofOperator), [], 'a move that is not listed is left alone')
})

test('blocked moves get another broker even if they fill the list', async t => {
  const on = clusterOf([1])
  create(on, 'a', { numPartitions: 160 })
  join(on, 2)
  grow(on)
  heartbeat(on, 2, { wantFence: true })
  const others = Array.from({ length: 50 }, (_, index) => ({ partitionIndex: 50 + index, replicas: [1, 2] }))
  for (const { partitionIndex, replicas } of others) {
    const topic = on.image.topicsByName.get('a')!
    const record = partitionChange(on.image, topic, partitionIndex, { replicas, addingReplicas: [2] }, on.rules)
    run(on, { records: [record!], response: null })
  }
  const listed = Array.from({ length: 100 }, (_, index) => `a:${index}`).join(',')
  set(on, 'moldau.balance.partitions', listed)
  join(on, 4)
  t.equal(grow(on).length, 50)
  t.equal(clusterSetting(on, 'moldau.balance.partitions'), listed)
})

test('added replicas go to other racks and machines', async t => {
  const on = clusterOf([])
  join(on, 1, { rack: 'north', machine: 'first' })
  create(on, 'a')
  join(on, 2, { rack: 'east', machine: 'first' })
  join(on, 3, { rack: 'north' })
  join(on, 4, { rack: 'south' })
  join(on, 5, { rack: 'west' })
  grow(on)
  t.strictSame(partition(on).replicas, [1, 4, 5])
})

test('a deleted topic and a node of Kafka leave no entries', async t => {
  const on = clusterOf([1])
  create(on, 'a')
  run(on, decideDeleteTopics(on.image, [{ name: 'a', topicId: 'AAAAAAAAAAAAAAAAAAAAAA' }], on.rules))
  grow(on)
  t.equal(hasReplicationGoals(on.image), false)
  create(on, 'a')
  restartAs(on, 2, KAFKA_FEATURES)
  t.equal(hasReplicationGoals(on.image), false)
  t.strictSame([create(on, 'b'), create(on, 'c', { replicationFactor: 1, replicationGoal: 3 })], [2, 1])
  t.equal(hasReplicationGoals(on.image), false)
})

test('acks=all needs two of three or more replicas, and otherwise one', async t => {
  const on = clusterOf([1, 2, 3, 4])
  for (const replicationFactor of [1, 2, 3, 4]) create(on, `${replicationFactor}`, { replicationFactor })
  t.strictSame(
    ['1', '2', '3', '4'].map(name => minIsrOf(on, name)),
    [1, 1, 2, 2]
  )
  setIsr(on, replicas => replicas.slice(0, 1))
  t.strictSame(
    [...on.image.topicsByName.values()].map(each => each.partitions[0]!.elr.length),
    [0, 0, 2, 3],
    'the followers stay eligible only if the leader cannot commit alone'
  )
  create(on, 'a', placed(1, 2))
  reassign(on, [1, 3])
  t.equal(minIsrOf(on), 1, 'a move does not raise it')
})

test('a 1 that someone has chosen stays, and so does that of a cluster with nodes of Kafka', async t => {
  const after = (act: (on: ControllerState) => unknown): number[] => {
    const on = clusterOf([1, 2, 3, 4])
    create(on, 'a', placed(1, 2, 3))
    setIsr(on, () => [1])
    act(on)
    return [minIsrOf(on), partition(on).elr.length]
  }
  const ofTopic = { resourceType: ResourceType.TOPIC, resourceName: 'a' }
  const repeated = [{ ...ALL_BROKERS, configs: [{ name: MIN_ISR, value: '1' }] }]
  const asController =
    (features: typeof KAFKA_FEATURES, controllerId = 9) =>
    (on: ControllerState) =>
      run(
        on,
        decideRegisterController(on.image, {
          controllerId,
          incarnationId: on.rules.random.uuid(),
          listeners: [],
          features
        } as never)
      )
  const acts: Record<string, [(on: ControllerState) => unknown, number[]]> = {
    'for the cluster': [on => set(on, MIN_ISR, '1'), [1, 0]],
    'for the topic': [on => set(on, MIN_ISR, '1', ofTopic), [1, 0]],
    'repeated by the legacy request': [on => run(on, decideAlterConfigs(on.image, repeated, false, on.rules)), [2, 2]],
    "the topic's own 2 is removed": [on => [set(on, MIN_ISR, '2', ofTopic), set(on, MIN_ISR, null, ofTopic)], [2, 2]],
    "in one broker's file": [on => join(on, 4, { minIsr: 1 }), [2, 2]],
    "in a controller's file": [asController(controllerFeatures(false, 1)), [2, 2]],
    'a broker of Kafka': [on => restartAs(on, 4, KAFKA_FEATURES), [1, 2]],
    'a broker that was a controller of Kafka': [asController(KAFKA_FEATURES, 4), [2, 2]],
    'a controller of Kafka': [asController(KAFKA_FEATURES), [1, 2]]
  }
  for (const [name, [act, expected]] of Object.entries(acts)) t.strictSame(after(act), expected, name)
})

test("a 1 in the settings files counts only while it is in every broker's", async t => {
  const on = clusterOf([])
  for (const id of [1, 2, 3]) join(on, id, { minIsr: 1 })
  create(on, 'a')
  t.equal(minIsrOf(on), 1)
  join(on, 4)
  t.equal(minIsrOf(on), 2)
  heartbeat(on, 4, { wantFence: true })
  t.equal(minIsrOf(on), 2, 'a broker that is down counts')
  join(on, 4, { minIsr: 1 })
  t.equal(minIsrOf(on), 1)
})

test("a starting node raises the cluster's min.insync.replicas to its own, and never lowers it", async t => {
  const on = clusterOf([1, 2, 3])
  const incarnationId = on.rules.random.uuid()
  join(on, 1, { minIsr: 3, incarnationId })
  join(on, 2, { minIsr: 2 })
  t.equal(clusterSetting(on, MIN_ISR), '3')
  set(on, MIN_ISR, '1')
  join(on, 1, { minIsr: 3, incarnationId })
  t.equal(clusterSetting(on, MIN_ISR), '1', 'a repeated registration of the same process is no start')
  const features = controllerFeatures(false, 2)
  run(on, decideRegisterController(on.image, { controllerId: 9, incarnationId, listeners: [], features } as never))
  t.equal(clusterSetting(on, MIN_ISR), '2')
})
