// A seek (`moldau group seek`) removes the members of a group, but a kafkajs client notices this only after its pending
// fetch has returned. So unless all members rejoin in time, the broker completes the pending fetches for the group's
// partitions early, once for each seek.
import { test } from 'tap'
import { AfterSeek } from '../../../broker/groups/classic/after-seek.ts'
import type { GroupMetadata, GroupRecord } from '../../../broker/groups/state/records.ts'
import { GroupsState } from '../../../broker/groups/state/state.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { joinGroup } from '../../../protocol/messages/join-group.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { syncGroup } from '../../../protocol/messages/sync-group.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { SimulatedClock } from '../../harness/clock.ts'
import { shows } from '../../harness/shows.ts'
import { eventually, until } from '../../harness/waiting.ts'
import { worldOf } from '../broker-fixture.ts'

const member = {
  memberId: 'm',
  groupInstanceId: null,
  clientId: '',
  clientHost: '',
  rebalanceTimeout: 1,
  sessionTimeout: 1,
  subscription: Buffer.alloc(0),
  assignment: Buffer.alloc(0)
}

function generation(group: string, protocol: string | null, members: GroupMetadata['members'] = []): GroupRecord {
  const value = { protocolType: 'consumer', generation: 1, protocol, leader: null, currentStateTimestamp: 0, members }
  return { kind: 'group', group, value }
}

function offset(group: string, topic: string, partition: number): GroupRecord {
  const times = { commitTimestamp: 0, expireTimestamp: -1 }
  const value = { offset: 7, leaderEpoch: 0, metadata: '', topicId: ZERO_UUID, ...times }
  return { kind: 'offset', group, topic, partition, value }
}

function scene() {
  const state = new GroupsState()
  const clock = new SimulatedClock()
  const ended: string[] = []
  const afterSeek = new AfterSeek(state, {
    clock,
    endFetches: (topic, partition) => ended.push(`${topic}:${partition}`)
  })
  const seek = [offset('g', 't', 0), offset('g', 'u', 1), offset('other', 't', 2), generation('g', 'range')]
  return { state, clock, ended, afterSeek, seek }
}

for (const role of ['leader', 'follower'] as const) {
  test(`a ${role} of __consumer_offsets completes pending fetches one heartbeat interval after a seek`, async t => {
    const { state, clock, ended, seek } = scene()
    for (const record of seek) role === 'leader' ? state.apply(record, 4) : state.replay(record)
    await clock.advance(3_100)
    t.strictSame(ended, [], 'kafkajs would not send a heartbeat yet')
    await clock.advance(400)
    t.strictSame(ended, ['t:0', 'u:1'])
    await clock.advance(60_000)
    t.equal(ended.length, 2)
  })
}

test('a group seek does not end pending fetches if all members have rejoined or the seek was reverted', async t => {
  const returned = scene()
  for (const record of returned.seek) returned.state.apply(record, 4)
  returned.state.apply(generation('g', 'range', [member]), 5)
  const reverted = scene()
  for (const record of reverted.seek) reverted.state.apply(record, 4)
  reverted.state.rollback(0)
  for (const { clock, ended } of [returned, reverted]) {
    await clock.advance(10_000)
    t.strictSame(ended, [])
  }
})

test('ordinary rebalances do not end pending fetches, and a shutdown cancels the timer of a group seek', async t => {
  const { state, clock, ended, afterSeek, seek } = scene()
  state.apply(offset('g', 't', 0), 1)
  state.apply(generation('g', 'range', [member]), 2)
  state.apply(generation('g', null), 3)
  t.equal(clock.timerCount, 0)
  for (const record of seek) state.apply(record, 4)
  t.equal(clock.timerCount, 1)
  afterSeek.close()
  t.equal(clock.timerCount, 0)
  await clock.advance(10_000)
  t.strictSame(ended, [])
})

test("within a heartbeat interval, a group seek ends an idle member's pending fetch, but no other fetch", async t => {
  const world = await worldOf(t, 'group.initial.rebalance.delay.ms=0', 'offsets.topic.num.partitions=1')
  const topics = ['moved', 'other']
  for (const topic of topics) await world.create(topic)
  const client = await world.client()
  const subscription = { name: 'range', metadata: Buffer.alloc(0) }
  const session = { sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000 }
  const join = { groupId: 'g', ...session, memberId: '', protocolType: 'consumer', protocols: [subscription] }
  await world.passing(client.send(findCoordinator, 2, { key: 'g', keyType: 0 }))
  // The coordinator refuses requests until it has loaded its partition.
  await eventually(
    () => world.passing(client.send(offsetFetch, 5, { groupId: 'g', topics: null })),
    each => each.errorCode === 0
  )
  const joined = await world.passing(client.send(joinGroup, 3, join))
  t.equal(joined.errorCode, 0)
  const { generationId, memberId } = joined
  const assignments = [{ memberId, assignment: Buffer.alloc(0) }]
  await client.send(syncGroup, 3, { groupId: 'g', generationId, memberId, assignments })
  const answered: string[] = []
  const fetches = topics.map(async topic => {
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }]
    const request = { maxWaitMs: 60_000, minBytes: 1, maxBytes: 1000, topics: [{ topic, partitions }] }
    const { responses } = await (await world.connect()).send(fetch, 12, request)
    answered.push(topic)
    return responses[0]?.partitions[0]
  })
  const offsets = [{ partitionIndex: 0, committedOffset: 0, committedMetadata: '' }]
  const seek = { groupId: 'g', removeMembers: true, topics: [{ name: 'moved', partitions: offsets }] }
  const { topics: moved } = await client.send(offsetCommit, 8, seek)
  t.equal(moved[0]?.partitions[0]?.errorCode, 0)
  const { partitions } = world.broker.services
  await until(() => [...partitions.all()].filter(each => each.consumers.size > 0).length === 2, 'two waiting fetches')
  world.clock.advance(3_500)
  shows(t, await fetches[0], { errorCode: 0, records: Buffer.alloc(0) })
  t.strictSame(answered, ['moved'])
  world.clock.advance(60_000)
  await fetches[1]
})
