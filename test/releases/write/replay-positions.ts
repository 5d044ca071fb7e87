// Writes the archive for data/replay-positions.test.ts.
import { brokerIn, clientConfig } from '../broker.ts'
import { produce, range } from '../data/records.ts'
import { nameOf, REPLAYS, type ReplayFacts, SALES } from '../data/replays.ts'
import { required } from '../package.ts'
import { producePayments } from './payments.ts'
import type { Writer } from './workspace.ts'

export const writeReplayPositions: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory)
  await broker.ok('topic create sales -p 3')
  await broker.ok('topic create payments again -p 1')
  const producer = await broker.producer()
  for (const { partition, time } of SALES)
    await producer.send({ topic: 'sales', messages: [{ partition, value: 'sale', timestamp: String(time) }] })
  await producePayments(broker)
  await produce(broker, 'again', range(0, 5))

  const { Kafka } = required('moldau/kafkajs')
  const facts: ReplayFacts = {}
  const replays = { ...REPLAYS, again: { options: { topic: 'again' }, count: 2 } }
  for (const [name, { options, count }] of Object.entries(replays)) {
    const replay = new Kafka(clientConfig(broker.bootstrap)).replay(options)
    const delivered: string[] = []
    for await (const each of replay) if (delivered.push(nameOf(each)) === count) break
    facts[name] = { delivered, position: replay.position! }
  }
  await broker.ok('topic delete again --purge')
  await broker.ok('topic create again -p 1')
  await produce(broker, 'again', range(0, 5))
  await broker.stop()
  workspace.save('facts.json', facts)
  workspace.pack('replay-positions.tgz', 'data', 'facts.json')
}
