// Reassignments of replicas, case by case (KIP-455).
import { test } from 'tap'
import { errorName } from '../../../protocol/errors.ts'
import { decideFence } from '../../../replication/controller/brokers/brokers.ts'
import {
  decideAlterPartitionReassignments,
  decideListPartitionReassignments
} from '../../../replication/controller/partitions/reassignments.ts'
import { shows } from '../../harness/shows.ts'
import { alter } from './alter-fixture.ts'
import { type ControllerState, directoryOf, electLeaderless, partition, run, withTopic } from './cluster.ts'

function reassign(
  on: ControllerState,
  replicas: number[] | null,
  allowReplicationFactorChange = true,
  name = 'a',
  index = 0
) {
  const topics = [{ name, partitions: [{ partitionIndex: index, replicas }] }]
  const decision = decideAlterPartitionReassignments(on.image, { topics, allowReplicationFactorChange }, on.rules)
  return errorName(run(on, decision).responses?.[0]?.partitions?.[0]?.errorCode ?? 0)
}

const moving = (on: ControllerState, topics: { name: string; partitionIndexes: number[] }[] | null = null) =>
  decideListPartitionReassignments(on.image, { topics }).response.topics

test('a reassignment removes the old replicas, even the leader, once the new replicas are in sync', async t => {
  const on = withTopic([1, 2, 3, 4], [1, 2])
  t.strictSame(moving(on), [])
  t.equal(reassign(on, [3, 4]), 'NONE')
  shows(t, partition(on), {
    replicas: [3, 4, 1, 2],
    addingReplicas: [3, 4],
    removingReplicas: [1, 2],
    leader: 1,
    leaderEpoch: 0
  })
  t.strictSame(partition(on).directories, [3, 4, 1, 2].map(directoryOf))
  const listed = { partitionIndex: 0, replicas: [3, 4, 1, 2], addingReplicas: [3, 4], removingReplicas: [1, 2] }
  t.strictSame(moving(on), [{ name: 'a', partitions: [listed] }])
  t.strictSame(
    moving(on, [
      { name: 'a', partitionIndexes: [0, 7] },
      { name: 'b', partitionIndexes: [0] }
    ]),
    [{ name: 'a', partitions: [listed] }]
  )
  alter(on, [1, 2, 3])
  t.equal(partition(on).replicas.length, 4, 'one new replica in sync is not enough')
  t.equal(alter(on, [1, 2, 3, 4]).error, 'NEW_LEADER_ELECTED')
  shows(t, partition(on), {
    replicas: [3, 4],
    isr: [3, 4],
    leader: 3,
    leaderEpoch: 1,
    addingReplicas: [],
    removingReplicas: []
  })
  t.strictSame(partition(on).directories, [3, 4].map(directoryOf))
  t.equal(reassign(on, null), 'NO_REASSIGNMENT_IN_PROGRESS')
})

test('a reassignment to replicas that are in sync ends at once; reordering keeps the leader epoch', async t => {
  const on = withTopic([1, 2, 3], [1, 2, 3])
  t.equal(reassign(on, [3, 1, 2]), 'NONE')
  shows(t, partition(on), { replicas: [3, 1, 2], leader: 1, leaderEpoch: 0, partitionEpoch: 1 })
  t.strictSame(partition(on).directories, [3, 1, 2].map(directoryOf))
  t.equal(reassign(on, [3, 1]), 'NONE')
  shows(t, partition(on), { replicas: [3, 1], isr: [1, 3], leader: 1, leaderEpoch: 1, removingReplicas: [] })
})

test('a reassignment can end while one of the remaining replicas is down', async t => {
  const on = withTopic([1, 2, 3, 4], [1, 2, 3], { 'min.insync.replicas': '2' })
  alter(on, [1, 2])
  reassign(on, [1, 4, 3])
  shows(t, partition(on), { replicas: [1, 4, 3, 2], isr: [1, 2] })
  alter(on, [1, 2, 4])
  shows(t, partition(on), { replicas: [1, 4, 3], isr: [1, 4], elr: [], addingReplicas: [], removingReplicas: [] })
})

