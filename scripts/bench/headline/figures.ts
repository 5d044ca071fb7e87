// The rows and columns of `npm run bench -- headline`, and its tables.
import { OWN, STOCK } from '../client/names.ts'
import { KAFKA, MOLDAU } from '../goals-report.ts'
import { type Key, medianOf, numberText, type Run, rangeText, ratioText, valuesOf } from '../runs.ts'
import { rateOf } from '../summary.ts'
import { markdownTableOf } from '../table.ts'

export const CLIENTS = [STOCK, OWN]
export const columnOf = (client: string, cluster: string): string => `${client} on ${cluster}`
const columnsOf = (client: string): string[] => [columnOf(client, 'Kafka'), columnOf(client, 'moldau')]
export const COLUMNS = CLIENTS.flatMap(columnsOf)

/** By the name of the row in `clients`. */
export const THROUGHPUT_ROWS = {
  batches: 'produce, 200 records per send',
  singles: 'produce, 256 concurrent single records',
  latency: 'produce, one record at a time',
  backlog: 'consume a backlog',
  replay: 'replay a topic'
}

/** By the name of the event in `npm run failover`. */
export const EVENT_ROWS = {
  restart: "pause in a broker's graceful restart",
  kill: 'pause after kill -9 of a broker',
  freeze: 'pause in a 90 s hang of a broker'
}

/** By the group protocol. */
const DEPLOY_ROWS = {
  classic: 'pause in a deploy of consumers, with a handler of 15 s',
  consumer: "the same with `groupProtocol: 'consumer'`"
}

/** The entries of `rows` that the runs have measured. */
export function measuredIn(runs: readonly Run[], rows: Record<string, string>): [string, string][] {
  return Object.entries(rows).filter(([row]) => runs.some(run => Object.values(run).some(column => row in column)))
}

/** A median would hide the kill of a coordinator. */
export function longestPauseOf(runs: readonly Run[], column: string, row: string): number {
  return Math.max(...valuesOf(runs, [column, row, 'pauseSeconds']))
}

function throughputCell(runs: readonly Run[], column: string, row: string): string {
  const baseline: Key = [COLUMNS[0]!, row, 'perSecond']
  if (column === COLUMNS[0]) return `1× = ${numberText(medianOf(runs, baseline))} records/s`
  return ratioText(runs, [column, row, 'perSecond'], baseline)
}

/** A pause covers only the records that have arrived, so the cell also counts the others. */
function pauseCell(runs: readonly Run[], column: string, row: string): string {
  if (row === 'consumer' && columnsOf(STOCK).includes(column)) return 'not supported'
  const sumOf = (figure: string) => runs.reduce((total, run) => total + (run[column]?.[row]?.[figure] ?? 0), 0)
  const counts = ['lost', 'skipped'].flatMap(figure => {
    const singles = figure === 'lost' && row in EVENT_ROWS ? ` (${sumOf('lostSingles')} in single-record sends)` : ''
    return sumOf(figure) === 0 ? [] : `**${sumOf(figure)} records ${figure}**${singles}`
  })
  const pauses = row in EVENT_ROWS ? [longestPauseOf(runs, column, row)] : valuesOf(runs, [column, row, 'pauseSeconds'])
  return [rangeText(pauses, ' s'), ...counts].join(', ')
}

export function tableOf(runs: readonly Run[]): string {
  const linesOf = (rows: Record<string, string>, cellOf: typeof pauseCell) =>
    measuredIn(runs, rows).map(([row, what]) => [what, ...COLUMNS.map(column => cellOf(runs, column, row))])
  return markdownTableOf(
    ['Workload', ...COLUMNS.map(column => column.replace(OWN, '`$&`'))],
    [...linesOf(THROUGHPUT_ROWS, throughputCell), ...linesOf({ ...DEPLOY_ROWS, ...EVENT_ROWS }, pauseCell)]
  )
}

/** The rows of `goals` in which moldau waits for the disk and Apache Kafka does not. */
const GOALS_ROWS = [
  { row: 'small-1', unit: 'requests' },
  { row: 'produce-1p', unit: 'records' },
  { row: 'produce-100p', unit: 'records' },
  { row: 'produce-1000p', unit: 'records' }
] as const

export function goalsTableOf(goals: Run): string {
  const body = GOALS_ROWS.map(({ row, unit }) => [
    row,
    ...[KAFKA, MOLDAU].map(subject => `${numberText(medianOf([goals], [subject, row, rateOf({ unit })]))} ${unit}/s`)
  ])
  return markdownTableOf(['One node, load generator', 'Kafka', 'moldau'], body)
}
