// Writes the archive for data/marked-commits.test.ts.
import { brokerIn } from '../broker.ts'
import { STATIC_MEMBER } from '../data/contents.ts'
import { produce, range } from '../data/records.ts'
import { ownKafka, readAsGroup } from '../own-client.ts'
import type { Writer } from './workspace.ts'

/** All groups begin when the topic has 10 of its 15 records. */
export const writeMarkedCommits: Writer = async (t, workspace) => {
  const topic = 'events'
  const broker = await brokerIn(t, workspace.directory)
  await broker.ok('topic create events -p 1')
  await produce(broker, topic, range(0, 10))
  t.strictSame(await readAsGroup(broker, { groupId: 'initial' }, { topic }, { autoCommit: false }), [])
  const admin = await broker.connect(ownKafka(broker).admin())
  await admin.resetOffsets({ groupId: 'earliest', topic, earliest: true })
  await admin.resetOffsets({ groupId: 'latest', topic, earliest: false })
  t.strictSame(await readAsGroup(broker, STATIC_MEMBER, { topic, fromBeginning: true }), range(0, 10))
  await produce(broker, topic, range(10, 15))
  await broker.kill()
  workspace.pack('marked-commits.tgz', 'data')
}
