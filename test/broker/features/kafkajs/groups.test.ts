// A group of kafkajs skips nothing, and rebalances only when its members or its partitions change.
import { test } from 'tap'
import { startIn } from '../../../../broker/features/kafkajs/start-offsets.ts'
import { CONSUMER_OFFSETS } from '../../../../protocol/constants.ts'
import { joinGroup } from '../../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../protocol/messages/leave-group.ts'
import { syncGroup } from '../../../../protocol/messages/sync-group.ts'
import { stockKafka } from '../../../harness/stock-kafkajs.ts'
import { until } from '../../../harness/waiting.ts'
import { Brokers, type Member, SPREAD, toEach, valuesOf } from './fixture.ts'

test('groups', async t => {
  const brokers = await Brokers.start(t)
  const { cluster } = brokers
  const admin = cluster.kafka().admin()
  const groups = () => brokers.services(brokers.state(CONSUMER_OFFSETS)!.leader).groups
  const readBy = async (name: string, ...members: Member[]): Promise<string[]> => {
    const all = () => members.flatMap(each => each.read).sort()
    await until(() => valuesOf(name).every(each => all().includes(each)), name)
    return all()
  }
  const filled = async (topic: string): Promise<void> => {
    await brokers.create(topic, SPREAD)
    await cluster.produce(topic, toEach('old'))
  }

  await t.test('a member notices no move of a leader, a replica or its coordinator', async t => {
    await filled('moved')
    const member = await brokers.member('moved')
    const moves = {
      a: () => brokers.move('moved', [2, 3, 1]),
      b: () => brokers.move('moved', [3, 2]),
      c: () => brokers.moveToNext(CONSUMER_OFFSETS)
    }
    for (const [name, move] of Object.entries(moves)) {
      await move()
      await cluster.produce('moved', toEach(name))
      await readBy(name, member)
    }
    await until(() => groups().offsetOf('moved', 'moved', 0)?.offset === 4, 'the commit')
    t.strictSame([member.read.sort(), member.joins], [valuesOf('a', 'b', 'c'), 1])
    await member.consumer.disconnect()
  })

  await t.test('a rebalance keeps the position in partitions without a commit', async t => {
    await filled('joined')
    const first = await brokers.member('joined')
    first.consumer.pause([{ topic: 'joined' }])
    t.strictSame(await admin.fetchOffsets({ groupId: 'joined' }), [], 'a start is not shown as a commit')
    await cluster.produce('joined', toEach('a'))
    const second = await brokers.member('joined')
    first.consumer.resume([{ topic: 'joined' }])
    await cluster.produce('joined', toEach('b'))
    t.strictSame(await readBy('b', first, second), valuesOf('a', 'b'))
    await Promise.all([first, second].map(each => each.consumer.disconnect()))
  })

  for (const autoCommit of [true, false]) {
    await t.test(
      `after a restart, a group ${autoCommit ? 'continues' : 'that commits nothing begins anew'}`,
      async t => {
        const topic = `restarted-${autoCommit}`
        await filled(topic)
        const before = await brokers.member(topic, { autoCommit })
        await cluster.produce(topic, [{ partition: 0, value: 'first' }])
        await until(() => before.read.length > 0, 'the first record')
        await before.consumer.disconnect()
        await brokers.moveToNext(CONSUMER_OFFSETS)
        await cluster.produce(topic, toEach('a'))
        const after = await brokers.member(topic, { autoCommit })
        await cluster.produce(topic, toEach('b'))
        t.strictSame(await readBy('b', after), autoCommit ? valuesOf('a', 'b') : valuesOf('b'))
        await after.consumer.disconnect()
      }
    )
  }

  await t.test('a group that reads from the beginning gets no start', async t => {
    await filled('whole')
    const member = await brokers.member('whole', { autoCommit: false }, true)
    t.equal(groups().offsetCountOf('whole'), 0)
    await member.consumer.disconnect()
  })

  await t.test('added partitions are read from their beginning', async t => {
    await brokers.create('grown', SPREAD.slice(0, 1))
    let release: (() => void) | undefined
    const read: string[] = []
    const member = await brokers.member('grown', {
      eachMessage: async ({ message }) => {
        if (release) read.push(String(message.value))
        else
          await new Promise<void>(resolve => {
            release = resolve
          })
      }
    })
    await cluster.produce('grown', ['holds the member up'])
    await until(() => release, 'the handler')
    await admin.createPartitions({ topicPartitions: [{ topic: 'grown', count: 3 }] })
    await until(() => [1, 2, 3].every(id => brokers.state('grown', 2, id)), 'the partitions')
    await cluster.produce('grown', toEach('a'))
    release?.()
    t.strictSame(await readBy('a', { ...member, read }), valuesOf('a'))
    t.ok(
      groups()
        .historyOf('grown')
        .some(each => each.reason === 'partitions were added: grown has 3')
    )
    await member.consumer.disconnect()
  })

  await t.test('so are those that are added while the group is stopped', async t => {
    await admin.createPartitions({ topicPartitions: [{ topic: 'grown', count: 4 }] })
    await until(() => [1, 2, 3].every(id => brokers.state('grown', 3, id)), 'the partition')
    await cluster.produce('grown', [{ partition: 3, value: 'early' }])
    const { read, consumer } = await brokers.member('grown')
    await cluster.produce('grown', [{ partition: 3, value: 'late' }])
    await until(() => read.includes('late'), 'the last record')
    t.strictSame(read, ['early', 'late'])
    await consumer.disconnect()
  })

  await t.test('a member hears of added partitions without a heartbeat, and skips nothing', async t => {
    await brokers.create('told', [...SPREAD, ...SPREAD])
    const read: string[] = []
    let heartbeats = 0
    const consumer = stockKafka(t, cluster).consumer({
      groupId: 'told',
      sessionTimeout: 120_000,
      heartbeatInterval: 100_000
    })
    consumer.on(consumer.events.HEARTBEAT, () => heartbeats++)
    await consumer.subscribe({ topic: 'told' })
    await consumer.run({ eachMessage: async ({ message }) => void read.push(String(message.value)) })
    consumer.pause([{ topic: 'told', partitions: [0] }])
    await new Promise(resolve => consumer.on(consumer.events.FETCH, resolve))
    await cluster.produce('told', [{ partition: 0, value: 'not committed' }])
    await admin.createPartitions({ topicPartitions: [{ topic: 'told', count: 7 }] })
    await until(() => [1, 2, 3].every(id => brokers.state('told', 6, id)), 'the partition')
    await cluster.produce('told', [{ partition: 6, value: 'added' }])
    await until(() => read.includes('added'), 'the added partition')
    consumer.resume([{ topic: 'told', partitions: [0] }])
    await cluster.produce('told', [{ partition: 0, value: 'last' }])
    await until(() => read.includes('last'), 'the last record')
    t.strictSame([read, heartbeats], [['added', 'not committed', 'last'], 0])
    await consumer.disconnect()
  })

  await t.test('two joins of one member on one connection both succeed', async t => {
    const request = { groupId: 'twice', sessionTimeoutMs: 60_000, protocolType: 'jobs', protocols: [{ name: 'any' }] }
    const open = () => brokers.open(brokers.state(CONSUMER_OFFSETS)!.leader)
    const one = await open()
    const other = await open()
    const first = { ...request, memberId: (await one.send(joinGroup, 5, request)).memberId }
    await one.send(joinGroup, 5, first)
    const second = { ...request, memberId: (await other.send(joinGroup, 5, request)).memberId }
    const joins = Promise.all([other.send(joinGroup, 5, second), other.send(joinGroup, 5, second)])
    await until(() => groups().sizeOf('twice') === 2, 'the second member')
    await one.send(joinGroup, 5, first)
    t.strictSame(
      (await joins).map(each => each.errorCode),
      [0, 0]
    )
  })

  await t.test('the fetchers of a removed member join as one member', async t => {
    const request = { groupId: 'removed', sessionTimeoutMs: 60_000, protocolType: 'jobs', protocols: [{ name: 'any' }] }
    const connection = await brokers.open(brokers.state(CONSUMER_OFFSETS)!.leader)
    const joinAs = async (memberId: string) => (await connection.send(joinGroup, 5, { ...request, memberId })).memberId
    const ids = new Set<string>()
    await joinAs('unknown')
    for (const removals of [1, 2]) {
      const given = await Promise.all(['', '', ''].map(joinAs))
      for (const each of given) ids.add(each)
      t.equal(ids.size, removals)
      await connection.send(leaveGroup, 3, { groupId: 'removed', members: [{ memberId: given[0]! }] })
    }
  })

  await t.test('a member gets the offsets of a transaction that is ending', async t => {
    await filled('exact')
    const producer = stockKafka(t, cluster).producer({ idempotent: true, transactionalId: 'exact' })
    await producer.connect()
    const transaction = await producer.transaction()
    const partitions = [0, 1, 2].map(partition => ({ partition, offset: '1' }))
    await transaction.sendOffsets({ consumerGroupId: 'exact', topics: [{ topic: 'exact', partitions }] })
    const joining = brokers.member('exact', {}, true)
    await until(() => groups().historyOf('exact').at(-1)?.to === 'Stable', 'the assignment')
    await transaction.commit()
    await cluster.produce('exact', toEach('a'))
    t.strictSame(await readBy('a', await joining), valuesOf('a'))
  })

  await t.test('a restarted program does not wait for the session of its former self', async t => {
    const timeouts = { sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 600_000 }
    const request = { groupId: 'killed', ...timeouts, protocolType: 'jobs', protocols: [{ name: 'any' }] }
    const join = async () => {
      const connection = await brokers.open(brokers.state(CONSUMER_OFFSETS)!.leader)
      const { memberId } = await connection.send(joinGroup, 5, request)
      return { connection, ...(await connection.send(joinGroup, 5, { ...request, memberId })) }
    }
    const { connection, memberId, generationId } = await join()
    await connection.send(syncGroup, 3, { groupId: 'killed', memberId, generationId })
    groups().storeStartOffsets('killed', [{ topic: 'moved', partition: 0, offset: 1 }])
    t.equal(groups().offsetCountOf('killed'), 1)
    await connection.close()
    await cluster.advance('10s')
    t.equal(groups().sizeOf('killed'), 1, 'the end of a connection alone removes nobody')
    const next = await join()
    t.equal(next.members.length, 1)
    await next.connection.send(syncGroup, 3, { ...next, groupId: 'killed' })
    t.equal(groups().offsetCountOf('killed'), 0, 'without a commit, it begins anew')
  })
})

test('the start of a member among consumers with the same name', async t => {
  const [end, beginning] = [true, false].map(isLatest => (offset: number) => ({ offset, isLatest }))
  t.equal(startIn([end!(7), end!(5)]), 5)
  t.equal(startIn([beginning!(0)]), null)
  t.equal(startIn([beginning!(0), end!(5)]), null)
  t.equal(startIn([beginning!(5), end!(5)]), 5)
})
