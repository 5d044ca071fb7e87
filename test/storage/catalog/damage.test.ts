// Files are damaged while the broker is stopped. If synced records are missing, the log is refused. All other data
// remains available.
import { appendFileSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { formatPartitionMetadata } from '../../../storage/catalog/directory/checkpoints.ts'
import { checkAges } from '../../../storage/cleaner/trusted-timestamp.ts'
import type { Log } from '../../../storage/log/log.ts'
import { deleteOldSegments } from '../../../storage/log/retention.ts'
import { roll } from '../../../storage/log/segment-life.ts'
import { shows } from '../../harness/shows.ts'
import { batchOf, config } from '../log/fixture.ts'
import { append, Life, orders, topicId } from './fixture.ts'

const small = { ...config, segmentBytes: 200 }
const all = { maxBytes: 1e6, upto: Number.MAX_SAFE_INTEGER, minOneMessage: true }

/** Creates a log with five segments of one record each, and closes it cleanly. */
async function fiveSegments(life: Life): Promise<string> {
  const catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), small)
  for (let index = 0; index < 5; index++) await append(log, 1, 100)
  await catalog.close({ brokerEpoch: 1 })
  return log.state.directory
}

const nameOf = (offset: number) => `${String(offset).padStart(20, '0')}.log`

test('an emptied segment is reported as corruption, not accepted as a gap', async t => {
  const life = new Life()
  const directory = await fiveSegments(life)
  truncateSync(join(directory, nameOf(2)), 0)
  const catalog = await life.begin()
  const refused = catalog.getOrCreate(orders(0), topicId(1), small)
  await t.rejects(refused, {
    code: 'ERR_LOG_CORRUPT',
    message: /00002.log is empty, but everything below 5 was fsynced/
  })
  await catalog.close({ brokerEpoch: 1 })
})

test('a batch whose offsets lie outside its segment causes an error, but later records can still be read', async t => {
  const life = new Life()
  const directory = await fiveSegments(life)
  const bytes = readFileSync(join(directory, nameOf(2)))
  bytes.writeUInt8(1, 3)
  writeFileSync(join(directory, nameOf(2)), bytes)
  const catalog = await life.begin()
  const log: Log = await catalog.getOrCreate(orders(0), topicId(1), small)
  await t.rejects(Promise.resolve(log.read(2, { ...all, upto: 5 })), { code: 'ERR_LOG_CORRUPT' })
  shows(t, await log.read(3, { ...all, upto: 5 }), { endOffset: 4 })
  await catalog.close({ brokerEpoch: 1 })
})

test('a log with a damaged topic id is not replaced by an empty log', async t => {
  const metadata = { topic: '__cluster_metadata', partition: 0 }
  for (const hasSyncedEnds of [true, false]) {
    const life = new Life()
    let catalog = await life.begin()
    const directories: string[] = []
    for (const each of [orders(0), metadata]) {
      const log = await catalog.getOrCreate(each, topicId(1), config)
      await append(log, 5)
      directories.push(log.state.directory)
    }
    await catalog.close({ brokerEpoch: 1 })
    for (const directory of directories) {
      writeFileSync(join(directory, 'partition.metadata'), formatPartitionMetadata(topicId(2)))
    }
    if (!hasSyncedEnds) rmSync(join(life.directory, 'moldau-synced-end-checkpoint'))
    catalog = await life.begin()
    const corrupt = { code: 'ERR_LOG_CORRUPT', message: /partition.metadata names topic/ }
    await t.rejects(catalog.getOrCreate(metadata, topicId(1), config), corrupt)
    // If no synced end offset is stored, the records may belong to an earlier topic, so a new log replaces them.
    if (hasSyncedEnds) await t.rejects(catalog.getOrCreate(orders(0), topicId(1), config), corrupt)
    else t.equal((await catalog.getOrCreate(orders(0), topicId(1), config)).logEndOffset, 0)
    t.strictSame(life.offline, [])
    await catalog.close({ brokerEpoch: 1 })
  }
})

