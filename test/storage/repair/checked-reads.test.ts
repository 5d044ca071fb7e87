// No read returns a damaged batch, every sound batch stays readable, and the damage is reported with its exact offsets.
import { test } from 'tap'
import { Holds } from '../../../protocol/memory-pool.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { damageOf } from '../../../storage/log/log.ts'
import { TailCache } from '../../../storage/log/state/tail-cache.ts'
import { LogScrub } from '../../../storage/repair/log-scrub.ts'
import type { TestClock } from '../../harness/clock.ts'
import { batchOf } from '../log/fixture.ts'
import { sampleConfig } from '../sample-config.ts'
import { readAround, replica, type Stored, storedIn } from './fixture.ts'

const joined = (batches: readonly Stored[]): Buffer => Buffer.concat(batches.map(each => each.bytes))
const CLIENT = { leaderEpoch: 12, origin: 'coordinator', nowMs: 1_700_000_000_000 } as const

test('each flipped bit costs one batch, wherever the reader begins', async t => {
  const one = await replica()
  const { log, files } = one
  const stored = storedIn(one)
  const wrong: string[] = []
  // First and last of a segment and of an epoch, and one that the index names.
  for (const index of [0, 3, 7, 8, 11, 23]) {
    const batch = stored[index]!
    // The checksum begins at byte 17. From there on, one bit of each byte is enough.
    for (let bit = 0; bit < batch.bytes.length * 8; bit += bit < 28 * 8 ? 1 : 9) {
      files.flipBit(batch.file, batch.position * 8 + bit)
      const first = [0, index, Math.min(23, index + 1)][bit % 3]!
      const { bytes, damaged } = await readAround(log, stored[first]!.first, bit % 2 === 0 ? 1 : 100_000)
      const isRight = bytes.equals(joined(stored.slice(first).filter(each => each !== batch)))
      const expected = first <= index ? `${batch.first},${batch.last}` : ''
      if (!isRight || String(damaged) !== expected) wrong.push(`batch ${index}, bit ${bit}: ${damaged}`)
      files.flipBit(batch.file, batch.position * 8 + bit)
      for (const range of log.state.damage.ranges) log.state.damage.remove(range)
      log.state.places.invalidate()
    }
  }
  t.strictSame(wrong, [])
  t.equal(log.state.segments.first.offsetIndex.count, 3, 'the index is not blamed')
})

test('zeros over several batches are one range, and a batch inside a record is not taken for its end', async t => {
  const one = await replica()
  const { log, files, reported } = one
  const inner = Buffer.from(storedIn(one)[23]!.bytes)
  inner.writeInt32BE(49, 4)
  log.config = sampleConfig({ indexIntervalBytes: 200 })
  log.appendAsLeader(buildBatch({ records: [{ timestamp: CLIENT.nowMs, key: null, value: inner }] }), CLIENT)
  for (let count = 0; count < 6; count++) log.appendAsLeader(batchOf({ count: 2 }), CLIENT)
  await log.flush()
  log.state.tail.clear()
  const stored = storedIn(one)
  files.writev(files.open(stored[2]!.file, 'write'), [Buffer.alloc(200)], stored[2]!.position + 30)
  files.writev(files.open(stored[24]!.file, 'write'), [Buffer.alloc(20)], stored[24]!.position)
  const { bytes } = await readAround(log)
  t.ok(bytes.equals(joined(stored.filter((_, index) => ![2, 3, 4, 24].includes(index)))))
  await readAround(log)
  t.strictSame(
    reported,
    [
      [4, 9],
      [48, 48]
    ],
    'each range is reported once'
  )
})

test('a history of epochs that is wrong for several batches makes none of them damaged', async t => {
  const one = await replica()
  one.log.epochs.assign(2, 10)
  t.strictSame((await readAround(one.log, 0, 1)).damaged, [])
})

