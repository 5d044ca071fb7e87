// The steps of a restore can be repeated, and replace nothing that the cluster has.

import { test } from 'tap'
import { TRANSACTION_STATE } from '../../../protocol/constants.ts'
import { tieringMarks } from '../../../replication/controller/object-store/tiering-checks.ts'
import { decideRestoreStep, type RestoreStep } from '../../../replication/controller/restore.ts'
import { replicationGoals } from '../../../replication/metadata/replication-goals.ts'
import { restoreOf, storeEntry } from '../../../replication/metadata/store-state.ts'
import { cluster, KAFKA_FEATURES, run } from './cluster.ts'

const BEGIN = {
  kind: 'begin',
  restore: { from: 'file:///a', generation: 1, firstProducerId: 5000, firstLeaderEpoch: 70, acceptsLosses: false }
} as const
const TOPIC = {
  name: 'orders',
  topicId: 'b3JkZXJzb3JkZXJzb3JkZQ',
  partitionCount: 1,
  replicationFactor: 1,
  leaderEpoch: 70,
  settings: {}
}
const OTHER_ID = 'cHJpY2VzcHJpY2VzcHJpYw'

function empty(features = tieringMarks()) {
  const on = cluster([1])
  on.image.brokers.set(1, { ...on.image.brokers.get(1)!, features })
  return { image: on.image, take: (step: RestoreStep) => run(on, decideRestoreStep(on.image, step, on.rules)).join() }
}

test('a repeated step changes nothing, and no step is taken outside of a restore', t => {
  const { image, take } = empty()
  const entries = (value: string): RestoreStep => ({
    kind: 'entries',
    topicId: TOPIC.topicId,
    entries: [{ partition: 0, name: 'log', value }]
  })
  t.equal(take({ kind: 'topic', topic: TOPIC }), 'no restore is in progress')
  const steps: RestoreStep[] = [BEGIN, entries('first'), { kind: 'topic', topic: TOPIC }]
  const again: RestoreStep[] = [
    { ...BEGIN, restore: { ...BEGIN.restore, firstProducerId: 9000, acceptsLosses: true } },
    entries('second'),
    steps[2]!
  ]
  t.strictSame([...steps, ...again].map(take).join(''), '')
  t.strictSame(restoreOf(image), { ...BEGIN.restore, acceptsLosses: true, sequence: 2 })
  t.strictSame(
    [
      image.nextProducerId,
      image.partition(TOPIC.topicId, 0)?.leaderEpoch,
      storeEntry(image, `${TOPIC.topicId}/0`, 'log')
    ],
    [5000, 70, 'first']
  )
  t.match(
    take({ kind: 'topic', topic: { ...TOPIC, topicId: OTHER_ID } }),
    /topic orders was created during the restore/
  )
  take({ kind: 'finish', finishedMs: 1 })
  t.equal(take({ kind: 'topic', topic: { ...TOPIC, name: 'prices', topicId: OTHER_ID } }), '')
  t.strictSame([...image.topicsByName.keys()], ['orders'])
  t.equal(take(BEGIN), 'this cluster has already been restored from file:///a')
  t.end()
})

test('users and quotas of the cluster stay', t => {
  const { image, take } = empty()
  take(BEGIN)
  const user = (name: string, mechanism: number) => ({
    name,
    mechanism,
    iterations: 4096,
    salt: '',
    storedKey: '',
    serverKey: ''
  })
  take({ kind: 'users', users: [user('admin', 2)] })
  take({ kind: 'users', users: [user('admin', 1), user('alice', 1), user('alice', 2)] })
  t.strictSame([...image.scramCredentials.keys()], ['2 admin', '1 alice', '2 alice'])
  const entity = [{ entityType: 'user', entityName: 'alice' }]
  for (const value of [1, 2]) take({ kind: 'quotas', quotas: [{ entity, key: 'producer_byte_rate', value }] })
  t.strictSame(
    [...image.clientQuotas.values()].map(each => each.values.get('producer_byte_rate')),
    [1]
  )
  t.end()
})

test('a restore needs a cluster without Kafka nodes and without transactional ids', t => {
  t.match(empty(KAFKA_FEATURES).take(BEGIN), /node 1 runs Apache Kafka/)
  const { image, take } = empty()
  image.topicsByName.set(TRANSACTION_STATE, { name: TRANSACTION_STATE, topicId: OTHER_ID, partitions: [] })
  image.nextProducerId = 1000
  t.match(take(BEGIN), /transactional producers have used this cluster/)
  t.end()
})

test('a restored topic keeps its replication goal', async t => {
  const { image, take } = empty()
  t.equal([BEGIN, { kind: 'topic', topic: { ...TOPIC, replicationGoal: 'default' } } as const].map(take).join(''), '')
  t.strictSame([...replicationGoals.read(image)], [[TOPIC.topicId, 'default']])
})
