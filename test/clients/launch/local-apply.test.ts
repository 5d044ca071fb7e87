// The test kit and `moldau dev` start from a file that was written for a production cluster.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { test } from 'tap'
import { reserveRange } from '../../../clients/launch/processes/layout.ts'
import { startBroker, startCluster } from '../../harness/brokers.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { startMoldau } from '../../harness/processes.ts'

const settings = {
  'min.insync.replicas': 2,
  'remote.storage.enable': true,
  'local.retention.ms': '1d',
  'moldau.remote.backup.enable': true
}
const FILES = {
  password: 'hunter2',
  'cluster.json': JSON.stringify({
    brokers: [10, 11, 12],
    voters: [10, 11, 12],
    topics: [{ name: 'orders', partitions: 2, replicas: 3, settings }],
    users: [
      { name: 'shop', passwordFile: 'password' },
      { name: 'admin', passwordFile: 'password' },
      { name: 'billing', passwordFile: 'absent' }
    ],
    acls: [{ user: 'shop', producer: true, topics: ['orders'] }]
  })
}

test('one broker accepts writes to the topics of the file, and keeps further partitions', async t => {
  const broker = await startBroker({ topics: ['orders:3'], apply: join(temporaryDirectory(FILES), 'cluster.json') })
  t.teardown(() => broker.stop())
  await broker.produce('orders', [{ partition: 2, value: 'a' }])
  t.equal((await broker.records('orders')).length, 1)
})

test('every broker of a cluster knows the topics, which are tiered if there is a store', async t => {
  const apply = pathToFileURL(join(temporaryDirectory(FILES), 'cluster.json'))
  const store = pathToFileURL(temporaryDirectory()).href
  const cluster = await startCluster({ brokers: 2, apply, settings: { 'moldau.remote.store': store } })
  t.teardown(() => cluster.stop())
  for (const { broker } of cluster.nodes) t.ok(broker!.services.metadata.image.topicsByName.has('orders'))
  const admin = cluster.kafka().admin()
  await admin.connect()
  const resources = [{ type: 2, name: 'orders', configNames: ['remote.storage.enable'] }]
  const described = await admin.describeConfigs({ resources, includeSynonyms: false })
  t.equal(described.resources[0]?.configEntries[0]?.configValue, 'true')
})

test('a wrong file is refused before anything is written', async t => {
  const cwd = temporaryDirectory({ 'a.json': '{"topics": [{"name": "a", "settings": {"retention.m": 1}}]}' })
  const message = /a.json: topic a: unknown topic setting retention.m; did you mean/
  for (const start of [startBroker, startCluster]) {
    await t.rejects<unknown>(start({ dataDirectory: cwd, apply: join(cwd, 'a.json') }), message)
    await t.rejects<unknown>(start({ dataDirectory: cwd, apply: {} as string }), /must be the path or URL of a file/)
  }
  const dev = startMoldau(['dev', '--port', String(await reserveRange(3)), '--apply', 'a.json'], { cwd })
  t.equal((await dev.ended).code, 1)
  t.strictSame(readdirSync(cwd), ['a.json'])
})

test('moldau dev applies the file before it is ready, and starts again with it', async t => {
  const cwd = temporaryDirectory(FILES)
  const output = async (): Promise<string> => {
    const port = String(await reserveRange(1))
    const dev = startMoldau(['dev', '--brokers', '1', '--port', port, '--secure', '--apply', 'cluster.json'], { cwd })
    t.teardown(() => dev.child.kill('SIGKILL'))
    await dev.outputs(/moldau is ready/)
    dev.child.stdin.end('quit\n')
    t.equal((await dev.ended).code, 0)
    return dev.output
  }
  const first = await output()
  t.match(first, /skipped the user billing.*skipped the user admin.*limited topic orders to 1 replica/s)
  t.match(first, /added: ALLOW User:shop.*set the password of shop.*created topic orders.*moldau is ready/s)
  t.notMatch(first, /hunter2|password of admin/)
  t.notMatch(await output(), /created topic|changed topic|added:/)
})
