// Writes the archives for data/replay-positions.test.ts.
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import type { ReplayOptions, ReplayPosition } from '../../../clients/kafkajs/replay-types.ts'
import { type Broker, brokerIn } from '../broker.ts'
import { produce, range } from '../data/records.ts'
import { during, nameOf, REPLAYS, type ReplayFacts, SALES } from '../data/replays.ts'
import { ownKafka } from '../own-client.ts'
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

  const facts: ReplayFacts = {}
  const replays = { ...REPLAYS, again: { options: { topic: 'again' }, count: 2 } }
  for (const [name, { options, count }] of Object.entries(replays)) {
    const replay = ownKafka(broker).replay(options)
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

async function positionAfter(broker: Broker, count: number, options: ReplayOptions): Promise<ReplayPosition> {
  const replay = ownKafka(broker).replay(options)
  let delivered = 0
  for await (const _ of replay) if (++delivered === count) break
  assert.ok(replay.position?.partitionCounts && replay.position.partitions[0]?.leaderEpoch !== undefined)
  return replay.position
}

/** After the positions are stored, `grown` gets a partition that is trimmed, and `forked` other records from offset 10 on. */
export const writeReplayEpochs: Writer = async (t, workspace) => {
  const { directory } = workspace
  const first = await brokerIn(t, directory)
  await first.ok('topic create events window grown forked -p 1')
  for (const topic of ['events', 'grown', 'forked']) await produce(first, topic, range(0, 10))
  for (const minute of [0, 9, 1, 8, 2, 7]) await produce(first, 'window', [minute])
  const events = await positionAfter(first, 4, { topic: 'events' })
  const grown = await positionAfter(first, 8, { topic: 'grown' })
  const window = await positionAfter(first, Number.POSITIVE_INFINITY, during('window', 1, 5))
  await first.stop()

  cpSync(join(directory, 'data'), join(directory, 'fork'), { recursive: true })
  const fork = await brokerIn(t, directory, { logDirs: ['fork'] })
  await produce(fork, 'forked', range(10, 20))
  const forked = await positionAfter(fork, 15, { topic: 'forked' })
  await fork.stop()

  // The additional start gives the next records a later leader epoch than those of the fork.
  await (await brokerIn(t, directory)).stop()
  const last = await brokerIn(t, directory)
  for (const topic of ['events', 'forked']) await produce(last, topic, range(10, 20))
  await last.ok('topic alter grown -p 2')
  await produce(last, 'grown', range(0, 3), { partition: 1 })
  await last.ok('topic trim grown:1 --before 1')
  await last.stop()
  workspace.save('facts.json', { events, grown, window, forked })
  workspace.pack('replay-epochs.tgz', 'data', 'facts.json')
}
