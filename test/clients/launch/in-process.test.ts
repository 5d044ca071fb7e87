// A broker in this process can be killed, paused and disconnected as if it had a process of its own. The next broker
// can use its directory. test/cluster/in-process.test.ts tests clusters of such brokers.

import { existsSync, fstatSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { createServer } from 'node:net'
import { type Test, test } from 'tap'
import { nodeNetwork } from '../../../broker/net/network.ts'
import { type Connection, connect } from '../../../clients/connection.ts'
import { Disk } from '../../../clients/launch/in-process/files.ts'
import { clockOf, Incarnation } from '../../../clients/launch/in-process/life.ts'
import { Links } from '../../../clients/launch/in-process/links.ts'
import { IncarnationNetwork } from '../../../clients/launch/in-process/network.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { openLevelStore } from '../../../storage/catalog/directory/snapshot-cache.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { startBroker, startCluster } from '../../harness/brokers.ts'
import { TestClock } from '../../harness/clock.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { listen } from '../../harness/ports.ts'
import { eventually } from '../../harness/waiting.ts'

/** A server on node 2 and a client on node 1. Each of them can be killed and paused, and the link between them can be
 *  cut. */
async function twoLives(t: Test) {
  const links = new Links()
  const near = new Incarnation()
  const far = new Incarnation()
  const network = new IncarnationNetwork(near, 1, links, nodeNetwork)
  const received: string[] = []
  const seen: string[] = []
  const accepted: { write(text: string): unknown; resetAndDestroy(): unknown }[] = []
  const changed = new Set<() => void>()
  const note = (list: string[], what: string) => {
    list.push(what)
    for (const each of [...changed]) each()
  }
  const listening = await new IncarnationNetwork(far, 2, links, nodeNetwork).listen(
    { host: '127.0.0.1', port: 0, backlog: 9 },
    stream => {
      accepted.push(stream)
      note(received, '(accepted)')
      stream.on('data', chunk => note(received, String(chunk)))
      stream.on('error', () => {})
      stream.on('end', () => note(received, '(ended)'))
    },
    () => {}
  )
  const open = () => {
    const stream = network.connect('127.0.0.1', listening.port)
    stream.on('connect', () => note(seen, '(connected)'))
    stream.on('data', chunk => note(seen, String(chunk)))
    stream.on('error', () => {})
    stream.on('close', () => note(seen, '(closed)'))
    return stream
  }
  const until = (list: string[], what: string) =>
    new Promise<void>(resolve => {
      const look = () => {
        if (!list.join('').includes(what)) return
        changed.delete(look)
        resolve()
      }
      changed.add(look)
      look()
    })
  t.teardown(() => {
    links.heal()
    near.end()
    far.end()
  })
  return { links, near, far, open, received, seen, accepted, until, probe: () => open() }
}

/** Waits longer than data needs to arrive over the loopback interface. */
async function aWhile(): Promise<void> {
  for (let i = 0; i < 50; i++) await new Promise(resolve => setImmediate(resolve))
}

test('a link that is cut in one direction holds back the bytes, and delivers them in order once healed', async t => {
  const world = await twoLives(t)
  const stream = world.open()
  await world.until(world.received, '(accepted)')
  stream.write('a')
  await world.until(world.received, 'a')
  world.links.cut(1, 2)
  stream.write('b')
  stream.write('c')
  world.accepted[0]?.write('x')
  await world.until(world.seen, 'x')
  t.notMatch(world.received.join(''), /b/, 'the other direction stays open')
  t.equal(stream.writableLength, 2)
  world.links.heal()
  await world.until(world.received, 'bc')
  world.links.cut(2, 1)
  world.accepted[0]?.write('y')
  stream.write('d')
  await world.until(world.received, 'd')
  await aWhile()
  t.notMatch(world.seen.join(''), /y/)
  world.links.heal()
  await world.until(world.seen, 'y')
})

test('a new network partition replaces the previous partition, but individually cut links stay cut', async t => {
  const links = new Links()
  const open = () =>
    [1, 2, 3, 4].flatMap(from =>
      [1, 2, 3, 4].filter(to => from < to && !links.isCut(from, to)).map(to => `${from}${to}`)
    )
  links.part([[1, 2], [3]])
  t.strictSame(open(), ['12'], 'a node outside all groups is isolated')
  links.cut(4, 3)
  links.part([
    [1, 3],
    [2, 3, 4]
  ])
  t.strictSame(open(), ['13', '23', '24', '34'], 'a node in two groups reaches both')
  t.ok(links.isCut(4, 3))
  t.notOk(links.isCut(1, 1))
  links.heal()
  t.strictSame(open(), ['12', '13', '14', '23', '24', '34'])
  t.notOk(links.isCut(4, 3))

  const world = await twoLives(t)
  const stream = world.open()
  await world.until(world.received, '(accepted)')
  world.links.part([[1], [2]])
  stream.write('a')
  await aWhile()
  t.strictSame(world.received, ['(accepted)'])
  world.links.part([[1, 2]])
  await world.until(world.received, 'a')
})

test('startBroker names an invalid setting in its error, and leaves no files', async t => {
  const variable = process.platform === 'win32' ? 'TEMP' : 'TMPDIR'
  const before = process.env[variable]
  const directory = temporaryDirectory()
  process.env[variable] = directory
  t.teardown(() => {
    if (before === undefined) delete process.env[variable]
    else process.env[variable] = before
  })
  const server = createServer()
  t.teardown(() => server.close())
  const port = await listen(server)
  const unknown = {
    message: /^settings: unknown setting numpartitions; did you mean num\.partitions\?$/
  }
  const wrong = { message: /^settings: num\.partitions=x: not a whole number/ }
  const starts: ((options: { settings: Record<string, string | number> }) => Promise<unknown>)[] = [
    startBroker,
    startCluster
  ]
  for (const start of starts) {
    await t.rejects(start({ settings: { numpartitions: 3 } }), { code: 'ERR_CONFIG', ...unknown })
    await t.rejects(start({ settings: { 'num.partitions': 'x' } }), { code: 'ERR_CONFIG', ...wrong })
  }
  await t.rejects(startBroker({ settings: { listeners: `PLAINTEXT://127.0.0.1:${port}` } }), { message: /in use/ })
  for (const brokers of [0, 1.5, -1, 10, Number.NaN]) {
    const message = `brokers ${brokers}: must be a number from 1 to 9`
    await t.rejects(startCluster({ brokers }), { code: 'ERR_CONFIG', message })
  }
  t.strictSame(readdirSync(directory), [])
  const broker = await startBroker()
  t.equal(readdirSync(directory).length, 1)
  await broker.stop()
  t.strictSame(readdirSync(directory), [])
})

test('while a link is cut, the other side notices neither new connections nor closed connections', async t => {
  const world = await twoLives(t)
  const first = world.open()
  await world.until(world.received, '(accepted)')
  world.links.cut(1, 2)
  const second = world.open()
  second.write('hello')
  first.destroy()
  await world.until(world.seen, '(closed)')
  await aWhile()
  t.strictSame(world.received, ['(accepted)'])
  world.links.heal()
  await world.until(world.received, 'hello')
  await world.until(world.received, '(ended)')
})

test('a paused broker does not receive or send, and handles all requests when it continues', async t => {
  const world = await twoLives(t)
  const stream = world.open()
  await world.until(world.received, '(accepted)')
  world.far.pause()
  stream.write('a')
  const late = world.open()
  await world.until(world.seen, '(connected)')
  late.write('b')
  await aWhile()
  t.strictSame(world.received, ['(accepted)'])
  world.far.resume()
  await world.until(world.received, 'a')
  await world.until(world.received, 'b')
})

test('a killed broker resets its connections and refuses new ones', async t => {
  const world = await twoLives(t)
  world.open()
  await world.until(world.received, '(accepted)')
  world.far.end()
  await world.until(world.seen, '(closed)')
  t.strictSame(world.received, ['(accepted)'], 'a killed broker gets no events')
  const refused = new Promise(resolve => world.probe().on('error', error => resolve((error as { code?: string }).code)))
  t.equal(await refused, 'ECONNREFUSED')
})

test('after a broker is killed, its timers and file operations have no effect', async t => {
  const incarnation = new Incarnation()
  const outer = new TestClock()
  const clock = clockOf(incarnation, outer)
  const ran: string[] = []
  const fire = () => {
    outer.advance(5)
    outer.endTurn()
  }
  clock.after(5, () => ran.push('a'))
  incarnation.pause()
  clock.endOfTurn(() => ran.push('b'))
  const late = clock.after(5, () => ran.push('c'))
  fire()
  t.strictSame(ran, [], 'a paused run executes no callbacks')
  late.cancel()
  incarnation.resume()
  t.strictSame(ran, ['a', 'b'], 'the callbacks run in order after the pause, without cancelled ones')

  const disk = new Disk(incarnation, new NodeFiles(), openLevelStore)
  const directory = temporaryDirectory()
  const fd = disk.files.open(`${directory}/log`, 'create')
  disk.files.writev(fd, [Buffer.from('kept')], 0)
  let isHeard = false
  const sync = disk.files.fdatasync(fd).then(() => {
    isHeard = true
  })
  clock.after(5, () => ran.push('d'))
  clock.endOfTurn(() => ran.push('e'))
  incarnation.end()
  fire()
  disk.files.writev(fd, [Buffer.from('lost')], 0)
  disk.files.rename(`${directory}/log`, `${directory}/other`)
  void disk.files.unlink(`${directory}/log`)
  await disk.released()
  t.strictSame(ran, ['a', 'b'], 'no timer fires after the end of the run')
  t.notOk(isHeard, 'the sync does not resolve after the end of the run')
  void sync
  t.equal(readFileSync(`${directory}/log`, 'utf8'), 'kept', 'file operations after the end of the run have no effect')
  // `released` may resolve a little before the operating system has closed the file.
  const { ino } = statSync(`${directory}/log`)
  await eventually(
    () => fileOf(fd),
    each => each !== ino
  )
  t.not(fileOf(fd), ino, 'the file is closed')
})

test('a killed broker can be restarted with the same data directory and port', async t => {
  const cluster = await startCluster({ brokers: 1 })
  t.teardown(() => cluster.stop())
  const [node] = cluster.nodes
  t.throws(() => cluster.partition([1], [4]), { name: 'RangeError', message: 'there is no node 4' })
  const ask = async <T>(fn: (connection: Connection) => Promise<T>): Promise<T> => {
    const connection = await connect('127.0.0.1', node!.port)
    try {
      return await fn(connection)
    } finally {
      connection.destroy()
    }
  }
  const made = await ask(connection =>
    connection.send(createTopics, 7, {
      topics: [{ name: 'orders', numPartitions: 3, replicationFactor: 1 }],
      timeoutMs: 10_000
    })
  )
  t.equal(made.topics[0]?.errorCode, 0)
  const waiting = await connect('127.0.0.1', node!.port)
  await cluster.kill(1)
  await waiting.closed
  await t.rejects(connect('127.0.0.1', node!.port), { code: 'ERR_REFUSED' })
  t.equal(node!.state, 'down')
  await cluster.restart(1)
  const { topics } = await ask(connection => connection.send(metadata, 12, { topics: null }))
  t.strictSame(
    topics.map(each => each.name),
    ['orders']
  )
  cluster.pause(1)
  const silent = ask(connection => connection.send(metadata, 12, { topics: [] }))
  let isAnswered = false
  void silent.then(() => {
    isAnswered = true
  })
  await aWhile()
  t.notOk(isAnswered)
  cluster.resume(1)
  t.equal((await silent).brokers.length, 1)
  await cluster.stop()
  t.notOk(existsSync(node!.dataDirectory), 'the data directory is deleted')
})

test('a broker can be killed while it stops, and stop() then resolves', async t => {
  const cluster = await startCluster({ brokers: 1 })
  t.teardown(() => cluster.stop())
  const node = cluster.node(1)
  const isMarkedClean = () => existsSync(`${node.dataDirectory}/.kafka_cleanshutdown`)
  const stopping = node.stop()
  t.equal(node.state, 'stopping')
  await node.kill()
  await stopping
  t.equal(node.state, 'down')
  t.notOk(isMarkedClean(), 'a killed broker does not mark its directory as cleanly stopped')

  await cluster.restart(1)
  const again = cluster.restart(1)
  await cluster.kill(1)
  await again
  t.equal(node.state, 'running', 'a broker that was killed during its restart is started')

  await Promise.all([node.stop(), node.stop()])
  t.ok(isMarkedClean(), 'both calls wait for the orderly stop')

  await node.start()
  void node.kill()
  const starting = node.start()
  const killed = node.kill()
  await t.rejects(starting, { message: /killed before it was ready/ })
  await killed
  t.equal(node.broker, null, 'no broker runs after the second kill')

  await node.start()
  const lost = cluster.restart(1)
  await cluster.stop()
  await t.rejects(lost, { message: /was stopped before node 1 could start again/ })
  await t.rejects(connect('127.0.0.1', node.port), { code: 'ERR_REFUSED' })
  t.notOk(existsSync(node.dataDirectory), 'the data directory is deleted')
})

/** Identifies the file behind a descriptor by its inode. The descriptor number does not identify the file, because
 *  numbers are reused. */
function fileOf(fd: number): number | null {
  try {
    return fstatSync(fd).ino
  } catch {
    return null
  }
}
