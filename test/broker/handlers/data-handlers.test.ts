// Requests about data, except Produce and Fetch: offsets by time and at the ends of the log, leader epochs,
// DeleteRecords, log sizes, producers, and Metadata. The expected responses are those of Apache Kafka 4.3.
// docs/reference/kafka-compatibility.md and test/interop/DIFFERENCES.md list the intended differences.
import { readFileSync } from 'node:fs'
import { test } from 'tap'
import type { Connection } from '../../../clients/connection.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import { describeProducers } from '../../../protocol/messages/describe-producers.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { offsetForLeaderEpoch } from '../../../protocol/messages/offset-for-leader-epoch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { shows } from '../../harness/shows.ts'
import { type TestBroker, worldOf } from '../broker-fixture.ts'

const UNKNOWN_ID = 'zzzzzzzzzzzzzzzzzzzzzw'

const epochOf = (world: TestBroker, topic: string): number =>
  world.broker.services.metadata.image.topicsByName.get(topic)?.partitions[0]?.leaderEpoch ?? -1

type Asked = { partitionIndex?: number; timestamp: number; currentLeaderEpoch?: number }

async function offsets(client: Connection, version: number, name: string, asked: Asked[], replicaId = -1) {
  const partitions = asked.map(each => ({ partitionIndex: 0, ...each }))
  const response = await client.send(listOffsets, version, { replicaId, topics: [{ name, partitions }] })
  return response.topics[0]?.partitions ?? []
}

test('ListOffsets returns the offset for each kind of timestamp that the version of the request supports', async t => {
  const world = await worldOf(t)
  await world.create('t')
  await world.create('empty')
  const client = await world.client()
  const now = world.clock.nowMs()
  for (const timestamp of [now - 3000, now - 1000, now - 2000]) {
    await world.produce('t', [
      { value: 'a', timestamp },
      { value: 'b', timestamp: timestamp + 1 }
    ])
  }
  const epoch = epochOf(world, 't')
  for (let version = 1; version <= 11; version++) {
    const leaderEpoch = version >= 4 ? epoch : -1
    const ask = async (timestamp: number, topic = 't') => {
      const [found] = await offsets(client, version, topic, [{ timestamp }])
      t.equal(found?.leaderEpoch, found?.offset === -1 ? -1 : leaderEpoch)
      return found?.errorCode ? errorName(found.errorCode) : [found?.offset, found?.timestamp]
    }
    t.strictSame(await ask(-1), [6, -1])
    t.strictSame(await ask(-2), [0, -1])
    t.strictSame(await ask(0), [0, now - 3000])
    t.strictSame(await ask(now - 2999), [1, now - 2999])
    t.strictSame(
      await ask(now - 2998),
      [2, now - 1000],
      'the first record with this or a later timestamp, in order of offsets'
    )
    t.strictSame(await ask(now), [-1, -1], 'no record has this or a later timestamp')
    t.strictSame(await ask(now, 'empty'), [-1, -1])
    const since = (first: number, answer: unknown) => (version >= first ? answer : 'UNSUPPORTED_VERSION')
    t.strictSame(await ask(-3), since(7, [3, now - 999]))
    t.strictSame(await ask(-3, 'empty'), since(7, [-1, -1]))
    t.strictSame(await ask(-4), since(8, [0, -1]))
    t.strictSame(await ask(-5), since(9, [-1, -1]))
    t.strictSame(await ask(-6), since(11, [-1, -1]))
    t.equal(await ask(-7), 'UNSUPPORTED_VERSION')
  }
})

test('ListOffsets returns a separate error for each partition that has an error', async t => {
  const world = await worldOf(t)
  await world.create('t')
  await world.produce('t', [{ value: 'a' }])
  const client = await world.client()
  const epoch = epochOf(world, 't')
  const codes = async (topic: string, ...asked: Asked[]) =>
    (await offsets(client, 9, topic, asked)).map(each => errorName(each.errorCode))
  t.strictSame(await codes('nowhere', { timestamp: -1 }), ['UNKNOWN_TOPIC_OR_PARTITION'])
  t.strictSame(await codes('t', { timestamp: -1, partitionIndex: 4 }), ['UNKNOWN_TOPIC_OR_PARTITION'])
  t.strictSame(await codes('t', { timestamp: -1, currentLeaderEpoch: epoch + 1 }), ['UNKNOWN_LEADER_EPOCH'])
  t.strictSame(
    await codes('t', { timestamp: -1, currentLeaderEpoch: -7 }),
    ['FENCED_LEADER_EPOCH'],
    'only epoch -1 means that there is none'
  )
  t.strictSame(
    await codes('t', { timestamp: -1 }, { timestamp: -2 }),
    ['INVALID_REQUEST'],
    'a request that contains a partition twice'
  )
  shows(t, await offsets(client, 9, 't', [{ timestamp: -1 }], -2), [{ errorCode: 0, offset: 1 }])
})

