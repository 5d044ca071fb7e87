// Writes the archives for data/replaced-topics.test.ts.

import { startMoldau } from '../../harness/processes.ts'
import { startWithStore } from '../data/brokers.ts'
import { produce, range, send } from '../data/records.ts'
import { pointInTime } from '../point-in-time.ts'
import { retry } from '../retries.ts'
import { waitForMarker } from './payments.ts'
import type { Writer } from './workspace.ts'

export const writeReplacedTopics: Writer = async (t, workspace) => {
  const broker = await startWithStore(t, workspace.directory)
  await broker.ok('topic create events orders prices -p 1 --set max.message.bytes=2000000')
  for (const topic of ['events', 'orders', 'prices']) await produce(broker, topic, range(0, 20))
  for (const topic of ['events', 'orders']) await broker.ok(`group seek billing --create --topic ${topic} --to 20`)
  await broker.ok('store backup')
  const good = await pointInTime()
  await broker.ok('produce prices', 'wrong')
  await broker.ok(`restore --topic prices --at ${good} --replace --drop-until now`)
  await broker.ok('topic delete events orders')
  await broker.ok('topic create events orders -p 1')
  for (const topic of ['events', 'orders']) {
    await produce(broker, topic, range(20, 30))
    await broker.ok(`group seek billing --topic ${topic} --to 4`)
  }
  await broker.ok('topic undelete events --replace')

  // The replacement of `orders` is killed while it waits for an open transaction.
  const producer = await broker.producer({ transactionalId: 'teller', transactionTimeout: 600_000 })
  const open = await producer.transaction()
  await send(open, 'orders', [30])
  const interrupted = startMoldau(['topic', 'undelete', 'orders', '--replace', '-b', broker.bootstrap])
  const admin = await broker.admin()
  await retry(
    () => admin.fetchTopicOffsets('orders.moldau-staged'),
    ([partition]) => partition?.high === '30'
  )
  await interrupted.kill()
  await open.commit()
  await retry(() => broker.ok('store backup'))
  const deleted = await broker.json<{ topic: string; topicId: string }[]>('topic list --deleted')
  await broker.kill()
  workspace.save('facts.json', { deleted: deleted.map(({ topic, topicId }) => ({ topic, topicId })) })
  workspace.pack('replaced-topics.tgz', 'data', 'bucket', 'facts.json')
}

/** A transaction in `orders` is open in the snapshot at `good`, and is committed before the topic is trimmed. `prices` is
 *  replaced from two snapshots, neither of which has the offsets 10 to 14. */
export const writeLaterSnapshots: Writer = async (t, workspace) => {
  const broker = await startWithStore(t, workspace.directory, 'data', { 'moldau.remote.backup.interval.ms': 3_600_000 })
  await broker.ok('topic create orders prices -p 1 --set segment.ms=36500d')
  for (const topic of ['orders', 'prices']) await produce(broker, topic, range(0, 10))
  const producer = await broker.producer({ transactionalId: 'teller', transactionTimeout: 600_000 })
  const open = await producer.transaction()
  await send(open, 'orders', [10, 11])
  await broker.ok('store backup')
  const good = await pointInTime()
  await open.commit()
  await waitForMarker(broker, 'orders', 12)
  await produce(broker, 'orders', range(13, 20))
  for (const first of [10, 15]) await produce(broker, 'prices', range(first, first + 5))
  await broker.ok('topic trim prices --before 15')
  await broker.ok('store backup')
  await broker.ok('topic trim orders prices --before end')
  for (const topic of ['orders', 'prices']) await produce(broker, topic, range(20, 25))
  await broker.ok(`restore --topic prices --at ${good} --replace`)
  await broker.ok('store backup')
  await broker.stop()
  workspace.save('facts.json', { good })
  workspace.pack('later-snapshots.tgz', 'data', 'bucket', 'facts.json')
}
