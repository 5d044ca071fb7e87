// If a data directory has a problem, the broker reports the problem in one clear line. The process ends only if it
// cannot continue, and no acknowledged record is lost.

import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { deleteTopics } from '../../protocol/messages/delete-topics.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import type { Ended } from '../../scripts/program.ts'
import { SYNCED_ENDS } from '../../storage/catalog/directory/checkpoints.ts'
import { BrokerProcess, type ProcessOptions } from '../harness/broker-process.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { shows } from '../harness/shows.ts'
import { until } from '../harness/waiting.ts'
import { missingTool } from '../missing-tools.ts'
import { needsLinux, needsUnix } from '../systems.ts'
import type { Fault } from './faults.ts'
import { batchFor, createTopic, Refused, readAll, send } from './load.ts'

const KAFKA_STORAGE_ERROR = 56
const FAULTS = new URL('./faults.ts', import.meta.url).href
const isRoot = process.getuid?.() === 0

/** Checks that the process ended with status 1 and one line that starts with the program's name. */
function endedInOneLine(t: Test, { code, err }: Ended, expected: RegExp): void {
  const lines = err.split('\n').filter(line => line !== '' && !line.startsWith('{'))
  t.equal(code, 1, 'exit code')
  t.equal(lines.length, 1, 'one line of output')
  t.match(lines[0], expected)
}

/** Returns the error code with which the broker has refused a request, or 0 for success. */
async function refusalOf(answer: Promise<unknown>): Promise<number> {
  try {
    await answer
    return 0
  } catch (error) {
    if (error instanceof Refused) return error.errorCode
    throw error
  }
}

async function startAndStop(o: ProcessOptions): Promise<void> {
  await (await BrokerProcess.start(o)).stop()
}

test('a broker refuses the data directory of another node or cluster', async t => {
  const directory = join(temporaryDirectory(), 'data')
  await startAndStop({ directory, set: { 'moldau.cluster.id': 'first-cluster' } })
  const cluster = new BrokerProcess({ directory, set: { 'moldau.cluster.id': 'other-cluster' } })
  endedInOneLine(
    t,
    await cluster.ended,
    /^moldau: log directory \S+: it belongs to cluster first-cluster, this is cluster other-cluster$/
  )
  const node = new BrokerProcess({ directory, set: { 'node.id': 7 } })
  endedInOneLine(
    t,
    await node.ended,
    /^moldau: log directory \S+: it belongs to node \d+, this is node 7 \(node\.id\)$/
  )
  await startAndStop({ directory })
})

test('a broker refuses a data directory that another process uses', async t => {
  const directory = join(temporaryDirectory(), 'data')
  const first = await BrokerProcess.start({ directory })
  endedInOneLine(
    t,
    await new BrokerProcess({ directory }).ended,
    /^moldau: log directory \S+: \S+\.lock is held by another process/
  )
  const connection = await first.connect()
  await createTopic(connection, 'orders', 1)
  await send(connection, { topic: 'orders', partition: 0, records: batchFor('v', 0, 1) })
  await first.kill()
  const second = await BrokerProcess.start({ directory })
  t.strictSame(
    [...(await readAll(await second.connect(), 'orders', 0))],
    [[0, 'v:0']],
    'the lock of a killed process is free'
  )
  await second.stop()
})

test(
  'a broker without write permission for its data directory exits with a one-line error',
  needsUnix('file modes'),
  async t => {
    const directory = temporaryDirectory()
    chmodSync(directory, 0o555)
    const broker = new BrokerProcess({ directory: join(directory, 'data'), ...(isRoot ? { uid: 65534 } : {}) })
    const ended = await broker.ended
    // The user `nobody` may not be able to read the program itself. Then this test says nothing about the directory.
    if (/Cannot find module|EACCES.*node_modules/.test(ended.err))
      t.pass('the error message', { skip: missingTool('nobody', 'this user cannot read the program') })
    else endedInOneLine(t, ended, /^moldau: log directory \S+: permission denied \(.*EACCES\)$/)
    chmodSync(directory, 0o755)
  }
)

