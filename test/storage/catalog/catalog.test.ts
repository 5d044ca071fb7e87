// Logs are the same after a restart. After a clean shutdown their batches are not even read. A log that has lost synced
// records is refused and left unchanged. If a log is removed, its offsets in the checkpoint files never affect a new
// log with the same name. A disk failure is reported once.
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { advanceLogStartOffset } from '../../../storage/log/retention.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { batchOf, config } from '../log/fixture.ts'
import { append, Life, orders, settle, topicId } from './fixture.ts'

const read = (life: { directory: string }, file: string) => readFileSync(join(life.directory, file), 'utf8')

function isMarkedClean({ directory }: Life): boolean {
  return ['.kafka_cleanshutdown', 'moldau-clean-shutdown'].some(name => existsSync(join(directory, name)))
}

test('after a clean shutdown, logs open with their offsets and high watermarks without reading a batch', async t => {
  const life = new Life()
  let catalog = await life.begin()
  t.equal(catalog.isNew, true)
  t.equal(catalog.cleanShutdown, null)
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  t.equal(await catalog.getOrCreate(orders(0), topicId(1), config), log, 'a partition has one log')
  t.equal(catalog.get(orders(0)), log)
  await append(log, 5)
  advanceLogStartOffset(log.state, 2)
  catalog.recordHighWatermark('orders-0', 5)
  await append(await catalog.getOrCreate(orders(1), topicId(1), config), 2)
  await catalog.parts.housekeeping.checkpoint()
  await catalog.close({ brokerEpoch: 42 })
  t.equal(life.offsetsIn('recovery-point-offset-checkpoint'), '0\n2\norders 0 5\norders 1 2\n')
  t.equal(life.offsetsIn('log-start-offset-checkpoint'), '0\n1\norders 0 2\n')
  t.equal(life.offsetsIn('replication-offset-checkpoint'), '0\n2\norders 0 5\norders 1 0\n')
  t.equal(read(life, 'orders-0/partition.metadata'), `version: 0\ntopic_id: ${topicId(1)}`)
  t.equal(read(life, '.kafka_cleanshutdown'), '{"version":0,"brokerEpoch":42}')

  catalog = await life.begin()
  t.strictSame(catalog.cleanShutdown, { brokerEpoch: 42 })
  t.notOk(isMarkedClean(life), 'removed, to recognize a later crash')
  const again = await catalog.getOrCreate(orders(0), topicId(1), config)
  shows(t, again.state, { logStartOffset: 2, logEndOffset: 5, wasWalked: false })
  t.equal(catalog.highWatermarkOf(orders(0)), 5)
  t.equal(catalog.highWatermarkOf(orders(7)), 0)
  t.strictSame([...catalog.all()], [again], 'unrequested logs are not opened')
  await catalog.close({ brokerEpoch: -1 })
  t.equal(read(life, '.kafka_cleanshutdown'), '{"version":0,"brokerEpoch":42}', 'this run never registered')
  t.match(life.offsetsIn('recovery-point-offset-checkpoint'), /orders 1 2\n/, 'offsets of an unopened log are kept')
  t.strictSame(life.offline, [])
})

test('after a kill, all synced records exist, and no checkpointed offset is beyond the log end', async t => {
  const life = new Life()
  let catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  await append(log, 3)
  catalog.recordHighWatermark('orders-0', 3)
  life.clock.advance(5_000)
  await until(() => existsSync(join(life.directory, 'replication-offset-checkpoint')))
  t.match(life.offsetsIn('moldau-synced-end-checkpoint'), new RegExp(`^0\n1\norders 0 3 ${topicId(1)} 0 \\d+\n$`))
  t.notOk(existsSync(join(life.directory, 'recovery-point-offset-checkpoint')), 'no checkpoint yet')
  life.clock.advance(25_000)
  await until(() => existsSync(join(life.directory, 'recovery-point-offset-checkpoint')))
  t.equal(life.offsetsIn('recovery-point-offset-checkpoint'), '0\n1\norders 0 3\n')
  await append(log, 2)
  await life.kill(catalog)

  catalog = await life.begin()
  t.equal(catalog.cleanShutdown, null)
  const seen = life.files.log.length
  const back = await catalog.getOrCreate(orders(0), topicId(1), config)
  shows(t, back.state, { logEndOffset: 5, wasWalked: true })
  await until(() => back.syncedEndOffset === 5)
  const syncs = life.files.log.slice(seen).filter(each => /sync/.test(each.operation))
  t.strictSame(syncs.map(each => each.path.slice(life.directory.length + 1)).sort(), [
    'orders-0',
    join('orders-0', '00000000000000000000.log')
  ])
  t.strictSame(life.eventNames(), ['unclean-start'], 'one event for all logs')
  await catalog.close({ brokerEpoch: 1 })
  t.ok(isMarkedClean(life), 'every log was recovered')
})

