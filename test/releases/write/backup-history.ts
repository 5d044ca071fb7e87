// Writes the archive for data/backup-history.test.ts. In the bucket, the topic `history` is tiered, `large` has a segment
// of its own, and the other topics share objects.
import { setTimeout as pause } from 'node:timers/promises'
import { type Broker, PASSWORD } from '../broker.ts'
import { startWithBackup } from '../data/brokers.ts'
import { LARGE_BYTES, LARGE_IN_SNAPSHOTS, SNAPSHOTS } from '../data/contents.ts'
import { produce, range, send } from '../data/records.ts'
import { pointInTime } from '../point-in-time.ts'
import { beginPayments } from './payments.ts'
import { TIERED_FLAGS } from './tiered.ts'
import type { Writer } from './workspace.ts'

/** After a purge, the broker rewrites the shared objects in the background. */
const REWRITE_MS = 8000

/** Returns a time that selects the snapshot. */
async function appendAndBackUp(broker: Broker, index: 0 | 1 | 2): Promise<string> {
  for (const topic of ['events', 'history']) await produce(broker, topic, range(20 * index, 20 * index + 20))
  await broker.ok(`group seek billing --create --topic events --to ${SNAPSHOTS[index].billing}`)
  if (index === 0) await broker.ok('group seek kitchen --create --queue --topic history --to 11')
  await broker.ok('store backup')
  return await pointInTime()
}

export const writeBackupHistory: Writer = async (t, workspace) => {
  const broker = await startWithBackup(t, workspace.directory, 'data', 'bucket')
  await broker.ok('topic create events payments gone erased large -p 1 --set max.message.bytes=2000000')
  await broker.ok(`topic create history -p 1 ${TIERED_FLAGS}`)
  await broker.ok('topic create prices -p 1 --compact')
  await broker.ok('produce prices --key-separator :', 'tea:4\ncake:3\nsoup:6\n')
  await broker.ok('user add alice --password-stdin', PASSWORD)
  await broker.ok('acl allow alice --producer --topic events')
  await broker.http('POST /subjects/notes-value/versions', { schema: '"string"' })
  const producer = await broker.producer()
  for (const offset of LARGE_IN_SNAPSHOTS) await send(producer, 'large', [offset], { bytes: LARGE_BYTES })
  for (const topic of ['gone', 'erased']) await produce(broker, topic, SNAPSHOTS[0].gone)
  const transaction = await beginPayments(broker)
  const first = await appendAndBackUp(broker, 0)

  await transaction.commit()
  await broker.ok('topic delete gone')
  await producer.send({
    topic: 'prices',
    messages: [
      { key: 'tea', value: '5' },
      { key: 'soup', value: null }
    ]
  })
  const second = await appendAndBackUp(broker, 1)

  await broker.ok('topic trim events --before 25')
  await broker.ok('topic delete erased --purge')
  await broker.ok('produce prices --key tea', '0')
  const third = await appendAndBackUp(broker, 2)

  await pause(REWRITE_MS)
  await broker.ok('store verify --read-all')
  await broker.stop()
  workspace.save('facts.json', { times: [first, second, third] })
  workspace.pack('backup-history.tgz', 'data', 'bucket', 'facts.json')
}
