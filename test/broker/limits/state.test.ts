// What clients make a broker remember is refused at a limit, while existing clients go on, and is freed by deletions.
import { test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { joinGroup } from '../../../protocol/messages/join-group.ts'
import { shareFetch } from '../../../protocol/messages/share-fetch.ts'
import { shareGroupHeartbeat } from '../../../protocol/messages/share-group-heartbeat.ts'
import { until } from '../../harness/waiting.ts'
import { firstRefusal, smallWorld, upTo } from './fixture.ts'

const { NONE, POLICY_VIOLATION, GROUP_MAX_SIZE_REACHED, INVALID_COMMIT_OFFSET_SIZE } = ErrorCode

test('offsets of new groups are refused, while existing groups commit', async t => {
  const { client, commit, limits } = await smallWorld(t)
  const before = limits.groups.usedBytes
  const { count, errorCode } = await firstRefusal(index => commit(`g${index}`, 20, 'm'.repeat(100)))
  t.strictSame([count > 20, errorCode], [true, INVALID_COMMIT_OFFSET_SIZE])
  t.equal(await commit('g0', 20, 'n'.repeat(100)), NONE)
  await client.send(deleteGroups, 2, { groupsNames: upTo(count).map(index => `g${index}`) })
  t.equal(limits.groups.usedBytes, before)
  t.equal(await commit('new', 20), NONE)
})

test('pending member ids of a few groups leave room for the other groups', async t => {
  const { client, commit, limits } = await smallWorld(t)
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
  const fill = (groupId: string) =>
    firstRefusal(async () => {
      const { errorCode } = await client.send(joinGroup, 5, {
        groupId,
        sessionTimeoutMs: 60_000,
        protocolType: 'consumer',
        protocols
      })
      return errorCode === ErrorCode.MEMBER_ID_REQUIRED ? NONE : errorCode
    })
  t.equal((await fill('one')).errorCode, GROUP_MAX_SIZE_REACHED)
  t.equal(await commit('new', 1), NONE)
  t.equal((await fill('other')).errorCode, GROUP_MAX_SIZE_REACHED)
  t.equal(await commit('billing', 20), NONE)
  t.ok(limits.groups.usedBytes <= limits.groups.maxBytes)
})

test('new consumer groups are refused, and members can leave', async t => {
  const { client } = await smallWorld(t)
  const beat = async (index: number, memberEpoch = 0): Promise<number> => {
    const joining = { rebalanceTimeoutMs: 60_000, subscribedTopicNames: ['orders'], topicPartitions: [] }
    const request = { groupId: `g${index}`, memberId: 'member', memberEpoch, ...(memberEpoch === 0 && joining) }
    return (await client.send(consumerGroupHeartbeat, 1, request)).errorCode
  }
  const { count, errorCode } = await firstRefusal(beat)
  t.strictSame([count > 5, errorCode, await beat(0, -1)], [true, GROUP_MAX_SIZE_REACHED, NONE])
})

test('share sessions, share partitions and their stored states are limited', async t => {
  const { world, client, topicId, limits } = await smallWorld(t)
  const groupIds = upTo(10).map(index => `queue-${index}`)
  for (const groupId of groupIds)
    await client.send(shareGroupHeartbeat, 1, { groupId, memberId: 'm', subscribedTopicNames: ['orders'] })
  await world.passing(until(() => limits['share-state'].reachedCount > 0, 'the limit'))
  const topics = [{ topicId, partitions: upTo(20).map(partitionIndex => ({ partitionIndex })) }]
  const connection = await world.connect()
  const open = (groupId: string, memberId: string) =>
    world.passing(
      connection.send(shareFetch, 1, { groupId, memberId, maxRecords: 1, maxBytes: 1, batchSize: 1, topics })
    )
  await open('queue-0', 'm')
  t.ok((await open('queue-1', 'm')).responses[0]?.partitions.some(each => each.errorCode === POLICY_VIOLATION))
  const { errorCode } = await firstRefusal(async index => (await open('queue-0', `m${index}`)).errorCode)
  t.equal(errorCode, ErrorCode.SHARE_SESSION_LIMIT_REACHED)
  for (const name of ['share-sessions', 'share-partitions', 'share-state'] as const) {
    t.ok(limits[name].usedBytes > 0 && limits[name].usedBytes <= limits[name].maxBytes, name)
  }
  await connection.close()
  await until(() => limits['share-sessions'].usedBytes === 0, 'the limit')
})

test('topics, settings and quotas are refused when the metadata is too large, until some are deleted', async t => {
  const { world, client } = await smallWorld(t, 'transaction.state.log.num.partitions=20')
  const { errorCode } = await firstRefusal(async index => (await world.create(`t${index}`)).errorCode)
  t.equal(errorCode, POLICY_VIOLATION)
  t.match((await world.create('more')).errorMessage, /^node 1 has no memory for more topics/)
  t.equal((await world.metadata(['automatic'])).topics[0]?.errorCode, POLICY_VIOLATION)
  t.equal(await world.set(2, 'orders', 'retention.ms', '1000'), NONE)
  const quota = async (index: number): Promise<number> => {
    const entry = {
      entity: [{ entityType: 'client-id', entityName: `c${index}` }],
      ops: [{ key: 'producer_byte_rate', value: 1 }]
    }
    return (await client.send(alterClientQuotas, 1, { entries: [entry] })).entries[0]!.errorCode
  }
  t.equal((await firstRefusal(quota)).errorCode, POLICY_VIOLATION)
  t.strictSame([await quota(0), await world.set(2, 'orders', 'retention.ms', '2000')], [NONE, NONE])
  await client.send(deleteTopics, 5, { topicNames: ['orders'], timeoutMs: 10_000 })
  t.equal((await world.create('more')).errorCode, NONE)
  t.equal(
    (await world.metadata(['__transaction_state'])).topics[0]?.partitions.length,
    20,
    'internal topics are exempt'
  )
})

test('a repeated batch is recognized after its producer was packed', async t => {
  const { world, limits } = await smallWorld(t)
  const write = async (producerId: number, baseSequence: number): Promise<number> =>
    (await world.produce('orders', [{ value: 'a' }], { producerId, producerEpoch: 0, baseSequence })).baseOffset
  for (const sequence of upTo(3)) await write(5000, sequence)
  await Promise.all(upTo(600).map(producerId => write(producerId, 0)))
  t.ok(limits['packed-producers'].usedBytes > 0 && limits.producers.usedBytes <= limits.producers.maxBytes)
  t.strictSame([await write(5000, 2), await write(5000, 0), await write(5000, 3)], [2, 0, 603])
  await (await world.client()).send(deleteTopics, 5, { topicNames: ['orders'], timeoutMs: 10_000 })
  await until(() => limits.producers.usedBytes + limits['packed-producers'].usedBytes === 0, 'the limit')
})
