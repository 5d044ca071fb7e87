// Transactions in one log: the last stable offset and the index of aborted transactions, through crashes, truncations,
// compaction and retention. Random logs are compared with a model.
import assert from 'node:assert/strict'
import { test } from 'tap'
import { buildMarker } from '../../../protocol/cluster/marker.ts'
import { errorName } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { discard } from '../../../storage/log/close.ts'
import type { Log } from '../../../storage/log/log.ts'
import { abortedBetween, abortedIn, lastStableOffset } from '../../../storage/log/read/committed-read.ts'
import { deleteOldSegments } from '../../../storage/log/retention.ts'
import { roll } from '../../../storage/log/segment-life.ts'
import { readForConsumer } from '../../../storage/log/state/consumer-read.ts'
import { settleLeftovers } from '../../../storage/log/state/leftovers.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { type SeededRandom, seededRandom } from '../../harness/random.ts'
import { clean, compacted, contents, DIRECTORY, filled, openLog, START, settle } from '../cleaner/fixture.ts'
import { committedRecords } from './committed-records.ts'

/** One batch with one record. The index in the history is its offset. A producer id of -1 means no transaction. */
type Entry = { producerId: number; key: string } | { producerId: number; commits: boolean }

const INDEX = `${DIRECTORY}/${'0'.repeat(20)}.txnindex`

function append(log: Log, ...entries: Entry[]): void {
  for (const entry of entries) {
    const producer = { producerId: entry.producerId, producerEpoch: 0, transactional: entry.producerId >= 0 }
    const bytes =
      'key' in entry
        ? buildBatch({
            ...producer,
            records: [{ timestamp: START, key: Buffer.from(entry.key), value: Buffer.alloc(60) }]
          })
        : buildMarker({ ...producer, commits: entry.commits, coordinatorEpoch: 3 }, START)
    assert.equal(log.appendAsLeader(bytes, { leaderEpoch: 0, origin: 'coordinator', nowMs: START }).kind, 'appended')
  }
}

function grow(log: Log, history: Entry[], random: SeededRandom): void {
  for (let count = random.below(30); count > 0; count--) {
    const producerId = random.below(4) - 1
    const ends = producerId >= 0 && random.below(3) === 0
    const entry = ends ? { producerId, commits: random.below(2) === 0 } : { producerId, key: `k${random.below(8)}` }
    history.push(entry)
    append(log, entry)
  }
}

/** The last stable offset of the model, and the offsets of the committed records below it. */
function expectedOf(history: readonly Entry[]): { stable: number; offsets: number[] } {
  const offsets: number[] = []
  for (const [offset, entry] of history.entries()) {
    if (!('key' in entry)) continue
    const end = history.slice(offset).find(each => each.producerId === entry.producerId && 'commits' in each)
    if (entry.producerId >= 0 && end === undefined) return { stable: offset, offsets }
    if (end === undefined || ('commits' in end && end.commits)) offsets.push(offset)
  }
  return { stable: history.length, offsets }
}

async function readCommitted(log: Log, start = 0, maxBytes = 700): Promise<number[]> {
  const upto = lastStableOffset(log.state, log.logEndOffset)
  const offsets: number[] = []
  for (let from = start; from < upto;) {
    const read = await readForConsumer(log, from, { upto, maxBytes, minOneMessage: true })
    const records = committedRecords(Buffer.concat(read.records), abortedIn(log.state, from, read))
    offsets.push(...records.map(({ offset }) => offset))
    if (read.endOffset === from) break
    from = read.endOffset
  }
  return offsets
}

async function crash(log: Log, files: MemoryFiles, random: SeededRandom): Promise<{ log: Log; files: MemoryFiles }> {
  const { recoveryPoint, durableEndOffset: syncedEnd } = log.state
  const after = files.crash(random)
  return { files: after, log: await openLog(after, new RealTurnsClock(), { recoveryPoint, syncedEnd }) }
}

