// The share coordinator in complete brokers: its topic, its settings, and a failover.

import { test } from 'tap'
import { coordinatorKeyOf } from '../../../../../broker/features/shares/state/operations.ts'
import { EARLIEST, SHARE_GROUP_STATE } from '../../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../../protocol/errors.ts'
import { createTopics } from '../../../../../protocol/messages/create-topics.ts'
import { findCoordinator } from '../../../../../protocol/messages/find-coordinator.ts'
import { shows } from '../../../../harness/shows.ts'
import { eventually, until } from '../../../../harness/waiting.ts'
import { worldOf } from '../../../broker-fixture.ts'
import { RawShareGroup } from '../../../groups/share/fixture.ts'
import { securedCluster } from '../../../permissions/fixture.ts'
import { errorsIn } from '../../../permissions/users.ts'
import { ACKNOWLEDGED, AVAILABLE, batch, KEY, writeOf } from './fixture.ts'

test('FindCoordinator creates __share_group_state from the settings, with at most one replica per broker', async t => {
  const world = await worldOf(
    t,
    'share.coordinator.state.topic.num.partitions=2',
    'share.coordinator.state.topic.replication.factor=3',
    'share.coordinator.state.topic.min.isr=2',
    'share.coordinator.state.topic.segment.bytes=2000000'
  )
  const client = await world.client()
  const request = { keyType: 2, coordinatorKeys: [coordinatorKeyOf({ ...KEY, groupId: 'a:b' }), 'g:topic:0'] }
  t.strictSame(errorsIn(await client.send(findCoordinator, 5, request)), ['INVALID_REQUEST', 'INVALID_REQUEST'])
  shows(t, (await client.send(findCoordinator, 6, request)).coordinators, [
    { nodeId: 1 },
    { errorCode: ErrorCode.INVALID_REQUEST }
  ])
  const { metadata } = world.broker.services
  t.strictSame(
    metadata.image.topicsByName.get(SHARE_GROUP_STATE)?.partitions.map(each => each.replicas),
    [[1], [1]]
  )
  shows(t, Object.fromEntries(metadata.topicConfigs(SHARE_GROUP_STATE)), {
    'cleanup.policy': 'delete',
    'retention.ms': '-1',
    'retention.bytes': '-1',
    'min.insync.replicas': '2',
    'segment.bytes': '2000000'
  })
})

test("the share coordinator's settings determine snapshot frequency, log pruning and the write timeout", async t => {
  const world = await worldOf(
    t,
    'share.coordinator.state.topic.num.partitions=1',
    'share.coordinator.snapshot.update.records.per.snapshot=2',
    'share.coordinator.state.topic.prune.interval.ms=100',
    'share.coordinator.cold.partition.snapshot.interval.ms=200',
    'share.coordinator.write.timeout.ms=50'
  )
  const key = { ...KEY, topicId: (await world.create('jobs')).topicId }
  const { persister, coordinator } = world.broker.services.shareState
  await persister.initialize(key, { stateEpoch: 1, startOffset: 0 })
  for (let startOffset = 1; startOffset <= 4; startOffset++) await persister.write(key, writeOf({ startOffset }))
  for (const offset of [3, 5]) {
    world.clock.advance(100)
    await until(async () => (await world.offset(SHARE_GROUP_STATE, EARLIEST)) === offset, `the log starts at ${offset}`)
  }
  const release = world.holdSyncs()
  const written = coordinator.run(key, { kind: 'write', fields: writeOf() })
  world.clock.advance(50)
  shows(t, await written, { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE })
  release()
})

test("a share group's members, lag and delivery delays survive a failover of the share coordinator", async t => {
  const { cluster, nodes, admin, onEachBroker } = await securedCluster(t, 3)
  const topics = [{ name: 'jobs', numPartitions: 3, replicationFactor: 3 }]
  const key = { ...KEY, topicId: (await admin.send(createTopics, 7, { topics, timeoutMs: 30_000 })).topics[0]!.topicId }
  await admin.send(findCoordinator, 3, { key: 'g' })
  const groups = (await onEachBroker('admin')).map(client => new RawShareGroup(client))
  /**
   * Asks all brokers until one of them gives the expected response. Only the group coordinator can give that response.
   */
  const untilOne = (ask: (group: RawShareGroup) => Promise<string>, expected: string) =>
    eventually(
      () => Promise.all(groups.map(ask)),
      responses => responses.includes(expected)
    )
  await untilOne(group => group.alter('jobs', 0, 0, 0), 'NONE')
  await untilOne(group => group.join('a'), '0,1,2')
  await untilOne(group => group.offsets(), 'jobs 0+0 0+0 0+0')
  const index = nodes.findIndex(each => each.shareState.coordinator.isCoordinatorOf(coordinatorKeyOf(key)))
  const { persister } = nodes[(index + 1) % 3]!.shareState
  const { stateEpoch } = await persister.read(key, 0)
  const stateBatches = [batch(1, 1, AVAILABLE, 2, 1_900_000_000_000), batch(2, 3, ACKNOWLEDGED)]
  await persister.write(key, writeOf({ stateEpoch, stateBatches }))
  groups.splice(index, 1)
  await cluster.nodes[index]!.kill()
  shows(t, await persister.write(key, writeOf({ stateEpoch, startOffset: 1 })), { errorCode: ErrorCode.NONE })
  t.strictSame((await persister.read(key, 1)).stateBatches, stateBatches)
  await untilOne(group => group.offsets(), 'jobs 1+0 0+0 0+0')
  await untilOne(group => group.delete(), 'NON_EMPTY_GROUP')
})
