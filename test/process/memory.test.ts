// Whatever clients do, the memory of a broker with default settings stays below 512 MB. Group members keep their
// sessions, and every client eventually gets its response. If the broker grows far beyond the limit, the test kills the
// broker.

import { existsSync, readFileSync } from 'node:fs'
import net from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Test, test } from 'tap'
import type { Connection } from '../../clients/connection.ts'
import type { MemberIdentity } from '../../clients/operations/requests/raw-member.ts'
import { encodeRequest } from '../../protocol/frame.ts'
import { deleteGroups } from '../../protocol/messages/delete-groups.ts'
import { fetch as fetchApi } from '../../protocol/messages/fetch.ts'
import { heartbeat } from '../../protocol/messages/heartbeat.ts'
import { leaveGroup } from '../../protocol/messages/leave-group.ts'
import { offsetCommit } from '../../protocol/messages/offset-commit.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { longOnly } from '../form.ts'
import { BrokerProcess, type ProcessOptions } from '../harness/broker-process.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { until } from '../harness/waiting.ts'
import { needsLinux } from '../systems.ts'
import { createTopic, send } from './load.ts'
import { joined, watchedMember } from './member.ts'

const SLOW_DISK = fileURLToPath(new URL('./slow-disk.ts', import.meta.url))
const ON_LINUX = needsLinux('/proc')
const LONG_ON_LINUX = { skip: ON_LINUX.skip || longOnly.skip }
const MIB = 2 ** 20
const LIMIT_BYTES = 512e6
const GIVE_UP_BYTES = 900e6
const HEARTBEAT_MS = 1000

/** Starts a broker and one group member that sends heartbeats to it. Watches the broker's memory. */
async function watchedBroker(t: Test, o: Pick<ProcessOptions, 'env' | 'nodeOptions' | 'set'> = {}) {
  const set = { 'moldau.http.listener': '127.0.0.1:0', ...o.set }
  const broker = await BrokerProcess.start({ ...o, set, directory: join(temporaryDirectory(), 'data') })
  t.teardown(() => broker.child.kill('SIGKILL'))
  const connection = await broker.connect()
  const url = await httpOf(broker)
  const endMember = await watchedMember({ port: broker.port, pid: broker.pid })
  // Ends the broker long before the machine runs out of memory.
  const watch = setInterval(() => {
    if (broker.child.exitCode === null && residentBytes(broker) > GIVE_UP_BYTES) broker.child.kill('SIGKILL')
  }, 20)
  t.teardown(() => clearInterval(watch))
  return {
    broker,
    connection,
    /** Waits until no request is being processed, and checks the memory limits. */
    async end() {
      await until(async () => !(await metrics(url)).some(([name, value]) => isInFlight(name) && value > 0))
      clearInterval(watch)
      const { count, slowestMs, failure } = await endMember()
      t.equal(failure, null)
      t.ok(count > 0)
      t.ok(peakBytes(broker) < LIMIT_BYTES, `resident memory rose to ${Math.round(peakBytes(broker) / 1e6)} MB`)
      t.ok(slowestMs < HEARTBEAT_MS, `the slowest heartbeat took ${Math.round(slowestMs)} ms`)
      await broker.stop()
    },
    figure: async (wanted: string) => Number((await metrics(url)).find(([name]) => name === wanted)?.[1])
  }
}

const isInFlight = (name: string): boolean => /^moldau_memory_(bytes|waiting)/.test(name)

async function httpOf(broker: BrokerProcess): Promise<string> {
  await until(async () => /http:\S+\/readyz/.test(broker.out))
  return (/(http:\S+)\/readyz/.exec(broker.out) as RegExpExecArray)[1]!
}

async function metrics(url: string): Promise<[name: string, value: number][]> {
  const text = await (await fetch(`${url}/metrics`)).text()
  const lines = text.split('\n').filter(line => /^[a-z]/.test(line))
  return lines.map(line => [line.slice(0, line.lastIndexOf(' ')), Number(line.slice(line.lastIndexOf(' ') + 1))])
}

