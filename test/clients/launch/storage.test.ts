// A test broker fsyncs only in a directory that stop() keeps.
// Runs alone: it counts the calls of node:fs.
import fs from 'node:fs'
import { test } from 'tap'
import { startBroker, startCluster } from '../../harness/brokers.ts'
import { temporaryDirectory } from '../../harness/directories.ts'

test('only a directory of the user is synced', async t => {
  const calls = (['fsync', 'fdatasync', 'fdatasyncSync'] as const).map(name => t.capture(fs, name, fs[name]))
  const hasSynced = (): boolean => calls.flatMap(each => each()).length > 0

  const cluster = await startCluster({ brokers: 1, topics: ['a'] })
  await cluster.produce('a', ['x'])
  await cluster.kill(1)
  await cluster.restart(1)
  t.equal((await cluster.records('a')).length, 1)
  await cluster.stop()
  const broker = await startBroker()
  const { dataDirectory } = broker
  t.notMatch(fs.readdirSync(dataDirectory, { recursive: true }).join(), /MANIFEST/, 'LevelDB, which syncs, is not used')
  t.notOk(hasSynced())
  await t.rejects(startBroker({ dataDirectory }), { code: 'ERR_LOCKED' })
  await broker.stop()

  for (const start of [
    () => startBroker({ dataDirectory: temporaryDirectory() }),
    () => startBroker({ settings: { 'log.dirs': temporaryDirectory() } }),
    () => startBroker({ settings: { 'metadata.log.dir': temporaryDirectory() } }),
    () => startCluster({ brokers: 1, dataDirectory: temporaryDirectory() })
  ]) {
    hasSynced()
    await (await start()).stop()
    t.ok(hasSynced())
  }
})