test('a reassignment to fewer replicas waits until all remaining replicas are in sync', async t => {
  const on = withTopic([1, 2, 3, 4, 5], [1, 2, 3, 4])
  alter(on, [1, 2])
  reassign(on, [2, 3, 5])
  alter(on, [1, 2, 5])
  shows(t, partition(on), { replicas: [2, 3, 5, 1, 4], isr: [1, 2, 5] }, 'broker 3 is not in sync')
  alter(on, [1, 2, 5, 3])
  shows(t, partition(on), { replicas: [2, 3, 5], isr: [2, 5, 3] })
})

test('a reassignment waits while it would leave fewer in-sync replicas than min.insync.replicas', async t => {
  const on = withTopic([1, 2, 3, 4], [1, 2, 3], { 'min.insync.replicas': '2' })
  alter(on, [1])
  reassign(on, [4, 2, 3])
  alter(on, [1, 4])
  shows(t, partition(on), { replicas: [4, 2, 3, 1], isr: [1, 4] }, 'without broker 1 the partition would refuse writes')
  alter(on, [1, 4, 2])
  shows(t, partition(on), { replicas: [4, 2, 3], isr: [4, 2], leader: 4 })
})

test('a reassignment can be changed and cancelled', async t => {
  const on = withTopic([1, 2, 3, 4, 5], [1, 2])
  reassign(on, [2, 3])
  alter(on, [1, 2])
  t.equal(reassign(on, [2, 4]), 'NONE')
  shows(t, partition(on), { replicas: [2, 4, 1, 3], addingReplicas: [3, 4], removingReplicas: [1, 3] })
  t.equal(reassign(on, null), 'NONE')
  shows(t, partition(on), { replicas: [2, 1], isr: [1, 2], addingReplicas: [], removingReplicas: [], leader: 1 })
  reassign(on, [2, 3])
  alter(on, [1, 2, 3])
  shows(t, partition(on), { replicas: [2, 3], isr: [2, 3], leader: 2 })
})

test('a cancelled reassignment keeps an added replica until an original one takes its place', async t => {
  const on = withTopic([1, 2, 3, 4], [1, 2], { 'min.insync.replicas': '2' })
  reassign(on, [3, 4])
  alter(on, [1, 3])
  t.equal(reassign(on, null), 'NONE')
  shows(t, partition(on), { isr: [1, 3], removingReplicas: [3, 4] })
  alter(on, [1, 2, 3])
  shows(t, partition(on), { replicas: [1, 2], isr: [1, 2], addingReplicas: [], removingReplicas: [] })
})

test('if only new replicas are in sync, cancelling a reassignment requires an unclean election', async t => {
  for (const isUnclean of [false, true]) {
    const on = withTopic([1, 2, 3, 4], [1, 2], isUnclean ? { 'unclean.leader.election.enable': 'true' } : {})
    reassign(on, [3, 4])
    alter(on, [1, 3])
    run(on, { records: decideFence(on.image, 1, on.rules), response: null })
    shows(t, partition(on), { isr: [3], leader: 3 })
    t.equal(reassign(on, null), isUnclean ? 'NONE' : 'INVALID_REPLICA_ASSIGNMENT')
    electLeaderless(on)
    if (isUnclean) shows(t, partition(on), { replicas: [1, 2], isr: [2], leader: 2, leaderRecoveryState: 1 })
  }
})

test('reassignments of missing partitions or to invalid replicas are refused', async t => {
  const on = withTopic([1, 2, 3], [1, 2])
  t.equal(reassign(on, [1], true, 'b'), 'UNKNOWN_TOPIC_OR_PARTITION')
  t.equal(reassign(on, [1], true, 'a', 3), 'UNKNOWN_TOPIC_OR_PARTITION')
  for (const replicas of [[], [1, 9], [1, 1]]) t.equal(reassign(on, replicas), 'INVALID_REPLICA_ASSIGNMENT')
  t.equal(
    reassign(on, [1, 2, 3], false),
    'INVALID_REPLICATION_FACTOR',
    'KIP-860: the request does not allow a change of the replication factor'
  )
  t.equal(reassign(on, [3, 2], false), 'NONE')
  t.equal(
    reassign(on, [3], false),
    'INVALID_REPLICATION_FACTOR',
    'the factor is compared with the target of the open reassignment'
  )
})
