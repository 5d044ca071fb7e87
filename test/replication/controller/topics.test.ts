// Creation of topics: names, counts, replicas and settings, with Kafka's error code for each fault. Also the placement
// of replicas.
import { test } from 'tap'
import { errorName } from '../../../protocol/errors.ts'
import { topicNameRefusal } from '../../../protocol/topic-names.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { autoTopics, internalReplication } from '../../../replication/controller/topics/auto-create.ts'
import {
  decideCreatePartitions,
  decideCreateTopics,
  decideDeleteTopics
} from '../../../replication/controller/topics/topics.ts'
import { shows } from '../../harness/shows.ts'
import { cluster, directoryOf, heartbeat, register, run } from './cluster.ts'

type Asked = Partial<Parameters<typeof decideCreateTopics>[1]['topics'][number]>

const topic = (name: string, o: Asked = {}) => ({
  name,
  numPartitions: 1,
  replicationFactor: 1,
  assignments: [],
  configs: [],
  ...o
})

function create(on: ReturnType<typeof cluster>, topics: ReturnType<typeof topic>[], validateOnly = false) {
  const response = run(on, decideCreateTopics(on.image, { topics, validateOnly }, on.rules))
  return response.map(({ errorCode }) => errorName(errorCode))
}

test('a topic is created with its settings, and its partitions have live leaders', async t => {
  const on = cluster([1, 2, 3])
  const [made] = run(
    on,
    decideCreateTopics(
      on.image,
      {
        topics: [
          topic('orders', { numPartitions: 3, replicationFactor: 2, configs: [{ name: 'retention.ms', value: '9' }] })
        ],
        validateOnly: false
      },
      on.rules
    )
  )
  shows(t, made, { errorCode: 0, errorMessage: null, partitionCount: 3, replicationFactor: 2 })
  const orders = on.image.topicsByName.get('orders')
  t.equal(orders?.topicId, made?.topicId)
  t.equal(orders?.partitions.length, 3)
  for (const partition of orders?.partitions ?? []) {
    t.equal(new Set(partition.replicas).size, 2)
    t.strictSame(partition.isr, partition.replicas)
    t.equal(partition.leader, partition.replicas[0])
    t.strictSame(partition.directories, partition.replicas.map(directoryOf))
    shows(t, partition, { leaderEpoch: 0, partitionEpoch: 0, elr: [], leaderRecoveryState: 0 })
  }
  t.strictSame([...on.image.configs(2, 'orders')], [['retention.ms', '9']])
  t.strictSame(create(on, [topic('orders')]), ['TOPIC_ALREADY_EXISTS'])
})

test("a topic created with -1 partitions or replicas gets the broker's defaults", async t => {
  const on = cluster([1, 2], { numPartitions: 5, defaultReplicationFactor: 2 })
  create(on, [topic('plain', { numPartitions: -1, replicationFactor: -1 })])
  const partitions = on.image.topicsByName.get('plain')?.partitions ?? []
  t.equal(partitions.length, 5)
  t.equal(partitions[0]?.replicas.length, 2)
})

test('a refused topic gets its own error, and does not affect other topics of the request', async t => {
  const on = cluster([1])
  t.strictSame(
    create(on, [
      topic('ok'),
      topic('no replicas', {}),
      topic('few', { replicationFactor: 2 }),
      topic('zero', { replicationFactor: 0 }),
      topic('none', { numPartitions: 0 }),
      topic('less', { numPartitions: -2 }),
      topic('twice'),
      topic('twice'),

      topic('null', { configs: [{ name: 'a', value: null }] }),
      topic('bad', { configs: [{ name: 'bad', value: '' }] }),
      topic('__cluster_metadata'),
      topic('huge', { numPartitions: 10_001 })
    ]),
    [
      'NONE',
      'INVALID_TOPIC_EXCEPTION',
      'INVALID_REPLICATION_FACTOR',
      'INVALID_REPLICATION_FACTOR',
      'INVALID_PARTITIONS',
      'INVALID_PARTITIONS',
      'INVALID_REQUEST',
      'INVALID_CONFIG',
      'INVALID_CONFIG',
      'TOPIC_AUTHORIZATION_FAILED',
      'POLICY_VIOLATION'
    ]
  )
  t.strictSame([...on.image.topicsByName.keys()], ['ok'])
})

test('CreateTopics with validateOnly returns the same response and writes nothing', async t => {
  const on = cluster([1])
  t.strictSame(create(on, [topic('a'), topic('b', { replicationFactor: 9 })], true), [
    'NONE',
    'INVALID_REPLICATION_FACTOR'
  ])
  t.equal(on.image.topicsByName.size, 0)
})

