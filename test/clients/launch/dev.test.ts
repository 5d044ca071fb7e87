// `moldau dev`: the settings files of its nodes are valid, and its commands work. The cluster is ready when the output
// says so, and a second start continues with the existing data. No matter how the command ends, no broker process is
// left.
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { type Test, test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { connect } from '../../../clients/connection.ts'
import { parseCommand } from '../../../clients/launch/dev/commands.ts'
import { isFree } from '../../../clients/launch/processes/free-ports.ts'
import {
  layOut,
  MOST_BROKERS,
  type NodeLayout,
  nodesOf,
  reserveRange
} from '../../../clients/launch/processes/layout.ts'
import { Watch } from '../../../clients/launch/processes/watch.ts'
import { localPeersOf } from '../../../clients/operations/requests/local-peers.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePorts, listen } from '../../harness/ports.ts'
import { type NodeProgram, startMoldau } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { needsUnix } from '../../systems.ts'
import { run } from '../commands/command-process.ts'

/** Environment variables that a user may have set for a single broker. They must not affect the nodes of the
 *  cluster. */
const EXPORTED = {
  KAFKA_NODE_ID: '7',
  KAFKA_BROKER_ID: '8',
  KAFKA_LISTENERS: 'PLAINTEXT://:1',
  KAFKA_LOG_DIRS: '/x',
  KAFKA_CONTROLLER_QUORUM_VOTERS: '7@localhost:1',
  KAFKA_NUM_PARTITIONS: '9'
}

test('moldau dev writes a valid settings file for each node, and all files have the same voters', async t => {
  const shared = ['num.partitions=4', 'log.retention.ms=5', 'broker.rack=a\\b\nc=d']
  const read = ({ file, text, set }: NodeLayout, isByFile: boolean) =>
    loadConfig({ file: { path: file, text }, ...(isByFile ? {} : { set, env: EXPORTED }) })
  for (const [brokers, isByFile] of [1, 2, 3, 5].flatMap(count => [[count, true] as const, [count, false] as const])) {
    const nodes = nodesOf('/cluster', brokers, 9092, shared)
    t.equal(nodes.length, brokers)
    for (const node of nodes) {
      const { nodeId, port, directory } = node
      const { config, warnings } = read(node, isByFile)
      t.strictSame(warnings, [])
      t.equal(config.get('broker.rack'), 'a\\b\nc=d')
      t.equal(config.nodeId, nodeId)
      t.equal(config.dataDirectory, directory)
      t.strictSame(
        config.voters.map(each => each.nodeId),
        nodes.map(each => each.nodeId)
      )
      t.equal(config.advertisedListeners[0]?.port, port)
      t.equal(config.get('num.partitions'), 4)
      t.strictSame(
        ['min.insync.replicas', 'default.replication.factor'].filter(key => config.isGiven(key)),
        []
      )
    }
  }
})

test('moldau dev keeps the broker count of an existing cluster, and reports a port that is in use', async t => {
  const directory = temporaryDirectory()
  const server = createServer()
  t.teardown(() => server.close())
  const port = await listen(server)
  await t.rejects(layOut({ directory, brokers: 3, port }), {
    code: 'ERR_CONFIG',
    message: new RegExp(`another process listens on port ${port}`)
  })
  await t.rejects(layOut({ directory, brokers: 0, port: null }), { message: /from 1 to 9/ })
  await t.rejects(layOut({ directory, brokers: 3, port: 65500 }), { message: /--port 65500: must be a number/ })
  const refused: [string[], RegExp][] = [
    [['numpartitions=3'], /^--set: unknown setting numpartitions; did you mean num\.partitions\?$/],
    [['num.partitions=x'], /^num\.partitions=x: not a whole number/],
    [['num.partitions'], /must be key=value/],
    [['num.partitions=2', 'node.id=7'], /^--set node\.id=7: each node of a local cluster has its own node\.id$/],
    [['broker.id=7'], /has its own broker\.id/],
    [['listeners=PLAINTEXT://:9092'], /has its own listeners/]
  ]
  for (const [set, message] of refused) {
    await t.rejects(layOut({ directory, brokers: 5, port: null, set }), { code: 'ERR_CONFIG', message }, String(set))
  }
  t.strictSame(readdirSync(directory), [], 'a refused command creates no files')
  t.notOk(await isFree(port))
  const free = await freePorts(20)
  t.equal(new Set(free).size, 20)
  t.ok((await Promise.all(free.map(isFree))).every(Boolean))
  await layOut({ directory, brokers: 5, port: null })
  await t.resolves(
    layOut({ directory, brokers: 3, port: null }),
    'an attempt without data does not fix the size of the cluster'
  )
  // Node 2 has data, so the number of nodes cannot change any more.
  mkdirSync(`${directory}/data-2`)
  writeFileSync(`${directory}/data-2/meta.properties`, '')
  const other = { code: 'ERR_WRONG_DIRECTORY', message: /contains a cluster of 3; start it with --brokers 3/ }
  await t.rejects(layOut({ directory, brokers: 2, port: null }), other)
  await t.rejects(layOut({ directory, brokers: 1, port: null }), other)
  await t.resolves(layOut({ directory, brokers: 3, port: null }), 'the same size is accepted again')
  rmSync(`${directory}/node-2.properties`)
  await t.rejects(layOut({ directory, brokers: 1, port: null }), { message: /contains a cluster of 2;/ })
})

test('the commands that moldau dev reads from standard input are parsed', async t => {
  const verbs: [string, object][] = [
    ['kill 2', { verb: 'kill', target: 2 }],
    [' K2 ', { verb: 'kill', target: 2 }],
    ['s3', { verb: 'start', target: 3 }],
    ['stop 1', { verb: 'stop', target: 1 }],
    ['p 10', { verb: 'pause', target: 10 }],
    ['r1', { verb: 'resume', target: 1 }],
    ['kill controller', { verb: 'kill', target: 'controller' }],
    ['status', { verb: 'status' }],
    ['?', { verb: 'help' }],
    ['q', { verb: 'quit' }],
    ['', { verb: 'nothing' }],
    ['kill', { verb: 'unknown', text: 'kill' }],
    ['kill all', { verb: 'unknown', text: 'kill all' }],
    ['constructor 2', { verb: 'unknown', text: 'constructor 2' }]
  ]
  for (const [line, command] of verbs) t.strictSame(parseCommand(line), command, line)
})

async function startDev(t: Test, cwd: string, ...args: string[]): Promise<NodeProgram> {
  const port = String(await reserveRange(MOST_BROKERS))
  const dev = startMoldau(['dev', '--port', port, ...args], { cwd, env: { ...process.env, ...EXPORTED } })
  t.teardown(() => dev.child.kill('SIGKILL'))
  return dev
}

/** Creates a topic without giving a number of partitions. Returns how many partitions it got. */
async function partitionsOfNew(address: string): Promise<number | undefined> {
  const [host, port] = address.split(':') as [string, string]
  const client = await connect(host, Number(port))
  const topics = [{ name: 'orders', numPartitions: -1, replicationFactor: -1 }]
  const made = await client.send(createTopics, 7, { topics, timeoutMs: 10_000 })
  client.destroy()
  return made.topics[0]?.numPartitions
}

/** Resolves with true when the process has ended. */
function goes(pid: number): Promise<boolean> {
  return until(() => {
    try {
      return !process.kill(pid, 0)
    } catch {
      return true
    }
  }, `the end of process ${pid}`)
}

test('moldau dev starts, kills and restarts nodes by command, stops cleanly, and keeps the data', async t => {
  const directory = temporaryDirectory()
  const first = await startDev(t, directory, '--brokers', '1', '--set', 'num.partitions=2')
  await first.outputs(/moldau is ready: 1 broker on 127\.0\.0\.1:\d+ after/)
  const cluster = (await first.outputs(/clusterId=(\S+)/))[1]
  const { address } = (await first.outputs(/1 broker on (?<address>\S+)/)).groups as { address: string }
  t.equal(await partitionsOfNew(address), 2, 'the command line takes precedence over environment variables')
  first.child.stdin.write('kill 7\nk1\nkill 1\nfly 1\ns1\n')
  await first.outputs(/has no node 7/)
  await first.outputs(/node 1 was killed/)
  await first.outputs(/node 1 is not running/)
  await first.outputs(/does not know the command 'fly 1'/)
  await first.outputs(/node 1 is back/)
  first.child.stdin.write('status\n')
  await first.outputs(/node 1 {2}running +127\.0\.0\.1:\d+, pid \d+, leads 2, controller/)
  first.child.stdin.end('quit\n')
  t.equal((await first.ended).code, 0)
  t.match(readFileSync(`${directory}/moldau-cluster/brokers.log`, 'utf8'), /^node 1 \| .*broker-stopped/m)
  t.match(first.output, /moldau stopping[\s\S]*broker-stopped[\s\S]*moldau has stopped\n$/)
  t.match(readFileSync(`${directory}/moldau-cluster/node-1.properties`, 'utf8'), /^num\.partitions=2$/m)

  const second = await startDev(t, directory, '--brokers', '1')
  // After this, no commands can be typed. The cluster continues to run.
  second.child.stdin.end()
  await second.outputs(/moldau is ready/)
  t.equal((await second.outputs(/clusterId=(\S+)/))[1], cluster, 'the cluster id is the same after a restart')
  second.child.kill('SIGINT')
  t.equal((await second.ended).code, 0)
})

/** Types commands. The returned function waits for output that comes after these commands. */
function typed(dev: NodeProgram, ...lines: string[]): (what: RegExp) => Promise<RegExpExecArray> {
  const from = dev.output.length
  dev.child.stdin.write(lines.map(each => `${each}\n`).join(''))
  return what => dev.outputs(what, from)
}

test('moldau dev reports a resumed node as in sync only when the others agree', needsUnix('SIGSTOP'), async t => {
  const settings = ['--set', 'num.partitions=3', '--set', 'broker.session.timeout.ms=3000']
  const dev = await startDev(t, temporaryDirectory(), '--brokers', '3', ...settings)
  const port = Number((await dev.outputs(/3 brokers on 127\.0\.0\.1:(\d+)/))[1])
  t.equal(await partitionsOfNew(`127.0.0.1:${port}`), 3)
  const watch = new Watch()
  t.teardown(() => watch.close())

  await typed(dev, 'pause 1')(/node 1: all partitions have a leader again/)
  await typed(dev, 'resume 1')(/node 1: all its replicas are in sync/)
  const view = await watch.view({ nodeId: 2, host: '127.0.0.1', port: port + 1 }, 30_000)
  t.strictSame(view?.brokers, [1, 2, 3])
  t.ok(view?.partitions.every(each => each.isr.includes(1)))
  dev.child.stdin.write('quit\n')
  t.equal((await dev.ended).code, 0)
})

test('a command of moldau dev does not wait for the effects of earlier commands', needsUnix('SIGSTOP'), async t => {
  const dev = await startDev(t, temporaryDirectory(), '--brokers', '3', '--set', 'moldau.http.listener=off')
  const port = Number((await dev.outputs(/3 brokers on 127\.0\.0\.1:(\d+)/))[1])
  const client = await connect('127.0.0.1', port)
  const topics = [{ name: 'orders', numPartitions: 6, replicationFactor: 3 }]
  t.equal((await client.send(createTopics, 7, { topics, timeoutMs: 10_000 })).topics[0]?.errorCode, 0)
  client.destroy()

  const at = (step: number) => ({ host: 'localhost', port: port + step })
  t.strictSame(await localPeersOf(at(0)), [at(1), at(2)])
  t.strictSame(await localPeersOf(at(-1)), [], 'a command does not use an unrelated cluster on the next ports')

  // While brokers 1 and 2 are paused, no leader responds for their partitions.
  const held = typed(dev, 'pause 1', 'pause 2', 'resume 1', 'status')
  await held(/node 2 is paused; it led [1-6] of 6 partitions/)
  await held(/node 1 continues/)
  await held(/node 2 {2}paused/)
  await typed(dev, 'resume 2')(/node 2: all its replicas are in sync/)

  // Only broker 1 of three is started. It cannot become ready alone, because a quorum of three needs two nodes.
  const killed = typed(dev, 'kill 1', 'kill 2', 'kill 3', 'start 1', 'pause 1', 'resume 1', 'start 1', 'status')
  await killed(/node 1 is starting already/)
  await killed(/node 1 {2}starting.*\n.*node 2 {2}killed/)
  const whole = typed(dev, 'start 2', 'start 3')
  for (const id of [1, 2, 3]) await whole(new RegExp(`node ${id}: all its replicas are in sync`))
  // `status` asks one of the nodes, and a node may not know the newest state yet. So the test repeats the command until
  // the cluster is shown as healthy.
  const status = () => typed(dev, 'status')(/node 1 .* pid (\d+)[\s\S]*6 partitions, (.*)\n/)
  let [, pid, copies] = await status()
  while (copies !== '0 with a replica out of sync, 0 without a leader') [, pid, copies] = await status()

  // Broker 1 is paused by SIGSTOP, so it cannot stop yet. The other commands must not wait for that. Only commands for
  // broker 1 itself have to wait.
  process.kill(Number(pid), 'SIGSTOP')
  const again = typed(dev, 'stop 1', 'stop 1', 'start 1', 'kill 1', 'status')
  await again(/is shutting down[\s\S]*is stopping already[\s\S]*node 1 {2}stopping/)
  t.notMatch(dev.output, /is stopping already[\s\S]*(node 1 starts|node 1 was killed)/)
  process.kill(Number(pid), 'SIGCONT')
  await again(/node 1 starts[\s\S]*node 1 was killed/)
  dev.child.stdin.write('quit\nstart 1\n')
  t.equal((await dev.ended).code, 0)
  t.notMatch(dev.output, /moldau stopping[\s\S]*node 1 starts/)
})

test('moldau dev refuses the directory of a running cluster; its brokers exit when moldau dev exits', async t => {
  const directory = temporaryDirectory()
  const first = await startDev(t, directory, '--brokers', '1')
  await first.outputs(/moldau is ready/)
  const file = `${directory}/moldau-cluster/node-1.properties`
  const text = readFileSync(file, 'utf8')
  const second = await startDev(t, directory, '--brokers', '1')
  t.equal((await second.ended).code, 1)
  t.match(second.output, /^moldau: directory .+moldau-cluster: a cluster is running in it already;[^\n]*\n$/)
  t.equal(readFileSync(file, 'utf8'), text, 'the refused command changes no file')
  first.child.stdin.write('status\n')
  const pid = Number((await first.outputs(/pid (\d+)/))[1])
  first.child.kill('SIGKILL')
  await first.ended
  t.ok(await goes(pid), 'the broker ends after its parent process')
  const third = await startDev(t, directory, '--brokers', '1')
  await third.outputs(/moldau is ready/)
  third.child.kill('SIGINT')
  t.equal((await third.ended).code, 0)
})

test("moldau dev ends with the broker's error if a broker cannot start", async t => {
  const directory = temporaryDirectory({ 'moldau-cluster': { 'data-1': { 'orders-0': {} } } })
  const dev = await startDev(t, directory, '--brokers', '1')
  t.equal((await dev.ended).code, 1)
  t.match(dev.output, /^moldau: node 1: log directory .*data-1: it holds orders-0 but no meta\.properties/m)
  const wrong = await startDev(t, directory, '--brokers', 'three')
  t.equal((await wrong.ended).code, 2)
  t.match(wrong.output, /^moldau: .*'three' is invalid\. It must be a whole number\.\n$/m)
})

test(
  'moldau dev --secure runs three brokers; the administrator can log in to the brokers and console',
  longOnly,
  async t => {
    const cwd = temporaryDirectory()
    const dev = await startDev(t, cwd, '--secure')
    const [, address] = await dev.outputs(/console (http:\S+)[\s\S]*Ctrl-C/)
    const admin = `${cwd}/moldau-cluster/secrets/admin`
    const password = readFileSync(`${admin}.password`, 'utf8').trim()
    const written = await run({ bootstrap: '' }, ['topic', 'create', 'orders', '--config', `${admin}.properties`])
    shows(t, written, { code: 0 })
    const statusWith = async (headers = {}): Promise<number> =>
      (await fetch(`${address}/api/topics`, { headers })).status
    // A broker opens its HTTP port after it has begun to serve Kafka clients.
    const isOpen = async (): Promise<boolean> => (await fetch(`${address}/livez`).catch(() => null)) !== null
    await until(isOpen, 'the console')
    t.strictSame(
      [await statusWith(), await statusWith({ authorization: `Basic ${btoa(`admin:${password}`)}` })],
      [401, 200]
    )
    t.notMatch(dev.output, password)
    dev.child.stdin.write('kill 2\n')
    await dev.outputs(/node 2 was killed/)
    dev.child.kill('SIGINT')
    t.equal((await dev.ended).code, 0)
    t.notMatch(dev.output, 'wrong-security-protocol')
    await (await startDev(t, cwd)).outputs(/contains a secured cluster; start it with --secure/)
  }
)
