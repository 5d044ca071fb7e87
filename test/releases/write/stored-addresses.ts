// Writes the archives for data/stored-addresses.test.ts.

import { join } from 'node:path'
import { brokerIn, PASSWORD } from '../broker.ts'
import { STORED_PORTS, startPeer, startSource, waitForStoredPorts } from '../data/brokers.ts'
import { PAYMENTS, WITH_MIRROR_SECRET } from '../data/contents.ts'
import { basketOffsets, decodedItems, produceBasket, startWithRegistry } from '../data/mirror-schemas.ts'
import { committedOffsets, consume, produce, range, recordsAt } from '../data/records.ts'
import { eventuallyEquals, retry } from '../retries.ts'
import { configurationIn, Shell } from '../shell.ts'
import { producePayments } from './payments.ts'
import type { Writer } from './workspace.ts'

const CLIENT_PROPERTIES = `bootstrap.servers=127.0.0.1:${STORED_PORTS.source}
security.protocol=SASL_PLAINTEXT
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="${PASSWORD}";
`

/** The credentials of the mirror `open` are stored without moldau.mirror.secret, and those of `sealed` with it. */
export const writeMirror: Writer = async (t, workspace) => {
  await waitForStoredPorts()
  const source = await startSource(t, workspace.directory)
  await source.ok('topic create events payments events-private -p 1')
  await source.ok('user add alice --password-stdin', PASSWORD)
  await source.ok('acl allow alice --operation all --topic * --group *')
  await produce(source, 'events', range(0, 30))
  await producePayments(source)
  await source.ok('topic trim events --before 10')
  await source.ok('group seek billing --create --topic events --to 17')
  workspace.save('client.properties', CLIENT_PROPERTIES)

  let standby = await brokerIn(t, workspace.directory, { logDirs: ['standby'] })
  await standby.ok('mirror create open --config client.properties --topics payments')
  await eventuallyEquals(t, () => consume(standby, 'payments'), recordsAt(PAYMENTS))
  await standby.stop()

  standby = await brokerIn(t, workspace.directory, { logDirs: ['standby'], settings: WITH_MIRROR_SECRET })
  await standby.ok('mirror create sealed --config client.properties --topics events* --exclude *-private')
  await eventuallyEquals(t, () => consume(standby, 'events'), recordsAt(range(10, 30)))
  await eventuallyEquals(t, () => committedOffsets(standby, 'billing', 'events'), [17])
  await standby.stop()
  await source.stop()
  workspace.pack('mirror.tgz', 'source', 'standby')
}

/** The topic `events` is promoted on the second broker and mirrored back. `payments` is still mirrored from the first. */
export const writeReversedMirror: Writer = async (t, workspace) => {
  await waitForStoredPorts()
  const first = await startPeer(t, workspace.directory, 'first')
  const second = await startPeer(t, workspace.directory, 'second')
  await first.ok('topic create events payments -p 1')
  await produce(first, 'events', range(0, 30))
  await producePayments(first)
  await first.ok('group seek billing --create --topic events --to 17')
  await first.ok('group seek kitchen --create --queue --topic payments --to 1')
  await first.ok('group configure kitchen --deliveries 7')
  await second.ok(`mirror create old --from ${first.bootstrap} --topics events,payments`)
  await eventuallyEquals(t, () => consume(second, 'payments'), recordsAt(PAYMENTS))
  await retry(() => second.ok('mirror verify old'))
  await second.ok('mirror promote old --topics events --timeout 40s')
  await first.ok(`mirror create back --from ${second.bootstrap} --topics events --reverse`)
  await produce(second, 'events', range(30, 35))
  await eventuallyEquals(t, () => consume(first, 'events'), recordsAt(range(0, 35)))
  await second.stop()
  await first.stop()
  workspace.pack('mirror-reversed.tgz', 'first', 'second')
}

/** The mirror in `copy` copies the schemas, which is the default. The one in `bare` does not. */
export const writeMirrorSchemas: Writer = async (t, workspace) => {
  await waitForStoredPorts()
  const source = await startWithRegistry(t, workspace.directory, 'source')
  const copy = await startWithRegistry(t, workspace.directory, 'copy')
  const bare = await startWithRegistry(t, workspace.directory, 'bare')
  await source.ok('topic create baskets -p 1')
  await produceBasket(source, 'first', 'tea')
  await copy.ok(`mirror create shop --from ${source.bootstrap} --topics baskets`)
  await bare.ok(`mirror create shop --from ${source.bootstrap} --topics baskets --no-schemas`)
  await eventuallyEquals(t, () => decodedItems(copy), ['tea'])
  await eventuallyEquals(t, () => basketOffsets(bare), '0\n')
  for (const broker of [copy, bare, source]) await broker.stop()
  workspace.pack('mirror-schemas.tgz', 'source', 'copy', 'bare')
}

export const writeProfiles: Writer = async (_t, workspace) => {
  const shell = new Shell(workspace.directory, configurationIn(join(workspace.directory, 'config')))
  workspace.save('client.properties', CLIENT_PROPERTIES)
  await shell.ok('profile add shop --config client.properties --use')
  await shell.ok(`profile add no-login -b 127.0.0.1:${STORED_PORTS.source} --set client.id=trial`)
  workspace.pack('profile.tgz', 'config')
}
