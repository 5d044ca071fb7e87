// What a developer does with moldau on any system: one broker with kafkajs and the commands, the package's functions,
// and three brokers. The checks need nothing but Node.js, so they run on Windows, on macOS and under Wine (wine.ts).

import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync } from 'node:fs'
import { open, readFile } from 'node:fs/promises'
import { join, sep } from 'node:path'
import type { Admin, Kafka } from 'kafkajs'
import { reserveRange } from '../../../clients/launch/processes/layout.ts'
import { CODECS } from '../../../protocol/records/batch.ts'
import { Program } from '../../../scripts/program.ts'
import { LOCK_DIRECTORY } from '../../../storage/catalog/directory/partition-names.ts'
import { sendfile } from '../../../storage/files/sendfile.ts'
import { BrokerProcess } from '../../harness/broker-process.ts'
import { freePort } from '../../harness/ports.ts'
import { CLI } from '../../harness/processes.ts'
import { required } from '../../releases/package.ts'
import { kafkaOf, read, send } from '../frame/kafkajs-client.ts'
import { type Checks, until } from '../frame/suite.ts'

const { startBroker, startCluster } = required('moldau')
const WAIT_MS = 30_000
const LONG = { limitMs: 120_000 }
const QUICK_HOUSEKEEPING = {
  'group.initial.rebalance.delay.ms': 0,
  'log.initial.task.delay.ms': 0,
  'log.retention.check.interval.ms': 100,
  'log.segment.delete.delay.ms': 0,
  'log.cleaner.backoff.ms': 100
}
const ORDERS = Array.from({ length: 30 }, (_, index) => `order-${index + 10}`)

/** The checks of one group depend on each other. `only` selects groups by a part of their name. */
export async function checkMainJob(scratch: string, checks: Checks, only = ''): Promise<void> {
  for (const group of [nativeParts, oneBroker, inProcess, localCluster, otherCommands]) {
    if (!group.name.includes(only)) continue
    const folder = join(scratch, `Zoë's 数据 ${group.name}`)
    mkdirSync(folder)
    const programs = new Programs(folder)
    try {
      await group(programs, checks)
    } finally {
      await programs.killAll()
    }
  }
}

/** Starts `moldau` in one working directory, and remembers the processes. */
class Programs {
  readonly folder: string
  readonly #started: Program[] = []

  constructor(folder: string) {
    this.folder = folder
  }

  start(...args: string[]): Program {
    return this.#remembered(new Program([process.execPath, CLI, ...args], { cwd: this.folder }))
  }

  broker(directory: string, set: Readonly<Record<string, string | number>>): BrokerProcess {
    return this.#remembered(new BrokerProcess({ directory, set }))
  }

  /** Runs a command that must succeed. Returns the lines of its output. */
  async run(words: string, input = ''): Promise<string[]> {
    const command = this.start(...words.split(' '))
    command.child.stdin?.end(input)
    const { code, out, err } = await command.ended
    assert.equal(code, 0, `moldau ${words}: ${out}${err}`)
    return out.split('\n').slice(0, -1)
  }

  async killAll(): Promise<void> {
    await Promise.all(this.#started.map(each => each.kill()))
  }

  #remembered<P extends Program>(process: P): P {
    this.#started.push(process)
    return process
  }
}

async function withAdmin<T>(kafka: Kafka, work: (admin: Admin) => Promise<T>): Promise<T> {
  const admin = kafka.admin()
  await admin.connect()
  return await work(admin).finally(() => admin.disconnect())
}

async function create(kafka: Kafka, topic: string, numPartitions: number, settings = {}): Promise<void> {
  const configEntries = Object.entries(settings).map(([name, value]) => ({ name, value: String(value) }))
  await withAdmin(kafka, admin => admin.createTopics({ topics: [{ topic, numPartitions, configEntries }] }))
}

const messagesOf = (values: readonly string[]) => values.map(value => ({ key: value, value }))

async function valuesIn(kafka: Kafka, topic: string, count: number, groupId?: string): Promise<string[]> {
  const messages = await read(kafka, topic, count, groupId === undefined ? {} : { groupId })
  return messages.map(each => String(each.value)).sort()
}

function eventually(what: string, isSo: () => boolean | Promise<boolean>): Promise<true> {
  return until(what, WAIT_MS, async () => (await isSo()) || undefined)
}

