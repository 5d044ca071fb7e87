// The README's table. It is taken from the page on performance, so it stays complete when only one of the tables there is renewed.
import { EVENT_ROWS, THROUGHPUT_ROWS } from '../headline/figures.ts'
import { markdownTableOf } from '../table.ts'

/** Kafka is faster in the first. */
const ROWS = [THROUGHPUT_ROWS.batches, THROUGHPUT_ROWS.latency, THROUGHPUT_ROWS.backlog, EVENT_ROWS.kill]
/** What follows a cell's first figure: its range, or counts of records. */
const DETAILS = /( \(|, ).*/

export function summaryOf(page: string): string {
  const tables = /<!-- headline -->\n(.*)<!-- \/failover -->/s.exec(page)?.[1] ?? ''
  const rows = tables.split('\n').map(line => line.slice(2, -2).split(' | '))
  const body = ROWS.map(what => {
    const row = rows.find(([first]) => first === what)
    if (row === undefined) throw new Error(`the page has no row "${what}"`)
    return [what, ...row.slice(1).map(cell => cell.replace(DETAILS, ''))]
  })
  const setups = new Set(tables.match(/(?<= runs? with ).*(?=\. Counts)/g))
  return `${markdownTableOf(rows[0]!, body)}\n\nMeasured with ${[...setups].join('; the pause with ')}.`
}
