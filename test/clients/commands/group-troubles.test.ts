// The troubles of groups on real logs, as the commands and the metrics show them.

import { test } from 'tap'
import { GroupMetrics, groupPieces } from '../../../broker/metrics/groups.ts'
import { judgeFromOutside } from '../../../clients/operations/group-troubles/from-outside.ts'
import { verdictOf } from '../../../clients/operations/group-troubles/verdicts.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { firstCode } from '../../../clients/operations/requests/groups.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { startCluster } from '../../harness/brokers.ts'
import { shows } from '../../harness/shows.ts'
import { stockKafka } from '../../harness/stock-kafkajs.ts'
import { eventually } from '../../harness/waiting.ts'
import { run } from './command-process.ts'

const settings = {
  'group.initial.rebalance.delay.ms': 0,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1
}
const PARTITIONS = [0, 1, 2]
const messages = PARTITIONS.map(partition => ({ partition, value: 'x' }))

test('troubles are found in partitions with and without a replica on the coordinator', async t => {
  const cluster = await startCluster({ settings })
  const remote = await Remote.connect({ addresses: parseAddresses(cluster.bootstrap, 'test') })
  t.teardown(async () => {
    remote.close()
    await cluster.stop()
  })
  const kafka = stockKafka(t, cluster)
  const admin = kafka.admin()
  const producer = kafka.producer({ transactionalId: 'writer' })
  await Promise.all([admin.connect(), producer.connect()])
  const replicaAssignment = PARTITIONS.map(partition => ({ partition, replicas: [partition + 1] }))
  await admin.createTopics({ topics: ['orders', 'parcels'].map(topic => ({ topic, replicaAssignment })) })
  const write = async (topic: string) => {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages })
    return transaction
  }
  const stableAt = (topic: string, end: number) =>
    eventually(
      () => admin.fetchTopicOffsets(topic),
      all => all.every(each => Number(each.high) === end)
    )
  const moldau = async (...args: string[]) => (await run(cluster, args)).out.toString()

  await t.test('only a committed record can be the one at which a group fails', async t => {
    await (await write('orders')).abort()
    const open = await write('orders')
    const failTwice = async () => {
      for (let times = 0; times < 2; times++) {
        const member = await GroupMember.open(remote, 'billing', ['orders'])
        for (const each of (await member.join()).partitions) member.position({ ...each, offset: 0 })
        await member.commit()
        await member.leave()
      }
      return (await verdictOf(remote, 'billing')).troubles
    }
    t.strictSame(await failTwice(), [])
    await open.commit()
    await stableAt('orders', 4)
    shows(t, await failTwice(), [{ kind: 'failing-record', partitions: PARTITIONS.map(() => ({ offset: 2 })) }])
    t.match(
      await moldau('group', 'describe', 'billing'),
      /orders-0 at offset 2.*\n.*consume orders -p 0 --from 2 -n 100 /
    )
  })

  await t.test('two kafkajs services with one group id', async t => {
    await (await write('parcels')).commit()
    await stableAt('parcels', 2)
    for (const topic of ['orders', 'parcels']) {
      const consumer = kafka.consumer({ groupId: 'backend', heartbeatInterval: 100, maxWaitTimeInMs: 100 })
      await consumer.subscribe({ topic })
      await consumer.run({ eachMessage: async () => {} })
    }
    t.match(await moldau('doctor'), /^warning group backend has members with different subscriptions.*\n.*groupId/m)
    t.match(await moldau('group', 'list'), /backend +Stable +classic +2 +[1-9]\d* +different-subscriptions,unassigned/)
    const measured = await Promise.all(cluster.nodes.map(each => new GroupMetrics().read(each.broker!.services)))
    const metrics = [...groupPieces(measured.flat())].join('')
    t.match(metrics, 'moldau_group_trouble{consumergroup="backend",trouble="unassigned"} 1\n')
    t.match(metrics, 'kafka_consumergroup_lag_sum{consumergroup="backend",topic="parcels"} 6\n')
    t.notMatch(metrics, 'current_offset{consumergroup="backend",topic="parcels"')
  })

  await t.test('a kafkajs group that begins at the start has lag before its first commit', async t => {
    const consumer = cluster.kafka({ clientId: 'audit' }).consumer({ groupId: 'audit', maxWaitTimeInMs: 100 })
    await consumer.subscribe({ topic: 'parcels', fromBeginning: true })
    await consumer.run({ autoCommit: false, eachMessage: async () => {} })
    const { uncommitted } = await eventually(
      () => verdictOf(remote, 'audit'),
      each => each.uncommitted.length === 3
    )
    shows(
      t,
      uncommitted,
      PARTITIONS.map(partition => ({ partition, offset: 0 }))
    )
  })

  await t.test('a group whose members have left before their first commit gets a hint', async t => {
    const member = await GroupMember.open(remote, 'crashed', ['orders'])
    await member.join()
    await member.leave()
    t.match(await moldau('group', 'describe', 'crashed'), /Empty, 0 members.*\nno committed offsets; .* crash/)
  })

  await t.test('the commands judge the groups of a coordinator that gives no verdict', async t => {
    await admin.deleteTopicRecords({ topic: 'orders', partitions: [{ partition: 0, offset: '3' }] })
    const { groups } = await remote.toCoordinator(
      'backend',
      describeGroups,
      { groups: ['backend', 'billing'] },
      firstCode
    )
    const kinds = [...(await judgeFromOutside(remote, groups)).values()].map(each => each.troubles.map(one => one.kind))
    t.strictSame(kinds, [['different-subscriptions', 'unassigned'], ['deleted-unread']])
  })
})
