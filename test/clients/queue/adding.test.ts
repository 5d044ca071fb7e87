// What add() resolves with, what it does while a partition or a topic is unavailable, and which requests it waits for.
import { test } from 'tap'
import { Connection } from '../../../clients/cluster/connection.ts'
import { type JobPosition, queue } from '../../../clients/index.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { alterSettings, ofTopic } from '../../../clients/operations/requests/configs.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { requestDeletion } from '../../../clients/operations/requests/topic-changes.ts'
import { topicsOf } from '../../../clients/operations/requests/topics.ts'
import { whenKnown } from '../../../clients/operations/topics.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { partitionOfKey } from '../../../protocol/records/partitioner.ts'
import { startBroker, startCluster } from '../../harness/brokers.ts'
import { eventually, until } from '../../harness/waiting.ts'
import { brokerWith } from '../commands/command-process.ts'
import { numbers, QUEUE_SETTINGS, Stage } from './stage.ts'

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
  const { broker, remote } = await brokerWith(
    t,
    { mails: 1, calls: 1, rare: 1, orders: 2, placed: 3, small: 1 },
    { settings: QUEUE_SETTINGS }
  )
  const queueOf = (...topics: string[]) => {
    const jobs = queue(topics, { brokers: [broker.bootstrap] })
    t.teardown(() => jobs.close())
    return jobs
  }
  const outcomes = (calls: Promise<unknown>[]) =>
    Promise.all(calls.map(each => each.then(() => 'stored').catch(error => error.code)))

  const firstJobOf = async (topic: string, warnings: string[] = []): Promise<string | undefined> => {
    const onWarning = ({ message }: Error) => warnings.push(message)
    for await (const job of queue(topic, { group: topic, bootstrap: broker.bootstrap, onWarning })) {
      await job.accept()
      return job.text ?? undefined
    }
    return undefined
  }
  const valuesAt = async (positions: readonly JobPosition[]): Promise<string[]> => {
    const values = new Map<string, string>()
    for (const topic of new Set(positions.map(each => each.topic)))
      for (const each of await broker.records(topic))
        values.set(`${topic} ${each.partition} ${each.offset}`, String(each.value))
    return positions.map(({ topic, partition, offset }) => values.get(`${topic} ${partition} ${offset}`)!)
  }

  await t.test('the first job creates its topic, and waits for the first worker', async t => {
    t.strictSame(await queueOf('new').add('tea'), { topic: 'new', partition: 0, offset: 0 })
    t.equal(await firstJobOf('new'), 'tea')
  })

  await t.test('a worker that starts first creates the topic, and says so', async t => {
    const warnings: string[] = []
    const first = firstJobOf('ordres', warnings)
    await until(async () => warnings.length > 0)
    await queueOf('ordres').add('tea')
    t.equal(await first, 'tea')
    t.strictSame(warnings, ["created topic ordres: there is no topic 'ordres'; did you mean 'orders'?"])
    await t.rejects(firstJobOf('dlq.billing'), { code: 'ERR_UNKNOWN_NAME' }, 'but not a topic for dead letters')
  })

  await t.test('only a worker and a delay need a group', async t => {
    const jobs = queueOf('mails')
    await t.rejects(jobs.add('a', { delayMs: 1000 }), /a delayed job needs the option 'group'/)
    await t.rejects(jobs.run(String), /a worker needs the option 'group'/)
    t.strictSame(await jobs.addAll([]), [])
  })

  await t.test('positions are right after retries and duplicates', async t => {
    const jobs = queueOf('placed', 'mails')
    const values = numbers(300).map(each => each.padEnd(1000, 'é'))
    const all = values.map((value, n) => ({ value, topic: n % 7 ? 'placed' : 'mails', key: n % 5 ? `${n}` : null }))
    const { send } = Connection.prototype
    let count = 0
    const lose = () => Promise.reject(new MoldauError('ERR_DISCONNECTED', 'the response is lost'))
    Connection.prototype.send = function (this: Connection, ...args: Parameters<typeof send>) {
      const response = send.apply(this, args)
      return args[0].key === produce.key && [2, 3, 7].includes(++count) ? response.then(lose) : response
    } as typeof send
    t.teardown(() => void Object.assign(Connection.prototype, { send }))
    broker.faults.fail('Produce', 'NOT_LEADER_OR_FOLLOWER')
    const singles = all.slice(0, 100).map(({ value, ...options }) => jobs.add(value, options))
    const positions = (await Promise.all([...singles, jobs.addAll(all.slice(100))])).flat()
    t.ok(count > 7)
    t.strictSame(await valuesAt(positions), values)
    t.equal((await broker.records('placed')).length, all.filter(each => each.topic === 'placed').length)
  })

  await t.test('positions are right after a batch was split', async t => {
    await alterSettings(remote, ofTopic('small'), [{ name: 'max.message.bytes', value: '2000' }], [])
    const jobs = queueOf('small')
    await until(async () => (await outcomes([jobs.add('x'.repeat(3000))]))[0] !== 'stored', 'the limit')
    const values = numbers(40).map(each => each.padEnd(300))
    const before = jobs.addAll(values.slice(0, 20).map(value => ({ value })))
    const refused = t.rejects(jobs.add('x'.repeat(3000)), /a record of \d+ bytes/)
    const positions = (await Promise.all([before, ...values.slice(20).map(each => jobs.add(each))])).flat()
    await refused
    t.strictSame(await valuesAt(positions), values)
  })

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

test('queues that add one job each spread them over the partitions', async t => {
  const broker = await startBroker({ settings: QUEUE_SETTINGS })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'mails', async stage => {
    await stage.fill([], 3)
    const used = new Set<number>()
    // A random choice misses one of three partitions with a probability below 1e-17.
    for (let count = 0; count < 100 && used.size < 3; count++) used.add((await stage.queue().add('mail')).partition)
    t.equal(used.size, 3)
  })
})
