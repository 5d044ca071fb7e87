// Programs that use the functions and commands introduced in 0.1.0 keep working.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { type Test, test } from 'tap'
import { reservePorts } from '../../../clients/launch/processes/free-ports.ts'
import { setFlags } from '../../../scripts/program.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePorts } from '../../harness/ports.ts'
import { startMoldau } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { withSlashes } from '../../systems.ts'
import { clientConfig } from '../broker.ts'
import { imported } from '../package.ts'
import { eventuallyEquals } from '../retries.ts'
import { Shell } from '../shell.ts'
import { checkNames } from './name-lists.ts'
import { metricNames } from './observer.ts'

const { startBroker, startCluster } = await imported('moldau')
const shell = new Shell(temporaryDirectory())

async function checkProduce(t: Test, bootstrap: string): Promise<void> {
  const producer = new kafkajs.Kafka(clientConfig(bootstrap)).producer({ idempotent: true })
  try {
    await producer.connect()
    const response = await producer.send({ topic: 'orders', acks: -1, messages: [{ key: 'k', value: 'v' }] })
    shows(t, response, [{ errorCode: 0 }])
  } finally {
    await producer.disconnect()
  }
}

test('startBroker()', async t => {
  const broker = await startBroker()
  t.match(broker.bootstrap, /^[\w.]+:\d+$/)
  t.equal(Number(broker.bootstrap.split(':')[1]), broker.port)
  t.equal(typeof broker.clusterId, 'string')
  t.ok(existsSync(broker.dataDirectory))
  await checkProduce(t, broker.bootstrap)
  await broker.stop()
  t.notOk(existsSync(broker.dataDirectory), 'the temporary directory is removed')
})

test('startBroker({ dataDirectory, settings, logLevel })', async t => {
  const dataDirectory = join(temporaryDirectory(), 'data')
  const settings = { 'num.partitions': 3, 'auto.create.topics.enable': true }
  const broker = await startBroker({ dataDirectory, settings, logLevel: 'silent' })
  await checkProduce(t, broker.bootstrap)
  const admin = new kafkajs.Kafka(clientConfig(broker.bootstrap)).admin()
  await admin.connect()
  const { topics } = await admin.fetchTopicMetadata({ topics: ['orders'] })
  t.equal(topics[0]?.partitions.length, 3)
  await admin.disconnect()
  await broker.stop()
  t.ok(existsSync(dataDirectory))
})

test('startBroker() rejects with an error code', async t => {
  await t.rejects(startBroker({ settings: { 'num.partitions': 'many' } }), { code: /^ERR_/ })
})

test('startCluster() and its faults', async t => {
  const cluster = await startCluster({ brokers: 3, settings: { 'num.partitions': 2 }, logLevel: 'silent' })
  t.teardown(() => cluster.stop())
  t.equal(cluster.bootstrap.split(',').length, 3)
  t.equal(cluster.nodes.length, 3)
  t.equal(cluster.node(2).nodeId, 2)
  await checkProduce(t, cluster.bootstrap)
  await cluster.kill(2)
  await checkProduce(t, cluster.bootstrap)
  await cluster.restart(2)
  cluster.pause(3)
  cluster.resume(3)
  cluster.partition([1, 2], [3])
  cluster.cut(1, 2)
  cluster.heal()
  await checkProduce(t, cluster.bootstrap)
})

test('--version, --help, random-uuid and config WORD', async t => {
  t.match(await shell.ok('--version'), /^\d+\.\d+\.\d+/)
  t.match(await shell.ok('--help'), /start/)
  t.match((await shell.ok('random-uuid')).trim(), /^[\w-]{22}$/)
  t.match(await shell.ok('config retention'), /log\.retention\.hours=168/)
})

test('format, start FILE --set, /livez, /readyz and /metrics', async t => {
  const [port, controllerPort, httpPort] = await freePorts(3)
  const properties = `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:${controllerPort}
listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
log.dirs=${withSlashes(temporaryDirectory())}/formatted
offsets.topic.replication.factor=1
`
  const file = join(temporaryDirectory({ 'server.properties': properties }), 'server.properties')
  await shell.ok(`format -t 5L6g3nShT-eMCtK--X86sw -c '${file}'`)
  const settings = [
    'num.partitions=2',
    `moldau.http.listener=127.0.0.1:${httpPort}`,
    'moldau.log.flush.policy=page-cache'
  ]
  const broker = startMoldau(['start', file, ...setFlags(settings)])
  t.teardown(() => broker.stop())
  const get = (path: string): Promise<Response> => fetch(`http://127.0.0.1:${httpPort}${path}`)
  await eventuallyEquals(t, async () => (await get('/readyz')).status, 200)
  await checkProduce(t, `127.0.0.1:${port}`)
  shows(t, await (await get('/livez')).json(), { status: 'live' })
  t.equal((await get('/readyz')).status, 200)
  checkNames(t, 'metrics-0.1.0', metricNames(await (await get('/metrics')).text()), '0.1.0')
})

test('sim and its flags', async t => {
  await t.resolves(
    shell.ok('sim --seed 7 --runs 1 --hours 0.001 --brokers 3 --faults all --every 20 --rest 1 --shrink 0')
  )
})

test('dev, its flags and its interactive commands', async t => {
  const port = await reservePorts(3)
  const data = join(temporaryDirectory(), 'dev')
  const dev = startMoldau(['dev', '--brokers', '3', '--data', data, '--port', `${port}`, '--set', 'num.partitions=2'])
  t.teardown(() => dev.stop('SIGINT'))
  const bootstrap = [0, 1, 2].map(index => `127.0.0.1:${port + index}`).join()
  await dev.prints(new RegExp(`${port + 2}`))
  await checkProduce(t, bootstrap)
  // Commands return before they take effect, so the test waits until a restarted or resumed node is in sync.
  const responses = {
    status: /node 3 +running/,
    'kill 2': /node 2 was killed/,
    'start 2': /node 2: all its replicas are in sync/,
    'pause 3': /node 3 is paused/,
    'resume 3': /node 3: all its replicas are in sync/
  }
  for (const [line, response] of Object.entries(responses)) {
    const printed = dev.out.length
    dev.child.stdin.write(`${line}\n`)
    await until(() => response.test(dev.out.slice(printed)), `the response to ${line}`)
  }
  await checkProduce(t, bootstrap)
})