/** The broker also works without these, so no other check would notice that they fail. */
async function nativeParts({ folder }: Programs, checks: Checks): Promise<void> {
  if (process.platform !== 'linux') return
  await checks.check('the native packages load', async () => {
    for (const name of ['@node-rs/crc32', 'classic-level', 'lz4-napi', 'snappy']) await import(name)
  })
  await checks.check('the C library finds cached pages, and sends them', async () => {
    const library = sendfile()
    assert(library)
    const text = ORDERS.join().repeat(100)
    const source = await open(join(folder, 'source'), 'w+')
    const target = await open(join(folder, 'target'), 'w')
    await source.write(text)
    assert.equal(library.cachedBytes(source.fd, 0, text.length), text.length)
    assert(library.versionOf?.(source.fd))
    library.send(target.fd, source.fd, 7, text.length - 7)
    await Promise.all([source.close(), target.close()])
    assert.equal(await readFile(join(folder, 'target'), 'utf8'), text.slice(7))
  })
}

async function oneBroker(programs: Programs, checks: Checks): Promise<void> {
  const directory = join(programs.folder, 'data')
  const bootstrap = `localhost:${await freePort()}`
  const http = `127.0.0.1:${await freePort()}`
  const set = { ...QUICK_HOUSEKEEPING, listeners: `PLAINTEXT://${bootstrap}`, 'moldau.http.listener': http }
  const kafka = kafkaOf({ bootstrap })
  const moldau = (words: string, input?: string) => programs.run(`${words} -b ${bootstrap}`, input)
  let broker = programs.broker(directory + sep, set)
  if (!(await checks.check('a broker starts in a folder with spaces and non-ASCII letters', () => broker.ready())))
    return
  await checks.check('kafkajs produces, and a group consumes and commits', async () => {
    await create(kafka, 'orders', 3)
    await send(kafka, 'orders', messagesOf(ORDERS))
    assert.deepEqual(await valuesIn(kafka, 'orders', ORDERS.length, 'billing'), ORDERS)
  })
  await checks.check('a group reads again after a seek, and a replay copies the records', async () => {
    await moldau('group seek billing --to start')
    assert.deepEqual(await valuesIn(kafka, 'orders', ORDERS.length, 'billing'), ORDERS)
    await moldau('replay orders --from 1h --into again --create')
    assert.deepEqual((await moldau('consume again --from start --exit')).sort(), ORDERS)
  })
  await checks.check('the commands write and read with every codec', async () => {
    await moldau('topic create codecs')
    for (const codec of CODECS) await moldau(`produce codecs --compression ${codec}`, `${codec.repeat(50)}\r\n`)
    const expected = CODECS.map(codec => codec.repeat(50))
    assert.deepEqual(await moldau('consume codecs --from start --exit'), expected)
  })
  await checks.check('the console serves its page and its API', async () => {
    assert.match(await (await fetch(`http://${http}/`)).text(), /<html/)
    assert.match(await (await fetch(`http://${http}/api/topics`)).text(), /"orders"/)
  })
  await checkDeletions(kafka, directory, moldau, checks)
  await checks.check('a long topic name works, and a name that the disk cannot keep is refused', async () => {
    const long = 'x'.repeat(249)
    for (const name of [long, 'Orders', 'con', 'nul.x', 'dot.']) {
      const { code, err } = await programs.start('topic', 'create', name, '-b', bootstrap).ended
      if (code !== 0 && name !== long) {
        assert.match(err, /case|Windows/)
        continue
      }
      await send(kafka, name, messagesOf([name]))
      assert.deepEqual(await valuesIn(kafka, name, 1), [name])
    }
  })
  await checks.check('a second broker on the directory is refused', async () => {
    const { code, err } = await programs.broker(directory, {}).ended
    assert.equal(code, 1)
    assert.match(err, /a broker is already running on this directory/)
  })
  await checks.check('after a kill and a restart, the records and the offsets of the group are there', async () => {
    await send(kafka, 'orders', messagesOf(['order-99']))
    await broker.kill()
    broker = programs.broker(directory, set)
    await broker.ready()
    assert.deepEqual(await valuesIn(kafka, 'orders', 1, 'billing'), ['order-99'])
    assert.deepEqual(await valuesIn(kafka, 'orders', ORDERS.length + 1), [...ORDERS, 'order-99'])
  })
  await checks.check('the broker stops cleanly', async () => {
    const { code, out, err } = await broker.stop()
    assert.equal(code, 0)
    assert.match(out, /moldau has stopped\n$/)
    assert.doesNotMatch(err, /"level":"error"/)
  })
}

