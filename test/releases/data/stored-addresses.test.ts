// Mirrors and profiles, which store the address of a broker. All tests with their ports are in this file, so that they
// never run concurrently.

import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import { brokerIn, PASSWORD } from '../broker.ts'
import { releasedFiles } from '../released-files.ts'
import { eventuallyEquals, retry } from '../retries.ts'
import { configurationIn, Shell } from '../shell.ts'
import { extract, testEach } from './archives.ts'
import { STORED_PORTS, startPeer, startSource, waitForStoredPorts } from './brokers.ts'
import { PAYMENTS, WITH_MIRROR_SECRET } from './contents.ts'
import { basketOffsets, decodedItems, produceBasket, register, startWithRegistry } from './mirror-schemas.ts'
import { committedOffsets, consume, produce, range, recordsAt } from './records.ts'

testEach(releasedFiles('mirror.tgz', '0.3.0'), 'mirrors resume with their stored credentials', async (t, directory) => {
  await waitForStoredPorts()
  const source = await startSource(t, directory)
  // The source denies access at first, so the standby can serve only what is on its own disk.
  await source.ok('acl deny alice --operation read --topic *')
  await source.ok('acl deny alice --operation describe --group *')
  const standby = await brokerIn(t, directory, { logDirs: ['standby'], settings: WITH_MIRROR_SECRET })
  t.strictSame(await consume(standby, 'events'), recordsAt(range(10, 30)))
  t.strictSame(await consume(standby, 'payments'), recordsAt(PAYMENTS))
  t.strictSame(await committedOffsets(standby, 'billing', 'events'), [17])
  t.equal(await standby.exitCode('produce events', 'too early'), 1)

  await source.ok('acl remove alice --deny --topic * --group *')
  await source.ok('topic create events-later -p 1')
  await produce(source, 'events', [30])
  await produce(source, 'payments', [7])
  await produce(source, 'events-later', [0])
  await source.ok('group seek billing --to 25')
  await eventuallyEquals(t, () => consume(standby, 'events-later'), recordsAt([0]))
  await eventuallyEquals(t, () => consume(standby, 'payments'), recordsAt([...PAYMENTS, 7]))

  await standby.ok('mirror promote sealed --timeout 40s')
  t.strictSame(await committedOffsets(standby, 'billing', 'events'), [25])
  await produce(standby, 'events', [31])
  t.strictSame(await consume(standby, 'events'), recordsAt(range(10, 32)))
  t.notMatch(await standby.ok('topic list'), /private/)
})

testEach(releasedFiles('mirror-reversed.tgz', '0.4.0'), 'mirrors resume in both directions', async (t, directory) => {
  await waitForStoredPorts()
  // The first broker is down, so the second can serve only what is on its own disk.
  const second = await startPeer(t, directory, 'second')
  t.strictSame(await consume(second, 'payments'), recordsAt(PAYMENTS))
  t.strictSame(await committedOffsets(second, 'billing', 'events'), [17])
  t.match(await second.ok('config get group:kitchen share.delivery.count.limit'), /\b7\b/)
  await produce(second, 'events', [35])

  const first = await startPeer(t, directory, 'first')
  t.equal(await first.exitCode('produce events', 'rejected'), 1)
  t.equal(await second.exitCode('produce payments', 'rejected'), 1)
  await produce(first, 'payments', [7])
  await eventuallyEquals(t, () => consume(first, 'events'), recordsAt(range(0, 36)))
  await eventuallyEquals(t, () => consume(second, 'payments'), recordsAt([...PAYMENTS, 7]))
  await retry(() => second.ok('mirror verify old'))

  await second.ok('mirror promote old --timeout 40s')
  await produce(second, 'payments', [8])
  t.strictSame(await consume(second, 'payments'), recordsAt([...PAYMENTS, 7, 8]))
  t.strictSame(await consume(second, 'events'), recordsAt(range(0, 36)))
})

testEach(releasedFiles('mirror-schemas.tgz', '0.8.0'), 'only one mirror copies schemas', async (t, directory) => {
  await waitForStoredPorts()
  // The source is down at first, so the targets can serve only what is on their own disks.
  const copy = await startWithRegistry(t, directory, 'copy')
  const bare = await startWithRegistry(t, directory, 'bare')
  await eventuallyEquals(t, () => decodedItems(copy), ['tea'])
  await t.rejects(register(copy, 'early'), { message: /read-only/ })

  await produceBasket(await startWithRegistry(t, directory, 'source'), 'second', 'cake')
  await eventuallyEquals(t, () => decodedItems(copy), ['tea', 'cake'])
  await eventuallyEquals(t, () => basketOffsets(bare), '0\n1\n')
  await copy.ok('mirror promote shop --timeout 40s')
  t.strictSame(await bare.http('/subjects'), [])
  for (const target of [copy, bare]) t.ok((await retry(() => register(target, 'own'))) > 2, 'no copied id is reused')
})

testEach(
  releasedFiles('profile.tgz', '0.3.0'),
  'commands authenticate with profiles',
  async (t, directory, { path }) => {
    extract(join(dirname(path), 'mirror.tgz'), directory)
    await waitForStoredPorts()
    await startSource(t, directory)
    const shell = new Shell(directory, configurationIn(join(directory, 'config')))
    const shown = await shell.ok('profile show')
    // This assertion throws, because without the default profile the next command would connect to localhost:9092.
    assert.ok(shown.includes(`:${STORED_PORTS.source}`), shown)
    t.match(shown, 'SCRAM')
    t.notMatch(shown, PASSWORD)
    t.strictSame(await consume(shell, 'events'), recordsAt(range(10, 30)))
    t.match(await shell.ok('profile show no-login'), /client\.id\W+trial/)

    const withVariable = new Shell(directory, { MOLDAU_PROFILES_DIR: join(directory, 'config/moldau/profiles') })
    t.strictSame(await consume(withVariable, 'payments --profile shop'), recordsAt(PAYMENTS))
  }
)
