// What kafkajs sends is stored whole, once and in order when a leader or a coordinator moves.

import { test } from 'tap'
import type { KafkajsContext } from '../../../../broker/features/kafkajs/clients/client.ts'
import type { Later } from '../../../../broker/runtime/later.ts'
import { Kafka } from '../../../../clients/kafkajs/index.ts'
import { forwardFor, forwardStamp } from '../../../../protocol/cluster/kafkajs-messages.ts'
import { TRANSACTION_STATE } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { completed } from '../../../../protocol/frame.ts'
import { alterClientQuotas } from '../../../../protocol/messages/alter-client-quotas.ts'
import { apiVersions } from '../../../../protocol/messages/api-versions.ts'
import { endTxn } from '../../../../protocol/messages/end-txn.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import type { ResponseOf } from '../../../../protocol/schema.ts'
import { stockKafka } from '../../../harness/stock-kafkajs.ts'
import { until } from '../../../harness/waiting.ts'
import { aclOf, oneRecordTo, SECURED, setAcls } from '../../permissions/users.ts'
import { Brokers, SPREAD, toEach, valuesOf, write } from './fixture.ts'

const NOT_LEADER = [ErrorCode.NOT_LEADER_OR_FOLLOWER, -1]

test('writes at a former leader', async t => {
  const brokers = await Brokers.start(t)
  const { cluster } = brokers

  for (const [topic, config] of Object.entries({
    plain: {},
    idempotent: { idempotent: true },
    transactional: { idempotent: true, transactionalId: 'shop' }
  })) {
    await t.test(`a ${topic} send is stored whole and once`, async t => {
      await brokers.create(topic, SPREAD)
      const producer = stockKafka(t, cluster).producer(config)
      await producer.connect()
      const transaction = 'transactionalId' in config ? await producer.transaction() : null
      const send = (name: string) => (transaction ?? producer).send({ topic, messages: toEach(name) })
      await send('a')
      await brokers.move(topic, [2, 3, 1])
      t.strictSame(
        (await send('b')).map(each => each.baseOffset),
        ['1', '1', '1']
      )
      await brokers.move(topic, [3, 2])
      await send('c')
      await transaction?.commit()
      await until(async () => (await brokers.values(topic)).length >= 9, 'the markers')
      t.strictSame((await brokers.values(topic)).sort(), valuesOf('a', 'b', 'c'))
    })
  }

  await t.test('any broker reaches the coordinator of a transaction', async t => {
    const other = await brokers.open((brokers.state(TRANSACTION_STATE)!.leader % 3) + 1)
    const request = { transactionalId: 'nobody', committed: true }
    t.equal((await other.send(endTxn, 1, request)).errorCode, ErrorCode.INVALID_PRODUCER_ID_MAPPING)
    t.equal((await other.send(endTxn, 3, request)).errorCode, ErrorCode.NOT_COORDINATOR)
  })

  await t.test('other clients, and requests that have made a hop, are refused', async t => {
    await brokers.create('refused', [[2, 3, 1]])
    t.strictSame(await write(await brokers.open(1), 'refused', 'a', { version: 10 }), NOT_LEADER)
    const named = await brokers.open(1)
    await named.send(apiVersions, 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '2.0.2' })
    t.strictSame(await write(named, 'refused', 'b'), NOT_LEADER)
    const forwarding = await brokers.open(1)
    await forwarding.send(forwardFor, 0, { principal: 'User:ANONYMOUS', clientHost: '127.0.0.1' })
    t.strictSame(await write(forwarding, 'refused', 'c'), NOT_LEADER)
  })

  await t.test('a request with an expired stamp closes its connection', async t => {
    const forwarding = await brokers.open(2)
    await forwarding.send(forwardFor, 0, { principal: 'User:ANONYMOUS', clientHost: '127.0.0.1' })
    const { clockMs } = await forwarding.send(forwardStamp, 0, {})
    await forwarding.send(forwardStamp, 0, { stamps: [{ brokerId: 1, sentMs: clockMs, checkedMs: clockMs - 3000 }] })
    await t.rejects(write(forwarding, 'refused', 'd'), { code: 'ERR_DISCONNECTED' })
    t.equal(brokers.logEnd(2, 'refused'), 0)
  })

  await t.test('the producer of moldau/kafkajs is one of the other clients', async t => {
    const config = { clientId: 'mended', brokers: cluster.bootstrap.split(','), logLevel: 0, connectionTimeout: 10_000 }
    const producer = new Kafka(config).producer()
    t.teardown(() => producer.disconnect())
    await producer.connect()
    await producer.send({ topic: 'refused', messages: [{ value: 'a' }] })
    t.ok(brokers.accepted(2).some(each => each.clientId === 'mended' && !each.mayBeKafkajs))
  })

  await t.test('requests in flight keep their order while the leader goes and returns', async t => {
    await brokers.create('ordered', [[1, 2, 3]])
    const connection = await brokers.open(1)
    const offsets: unknown[] = []
    let count = 0
    let isMoving = true
    const loops = Array.from({ length: 8 }, async () => {
      while (isMoving) {
        const number = count++
        offsets[number] = (await write(connection, 'ordered', `${number}`))[1]
      }
    })
    for (let move = 0; move < 6; move++) await brokers.moveToNext('ordered')
    isMoving = false
    await Promise.all(loops)
    t.strictSame(offsets, [...offsets.keys()])
    t.strictSame(await brokers.values('ordered'), offsets.map(String))
  })

  await t.test('a batch that overtakes its predecessor waits for it', async t => {
    await brokers.create('overtaken', [[2, 3, 1]])
    const former = await brokers.open(1)
    const leader = await brokers.open(2)
    const at = (baseSequence: number) => ({ producerId: 900, producerEpoch: 0, baseSequence })
    await write(former, 'overtaken', 'a', at(0))
    const results = await Promise.all([write(leader, 'overtaken', 'c', at(2)), write(former, 'overtaken', 'b', at(1))])
    t.strictSame(results, [
      [0, 2],
      [0, 1]
    ])
  })

  await t.test('a batch that the new leader has already is not stored again', async t => {
    const [next, old, slow] = SPREAD[brokers.controller - 1] as [number, number, number]
    await brokers.create('copied', [[old, next, slow]])
    cluster.pause(slow)
    const written = write(await brokers.open(old), 'copied', 'a')
    await until(() => brokers.logEnd(next, 'copied') === 1, 'the copy')
    await brokers.beginMove('copied', [next, old, slow])
    await until(
      () => !brokers.services(old).partitions.locate('copied', null, 0).partition,
      'the end of the leadership'
    )
    cluster.resume(slow)
    t.strictSame(await written, [0, 0])
    t.strictSame(await brokers.values('copied'), ['a'])
  })

  for (const acks of [-1, 1]) {
    await t.test(`a batch with acks=${acks} that the new leader lacks is passed on`, async t => {
      const [next, old] = SPREAD[brokers.controller - 1] as [number, number]
      const topic = `lacked${acks}`
      await brokers.create(topic, [[old, next]])
      cluster.cut(old, next)
      const written = write(await brokers.open(old), topic, 'a', { acks })
      await until(() => brokers.logEnd(old, topic) === 1, 'the append')
      await brokers.beginMove(topic, [next, old])
      await brokers.services(next).partitions.settled()
      cluster.heal()
      t.strictSame(await written, [0, 0])
      await until(() => brokers.logEnd(next, topic) === 1, 'the record')
      t.strictSame(await write(await brokers.open(next), topic, 'b'), [0, 1])
    })
  }

  await t.test('a forwarded batch is stored once if a leader that lacks it is followed by one that has it', async t => {
    const [entry, first, second] = SPREAD[brokers.controller - 1] as [number, number, number]
    await brokers.create('returned', [[first, second, entry]])
    cluster.cut(first, second)
    const written = write(await brokers.open(entry), 'returned', 'a')
    await until(() => brokers.logEnd(first, 'returned') === 1, 'the first copy')
    await brokers.move('returned', [second, first, entry])
    await until(() => brokers.logEnd(second, 'returned') === 1, 'the second copy')
    await brokers.move('returned', [first, second, entry])
    cluster.heal()
    t.strictSame(await written, [0, 0])
    t.strictSame(await brokers.values('returned'), ['a'])
  })

  for (const acks of [-1, 1]) {
    await t.test(`a batch with acks=${acks} is stored once if a follower brings back its first copy`, async t => {
      const [first, second, third] = SPREAD[brokers.controller - 1] as [number, number, number]
      const topic = `brought${acks}`
      await brokers.create(topic, [[first, second, third]])
      cluster.cut(first, second)
      // The response to the waiting fetch arrives after the cut has ended. It gets this record, and not the next.
      const earlier = write(await brokers.open(first), topic, 'earlier')
      await until(() => brokers.logEnd(third, topic) === 1, 'the earlier record')
      const written = write(await brokers.open(first), topic, 'a', { acks })
      await until(() => brokers.logEnd(third, topic) === 2, 'the first copy')
      cluster.cut(second, third)
      await brokers.beginMove(topic, [second, first, third])
      await brokers.services(first).partitions.settled()
      cluster.heal()
      cluster.cut(second, third)
      await until(() => brokers.logEnd(second, topic) === 2, 'the second copy')
      await brokers.move(topic, [third, first, second])
      cluster.heal()
      t.strictSame(await earlier, [0, 0])
      t.strictSame(await written, [0, 1])
      await until(() => !brokers.services(second).kafkajs.writes.hasUnawaited, 'the end of the forwarding')
      t.strictSame(await write(await brokers.open(third), topic, 'b'), [0, 2])
    })
  }

  await t.test('a leader refuses a forwarded batch of which it has a copy', async t => {
    await brokers.create('fenced', [[1, 2, 3]])
    await write(await brokers.open(1), 'fenced', 'a')
    const sendWithCopy = async (endOffset: number, isForwarded: boolean) => {
      const connection = await brokers.open(1)
      if (isForwarded) await connection.send(forwardFor, 0, { principal: 'User:ANONYMOUS', clientHost: '127.0.0.1' })
      const records = buildBatch({ records: [{ timestamp: Date.now(), key: null, value: null }] })
      const copies = [{ leaderEpoch: 0, baseOffset: endOffset - 1, endOffset }]
      const topicData = [{ name: 'fenced', partitionData: [{ index: 0, records, copies }] }]
      const { responses } = await connection.send(produce, 9, { acks: -1, timeoutMs: 30_000, topicData })
      const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!
      return [errorCode, baseOffset]
    }
    t.strictSame(await sendWithCopy(1, true), NOT_LEADER)
    t.strictSame(await sendWithCopy(2, true), [0, 1])
    t.strictSame(await sendWithCopy(1, false), [0, 2], 'the field means nothing from a client')
  })

  await t.test('a batch that waits for the followers is passed on also while memory is short', async t => {
    const [next, old] = SPREAD[brokers.controller - 1] as [number, number]
    await brokers.create('large', [[old, next]])
    cluster.cut(old, next)
    const connection = await brokers.open(old)
    await connection.send(metadata, 6, { topics: [] })
    const client = brokers.services(old).kafkajs.clientOf(brokers.accepted(old).findLast(each => each.mayBeKafkajs)!)
    const { requester, signal } = client.connection
    const context = { ...requester, signal, kafkajs: client, apiVersion: 7 } as KafkajsContext
    const request = completed(produce.request, 7, { ...oneRecordTo('large'), acks: -1, timeoutMs: 30_000 })
    const answer = client.broker.handle(produce, request, context) as unknown as Later<ResponseOf<typeof produce>>
    const partition = [...brokers.services(old).partitions.all()].find(each => each.topicPartition.topic === 'large')
    await until(() => partition?.log.syncedEndOffset === 1, 'the sync')
    answer.releasable?.release()
    await brokers.beginMove('large', [next, old])
    await brokers.services(next).partitions.settled()
    cluster.heal()
    t.equal((await answer).responses[0]?.partitionResponses[0]?.errorCode, ErrorCode.NONE)
  })
})