/** Each of these renames or deletes files that the broker has open. */
async function checkDeletions(
  kafka: Kafka,
  directory: string,
  moldau: (words: string) => Promise<string[]>,
  checks: Checks
): Promise<void> {
  /** A segment ends when a record is more than segment.ms newer than its first one. */
  const sendInSegments = async (topic: string, values: readonly string[]): Promise<void> => {
    const firstMs = Date.now() - 60_000
    for (const [index, value] of values.entries()) {
      await send(kafka, topic, [{ key: value.slice(0, 1), value, timestamp: String(firstMs + 10_000 * index) }])
    }
  }
  await checks.check('retention deletes segments that were just read', async () => {
    await create(kafka, 'expiring', 1, { 'segment.ms': 1 })
    await sendInSegments('expiring', ['a1', 'b1', 'c1'])
    await read(kafka, 'expiring', 3)
    await moldau('config set topic:expiring retention.ms=1')
    const isOld = (name: string): boolean => /^0+[012]\./.test(name)
    await eventually('the old files are gone', () => !readdirSync(join(directory, 'expiring-0')).some(isOld))
    const [offsets] = await withAdmin(kafka, admin => admin.fetchTopicOffsets('expiring'))
    assert.equal(offsets?.low, '3')
  })
  await checks.check('compaction replaces segments while they are read', async () => {
    await create(kafka, 'prices', 1, { 'cleanup.policy': 'compact', 'segment.ms': 1, 'min.cleanable.dirty.ratio': 0 })
    await sendInSegments('prices', ['a1', 'b1', 'a2', 'b2', 'c1'])
    const values = async () => (await moldau('consume prices --from start --exit')).join()
    await eventually('only the newest values are left', async () => (await values()) === 'a2,b2,c1')
  })
  await checks.check('a deleted topic leaves no files, and its name can be used again', async () => {
    await create(kafka, 'scrap', 2)
    await send(kafka, 'scrap', messagesOf(ORDERS))
    await read(kafka, 'scrap', ORDERS.length)
    await withAdmin(kafka, admin => admin.deleteTopics({ topics: ['scrap'] }))
    await moldau('topic undelete scrap')
    assert.equal((await moldau('consume scrap --from start --exit')).length, ORDERS.length)
    await moldau('topic delete scrap --purge')
    await eventually('its directories are gone', () => !readdirSync(directory).some(name => name.startsWith('scrap')))
    await create(kafka, 'scrap', 2)
    await send(kafka, 'scrap', messagesOf(['new']))
    assert.deepEqual(await moldau('consume scrap --from start --exit'), ['new'])
  })
}

async function inProcess(_: Programs, checks: Checks): Promise<void> {
  await checks.check('startBroker() serves kafkajs, and stop() removes its directory', async () => {
    const broker = await startBroker({ topics: ['orders:3'] })
    try {
      await send(kafkaOf(broker), 'orders', messagesOf(ORDERS))
      assert.deepEqual(await valuesIn(kafkaOf(broker), 'orders', ORDERS.length), ORDERS)
    } finally {
      await broker.stop()
    }
    assert.equal(existsSync(broker.dataDirectory), false)
  })
  await checks.check('a topic validates records with the registry, and records() decodes them', async () => {
    const topics = ['counts:1:moldau.schema.payload.validation=true']
    const broker = await startBroker({ topics, schemas: { 'counts-value': '"int"' } })
    try {
      assert.equal(await (await fetch(`${broker.schemaRegistry}/subjects`)).text(), '["counts-value"]')
      await broker.produce('counts', [Buffer.of(0, 0, 0, 0, 1, 14)])
      await assert.rejects(broker.produce('counts', [Buffer.of(0, 0, 0, 0, 1)]), /does not fit/)
      assert.equal((await broker.records('counts'))[0]?.decodedValue, 7)
    } finally {
      await broker.stop()
    }
  })
  await checks.check('startCluster() keeps the records when a broker is killed and restarted', async () => {
    const cluster = await startCluster({ brokers: 3, topics: ['orders:3'] })
    try {
      await send(kafkaOf(cluster), 'orders', messagesOf(ORDERS))
      await cluster.kill(1)
      assert.deepEqual(await valuesIn(kafkaOf(cluster), 'orders', ORDERS.length), ORDERS)
      await cluster.restart(1)
    } finally {
      await cluster.stop()
    }
  })
}

/** Types a command into `moldau dev`, and waits for new output that matches. */
async function typeInto(dev: Program, line: string, answer: RegExp): Promise<string> {
  const from = dev.out.length
  dev.child.stdin?.write(`${line}\r\n`)
  await eventually(`${answer} after '${line}'`, () => answer.test(dev.out.slice(from))).catch(cause => {
    throw new Error(`${cause.message}\n${dev.out.slice(from)}`)
  })
  return dev.out.slice(from)
}

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

