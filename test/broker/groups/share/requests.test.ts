// Share groups on one broker: members, offsets, and failures of the share coordinator.

import { test } from 'tap'
import type { Persister, SharePartitionKey } from '../../../../broker/coordination/share-persister.ts'
import { failure } from '../../../../broker/features/shares/state/operations.ts'
import type { StateStart } from '../../../../protocol/cluster/share-state.ts'
import { LATEST } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { createPartitions } from '../../../../protocol/messages/create-partitions.ts'
import { deleteTopics } from '../../../../protocol/messages/delete-topics.ts'
import { describeCluster } from '../../../../protocol/messages/describe-cluster.ts'
import { updateFeatures } from '../../../../protocol/messages/update-features.ts'
import { shows } from '../../../harness/shows.ts'
import { until } from '../../../harness/waiting.ts'
import { ACKNOWLEDGED, batch, writeOf } from '../../features/shares/state/fixture.ts'
import { RawShareGroup, shareGroupOn } from './fixture.ts'

/** Makes the next call of this method for partition 1 fail without an effect. */
function failOnce(persister: Persister, method: 'initialize' | 'delete'): void {
  const original = persister[method].bind(persister)
  const failing = async (key: SharePartitionKey, start: StateStart) => {
    if (key.partition !== 1) return original(key, start)
    Object.assign(persister, { [method]: original })
    return failure(ErrorCode.COORDINATOR_NOT_AVAILABLE)
  }
  Object.assign(persister, { [method]: failing })
}

test("members of a share group share the partitions, and the group's size limit and timeouts apply", async t => {
  const { world, group } = await shareGroupOn(
    t,
    'group.share.max.size=3',
    'group.share.assignment.interval.ms=700',
    'group.share.heartbeat.interval.ms=900',
    'group.share.min.heartbeat.interval.ms=900',
    'group.share.session.timeout.ms=2000',
    'group.share.min.session.timeout.ms=2000'
  )
  // Advances the clock in small steps. A larger step would count as a pause of the process, and pauses do not count
  // towards the session timeout.
  const pass = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 100) world.clock.advance(100)
  }
  t.equal(await group.join('a'), '')
  t.ok(group.intervalMs < 700, 'the member asks again soon')
  await group.untilAssigned('a', '0,1')
  await group.beat('a')
  t.equal(group.intervalMs, 900)
  t.strictSame(
    [await group.join('b'), await group.join('c'), await group.join('d')],
    ['', '', 'GROUP_MAX_SIZE_REACHED']
  )
  pass(700)
  for (const memberId of 'abc') await group.beat(memberId)
  const { members, history } = await group.describe()
  t.strictSame(members.map(each => each.assignment.topicPartitions[0]?.partitions.join()).sort(), ['0,1', '0,1', '0,1'])
  t.match(history.map(each => each.reason).join(), /member a .*joined.*partitions were initialized.*member c .*joined/)
  await group.leave('c')
  pass(1500)
  await group.beat('b')
  pass(700)
  await until(async () => (await group.describe()).members.length === 1, 'the removal of a')
  t.equal(await group.beat('a'), 'UNKNOWN_MEMBER_ID')
})

test('a share assignment is resent if the heartbeat response was lost; invalid heartbeats are refused', async t => {
  const { group } = await shareGroupOn(t)
  t.equal(await group.beat('a', { memberEpoch: 1 }), 'GROUP_ID_NOT_FOUND')
  for (const memberId of ['', 'm'.repeat(37)]) t.equal(await group.join(memberId), 'INVALID_REQUEST')
  t.equal(await group.join('a', []), 'INVALID_REQUEST')
  await group.join('a')
  const memberEpoch = group.epochs.get('a')
  await group.untilAssigned('a', '0,1')
  t.equal(await group.beat('a'), 'unchanged')
  t.equal(await group.beat('a', { memberEpoch }), '0,1')
  t.equal(await group.beat('a', { memberEpoch: 99 }), 'FENCED_MEMBER_EPOCH')
  t.equal(await group.beat('a', { memberEpoch: -2 }), 'INVALID_REQUEST')
  t.equal(await group.beat('a', { subscribedTopicNames: [] }), '', 'unsubscribing needs no new target')
  const featureUpdates = [{ feature: 'share.version', maxVersionLevel: 0, upgradeType: 2 }]
  await group.client.send(updateFeatures, 2, { featureUpdates })
  for (const response of [group.beat('a'), group.offsets(), group.alter('jobs', 0)])
    t.equal(await response, 'UNSUPPORTED_VERSION')
})