test('a shutdown counts as clean only if every log of the directory was opened', async t => {
  const life = new Life()
  let catalog = await life.begin()
  for (const partition of [0, 1]) await append(await catalog.getOrCreate(orders(partition), topicId(1), config), 4)
  await life.kill(catalog)
  catalog = await life.begin()
  await catalog.getOrCreate(orders(0), topicId(1), config)
  await catalog.close({ brokerEpoch: 1 })
  t.notOk(isMarkedClean(life), 'orders-1 was not recovered')
  catalog = await life.begin()
  t.equal((await catalog.getOrCreate(orders(1), topicId(1), config)).logEndOffset, 4)
  await catalog.close({ brokerEpoch: 1 })
})

test('a log that ends before its checkpointed synced offset is refused, and no file is changed', async t => {
  const life = new Life()
  let catalog = await life.begin()
  for (const partition of [0, 1]) {
    const log = await catalog.getOrCreate(orders(partition), topicId(1), config)
    await append(log)
    await append(log)
    catalog.recordHighWatermark(`orders-${partition}`, 2)
  }
  life.clock.advance(5_000)
  await until(() => existsSync(join(life.directory, 'replication-offset-checkpoint')))
  await life.kill(catalog)
  const file = join(life.directory, 'orders-0/00000000000000000000.log')
  const size = statSync(file).size - 1
  truncateSync(file, size)

  catalog = await life.begin()
  for (const attempt of ['first', 'second']) {
    await t.rejects(catalog.getOrCreate(orders(0), topicId(1), config), { code: 'ERR_LOG_CORRUPT' }, attempt)
  }
  t.equal(statSync(file).size, size, 'the file was not truncated')
  t.equal((await catalog.getOrCreate(orders(1), topicId(1), config)).logEndOffset, 2, 'the other log works')
  t.equal(catalog.refusals().size, 1)
  t.equal(life.eventNames().filter(each => each === 'log-corrupt').length, 1, 'reported once')
  t.strictSame(life.offline, [], 'and the directory stays online')
  await catalog.close({ brokerEpoch: 1 })
  t.notOk(isMarkedClean(life))
  catalog = await life.begin()
  await t.rejects(
    catalog.getOrCreate(orders(0), topicId(1), config),
    { code: 'ERR_LOG_CORRUPT' },
    'in the next run too'
  )
  await catalog.remove(orders(0))
  t.equal((await catalog.getOrCreate(orders(0), topicId(2), config)).logEndOffset, 0, 'it can be created again')
  await catalog.close({ brokerEpoch: 1 })
})