test('ListOffsets waits until records with acks=1 are synced before it returns the latest offset', async t => {
  const world = await worldOf(t)
  await world.create('t')
  await world.produce('t', [{ value: 'a' }])
  const client = await world.connect()
  const other = await world.connect()
  const release = world.holdSyncs()
  const timestamp = world.clock.nowMs() + 5000
  await world.produce('t', [{ value: 'b', timestamp }], {}, 1)
  t.equal((await world.fetch('t', 1)).highWatermark, 1)
  shows(t, await offsets(client, 9, 't', [{ timestamp: -2 }]), [{ offset: 0 }], 'the start offset needs no sync')
  let answers = 0
  const ends = [-1, timestamp, -3].map(async asked => {
    const [found] = await offsets(client, 9, 't', [{ timestamp: asked }])
    answers++
    return found?.offset
  })
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 2 }] }]
  const deleted = other.send(deleteRecords, 2, { topics, timeoutMs: 5000 })
  await world.fetch('t', 1)
  t.equal(answers, 0, 'the end offset is not returned before the sync')
  release()
  shows(t, (await deleted).topics[0]?.partitions, [{ errorCode: 0, lowWatermark: 2 }])
  t.equal(await ends[0], 2)
  await Promise.all(ends)
})

test('during a long sync, ListOffsets returns no latest offset, and DeleteRecords fails with no effect', async t => {
  const world = await worldOf(t, 'request.timeout.ms=400')
  await world.create('t')
  const client = await world.connect()
  await world.produce('t', [{ value: 'a' }])
  const release = world.holdSyncs()
  await world.produce('t', [{ value: 'b' }], {}, 1)
  const codeOf = async (version: number) => {
    const [found] = await world.passing(offsets(client, version, 't', [{ timestamp: -1 }]), 50)
    return errorName(found?.errorCode ?? -1)
  }
  t.equal(await codeOf(5), 'OFFSET_NOT_AVAILABLE')
  t.equal(await codeOf(4), 'LEADER_NOT_AVAILABLE')
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 1 }] }]
  const deleted = await world.passing(client.send(deleteRecords, 2, { topics, timeoutMs: 400 }), 50)
  t.equal(errorName(deleted.topics[0]?.partitions[0]?.errorCode ?? -1), 'REQUEST_TIMED_OUT')
  release()
  t.equal(await world.offset('t', -2), 0)
})

test('DeleteRecords stores the new start offsets of many partitions in one write before it responds', async t => {
  const world = await worldOf(t)
  const client = await world.client()
  await world.create('t', {}, 50)
  const records = buildBatch({ records: [{ timestamp: 1, key: null, value: Buffer.from('v') }] })
  const partitionData = Array.from({ length: 50 }, (_, index) => ({ index, records: Buffer.from(records) }))
  await client.send(produce, 9, { acks: -1, timeoutMs: 5000, topicData: [{ name: 't', partitionData }] })
  const isWrite = ({ operation, path }: { operation: string; path: string }): boolean =>
    operation === 'writeFileAtomically' && path.endsWith('log-start-offset-checkpoint')
  const partitions = partitionData.map(({ index }) => ({ partitionIndex: index, offset: 1 }))
  const response = await client.send(deleteRecords, 2, { topics: [{ name: 't', partitions }], timeoutMs: 5000 })
  t.ok(response.topics[0]?.partitions.every(each => each.errorCode === 0 && each.lowWatermark === 1))
  const written = readFileSync(`${world.directory}/log-start-offset-checkpoint`, 'utf8')
  t.equal(written.match(/^t \d+ 1$/gm)?.length, 50)
  t.ok(world.files.log.filter(isWrite).length <= 2)
})

