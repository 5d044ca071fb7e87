// What add() does while a partition or a topic is unavailable, and which requests it waits for.
import { test } from 'tap'
import { queue } from '../../../clients/index.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { requestDeletion } from '../../../clients/operations/requests/topic-changes.ts'
import { topicsOf } from '../../../clients/operations/requests/topics.ts'
import { whenKnown } from '../../../clients/operations/topics.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { partitionOfKey } from '../../../protocol/records/partitioner.ts'
import { startCluster } from '../../harness/brokers.ts'
import { eventually, until } from '../../harness/waiting.ts'
import { brokerWith } from '../commands/command-process.ts'
import { numbers } from './stage.ts'

const keyFor = (partition: number): string =>
  numbers(20).find(key => partitionOfKey(Buffer.from(key), 2) === partition)!

test('a partition without a leader delays only the jobs with its keys', async t => {
  const cluster = await startCluster()
  const remote = await Remote.connect({ addresses: parseAddresses(cluster.bootstrap, 'test') })
  const jobs = queue('mails', { group: 'senders', bootstrap: cluster.bootstrap })
  t.teardown(async () => {
    await jobs.close()
    remote.close()
    await cluster.stop()
  })
  const assignments = [3, 1].map((nodeId, partitionIndex) => ({ partitionIndex, brokerIds: [nodeId] }))
  const topics = [{ name: 'mails', numPartitions: -1, replicationFactor: -1, assignments }]
  await remote.any(createTopics, { topics, timeoutMs: 10_000 })
  await whenKnown(remote, 'mails')
  // After one job for each partition, it is the turn of partition 0 again.
  for (const each of ['a', 'b']) await jobs.add(each)
  await cluster.kill(3)
  for (const nodeId of [1, 2]) {
    const client = await remote.another({
      addresses: parseAddresses(cluster.bootstrap.split(',')[nodeId - 1]!, 'test')
    })
    await until(async () => (await topicsOf(client, ['mails']))[0]!.partitions[0]!.leader < 0)
    client.close()
  }
  for (const each of ['c', 'd']) await t.resolves(jobs.add(each), 'a job without a key')
  const stored: string[] = []
  const add = (value: string, partition: number) =>
    jobs.add(value, { key: keyFor(partition) }).then(() => stored.push(value))
  const waiting = add('e', 0)
  for (const each of ['f', 'g']) await add(each, 1)
  await cluster.restart(3)
  await waiting
  t.strictSame(stored, ['f', 'g', 'e'])
})

test('on one broker', async t => {
  const { broker, remote } = await brokerWith(t, { mails: 1, calls: 1, rare: 1, orders: 2 })
  const queueOf = (...topics: string[]) => {
    const jobs = queue(topics, { group: 'workers', bootstrap: broker.bootstrap })
    t.teardown(() => jobs.close())
    return jobs
  }
  const outcomes = (calls: Promise<void>[]) =>
    Promise.all(calls.map(each => each.then(() => 'stored').catch(error => error.code)))

  await t.test('a deleted topic fails only its own calls', async t => {
    const jobs = queueOf('mails', 'calls')
    await jobs.addAll(['mails', 'calls'].map(topic => ({ topic, value: 'first' })))
    await requestDeletion(remote, { topicNames: ['calls'], timeoutMs: 10_000 })
    await eventually(
      () => topicsOf(remote, null),
      all => !all.some(each => each.name === 'calls')
    )
    // The leader refuses the first job for a topic. The second one is refused before it is sent.
    for (const topic of ['calls', 'calls']) {
      const calls = ['mails', topic, 'mails'].map(each => jobs.add('next', { topic: each }))
      t.strictSame(await outcomes(calls), ['stored', 'ERR_UNKNOWN_NAME', 'stored'])
    }
  })

  await t.test('a job that fails takes the later jobs of its partition with it', async t => {
    const jobs = queueOf('orders')
    const add = (value: string) => jobs.add(value, { key: 'customer' })
    await add('first')
    broker.faults.fail('Produce', 'TOPIC_AUTHORIZATION_FAILED')
    // Each of these jobs fills a batch, so the fault does not reach the later ones.
    const failed = ['a', 'b', 'c'].map(each => add(each.repeat(30_000)))
    t.strictSame(await outcomes(failed), Array(3).fill('ERR_REQUEST_FAILED'))
    await add('last')
    t.strictSame(
      (await broker.records('orders')).map(each => String(each.value)),
      ['first', 'last']
    )
  })

  await t.test('a rare job without a key does not wait for metadata', async t => {
    const jobs = queueOf('rare')
    await jobs.add('first')
    const now = performance.now.bind(performance)
    // Not undone, because this clock must never go back.
    performance.now = () => now() + 2000
    broker.faults.fail('Metadata', 'TOPIC_AUTHORIZATION_FAILED', { times: Number.POSITIVE_INFINITY })
    t.teardown(() => broker.faults.clear())
    await t.resolves(jobs.add('second'))
  })
})
