// Tiered topics and a backup in an object store. The bucket is at a different path than when it was written.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Test } from 'tap'
import { freePort } from '../../harness/ports.ts'
import { type Broker, brokerIn } from '../broker.ts'
import { releasedFiles } from '../released-files.ts'
import { eventuallyMatches, retry } from '../retries.ts'
import { SMALL, withStore } from '../settings.ts'
import { testEach } from './archives.ts'
import { LARGE_BYTES, PAYMENTS, TIERED } from './contents.ts'
import {
  consume,
  consumeCompacted,
  consumePartitions,
  nextJobOffset,
  produce,
  range,
  recordsAt,
  send,
  timeOf
} from './records.ts'
import { checkSchemas } from './registry.ts'

async function start(t: Test, directory: string, bucket: string): Promise<Broker> {
  const settings = withStore(SMALL, join(directory, bucket))
  return await brokerIn(t, directory, { settings, saslPort: await freePort() })
}

async function checkTopics(t: Test, broker: Broker, historyEnd: number): Promise<void> {
  t.strictSame(await consumePartitions(broker, 'history', 'large', 'payments'), {
    'history-0': recordsAt(range(TIERED.historyStart, historyEnd)),
    'large-0': recordsAt(range(0, TIERED.largeEnd), LARGE_BYTES),
    'payments-0': recordsAt(PAYMENTS)
  })
  const time = new Date(timeOf(77) - 1).toISOString()
  t.strictSame(await consume(broker, `history --from ${time} -n 2`), recordsAt([77, 78]))
  t.strictSame(await consume(broker, 'history -g billing --from start -n 1'), recordsAt([60]))
  t.strictSame(await consumeCompacted(broker, 'prices'), { tea: '5', cake: '3', menu: TIERED.menu })

  await produce(broker, 'history', [historyEnd])
  t.strictSame(await consume(broker, `history --from ${historyEnd - 1}`), recordsAt([historyEnd - 1, historyEnd]))
  await broker.ok('config set topic:history moldau.remote.upload.max.age.ms=1')
  await eventuallyMatches(t, () => broker.http('/metrics'), /^moldau_upload_lag_bytes 0$/m)
  await retry(() => broker.ok('store verify --read-all'))
}

async function checkRestored(t: Test, broker: Broker): Promise<void> {
  t.equal(await nextJobOffset(broker, 'history'), 90)
  await checkTopics(t, broker, TIERED.uploadedEnd)
  await checkSchemas(t, broker)
  t.match(await broker.ok('config get topic:plain max.message.bytes'), /\b2000000\b/)
  t.match(await broker.ok('config get group:kitchen share.delivery.count.limit'), /\b7\b/)
  t.match(await broker.ok('quota list -o json'), /\b5000000\b/)
  const alice = await broker.producerOfAlice()
  await send(alice, 'plain', [0])
  await t.rejects(send(alice, 'history', [0]), /authoriz/i)
}

const BUCKETS = releasedFiles('bucket.tgz', '0.3.0')

testEach(releasedFiles('tiered.tgz', '0.3.0'), 'remote records are read, and uploads resume', async (t, directory) => {
  await checkTopics(t, await start(t, directory, 'bucket'), TIERED.historyEnd)
})

testEach(BUCKETS, 'a new cluster takes over the bucket', async (t, directory) => {
  const broker = await start(t, directory, 'bucket')
  await broker.ok(`restore --from ${pathToFileURL(join(directory, 'bucket'))} --take-over`)
  await checkRestored(t, broker)
})

testEach(BUCKETS, 'a test restore copies the bucket', async (t, directory) => {
  const broker = await start(t, directory, 'other')
  await broker.ok(`restore --from ${pathToFileURL(join(directory, 'bucket'))}`)
  await checkRestored(t, broker)
})