test('DeleteRecords stops at the high watermark, never lowers the log start, and refuses compacted topics', async t => {
  const world = await worldOf(t)
  await world.create('t')
  await world.create('compacted', { 'cleanup.policy': 'compact' })
  await world.create('both', { 'cleanup.policy': 'compact,delete' })
  await world.create('kept', { 'cleanup.policy': '' })
  await world.metadata(['__consumer_offsets'])
  for (const topic of ['t', 'compacted', 'both', 'kept'])
    await world.produce(
      topic,
      ['a', 'b', 'c', 'd'].map(value => ({ key: value, value }))
    )
  const client = await world.client()
  for (let version = 0; version <= 2; version++) {
    const remove = async (offset: number, name = 't', partitionIndex = 0) => {
      const topics = [{ name, partitions: [{ partitionIndex, offset }] }]
      const response = await client.send(deleteRecords, version, { topics, timeoutMs: 5000 })
      const answer = response.topics[0]?.partitions[0]
      return [errorName(answer?.errorCode ?? -1), answer?.lowWatermark]
    }
    t.strictSame(await remove(version + 1), ['NONE', version + 1])
    t.strictSame(await remove(0), ['NONE', version + 1], 'the log start offset never decreases')
    t.strictSame(await remove(5), ['OFFSET_OUT_OF_RANGE', -1])
    t.strictSame(await remove(-2), ['OFFSET_OUT_OF_RANGE', -1])
    t.strictSame(await remove(1, 'nowhere'), ['UNKNOWN_TOPIC_OR_PARTITION', -1])
    t.strictSame(await remove(1, 't', 9), ['UNKNOWN_TOPIC_OR_PARTITION', -1])
    t.strictSame(await remove(1, 'compacted'), ['POLICY_VIOLATION', -1])
    t.strictSame(await remove(version + 1, 'both'), ['NONE', version + 1])
    t.strictSame(await remove(version + 1, 'kept'), ['NONE', version + 1], 'an empty cleanup.policy allows it')
    t.strictSame(await remove(0, '__consumer_offsets'), ['INVALID_TOPIC_EXCEPTION', -1])
  }
  t.equal((await world.fetch('t', 0)).errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
  t.equal(await world.offset('t', -2), 3)
  const all = await client.send(deleteRecords, 2, {
    topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset: -1 }] }]
  })
  shows(t, all.topics[0]?.partitions, [{ errorCode: 0, lowWatermark: 4 }])
  t.equal(await world.offset('t', -2), 4)
  shows(t, await offsets(client, 9, 't', [{ timestamp: -3 }]), [{ offset: -1 }], 'a deleted record is not returned')
})

test('OffsetForLeaderEpoch returns the end offset of a leader epoch', async t => {
  const world = await worldOf(t)
  await world.create('t')
  await world.produce('t', [{ value: 'a' }, { value: 'b' }])
  const client = await world.client()
  const epoch = epochOf(world, 't')
  for (let version = 2; version <= 4; version++) {
    const ask = async (leaderEpoch: number, currentLeaderEpoch = -1, topic = 't') => {
      const topics = [{ topic, partitions: [{ partition: 0, leaderEpoch, currentLeaderEpoch }] }]
      const response = await client.send(offsetForLeaderEpoch, version, { replicaId: -1, topics })
      const { errorCode, leaderEpoch: found, endOffset } = response.topics[0]!.partitions[0]!
      return errorCode === 0 ? [found, endOffset] : errorName(errorCode)
    }
    t.strictSame(await ask(epoch), [epoch, 2])
    t.strictSame(await ask(epoch, epoch), [epoch, 2])
    t.strictSame(await ask(epoch + 1), [-1, -1])
    t.strictSame(await ask(-1), [-1, -1])
    t.equal(await ask(epoch, epoch + 1), 'UNKNOWN_LEADER_EPOCH')
    t.equal(await ask(epoch, -2), 'FENCED_LEADER_EPOCH')
    t.equal(await ask(epoch, -1, 'nowhere'), 'UNKNOWN_TOPIC_OR_PARTITION')
  }
})

test('DescribeLogDirs returns the directory, the size of its volume, and the requested partitions', async t => {
  const world = await worldOf(t)
  await world.create('t', {}, 2)
  await world.create('other')
  await world.produce('t', [{ value: 'x'.repeat(1000) }])
  const client = await world.client()
  const ask = async (topics: RequestDraft<typeof describeLogDirs>['topics'], version = 4) => {
    const [result] = (await client.send(describeLogDirs, version, { topics })).results
    return {
      ...result,
      replicas: result!.topics.flatMap(({ name, partitions }) => partitions.map(each => ({ name, ...each })))
    }
  }
  const total = (await ask(null)).totalBytes ?? 0
  const usable = (await ask(null)).usableBytes ?? 0
  t.ok(usable > 0 && total > usable)
  shows(t, await ask(null, 3), { totalBytes: -1, usableBytes: -1, logDir: world.directory, errorCode: 0 })
  for (let version = 1; version <= 5; version++) {
    t.equal((await ask(null, version)).replicas.length, 3)
    shows(t, (await ask([{ topic: 't', partitions: [0] }], version)).replicas, [
      { name: 't', partitionIndex: 0, offsetLag: 0, isFutureKey: false }
    ])
  }
  t.ok(((await ask([{ topic: 't', partitions: [0] }])).replicas[0]?.partitionSize ?? 0) > 1000)
  t.equal((await ask([])).replicas.length, 0)
  t.equal((await ask([{ topic: 'nowhere', partitions: [0] }])).replicas.length, 0)
  const twice = [0, 1].map(partition => ({ topic: 't', partitions: [partition] }))
  t.equal((await ask(twice)).replicas.length, 2, 'a topic that the request contains twice')
})