test('with the checks turned off, a read returns what the file has', async t => {
  const one = await replica({ settings: { checksReads: false } })
  const { file, position } = storedIn(one)[5]!
  one.files.flipBit(file, (position + 70) * 8)
  t.strictSame(await readAround(one.log), { bytes: joined(storedIn(one)), damaged: [] })
})

test('a search by time does not trust a damaged batch', async t => {
  const one = await replica()
  one.files.flipBit(storedIn(one)[0]!.file, 37 * 8)
  const error = await one.log.offsetForTimestamp(1, 48).catch(failure => failure)
  t.equal(damageOf(error)?.endOffset, 2)
})

for (const [what, valueBytes] of [
  ['small', 30_000],
  ['large', 700_000]
] as const) {
  test(`a range of a file with a damaged ${what} batch is not sent, even if the tail cache has its records`, async t => {
    let version = 'written'
    const sendfile = { cachedBytes: (): number => 2 ** 30, versionOf: () => version, send: () => 0, disablePacing() {} }
    const files = Object.assign(new MemoryFiles(), { sendfile })
    const one = await replica({ files, tailCache: new TailCache(2 ** 25), config: sampleConfig() }, 6)
    const { log } = one
    for (let bytes = 0; bytes < 2_500_000; bytes += 2 * valueBytes)
      log.appendAsLeader(batchOf({ count: 2, valueBytes }), CLIENT)
    await log.flush()
    const holds = new Holds()
    const spans = () => [
      log.readSpan(48, { upto: log.logEndOffset, maxBytes: 2 ** 21, holds, isReadCommitted: false }) !== null,
      log.readBatchSpan(48, { holds, isDirect: true }) !== null
    ]
    await (log.state.options.clock as TestClock).advance(2000)
    t.strictSame(spans(), [true, true])
    const { file, position, bytes } = storedIn(one)[24]!
    files.flipBit(file, (position + bytes.length - 9) * 8)
    version = 'changed'
    await (log.state.options.clock as TestClock).advance(10)
    t.strictSame(spans(), [false, false])
    log.state.tail.clear()
    t.strictSame(spans(), [false, false])
  })
}

test('evicted pages cause new checks of their range, and of the whole segment if they are read from the disk', async t => {
  const sendfile = { cachedBytes: (): number => 0, versionOf: () => 'written', send: () => 0, disablePacing() {} }
  const files = Object.assign(new MemoryFiles(), { sendfile })
  const one = await replica({ files, tailCache: new TailCache(2 ** 25), config: sampleConfig() })
  const { log } = one
  for (let count = 0; count < 60; count++) log.appendAsLeader(batchOf({ count: 2, valueBytes: 30_000 }), CLIENT)
  await log.flush()
  const o = { upto: log.logEndOffset, maxBytes: 700_000, holds: new Holds(), isReadCommitted: false }
  const areSent = async (offsets: number[], cachedBytes = 2 ** 30): Promise<boolean[]> => {
    await (log.state.options.clock as TestClock).advance(1500)
    sendfile.cachedBytes = () => cachedBytes
    return offsets.map(from => log.readSpan(from, o) !== null)
  }
  const starts = [48, 70, 100]
  t.strictSame(await areSent([...starts, 92]), [true, true, true, true])
  // Only a new check notices these changes.
  const stored = storedIn(one)
  for (const { file, position } of starts.map(from => stored[from / 2]!)) files.flipBit(file, (position + 100) * 8)
  await areSent([70], 0)
  t.strictSame(await areSent(starts), [true, false, true], 'the tail cache has the records')
  log.state.tail.clear()
  await areSent([70], 0)
  t.strictSame(await areSent(starts), [false, false, false])
})

