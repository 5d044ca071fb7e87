// The admin client of `moldau/kafkajs`: its results beside those of stock kafkajs, its resets, its retries and its extensions.
import kafkajs from 'kafkajs'
import { type Test, test } from 'tap'
import { Requests } from '../../../../clients/cluster/requests.ts'
import type { ConfigChange, ExtendedAdmin, KafkaConfig } from '../../../../clients/kafkajs/types.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { startBroker, startCluster } from '../../../harness/brokers.ts'
import { stockKafka } from '../../../harness/stock-kafkajs.ts'
import { numbers, Stage } from '../stage.ts'
import { outcomesOf } from './comparison.ts'

const FEW_RETRIES = { retry: { retries: 1, initialRetryTime: 1 } }
const AUTHORIZER = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS'
}
const at = (offset: string) => [{ partition: 0, offset }]

/** A broker whose topic has three records. */
async function prepare(t: Test, config: Partial<KafkaConfig> = {}) {
  const broker = await startBroker({ settings: AUTHORIZER })
  t.teardown(() => broker.stop())
  const stage = await new Stage(t, broker, config).create()
  const { topic } = stage
  await broker.produce(topic, numbers(3))
  /** What consumers and other tools find. */
  const stored = async (groupId = topic) =>
    (
      await stockKafka(t, broker)
        .admin()
        .fetchOffsets({ groupId, topics: [topic] })
    )[0]!.partitions[0]!.offset
  return { broker, stage, topic, stored, group: { groupId: topic, topic }, admin: stage.admin as ExtendedAdmin }
}

test('results and errors equal those of stock kafkajs', async t => {
  const { broker, stage, admin } = await prepare(t)
  const stock = stockKafka(t, broker, FEW_RETRIES).admin()
  await stock.connect()
  const outcomes = []
  for (const [topic, each] of Object.entries({
    'of-own': new Stage(t, broker, FEW_RETRIES).admin,
    'of-stock': stock
  })) {
    await stage.create(1, topic)
    await broker.produce(topic, numbers(3))
    await admin.setOffsets({ groupId: topic, topic, partitions: at('2') })
    outcomes.push(await outcomesOf(each, topic))
  }
  t.strictSame(outcomes[0], outcomes[1])
  t.strictSame(await admin.listTopics(), await stock.listTopics())
  const consumer = await stage.member()
  t.strictSame({ groups: [await consumer.describeGroup()] }, await stock.describeGroups([stage.topic]))
})

test('a reset commits the offset of that moment, in one request', async t => {
  const { broker, stage, admin, topic, group, stored } = await prepare(t)
  const changes: string[] = []
  admin.on(admin.events.REQUEST, ({ payload }) => /Commit|Join/.test(payload.apiName) && changes.push(payload.apiName))
  await admin.resetOffsets({ ...group, earliest: false })
  await broker.produce(topic, ['3'])
  t.strictSame([changes, await stored(), await stage.committed()], [['OffsetCommit'], '3', ['-1']])
  t.strictSame(await admin.fetchOffsets({ ...group, resolveOffsets: true }), [
    { topic, partitions: [{ partition: 0, offset: '3', metadata: null }] }
  ])
  t.strictSame(await stage.committed(), ['3'])
  await admin.deleteTopicRecords({ topic, partitions: at('1') })
  await admin.resetOffsets({ ...group, earliest: true })
  t.strictSame([await stored(), await stage.committed()], ['1', ['-2']])
  await admin.setOffsets({ ...group, partitions: [...at('-1'), { partition: 7, offset: '-1' }] })
  t.equal(await stored(), '4')
  await admin.setOffsets({ ...group, partitions: at('-2') })
  await stage.member()
  t.strictSame(await stage.handledWith(['3']), ['1', '2', '3'])
})

test('a copy of a group without an offset has none either', async t => {
  const { admin, topic, group, stored } = await prepare(t)
  const [offsets] = await admin.fetchOffsets({ ...group, topics: [topic] })
  await admin.setOffsets({ groupId: 'copy', ...offsets! })
  t.equal(await stored('copy'), '-1')
  for (const offset of ['-3', 'first', '1.5', '1'.repeat(20)])
    await t.rejects(admin.setOffsets({ ...group, partitions: at(offset) }), { message: /^Invalid offset/ })
})

test('the offsets of a running group can be resolved, but not changed', async t => {
  const { stage, admin, topic, group, stored } = await prepare(t)
  await admin.resetOffsets({ ...group, earliest: false })
  const consumer = await stage.member()
  t.equal(
    (await admin.fetchOffsets({ ...group, topics: [topic], resolveOffsets: true }))[0]!.partitions[0]!.offset,
    '3'
  )
  await t.rejects(admin.setOffsets({ ...group, partitions: at('0') }), { message: /no running instances.*Stable/ })
  await t.rejects(admin.deleteOffsets(group), { code: ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC })
  await consumer.disconnect()
  await t.rejects(admin.deleteOffsets({ ...group, partitions: at('0') as never }), { message: /^Invalid partitions/ })
  await admin.deleteOffsets({ ...group, partitions: [] })
  t.equal(await stored(), '3')
  await admin.deleteOffsets(group)
  t.equal(await stored(), '-1')
})

test('createTopics() waits for a broker that has not heard of the topic', async t => {
  const { admin } = await prepare(t)
  const { metadata } = Requests.prototype
  let staleResponses = 4
  t.capture(Requests.prototype, 'metadata', async function (this: Requests, names: string[]) {
    const response = await metadata.call(this, names)
    if (staleResponses === 0) return response
    staleResponses--
    const unknown = { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, partitions: [] }
    return { ...response, topics: response.topics.map(each => ({ ...each, ...unknown })) }
  })
  t.strictSame([await admin.createTopics({ topics: [{ topic: 'late' }] }), staleResponses], [true, 0])
  staleResponses = Number.POSITIVE_INFINITY
  t.equal(await admin.createTopics({ topics: [{ topic: 'never' }], validateOnly: true }), true)
  await t.rejects(admin.createTopics({ topics: [{ topic: 'never' }], timeout: 2000 }), { name: 'KafkaJSTimeout' })
})