function statusOf(broker: BrokerProcess, field: 'VmRSS' | 'VmHWM'): number {
  const file = `/proc/${broker.pid}/status`
  const status = existsSync(file) ? readFileSync(file, 'utf8') : ''
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB`, 'm').exec(status)?.[1]) * 1024
}

const residentBytes = (broker: BrokerProcess): number => statusOf(broker, 'VmRSS')
const peakBytes = (broker: BrokerProcess): number => statusOf(broker, 'VmHWM')

function opened(port: number): Promise<net.Socket> {
  const socket = net.connect({ port, host: '127.0.0.1' })
  socket.on('error', () => {})
  return new Promise(resolve => socket.once('connect', () => resolve(socket)))
}

const openedMany = (port: number, count: number): Promise<net.Socket[]> =>
  Promise.all(Array.from({ length: count }, () => opened(port)))

/** Reads from the socket until `count` complete frames have arrived, then stops reading. Resolves with the size of
 *  these frames. After each chunk, reading pauses for `restMs`. */
function framesOf(socket: net.Socket, count: number, restMs: () => number = () => 0): Promise<number> {
  let frames = 0
  let total = 0
  let missing = 0
  let head = Buffer.alloc(0)
  return new Promise((resolve, reject) => {
    const onClose = () => reject(new Error(`closed after ${frames} of ${count} answers`))
    const onData = (chunk: Buffer) => {
      total += chunk.length
      for (let at = 0; at < chunk.length;) {
        const taken = Math.min(missing === 0 ? 4 - head.length : missing, chunk.length - at)
        if (missing > 0) {
          missing -= taken
          if (missing === 0) frames++
        } else {
          head = Buffer.concat([head, chunk.subarray(at, at + taken)])
          if (head.length === 4) {
            missing = head.readInt32BE(0)
            head = Buffer.alloc(0)
          }
        }
        at += taken
      }
      if (frames < count) {
        const rest = restMs()
        if (rest > 0) {
          socket.pause()
          setTimeout(() => socket.resume(), rest)
        }
        return
      }
      socket.pause().off('data', onData).off('close', onClose)
      resolve(total)
    }
    socket.on('close', onClose).on('data', onData).resume()
  })
}

/** The records have the current time, because retention would delete old records while a slow machine runs the test. */
const large = (bytes: number): Buffer =>
  buildBatch({ records: [{ timestamp: Date.now(), key: null, value: Buffer.alloc(bytes) }] })

/** A request for all partitions from their beginning. */
function fetchOf(topic: string, partitions: number, maxBytes: number): Buffer {
  const wanted = Array.from({ length: partitions }, (_, partition) => ({
    partition,
    fetchOffset: 0,
    partitionMaxBytes: maxBytes
  }))
  return Buffer.concat(
    encodeRequest(fetchApi, 12, 1, 'greedy', {
      maxWaitMs: 500,
      minBytes: 1,
      maxBytes,
      topics: [{ topic, partitions: wanted }]
    })
  )
}

test('memory stays within its limit if 1,000 clients fetch 50 MB and do not read', LONG_ON_LINUX, async t => {
  const { broker, connection, end } = await watchedBroker(t)
  const partitions = 8
  await createTopic(connection, 'big', partitions)
  const records = large(100 * 1024)
  for (let index = 0; index < partitions; index++) {
    const sends = Array.from({ length: 80 }, () => send(connection, { topic: 'big', partition: index, records }))
    await Promise.all(sends)
  }
  const frame = fetchOf('big', partitions, 50 * MIB)
  const sockets = await openedMany(broker.port, 1000)
  for (const socket of sockets) socket.write(Buffer.concat([frame, frame]))
  // These clients do not read their responses yet. Another client reads its responses, and must get a response to each
  // request.
  const reader = await opened(broker.port)
  for (let round = 0; round < 20; round++) {
    reader.write(frame)
    t.ok((await framesOf(reader, 1)) > records.length)
  }
  const answers = await Promise.all(sockets.map(socket => framesOf(socket, 2)))
  t.ok(answers.every(bytes => bytes > 2 * records.length))
  for (const socket of [...sockets, reader]) socket.destroy()
  await end()
})

test('memory stays within its limit if 1,000 connections send half of a 100 MB frame', ON_LINUX, async t => {
  const { broker, connection, end, figure } = await watchedBroker(t)
  await createTopic(connection, 'big', 1)
  const [head] = encodeRequest(produce, 9, 7, 'huge', {
    acks: -1,
    timeoutMs: 30_000,
    topicData: [{ name: 'big', partitionData: [{ index: 0, records: Buffer.alloc(100 * MIB - 1000) }] }]
  }) as [Buffer]
  const sockets = await openedMany(broker.port, 1000)
  const first = new Half(sockets[0] as net.Socket, head)
  await first.send(30 * MIB)
  await until(async () => (await figure('moldau_memory_bytes{of="large-requests"}')) >= 99 * MIB)
  // The first client goes on, or it would be disconnected for the others.
  const goingOn = setInterval(() => void first.send(PIECE.length), 80)
  t.teardown(() => clearInterval(goingOn))
  const halves = sockets.slice(1).map(socket => new Half(socket, head))
  const [second, third, ...others] = halves as [Half, Half, ...Half[]]
  // 700 KiB is more than the broker reads from a connection whose request waits for memory. The operating system
  // buffers the remaining bytes.
  await Promise.all([second, third, ...others].map(each => each.send(700 * 1024)))
  await until(async () => (await figure('moldau_memory_waiting')) === 999)
  // In the meantime, clients with requests of normal size still get their answers.
  for (let i = 0; i < 10; i++) await send(connection, { topic: 'big', partition: 0, records: large(1000_000) })
  // When one large request is complete, the broker reads the next request. It ignores the requests of disconnected
  // clients, and answers those of connected clients.
  clearInterval(goingOn)
  for (const each of others) each.socket.destroy()
  await Promise.all(
    [first, second, third].map(async half => {
      const answer = framesOf(half.socket, 1)
      await half.send(Number.POSITIVE_INFINITY)
      t.ok((await answer) > 0)
      half.socket.destroy()
    })
  )
  await end()
})

const PIECE = Buffer.alloc(256 * 1024)

/** Sends a frame in parts. */
class Half {
  readonly socket: net.Socket
  #left: number

  constructor(socket: net.Socket, head: Buffer) {
    this.socket = socket
    this.#left = head.readInt32BE(0) + 4 - head.length
    socket.write(head)
  }

  /** Resolves when the operating system has accepted this many more bytes. */
  async send(bytes: number): Promise<void> {
    for (let left = Math.min(bytes, this.#left); left > 0;) {
      const count = Math.min(PIECE.length, left)
      left -= count
      this.#left -= count
      await new Promise(resolve => this.socket.write(PIECE.subarray(0, count), resolve))
    }
  }
}

test('memory stays within its limit if producers are faster than the disk', LONG_ON_LINUX, async t => {
  const diskBytesPerSecond = 80e6
  const env = { MOLDAU_DISK_BYTES_PER_SECOND: String(diskBytesPerSecond) }
  const { broker, connection, end } = await watchedBroker(t, { env, nodeOptions: ['--import', SLOW_DISK] })
  await createTopic(connection, 'fast', 20)
  const records = large(100 * 1024)
  const producers = await Promise.all(Array.from({ length: 20 }, () => broker.connect()))
  const results = producers.flatMap((producer, partition) =>
    Array.from({ length: 260 }, () => send(producer, { topic: 'fast', partition, records }))
  )
  t.equal(new Set((await Promise.all(results)).slice(0, 260)).size, 260, 'every record has its own offset')
  await end()
})

test(
  'memory stays within its limit if 200 connections produce 100 KiB records and consumers read slowly',
  LONG_ON_LINUX,
  async t => {
    const { broker, connection, end } = await watchedBroker(t)
    const partitions = 8
    const producers = 200
    const each = 6
    await createTopic(connection, 'wide', partitions)
    const records = large(100 * 1024)
    // The broker cannot keep all these records in memory, so the readers get them from the disk.
    for (let index = 0; index < partitions; index++) {
      await Promise.all(
        Array.from({ length: 100 }, () => send(connection, { topic: 'wide', partition: index, records }))
      )
    }
    const senders = await Promise.all(Array.from({ length: producers }, () => broker.connect()))
    const readers = await openedMany(broker.port, 60)
    let restMs = 20
    const frame = fetchOf('wide', partitions, 50 * MIB)
    const answers = readers.map(socket => framesOf(socket, 3, () => restMs))
    for (const socket of readers) socket.write(Buffer.concat([frame, frame, frame]))
    const offsets = await Promise.all(
      senders.map((sender, index) =>
        Promise.all(
          Array.from({ length: each }, () => send(sender, { topic: 'wide', partition: index % partitions, records }))
        )
      )
    )
    for (let index = 0; index < partitions; index++) {
      const given = offsets.filter((_, sender) => sender % partitions === index).flat()
      t.equal(new Set(given).size, given.length, 'every record has its own offset')
    }
    restMs = 0
    for (const bytes of await Promise.all(answers)) t.ok(bytes > 3 * records.length)
    for (const socket of readers) socket.destroy()
    await end()
  }
)

const METADATA = Buffer.alloc(2048, 'm')

/** Sends three heartbeats and three commits for a member. */
async function live(connection: Connection, member: MemberIdentity): Promise<void> {
  const { groupId, memberId, generationId } = member
  for (let committedOffset = 1; committedOffset <= 3; committedOffset++) {
    const partitions = Array.from({ length: 10 }, (_, partitionIndex) => ({
      partitionIndex,
      committedOffset,
      committedMetadata: 'x'.repeat(500)
    }))
    const commit = {
      groupId,
      memberId,
      generationIdOrMemberEpoch: generationId,
      topics: [{ name: 'read', partitions }]
    }
    const [beat, { topics }] = await Promise.all([
      connection.send(heartbeat, 3, member),
      connection.send(offsetCommit, 7, commit)
    ])
    const codes = [beat.errorCode, ...(topics[0]?.partitions.map(each => each.errorCode) ?? [-1])]
    if (codes.some(code => code !== 0)) throw new Error(`${groupId}: ${codes}`)
  }
}

test('memory stays within its limit with 1,000 groups of one member', LONG_ON_LINUX, async t => {
  // Because of this delay, most of the JoinGroup requests wait in the broker at the same time.
  const { broker, connection, end, figure } = await watchedBroker(t, {
    set: { 'group.initial.rebalance.delay.ms': 1000 }
  })
  await createTopic(connection, 'read', 10)
  const connections = await Promise.all(Array.from({ length: 50 }, () => broker.connect()))
  const groups = Array.from({ length: 1000 }, (_, index) => ({
    groupId: `group-${index}`,
    connection: connections[index % connections.length]!
  }))
  // The first members send no heartbeat until the last has joined.
  const joins = groups.map(each => joined(each.connection, each.groupId, METADATA, 300_000))
  await until(async () => (await figure('moldau_memory_bytes{of="small-requests"}')) > 100 * METADATA.length)
  const members = await Promise.all(joins)
  await Promise.all(groups.map((each, index) => live(each.connection, members[index]!)))
  await Promise.all(
    groups.map(async (each, index) => {
      const { groupId, memberId } = members[index]!
      const { errorCode } = await each.connection.send(leaveGroup, 3, { groupId, members: [{ memberId }] })
      if (errorCode !== 0) throw new Error(`${groupId} could not be left: ${errorCode}`)
    })
  )
  const groupsNames = groups.map(each => each.groupId)
  const { results } = await connection.send(deleteGroups, 2, { groupsNames })
  t.equal(results.length, 1000)
  t.ok(results.every(each => each.errorCode === 0))
  await end()
})