/** Starts a broker with a simulated disk error. Operations fail after a call of `fail`, until a call of `heal`. */
async function faultyBroker(directory: string, set: Record<string, string | number> = {}) {
  const faultFile = join(directory, 'fault.json')
  // The broker reads the file at each of its operations, so the file is replaced in one step and never deleted.
  const replace = (fault: Fault | null): void => {
    writeFileSync(`${faultFile}.new`, JSON.stringify(fault))
    renameSync(`${faultFile}.new`, faultFile)
  }
  const options = {
    directory: join(directory, 'data'),
    set,
    env: { MOLDAU_FAULT: faultFile },
    nodeOptions: ['--import', FAULTS]
  }
  const broker = await BrokerProcess.start(options)
  return {
    broker,
    options,
    connection: await broker.connect(),
    fail: replace,
    heal: () => replace(null)
  }
}

for (const { operation, path, journalBytes, markCount } of [
  { operation: 'write', path: 'orders-0/', journalBytes: 1 << 20, markCount: 0 },
  { operation: 'fdatasync', path: 'orders-0/', journalBytes: 0, markCount: 1 },
  { operation: 'fdatasync', path: 'unreplayed-journal/journal-', journalBytes: 1 << 20, markCount: 0 }
] as const) {
  test(`after a failed ${operation} of ${path} the broker exits, and restarts with every acknowledged record`, async t => {
    const directory = temporaryDirectory()
    const set = { 'moldau.log.journal.bytes': journalBytes }
    const { broker, connection, options, fail, heal } = await faultyBroker(directory, set)
    await createTopic(connection, 'orders', 2)
    for (let i = 0; i < 20; i++)
      await send(connection, { topic: 'orders', partition: i % 2, records: batchFor('v', i, 1) })
    fail({ operation, path, code: 'EIO' })
    const refused = await send(connection, { topic: 'orders', partition: 0, records: batchFor('w', 0, 1) }).catch(
      error => error
    )
    t.ok(
      refused instanceof Refused ? refused.errorCode === KAFKA_STORAGE_ERROR : refused.code === 'ERR_DISCONNECTED',
      String(refused)
    )
    endedInOneLine(t, await broker.ended, operation === 'write' ? /^moldau: .*write .*EIO/ : /^moldau: .*sync .*EIO/)
    const marks = readdirSync(options.directory).filter(name => name.startsWith('moldau-suspect-'))
    t.equal(marks.length, markCount, 'a failed sync of a segment leaves a mark in the directory')
    heal()
    const next = await BrokerProcess.start(options)
    const again = await next.connect()
    for (const partition of [0, 1]) {
      const stored = [...(await readAll(again, 'orders', partition))]
      t.strictSame(
        stored.slice(0, 10),
        Array.from({ length: 10 }, (_, i) => [i, `v:${i * 2 + partition}`])
      )
    }
    t.equal(await send(again, { topic: 'orders', partition: 1, records: batchFor('x', 0, 1) }), 10)
    t.strictSame(
      readdirSync(options.directory).filter(name => name.startsWith('moldau-suspect-')),
      []
    )
    await next.stop()
  })
}

test('if a segment is unreadable, fetches from this segment fail, and other partitions continue', async t => {
  const directory = temporaryDirectory()
  const first = await faultyBroker(directory)
  await createTopic(first.connection, 'orders', 2)
  for (const partition of [0, 1])
    await send(first.connection, { topic: 'orders', partition, records: batchFor('v', 0, 1) })
  await first.broker.stop()
  const { broker, connection, fail, heal } = await faultyBroker(directory)
  fail({ operation: 'read', path: 'orders-0/', code: 'EIO' })
  t.equal(await refusalOf(readAll(connection, 'orders', 0)), KAFKA_STORAGE_ERROR)
  t.equal((await readAll(connection, 'orders', 1)).size, 1)
  heal()
  t.equal((await readAll(connection, 'orders', 0)).size, 1)
  await broker.logs(/"log-read-failed"/)
  await broker.stop()
})