test('a lost response does not change the result', async t => {
  const { stage, admin, group } = await prepare(t)
  for (const isNew of [true, false]) {
    stage.loseResponse('CreateTopics')
    t.equal(await admin.createTopics({ topics: [{ topic: 'new', numPartitions: 1 }] }), isNew)
    stage.loseResponse('CreatePartitions')
    const enlarged = admin.createPartitions({ topicPartitions: [{ topic: 'new', count: 2 }] })
    await (isNew ? t.resolves(enlarged) : t.rejects(enlarged, { code: ErrorCode.INVALID_PARTITIONS }))
  }
  stage.loseResponse('DeleteTopics')
  await t.resolves(admin.deleteTopics({ topics: ['new'] }))
  await admin.setOffsets({ ...group, partitions: at('1') })
  stage.loseResponse('DeleteGroups')
  t.strictSame(await admin.deleteGroups([group.groupId]), [{ groupId: group.groupId, errorCode: 0 }])
})

test('without retries, a request still finds the controller, and errors keep their classes', async t => {
  const { broker, admin, topic } = await prepare(t, { retry: { retries: 0 } })
  broker.faults.fail('CreateTopics', 'NOT_CONTROLLER')
  t.equal(await admin.createTopics({ topics: [{ topic: 'new' }] }), true)
  broker.faults.fail('CreateTopics', 'UNKNOWN_SERVER_ERROR')
  await t.rejects(admin.createTopics({ topics: [{ topic: 'other' }] }), { name: 'KafkaJSAggregateError' })
  broker.faults.fail('ListOffsets', 'NOT_LEADER_OR_FOLLOWER')
  await t.rejects(admin.fetchTopicOffsets(topic), { name: 'KafkaJSProtocolError', type: 'NOT_LEADER_FOR_PARTITION' })
})

test('an expired timeout is retried, unless the application has set it', async t => {
  const { broker, admin, topic } = await prepare(t)
  broker.faults.fail('DeleteTopics', 'REQUEST_TIMED_OUT', { times: 2 })
  await t.rejects(admin.deleteTopics({ topics: [topic], timeout: 100 }), { code: ErrorCode.REQUEST_TIMED_OUT })
  await t.resolves(admin.deleteTopics({ topics: [topic] }))
})

test('disconnect() ends the retries, but lets a call complete', async t => {
  const { broker, stage, admin, topic } = await prepare(t)
  broker.faults.fail('DeleteTopics', 'UNKNOWN_SERVER_ERROR', { times: 1000 })
  const rejected = t.rejects(admin.deleteTopics({ topics: [topic] }))
  await new Promise(resolve => stage.atNext('DeleteTopics', resolve))
  await admin.disconnect()
  const { connections } = stage
  await rejected
  t.equal(stage.connections, connections)
  const [offsets] = await Promise.all([admin.fetchTopicOffsets(topic), admin.disconnect()])
  t.equal(offsets[0]!.high, '3')
})

test('incrementalAlterConfigs() keeps the other settings', async t => {
  const { admin, topic } = await prepare(t)
  const resource = { type: kafkajs.ConfigResourceTypes.TOPIC, name: topic }
  const alter = async (configEntries: ConfigChange[], validateOnly = false) => {
    await admin.incrementalAlterConfigs({ resources: [{ ...resource, configEntries }], validateOnly })
    const { resources } = await admin.describeConfigs({ resources: [resource], includeSynonyms: false })
    const own = resources[0]!.configEntries.filter(each => each.configSource === kafkajs.ConfigSource.TOPIC_CONFIG)
    return own.map(each => each.configValue).sort()
  }
  const name = 'cleanup.policy'
  t.strictSame(await alter([{ name: 'retention.ms', value: '-1' }]), ['-1'])
  t.strictSame(await alter([{ name, value: 'compact', operation: 'append' }]), ['-1', 'delete,compact'])
  t.strictSame(await alter([{ name, value: 'delete', operation: 'subtract' }]), ['-1', 'compact'])
  t.strictSame(await alter([{ name, operation: 'delete' }], true), ['-1', 'compact'])
  t.strictSame(await alter([{ name, operation: 'delete' }]), ['-1'])
  await t.rejects(alter([{ name, value: 'shred' }]), { code: ErrorCode.INVALID_CONFIG })
  for (const wrong of [
    null,
    { name },
    { name, value: 'compact', operation: 2 },
    { name, value: 'compact', op: 'append' }
  ])
    await t.rejects(alter([wrong as never]), { name: 'KafkaJSNonRetriableError' })
})

test('calls continue when the controller dies', { timeout: 120_000 }, async t => {
  const cluster = await startCluster()
  t.teardown(() => cluster.stop())
  const { admin, topic } = await new Stage(t, cluster).create(3)
  await admin.resetOffsets({ groupId: topic, topic, earliest: true })
  await cluster.kill((await admin.describeCluster()).controller!)
  const [isCreated, offsets] = await Promise.all([
    admin.createTopics({ topics: [{ topic: 'new', replicationFactor: 2 }] }),
    admin.fetchTopicOffsets(topic),
    admin.listGroups(),
    admin.resetOffsets({ groupId: topic, topic, earliest: false })
  ])
  t.strictSame([isCreated, offsets.map(each => each.high)], [true, ['0', '0', '0']])
})
