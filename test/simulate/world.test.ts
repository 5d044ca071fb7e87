// Tests the simulated environment. A run with a seed can be repeated exactly, even in another process. Networks, disks
// and processes fail only as real ones do. A single real broker on a simulated machine loses no acknowledged record.

import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import type { ByteStream } from '../../broker/net/network.ts'
import { probe } from '../../broker/net/peers.ts'
import { connect } from '../../clients/connection.ts'
import { Agenda } from '../../clients/simulate/world/agenda.ts'
import { SimDisk } from '../../clients/simulate/world/disk.ts'
import { SimProcess } from '../../clients/simulate/world/process.ts'
import { Dice } from '../../clients/simulate/world/random.ts'
import { Trace } from '../../clients/simulate/world/trace.ts'
import { type SimClient, SimulatedCluster } from '../../clients/simulate/world/world.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { UNHOOKED } from '../harness/processes.ts'
import { shows } from '../harness/shows.ts'
import { tell } from './replay.ts'

test('a seed gives the same simulated run in this process and in another', async t => {
  const first = await tell(11)
  const again = await tell(11)
  const other = await tell(12)
  t.strictSame(again, first)
  t.not(other.hash, first.hash)
  const [program, ...options] = UNHOOKED
  const script = fileURLToPath(new URL('./replay.ts', import.meta.url))
  const text = execFileSync(program, [...options, script, '11'], { encoding: 'utf8' })
  t.equal(text.trim(), first.hash)
})

test('a single simulated broker loses no acknowledged record, no matter how its process ends', async t => {
  const seen = new Set<string>()
  for (let seed = 1; seed <= 12; seed++) {
    const { acked, lost, deaths } = await tell(seed)
    t.strictSame(lost, [], `seed ${seed}: no acknowledged record is lost after ${deaths}`)
    t.ok(acked > 20, `seed ${seed}: ${acked} records acknowledged`)
    for (const each of deaths) seen.add(each)
  }
  t.strictSame([...seen].sort(), ['crash', 'kill', 'pause', 'power-off', 'stop'])
})

test('the simulator orders events by time, then by insertion, and settles promises between two events', async t => {
  const agenda = new Agenda()
  const seen: string[] = []
  const say = (what: string) => () => void seen.push(what)
  agenda.after(20, say('c'))
  agenda.after(10, () => {
    seen.push('a')
    void Promise.resolve()
      .then(() => {})
      .then(say('promise of a'))
  })
  agenda.after(10, say('b'))
  const cancelled = Array.from({ length: 50 }, (_, i) => agenda.after(i, say('never')))
  for (const each of cancelled) agenda.cancel(each)
  agenda.after(30, say('later'))
  t.equal(await agenda.run(25, () => false), false)
  t.strictSame(seen, ['a', 'promise of a', 'b', 'c'])
  t.equal(agenda.nowUs, 25)
  t.equal(await agenda.run(100, () => seen.at(-1) === 'later'), true)
  t.equal(agenda.nowUs, 30)
  agenda.after(1, () => {
    throw new Error('of an entry')
  })
  await t.rejects(
    agenda.run(100, () => false),
    { message: 'of an entry' }
  )
  const dice = new Dice('agenda')
  const times: number[] = []
  for (let i = 0; i < 2000; i++) {
    const entry = agenda.after(dice.below(500), () => times.push(agenda.nowUs))
    if (dice.isOneIn(3)) agenda.cancel(entry)
  }
  await agenda.run(10_000, () => false)
  t.ok(times.length > 1000)
  t.strictSame(
    times,
    [...times].sort((a, b) => a - b)
  )
})

function processOf(agenda: Agenda): SimProcess {
  return new SimProcess({ agenda, trace: new Trace(), dice: new Dice('process'), skewMs: () => 0, id: 1 })
}

