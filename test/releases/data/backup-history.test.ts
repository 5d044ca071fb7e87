// A backup with several snapshots, from which the cluster or single topics are restored to a point in time.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Test } from 'tap'
import { shows } from '../../harness/shows.ts'
import type { Broker } from '../broker.ts'
import { releasedFiles } from '../released-files.ts'
import { retry } from '../retries.ts'
import { factsIn, testEach } from './archives.ts'
import { startWithBackup } from './brokers.ts'
import { LARGE_BYTES, LARGE_IN_SNAPSHOTS, SNAPSHOTS, type Snapshot } from './contents.ts'
import {
  committedOffsets,
  consume,
  consumeCompacted,
  consumePartitions,
  nextJobOffset,
  produce,
  recordsAt
} from './records.ts'

/** For each of the snapshots, a time that selects it. */
const timesIn = (directory: string): string[] => factsIn<{ times: string[] }>(directory).times

async function checkSnapshot(t: Test, broker: Broker, snapshot: Snapshot): Promise<void> {
  t.strictSame(await consumePartitions(broker, 'events', 'history', 'large', 'payments'), {
    'events-0': recordsAt(snapshot.events),
    'history-0': recordsAt(snapshot.history),
    'large-0': recordsAt(LARGE_IN_SNAPSHOTS, LARGE_BYTES),
    'payments-0': recordsAt(snapshot.payments)
  })
  t.strictSame(await consumeCompacted(broker, 'prices'), snapshot.prices)
  t.strictSame(await committedOffsets(broker, 'billing', 'events'), [snapshot.billing])
  t.equal(await nextJobOffset(broker, 'history'), 11)
  if (snapshot.gone) t.strictSame(await consume(broker, 'gone'), recordsAt(snapshot.gone))
  t.notMatch(await broker.ok('topic list'), snapshot.gone ? /erased/ : /erased|gone/)
  shows(t, await retry(() => broker.http('/subjects/notes-value/versions/1')), { id: 1, schema: '"string"' })
  t.match(await broker.ok('config get topic:large max.message.bytes'), /\b2000000\b/)
  t.match(await broker.ok('user list'), /alice/)
  await broker.ok('acl check alice --operation write --topic events')

  const next = snapshot.events.at(-1)! + 1
  await produce(broker, 'events', [next])
  t.strictSame(await consume(broker, 'events'), recordsAt([...snapshot.events, next]))
  await retry(() => broker.ok('store backup'))
  await retry(() => broker.ok('store verify --read-all'))
}

async function checkTopicRestores(t: Test, broker: Broker): Promise<void> {
  const [first, second] = timesIn(broker.directory)
  await broker.ok(`restore --topic events --at ${second} --as events-before`)
  await broker.ok(`restore --topic gone --at ${first} --as gone-before`)
  await broker.ok(`restore --topic prices --at ${first} --as prices-before`)
  t.strictSame(await consumePartitions(broker, 'events-before', 'gone-before'), {
    'events-before-0': recordsAt(SNAPSHOTS[1].events),
    'gone-before-0': recordsAt(SNAPSHOTS[0].gone)
  })
  t.strictSame(await consumeCompacted(broker, 'prices-before'), SNAPSHOTS[0].prices)
  t.equal(await broker.exitCode(`restore --topic erased --at ${first}`), 1, 'a purged topic cannot be restored')
}

const ARCHIVES = releasedFiles('backup-history.tgz', '0.4.0')

testEach(ARCHIVES, 'the cluster continues its backup, and restores topics from it', async (t, directory) => {
  const broker = await startWithBackup(t, directory, 'data', 'bucket')
  await checkSnapshot(t, broker, SNAPSHOTS[2])
  await checkTopicRestores(t, broker)
})

testEach(ARCHIVES, 'a takeover restores the latest snapshot and keeps the earlier ones', async (t, directory) => {
  const broker = await startWithBackup(t, directory, 'new', 'bucket')
  await broker.ok(`restore --from ${pathToFileURL(join(directory, 'bucket'))} --take-over`)
  await checkSnapshot(t, broker, SNAPSHOTS[2])
  await checkTopicRestores(t, broker)
})

testEach(ARCHIVES, 'a test restore of the first snapshot omits its open transaction', async (t, directory) => {
  const broker = await startWithBackup(t, directory, 'new', 'other')
  await broker.ok(`restore --from ${pathToFileURL(join(directory, 'bucket'))} --at ${timesIn(directory)[0]}`)
  await checkSnapshot(t, broker, SNAPSHOTS[0])
})
