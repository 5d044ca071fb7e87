// The table and the chart of `npm run bench -- headline`.
import { test } from 'tap'
import { chartOf } from '../../scripts/bench/headline/chart.ts'
import { brokerLinesOf, type Line, tableOf } from '../../scripts/bench/headline/figures.ts'

const LINES: Line[] = [
  { what: 'produce', unit: 'records/s', values: [12_345, 61_725, 123_450] },
  { what: 'pause', unit: 's', values: [19, 10, 0.04] },
  { what: 'a < b', unit: 'requests/s', values: [null, 200, 100] }
]

test('the table rounds its figures, and leaves out the client of a load generator', async t => {
  t.strictSame(tableOf(LINES).split('\n').slice(2), [
    '| produce | 12,300 records/s | 61,700 records/s | 123,000 records/s |',
    '| pause | 19.0 s | 10.0 s | 0.0 s |',
    '| one node, load generator: a < b |  | 200 requests/s | 100 requests/s |'
  ])
})

test('bars are proportional within a line, and the smallest stays visible', async t => {
  const chart = chartOf(LINES, 'caption')
  const widths = [...chart.matchAll(/<rect x=.* width="(\d+)"/g)].map(([, width]) => Number(width))
  t.strictSame(widths, [19, 95, 190, 190, 100, 1, 190, 95])
  t.match(chart, 'a &lt; b')
})

test("the rows for one node come from both products' results", async t => {
  const rows = ['small-1', 'produce-1p', 'produce-100p', 'produce-1000p']
  const resultsOf = (rate: number) =>
    Object.fromEntries(rows.map(row => [row, { requestsPerSecond: rate, recordsPerSecond: 15 * rate }]))
  const [small, large] = brokerLinesOf(JSON.stringify({ moldau: resultsOf(1), kafka: resultsOf(2) }))
  t.strictSame(small?.values, [null, 2, 1])
  t.strictSame(large?.values, [null, 30, 15])
  t.throws(() => brokerLinesOf(JSON.stringify({ moldau: resultsOf(1) })), /small-1 has no result for kafka/)
})
