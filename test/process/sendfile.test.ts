// Tests large fetches that are sent directly from the file to the socket (moldau.sendfile). Uses a real broker process,
// and clients that stop reading.
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { type Test, test } from 'tap'
import type { Connection } from '../../clients/connection.ts'
import { decodeResponse, encodeRequest } from '../../protocol/frame.ts'
import { deleteTopics } from '../../protocol/messages/delete-topics.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { NodeFiles } from '../../storage/files/files-node.ts'
import { BrokerProcess } from '../harness/broker-process.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { eventually, until } from '../harness/waiting.ts'
import { missingTool } from '../missing-tools.ts'
import { needsLinux } from '../systems.ts'
import { createTopic, send, untilAnswered } from './load.ts'

const { skip } = needsLinux('sendfile')
const PARTITIONS = [0, 1]
const BYTES = 50 << 20
const request = {
  maxBytes: BYTES,
  topics: [
    { topic: 't', partitions: PARTITIONS.map(partition => ({ partition, fetchOffset: 0, partitionMaxBytes: BYTES })) }
  ]
}

/** Two partitions of 7 MB, which is more than the buffers of a socket can hold. */
async function filled(t: Test, sendfile: boolean) {
  const directory = temporaryDirectory()
  const broker = await BrokerProcess.start({
    directory,
    set: { 'moldau.sendfile': String(sendfile), 'log.segment.delete.delay.ms': 0 }
  })
  t.teardown(() => void broker.child.kill('SIGKILL'))
  const connection = await broker.connect()
  await createTopic(connection, 't', PARTITIONS.length)
  for (let i = 0; i < 40; i++) {
    const value = Buffer.alloc(350_000, `record ${i} of 40`)
    const records = buildBatch({ records: [{ timestamp: Date.now(), key: null, value }] })
    await untilAnswered(() => send(connection, { topic: 't', partition: i % 2, records }))
  }
  const stored = PARTITIONS.map(index => readFileSync(`${directory}/t-${index}/00000000000000000000.log`))
  return { broker, connection, stored, directory }
}

/** Counts the broker's open file descriptors for the segment of the second partition. */
function descriptors({ pid }: BrokerProcess): number {
  return readdirSync(`/proc/${pid}/fd`).filter(fd => {
    try {
      return /\/t-1[^/]*\/0+\.log/.test(readlinkSync(`/proc/${pid}/fd/${fd}`))
    } catch {
      return false // The broker has closed it meanwhile.
    }
  }).length
}

/** Resolves when the first bytes of the response have arrived. */
async function stalledFetch({ port }: BrokerProcess): Promise<Socket> {
  const socket = connect(port, '127.0.0.1').on('error', () => {})
  socket.end(Buffer.concat(encodeRequest(fetch, 12, 1, 'test', request)))
  await once(socket, 'readable')
  return socket
}

async function deleteTopic(connection: Connection, directory: string): Promise<void> {
  await connection.send(deleteTopics, 5, { topicNames: ['t'], timeoutMs: 10_000 })
  await until(() => !existsSync(`${directory}/t-1`), 'the topic is deleted')
}

/** Later, the broker would close the file anyway, because it is unused. */
const untilClosed = (broker: BrokerProcess) =>
  eventually(
    () => descriptors(broker),
    count => count === 0,
    { what: 'the file is closed', limitMs: 30_000 }
  )

test('a paused consumer gets the stored bytes, even if the topic is deleted during the pause', { skip }, async t => {
  const { broker, connection, stored, directory } = await filled(t, true)
  const socket = await stalledFetch(broker)
  await deleteTopic(connection, directory)
  t.equal(descriptors(broker), 1, 'the response keeps the file open')
  const { body } = decodeResponse(fetch, 12, Buffer.concat(await socket.toArray()).subarray(4))
  t.strictSame(
    body.responses[0]?.partitions.map((each, index) => each.records?.equals(stored[index]!)),
    [true, true]
  )
  await untilClosed(broker)
})

test('consumers that disconnect during a response leak no file descriptor, and affect no other consumer', {
  skip
}, async t => {
  const { broker, connection, stored, directory } = await filled(t, true)
  for (let round = 0; round < 10; round++) {
    const disconnects = PARTITIONS.map(async () => (await stalledFetch(broker)).destroy())
    const [{ responses }] = await Promise.all([connection.send(fetch, 12, request), ...disconnects])
    t.ok(responses[0]?.partitions.every((each, index) => each.records?.equals(stored[index]!)))
  }
  await deleteTopic(connection, directory)
  await untilClosed(broker)
})

test('twenty paused consumers with 14 MB each do not make the response of another one smaller', { skip }, async t => {
  const { broker, connection, stored } = await filled(t, true)
  const sockets: Socket[] = []
  for (let count = 0; count < 20; count++) sockets.push(await stalledFetch(broker))
  const { responses } = await connection.send(fetch, 12, request)
  t.strictSame(
    responses[0]?.partitions.map(each => each.records?.length),
    stored.map(each => each.length)
  )
  for (const socket of sockets) socket.destroy()
})

test('with moldau.sendfile=false, a response keeps no file open', { skip }, async t => {
  const { broker, connection, directory } = await filled(t, false)
  const socket = await stalledFetch(broker)
  await deleteTopic(connection, directory)
  await t.resolves(untilClosed(broker))
  socket.destroy()
})

test('a large fetch over loopback switches its socket to the congestion control Reno', {
  skip: skip || (spawnSync('ss', ['-V']).status !== 0 && missingTool('ss'))
}, async t => {
  const { broker, connection } = await filled(t, true)
  await connection.send(fetch, 12, request)
  const sockets = spawnSync('ss', ['--tcp', '--info', '--numeric', `sport = :${broker.port}`], { encoding: 'utf8' })
  t.match(sockets.stdout, /\breno\b/)
})

test('cachedBytes counts written bytes, but not bytes that were never read or written', { skip }, async t => {
  const files = new NodeFiles()
  const fd = files.open(`${temporaryDirectory()}/sparse`, 'create')
  files.writev(fd, [Buffer.alloc(100_000, 1)], 0)
  files.ftruncate(fd, BYTES)
  t.equal(files.sendfile?.cachedBytes(fd, 5, 99_995), 99_995)
  const cached = files.sendfile?.cachedBytes(fd, 5, BYTES - 5) ?? 0
  t.ok(cached >= 99_995 && cached < BYTES / 2, 'the count ends at the first page that was not written')
  files.close(fd)
})
