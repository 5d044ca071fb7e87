// Repairs between logs in memory: in place, in a new segment, by fetching the whole log, and by giving records up.
import { test } from 'tap'
import { type AttemptOptions, attemptRepair, type Repaired } from '../../../../broker/features/repair/attempt.ts'
import { buildMarker } from '../../../../protocol/cluster/marker.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { MemoryFiles } from '../../../../storage/files/files-memory.ts'
import type { Log } from '../../../../storage/log/log.ts'
import { logSource, type Source } from '../../../../storage/repair/copies.ts'
import { RealTurnsClock } from '../../../harness/clock.ts'
import { clean, contents, filled, openLog, START, settle, type Written } from '../../../storage/cleaner/fixture.ts'
import { clearTail, forgetProducers, onReadFailure } from '../../../storage/log/state-access.ts'
import { type Replica, readAround, replica, storedIn } from '../../../storage/repair/fixture.ts'
import { sampleConfig } from '../../../storage/sample-config.ts'

type OnDisk = Pick<Replica, 'log' | 'files'>
const SILENT: Source = { name: 'broker 9', read: () => Promise.resolve({ kind: 'unavailable' }) }

/** Flips a bit in each batch with one of these indexes, and lets the log find them. */
async function damage(one: OnDisk, ...indexes: number[]): Promise<void> {
  const stored = storedIn(one)
  for (const { file, position } of indexes.map(index => stored.at(index)!)) one.files.flipBit(file, (position + 45) * 8)
  clearTail(one.log)
  await readAround(one.log)
}

async function repair(log: Log, from: readonly (Log | Source)[], more: Partial<AttemptOptions> = {}) {
  const repaired: Repaired[] = []
  let isFetchedAgain = false
  onReadFailure(log, () => {
    isFetchedAgain = true
  })
  await attemptRepair({
    log,
    caches: [],
    replicas: from.map(each => ('logEndOffset' in each ? logSource(each, each.logEndOffset) : each)),
    highWatermark: log.logEndOffset,
    stableOffset: log.logEndOffset,
    hasSuccessor: false,
    mapBytes: 2 ** 16,
    isStopped: () => false,
    isGivenUp: () => false,
    onRepaired: each => repaired.push(each),
    ...more
  })
  return { repaired, isFetchedAgain, left: log.damagedRanges.map(each => each.whyUnrepaired) }
}

function live(records: readonly Written[]): Map<string, string> {
  const newest = new Map(records.map(({ key, value }) => [key, value]))
  return new Map([...newest].filter((each): each is [string, string] => each[1] !== null).sort())
}

test('two replicas that are damaged at different offsets repair each other, and keep the damaged bytes', async t => {
  const one = await replica()
  const two = await replica()
  const before = storedIn(one)
  await damage(one, 4, 23)
  await damage(two, 5, 22)
  const damagedBytes = storedIn(one)[4]!.bytes
  const { repaired } = await repair(one.log, [SILENT, two.log])
  await repair(two.log, [one.log])
  t.strictSame([storedIn(one), storedIn(two)], [before, before])
  t.strictSame([one.log.damagedRanges, two.log.damagedRanges], [[], []])
  const crashed = one.files.crash({ below: () => 0 }, 'drop')
  t.strictSame(crashed.readFileSync(repaired[0]!.setAside), damagedBytes)
  t.strictSame(storedIn({ log: one.log, files: crashed }), before)
})

test('a range that is too large for memory is repaired in parts', async t => {
  const config = sampleConfig()
  const one = await replica({ config }, 250_000)
  const two = await replica({ config }, 250_000)
  const { file, position } = storedIn(one)[1]!
  one.files.ftruncate(one.files.open(file, 'write'), position + 5)
  await readAround(one.log)
  t.strictSame((await repair(one.log, [two.log])).left, [null])
  t.strictSame((await repair(one.log, [two.log])).left, [])
  t.ok((await readAround(one.log)).bytes.equals((await readAround(two.log)).bytes))
})

test('a replica with another history, or with the same damage, is no source', async t => {
  const one = await replica()
  const same = await replica()
  const diverged = await replica()
  await diverged.log.truncateTo(40)
  for (const { bytes } of storedIn(same).slice(20))
    diverged.log.appendAsLeader(Buffer.from(bytes), { leaderEpoch: 13, origin: 'coordinator', nowMs: START })
  await damage(one, 21)
  await damage(same, 21)
  t.strictSame(await repair(one.log, [same.log, diverged.log]), {
    repaired: [],
    isFetchedAgain: false,
    left: ['this replica is corrupt there too; this replica has other records']
  })
})

