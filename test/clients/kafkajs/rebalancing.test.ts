// How the members of `moldau/kafkajs` share and hand over partitions, in both group protocols.
// Runs alone: its brokers stop when the last test of the process has ended.

import type { Socket } from 'node:net'
import plain, { type ConsumerCrashEvent, type ConsumerRunConfig } from 'kafkajs'
import tap, { test } from 'tap'
import { Latch } from '../../../clients/cluster/waiting.ts'
import type { ConsumerConfig, ExtendedConsumer } from '../../../clients/kafkajs/types.ts'
import { startBroker } from '../../harness/brokers.ts'
import { eventually } from '../../harness/waiting.ts'
import { nextEvent, numbers, protocolError, Stage, spread } from './stage.ts'

const broker = await startBroker({
  settings: {
    'group.consumer.assignment.interval.ms': 0,
    'group.consumer.max.session.timeout.ms': 3_600_000,
    'group.consumer.session.timeout.ms': 3_600_000
  }
})
tap.teardown(() => broker.stop())
tap.afterEach(() => broker.faults.clear())

const INCREMENTAL = { groupProtocol: 'consumer' } as const
type Crash = ConsumerCrashEvent['payload']

async function start(stage: Stage, config: Partial<ConsumerConfig>, run: ConsumerRunConfig = {}) {
  const consumer = (await stage.consumer({ heartbeatInterval: 50, ...config })) as ExtendedConsumer
  await consumer.run({
    partitionsConsumedConcurrently: 12,
    ...(run.eachBatch ? {} : { eachMessage: stage.eachMessage }),
    ...run
  })
  return consumer
}

const ownedBy = (consumer: ExtendedConsumer): number[] => consumer.status().partitions.map(each => each.partition)
const untilEachHas = (count: number, consumers: ExtendedConsumer[]) =>
  eventually(
    async () => consumers.map(each => (each.status().state === 'running' ? ownedBy(each) : [])),
    all => all.every(each => each.length === count)
  )

