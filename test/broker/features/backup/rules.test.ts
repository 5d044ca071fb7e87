// The decisions of back-up and restore that need no cluster.
import { test } from 'tap'
import { oldestToKeep } from '../../../../broker/features/backup/history/history.ts'
import { Jobs } from '../../../../broker/features/backup/jobs.ts'
import { byAge, chainOf, isUsable, NO_BOUNDS, wholeSegments } from '../../../../broker/features/backup/restore/chain.ts'
import { ChainFilter, Runs } from '../../../../broker/features/backup/restore/runs.ts'
import { type LogFacts, nextStep, stepWithSmallTail } from '../../../../broker/features/backup/rounds/copy-plan.ts'
import { BackupSchedule } from '../../../../broker/features/backup/rounds/rounds.ts'
import { type KeptPiece, planTail } from '../../../../broker/features/backup/snapshots/tail-plan.ts'
import type { Bounds } from '../../../../broker/features/backup/stored/cluster.ts'
import type { Copy } from '../../../../broker/features/backup/stored/folders.ts'
import { createLogger } from '../../../../broker/runtime/logger.ts'
import { NO_REMOTE_LOG, type RemoteSegment } from '../../../../protocol/cluster/remote-log.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import type { ListedObject } from '../../../../storage/remote/listings.ts'
import { TestClock } from '../../../harness/clock.ts'
import { seededRandom } from '../../../harness/random.ts'

/** `BASE-END SEQUENCE EPOCH` */
function segment(id: string): RemoteSegment {
  const [baseOffset = 0, endOffset = 0, sequence = 0, uploaderEpoch = 0] = id.split(/[- ]/).map(Number)
  return { id, baseOffset, endOffset, sequence, uploaderEpoch, objects: 1, sizeInBytes: 100, maxTimestamp: 0 }
}

/** A name that ends with `!` lacks its data. */
function found(names: string[], bounds: Bounds = NO_BOUNDS) {
  const objects = names.map(segment).flatMap((each): ListedObject[] => {
    const common = { id: each.id, baseOffset: each.baseOffset, sequence: each.sequence, key: '', sizeInBytes: 100 }
    return [
      { ...common, kind: 'index', segment: each },
      ...(each.id.endsWith('!') ? [] : [{ ...common, kind: 'data' as const }])
    ]
  })
  return chainAmong(wholeSegments(objects), bounds, 1).texts
}

/** With more `singleSegments` than segments, each run is one segment. */
function chainAmong(whole: RemoteSegment[], bounds: Bounds, singleSegments: number) {
  const usable = whole.filter(each => isUsable(each, bounds)).sort((a, b) => a.baseOffset - b.baseOffset)
  const runs = new Runs({ startOffset: bounds[1], hasExpired: () => false, singleSegments })
  for (const each of usable) runs.add(each, 'later')
  const { startOffset, endOffset, lost, ...chain } = chainOf(runs.all.toSorted(byAge), bounds)
  const filter = new ChainFilter(chain.runs, 0)
  const ids = usable.filter(each => filter.takes(each)).map(each => each.id)
  const texts = [`${startOffset}-${endOffset}`, ...ids, ...lost.map(each => `lost ${each.join('-')}`)]
  return { texts, runs: runs.all.length, missingOffset: filter.missingOffset }
}

test('runs give the same chain as single segments, among failed attempts, other histories and gaps', t => {
  const random = seededRandom()
  let joined = 0
  for (let round = 0; round < 3000; round++) {
    const names = new Set<string>()
    let offset = 0
    let epoch = 0
    for (let sequence = 1; sequence < 25; sequence++) {
      if (random.below(6) === 0) names.add(`${offset}-${offset + 1 + random.below(6)} ${sequence} ${epoch} failed`)
      if (random.below(12) === 0) {
        offset = random.below(offset + 1)
        epoch += random.below(2)
      }
      const end = offset + 1 + random.below(3)
      if (random.below(25) > 0) names.add(`${offset}-${end} ${sequence} ${epoch}`)
      offset = end
    }
    const start = random.below(10)
    const bounds: Bounds = random.below(2) === 0 ? NO_BOUNDS : [random.below(25), start, start + random.below(40)]
    const whole = [...names].map(segment)
    const [single, inRuns] = [100, 1].map(count => chainAmong(whole, bounds, count))
    joined += single!.runs - inRuns!.runs
    if (inRuns!.missingOffset === null && inRuns!.texts.join() === single!.texts.join()) continue
    t.strictSame(inRuns, single, `${[...names]} within ${bounds}`)
    break
  }
  t.ok(joined > 10_000)
  t.end()
})

