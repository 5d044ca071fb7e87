// Tests AssignReplicasToDirs: invalid requests, and the rules for a replica whose log directory is lost.

import { test } from 'tap'
import { LOST_DIRECTORY, UNASSIGNED_DIRECTORY } from '../../../protocol/constants.ts'
import { errorName } from '../../../protocol/errors.ts'
import { decideAssignReplicasToDirs } from '../../../replication/controller/brokers/replica-directories.ts'
import { shows } from '../../harness/shows.ts'
import {
  type ControllerState,
  directoryOf,
  electLeaderless,
  heartbeat,
  idOf,
  partition,
  run,
  withTopic
} from './cluster.ts'

function assign(
  on: ControllerState,
  brokerId: number,
  id: string,
  o: { topicId?: string; indexes?: number[]; brokerEpoch?: number } = {}
): string {
  const {
    topicId = on.image.topicsByName.get('a')!.topicId,
    brokerEpoch = on.image.brokers.get(brokerId)!.brokerEpoch
  } = o
  const partitions = (o.indexes ?? [0]).map(partitionIndex => ({ partitionIndex }))
  const request = { brokerId, brokerEpoch, directories: [{ id, topics: [{ topicId, partitions }] }] }
  const { errorCode, directories } = run(on, decideAssignReplicasToDirs(on.image, request, on.rules))
  return errorName(directories[0]?.topics[0]?.partitions.at(-1)?.errorCode ?? errorCode)
}

test('an invalid AssignReplicasToDirs request changes nothing', async t => {
  const on = withTopic([1, 2], [1])
  const before = partition(on)
  t.equal(assign(on, 1, LOST_DIRECTORY, { brokerEpoch: 0 }), 'STALE_BROKER_EPOCH')
  t.equal(assign(on, 1, LOST_DIRECTORY, { topicId: idOf('other') }), 'UNKNOWN_TOPIC_ID')
  t.equal(assign(on, 1, LOST_DIRECTORY, { indexes: [-1] }), 'UNKNOWN_TOPIC_OR_PARTITION')
  t.equal(assign(on, 2, LOST_DIRECTORY), 'NOT_LEADER_OR_FOLLOWER')
  t.equal(assign(on, 1, directoryOf(1), { indexes: [0, 0] }), 'INVALID_REQUEST')
  t.equal(assign(on, 1, LOST_DIRECTORY, { indexes: Array(10_001).fill(0) }), 'INVALID_REQUEST')
  t.equal(assign(on, 1, UNASSIGNED_DIRECTORY), 'INVALID_REQUEST')
  t.equal(partition(on), before)
})

test('a lost replica can be recreated empty only if another broker leads; the new one is not electable', async t => {
  const on = withTopic([1, 2], [1, 2], { 'min.insync.replicas': '2' })
  assign(on, 1, LOST_DIRECTORY)
  shows(t, partition(on), { leader: 2, isr: [2], elr: [1] })
  heartbeat(on, 2, { wantFence: true })
  t.equal(assign(on, 1, UNASSIGNED_DIRECTORY), 'INVALID_REQUEST')
  shows(t, partition(on), { leader: -1 })
  heartbeat(on, 2)
  electLeaderless(on)
  t.equal(assign(on, 1, UNASSIGNED_DIRECTORY), 'NONE')
  heartbeat(on, 2, { wantFence: true })
  shows(t, partition(on), { leader: -1, elr: [2] })
})

test('a lost replica that reappears is not elected as last known leader, because its files may be stale', async t => {
  const on = withTopic([1, 2], [1, 2])
  heartbeat(on, 2, { wantFence: true })
  assign(on, 1, LOST_DIRECTORY)
  t.equal(assign(on, 1, directoryOf(1)), 'NONE')
  heartbeat(on, 2)
  shows(t, partition(on), { leader: -1, elr: [], lastKnownElr: [] })
})