for (const groupProtocol of ['classic', 'consumer'] as const) {
  test(`${groupProtocol}: a fourth member gets 3 of 12 partitions, without an error or a repeat`, async t => {
    const stage = await new Stage(t, broker, { logLevel: plain.logLevel.ERROR }).create(12)
    const three = await Promise.all([0, 1, 2].map(() => start(stage, { groupProtocol })))
    const before = await untilEachHas(4, three)
    const [fourth] = await Promise.all([
      start(stage, { groupProtocol }),
      broker.produce(stage.topic, spread(numbers(120), 12))
    ])
    const after = await untilEachHas(3, [...three, fourth])
    await broker.produce(stage.topic, spread(numbers(12, 120), 12))
    const moved = after.flatMap((owned, at) => owned.filter(each => !before[at]?.includes(each)))
    if (groupProtocol === 'consumer') t.equal(moved.length, 3)
    t.strictSame([await stage.handledWith(numbers(132)), stage.logs], [numbers(132), []])
  })

  test(`${groupProtocol}: the handover awaits the callbacks, which may seek and commit`, async t => {
    const stage = await new Stage(t, broker).create(2)
    const { topic } = stage
    const losses: boolean[] = []
    await broker.produce(topic, spread(numbers(4), 2))
    const first: plain.Consumer = await stage.consumer({
      groupProtocol,
      async onPartitionsAssigned({ partitions }) {
        if ((await stage.memberCount()) === 1 && losses.length === 0)
          for (const each of partitions) first.seek({ ...each, offset: '1' })
      },
      async onPartitionsRevoked({ partitions, lost }) {
        losses.push(lost)
        await stage.memberCount()
        await first.commitOffsets(partitions.map(each => ({ ...each, offset: '3' })))
      }
    })
    await first.run({ autoCommit: false, eachMessage: stage.eachMessage })
    await broker.produce(topic, spread(numbers(2, 4), 2))
    await stage.handledWith(numbers(4, 2))
    await untilEachHas(1, [await start(stage, { groupProtocol })])
    await broker.produce(topic, spread(numbers(2, 6), 2))
    t.strictSame([await stage.handledWith(numbers(2, 6)), losses], [numbers(6, 2), [false]])
  })

  test(`${groupProtocol}: no handler runs after onPartitionsAssigned has failed, until the restart`, async t => {
    const stage = await new Stage(t, broker).create()
    const onPartitionsAssigned = async (): Promise<void> => {
      if (stage.handled.push('assigned') > 1) return
      await broker.produce(stage.topic, ['0'])
      throw new TypeError('fetch failed')
    }
    await start(stage, { groupProtocol, onPartitionsAssigned })
    await stage.handledWith(['0'])
    t.strictSame(stage.handled, ['assigned', 'assigned', '0'])
  })

  test(`${groupProtocol}: members with different topics read all partitions`, async t => {
    const stage = await new Stage(t, broker).create(2)
    const other = await new Stage(t, broker).create(2)
    const members = [await start(stage, { groupProtocol }), await start(other, { groupProtocol, groupId: stage.topic })]
    t.strictSame(
      (await untilEachHas(2, members)).map(each => each.sort()),
      [
        [0, 1],
        [0, 1]
      ]
    )
  })

  test(`${groupProtocol}: a static member that restarts moves nothing, and can add a topic`, async t => {
    const stage = await new Stage(t, broker).create(4)
    const config = { groupProtocol, groupInstanceId: 'a' }
    const first = await start(stage, config)
    const other = await start(stage, { groupProtocol, groupInstanceId: 'b' })
    const before = await untilEachHas(2, [first, other])
    let rebalances = 0
    other.on('consumer.rebalancing', () => rebalances++)
    await first.disconnect()
    const second = await start(stage, config)
    await nextEvent(other, 'consumer.heartbeat', 2)
    t.strictSame([[second, other].map(ownedBy), rebalances], [before, 0])
    await second.stop()
    await stage.create(1, `${stage.topic}-added`)
    await second.subscribe({ topic: `${stage.topic}-added`, fromBeginning: true })
    await Promise.all([second.run(stage), broker.produce(`${stage.topic}-added`, ['0'])])
    t.strictSame(await stage.handledWith(['0']), ['0'])
  })

  test(`${groupProtocol}: two processes with one instance id get an error that says so`, async t => {
    const stage = await new Stage(t, broker).create()
    const config = { groupProtocol, groupInstanceId: 'a' }
    const both = [await start(stage, config), await stage.consumer(config)]
    const crashed = Promise.race(both.map(each => nextEvent<Crash>(each, 'consumer.crash')))
    await both[1]!.run(stage)
    t.match((await crashed).error.message, /Another process .* has the groupInstanceId a/)
  })

  test(`${groupProtocol}: a rebalance waits for eachMessage, whose heartbeat() resolves`, async t => {
    const stage = await new Stage(t, broker).create(2)
    const beaten = new Latch()
    const first = await start(
      stage,
      { groupProtocol },
      {
        async eachMessage(payload) {
          await stage.eachMessage(payload)
          await beaten.opened
          await t.resolves(payload.heartbeat())
        }
      }
    )
    await broker.produce(stage.topic, spread(numbers(2), 2))
    await stage.handledWith(numbers(2))
    const second = start(stage, { groupProtocol })
    if (groupProtocol === 'consumer') await nextEvent(first, 'consumer.rebalancing')
    else
      await eventually(
        async () => first.status().state,
        state => state === 'rebalancing'
      )
    beaten.open()
    await untilEachHas(1, [first, await second])
    await broker.produce(stage.topic, spread(numbers(2, 2), 2))
    t.strictSame(await stage.handledWith(numbers(4)), numbers(4))
  })

  test(`${groupProtocol}: added partitions and a topic that is created again are read from the beginning`, async t => {
    const stage = await new Stage(t, broker).create()
    const { topic, admin } = stage
    await start(stage, { groupProtocol, metadataMaxAge: 200 })
    await admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] })
    await broker.produce(topic, spread(numbers(2), 2))
    await stage.handledWith(numbers(2))
    await broker.caughtUp(topic)
    await admin.deleteTopics({ topics: [topic] })
    await stage.create(2)
    await broker.produce(topic, spread(numbers(6, 2), 2))
    t.strictSame([...new Set(await stage.handledWith(numbers(8)))], numbers(8))
  })
}

test('a partition that stays keeps running while a revoked one waits for its handler', async t => {
  const stage = await new Stage(t, broker).create(2)
  const returned = [new Latch(), new Latch()]
  const first = await start(stage, INCREMENTAL, {
    eachMessage: payload => stage.eachMessage(payload).then(() => returned[payload.partition]!.opened)
  })
  returned[0]!.open()
  await broker.produce(stage.topic, spread(['1', '3'], 2))
  await stage.handledWith(['1'])
  const second = start(stage, INCREMENTAL)
  await nextEvent(first, 'consumer.rebalancing')
  await broker.produce(stage.topic, spread(['2'], 2))
  t.strictSame(await stage.handledWith(['2']), ['1', '2'])
  returned[1]!.open()
  t.strictSame(await untilEachHas(1, [first, await second]), [[0], [1]])
  t.strictSame(await stage.handledWith(['3']), numbers(3, 1))
  await broker.caughtUp(stage.topic)
  await first.commitOffsets([{ topic: stage.topic, partition: 1, offset: '0' }])
  t.strictSame(await stage.committed(), ['1', '2'], 'the former owner cannot rewind the partition')
})