test('a simulated process does nothing after it exits; after a pause, its timers run before other events', async t => {
  const agenda = new Agenda()
  const process = processOf(agenda)
  const seen: string[] = []
  const say = (what: string) => () => void seen.push(what)
  process.clock.after(5, say('timer 5'))
  process.clock.after(2, say('timer 2'))
  const cancelled = process.clock.after(3, say('cancelled while stopped'))
  agenda.after(1000, () => process.run('io', say('io 1')))
  agenda.after(3000, () => process.run('io', say('io 3')))
  process.pause()
  await agenda.run(10_000, () => false)
  t.strictSame(seen, [])
  process.resume()
  cancelled.cancel()
  await agenda.run(20_000, () => false)
  t.strictSame(seen, ['timer 2', 'timer 5', 'io 1', 'io 3'])
  process.clock.endOfTurn(say('end of a dead turn'))
  process.clock.after(1, say('timer of the dead'))
  process.pause()
  await agenda.run(30_000, () => false)
  process.end()
  process.resume()
  process.run('io', say('io of the dead'))
  await agenda.run(40_000, () => false)
  t.equal(seen.length, 4)
})

/** Two machines. The second machine listens on port 1, and keeps what it receives. */
async function pair(seed: number) {
  const world = new SimulatedCluster({ seed })
  const near = world.client('near')
  const far = world.client('far')
  const accepted: ByteStream[] = []
  const heard: string[] = []
  await far.network.listen(
    { host: 'far', port: 1, backlog: 1 },
    stream => {
      accepted.push(stream)
      note(stream, heard)
    },
    () => {}
  )
  return { world, near, far, accepted, heard }
}

/** Adds the events of a stream to `heard`. Consecutive chunks of data become one entry. */
function note(stream: ByteStream, heard: string[]): ByteStream {
  stream.on('connect', () => void heard.push('connect'))
  stream.on('data', chunk => {
    if (heard.at(-1)?.startsWith('data ') === true) heard[heard.length - 1] += chunk.toString()
    else heard.push(`data ${chunk.toString()}`)
  })
  stream.on('end', () => void heard.push('end'))
  stream.on('error', error => void heard.push((error as NodeJS.ErrnoException).code ?? ''))
  stream.on('close', () => void heard.push('close'))
  return stream
}

const call = (client: SimClient, heard: string[], host = 'far', port = 1): ByteStream =>
  note(client.network.connect(host, port), heard)

test('a simulated connection delivers bytes in order, and can be closed by one side or both', async t => {
  const { world, near, heard, accepted } = await pair(1)
  const own: string[] = []
  const stream = call(near, own)
  stream.write('early, ')
  await world.run(20)
  for (let i = 0; i < 200; i++) {
    stream.write(`${i};`)
    await world.run(world.dice.below(2))
  }
  stream.end()
  await world.run(20)
  t.strictSame(heard, [`data early, ${Array.from({ length: 200 }, (_, i) => `${i};`).join('')}`, 'end'])
  t.strictSame(own, ['connect'], 'the other side can still send')
  accepted[0]?.write('answer')
  accepted[0]?.end()
  await world.run(20)
  t.strictSame(own, ['connect', 'data answer', 'end', 'close'])
  t.strictSame(heard.slice(1), ['end', 'close'])
  t.ok(stream.destroyed && accepted[0]?.destroyed)
  t.match(accepted[0]?.remoteAddress, /^10\./)
})