test('topics cannot be created without a live broker', async t => {
  const on = cluster([1])
  heartbeat(on, 1, { wantFence: true })
  t.strictSame(create(on, [topic('a')]), ['INVALID_REPLICATION_FACTOR'])
  const assignments = [{ partitionIndex: 0, brokerIds: [1] }]
  t.strictSame(create(on, [topic('b', { numPartitions: -1, replicationFactor: -1, assignments })]), [
    'INVALID_REPLICA_ASSIGNMENT'
  ])
})

test('while a broker is shutting down, new topics still get the usual number of replicas', async t => {
  const on = cluster([1, 2, 3])
  const assignments = [{ partitionIndex: 0, brokerIds: [3, 1] }]
  create(on, [topic('before', { assignments, numPartitions: -1, replicationFactor: -1 })])
  heartbeat(on, 3, { wantShutDown: true })
  shows(t, on.image.brokers.get(3), { inControlledShutdown: true, fenced: false })
  const isMade = (name: string) => {
    t.strictSame(create(on, [topic(name, { replicationFactor: 3 })]), ['NONE'])
    const [made] = on.image.topicsByName.get(name)?.partitions ?? []
    t.strictSame([...(made?.replicas ?? [])].sort(), [1, 2, 3])
    t.strictSame([...(made?.isr ?? [])].sort(), [1, 2])
    t.ok([1, 2].includes(made?.leader ?? -1))
  }
  isMade('meanwhile')
  shows(t, heartbeat(on, 3, { wantShutDown: true, shutdownOffset: 0 }), { isFenced: true })
  isMade('after')
})

test('invalid topic names and names that collide with an existing topic are refused', async t => {
  for (const good of ['a', 'A.b_c-9', '_', 'x'.repeat(249), '...']) t.equal(topicNameRefusal(good), null, good)
  for (const bad of ['', '.', '..', 'a b', 'ü', 'a/b', 'x'.repeat(250), 'a\n'])
    t.type(topicNameRefusal(bad), 'string', bad)
  const on = cluster([1])
  t.strictSame(
    create(on, [topic('a.b'), topic('a_b')]),
    ['NONE', 'INVALID_TOPIC_EXCEPTION'],
    'two names in one request that collide'
  )
  t.strictSame(create(on, [topic('a_b'), topic('a-b'), topic('ab')]), ['INVALID_TOPIC_EXCEPTION', 'NONE', 'NONE'])
})

test('topics are created with the assigned replicas, and invalid assignments are refused', async t => {
  const on = cluster([1, 2])
  const manual = (lists: number[][], o: Asked & { indexes?: number[] } = {}) => {
    const { indexes, ...rest } = o
    const assignments = lists.map((brokerIds, index) => ({ partitionIndex: indexes?.[index] ?? index, brokerIds }))
    return create(on, [
      topic(`t${on.image.topicsByName.size}`, { numPartitions: -1, replicationFactor: -1, assignments, ...rest })
    ])[0]
  }
  t.equal(
    manual([
      [2, 1],
      [1, 2]
    ]),
    'NONE'
  )
  t.strictSame(
    on.image.topicsByName.get('t0')?.partitions.map(partition => partition.leader),
    [2, 1]
  )
  t.equal(manual([[1]], { numPartitions: 1 }), 'INVALID_REQUEST')
  t.equal(manual([[1]], { replicationFactor: 1 }), 'INVALID_REQUEST')
  for (const lists of [[[1], []], [[9]], [[1, 1]], [[1], [1, 2]]]) t.equal(manual(lists), 'INVALID_REPLICA_ASSIGNMENT')
  t.equal(manual([[1], [2]], { indexes: [0, 0] }), 'INVALID_REPLICA_ASSIGNMENT')
  t.equal(manual([[1], [2]], { indexes: [0, 2] }), 'INVALID_REPLICA_ASSIGNMENT')
  t.equal(manual([[1], [2]], { indexes: [1, 0] }), 'NONE')
})

test('topics are deleted by name or by id', async t => {
  const on = cluster([1])
  create(on, [topic('a'), topic('b'), topic('c')])
  const id = (name: string) => on.image.topicsByName.get(name)?.topicId ?? ZERO_UUID
  const remove = (topics: { name: string | null; topicId: string }[], rules = on.rules) =>
    run(on, decideDeleteTopics(on.image, topics, rules)).map(({ errorCode }) => errorName(errorCode))
  t.strictSame(remove([{ name: 'a', topicId: ZERO_UUID }], { ...on.rules, deleteTopicEnable: false }), [
    'TOPIC_DELETION_DISABLED'
  ])
  const b = id('b')
  t.strictSame(
    remove([
      { name: 'a', topicId: ZERO_UUID },
      { name: null, topicId: b },
      { name: 'gone', topicId: ZERO_UUID },

      { name: null, topicId: 'TZbz6C0bQ0eHkItsrx7mlA' },
      { name: 'c', topicId: id('c') },
      { name: null, topicId: ZERO_UUID }
    ]),
    ['NONE', 'NONE', 'UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_ID', 'INVALID_REQUEST', 'INVALID_REQUEST']
  )
  t.strictSame([...on.image.topicsByName.keys()], ['c'])
  const twice = [
    { name: 'c', topicId: ZERO_UUID },
    { name: null, topicId: id('c') }
  ]
  t.strictSame(remove(twice), ['NONE', 'INVALID_REQUEST'])
})

