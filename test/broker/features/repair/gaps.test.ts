// A lost or shortened segment file stops readers if another replica has its records, and only then.
import { test } from 'tap'
import { settleGaps } from '../../../../broker/features/repair/gaps.ts'
import { Log, type LogOptions } from '../../../../storage/log/log.ts'
import { logSource, type Source } from '../../../../storage/repair/copies.ts'
import { LogScrub } from '../../../../storage/repair/log-scrub.ts'
import type { TestClock } from '../../../harness/clock.ts'
import { optionsOf } from '../../../storage/log/state-access.ts'
import { readAround, replica, storedIn } from '../../../storage/repair/fixture.ts'
import { sampleConfig } from '../../../storage/sample-config.ts'

const SILENT: Source = { name: 'broker 9', read: () => Promise.resolve({ kind: 'unavailable' }) }
const sourceOf = ({ log }: { log: Log }) => logSource(log, log.logEndOffset)

/** Lacks the offsets 12 to 23, which were a segment, or 18 to 23, which were its end. */
async function withGap(how: 'lost' | 'cut', changes: Partial<LogOptions> = {}) {
  const whole = await replica({
    config: sampleConfig({ segmentBytes: 6 * storedIn(await replica())[0]!.bytes.length })
  })
  const { file, position } = storedIn(whole)[9]!
  const recoveryPoint = await whole.log.close()
  if (how === 'lost') await whole.files.unlink(file)
  else whole.files.ftruncate(whole.files.open(file, 'write'), position)
  const seen = { failures: 0, accepted: 0 }
  const reports = { onGap: () => true, onReadFailure: () => seen.failures++ }
  const log = await Log.open({ ...optionsOf(whole.log), recoveryPoint, cleanShutdown: true, ...reports, ...changes })
  /** Returns where a reader is stopped afterwards. */
  const settle = async (replicas: Source[], inSync = replicas, isGivenUp = false) => {
    await readAround(log)
    await settleGaps({ log, replicas, inSync, isGivenUp: () => isGivenUp, onAccepted: () => seen.accepted++ })
    return String((await readAround(log)).damaged)
  }
  return { log, seen, settle }
}

for (const [how, offsets] of [
  ['lost', '12,23'],
  ['cut', '18,23']
] as const) {
  test(`a log with a ${how} segment is fetched again if a replica has the records`, async t => {
    const { seen, settle } = await withGap(how)
    t.equal(await settle([SILENT, sourceOf(await replica())]), offsets)
    t.strictSame(seen, { failures: 1, accepted: 0 })
    t.equal(await settle([SILENT], []), offsets, 'the records are known to exist')
    t.equal(await settle([SILENT], [], true), '', 'until they are given up')
  })

  test(`the scrub finds a ${how} segment`, async t => {
    const { log } = await withGap(how)
    for (const pass = new LogScrub(log, 0); !pass.isDone;) await pass.step(Buffer.alloc(300))
    t.equal(String(log.gaps.map(({ start, endOffset }) => [start.offset, endOffset - 1])), offsets)
  })
}

test('readers skip a gap that no replica can fill', async t => {
  const one = await withGap('lost')
  const two = await withGap('lost')
  t.equal(await one.settle([sourceOf(two)]), '', 'the other one is asking too')
  t.equal(await two.settle([sourceOf(one)]), '')
  t.equal(await (await withGap('lost')).settle([]), '')
  t.strictSame([one.seen.failures, two.seen], [0, { failures: 0, accepted: 1 }])
})

test('a silent replica is waited for while it is in sync, and is otherwise asked again later', async t => {
  const { log, settle } = await withGap('lost')
  t.equal(await settle([SILENT]), '12,23')
  t.equal(await settle([SILENT], []), '')
  await (optionsOf(log).clock as TestClock).advance(60_000)
  t.equal(await settle([sourceOf(await replica())]), '12,23')
})

test('gaps are expected in logs that are or were compacted, or come from another program', async t => {
  const compacted = { config: sampleConfig({ compacts: true }) }
  for (const changes of [compacted, { cleanerPoint: 24 }, { isForeign: true }, { onGap: () => false }]) {
    const { log } = await withGap('lost', changes)
    t.strictSame((await readAround(log)).damaged, [])
    log.config = sampleConfig()
    t.strictSame((await readAround(log)).damaged, [])
  }
})

test('a truncation into a gap reports the log', async t => {
  const { log, seen } = await withGap('lost')
  t.strictSame([await log.truncateTo(30), seen.failures], [30, 0])
  t.strictSame([await log.truncateTo(20), seen.failures], [12, 1])
})