test('records are given up only by name and without a copy; the gap is copied only when all replicas answer', async t => {
  const [one, two, three] = await Promise.all([filled(1), filled(1), filled(1)])
  for (const { log } of [one, two]) log.config = { ...log.config, compacts: false }
  const { first, last } = storedIn(one).at(-1)!
  await damage(one, 3, -1)
  await damage(two, -1)
  t.strictSame((await repair(one.log, [])).left, ['there is no other replica', 'there is no other replica'])
  const { repaired } = await repair(one.log, [two.log], { isGivenUp: () => true })
  t.strictSame(
    repaired.map(each => each.source),
    ['this replica', null]
  )
  const kept = one.written.filter(({ offset }) => offset < first || offset > last)
  await one.log.close()
  t.strictSame((await contents(await openLog(one.files, one.clock))).records, kept)
  const reopened = await openLog(one.files, one.clock)
  t.equal((await repair(two.log, [reopened, SILENT])).left.length, 1)
  t.strictSame((await repair(two.log, [reopened, three.log])).left, [])
  t.strictSame((await contents(two.log)).records, two.written)
})

/** Makes one range of the batches with these indexes. */
async function wipe(one: OnDisk, first: number, last: number): Promise<void> {
  const stored = storedIn(one).slice(first, last + 1)
  const zeros = stored.map(({ bytes }) => Buffer.alloc(bytes.length))
  one.files.writev(one.files.open(stored[0]!.file, 'write'), zeros, stored[0]!.position)
  clearTail(one.log)
  await readAround(one.log)
}

const GIVEN_UP = { isGivenUp: () => true }
const spansOf = (all: readonly Repaired[]) => all.map(each => [each.firstOffset, each.lastOffset, each.source !== null])

test('a follower whose log ends among offsets that are given up goes on, and gets the same epochs', async t => {
  const leader = await replica()
  await wipe(leader, 6, 9)
  t.strictSame(spansOf((await repair(leader.log, [], GIVEN_UP)).repaired), [[12, 19, false]])
  for (const end of [12, 14, 16, 18]) {
    const { log } = await replica()
    await log.truncateTo(end)
    log.appendAsFollower((await readAround(leader.log, end)).bytes, 12)
    t.strictSame([log.logEndOffset, log.epochs.entries], [48, leader.log.epochs.entries], `from ${end}`)
  }
})

test('only the offsets that no replica has are given up', async t => {
  const [one, short, damaged] = await Promise.all([replica(), replica(), replica()])
  const before = storedIn(one).map(each => each.bytes)
  await wipe(one, 2, 7)
  await short.log.truncateTo(8)
  await wipe(damaged, 1, 5)
  const { repaired } = await repair(one.log, [SILENT, short.log, damaged.log], GIVEN_UP)
  t.strictSame(spansOf(repaired), [
    [4, 7, true],
    [12, 15, true],
    [8, 11, false]
  ])
  t.strictSame((await readAround(one.log)).bytes, Buffer.concat(before.toSpliced(4, 2)))
})

test('a beginning that is too large for memory is copied before the rest is given up', async t => {
  const config = sampleConfig()
  const [one, short] = await Promise.all([replica({ config }, 250_000), replica({ config }, 250_000)])
  await wipe(one, 1, 22)
  await short.log.truncateTo(44)
  const first = await repair(one.log, [short.log], GIVEN_UP)
  const second = await repair(one.log, [short.log], GIVEN_UP)
  const lost = [...first.repaired, ...second.repaired].filter(each => each.source === null)
  t.strictSame([spansOf(lost), second.left], [[[44, 45, false]], []])
})

test('a compacted range that a replica has is not given up for its size', async t => {
  const config = sampleConfig()
  const [one, two] = await Promise.all([replica({ config }, 250_000), replica({ config }, 250_000)])
  one.log.config = { ...config, compacts: true }
  await wipe(one, 1, 22)
  const { repaired, isFetchedAgain } = await repair(one.log, [two.log], GIVEN_UP)
  t.strictSame([repaired, isFetchedAgain], [[], true])
})

test('damaged records below the log start need no copy', async t => {
  const one = await replica()
  await damage(one, 1)
  one.log.advanceLogStartOffset(6)
  t.strictSame((await repair(one.log, [])).left, [])
})