test('partitions can be added to a topic, and not removed', async t => {
  const on = cluster([1, 2])
  create(on, [topic('a', { numPartitions: 2, replicationFactor: 2 })])
  const grow = (
    count: number,
    assignments: { brokerIds: number[] }[] | null = null,
    name = 'a',
    validateOnly = false
  ) => {
    const topics = [{ name, count, assignments }]
    const [result] = run(on, decideCreatePartitions(on.image, { topics, validateOnly }, on.rules))
    return errorName(result?.errorCode ?? -2)
  }
  t.equal(grow(3, null, 'a', true), 'NONE')
  t.equal(on.image.topicsByName.get('a')?.partitions.length, 2)
  t.equal(grow(4), 'NONE')
  t.equal(on.image.topicsByName.get('a')?.partitions[3]?.replicas.length, 2)
  t.equal(grow(4), 'INVALID_PARTITIONS')
  t.equal(grow(3), 'INVALID_PARTITIONS')
  t.equal(grow(1, null, 'b'), 'UNKNOWN_TOPIC_OR_PARTITION')
  t.equal(grow(5, []), 'INVALID_REPLICA_ASSIGNMENT')
  t.equal(grow(5, [{ brokerIds: [1] }]), 'INVALID_REPLICA_ASSIGNMENT', 'the assignment has another replication factor')
  t.equal(grow(5, [{ brokerIds: [2, 1] }]), 'NONE')
  t.strictSame(on.image.topicsByName.get('a')?.partitions[4]?.replicas, [2, 1])
  t.equal(grow(20_000), 'POLICY_VIOLATION')
})

test("the broker's internal topics are created with as many replicas as a small cluster allows", async t => {
  const on = cluster([1])
  const offsetsTopic = { ...internalReplication(3, false, 1), numPartitions: 50, segmentBytes: 104857600 }
  const stateTopic = { ...offsetsTopic, minIsr: null }
  const settings = { offsets: offsetsTopic, transactions: stateTopic, shares: stateTopic }
  const names = ['__consumer_offsets', 'clicks', 'no way']
  const auto = () => {
    const topics = [...(autoTopics(names, settings) ?? [])] as never
    const made = run(on, decideCreateTopics(on.image, { topics, validateOnly: false }, on.rules))
    return made.map(({ errorCode }) => errorName(errorCode))
  }
  t.strictSame(auto(), ['NONE', 'NONE', 'INVALID_TOPIC_EXCEPTION'])
  const offsets = on.image.topicsByName.get('__consumer_offsets')
  t.equal(offsets?.partitions.length, 50)
  t.equal(offsets?.partitions[0]?.replicas.length, 1)
  t.strictSame(Object.fromEntries(on.image.configs(2, '__consumer_offsets')), {
    'cleanup.policy': 'compact',
    'compression.type': 'producer',
    'segment.bytes': '104857600'
  })
  t.equal(on.image.topicsByName.get('clicks')?.partitions.length, 2)
  t.strictSame(
    auto(),
    ['TOPIC_ALREADY_EXISTS', 'TOPIC_ALREADY_EXISTS', 'INVALID_TOPIC_EXCEPTION'],
    'the topics are created once'
  )
  t.strictSame(internalReplication(3, false, 3), { replicationFactor: 3, replicationGoal: 3 })
  t.strictSame(internalReplication(3, true, 2), { replicationFactor: 2, replicationGoal: 3 })
  t.strictSame(internalReplication(3, true, 3), { replicationFactor: 3, replicationGoal: 0 }, 'a set factor is awaited')
  const twoMachines = cluster([1, 2, 3, 4])
  for (const id of [1, 2, 3]) register(twoMachines, id, { machine: 'large' })
  const topics = autoTopics(['__consumer_offsets'], settings) as never
  const created = decideCreateTopics(twoMachines.image, { topics, validateOnly: false }, twoMachines.rules)
  shows(t, created.response, [{ replicationFactor: 2 }])
  const minIsrOf = (replicationFactor: number, minIsr: number | null) => {
    const transactions = { ...stateTopic, replicationFactor, minIsr }
    const [topic] = autoTopics(['__transaction_state'], { ...settings, transactions }) ?? []
    return topic?.configs?.find(each => each.name === 'min.insync.replicas')?.value
  }
  t.strictSame([minIsrOf(1, null), minIsrOf(2, null), minIsrOf(3, null)], [undefined, undefined, '2'])
  t.strictSame([minIsrOf(1, 2), minIsrOf(3, 1)], ['2', '1'], 'a set minimum holds when the topic has grown')
})