async function localCluster(programs: Programs, checks: Checks): Promise<void> {
  const port = await reserveRange(3)
  const kafka = kafkaOf({ bootstrap: `127.0.0.1:${port}` })
  const start = () => programs.start('dev', '--port', String(port), '--set', 'broker.session.timeout.ms=3000')
  const brokerIds = async () => (await withAdmin(kafka, admin => admin.describeCluster())).brokers.map(b => b.nodeId)
  const isInSync = async (): Promise<boolean> => {
    const { topics } = await withAdmin(kafka, admin => admin.fetchTopicMetadata())
    return topics.every(topic => topic.partitions.every(each => each.isr.length === 3))
  }
  let dev = start()
  let isHealthy = true
  // After a failure, the later checks would only wait for their time limits.
  const check = async (name: string, body: () => Promise<void>): Promise<void> => {
    if (isHealthy) isHealthy = await checks.check(name, body, LONG)
  }
  await check('moldau dev starts three brokers, and kafkajs produces', async () => {
    await dev.prints(/is ready: 3 brokers/)
    await create(kafka, 'orders', 3)
    await send(kafka, 'orders', messagesOf(ORDERS))
  })
  await check('a paused broker is fenced for its silence, and returns after resume', async () => {
    await typeInto(dev, 'pause 2', /node 2 is paused/)
    await dev.logs(/broker-session-expired brokerId=2 why=silent/)
    await typeInto(dev, 'resume 2', /node 2: all its replicas are in sync/)
    assert.deepEqual((await brokerIds()).sort(), [1, 2, 3])
  })
  await check('a killed broker is fenced, and returns after start', async () => {
    await typeInto(dev, 'kill 3', /node 3 was killed/)
    // Wine sometimes does not report that the connections of a killed process have ended. Its session then expires.
    await dev.logs(/broker-(gone|session-expired) brokerId=3/)
    assert.deepEqual(await valuesIn(kafka, 'orders', ORDERS.length), ORDERS)
    await typeInto(dev, 'start 3', /node 3: all its replicas are in sync/)
  })
  await check('quit stops every broker cleanly, a paused one too', async () => {
    await typeInto(dev, 'pause 3', /node 3 is paused/)
    await typeInto(dev, 'quit', /moldau has stopped/)
    const { code, err } = await dev.ended
    assert.equal(code, 0)
    for (const nodeId of [1, 2, 3]) assert.match(err, new RegExp(`node ${nodeId} \\|.* broker-stopped`))
  })
  await check('the next start has the records, and its brokers end when moldau dev is killed', async () => {
    dev = start()
    await dev.prints(/is ready: 3 brokers/)
    // In an emulator, the replicas can take longer than `moldau dev` waits for them (IN_SYNC_LIMIT_MS).
    if (!(await isInSync())) {
      assert.match(dev.out, /has replicas that are not in sync yet/)
      await eventually('all replicas are in sync', isInSync)
    }
    assert.deepEqual(await valuesIn(kafka, 'orders', ORDERS.length), ORDERS)
    const status = await typeInto(dev, 'status', /node 3 .*pid \d+/)
    const pids = Array.from(status.matchAll(/pid (\d+)/g), ([, pid]) => Number(pid))
    assert.equal(pids.filter(isAlive).length, 3)
    await dev.kill()
    await eventually('the brokers have ended', () => !pids.some(isAlive))
  })
}

async function otherCommands(programs: Programs, checks: Checks): Promise<void> {
  await checks.check('moldau start --brokers 2 stops both brokers cleanly', async () => {
    const machine = programs.broker(join(programs.folder, 'data'), { 'moldau.brokers': 2 })
    await machine.ready()
    const { code, err } = await machine.stop()
    assert.equal(code, 0)
    assert.equal(err.match(/"broker-stopped"/g)?.length, 2, err)
  })
  await checks.check('a broker with two directories releases both at a clean stop', async () => {
    const first = join(programs.folder, 'first')
    const second = join(programs.folder, 'second')
    const broker = programs.broker(`${first},${second}`, {})
    await broker.ready()
    assert.equal(existsSync(join(second, LOCK_DIRECTORY)), true)
    assert.equal((await broker.stop()).code, 0)
    assert.equal(existsSync(join(second, LOCK_DIRECTORY)), false)
  })
  await checks.check('moldau dev --secure writes files with which the administrator logs in', async () => {
    const dev = programs.start('dev', '--secure', '--brokers', '1', '--port', String(await reserveRange(1)))
    await dev.prints(/is ready: 1 broker/)
    await programs.run(`topic create orders --config ${join('moldau-cluster', 'secrets', 'admin.properties')}`)
    await typeInto(dev, 'quit', /moldau has stopped/)
  })
  await checks.check('the simulator runs', () => programs.run('sim --hours 0.005 --clients basic'), LONG)
}