test('consumers get exactly the committed records after any crashes and truncations', async t => {
  let aborts = 0
  for (let seed = 1; seed <= 40; seed++) {
    const random = seededRandom(seed)
    let { log, files } = await filled(seed, 0)
    const history: Entry[] = []
    for (let round = 0; round < 10; round++) {
      grow(log, history, random)
      const action = random.below(5)
      if (action === 0) await settle(log)
      if (action === 1) await log.truncateTo(Math.max(0, log.logEndOffset - random.below(25)))
      if (action === 2) await log.flush()
      if (action >= 2) ({ log, files } = await crash(log, files, random))
      history.length = log.logEndOffset
      const { stable, offsets } = expectedOf(history)
      const from = random.below(stable + 1)
      assert.equal(lastStableOffset(log.state, log.logEndOffset), stable, `seed ${seed}`)
      assert.deepEqual(await readCommitted(log), offsets, `seed ${seed}`)
      assert.deepEqual(
        await readCommitted(log, from, 2000),
        offsets.filter(each => each >= from),
        `seed ${seed}`
      )
    }
    aborts += abortedBetween(log.state, 0, log.logEndOffset).length
  }
  t.ok(aborts > 100, `${aborts} aborted transactions`)
})

test('compaction keeps the newest committed record of each key, and never exposes an aborted record', async t => {
  let removed = 0
  for (let seed = 1; seed <= 25; seed++) {
    const random = seededRandom(seed)
    let { log, files } = await filled(seed, 0)
    const history: Entry[] = []
    let recorded = 0
    for (let round = 0; round < 10; round++) {
      grow(log, history, random)
      await settle(log)
      recorded = (await clean(log, { recorded, nowMs: START + round * 600, mapBytes: seed % 3 ? 4096 : 24 * 5 }))
        .endOffset
      // Without the newest snapshot, recovery reads compacted segments again.
      if (random.below(3) === 0) {
        await log.state.snapshots.deleteAbove(random.below(log.logEndOffset + 1))
        ;({ log, files } = await crash(log, files, random))
      }
      const { stable, offsets } = expectedOf(history)
      const found = await readCommitted(log)
      const newest = (all: number[]) => new Map(all.map(offset => [(history[offset] as { key: string }).key, offset]))
      assert.equal(lastStableOffset(log.state, log.logEndOffset), stable, `seed ${seed}`)
      assert.deepEqual(
        found.filter(each => !offsets.includes(each)),
        [],
        `seed ${seed}`
      )
      assert.deepEqual(newest(found), newest(offsets), `seed ${seed}`)
      removed += offsets.length - found.length
    }
  }
  t.ok(removed > 1000, `${removed} records were removed`)
})

test("compaction removes a marker only after its transaction's records, and after delete.retention.ms", async t => {
  const { log, files } = await filled(1, 0)
  append(log, { producerId: 1, key: 'a' }, { producerId: 1, commits: false })
  append(log, { producerId: 1, key: 'b' }, { producerId: 1, commits: true })
  roll(log.state, START)
  await settle(log)
  const left = async (afterMs: number): Promise<number[]> => {
    await clean(log, { nowMs: START + afterMs })
    return (await contents(log)).records.map(({ offset }) => offset)
  }
  t.strictSame(await left(0), [1, 2, 3], 'the aborted record is removed at once')
  t.equal(files.sizeOf(INDEX), 34)
  t.strictSame(await left(5000), [1, 2, 3], 'the marker gets its delete horizon')
  t.equal(files.sizeOf(INDEX), null)
  t.strictSame(await left(5999), [1, 2, 3])
  t.strictSame(await left(6000), [2, 3])
})

test('a transaction limits the last stable offset until its marker is below the high watermark', async t => {
  const { log } = await filled(1, 0)
  append(log, { producerId: -1, key: 'a' }, { producerId: 1, key: 'a' }, { producerId: 2, key: 'a' })
  append(log, { producerId: 1, commits: false }, { producerId: 2, commits: true })
  t.strictSame(
    [0, 1, 2, 3, 4, 5].map(each => lastStableOffset(log.state, each)),
    [0, 1, 1, 1, 2, 5]
  )
  t.strictSame(abortedBetween(log.state, 0, 5), [{ producerId: 1, firstOffset: 1, lastOffset: 3, lastStableOffset: 2 }])
})

test('after a restart, an uncommitted marker decides its transaction, until a truncation removes it', async t => {
  const before = await filled(1, 0)
  append(before.log, { producerId: 1, key: 'a' }, { producerId: 2, key: 'b' }, { producerId: 3, key: 'c' })
  append(before.log, { producerId: 1, commits: false }, { producerId: 2, commits: true })
  roll(before.log.state, START)
  await settle(before.log)
  await before.log.flush()
  const { log } = await crash(before.log, before.files, seededRandom(1))
  t.equal(lastStableOffset(log.state, 3), 2)
  t.strictSame(await readCommitted(log), [1])
  await log.truncateTo(3)
  t.equal(lastStableOffset(log.state, 3), 0)
})

