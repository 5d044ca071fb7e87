// Which log the cleaner compacts and when, how much I/O and memory it uses, and what it reports about a log that it
// cannot compact.
import { test } from 'tap'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { Cleaner, type CleanerSettings } from '../../../storage/cleaner/cleaner.ts'
import { holdCompaction, isComplete } from '../../../storage/cleaner/holds.ts'
import { Log } from '../../../storage/log/log.ts'
import type { RealTurnsClock } from '../../harness/clock.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { compacted, contents, DIRECTORY, fill, filled, model, START, settle } from './fixture.ts'

const settings: CleanerSettings = {
  isEnabled: true,
  backoffMs: 15000,
  dedupeBufferBytes: 2 ** 20,
  dedupeBufferLoadFactor: 0.9,
  ioBufferBytes: 4096,
  ioMaxBytesPerSecond: Number.POSITIVE_INFINITY
}
/** Creates a cleaner for some logs. `recorded` shows how far each log is compacted, and `events` what the cleaner has
 *  reported. */
function cleanerOver(clock: RealTurnsClock, logs: Record<string, Log>, changes: Partial<CleanerSettings> = {}) {
  const recorded = new Map<string, number>()
  const events: [string, string][] = []
  const cleaner = new Cleaner({
    clock,
    settings: { ...settings, ...changes },
    logs: () => new Map(Object.entries(logs)),
    highWatermarkOf: log => log.logEndOffset,
    recorded: {
      get: name => recorded.get(name),
      record: async (log, offset) =>
        void recorded.set(`${log.topicPartition.topic}-${log.topicPartition.partition}`, offset)
    },
    onEvent: (_level, event, data) => void events.push([event, (data as { partition: string }).partition])
  })
  return { cleaner, recorded, events }
}

test('a log that cannot be compacted is reported, and the other logs are still compacted', async t => {
  const { files, clock, log } = await filled(21, 60, 'none')
  const other = { topic: 'others', partition: 3 }
  const healthy = await Log.open({ ...log.state.options, topicPartition: other, directory: '/data/others-3' })
  fill(healthy, 22, 60)
  await settle(healthy)
  const broken = log.state.segments.first
  const fd = files.open(broken.file.path, 'write')
  // Changes one letter of a value. Only the checksum shows this error. If the cleaner copied the record, it would write
  // a valid checksum.
  const at = (files.readFileSync(broken.file.path) as Buffer).indexOf('value-21')
  files.writev(fd, [Buffer.from('w')], at)
  const { cleaner, recorded, events } = cleanerOver(clock, { 'accounts-0': log, 'others-3': healthy })
  await cleaner.cleanAll()
  t.strictSame(events.sort(), [
    ['log-clean-failed', 'accounts-0'],
    ['log-cleaned', 'others-3']
  ])
  t.equal(recorded.get('accounts-0'), undefined)
  t.equal(recorded.get('others-3'), healthy.state.segments.active.baseOffset)
  const [bad, good] = [...cleaner.status()]
  shows(t, bad, { name: 'accounts-0', state: 'failed', lastError: { code: 'ERR_LOG_CORRUPT' }, lastCleanedMs: null })
  shows(t, good, { name: 'others-3', state: 'idle', lastError: null, lastCleanedMs: START })
  t.strictSame(
    (await files.readdir(DIRECTORY)).filter(name => /cleaned|swap/.test(name)),
    []
  )
  events.length = 0
  await cleaner.cleanAll()
  t.strictSame(events, [], 'not retried at once')
  clock.advance(15000)
  await cleaner.cleanAll()
  t.strictSame(events, [['log-clean-failed', 'accounts-0']], 'and then retried')
  clock.advance(15000)
  await cleaner.cleanAll()
  t.equal(events.length, 1, 'after a longer delay')
})

