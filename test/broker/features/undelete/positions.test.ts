// What groups, queues and transactions see of an undeleted topic, on the broker of the test kit.
import { test } from 'tap'
import { deletedTopics, undeleteTopic } from '../../../../clients/operations/deleted-topics.ts'
import { deleteEach } from '../../../../clients/operations/topics.ts'
import { queue } from '../../../../clients/queue/queue.ts'
import { brokerWith } from '../../../clients/commands/command-process.ts'
import { shows } from '../../../harness/shows.ts'
import { stockKafka } from '../../../harness/stock-kafkajs.ts'
import { until } from '../../../harness/waiting.ts'

test('a queue delivers only what was not finished, under the new name', async t => {
  const { broker, remote } = await brokerWith(t, { jobs: 1 })
  await broker.produce('jobs', ['a', 'b'])
  const takeOne = async (topic: string): Promise<string | null> => {
    for await (const job of queue(topic, { group: 'kitchen', bootstrap: broker.bootstrap })) {
      await job.accept()
      return job.text
    }
    return null
  }
  t.equal(await takeOne('jobs'), 'a')
  await deleteEach(remote, ['jobs'])
  await broker.advance('1h')
  await undeleteTopic(remote, { name: 'jobs', newName: 'work' })
  t.equal(await takeOne('work'), 'b')
})

test('a transaction that is committed after the deletion has its records and its offsets', async t => {
  const { broker, remote } = await brokerWith(t, { input: 1, output: 1 })
  const producer = stockKafka(t, broker).producer({ transactionalId: 'copy' })
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'output', messages: [{ value: 'result' }] })
  await transaction.sendOffsets({
    consumerGroupId: 'copy',
    topics: [{ topic: 'input', partitions: [{ partition: 0, offset: '7' }] }]
  })
  await deleteEach(remote, ['input', 'output'])
  await t.rejects(undeleteTopic(remote, { name: 'output' }), /a transaction that was open at the deletion/)
  await transaction.commit()
  // A new producer of this id waits until the transaction is complete.
  const next = stockKafka(t, broker).producer({ transactionalId: 'copy' })
  await next.connect()
  await next.transaction()
  await undeleteTopic(remote, { name: 'output' })
  await undeleteTopic(remote, { name: 'input', newName: 'source' })
  await broker.produce('output', ['later'])
  shows(t, await broker.records('output'), [{ text: 'result' }, { text: 'later' }])
  const admin = broker.kafka().admin()
  await admin.connect()
  shows(t, await admin.fetchOffsets({ groupId: 'copy' }), [{ topic: 'source', partitions: [{ offset: '7' }] }])
})

test('a soft-deleted topic expires with the time of the test kit', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 1 })
  await deleteEach(remote, ['orders'])
  shows(t, await deletedTopics(remote), [{ name: 'orders' }])
  await broker.advance('25h')
  await until(async () => (await deletedTopics(remote)).length === 0, 'the topic to expire')
})

test('with a retention of 0 nothing is kept', async t => {
  const { remote } = await brokerWith(t, { orders: 1 }, { settings: { 'moldau.deleted.topics.retention.ms': 0 } })
  await deleteEach(remote, ['orders'])
  t.strictSame(await deletedTopics(remote), [])
})