test('a member that stops gives up its other partitions while one handler runs', async t => {
  const stage = await new Stage(t, broker).create(4)
  const returned = new Latch()
  const config = { ...INCREMENTAL, rebalanceTimeout: 3_600_000 }
  const first = await start(stage, config, { eachMessage: each => stage.eachMessage(each).then(() => returned.opened) })
  const second = await start(stage, INCREMENTAL)
  await untilEachHas(2, [first, second])
  await broker.produce(stage.topic, [{ partition: ownedBy(first)[0]!, value: '0' }])
  await stage.handledWith(['0'])
  const stopped = first.stop()
  await untilEachHas(3, [second])
  returned.open()
  await Promise.all([stopped, untilEachHas(4, [second])])
  await broker.produce(stage.topic, spread(numbers(4, 1), 4))
  t.strictSame(await stage.handledWith(numbers(5)), numbers(5))
})

for (const [groupInstanceId, groupProtocol] of [
  [undefined, 'consumer'],
  ['one', 'consumer'],
  [undefined, 'classic']
] as const) {
  test(`a killed member with the instance id ${groupInstanceId} is replaced by a ${groupProtocol} one before its session ends`, async t => {
    const killed = await new Stage(t, broker).create()
    const config = { ...INCREMENTAL, groupInstanceId, groupId: killed.topic }
    await start(killed, config)
    const socket = await new Promise<Socket>(resolve => killed.atNext('ConsumerGroupHeartbeat', resolve))
    killed.isDown = true
    socket.destroy()
    const successor = await new Stage(t, broker).create()
    const consumer = await successor.consumer({ ...config, groupProtocol })
    await consumer.subscribe({ topic: killed.topic })
    await consumer.run(successor)
    t.strictSame(await untilEachHas(2, [consumer as ExtendedConsumer]), [[0, 0]])
    killed.isDown = false
  })
}

test('offsets that arrive after a classic member of a mixed group has joined again cannot be committed', async t => {
  const stage = await new Stage(t, broker).create()
  const other = await new Stage(t, broker).create()
  const { topic } = stage
  await start(other, { ...INCREMENTAL, groupId: topic })
  const classic = await start(stage, {})
  await untilEachHas(1, [classic])
  const transaction = await (await stage.producer({ transactionalId: topic })).transaction()
  stage.atNext('TxnOffsetCommit', socket => socket.cork())
  const held = new Promise<Socket>(resolve => stage.atNext('TxnOffsetCommit', resolve))
  const topics = [{ topic, partitions: [{ partition: 0, offset: '1' }] }]
  const sent = transaction.sendOffsets({ consumerGroupId: topic, topics })
  const socket = await held
  await Promise.all([nextEvent(classic, 'consumer.group_join'), start(other, { ...INCREMENTAL, groupId: topic })])
  socket.uncork()
  await t.rejects(sent, protocolError('ILLEGAL_GENERATION'))
  await t.rejects(transaction.commit())
  await transaction.abort()
})

test('a stopped group of KIP-848 reads an added partition from its beginning', async t => {
  const stage = await new Stage(t, broker).create()
  const { topic } = stage
  await (await start(stage, INCREMENTAL)).disconnect()
  await stage.admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] })
  await broker.produce(topic, spread(['1'], 2))
  await start(stage, INCREMENTAL)
  await broker.produce(topic, spread(['3'], 2))
  t.strictSame(await stage.handledWith(['3']), ['1', '3'])
})

test('a group changes its protocol and back by replacing its members', async t => {
  const stage = await new Stage(t, broker).create(4)
  const members = await Promise.all([start(stage, {}), start(stage, {})])
  for (const [step, config] of [INCREMENTAL, INCREMENTAL, {}, {}].entries()) {
    const write = () => broker.produce(stage.topic, spread(numbers(40, 40 * step), 4))
    // As in Kafka, the change back to a classic group refuses the commits of members that lack the latest epoch.
    const isChangeBack = step === 3
    const isCommitted = (offsets: string[]): boolean => offsets.every(each => each === '30')
    if (isChangeBack) await eventually(() => stage.committed(), isCommitted)
    const written = isChangeBack || write()
    members.push(await start(stage, config))
    await Promise.all([members.shift()!.disconnect(), written])
    await untilEachHas(2, members)
    if (isChangeBack) await write()
  }
  t.strictSame(await stage.handledWith(numbers(160)), numbers(160))
})

test('a custom assigner and a cluster without the protocol are errors at the start', async t => {
  const stage = await new Stage(t, broker).create()
  const custom: plain.PartitionAssigner = context => plain.PartitionAssigners.roundRobin(context)
  await t.rejects(start(stage, { ...INCREMENTAL, partitionAssigners: [custom] }), /the broker assigns/)
  await t.rejects(start(stage, { groupProtocol: 'new' as never }), /'classic' or 'consumer'/)
  broker.faults.fail('ConsumerGroupHeartbeat', 'UNSUPPORTED_VERSION')
  await t.rejects(start(stage, INCREMENTAL), /needs moldau, or Apache Kafka 4/)
})