test('the cleaner runs periodically, and starts with the log that has the highest dirty ratio', async t => {
  const { clock, log } = await filled(31, 60)
  const { topicPartition: _, ...options } = log.state.options
  const smaller = await Log.open({ ...options, topicPartition: { topic: 'b', partition: 0 }, directory: '/data/b-0' })
  fill(smaller, 32, 30)
  await settle(smaller)
  const { cleaner, recorded, events } = cleanerOver(clock, { 'accounts-0': log, 'b-0': smaller })
  recorded.set('accounts-0', log.state.segments.at(1)?.baseOffset as number)
  cleaner.start()
  t.equal(clock.timerCount, 1)
  clock.advance(15000)
  await until(() => events.length > 0)
  await cleaner.stop()
  t.strictSame(events[0], ['log-cleaned', 'b-0'], 'the highest dirty ratio first')
  const again = cleanerOver(clock, { 'accounts-0': log, 'b-0': smaller })
  again.recorded.set('b-0', smaller.state.segments.active.baseOffset)
  await again.cleaner.cleanAll()
  t.strictSame(again.events, [['log-cleaned', 'accounts-0']])
  const off = cleanerOver(clock, { 'accounts-0': log }, { isEnabled: false })
  await off.cleaner.cleanAll()
  t.strictSame(off.events, [])
  log.config = { ...compacted, compacts: false }
  t.strictSame(
    [...again.cleaner.status()].map(status => status.name),
    ['b-0']
  )
})

test('the cleaner reads and writes at most the configured bytes per second', async t => {
  const { clock, log } = await filled(41, 10)
  for (let i = 0; i < 300; i++) {
    const records = [{ timestamp: START, key: Buffer.from('k'), value: Buffer.alloc(1500, i) }]
    log.appendAsLeader(buildBatch({ records }), { leaderEpoch: 0, origin: 'client', nowMs: START })
  }
  await settle(log)
  const { cleaner, events } = cleanerOver(clock, { 'accounts-0': log }, { ioMaxBytesPerSecond: 50000 })
  const done = cleaner.cleanAll()
  let waited = 0
  while (events.length === 0 && waited < 10000) {
    await new Promise(resolve => setImmediate(resolve))
    if (clock.hasFutureTimer) clock.advance(1000)
    waited++
  }
  await done
  shows(t, events, [['log-cleaned', 'accounts-0']])
  t.ok(clock.ms > START + 10000, `${clock.ms - START} ms for ${log.state.segments.sizeInBytes} bytes`)
})

test("the cleaner's key map and read buffer stay within their limits", async t => {
  const roundsWith = async (changes: Partial<CleanerSettings>) => {
    const { files, clock, log, written } = await filled(51, 80)
    log.config = { ...compacted, minCleanableDirtyRatio: 0 }
    const read = files.read.bind(files)
    let largest = 0
    files.read = (fd, buffer, position) => {
      largest = Math.max(largest, buffer.length)
      return read(fd, buffer, position)
    }
    const { cleaner, events } = cleanerOver(clock, { 'accounts-0': log }, changes)
    await cleaner.cleanAll()
    files.read = read
    t.strictSame((await contents(log)).records, model(written, log.state.segments.active.baseOffset, false))
    return { rounds: events.length, largest }
  }
  const { rounds: one } = await roundsWith({})
  const { rounds: few, largest } = await roundsWith({ dedupeBufferBytes: 24 * 8, ioBufferBytes: 700 })
  const { rounds: many } = await roundsWith({ dedupeBufferBytes: 24 * 8, dedupeBufferLoadFactor: 0.5 })
  t.equal(one, 1)
  t.ok(few > one && many > few, `${few} and ${many} rounds with fewer keys in each`)
  t.ok(largest <= 700, `a single read takes at most ${largest} bytes`)
})

test('no compaction begins while a log is held, and its gaps are noticed afterwards', async t => {
  const { clock, log } = await filled(21, 60, 'none')
  const { cleaner, events } = cleanerOver(clock, { 'accounts-0': log })
  const release = holdCompaction(log)
  holdCompaction(log)()
  await cleaner.cleanAll()
  release()
  t.strictSame([events, await isComplete(log, 0, log.logEndOffset)], [[], true])
  await cleaner.cleanAll()
  t.strictSame(events, [['log-cleaned', 'accounts-0']])
  t.equal(await isComplete(log, 0, log.logEndOffset), false)
  t.equal(await isComplete(log, log.state.segments.active.baseOffset, log.logEndOffset), true)
})
