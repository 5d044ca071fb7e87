// The floor of three nodes: three processes that replicate records of a fixed size and do nothing else. They have no
// protocol, checksum or index. Each leads one partition and follows the other two. Like a broker, each writes a record
// to its log and to a journal, syncs the journal, and answers a producer and a consumer when all three have synced.
//   node scripts/bench/floors/replication.ts [--per-second 1000] [--bytes 300] [--seconds 10] [--no-sync]
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { plainSocket } from '../../../broker/net/plain-socket.ts'
import { threadSecondsOf, threadsOf } from '../accounts.ts'
import { Histogram } from '../histogram.ts'

type Ports = Readonly<Record<'producer' | 'consumer' | 'follower', number>>

const JOURNAL_BYTES = 8 * 1024 * 1024
const { values } = parseArgs({
  options: {
    'per-second': { type: 'string', default: '1000' },
    bytes: { type: 'string', default: '300' },
    seconds: { type: 'string', default: '10' },
    'no-sync': { type: 'boolean', default: false },
    directory: { type: 'string' }
  }
})
const recordBytes = Number(values.bytes)
/** An acknowledgement has one byte for each record. */
const ZEROS = Buffer.alloc(1024 * 1024)

const connect = (port: number): net.Socket => plainSocket({ noDelay: true }).connect(port, '127.0.0.1')

async function listen(onSocket: (socket: net.Socket) => void): Promise<number> {
  const server = net.createServer({ noDelay: true }, socket => onSocket(socket.on('error', () => {})))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as net.AddressInfo).port
}

/** Returns a function that writes bytes, and calls back when they are synced. One sync covers a turn of the loop. */
function openDisk(directory: string): (bytes: Buffer, synced: () => void) => void {
  const log = fs.openSync(join(directory, `log-${process.pid}`), 'w')
  const journal = fs.openSync(join(directory, `journal-${process.pid}`), 'w')
  for (let at = 0; at < JOURNAL_BYTES; at += 4096) fs.writeSync(journal, ZEROS, 0, 4096)
  fs.fsyncSync(journal)
  const waiting: (() => void)[] = []
  let position = 0
  let unsyncedBytes = 0
  const commit = (): void => {
    if (!values['no-sync']) {
      const count = fs.writeSync(journal, ZEROS, 0, Math.min(unsyncedBytes, ZEROS.length), position)
      fs.fdatasyncSync(journal)
      position = (position + count) % (JOURNAL_BYTES - ZEROS.length)
    }
    unsyncedBytes = 0
    for (const synced of waiting.splice(0)) synced()
  }
  return (bytes, synced) => {
    unsyncedBytes += fs.writeSync(log, bytes)
    if (waiting.push(synced) === 1) setImmediate(commit)
  }
}

/** Returns a function that takes a number of bytes, and returns how many records they complete. */
function recordCounter(): (bytes: number) => number {
  let rest = 0
  return bytes => {
    const count = Math.floor((rest + bytes) / recordBytes)
    rest = (rest + bytes) % recordBytes
    return count
  }
}

async function runNode(directory: string): Promise<void> {
  const store = openDisk(directory)
  const clients: net.Socket[] = []
  const followers: net.Socket[] = []
  const syncedEnds = [0, 0, 0]
  let highWatermark = 0
  const synced = (replica: number, count: number): void => {
    syncedEnds[replica]! += count
    const committed = Math.min(...syncedEnds) - highWatermark
    highWatermark += committed
    if (committed > 0) for (const client of clients) client.write(ZEROS.subarray(0, committed))
  }
  const produced = recordCounter()
  const produce = (bytes: Buffer): void => {
    for (const follower of followers) follower.write(bytes)
    const count = produced(bytes.length)
    store(bytes, () => synced(0, count))
  }
  process.on('disconnect', () => process.exit(0))
  process.send?.({
    producer: await listen(socket => clients.push(socket.on('data', produce))),
    consumer: await listen(socket => clients.push(socket.resume())),
    follower: await listen(socket => {
      const replica = followers.push(socket)
      socket.on('data', bytes => synced(replica, bytes.length))
    })
  } satisfies Ports)
  const [leaders] = (await once(process, 'message')) as [Ports[]]
  for (const { follower } of leaders) {
    const leader = connect(follower).on('error', () => {})
    const received = recordCounter()
    leader.on('data', (bytes: Buffer) => {
      const count = received(bytes.length)
      store(bytes, () => count > 0 && leader.write(ZEROS.subarray(0, count)))
    })
    await once(leader, 'connect')
  }
  process.send?.('ready')
}

async function runLoad(nodes: readonly ChildProcess[]): Promise<void> {
  const ports = await Promise.all(nodes.map(async node => (await once(node, 'message'))[0] as Ports))
  for (const [index, node] of nodes.entries()) {
    node.send(ports.toSpliced(index, 1))
    await once(node, 'message')
  }
  let latency = new Histogram()
  const partitions = ports.map(({ producer, consumer }) => {
    const sentMs: number[] = []
    const reader = connect(consumer).on('data', bytes => {
      for (const ms of sentMs.splice(0, bytes.length)) latency.record(performance.now() - ms)
      reader.write(ZEROS.subarray(0, 1))
    })
    return { sentMs, reader, writer: connect(producer) }
  })
  await Promise.all(partitions.flatMap(({ reader, writer }) => [once(reader, 'connect'), once(writer, 'connect')]))
  const fromMs = performance.now()
  let sent = 0
  const sending = setInterval(() => {
    for (; sent < ((performance.now() - fromMs) * Number(values['per-second'])) / 1000; sent++) {
      const { sentMs, writer } = partitions[sent % partitions.length]!
      sentMs.push(performance.now())
      writer.write(ZEROS.subarray(0, recordBytes))
    }
  }, 1)
  // The first half of the time warms the processes up.
  await pause(500 * Number(values.seconds))
  const threads = threadsOf(nodes.map(node => node.pid as number))
  const cpuBefore = threadSecondsOf(threads)
  latency = new Histogram()
  await pause(500 * Number(values.seconds))
  const micros = ((threadSecondsOf(threads) - cpuBefore) * 1e6) / latency.count
  const { p50Ms, p99Ms } = latency.quantiles()
  console.log(`${micros.toFixed(0)} us of CPU for a record; ${p50Ms.toFixed(2)} ms p50, ${p99Ms.toFixed(2)} ms p99`)
  clearInterval(sending)
  for (const { reader, writer } of partitions) for (const socket of [reader, writer]) socket.destroy()
}

if (values.directory !== undefined) await runNode(values.directory)
else {
  const directory = fs.mkdtempSync(join(tmpdir(), 'moldau-floor-'))
  const nodes = [1, 2, 3].map(() => fork(import.meta.filename, [...process.argv.slice(2), '--directory', directory]))
  try {
    await runLoad(nodes)
  } finally {
    await Promise.all(nodes.map(node => node.kill() && once(node, 'exit')))
    fs.rmSync(directory, { recursive: true })
  }
}
