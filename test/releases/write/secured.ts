// Writes the archive for data/secured.test.ts.
import { join } from 'node:path'
import { until } from '../../harness/waiting.ts'
import { startWithBackup } from '../data/brokers.ts'
import { filesIn } from '../data/files.ts'
import { produceLabelled, sendMessages } from '../data/labelled.ts'
import { range } from '../data/records.ts'
import type { Writer } from './workspace.ts'

const TIERED = '--set remote.storage.enable=true --set local.retention.ms=1 --set moldau.remote.upload.max.age.ms=1'

/** The broker has an authorizer, but neither users nor ACLs. `history` has enough segments for a list, and the newest
 *  records of `orders` are only in a pack. */
export const writeSecured: Writer = async (t, workspace) => {
  const bucket = join(workspace.directory, 'bucket')
  const broker = await startWithBackup(t, workspace.directory, 'data', 'bucket')
  await broker.ok(`topic create history -p 1 ${TIERED}`)
  await broker.ok('topic create orders -p 1')
  await broker.ok('topic create prices -p 1 -r 1 --compact --set delete.retention.ms=1')
  for (const segment of range(0, 15)) {
    await produceLabelled(broker, 'history', [2 * segment, 2 * segment + 1])
    await until(() => filesIn(bucket, /^topics.*\.index$/).length > segment)
  }
  await until(() => filesIn(bucket, /^topics.*\.list$/).length > 0)
  const prices = ['tea', 'cake', 'soup'].map((key, n) => ({ key, value: `prices ${n}` }))
  await sendMessages(broker, 'prices', prices)
  await produceLabelled(broker, 'orders', range(0, 5))
  await broker.ok('store backup')

  await sendMessages(broker, 'prices', [
    { key: 'tea', value: 'prices 3' },
    { key: 'soup', value: null }
  ])
  await produceLabelled(broker, 'orders', range(5, 9))
  await broker.ok('group seek billing --create --topic orders --to 4')
  await broker.ok('store backup')
  await broker.stop()
  workspace.pack('secured.tgz', 'data', 'bucket')
}
