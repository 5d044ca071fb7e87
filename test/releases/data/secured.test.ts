// Neither a secured directory nor its backup is served with less protection, and both keep their records.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Test } from 'tap'
import { freePort } from '../../harness/ports.ts'
import { shows } from '../../harness/shows.ts'
import { type Broker, brokerIn, clusterIn } from '../broker.ts'
import { releasedFiles } from '../released-files.ts'
import { LONG_HISTORY, withStore } from '../settings.ts'
import { testEach } from './archives.ts'
import { startWithBackup } from './brokers.ts'
import { labelled, produceLabelled, valuesIn, waitForReplicas } from './labelled.ts'
import { committedOffsets, consumeCompacted, range } from './records.ts'

const ARCHIVES = releasedFiles('secured.tgz', '0.8.0')

async function checkContents(t: Test, broker: Broker): Promise<void> {
  await produceLabelled(broker, 'history', [30])
  t.strictSame(await valuesIn(broker, 'history'), labelled('history', range(0, 31)))
  t.strictSame(await valuesIn(broker, 'orders'), labelled('orders', range(0, 9)))
  t.strictSame(await committedOffsets(broker, 'billing', 'orders'), [4])
  t.strictSame(await consumeCompacted(broker, 'prices'), { cake: 'prices 1', tea: 'prices 3' })
}

testEach(ARCHIVES, 'the directory and the backup need an authorizer', async (t, directory) => {
  const bucket = join(directory, 'bucket')
  const ofOpen = withStore(LONG_HISTORY, join(directory, 'other'))
  const open = await brokerIn(t, directory, { logDirs: ['open'], settings: ofOpen })
  shows(t, await open.run(`restore --from '${pathToFileURL(bucket)}'`), { code: 1, err: /was secured/ })
  t.notMatch(await open.ok('topic list'), /orders/)

  const settings = { ...withStore(LONG_HISTORY, bucket), 'authorizer.class.name': '' }
  const withoutAuthorizer = brokerIn(t, directory, { settings, saslPort: await freePort() })
  await t.rejects(withoutAuthorizer, { message: /the broker exited.*authorizer/s })
  await checkContents(t, await startWithBackup(t, directory, 'data', 'bucket'))
})

testEach(ARCHIVES, 'the bucket of one node is restored on three', async (t, directory) => {
  const bucket = join(directory, 'bucket')
  const [broker] = await clusterIn(t, directory, { ...withStore(LONG_HISTORY, bucket), 'moldau.allow.unsecured': true })
  await broker.ok(`restore --from '${pathToFileURL(bucket)}' --take-over`)
  await waitForReplicas(broker, { orders: 3, history: 3, prices: 1 })
  await checkContents(t, broker)
})
