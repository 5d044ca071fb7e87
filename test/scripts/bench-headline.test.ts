// The published tables and the chart.
import { test } from 'tap'
import { chartOf } from '../../scripts/bench/headline/chart.ts'
import { COLUMNS, EVENT_ROWS, goalsTableOf, THROUGHPUT_ROWS, tableOf } from '../../scripts/bench/headline/figures.ts'
import { summaryOf } from '../../scripts/bench/publish/summary.ts'
import { addFigures, type Run } from '../../scripts/bench/runs.ts'
import { withMarkedText } from '../../scripts/marked-text.ts'

/** All rows have the same value for a column. */
function runOf(values: readonly number[]): Run {
  const run: Run = {}
  for (const row of [...Object.keys({ ...THROUGHPUT_ROWS, ...EVENT_ROWS }), 'classic', 'consumer']) {
    for (const [index, value] of values.entries()) {
      addFigures(run, COLUMNS[index]!, row, { perSecond: value, pauseSeconds: value })
    }
  }
  return run
}

function cellsOf(table: string, what: string): string[] {
  const line = table.split('\n').find(each => each.includes(what))!
  return line.slice(0, -2).split(' | ').slice(1)
}

test('ratios are taken within each run', async t => {
  const table = tableOf([
    runOf([1000, 900, 2000, 9000]),
    runOf([2000, 1800, 8000, 2000]),
    runOf([4000, 3600, 4000, 4000])
  ])
  t.strictSame(cellsOf(table, '200 records'), ['1× = 2,000 records/s', '0.90×', '2.0× (1.0–4.0)', '1.0× (1.0–9.0)'])
})

test('the losses of all runs stand beside the longest pause, for both brokers', async t => {
  const runs = [runOf([10, 3, 9, 0.1]), runOf([10, 3, 9, 0.3])]
  for (const run of runs) run['kafkajs on Kafka']!.kill!.lost = 30
  Object.assign(runs[1]!['kafkajs on moldau']!.kill!, { lost: 20, lostSingles: 2, skipped: 3 })
  t.strictSame(cellsOf(tableOf(runs), 'kill -9'), [
    '10 s, **60 records lost** (0 in single-record sends)',
    '3.0 s, **20 records lost** (2 in single-record sends), **3 records skipped**',
    '9.0 s',
    '0.30 s'
  ])
})

test('the table and the chart have only the measured rows, and both show the longest pause', async t => {
  const runs = [1, 47, 2].map(pauseSeconds =>
    Object.fromEntries(COLUMNS.map(each => [each, { kill: { pauseSeconds } }]))
  )
  t.strictSame(tableOf(runs).split('\n').slice(2), [`| ${EVENT_ROWS.kill} | 47 s | 47 s | 47 s | 47 s |`])
  t.strictSame(chartOf(runs, '').match(/(?<=>)[\d.]+(?=<)/g), ['47', '47', '47', '47'])
})

function pageOf(runs: readonly Run[], setups: readonly string[]): string {
  const captions = setups.map(setup => `One run with ${setup}. Counts of records are totals.`)
  return `<!-- headline -->\n${tableOf(runs)}\n\n${captions.join('\n')}\n<!-- /failover -->`
}

test("the README's table has four rows of single figures, and names each set-up once", async t => {
  const runs = [runOf([1000, 900, 2000, 9000]), runOf([1000, 900, 4000, 9000])]
  runs[0]!['kafkajs on Kafka']!.kill!.lost = 30
  const throughput = '1× = 1,000 records/s | 0.90× | 3.0× | 9.0× |'
  t.strictSame(
    summaryOf(pageOf(runs, ['A', 'A']))
      .split('\n')
      .slice(2),
    [
      `| produce, 200 records per send | ${throughput}`,
      `| produce, one record at a time | ${throughput}`,
      `| consume a backlog | ${throughput}`,
      '| pause after kill -9 of a broker | 1,000 s | 900 s | 4,000 s | 9,000 s |',
      '',
      'Measured with A.'
    ]
  )
  t.match(summaryOf(pageOf(runs, ['A', 'B'])), 'Measured with A; the pause with B.')
  t.throws(() => summaryOf(''), /no row/)
})

test('a figure that is missing in one run is an error', async t => {
  t.throws(
    () => tableOf([runOf([1, 1, 1, 1]), runOf([1, 1, 1])]),
    /batches has no perSecond for moldau.kafkajs on moldau/
  )
  t.throws(() => tableOf([JSON.parse(JSON.stringify(runOf([1, Number.NaN, 1, 1])))]), /batches has no perSecond/)
})

test('bars are proportional within a row, and the smallest stays visible', async t => {
  const chart = chartOf([runOf([19, 10, 5, 0.04])], 'a < b')
  const widths = [...chart.matchAll(/<rect x=.* width="(\d+)"/g)].map(([, width]) => Number(width))
  t.strictSame(widths.slice(0, 4), [190, 100, 50, 1])
  t.match(chart, 'a &lt; b')
})

test("the rows for one node come from both products' results", async t => {
  const rows = ['small-1', 'produce-1p', 'produce-100p', 'produce-1000p']
  const resultsOf = (rate: number) =>
    Object.fromEntries(rows.map(row => [row, { requestsPerSecond: rate, recordsPerSecond: 15 * rate }]))
  const table = goalsTableOf({ moldau: resultsOf(10), kafka: resultsOf(20) })
  t.strictSame(cellsOf(table, 'small-1'), ['20 requests/s', '10 requests/s'])
  t.strictSame(cellsOf(table, 'produce-1p'), ['300 records/s', '150 records/s'])
  t.throws(() => goalsTableOf({ moldau: resultsOf(10) }), /small-1 has no requestsPerSecond for kafka/)
})

test('only the text between the marks is replaced, and the marks must exist', async t => {
  t.equal(withMarkedText('a\n<!-- m -->\nold\n<!-- /m -->\nb', 'm', '$&'), 'a\n<!-- m -->\n$&\n<!-- /m -->\nb')
  t.throws(() => withMarkedText('a', 'm', 'new'), /no mark m/)
})