test('a partition that has lost synced records goes offline untruncated; other partitions keep working', async t => {
  const directory = join(temporaryDirectory(), 'data')
  // A journal would restore the lost bytes.
  const set = { 'replica.high.watermark.checkpoint.interval.ms': 50, 'moldau.log.journal.bytes': 0 }
  const broker = await BrokerProcess.start({ directory, set })
  const connection = await broker.connect()
  await createTopic(connection, 'orders', 2)
  for (const partition of [0, 1]) {
    for (let i = 0; i < 3; i++) await send(connection, { topic: 'orders', partition, records: batchFor('v', i, 1) })
  }
  const checkpoint = join(directory, SYNCED_ENDS)
  const isNoted = async () => existsSync(checkpoint) && /^orders 0 3\b/m.test(readFileSync(checkpoint, 'utf8'))
  await until(isNoted, 'the checkpoint of all three records')
  await broker.kill()
  const file = join(directory, 'orders-0', `${'0'.repeat(20)}.log`)
  const size = statSync(file).size - 10
  truncateSync(file, size)
  const next = await BrokerProcess.start({ directory, set })
  const again = await next.connect()
  await next.logs(/"log-corrupt"/)
  const sending = send(again, { topic: 'orders', partition: 0, records: batchFor('v', 3, 1) })
  t.equal(await refusalOf(sending), KAFKA_STORAGE_ERROR, 'no records are written at offsets that were acknowledged')
  t.equal((await readAll(again, 'orders', 1)).size, 3)
  t.equal(statSync(file).size, size)
  await next.stop()
})

/** Runs `work` on a small disk, or skips the test if this user may not mount a file system. */
async function onSmallDisk(t: Test, sizeInMiB: number, work: (mount: string) => Promise<void>): Promise<void> {
  const mount = join(temporaryDirectory({ disk: {} }), 'disk')
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${sizeInMiB}m`, 'tmpfs', mount], { stdio: 'ignore' })
  } catch {
    t.pass('on a small disk', { skip: missingTool('mounts') })
    return
  }
  try {
    await work(mount)
  } finally {
    execFileSync('umount', ['-l', mount])
  }
}

const big = () =>
  buildBatch({ records: [{ timestamp: 1_700_000_000_000, key: null, value: Buffer.alloc(1_000_000, 7) }] })

test(
  'with too little free space the broker refuses produce requests, but serves fetches and deletions',
  needsLinux('tmpfs'),
  async t => {
    await onSmallDisk(t, 64, async mount => {
      const broker = await BrokerProcess.start({
        directory: join(mount, 'data'),
        set: { 'moldau.disk.reserve.bytes': 30 << 20, 'log.segment.delete.delay.ms': 0 }
      })
      const connection = await broker.connect()
      await createTopic(connection, 'orders', 1)
      let stored = 0
      const refused = await (async () => {
        for (;;) {
          await send(connection, { topic: 'orders', partition: 0, records: big() })
          stored++
          if (stored > 70) return null
        }
      })().catch(error => error)
      shows(t, refused, { errorCode: KAFKA_STORAGE_ERROR })
      await broker.logs(/"disk-low"/)
      t.equal((await readAll(connection, 'orders', 0)).size, stored, 'all acknowledged records are readable')
      await connection.send(deleteTopics, 6, { topics: [{ name: 'orders' }], timeoutMs: 10_000 })
      await createTopic(connection, 'fresh', 1)
      const isAccepted = async () =>
        (await refusalOf(send(connection, { topic: 'fresh', partition: 0, records: big() }))) === 0
      await until(isAccepted, 'free space')
      await broker.logs(/"disk-recovered"/)
      t.equal((await broker.stop()).code, 0)
    })
  }
)

test(
  'on a full disk the broker exits with a one-line error, and loses no acknowledged record',
  needsLinux('tmpfs'),
  async t => {
    await onSmallDisk(t, 24, async mount => {
      const options = { directory: join(mount, 'data'), set: { 'moldau.disk.reserve.bytes': 0 } }
      const broker = await BrokerProcess.start(options)
      const connection = await broker.connect()
      await createTopic(connection, 'orders', 1)
      let stored = 0
      const sending = (async () => {
        for (;;) {
          await send(connection, { topic: 'orders', partition: 0, records: big() })
          stored++
        }
      })().catch(() => {})
      endedInOneLine(t, await broker.ended, /^moldau: .*ENOSPC/)
      await sending
      execFileSync('mount', ['-o', 'remount,size=64m', mount])
      const next = await BrokerProcess.start(options)
      const again = await next.connect()
      t.ok((await readAll(again, 'orders', 0)).size >= stored, `${stored} records were acknowledged`)
      t.ok((await send(again, { topic: 'orders', partition: 0, records: big() })) >= stored)
      const { brokers } = await again.send(metadata, 12, { topics: [] })
      t.equal(brokers.length, 1)
      await next.stop()
    })
  }
)