test('a deleted topic disappears at once, its files are removed later, and a recreated topic is empty', async t => {
  const life = new Life()
  let catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  await append(log, 100)
  catalog.recordHighWatermark('orders-0', 100)
  life.clock.advance(30_000)
  await until(() => existsSync(join(life.directory, 'recovery-point-offset-checkpoint')))
  const removed = catalog.remove(orders(0))
  const made = catalog.getOrCreate(orders(0), topicId(2), config)
  await removed
  t.equal(log.isOffline, true)
  t.throws(() => log.read(0, { maxBytes: 1, upto: 1, minOneMessage: true }), { code: 'ERR_LOG_OFFLINE' })
  const anew = await made
  t.equal(anew.logEndOffset, 0)
  t.equal(catalog.highWatermarkOf(orders(0)), 0)
  await append(anew, 1)
  const doomed = readdirSync(life.directory).filter(name => /^orders-0\.[0-9a-f]{32}-delete$/.test(name))
  t.equal(doomed.length, 1)
  t.notMatch(life.offsetsIn('recovery-point-offset-checkpoint'), 'orders 0 100')
  await life.kill(catalog)

  catalog = await life.begin()
  t.equal((await catalog.getOrCreate(orders(0), topicId(2), config)).logEndOffset, 1, 'not corrupt, no old offsets')
  life.clock.advance(0)
  t.ok(existsSync(join(life.directory, doomed[0]!)), 'nothing is deleted yet')
  await catalog.quarantineStrays()
  life.clock.advance(0)
  await until(() => !existsSync(join(life.directory, doomed[0]!)))
  await catalog.remove(orders(0))
  life.clock.advance(59_999)
  await settle(life)
  t.equal(readdirSync(life.directory).filter(name => name.endsWith('-delete')).length, 1, 'file.delete.delay.ms')
  life.clock.advance(1)
  await until(() => !readdirSync(life.directory).some(name => name.endsWith('-delete')))
  await catalog.remove(orders(0))
  await catalog.close({ brokerEpoch: 1 })
})

test('a log is renamed and kept if its topic is unknown, or was replaced by a topic of the same name', async t => {
  const life = new Life()
  let catalog = await life.begin()
  for (const partition of [0, 1]) await append(await catalog.getOrCreate(orders(partition), topicId(1), config))
  await catalog.close({ brokerEpoch: 1 })
  catalog = await life.begin()
  t.equal((await catalog.getOrCreate(orders(0), topicId(2), config)).logEndOffset, 0)
  await catalog.quarantineStrays()
  t.equal(readdirSync(life.directory).filter(name => /^orders-[01]\.[0-9a-f]{32}-stray$/.test(name)).length, 2)
  await catalog.close({ brokerEpoch: 1 })
  catalog = await life.begin()
  t.equal((await catalog.getOrCreate(orders(1), topicId(2), config)).logEndOffset, 0)
  await catalog.close({ brokerEpoch: 2 })
  t.equal(readdirSync(life.directory).filter(name => name.endsWith('-stray')).length, 2, 'they are kept')
})

test('a failed write takes the log directory offline once, and the next shutdown counts as unclean', async t => {
  const life = new Life()
  const catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  const other = await catalog.getOrCreate(orders(1), topicId(1), config)
  life.files.fault = (operation, path) => (operation === 'writev' && path.endsWith('.log') ? 'EIO' : null)
  await t.rejects(append(log), { code: 'ERR_LOG_OFFLINE' })
  await t.rejects(append(other), { code: 'ERR_LOG_OFFLINE' })
  await until(() => life.offline.length > 0)
  t.equal(catalog.isOffline, true)
  t.equal(life.offline.length, 1)
  shows(t, life.events, [
    { level: 'error', event: 'log-directory-offline', data: { operation: 'write', partition: 'orders-0' } }
  ])
  await t.rejects(catalog.getOrCreate(orders(2), topicId(1), config), { code: 'ERR_LOG_OFFLINE' })
  life.files.fault = null
  await catalog.close({ brokerEpoch: 1 })
  t.notOk(isMarkedClean(life))
  t.notOk(existsSync(join(life.directory, `moldau-suspect-${catalog.directoryId}.json`)), 'no log is suspect')
})

