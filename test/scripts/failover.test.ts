// Tests the ledger of `npm run failover`, its verdict, and one event with real processes.
import { resolve } from 'node:path'
import { test } from 'tap'
import { SERIES } from '../../scripts/bench/application/events.ts'
import { NO_COUNTS, Reports } from '../../scripts/bench/application/reports.ts'
import { isWrong, resultTable, sumOf } from '../../scripts/bench/application/results.ts'
import type { Result } from '../../scripts/bench/application/round.ts'
import { TestProgram } from '../harness/processes.ts'

const ALWAYS = { fromMs: 0, toMs: 1000 }

function reportsOf(lines: readonly string[], log: readonly string[] = []): Reports {
  const reports = new Reports()
  for (const line of lines) reports.report(line)
  for (const value of log) reports.stored('orders-0', value)
  return reports
}

const resultOf = (changes: Partial<Result>): Result => ({
  ...new Reports().tally(ALWAYS, 0),
  event: { name: 'kill', isPlanned: false },
  where: 'node 1',
  client: 'moldau/kafkajs',
  coordinated: [],
  isStuck: false,
  ...changes
})

const failover = (words: string) =>
  new TestProgram([
    process.execPath,
    resolve(import.meta.dirname, '../../scripts/examples/failover.ts'),
    ...words.split(' ')
  ]).ended

test('the ledger tells lost records from skipped ones, and takes the delay to the first handler', async t => {
  const lines = ['10 sending plain:0 4', '20 confirmed plain:0', '50 handled plain:0:1', '90 handled plain:0:1']
  const reports = reportsOf([...lines, '60 joined first'], ['plain:0:0', 'plain:0:1', 'plain:0:1'])
  const tally = reports.tally(ALWAYS, 100)
  t.strictSame(sumOf([tally]), { ...NO_COUNTS, confirmed: 4, lost: 2, skipped: 1, twice: 1, joins: 1 })
  t.equal(tally.longestDelayMs, 40)
  t.strictSame(sumOf([reports.tally({ fromMs: 0, toMs: 10 }, 100)]), NO_COUNTS)
  t.equal(reports.awaitsHandler(ALWAYS), false, 'the group has passed the skipped record')
  reports.stored('quiet-0', 'plain:0:2')
  t.equal(reports.awaitsHandler(ALWAYS), true)
})

test('the ledger finds doubled and overtaken records of an idempotent producer, and excuses a failed send', async t => {
  const lines = ['failed', 'confirmed', 'confirmed'].flatMap((end, n) => [
    `${n} sending idempotent:${n} 1`,
    `5 ${end} idempotent:${n}`,
    `6 handled idempotent:${n}:0`
  ])
  const reports = reportsOf(
    lines,
    [2, 1, 0, 2].map(n => `idempotent:${n}:0`)
  )
  const found = { confirmed: 2, failedSends: 1, twice: 1, twiceIdempotent: 1, outOfOrder: 1 }
  t.strictSame(sumOf([reports.tally(ALWAYS, 100)]), { ...NO_COUNTS, ...found })
})

test('an application flows when its earlier sends have ended, and a later one was handled whole', async t => {
  const reports = reportsOf([
    '1 sending rare:0 1',
    '20 sending plain:1 2',
    '21 handled plain:1:0',
    '22 confirmed rare:0'
  ])
  t.equal(reports.flowsSince(10), false)
  reports.report('23 handled plain:1:1')
  t.equal(reports.flowsSince(10), true)
  reports.report('2 sending rare:2 1')
  t.equal(reports.flowsSince(10), false)
})

test('the ledger counts lost single records separately, and the crashes of the period', async t => {
  const sends = ['1 sending plain:0 2', '2 confirmed plain:0', '3 sending plain:1 1', '4 confirmed plain:1']
  const reports = reportsOf([
    ...sends,
    '5 crashed first refused',
    '6 crashed first refused',
    '1000 crashed first later'
  ])
  const found = { confirmed: 3, lost: 3, lostSingles: 1, crashes: 2 }
  t.strictSame(sumOf([reports.tally(ALWAYS, 100)]), { ...NO_COUNTS, ...found })
})

test('each harm is wrong in the events in which the client is safe from it', async t => {
  const kills = ['kill', 'kill-controller']
  const all = ['move', 'restart', ...kills, 'kill-all', 'freeze', 'vanish']
  const cases: [harm: Partial<Result>, stock: string[], others: string[]][] = [
    [{ twice: 1, failedSends: 1, longestDelayMs: 90_000 }, [], []],
    [{ lost: 1, lostSingles: 1 }, all, all],
    [{ lost: 1 }, all, all],
    [{ skipped: 1 }, all, all],
    [{ isStuck: true }, all, all],
    [{ crashes: 1 }, kills, kills],
    [{ twiceIdempotent: 1 }, ['move'], all],
    [{ outOfOrder: 1 }, [], all]
  ]
  for (const [harm, stock, others] of cases) {
    const wrongIn = (client: string) =>
      all.filter(name => isWrong(resultOf({ ...harm, client, event: SERIES.get(name)![0]! })))
    const found = ['kafkajs', 'moldau/kafkajs', 'moldau/register'].map(wrongIn)
    t.strictSame(found, [stock, others, others], JSON.stringify(harm))
  }
})

test('the table adds up the counts, and has the median and the maximum of each time', async t => {
  const results = [100, 900, 200].map(ms => resultOf({ lost: 2, longestDelayMs: ms, failoverMs: 50 }))
  const table = resultTable(results.with(1, { ...results[1]!, coordinated: ['shop', 'journal'], crashes: 3 }))
  t.equal(
    table.split('\n')[1]?.replace(/ {2,}/g, '|'),
    'moldau/kafkajs|kill|3|1|0|6|0|0|0|0|0|0|0|3|200; 900|50; 50|150; 850|-'
  )
})

test('an unknown event is refused', async t => {
  const { code, err } = await failover('--events flood')
  t.strictSame([code, err], [2, 'bench: no event is called flood; --help lists them\n'])
})

test('both applications lose and skip nothing when their partitions move away and back', async t => {
  const { code, out, err } = await failover('--events move:1')
  t.equal(code, 0, `${out}${err}`)
  t.match(out, /^kafkajs +move +2 +\d +[1-9]\d+ +0 +0 +0 .*\nmoldau\/kafkajs +move +2 +\d +[1-9]\d+ +0 +0 +0 /m)
})
