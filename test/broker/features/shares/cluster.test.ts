// A share partition on three brokers with logins: permissions, a new leader, and dead letters on another broker.

import { test } from 'tap'
import { AcknowledgeType } from '../../../../broker/features/shares/window/acknowledge.ts'
import { ResourceType } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { alterPartitionReassignments } from '../../../../protocol/messages/alter-partition-reassignments.ts'
import { createTopics } from '../../../../protocol/messages/create-topics.ts'
import { incrementalAlterConfigs } from '../../../../protocol/messages/incremental-alter-configs.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { shows } from '../../../harness/shows.ts'
import { eventually } from '../../../harness/waiting.ts'
import { securedCluster } from '../../permissions/fixture.ts'
import { aclOf, oneRecordTo, setAcls } from '../../permissions/users.ts'
import { GROUP, LONG, listShare, RawWorker } from './fixture.ts'

const { ACCEPT, RELEASE, REJECT } = AcknowledgeType

function creating(name: string, brokerIds: number[]) {
  const configs = [
    { name: 'errors.deadletterqueue.group.enable', value: 'true' },
    { name: 'min.insync.replicas', value: '1' }
  ]
  const assignments = [{ partitionIndex: 0, brokerIds }]
  return { timeoutMs: 30_000, topics: [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }] }
}

test('share sessions obey ACL changes, and a new leader resumes retry pauses and dead-letter writes', async t => {
  const { cluster, nodes, onEachBroker } = await securedCluster(t, 3)
  const admins = await onEachBroker('admin')
  const admin = admins[0]!
  const second = admins[1]!
  const alice = (await onEachBroker('alice'))[0]!
  const configs = [
    { name: 'errors.deadletterqueue.topic.name', value: 'dlq.jobs' },
    { name: 'moldau.share.retry.backoff.ms', value: '600000' }
  ]
  await admin.send(incrementalAlterConfigs, 1, {
    resources: [{ resourceType: ResourceType.GROUP, resourceName: GROUP, configs }]
  })
  const { topicId } = (await admin.send(createTopics, 7, creating('jobs', [1, 2]))).topics[0]!
  const initialize = () =>
    nodes[0]!.shares.parts.persister.initialize(
      { groupId: GROUP, topicId, partition: 0 },
      { stateEpoch: 1, startOffset: 0 }
    )
  await eventually(initialize, each => each.errorCode === ErrorCode.NONE)
  for (let record = 0; record < 4; record++) await admin.send(produce, 9, oneRecordTo('jobs'))

  const a = new RawWorker(alice, 'a', topicId)
  await setAcls(admin, [aclOf('READ TOPIC')])
  t.equal(await a.take(), 'GROUP_AUTHORIZATION_FAILED')
  t.equal((await listShare(alice)).errorCode, ErrorCode.GROUP_AUTHORIZATION_FAILED)
  await setAcls(admin, [aclOf('READ TOPIC'), aclOf('READ GROUP')])
  a.epoch = 0
  t.equal(await a.take(LONG), '0-3#1')
  for (const [offset, type] of [RELEASE, ACCEPT, REJECT].entries())
    t.equal(await a.acknowledge(offset, offset, type), 'NONE')
  await setAcls(admin, [aclOf('DESCRIBE TOPIC'), aclOf('READ GROUP')])
  t.equal(await a.take(), 'TOPIC_AUTHORIZATION_FAILED')
  t.equal(await a.acknowledge(3, 3, ACCEPT), 'TOPIC_AUTHORIZATION_FAILED')
  const { nextDueMs } = (await listShare(alice)).sharePartitions[0]!

  const waiting = new RawWorker(admin, 'b', topicId).fetch(LONG)
  await second.send(alterPartitionReassignments, 0, {
    topics: [{ name: 'jobs', partitions: [{ partitionIndex: 0, replicas: [2] }] }]
  })
  shows(t, await waiting, {
    responses: [{ partitions: [{ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, currentLeader: { leaderId: 2 } }] }],
    nodeEndpoints: [{ nodeId: 2, port: cluster.node(2).port }]
  })
  const view = async () => (await listShare(second)).sharePartitions[0]
  shows(t, await eventually(view, each => each?.errorCode === 0), { delayed: 1, nextDueMs, archiving: 1, waiting: 1 })
  t.equal(await new RawWorker(second, 'b', topicId).take(LONG), '3-3#1')
  await second.send(createTopics, 7, creating('dlq.jobs', [3]))
  await eventually(view, each => each?.deadLettered === 1)
  t.equal(nodes[2]?.partitions.locate('dlq.jobs', null, 0).partition?.highWatermark, 1)
})