test('the runs of a folder stay few, and one begins at the first segment that has not expired', t => {
  const runsOf = (step: number) => {
    const runs = new Runs({ startOffset: 0, hasExpired: timestamp => timestamp < 777, singleSegments: 16 })
    for (let offset = 0; offset < 20_000; offset += step)
      runs.add({ ...segment(`${offset}-${offset + 1} ${offset + 1} 0`), maxTimestamp: offset }, 'named')
    return runs.all.map(each => each.first.baseOffset)
  }
  t.strictSame([runsOf(1).length, runsOf(1).slice(0, 3)], [18, [0, 777, 19_984]])
  t.ok(runsOf(2).length <= 4096, 'also with a gap after each segment')
  t.end()
})

test('the chain is the newest upload with its predecessors', t => {
  t.strictSame(
    found(['0-5 1 0', '5-9 2 0', '5-7 2 1', '7-8 3 1']),
    ['0-8', '0-5 1 0', '5-7 2 1', '7-8 3 1'],
    'a dead leader'
  )
  t.strictSame(
    found(['0-5 1 0', '5-9 2 0', '5-7 2 0', '7-8 3 0']),
    ['0-8', '0-5 1 0', '5-7 2 0', '7-8 3 0'],
    'a failed attempt'
  )
  t.strictSame(found(['0-5 1 0', '0-5 1 1', '5-7 2 1']), ['0-7', '0-5 1 1', '5-7 2 1'], 'the later leader')
  t.strictSame(found(['0-5 1 0', '5-7 2 0', '0-7 2 0']), ['0-7', '0-7 2 0'], 'a full copy beside an increment')
  t.strictSame(found(['0-9 1 0', '0-4 2 3'], [1, 0, 9]), ['0-4', '0-4 2 3'], 'a shorter history is no loss')
  t.strictSame(
    found(['0-5 1 0', '5-9 2 0', '9-12 3 0'], [4, 6, 12]),
    ['6-12', '5-9 2 0', '9-12 3 0'],
    'the start offset'
  )
  t.strictSame(found([], [4, 12, 12]), ['12-12'], 'offsets go on when all has expired')
  t.strictSame(found(['0-5 1 0'], [2, 0, 0]), ['0-0'], 'tiering was turned off')
  t.strictSame(found(['0-5 1 0', '5-8 3 0'], [2, 0, 0]), ['5-8', '5-8 3 0'], 'and on again')
  t.end()
})

test('a missing object is a loss, whatever the retention is', t => {
  t.strictSame(found(['0-5 1 0', '5-9 2 0 !', '9-12 3 0']), ['9-12', '9-12 3 0', 'lost 0-9'])
  t.strictSame(found(['0-5 1 0'], [2, 0, 9]), ['0-5', '0-5 1 0', 'lost 5-9'])
  t.strictSame(found(['5-9 2 0'], [2, 0, 9]), ['5-9', '5-9 2 0', 'lost 0-5'])
  t.strictSame(found([], [2, 0, 9]), ['9-9', 'lost 0-9'])
  t.end()
})

test('a copy gets an increment only if the two add up to the log', t => {
  const copy: Copy = {
    ...NO_REMOTE_LOG,
    endOffset: 10,
    lastEpoch: 2,
    uploadedMs: 0,
    segments: [segment('0-10 1 2')],
    claim: 'a',
    deleteRetentionMs: 1000
  }
  const log: LogFacts = {
    claim: 'a',
    compacts: true,
    startOffset: 0,
    stableOffset: 12,
    endOffset: 12,
    sizeInBytes: 120,
    deleteRetentionMs: 1000,
    epochAt: () => 2
  }
  const step = (change: Partial<LogFacts>, nowMs = 0, of = copy) => nextStep(of, { ...log, ...change }, nowMs)
  t.strictSame([step({}), step({}, 499), step({}, 500)], ['append', 'append', 'append-if-complete'])
  t.equal(step({ deleteRetentionMs: 10 }, 100), 'append-if-complete')
  t.equal(step({ deleteRetentionMs: 10_000 }, 600), 'append-if-complete', 'the earlier setting counts too')
  t.strictSame([step({ stableOffset: 10 }, 10_000), step({ stableOffset: 10, startOffset: 3 })], ['none', 'trim'])
  const others: Partial<LogFacts>[] = [
    { epochAt: () => 3 },
    { stableOffset: 8, endOffset: 8 },
    { startOffset: 10 },
    { sizeInBytes: 49 },
    { claim: 'b' }
  ]
  for (const change of others) t.equal(step(change), 'replace')
  const many = { ...copy, segments: Array.from({ length: 65 }, () => segment('0-10 1 2')) }
  t.strictSame([step({ sizeInBytes: 10_000 }, 0, many), step({ sizeInBytes: 2 ** 30 }, 0, many)], ['replace', 'append'])
  t.equal(step({ startOffset: 12 }), 'drop')
  t.equal(step({ compacts: false, sizeInBytes: 49 }, 10_000, { ...many, compacts: false }), 'append', 'no table')
  t.equal(step({ compacts: false }, 10_000), 'append-if-complete', 'it was a table')
  const small = (change: Partial<LogFacts>, nowMs = 0, of = copy) => stepWithSmallTail(of, { ...log, ...change }, nowMs)
  t.strictSame(
    [
      small({}),
      small({}, 0, NO_REMOTE_LOG),
      small({ startOffset: 3 }),
      small({ startOffset: 10 }),
      small({}, 500),
      small({ claim: 'b' })
    ],
    ['none', 'none', 'trim', 'drop', 'append-if-complete', 'replace']
  )
  t.equal(step({ stableOffset: 0, endOffset: 0, sizeInBytes: 0 }), 'none', 'a lost disk does not take the copy with it')
  t.end()
})

