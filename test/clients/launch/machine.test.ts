// Several brokers under one parent process (moldau.brokers): their settings, their merged metrics, and real processes.
import { mkdirSync } from 'node:fs'
import { type Test, test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { directoryOf } from '../../../clients/launch/machine/host.ts'
import { layoutOf } from '../../../clients/launch/machine/layout.ts'
import { mergedMetrics } from '../../../clients/launch/machine/merged-metrics.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { BrokerProcess } from '../../harness/broker-process.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { batchFor, readAll, send } from '../../process/load.ts'
import { isWindows, needsLinux } from '../../systems.ts'

function configsOf(count: number, ...set: string[]) {
  const host = { directoryOf: (first: string, id: number) => `${first}-${id}`, freePort: () => 20_000 }
  return layoutOf(loadConfig({ set }).config, count, host).map(
    ({ settings }) => loadConfig({ set: [...set, ...Object.entries(settings).map(each => each.join('='))] }).config
  )
}

test("a machine's first broker keeps the configured id, port and directory, and is the only controller", async t => {
  shows(t, configsOf(3, 'log.dirs=/a,/b'), [
    { nodeId: 1, isController: true, logDirectories: ['/a', '/b'], listeners: [{ port: 9092 }, { host: '127.0.0.1' }] },
    {
      nodeId: 1001,
      isController: false,
      dataDirectory: '/a-1001',
      listeners: [{ port: 9093 }],
      bootstrapServers: [{ port: 20_000 }]
    },
    { nodeId: 2001, isController: false, logDirectories: ['/a-2001', '/b-2001'], listeners: [{ port: 9095 }] }
  ])
})

test('32 brokers on a machine get distinct ports and one rack; adding brokers changes no existing broker', async t => {
  const set = [
    'node.id=2',
    'broker.rack=east',
    'listeners=IN://:9092,C://:9093,OUT://[::1]:9096',
    'advertised.listeners=IN://two:9092,OUT://public:19096',
    'listener.security.protocol.map=IN:PLAINTEXT,C:PLAINTEXT,OUT:PLAINTEXT',
    'controller.listener.names=C',
    'controller.quorum.voters=1@one:9093,2@two:9093,3@three:9093'
  ]
  const configs = configsOf(32, ...set)
  t.equal(new Set(configs.flatMap(each => each.listeners.map(({ port }) => port))).size, 65)
  t.strictSame(
    [...new Set(configs.map(each => `${each.get('broker.rack')} ${each.get('moldau.machine')} ${each.voters.length}`))],
    ['east node-2 3']
  )
  shows(t, configs[1]?.advertisedListeners, [
    { host: 'two', port: 9095 },
    { host: 'public', port: 19_097 }
  ])
  t.strictSame(configsOf(3, ...set)[2]?.listeners, configs[2]?.listeners)
})

test('settings that cannot work with several brokers on one machine are refused', async t => {
  t.throws(() => configsOf(2, 'node.id=1000'), /below 1000/)
  t.throws(
    () => configsOf(2, 'listeners=SSL://:9092', 'security.inter.broker.protocol=SSL'),
    /secured controller listener/
  )
  for (const text of ['0', '33', 'all']) t.throws(() => configsOf(2, `moldau.brokers=${text}`), /from 1 to 32/)
})

test(
  "an additional broker's directory is on the same file system as the first broker's",
  needsLinux('/dev/shm as a mount point'),
  async t => {
    const first = `${temporaryDirectory({ data: {} })}/data`
    t.equal(directoryOf(first, 1001), `${first}-1001`)
    t.equal(directoryOf('/dev/shm', 1001), '/dev/shm/moldau-broker.1001')
    mkdirSync(`${first}/moldau-broker.1001`)
    t.equal(directoryOf(first, 1001), `${first}/moldau-broker.1001`)
    mkdirSync(`${first}-1001`)
    t.equal(directoryOf(first, 1001), `${first}/moldau-broker.1001`, 'even after a start without the mount')
  }
)

test('merged metrics have one header per metric, and a node label in each sample', async t => {
  const text = '# TYPE a gauge\na 1\n# TYPE b counter\nb{group="x} y"} 2\n'
  t.equal(
    mergedMetrics([1, 7].map(nodeId => ({ nodeId, text }))).join(''),
    '# TYPE a gauge\na{node="1"} 1\na{node="7"} 1\n# TYPE b counter\nb{group="x} y",node="1"} 2\nb{group="x} y",node="7"} 2\n'
  )
})

function spawnMachine(t: Test, directory: string, set: Record<string, string | number>): BrokerProcess {
  const machine = new BrokerProcess({ directory, set })
  t.teardown(() => void machine.child.kill('SIGKILL'))
  return machine
}

const pidsOf = ({ err }: BrokerProcess, node: number): number[] =>
  [...err.matchAll(new RegExp(`"node":${node},"pid":(\\d+)`, 'g'))].map(match => Number(match[1]))

test('a single-broker machine can be restarted with two brokers, and each comes back after kill -9', async t => {
  const directory = `${temporaryDirectory()}/data`
  const single = spawnMachine(t, directory, { 'moldau.topics': 'old:1' })
  await single.ready()
  await send(await single.connect(), { topic: 'old', partition: 0, records: batchFor('kept', 0, 1) })
  single.child.kill('SIGTERM')
  await single.ended

  const machine = spawnMachine(t, directory, {
    'moldau.brokers': 2,
    'advertised.listeners': 'PLAINTEXT://:0',
    'moldau.topics': 'new:4',
    'moldau.http.listener': '127.0.0.1:0'
  })
  await machine.ready()
  const { brokers, topics } = await (await machine.connect()).send(metadata, 7, { topics: [{ name: 'new' }] })
  t.strictSame(topics[0]?.partitions.map(each => each.leaderId).sort(), [1, 1, 1001, 1001])
  t.strictSame(
    brokers.map(each => each.host),
    ['127.0.0.1', '127.0.0.1'],
    'the address to which the client has connected'
  )
  const [, http] = await machine.prints(/(http:\S+)\/readyz/)
  const get = (path: string) =>
    fetch(`${http}${path}`).then(
      response => response.text(),
      () => ''
    )
  t.match(await get('/metrics'), /\{node="1"\} \S+\n\w+\{node="1001"\}/)
  // Only the parent can pause a process on Windows.
  if (!isWindows) {
    process.kill(pidsOf(machine, 1001)[0]!, 'SIGSTOP')
    t.match(await get('/readyz'), 'broker 1001: does not respond')
  }
  for (const node of [1001, 1]) {
    process.kill(pidsOf(machine, node)[0]!, 'SIGKILL')
    await until(() => pidsOf(machine, node)[1], 'a new process')
    await until(async () => (await get('/readyz')) === '{"status":"ready"}' || undefined, 'readiness')
  }
  t.strictSame([...(await readAll(await machine.connect(), 'old', 0)).values()], ['kept:0'])

  const second = await spawnMachine(t, directory, { 'moldau.brokers': 2 }).ended
  shows(t, second, { code: 1, err: /^moldau: broker 1: .*another/m })
  machine.child.kill('SIGTERM')
  const { code, out, err } = await machine.ended
  t.equal(code, 0)
  t.equal(out.match(/is ready|has stopped/g)?.length, 2)
  const events = err
    .trim()
    .split('\n')
    .map(line => JSON.parse(line))
  t.strictSame(
    events.filter(each => each.msg === 'broker-stopped').map(each => each.node),
    [1001, 1]
  )
  await spawnMachine(t, directory, {}).logs(/data-1001 is not started/)
})