test('a leader hands over if records are damaged that no follower has', async t => {
  const one = await replica()
  await damage(one, 23)
  const o = { highWatermark: 40, hasSuccessor: true }
  t.notOk((await repair(one.log, [SILENT], o)).isFetchedAgain, 'the followers may be about to commit them')
  t.ok((await repair(one.log, [SILENT], o)).isFetchedAgain)
})

test('replicas that are compacted differently repair each other, although both are damaged', async t => {
  for (let seed = 1; seed <= 4; seed++) {
    const [compacted, whole] = await Promise.all([filled(seed), filled(seed)])
    await clean(compacted.log)
    const { first } = storedIn(compacted)[3]!
    await damage(compacted, 1)
    await damage(whole, storedIn(whole).findIndex(each => each.first === first) + 1)
    t.strictSame((await repair(compacted.log, [whole.log])).left, [])
    t.strictSame((await repair(whole.log, [compacted.log])).left, [])
    for (const { log, files, clock, written } of [compacted, whole]) {
      await log.close()
      t.strictSame(live((await contents(await openLog(files, clock))).records), live(written), `seed ${seed}`)
    }
  }
})

/** Key a is deleted, and key b is written in an aborted transaction. */
async function withRemovals(isCompacted: boolean): Promise<OnDisk> {
  const files = new MemoryFiles()
  const config = sampleConfig({ compacts: true, segmentBytes: 2000, deleteRetentionMs: 1000 })
  const log = await openLog(files, new RealTurnsClock(START), { config })
  const of = (key: string, value: string | null) => [
    { timestamp: START, key: Buffer.from(key), value: value === null ? null : Buffer.from(value) }
  ]
  const producer = { producerId: 7, producerEpoch: 0 }
  const batches = [
    buildBatch({ records: of('a', 'old') }),
    buildBatch({ records: of('c', 'kept') }),
    buildBatch({ records: of('d', 'kept') }),
    buildBatch({ records: of('a', null) }),
    buildBatch({ records: of('i', 'kept') }),
    buildBatch({ ...producer, baseSequence: 0, transactional: true, records: of('b', 'aborted') }),
    buildBatch({ records: of('e', 'kept') }),
    buildBatch({ records: of('f', 'kept') }),
    buildMarker({ ...producer, commits: false, coordinatorEpoch: 0 }, START),
    buildBatch({ records: of('g', 'kept') }),
    buildBatch({ records: of('h', 'x'.repeat(1800)) })
  ]
  for (const batch of batches) log.appendAsLeader(batch, { leaderEpoch: 0, origin: 'coordinator', nowMs: START })
  await settle(log)
  forgetProducers(log)
  for (const nowMs of isCompacted ? [START, START + 2000, START + 4000] : []) await clean(log, { nowMs })
  return { log, files }
}

for (const [what, isCompacted, offset] of [
  ['bring back a deleted key', true, 1],
  ['bring back an aborted record', true, 6],
  ['lack a tombstone', false, 3],
  ['lack a marker', false, 8]
] as const) {
  test(`the whole log is fetched again if the copy would ${what}`, async t => {
    const one = await withRemovals(isCompacted)
    await damage(
      one,
      storedIn(one).findIndex(each => each.first === offset)
    )
    const { repaired, isFetchedAgain } = await repair(one.log, [(await withRemovals(!isCompacted)).log])
    t.strictSame([repaired, isFetchedAgain], [[], true])
  })
}

for (const [what, offset, left] of [
  ['is refused if it would bring back a deleted key', 1, 2],
  ['is taken if it leaves the same keys', 4, 0]
] as const) {
  test(`beside a range that is given up, a copy ${what}`, async t => {
    const [one, other] = await Promise.all([withRemovals(true), withRemovals(false)])
    const indexOf = (log: OnDisk, first: number) => storedIn(log).findIndex(each => each.first === first)
    await damage(one, indexOf(one, offset), indexOf(one, 9))
    await damage(other, indexOf(other, 9))
    const result = await repair(one.log, [other.log], { isGivenUp: range => range.endOffset > 9 })
    t.strictSame([result.left.length, result.isFetchedAgain], [left, false])
  })
}

test('a part that would bring back a deleted key is given up with the rest', async t => {
  const [one, other] = await Promise.all([withRemovals(true), withRemovals(false)])
  await damage(one, 0)
  await damage(other, 1)
  t.strictSame(spansOf((await repair(one.log, [other.log], GIVEN_UP)).repaired), [[0, 1, false]])
})