test('DescribeProducers lists the known idempotent producers', async t => {
  const world = await worldOf(t)
  await world.create('t')
  await world.produce('t', [{ value: 'a' }, { value: 'b' }], { producerId: 42, producerEpoch: 3, baseSequence: 0 })
  const ask = async (name: string, index: number) => {
    const topics = [{ name, partitionIndexes: [index] }]
    return (await (await world.client()).send(describeProducers, 0, { topics })).topics[0]!.partitions[0]!
  }
  shows(t, await ask('t', 0), {
    errorCode: 0,
    errorMessage: null,
    activeProducers: [
      { producerId: 42, producerEpoch: 3, lastSequence: 1, coordinatorEpoch: -1, currentTxnStartOffset: -1 }
    ]
  })
  shows(t, await ask('t', 5), { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, activeProducers: [] })
  shows(t, await ask('a/b', 0), { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION })
})

test('Metadata returns topics by name and by id at every version, and creates missing topics', async t => {
  const world = await worldOf(t)
  const { topicId } = await world.create('t', {}, 2)
  const client = await world.client()
  const port = world.broker.listeners[0]?.port
  for (let version = 0; version <= 13; version++) {
    const ask = async (topics: RequestDraft<typeof metadata>['topics'], allowAutoTopicCreation = false) =>
      client.send(metadata, version, { topics, allowAutoTopicCreation })
    const codes = async (...asked: Parameters<typeof ask>) =>
      (await ask(...asked)).topics.map(each => errorName(each.errorCode))
    const response = await ask([{ name: 't' }, { name: 't' }])
    shows(t, response.brokers, [{ nodeId: 1, host: '127.0.0.1', port, rack: null }])
    t.equal(response.clusterId, version >= 2 ? world.broker.clusterId : null)
    t.equal(response.controllerId, version >= 1 ? 1 : -1)
    t.equal(response.topics.length, 1, 'a topic that the request contains twice')
    shows(t, response.topics[0], {
      errorCode: 0,
      name: 't',
      topicId: version >= 10 ? topicId : ZERO_UUID,
      isInternal: false
    })
    shows(t, response.topics[0]?.partitions, [
      { partitionIndex: 0, leaderId: 1, replicaNodes: [1], isrNodes: [1], offlineReplicas: [] },
      { partitionIndex: 1, leaderEpoch: version >= 7 ? epochOf(world, 't') : -1 }
    ])
    shows(t, await codes([{ name: 'a/b' }, { name: '' }], true), ['INVALID_TOPIC_EXCEPTION', 'INVALID_TOPIC_EXCEPTION'])
    if (version >= 4) t.strictSame(await codes([{ name: `no${version}` }]), ['UNKNOWN_TOPIC_OR_PARTITION'])
    t.strictSame(
      await codes([{ name: `new${version}` }], true),
      ['NONE'],
      'the new topic is usable when the request is answered'
    )
    if (version >= 1) t.strictSame((await ask([])).topics, [])
    t.ok((await ask(version === 0 ? [] : null)).topics.length > version)
    if (version < 10) continue
    const byId = { name: null, topicId }
    if (version < 12) t.strictSame(await codes([byId]), ['INVALID_REQUEST'])
    else {
      shows(t, (await ask([byId])).topics, [{ errorCode: 0, name: 't', topicId }])
      shows(t, (await ask([{ name: 'wrong', topicId }], true)).topics, [{ errorCode: 0, name: 't' }])
      t.strictSame(await codes([{ name: null, topicId: UNKNOWN_ID }]), ['UNKNOWN_TOPIC_ID'])
    }
  }
  t.notOk(world.broker.services.metadata.image.topicsByName.has('wrong'))
})

test('Metadata returns every topic that the Java client requests by id with an empty name', async t => {
  const world = await worldOf(t)
  const ids = [(await world.create('a')).topicId, (await world.create('b')).topicId, 'EREREREREREREREREREREQ']
  const client = await world.client()
  const { topics } = await client.send(metadata, 13, { topics: ids.map(topicId => ({ name: '', topicId })) })
  t.strictSame(
    topics.map(({ name, errorCode }) => `${name} ${errorName(errorCode)}`),
    ['a NONE', 'b NONE', 'null UNKNOWN_TOPIC_ID']
  )
})
