// Writes the archives for data/deleted-topics.test.ts.
import { brokerIn } from '../broker.ts'
import type { DeletedTopic } from '../data/contents.ts'
import { produce, range } from '../data/records.ts'
import { LONG_HISTORY } from '../settings.ts'
import { beginPayments } from './payments.ts'
import type { Writer } from './workspace.ts'

function stableFields({ topic, topicId, partitions, deletedMs, deletedBy }: DeletedTopic): DeletedTopic {
  return { topic, topicId, partitions, deletedMs, deletedBy }
}

/** The topic `events` is deleted twice and then created again. A graceful shutdown follows the first deletion, and
 *  kill -9 follows the others. */
export const writeDeletedTopics: Writer = async (t, workspace) => {
  let broker = await brokerIn(t, workspace.directory, { settings: LONG_HISTORY })
  await broker.ok('topic create events -p 2 --set max.message.bytes=2000000')
  await produce(broker, 'events', range(0, 30))
  await produce(broker, 'events', range(0, 4), { partition: 1 })
  await broker.ok('topic trim events --before 2')
  await broker.ok('group seek billing --create --topic events --to 17')
  await broker.ok('topic delete events')
  await broker.stop()

  broker = await brokerIn(t, workspace.directory, { settings: LONG_HISTORY })
  await broker.ok('topic create events payments erased returned -p 1')
  await broker.ok('topic create guarded -p 1 --set moldau.deletion.protection=true')
  for (const topic of ['events', 'erased', 'returned']) await produce(broker, topic, range(0, 12))
  await broker.ok('group seek kitchen --create --queue --topic events --to 8')
  const transaction = await beginPayments(broker)
  await broker.ok('topic delete events payments returned')
  await transaction.commit()
  await broker.ok('topic delete erased --purge')
  await broker.ok('topic undelete returned')
  await broker.ok('topic create events -p 1')
  await produce(broker, 'events', range(0, 3))
  const deleted = await broker.json<DeletedTopic[]>('topic list --deleted')
  await broker.kill()
  workspace.save('facts.json', { deleted: deleted.map(stableFields) })
  workspace.pack('deleted-topics.tgz', 'data', 'facts.json')
}

/** The topic retains records for a day. Records 0 and 1 are older, and record 2, in the next segment, is from 2076. */
export const writeExpiredSegments: Writer = async (t, workspace) => {
  const settings = { ...LONG_HISTORY, 'log.initial.task.delay.ms': 3_600_000 }
  const broker = await brokerIn(t, workspace.directory, { settings })
  const future = Date.UTC(2076, 0, 1)
  await broker.ok(`topic create rates -p 1 --set retention.ms=1d --set message.timestamp.after.max.ms=${future}`)
  await produce(broker, 'rates', [0, 1])
  // Its timestamp is more than segment.ms later, so it starts a segment.
  await (await broker.producer()).send({ topic: 'rates', messages: [{ key: 'k2', value: '', timestamp: `${future}` }] })
  await broker.ok('topic delete rates')
  await broker.stop()
  workspace.pack('expired-segments.tgz', 'data')
}