test('a simulated connection fails like a real one if there is no listener, no response or no host', async t => {
  const { world, near, far } = await pair(2)
  const refused: string[] = []
  const unknown: string[] = []
  const silent: string[] = []
  call(near, refused as string[], 'far', 2)
  call(near, unknown as string[], 'nowhere')
  await world.run(50)
  t.strictSame(
    [refused, unknown],
    [
      ['ECONNREFUSED', 'close'],
      ['ENOTFOUND', 'close']
    ]
  )
  await t.rejects(
    far.network.listen(
      { host: 'far', port: 1, backlog: 1 },
      () => {},
      () => {}
    ),
    { code: 'EADDRINUSE' }
  )
  await t.rejects(
    far.network.listen(
      { host: 'near', port: 3, backlog: 1 },
      () => {},
      () => {}
    ),
    { code: 'EADDRNOTAVAIL' }
  )
  const address = { host: 'far', port: 1 }
  t.equal(await world.until(probe(near.network, near.clock, address, 500), 1000), 'accepted')
  t.equal(await world.until(probe(near.network, near.clock, { ...address, port: 2 }, 500), 1000), 'refused')
  world.network.cut('far', 'near')
  t.equal(
    await world.until(probe(near.network, near.clock, address, 500), 1000),
    'silent',
    'one cut direction is enough for silence'
  )
  call(near, silent as string[], 'far', 2)
  await world.run(126_000)
  t.strictSame(silent, [])
  await world.run(2000)
  t.strictSame(silent, ['ETIMEDOUT', 'close'])
  const late: string[] = []
  call(near, late)
  await world.run(2500)
  world.network.heal('far', 'near')
  await world.run(1000)
  t.strictSame(late, ['connect'], 'the connection succeeds after a retry')
  far.process.pause()
  t.equal(
    await world.until(probe(near.network, near.clock, address, 500), 1000),
    'accepted',
    'the operating system accepts connections while the process is paused'
  )
})

test('a cut simulated link delivers data only after it is healed, and never delivers a connection reset', async t => {
  const { world, near, heard, accepted } = await pair(3)
  const own: string[] = []
  const stream = call(near, own)
  await world.run(10)
  world.network.cut('near', 'far')
  stream.write('a')
  accepted[0]?.write('the other way')
  await world.run(5000)
  stream.write('b')
  await world.run(5000)
  t.strictSame([own, heard], [['connect', 'data the other way'], []])
  world.network.heal('near', 'far')
  await world.run(1000)
  t.strictSame(heard, ['data ab'])
  world.network.isolate('near')
  stream.resetAndDestroy()
  await world.run(1000)
  world.network.healAll()
  await world.run(1000)
  t.strictSame(heard, ['data ab'], 'the end of the connection is not visible')
  accepted[0]?.write('hello?')
  await world.run(1000)
  t.strictSame(heard, ['data ab', 'ECONNRESET', 'close'])
  const other: string[] = []
  call(near, other)
  await world.run(10)
  t.equal(world.network.reset('near', 'far'), 1)
  await world.run(10)
  t.strictSame(other, ['connect', 'ECONNRESET', 'close'])
})

test("a slow simulated link delays data, and a peer that does not read fills the sender's buffer", async t => {
  const { world, near, heard, accepted } = await pair(4)
  const stream = call(near, [])
  await world.run(10)
  world.network.delay('near', 'far', 100)
  stream.write('x')
  await world.run(90)
  t.strictSame(heard, [])
  await world.run(20)
  t.strictSame(heard, ['data x'])
  world.network.delay('near', 'far', 0)
  let drained = 0
  stream.on('drain', () => drained++)
  accepted[0]?.pause()
  t.notOk(stream.write(Buffer.alloc(4 << 20, 'y')))
  await world.run(1000)
  t.ok(stream.writableLength > 3 << 20, 'the buffers of both systems take half a megabyte')
  t.equal(drained, 0)
  accepted[0]?.resume()
  await world.run(1000)
  t.equal(stream.writableLength, 0)
  t.equal(drained, 1)
  t.equal(heard[0]?.length, 'data x'.length + (4 << 20))
})

test('a simulated kill resets connections at once; a power failure resets them only when the host is back', async t => {
  const seen = new Set<string>()
  for (let seed = 10; seed < 30; seed++) {
    const { world, near, far } = await pair(seed)
    const own: string[] = []
    call(near, own)
    await world.run(10)
    far.process.end()
    await world.run(10)
    seen.add(own.join(' '))
    const again: string[] = []
    call(near, again)
    await world.run(10)
    t.strictSame(again, ['ECONNREFUSED', 'close'])
  }
  t.strictSame([...seen].sort(), ['connect ECONNRESET close', 'connect end close'])
  const { world, near, far, heard } = await pair(5)
  const own: string[] = []
  const stream = call(near, own)
  await world.run(10)
  world.network.powerOff('far')
  far.process.end()
  stream.write('hello?')
  await world.run(30_000)
  t.strictSame([own, heard], [['connect'], []])
  world.network.powerOn('far')
  await world.run(1000)
  t.strictSame(own, ['connect', 'ECONNRESET', 'close'])
})