test('after a failed sync, the next start rewrites the unsynced data of the log to a new file', async t => {
  const elsewhere = join(temporaryDirectory(), 'elsewhere')
  const life = new Life({ markPlaces: [elsewhere], journalBytes: 0 })
  mkdirSync(elsewhere)
  let catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  await append(log)
  const directoryId = catalog.directoryId
  life.files.fault = (operation, path) =>
    (operation === 'fdatasync' && path.endsWith('.log')) ||
    (operation === 'writeFileAtomically' && path.startsWith(life.directory))
      ? 'EIO'
      : null
  await t.rejects(append(log), { code: 'ERR_LOG_OFFLINE' })
  await until(() => life.offline.length > 0)
  const syncs = life.files.log.filter(each => each.operation === 'fdatasync' && each.path.endsWith('.log'))
  await settle(life)
  t.equal(
    life.files.log.filter(each => each.operation === 'fdatasync' && each.path.endsWith('.log')).length,
    syncs.length,
    'never retried'
  )
  const mark = join(elsewhere, `moldau-suspect-${directoryId}.json`)
  shows(t, JSON.parse(readFileSync(mark, 'utf8')), [{ topic: 'orders', partition: 0, durableEndOffset: 1 }])
  shows(t, life.events, [{ event: 'log-directory-offline', data: { operation: 'sync', isMarked: true } }])
  life.files.fault = null
  await life.kill(catalog)

  const file = join(life.directory, 'orders-0/00000000000000000000.log')
  const before = statSync(file).ino
  catalog = await life.begin()
  t.equal(catalog.hadSuspects, true)
  const back = await catalog.getOrCreate(orders(0), topicId(1), config)
  t.ok(back.logEndOffset >= 1, 'synced records exist')
  t.not(statSync(file).ino, before, 'in a new file')
  t.notOk(existsSync(mark), 'and the mark is removed')
  await catalog.close({ brokerEpoch: 1 })
  catalog = await life.begin()
  t.equal(catalog.hadSuspects, false)
  t.not(catalog.cleanShutdown, null)
  await catalog.close({ brokerEpoch: 1 })
})

test('if a sync fails during shutdown, the log is marked as suspect before the process ends', async t => {
  const life = new Life()
  const catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  await append(log)
  life.files.fault = (operation, path) => (operation === 'fdatasync' && path.endsWith('.log') ? 'EIO' : null)
  log.appendAsLeader(batchOf(), { leaderEpoch: 0, origin: 'client', nowMs: 1_700_000_000_000 })
  await catalog.close({ brokerEpoch: 1 }).catch(() => {})
  const mark = join(life.directory, `moldau-suspect-${catalog.directoryId}.json`)
  t.ok(existsSync(mark), 'there')
})

test('if a sync fails while a log is opened, the log is marked as suspect before it is reported offline', async t => {
  const metadata = { topic: '__cluster_metadata', partition: 0 }
  const life = new Life()
  let catalog = await life.begin()
  await append(await catalog.getOrCreate(metadata, topicId(1), config))
  await life.kill(catalog)
  catalog = await life.begin()
  const mark = join(life.directory, `moldau-suspect-${catalog.directoryId}.json`)
  const isMarked: boolean[] = []
  life.offline.push = () => isMarked.push(existsSync(mark))
  life.files.fault = (operation, path) => (operation === 'fdatasync' && path.endsWith('.log') ? 'EIO' : null)
  await t.rejects(catalog.getOrCreate(metadata, topicId(1), config), { code: 'ERR_STORAGE' })
  await until(() => isMarked.length > 0)
  t.strictSame(isMarked, [true])
})

test('if opening a log fails because of a bug, the log is not replaced by an empty one', async t => {
  const life = new Life()
  let catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  const { directory } = log.state
  await append(log, 3)
  await life.kill(catalog)
  catalog = await life.begin()
  life.files.fault = (operation, path) => {
    if (operation.startsWith('read') && path.endsWith('.log')) throw new RangeError('a bug')
    return null
  }
  for (let ask = 0; ask < 2; ask++) {
    await t.rejects(catalog.getOrCreate(orders(0), topicId(1), config), { message: /a bug/ })
    await catalog.quarantineStrays()
  }
  life.files.fault = null
  t.ok(existsSync(directory), 'the directory is unchanged')
  t.strictSame(life.offline, [], 'and other logs are available')
  await catalog.close({ brokerEpoch: 1 })
  catalog = await life.begin()
  t.equal((await catalog.getOrCreate(orders(0), topicId(1), config)).logEndOffset, 3, 'opened by the next run')
  await catalog.close({ brokerEpoch: 1 })
})