test('a day of snapshots leaves a tail in few pieces without a gap, and writes each record at most four times', t => {
  let pieces: KeptPiece[] = []
  let written = 0
  let most = 0
  for (let endOffset = 1; endOffset <= 1440; endOffset++) {
    const { kept, from, level } = planTail(pieces, 0, endOffset)
    const piece = { pack: '', position: 0, length: endOffset - from, crc32c: 0, endOffset, maxTimestamp: 0 }
    pieces = [...kept, { piece, baseOffset: from, level }]
    written += piece.length
    most = Math.max(most, pieces.length)
  }
  t.strictSame([...pieces.map(each => each.baseOffset), 1440], [0, ...pieces.map(each => each.piece.endOffset)])
  t.strictSame([pieces.length, most, written <= 4 * 1440], [12, 22, true])
  t.strictSame(planTail(pieces, 600, 1440), { kept: pieces.slice(1), from: 1440, level: 0 }, 'a new segment')
  t.strictSame(planTail(pieces.slice(1), 0, 1440), { kept: [], from: 0, level: 0 }, 'a copy that was dropped')
  t.end()
})

test('the history keeps the state at its limit, and two snapshots at least', t => {
  const oldest = (times: number[], limitMs: number) =>
    oldestToKeep(
      times.map((takenMs, number) => ({ generation: 1, writer: '', number, takenMs })),
      limitMs
    )?.takenMs
  t.strictSame(
    [9, 10, 25, 99].map(ms => oldest([10, 20, 30, 40], ms)),
    [undefined, 10, 20, 30]
  )
  t.strictSame([oldest([], 99), oldest([10], 99), oldest([10, 50, 5, 60], 20)], [undefined, undefined, 10])
  t.end()
})

async function pass(clock: TestClock, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 100) {
    clock.advance(100)
    await new Promise(setImmediate)
  }
}

test('rounds come at their interval, sooner after changes and failures, and not at all when stopped', async t => {
  const clock = new TestClock(0)
  const lines: string[] = []
  const logger = createLogger({ level: 'info', to: { write: line => lines.push(JSON.parse(line).msg) } })
  const times: number[] = []
  let isDown = false
  const rounds = new BackupSchedule({ clock, logger }, 'metadata', async () => {
    times.push(clock.ms)
    if (isDown) throw new MoldauError('ERR_REMOTE_STORE', 'down')
  })
  rounds.every(60_000)
  await pass(clock, 1000)
  for (let count = 0; count < 50; count++) {
    rounds.hurry()
    await pass(clock, 100)
  }
  await pass(clock, 1000)
  t.strictSame(times.splice(0), [500, 1500, 6500])
  isDown = true
  await pass(clock, 90_000)
  t.strictSame([times.splice(0), rounds.failure, rounds.succeededMs], [[66_500, 96_500], 'down', 6500])
  isDown = false
  await pass(clock, 30_000)
  t.strictSame([rounds.failure, lines], [null, ['backup-failed', 'backup-resumed']])
  rounds.every(null)
  rounds.hurry()
  t.equal(clock.timerCount, 0)
})

test('a job runs once for its id, and is stopped when nobody asks any more', async t => {
  const clock = new TestClock()
  const jobs = new Jobs(clock)
  const checks: (() => void)[] = []
  const ask = async (id: string) => {
    const answer = jobs.ask(id, job => {
      job.reached('half')
      checks.push(() => job.check())
      return new Promise(() => {})
    })
    clock.advance(500)
    return await answer
  }
  t.strictSame(
    [await ask('a'), await ask('a'), checks.length],
    [{ isDone: false, progress: 'half' }, { isDone: false, progress: 'half' }, 1]
  )
  for (const id of '1234567') await ask(id)
  await t.rejects(ask('b'), { code: 'ERR_LIMIT' })
  t.doesNotThrow(checks[0]!)
  clock.advance(20_000)
  t.throws(checks[0]!, { code: 'ERR_CLOSED' })
  t.strictSame(await jobs.ask('b', async () => 7), { isDone: true, result: 7 })
})