test('retention keeps the segments of an open transaction', async t => {
  const { log } = await filled(1, 0)
  log.config = { ...compacted, compacts: false, deletes: true, retentionMs: 1 }
  for (const producerId of [-1, 1, -1]) {
    append(log, { producerId, key: 'a' })
    roll(log.state, START)
  }
  t.equal(deleteOldSegments(log.state, 3, START + 100), 1)
  append(log, { producerId: 1, commits: true })
  t.equal(deleteOldSegments(log.state, 4, START + 100), 3)
})

test('reads fail if the index of aborted transactions is damaged, and the next start rebuilds the index', async t => {
  for (const damage of [Buffer.alloc(34), Buffer.from([7])]) {
    const { log, files, clock } = await filled(1, 0)
    append(log, { producerId: 1, key: 'a' }, { producerId: 1, commits: false }, { producerId: -1, key: 'b' })
    await settle(log)
    log.state.segments.first.unloadIndexes()
    const fd = files.open(INDEX, 'create')
    files.writev(fd, [damage], 0)
    files.close(fd)
    await t.rejects(readCommitted(log), { code: 'ERR_LOG_CORRUPT' })
    append(log, { producerId: 1, key: 'a' }, { producerId: 1, commits: false })
    await settle(log)
    await discard(log.state)
    t.strictSame(await readCommitted(await openLog(files, clock, { recoveryPoint: 5 })), [2])
  }
})

test('the leader refuses markers with an old producer epoch or coordinator epoch', async t => {
  const { log } = await filled(1, 0)
  append(log, { producerId: 1, commits: true })
  const check = (producerEpoch: number, coordinatorEpoch: number, transactionVersion: number): string =>
    errorName(
      log.state.producers.checkMarker({
        producerId: 1,
        commits: true,
        producerEpoch,
        coordinatorEpoch,
        transactionVersion
      })
    )
  t.equal(check(0, 3, 2), 'NONE', 'a marker may be repeated')
  t.equal(check(0, 2, 0), 'TRANSACTION_COORDINATOR_FENCED')
  t.equal(check(-1, 3, 0), 'INVALID_REQUEST')
  append(log, { producerId: 1, key: 'a' })
  t.equal(check(0, 3, 2), 'INVALID_PRODUCER_EPOCH', 'a repeated marker does not end the next transaction')
  t.strictSame([check(1, 3, 2), check(0, 3, 0)], ['NONE', 'NONE'])
})

test('a crash during recovery does not make a half-finished segment swap look complete', async t => {
  const { files } = await filled(1, 0)
  for (const kind of ['txnindex', 'log.swap', 'index.swap', 'timeindex.swap', 'txnindex.cleaned']) {
    files.close(files.open(INDEX.replace('txnindex', kind), 'create'))
  }
  const unlink = files.unlink.bind(files)
  files.unlink = path => unlink(path).then(() => Promise.reject(new Error('killed')))
  await t.rejects(settleLeftovers(files, DIRECTORY, await files.readdir(DIRECTORY)))
  files.unlink = unlink
  const names = await settleLeftovers(files, DIRECTORY, await files.readdir(DIRECTORY))
  t.strictSame(names.map(name => name.slice(21)).sort(), ['log', 'txnindex'])
})

test('recovery does not reopen a transaction whose marker was removed by compaction', async t => {
  const { log, files } = await filled(1, 0)
  append(log, { producerId: 1, key: 'a' })
  await settle(log)
  append(log, { producerId: 1, commits: false }, { producerId: 1, key: 'b' }, { producerId: 1, commits: false })
  append(log, { producerId: -1, key: 'c' })
  log.state.producers.expire(Infinity)
  roll(log.state, START)
  await settle(log)
  for (const afterMs of [0, 1, 5000]) await clean(log, { nowMs: START + afterMs })
  await log.state.snapshots.delete(log.logEndOffset)
  await files.syncDirectory(DIRECTORY)
  t.strictSame(await readCommitted((await crash(log, files, seededRandom(1))).log), [4])
})