test('if checkpoint files are damaged or missing, recovery takes longer, but no record is lost', async t => {
  const life = new Life()
  let catalog = await life.begin()
  await append(await catalog.getOrCreate(orders(0), topicId(1), config), 7)
  await catalog.close({ brokerEpoch: 1 })
  for (const damage of ['garbage', null]) {
    for (const file of [
      'recovery-point-offset-checkpoint',
      'replication-offset-checkpoint',
      'moldau-synced-end-checkpoint'
    ]) {
      if (damage === null) rmSync(join(life.directory, file))
      else writeFileSync(join(life.directory, file), '0\n1\ngarbage\n')
    }
    catalog = await life.begin()
    t.equal((await catalog.getOrCreate(orders(0), topicId(1), config)).logEndOffset, 7)
    await catalog.close({ brokerEpoch: 1 })
  }
  t.equal(life.eventNames().filter(each => each === 'checkpoint-damaged').length, 3)
})

test('a missing partition.metadata file is created (older Kafka versions did not write this file)', async t => {
  const life = new Life()
  let catalog = await life.begin()
  await append(await catalog.getOrCreate(orders(0), topicId(1), config), 7)
  await catalog.close({ brokerEpoch: 1 })
  rmSync(join(life.directory, 'orders-0/partition.metadata'))
  catalog = await life.begin()
  t.equal((await catalog.getOrCreate(orders(0), topicId(1), config)).logEndOffset, 7)
  t.match(read(life, 'orders-0/partition.metadata'), topicId(1))
  await catalog.close({ brokerEpoch: 1 })
})

test('after a kill, the next start removes bytes beyond the end of a log', async t => {
  const life = new Life()
  let catalog = await life.begin()
  await append(await catalog.getOrCreate(orders(0), topicId(1), config), 7)
  await life.kill(catalog)
  appendFileSync(join(life.directory, 'orders-0/00000000000000000000.log'), 'torn')
  catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  shows(t, log.state, { logEndOffset: 7, truncatedBytes: 4 })
  shows(t, life.events[1], { level: 'warn', event: 'torn-tail-cut', data: { logEndOffset: 7, truncatedBytes: 4 } })
  await catalog.close({ brokerEpoch: 1 })
})

test('the catalog also manages the metadata log, and never treats it as a stray log', async t => {
  const metadata = { topic: '__cluster_metadata', partition: 0 }
  const life = new Life()
  let catalog = await life.begin()
  const log = await catalog.getOrCreate(metadata, topicId(1), config)
  await append(log, 3)
  await catalog.close({ brokerEpoch: 1 })
  catalog = await life.begin()
  await catalog.quarantineStrays()
  const again = await catalog.getOrCreate(metadata, topicId(1), config)
  shows(t, again.state, { logEndOffset: 3, wasWalked: false })
  await append(again, 3)
  await life.kill(catalog)
  catalog = await life.begin()
  const walked = { logEndOffset: 6, wasWalked: true, syncedEndOffset: 6 }
  shows(t, (await catalog.getOrCreate(metadata, topicId(1), config)).state, walked, 'synced at once')
  await catalog.close({ brokerEpoch: 1 })
})

test('a failed start releases the lock of the log directory', async t => {
  const life = new Life()
  await (await life.begin()).close({ brokerEpoch: 1 })
  life.files.fault = (operation, path) =>
    operation === 'readFile' && path.endsWith('.kafka_cleanshutdown') ? 'EIO' : null
  await t.rejects(life.begin(), { code: 'ERR_STORAGE' })
  life.files.fault = null
  const catalog = await life.begin()
  await t.rejects(life.begin(), { code: 'ERR_LOCKED' })
  await catalog.close({ brokerEpoch: 1 })
})

test('a start reads the topic id of a log once, and forgets it with the log', async t => {
  const life = new Life()
  const first = await life.begin()
  for (const index of [0, 1]) await append(await first.getOrCreate(orders(index), topicId(1), config))
  await first.close({ brokerEpoch: 1 })
  const second = await life.begin()
  life.files.log.length = 0
  t.equal(await second.topicIdOf('orders-0'), topicId(1))
  await second.getOrCreate(orders(0), topicId(1), config)
  const reads = life.files.log.filter(each => each.operation === 'readFile' && each.path.endsWith('partition.metadata'))
  t.equal(reads.length, 1)
  t.equal(await second.topicIdOf('orders-1'), topicId(1))
  await second.remove(orders(1), 'stray')
  t.equal(await second.topicIdOf('orders-1'), null)
  await second.close({ brokerEpoch: 2 })
})
