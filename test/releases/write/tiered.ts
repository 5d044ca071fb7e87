// Writes the archives for data/tiered.test.ts.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '../../harness/ports.ts'
import { until } from '../../harness/waiting.ts'
import { type Broker, brokerIn, PASSWORD } from '../broker.ts'
import { LARGE_BYTES, TIERED } from '../data/contents.ts'
import { produce, range, send } from '../data/records.ts'
import { eventuallyEquals } from '../retries.ts'
import { SMALL, withStore } from '../settings.ts'
import { producePayments } from './payments.ts'
import { fillRegistry } from './schemas.ts'
import type { Writer } from './workspace.ts'

/** Segments are uploaded and removed from the local disk immediately. */
const TIERED_SETTINGS = ['remote.storage.enable=true', 'local.retention.ms=1', 'moldau.remote.upload.max.age.ms=1']
export const TIERED_FLAGS = TIERED_SETTINGS.map(each => `--set ${each}`).join(' ')

async function fillTopics(broker: Broker): Promise<void> {
  await broker.ok(`topic create history payments -p 1 ${TIERED_FLAGS}`)
  await broker.ok('topic create large plain -p 1 --set max.message.bytes=2000000')
  await broker.ok('topic create prices -p 1 --compact')
  await broker.ok('produce prices --key-separator :', `tea:4\ncake:3\nsoup:6\nmenu:${TIERED.menu}\n`)
  const producer = await broker.producer()
  for (let offset = 0; offset < TIERED.uploadedEnd; offset += 5) {
    await send(producer, 'history', range(offset, offset + 5))
    await until(() => localSegments(broker, 'history').includes(offset + 5))
  }
  for (const offset of range(0, TIERED.largeEnd)) await send(producer, 'large', [offset], { bytes: LARGE_BYTES })
  await broker.ok(`config set topic:large ${TIERED_SETTINGS.join(' ')}`)
  await producePayments(broker)
  await producer.send({
    topic: 'prices',
    messages: [
      { key: 'tea', value: '5' },
      { key: 'soup', value: null }
    ]
  })
  await broker.ok(`topic trim history --before ${TIERED.historyStart}`)
}

/** The base offsets of the segments on the broker's disk. */
function localSegments(broker: Broker, topic: string): number[] {
  const files = readdirSync(join(broker.directory, 'data', `${topic}-0`))
  return files.filter(name => name.endsWith('.log')).map(name => Number.parseInt(name, 10))
}

export const writeTiered: Writer = async (t, workspace) => {
  const settings = { ...withStore(SMALL, join(workspace.directory, 'bucket')), 'log.segment.delete.delay.ms': 0 }
  const start = async () => brokerIn(t, workspace.directory, { settings, saslPort: await freePort() })
  let broker = await start()
  await fillTopics(broker)
  workspace.save('registry.json', await fillRegistry(broker, TIERED_FLAGS))
  await broker.ok('group seek billing --create --topic history --to 60')
  await broker.ok('group seek kitchen --create --queue --topic history --to 90')
  await broker.ok('group configure kitchen --deliveries 7')
  await broker.ok('user add alice --password-stdin', PASSWORD)
  await broker.ok('acl allow alice --producer --topic plain')
  await broker.ok('quota set --user alice producer_byte_rate=5000000')
  await eventuallyEquals(t, () => localSegments(broker, 'history'), [TIERED.uploadedEnd])
  await eventuallyEquals(t, () => localSegments(broker, 'large'), [TIERED.largeEnd])
  await eventuallyEquals(t, () => localSegments(broker, 'payments'), [7])
  await broker.ok('config set topic:history local.retention.ms=-2 moldau.remote.upload.max.age.ms=-1')
  await broker.ok('store backup')
  await broker.stop()
  workspace.pack('bucket.tgz', 'bucket', 'registry.json')

  // These records stay in a local segment. They are written last, because the backup would add them to bucket.tgz.
  broker = await start()
  await produce(broker, 'history', range(TIERED.uploadedEnd, TIERED.historyEnd))
  await broker.stop()
  workspace.pack('tiered.tgz', 'data', 'bucket', 'registry.json')
}