test('a share group reads an added partition and a recreated topic from offset 0', async t => {
  const { world, group, persister } = await shareGroupOn(t, 'group.share.assignment.interval.ms=0')
  failOnce(persister, 'initialize')
  await group.join('a')
  await group.untilAssigned('a', '0,1')
  await group.client.send(createPartitions, 3, {
    topics: [{ name: 'jobs', count: 3, assignments: null }],
    timeoutMs: 10_000
  })
  await group.untilAssigned('a', '0,1,2')
  t.equal(await group.offsets(), 'jobs -1 -1 0+0')
  const stateRecords = () => world.offset('__share_group_state', LATEST)
  const before = await stateRecords()
  await group.client.send(deleteTopics, 5, { topicNames: ['jobs'], timeoutMs: 10_000 })
  await group.untilAssigned('a', '')
  t.equal(await group.offsets(), '')
  t.equal(await stateRecords(), before, 'the states stay while the topic is kept')
  await group.client.send(describeCluster, 2, { undeleteRequest: [{ action: 'purge', name: 'jobs' }] })
  await until(async () => (await stateRecords()) === before + 3, 'a tombstone for each partition')
  t.equal(await group.offsets(), '')
  await world.create('jobs')
  await group.untilAssigned('a', '0')
  t.equal(await group.offsets(), 'jobs 0+0')
})

test('share group offsets can be set, described with their lag, and deleted', async t => {
  const { world, group, persister, key } = await shareGroupOn(t)
  await world.produce(
    'jobs',
    Array.from('0123456789', value => ({ value }))
  )
  t.equal(await group.deleteOffsets('jobs'), 'GROUP_ID_NOT_FOUND')
  t.equal(await group.alter('jobs', 2, -2, 0), 'INVALID_REQUEST,UNKNOWN_TOPIC_OR_PARTITION')
  const { stateEpoch } = await persister.summary(key)
  const write = writeOf({
    stateEpoch,
    startOffset: 3,
    deliveryCompleteCount: 2,
    stateBatches: [batch(5, 6, ACKNOWLEDGED)]
  })
  await persister.write(key, write)
  const named = ['jobs', 'missing'].map(topicName => ({ topicName, partitions: [0, 1, 2] }))
  t.equal(await group.offsets(named), 'jobs 3+5 -1 UNKNOWN_TOPIC_OR_PARTITION missing -1 -1 -1')
  t.equal(await group.alter('jobs', 1, 0), 'NONE')
  shows(t, await persister.write(key, write), { errorCode: ErrorCode.FENCED_STATE_EPOCH })
  t.equal(await group.join('a'), '0,1')
  for (const response of [group.alter('jobs', 0), group.deleteOffsets('jobs'), group.delete()])
    t.equal(await response, 'NON_EMPTY_GROUP')
  t.equal(await group.offsets(), 'jobs 1+9 0+0')
  await group.leave('a')
  t.equal(await group.deleteOffsets('jobs'), 'NONE')
  t.equal(await group.deleteOffsets('jobs'), 'UNKNOWN_TOPIC_OR_PARTITION')
  shows(t, await persister.summary(key), { startOffset: -1 })
})

test('a member that joins during an offset reset gets its partitions after the reset, at the new offsets', async t => {
  const { world, group, persister } = await shareGroupOn(t)
  await group.alter('jobs', 0, 0)
  const other = new RawShareGroup(await world.connect())
  const initialize = persister.initialize.bind(persister)
  let joined: Promise<string> | undefined
  persister.initialize = async (key, start) => {
    joined ??= other.join('a')
    await joined
    return initialize(key, start)
  }
  t.equal(await group.alter('jobs', 4, 5), 'NONE')
  t.equal(await joined, '')
  await other.untilAssigned('a', '0,1')
  t.equal(await group.offsets(), 'jobs 4+0 5+0')
})

test('after a failed offset reset, each partition continues at either its old or its new offset', async t => {
  const { group, persister, key } = await shareGroupOn(t)
  await persister.initialize(key, { stateEpoch: 50, startOffset: 9 })
  t.equal(await group.alter('jobs', 1, 2), 'NONE', 'a state that a deleted group has left is replaced')
  failOnce(persister, 'initialize')
  t.match(await group.alter('jobs', 4, 5), 'COORDINATOR_NOT_AVAILABLE')
  t.equal(await group.offsets(), 'jobs 4+0 2+0')
  await group.join('a')
  await group.untilAssigned('a', '0,1')
  t.equal(await group.offsets(), 'jobs 4+0 2+0')
})

test('if the first offset reset of a topic fails for one partition, that partition starts at offset 0', async t => {
  const { group, persister } = await shareGroupOn(t)
  failOnce(persister, 'initialize')
  t.match(await group.alter('jobs', 4, 5), 'COORDINATOR_NOT_AVAILABLE')
  await group.join('a')
  await group.untilAssigned('a', '0,1')
  t.equal(await group.offsets(), 'jobs 4+0 0+0')
})

test('a share group survives a failed deletion, and the next join or deletion finishes the cleanup', async t => {
  const { group, persister, key } = await shareGroupOn(t)
  const failDeletion = async (): Promise<void> => {
    await group.alter('jobs', 1, 2)
    failOnce(persister, 'delete')
    t.equal(await group.delete(), 'COORDINATOR_NOT_AVAILABLE')
  }
  await failDeletion()
  await group.join('a')
  await group.untilAssigned('a', '0,1')
  t.equal(await group.offsets(), 'jobs -1 -1')
  await group.leave('a')
  await failDeletion()
  t.equal(await group.delete(), 'NONE')
  shows(t, await persister.summary({ ...key, partition: 1 }), { startOffset: -1 })
  shows(t, await group.describe(), { errorCode: ErrorCode.GROUP_ID_NOT_FOUND })
})
