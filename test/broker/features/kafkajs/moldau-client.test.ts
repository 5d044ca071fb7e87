// What a broker does for a client that names itself as `moldau/kafkajs`, and for heartbeats that ask to be held.
import { test } from 'tap'
import { encodeAssignment, encodeSubscription } from '../../../../protocol/cluster/consumer-protocol.ts'
import { CONSUMER_OFFSETS, KAFKAJS_SOFTWARE, LATEST } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { apiVersions } from '../../../../protocol/messages/api-versions.ts'
import { consumerGroupHeartbeat } from '../../../../protocol/messages/consumer-group-heartbeat.ts'
import { heartbeat } from '../../../../protocol/messages/heartbeat.ts'
import { joinGroup } from '../../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../protocol/messages/leave-group.ts'
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import { offsetCommit } from '../../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../../protocol/messages/offset-fetch.ts'
import { syncGroup } from '../../../../protocol/messages/sync-group.ts'
import { until } from '../../../harness/waiting.ts'
import { Brokers, SPREAD } from './fixture.ts'

const LONG_MS = 600_000

test('moldau/kafkajs', async t => {
  const brokers = await Brokers.start(t)
  const admin = brokers.cluster.kafka().admin()
  await admin.fetchOffsets({ groupId: 'any' })
  const coordinator = () => brokers.state(CONSUMER_OFFSETS)!.leader
  const open = async (nodeId = coordinator()) => {
    const connection = await brokers.open(nodeId)
    await connection.send(apiVersions, 3, { clientSoftwareName: KAFKAJS_SOFTWARE, clientSoftwareVersion: '1' })
    return connection
  }
  const grow = async (topic: string) => {
    await admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] })
    await until(() => brokers.state(topic, 1, coordinator()), 'the partition')
  }
  /** The only member of a group, which reads partition 0 of the topic with the group's name. */
  const join = async (groupId: string) => {
    if (!brokers.state(groupId)) await brokers.create(groupId, SPREAD.slice(0, 1))
    const connection = await open()
    const protocols = [{ name: 'any', metadata: encodeSubscription(0, { topics: [groupId] }) }]
    const request = {
      groupId,
      sessionTimeoutMs: LONG_MS,
      rebalanceTimeoutMs: LONG_MS,
      protocolType: 'consumer',
      protocols
    }
    const { memberId } = await connection.send(joinGroup, 7, request)
    const rejoin = () => connection.send(joinGroup, 7, { ...request, memberId })
    const identity = { groupId, memberId, generationId: (await rejoin()).generationId }
    const assignment = encodeAssignment(0, { assignedPartitions: [{ topic: groupId, partitions: [0] }] })
    await connection.send(syncGroup, 4, { ...identity, assignments: [{ memberId, assignment }] })
    const beat = (maxWaitMs = 0) => connection.send(heartbeat, 4, { ...identity, maxWaitMs })
    const leave = async () => (await open()).send(leaveGroup, 4, { groupId, members: [{ memberId }] })
    const offset = async (partition: number) => {
      const topics = [{ name: groupId, partitionIndexes: [partition] }]
      const response = await connection.send(offsetFetch, 7, { groupId, topics, requireStable: true })
      return response.topics[0]!.partitions[0]!.committedOffset
    }
    const hold = async () => {
      const { metadataVersion } = await beat(1)
      const response = beat(LONG_MS)
      await until(() => brokers.accepted(coordinator()).some(each => each.onNextRequest), 'the held heartbeat')
      return { metadataVersion, response }
    }
    return { connection, identity, rejoin, beat, leave, offset, hold }
  }

  await t.test('a group rebalances for added partitions, but not for a repeated join', async t => {
    const member = await join('grown')
    t.equal((await member.rejoin()).generationId, member.identity.generationId)
    await grow('grown')
    t.equal((await member.beat()).errorCode, ErrorCode.REBALANCE_IN_PROGRESS)
  })

  await t.test('a partition that is added while the group is stopped starts at 0', async t => {
    const { connection, identity, leave } = await join('stopped')
    const topics = [{ name: 'stopped', partitions: [{ committedOffset: 0 }] }]
    await connection.send(offsetCommit, 8, { ...identity, generationIdOrMemberEpoch: identity.generationId, topics })
    await leave()
    await grow('stopped')
    t.equal(await (await join('stopped')).offset(1), 0)
  })

  await t.test('the start of a member without a commit is kept, and ListOffsets is not forwarded', async t => {
    const member = await join('started')
    await brokers.cluster.produce('started', ['old'])
    t.equal(await member.offset(0), -1)
    const request = { replicaId: -1, topics: [{ name: 'started', partitions: [{ timestamp: LATEST }] }] }
    const { topics } = await (await open(2)).send(listOffsets, 6, request)
    t.equal(topics[0]!.partitions[0]!.errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    await (await open(1)).send(listOffsets, 6, request)
    await member.beat()
    t.equal(await member.offset(0), 1)
  })

  await t.test('a held heartbeat reports changes of the metadata and the group', async t => {
    const member = await join('held')
    t.equal((await member.beat()).metadataVersion, -1)
    t.strictSame(await member.beat(1), await member.beat(300))
    const first = await member.hold()
    await brokers.create('another', SPREAD)
    t.not((await first.response).metadataVersion, first.metadataVersion)
    const second = await member.hold()
    await member.leave()
    t.equal((await second.response).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
  })

  await t.test('a held heartbeat of KIP-848 asks for the next one at once if the group has changed', async t => {
    await brokers.create('incremental', SPREAD)
    await until(() => brokers.state('incremental', 0, coordinator()), 'the topic')
    const connection = await open()
    const request = {
      groupId: 'incremental',
      memberId: 'first',
      rebalanceTimeoutMs: LONG_MS,
      subscribedTopicNames: ['incremental'],
      topicPartitions: []
    }
    const { memberEpoch, assignment } = await connection.send(consumerGroupHeartbeat, 1, request)
    const beat = (maxWaitMs: number) =>
      connection.send(consumerGroupHeartbeat, 1, { ...request, ...assignment, memberEpoch, maxWaitMs })
    t.has(await beat(1), { errorCode: ErrorCode.NONE, heartbeatIntervalMs: 5000, sessionTimeoutMs: 45_000 })
    const response = beat(LONG_MS)
    await until(() => brokers.accepted(coordinator()).some(each => each.onNextRequest), 'the held heartbeat')
    await (await open()).send(consumerGroupHeartbeat, 1, { ...request, memberId: 'second' })
    t.has(await response, { errorCode: ErrorCode.NONE, memberEpoch, heartbeatIntervalMs: 1 })
  })

  await t.test('the next request ends the wait, which is not part of the request time', async t => {
    const { connection, identity, hold } = await join('ended')
    const { total } = brokers.services(coordinator()).measures.timesOf('Heartbeat')
    const timed = () => [...total.counts].reduce((sum, each) => sum + each)
    const before = timed()
    const { response } = await hold()
    t.equal(timed(), before + 2)
    await connection.send(leaveGroup, 4, { ...identity, members: [identity] })
    t.equal((await response).errorCode, ErrorCode.NONE)
    t.equal(timed(), before + 2)
  })

  await t.test('a member that is killed during a held heartbeat is replaced before its session ends', async t => {
    const member = await join('killed')
    const { response } = await member.hold()
    member.connection.destroy()
    await t.rejects(response)
    await until(() => !brokers.accepted(coordinator()).some(each => each.onNextRequest), 'the end of the wait')
    await brokers.cluster.advance('10s')
    await join('killed')
    t.equal(brokers.services(coordinator()).groups.sizeOf('killed'), 1)
  })

  await t.test('a former coordinator does not forward', async t => {
    const member = await join('moved')
    await brokers.moveToNext(CONSUMER_OFFSETS)
    t.equal((await member.beat(LONG_MS)).errorCode, ErrorCode.NOT_COORDINATOR)
  })
})