test('only batches of the last second are sent unchecked, also while appends go on', async t => {
  const sendfile = { cachedBytes: (): number => 2 ** 30, send: () => 0, disablePacing() {} }
  const files = Object.assign(new MemoryFiles(), { sendfile })
  const one = await replica({ files, tailCache: new TailCache(2 ** 25), config: sampleConfig() })
  const { log } = one
  const clock = log.state.options.clock as TestClock
  const append = (valueBytes: number) =>
    log.appendAsLeader(batchOf({ count: 2, valueBytes }), { ...CLIENT, nowMs: clock.nowMs() })
  await clock.advance(2000)
  for (let count = 0; count < 10; count++) append(30_000)
  await log.flush()
  const { file, position } = storedIn(one)[24]!
  files.flipBit(file, (position + 100) * 8)
  const o = { maxBytes: 2 ** 21, holds: new Holds(), isReadCommitted: false }
  const isSent: boolean[] = []
  for (let count = 0; count < 5; count++) {
    await clock.advance(300)
    append(1)
    await log.flush()
    isSent.push(log.readSpan(48, { ...o, upto: log.logEndOffset }) !== null)
  }
  t.strictSame(isSent, [true, true, true, false, false])
})

test('the scrub finds all ranges in one pass, and a later pass goes on at an offset', async t => {
  const one = await replica()
  const stored = storedIn(one)
  for (const index of [1, 11, 20]) one.files.flipBit(stored[index]!.file, stored[index]!.position * 8 + 63)
  const scrubbed = async (from: number, steps = 100): Promise<number> => {
    const pass = new LogScrub(one.log, from)
    for (let step = 0; step < steps && !pass.isDone; step++) await pass.step(Buffer.alloc(300))
    return pass.offset
  }
  const offset = await scrubbed(0, 3)
  t.strictSame(one.reported, [[2, 3]])
  t.equal(await scrubbed(offset), 48)
  t.strictSame(one.reported, [
    [2, 3],
    [22, 23],
    [40, 41]
  ])
})

test('a truncation just after a damaged batch removes no more than it should', async t => {
  for (const byte of [6, 7, 10, 11, 26]) {
    const one = await replica()
    const stored = storedIn(one)
    one.files.flipBit(stored[18]!.file, (stored[18]!.position + byte) * 8 + 2)
    t.equal(await one.log.truncateTo(40), 40)
    t.strictSame(await readAround(one.log), {
      bytes: joined(stored.slice(0, 20).toSpliced(18, 1)),
      damaged: [[36, 37]]
    })
  }
})

test('a truncation into a damaged range reports the log if it removes records that should stay', async t => {
  const outcomes: [number, number][] = []
  for (const offset of [36, 38]) {
    let failures = 0
    const one = await replica({ onReadFailure: () => failures++ })
    for (const { file, position } of storedIn(one).slice(18, 20)) one.files.flipBit(file, (position + 70) * 8)
    outcomes.push([await one.log.truncateTo(offset), failures])
  }
  t.strictSame(outcomes, [
    [36, 0],
    [36, 1]
  ])
})

test('a wrong offset is noticed also beside a batch with a wrong checksum', async t => {
  const wrong: string[] = []
  for (const compacts of [false, true]) {
    const one = await replica()
    const { log, files } = one
    log.config = { ...log.config, compacts }
    const stored = storedIn(one)
    for (const [index, other] of [
      [5, 4],
      [5, 6],
      [11, 10],
      [3, 2],
      [3, 4]
    ] as const) {
      for (const [bit, otherBit] of [56, 57, 58, 59, 60, 61].flatMap(each =>
        [209, 210, 560].map(next => [each, next] as const)
      )) {
        const flip = (): void => {
          files.flipBit(stored[index]!.file, stored[index]!.position * 8 + bit)
          files.flipBit(stored[other]!.file, stored[other]!.position * 8 + otherBit)
        }
        flip()
        const { bytes, damaged } = await readAround(log)
        const isRight = bytes.equals(joined(stored.filter((_, each) => each !== index && each !== other)))
        if (!isRight) wrong.push(`${compacts} ${index} ${other} ${bit} ${otherBit}: ${damaged}`)
        flip()
        for (const range of log.state.damage.ranges) log.state.damage.remove(range)
        log.state.places.invalidate()
      }
    }
  }
  t.strictSame(wrong, [])
})