test('a forwarded write has the permissions and the quota of its client', async t => {
  const brokers = await Brokers.start(t, SECURED)
  await brokers.create('orders', [[2, 3, 1]])
  const admin = await brokers.open(brokers.controller)
  await setAcls(admin, [aclOf('WRITE TOPIC', 'orders')])
  const entity = [{ entityType: 'user', entityName: 'alice' }]
  await admin.send(alterClientQuotas, 1, { entries: [{ entity, ops: [{ key: 'producer_byte_rate', value: 5 }] }] })
  await until(() => [1, 2].every(id => brokers.services(id).quotas.hasClientQuotas), 'the quota')

  const records = buildBatch({ producerEpoch: 0, records: [{ timestamp: Date.now(), key: null, value: null }] })
  const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
  const response = await (await brokers.open(1, 'alice')).send(produce, 7, { acks: -1, timeoutMs: 10_000, topicData })
  t.equal(response.responses[0]?.partitionResponses[0]?.errorCode, ErrorCode.NONE)
  t.ok(response.throttleTimeMs > 0)
  const atLeader = brokers.accepted(2).flatMap(each => each.forwardedFor?.principal ?? [])
  t.strictSame(atLeader, ['User:alice'])

  const denied = [ErrorCode.TOPIC_AUTHORIZATION_FAILED, -1]
  t.strictSame(await write(await brokers.open(1, 'bob'), 'orders', 'b'), denied)
  const forBob = await brokers.open(2)
  await forBob.send(forwardFor, 0, { principal: 'User:bob', clientHost: '127.0.0.1' })
  t.strictSame(await write(forBob, 'orders', 'c'), denied)
  const asAdmin = (await brokers.open(2, 'bob')).send(forwardFor, 0, { principal: 'User:admin', clientHost: '::1' })
  await t.rejects(asAdmin, { code: 'ERR_DISCONNECTED' })
})

test('without the workarounds, kafkajs is refused like any client', async t => {
  const brokers = await Brokers.start(t, { 'moldau.kafkajs.workarounds.enable': false })
  await brokers.create('orders', SPREAD)
  t.strictSame(await write(await brokers.open(2), 'orders', 'a'), NOT_LEADER)
})

test('a write is forwarded to a leader that is at its connection limit', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('full', [[2, 3, 1]])
  const connection = await brokers.open(1)
  const configEntries = [{ name: 'max.connections', value: '0' }]
  await brokers.cluster
    .kafka()
    .admin()
    .alterConfigs({ validateOnly: false, resources: [{ type: 4, name: '2', configEntries }] })
  await until(() => brokers.services(2).config.get('max.connections') === 0, 'the limit')
  t.strictSame(await write(connection, 'full', 'a'), [ErrorCode.NONE, 0])
})