/** Starts a process that uses the disk. */
async function diskOf(agenda: Agenda, disk: SimDisk) {
  const process = processOf(agenda)
  const attached = disk.attach(process)
  await agenda.run(agenda.nowUs + 1e6, () => false)
  return { process, files: (await attached).files }
}

test('on a simulated disk written data survives a kill, and only synced data survives a power failure', async t => {
  const agenda = new Agenda()
  const disk = new SimDisk({ agenda, trace: new Trace(), dice: new Dice('disk'), directories: ['/d'] })
  const { process, files } = await diskOf(agenda, disk)
  const settled = async (promise: Promise<unknown>, us: number) => {
    let how = 'open'
    promise.then(
      () => {
        how = 'done'
      },
      error => {
        how = error.cause?.code ?? String(error)
      }
    )
    await agenda.run(agenda.nowUs + us, () => false)
    return how
  }
  const fd = files.open('/d/a', 'create')
  files.writev(fd, [Buffer.from('synced')], 0)
  t.equal(await settled(files.fdatasync(fd), 100), 'open')
  t.equal(await settled(files.syncDirectory('/d'), 10_000), 'done')
  disk.stall(50)
  t.equal(await settled(files.fdatasync(fd), 40_000), 'open')
  t.equal(await settled(files.fdatasync(fd), 60_000), 'done')
  disk.fill(3)
  t.throws(() => files.writev(fd, [Buffer.from('four')], 6), { code: 'ERR_NO_SPACE' })
  disk.makeRoom()
  files.writev(fd, [Buffer.from(' written')], 6)
  const unheard = files.fdatasync(fd)
  process.end()
  disk.processDied()
  t.equal(await settled(unheard, 1e6), 'open')
  t.throws(() => files.readFileSync('/d/a'), { code: 'ERR_STORAGE' }, 'a killed process has no access to its files')
  t.equal(disk.read('/d/a')?.toString(), 'synced written')
  const second = await diskOf(agenda, disk)
  t.equal(second.files.readFileSync('/d/a')?.toString(), 'synced written')
  disk.powerLost('drop')
  t.equal(disk.read('/d/a')?.toString(), 'synced', 'data that was unsynced at the kill is still unsynced')
  const third = await diskOf(agenda, disk)
  disk.inject({ operation: 'sync', path: '/d/a', code: 'EIO', times: 1 })
  t.equal(await settled(third.files.fdatasync(third.files.open('/d/a', 'write')), 1e6), 'EIO')
  t.equal(disk.flipBit('/a'), '/d/a')
  t.not(disk.read('/d/a')?.toString(), 'synced')
  t.equal(disk.flipBit('/nothing'), null)
  disk.wipe()
  t.equal(disk.read('/d/a'), null)
})

test('a paused simulated broker accepts connections, and responds when it continues', async t => {
  const world = new SimulatedCluster({ seed: 6 })
  const client = world.client('client')
  await world.start()
  const node = world.node(1)
  node.pause()
  t.equal(node.status, 'paused')
  const request = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
  const asking = connect('broker-1', 9092, client).then(connection => connection.send(apiVersions, 3, request))
  await t.rejects(world.until(asking, 20_000), { message: 'no result within 20000 ms of simulated time' })
  node.resume()
  t.equal((await world.until(asking, 100)).errorCode, 0)
  t.equal(await world.until(node.stop(), 10_000), 'down')
  t.equal(node.lives, 1)
  node.wipe()
  await world.start()
  t.equal(node.status, 'up')
  disturb(world)
  t.ok(await world.waitFor(() => node.status === 'failed', 60_000), 'a broker ends when its disk fails')
  shows(t, node.failure, { code: 'ERR_STORAGE' })
  world.end()
})

function disturb(world: SimulatedCluster): void {
  world.node(1).disk.inject({ operation: 'sync', path: '__cluster_metadata', code: 'EIO' })
  world.node(1).disk.inject({ operation: 'write', path: '__cluster_metadata', code: 'EIO' })
}