test('if the last segment was modified after a clean shutdown, the log goes through crash recovery', async t => {
  for (const garbage of [Buffer.alloc(4096), Buffer.from('garbage'.repeat(20))]) {
    const life = new Life()
    const directory = await fiveSegments(life)
    appendFileSync(join(directory, nameOf(4)), garbage)
    let catalog = await life.begin()
    let log = await catalog.getOrCreate(orders(0), topicId(1), small)
    shows(t, log.state, { logEndOffset: 5, truncatedBytes: garbage.length })
    t.equal(await append(log), 6)
    await catalog.close({ brokerEpoch: 1 })
    catalog = await life.begin()
    log = await catalog.getOrCreate(orders(0), topicId(1), small)
    t.equal(log.state.wasWalked, false)
    shows(t, await log.read(5, all), { endOffset: 6 })
    await catalog.close({ brokerEpoch: 1 })
  }
  const life = new Life()
  const directory = await fiveSegments(life)
  // Deletes the last segment. The segment before it has the same size, so the size of the last segment does not show
  // the loss.
  rmSync(join(directory, nameOf(4)))
  const catalog = await life.begin()
  await t.rejects(catalog.getOrCreate(orders(0), topicId(1), small), { code: 'ERR_LOG_CORRUPT' })
  await catalog.close({ brokerEpoch: 1 })
})

test('all records can still be read after a bit in an offset index has flipped', async t => {
  const life = new Life()
  const dense = { ...config, indexIntervalBytes: 1 }
  let catalog = await life.begin()
  const first = await catalog.getOrCreate(orders(0), topicId(1), dense)
  for (let index = 0; index < 12; index++) await append(first, 2)
  await roll(first.state, 0)
  await append(first)
  await catalog.close({ brokerEpoch: 1 })
  const file = join(first.state.directory, '00000000000000000000.index')
  const whole = readFileSync(file)
  t.ok(whole.length >= 80, `${whole.length} bytes`)
  for (let bit = 0; bit < whole.length * 8; bit += 7) {
    const bytes = Buffer.from(whole)
    bytes.writeUInt8(bytes.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3)
    writeFileSync(file, bytes)
    catalog = await life.begin()
    const log: Log = await catalog.getOrCreate(orders(0), topicId(1), dense)
    const wrong: string[] = []
    for (let offset = 0; offset < 24; offset++) {
      const { records } = await log.read(offset, { ...all, maxBytes: 1, upto: 25 })
      const base = Number(records[0]?.readBigInt64BE(0) ?? -1)
      if (base !== offset - (offset % 2)) wrong.push(`bit ${bit}: offset ${offset} returns ${base}`)
    }
    t.strictSame(wrong, [])
    await catalog.close({ brokerEpoch: 1 })
  }
})

test('a flipped bit in a time index does not let retention delete new records', async t => {
  const life = new Life()
  const kept = { ...config, retentionMs: 3_600_000 }
  const nowMs = 1_700_000_000_000
  let catalog = await life.begin()
  const first = await catalog.getOrCreate(orders(0), topicId(1), kept)
  first.appendAsLeader(batchOf({ count: 2, timestamp: nowMs - 1000 }), { leaderEpoch: 0, origin: 'client', nowMs })
  await first.flush()
  await roll(first.state, nowMs)
  await append(first)
  await catalog.close({ brokerEpoch: 1 })
  const file = join(first.state.directory, '00000000000000000000.timeindex')
  const whole = readFileSync(file)
  t.ok(whole.length >= 12, `${whole.length} bytes`)
  for (let bit = 0; bit < whole.length * 8; bit++) {
    const bytes = Buffer.from(whole)
    bytes.writeUInt8(bytes.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3)
    writeFileSync(file, bytes)
    catalog = await life.begin()
    const log: Log = await catalog.getOrCreate(orders(0), topicId(1), kept)
    await checkAges(log, log.logEndOffset, nowMs)
    t.equal(deleteOldSegments(log.state, log.logEndOffset, nowMs), 0, `bit ${bit}`)
    await catalog.close({ brokerEpoch: 1 })
  }
})
