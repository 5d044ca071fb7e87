// Writes the archive for data/replaced-topics.test.ts.
import { startMoldau } from '../../harness/processes.ts'
import { startWithStore } from '../data/brokers.ts'
import { produce, range, send } from '../data/records.ts'
import { pointInTime } from '../point-in-time.ts'
import { retry } from '../retries.ts'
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