test('pauses and seeks outlast a restart, and can be changed during it', async t => {
  const stage = await new Stage(t, broker).create(3)
  const { topic } = stage
  await broker.produce(topic, spread(['0'], 3))
  const consumer = await start(
    stage,
    { retry: { retries: 0 } },
    {
      autoCommit: false,
      eachMessage: payload => (stage.joins === 1 ? Promise.reject(new Error('down')) : stage.eachMessage(payload))
    }
  )
  consumer.pause([{ topic, partitions: [1, 2] }])
  await broker.produce(topic, spread(['1', '2'], 3))
  consumer.seek({ topic, partition: 0, offset: '0' })
  await nextEvent(consumer, 'consumer.crash')
  consumer.resume([{ topic, partitions: [2] }])
  t.strictSame([consumer.status().state, consumer.paused()], ['restarting', [{ topic, partitions: [1] }]])
  t.strictSame(await stage.handledWith(['0', '2']), ['0', '2'])
  const status = await eventually(
    async () => consumer.status(),
    each => each.lag === 1 && each.partitions[1]?.lag === 1
  )
  t.strictSame(status.partitions[1], {
    topic,
    partition: 1,
    paused: true,
    position: '0',
    lag: 1,
    lastProgressAt: null,
    failure: null
  })
  t.type(status.lastProgressAt, 'number')
  await consumer.stop()
  t.strictSame(consumer.status(), { ...status, state: 'stopped', partitions: [], lag: 0 })
})

for (const caller of ['handler', 'consumer'] as const) {
  test(`a restart ends the pause that the failing handler has set through its ${caller}`, async t => {
    const stage = await new Stage(t, broker).create()
    const consumer = await start(
      stage,
      { retry: { retries: 0 } },
      {
        async eachMessage(payload) {
          if (stage.joins > 1) return await stage.eachMessage(payload)
          await stage.memberCount()
          if (caller === 'handler') payload.pause()
          else consumer.pause([{ topic: stage.topic }])
          throw new Error('down')
        }
      }
    )
    await broker.produce(stage.topic, ['0'])
    await stage.until(() => stage.joins === 2)
    t.strictSame(consumer.paused(), [])
  })
}

test('a member that stops keeps its subscription, unless its broker is moldau', async t => {
  const standard = await startBroker({ settings: { 'moldau.kafkajs.workarounds.enable': false } })
  const stage = await new Stage(t, standard).create()
  t.teardown(() => standard.stop())
  const returned = new Latch()
  const consumer = await start(stage, INCREMENTAL, {
    eachMessage: each => stage.eachMessage(each).then(() => returned.opened)
  })
  await standard.produce(stage.topic, ['0'])
  await stage.handledWith(['0'])
  const stopped = consumer.disconnect()
  await nextEvent(consumer, 'consumer.heartbeat', 2)
  const { members } = await consumer.describeGroup()
  returned.open()
  await stopped
  t.strictSame(plain.AssignerProtocol.MemberMetadata.decode(members[0]!.memberMetadata)?.topics, [stage.topic])
})

test('heartbeats continue after fake timers that never fire', async t => {
  const stage = await new Stage(t, broker).create()
  const consumer = await start(stage, {})
  const real = globalThis.setTimeout
  globalThis.setTimeout = (() => real(() => {}, 0)) as never
  await nextEvent(consumer, 'consumer.heartbeat')
  await new Promise(setImmediate)
  globalThis.setTimeout = real
  await t.resolves(nextEvent(consumer, 'consumer.heartbeat', 2))
})

test("the function that a handler's pause() returns also works after a restart", async t => {
  const stage = await new Stage(t, broker).create()
  let resume: (() => void) | undefined
  await start(
    stage,
    { retry: { retries: 0 } },
    {
      async eachMessage(payload) {
        if (resume !== undefined) return await stage.eachMessage(payload)
        resume = payload.pause()
        throw new Error('down')
      }
    }
  )
  await broker.produce(stage.topic, ['0'])
  await stage.until(() => stage.joins === 2)
  resume!()
  t.strictSame(await stage.handledWith(['0']), ['0'])
})

test('maxBatchRecords limits eachBatch, also when a batch is repeated', async t => {
  const stage = await new Stage(t, broker).create()
  const batches: string[] = []
  await start(
    stage,
    { maxBatchRecords: 3 },
    {
      async eachBatch({ batch }) {
        if (batches.push(batch.messages.map(each => each.value).join('')) === 2) throw new Error('down')
      }
    }
  )
  await (await stage.producer()).put(numbers(10))
  await broker.caughtUp(stage.topic)
  t.strictSame(batches, ['012', '345', '345', '678', '9'])
})
