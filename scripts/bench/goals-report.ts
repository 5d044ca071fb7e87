// The goals of moldau's speed, and the tables of `npm run bench -- goals` that compare the results with them.
import { type RowResult, short } from './report.ts'
import { rateOf } from './summary.ts'
import { markdownTableOf } from './table.ts'
import type { Row } from './workload.ts'

/** The names of the subjects. */
export const MOLDAU = 'moldau'
export const PAGE_CACHE = 'moldau page-cache'
export const OTHER_BUILD = 'other build'
export const KAFKA = 'kafka'
export const FLOOR = 'floor: take-write'
export const SYNCING_FLOOR = 'floor: take-sync'

export interface Limit {
  readonly row: string
  /** `rate`, `cpu`, or the name of a figure. */
  readonly figure: string
  readonly subject: string
  /** The subject by whose figure the first one's is divided. Without it, the limit is on the figure itself. */
  readonly against?: string
  readonly is: '>=' | '<='
  readonly limit: number
}

const ofKafka = (row: string, figure: string, limit: number): Limit => {
  return { row, figure, subject: MOLDAU, against: KAFKA, is: figure === 'rate' ? '>=' : '<=', limit }
}
const absolute = (row: string, figure: string, limit: number): Limit => ({
  row,
  figure,
  subject: MOLDAU,
  is: '<=',
  limit
})

export const LIMITS: readonly Limit[] = [
  ...['kafkajs-singles', 'kafkajs-batches'].flatMap(row => [ofKafka(row, 'rate', 1.5), ofKafka(row, 'cpu', 0.5)]),
  ...Object.entries({ p50Ms: 1, p99Ms: 0.5, cpu: 0.4 }).map(([figure, limit]) => ofKafka('end-to-end', figure, limit)),
  ...['small-1', 'offset-commit'].flatMap(row => [ofKafka(row, 'rate', 1), ofKafka(row, 'cpu', 0.7)]),
  ...Object.entries({ 'produce-1p': 1.25, 'produce-100p': 1.7, 'produce-1000p': 1.7 }).flatMap(
    ([row, limit]): Limit[] => [
      { row, figure: 'rate', subject: MOLDAU, against: SYNCING_FLOOR, is: '>=', limit: 0.8 },
      { row, figure: 'cpu', subject: PAGE_CACHE, against: FLOOR, is: '<=', limit }
    ]
  ),
  ...Object.entries({ 'produce-100p': 0.85, 'produce-1000p': 1.1 }).flatMap(([row, limit]) => [
    ofKafka(row, 'rate', limit),
    ofKafka(row, 'cpu', 0.8)
  ]),
  { ...ofKafka('produce-zstd', 'rate', 1), subject: PAGE_CACHE },
  absolute('one-busy', 'manyByOne', 1.2),
  absolute('partitions-10k', 'restartMs', 1000),
  absolute('light-traffic', 'lightPeakMegabytes', 100)
]

const cpuOf = (row: Row): string => (row.unit === 'requests' ? 'cpuMicrosPerRequest' : 'cpuMicrosPerRecord')

/** NaN if the subject has no such figure. */
function medianOf({ row, figures }: RowResult, subject: string, figure: string): number {
  const name = figure === 'rate' ? rateOf(row) : figure === 'cpu' ? cpuOf(row) : figure
  return figures.get(subject)?.[name]?.median ?? Number.NaN
}

/** Each limit of the rows that were run, and whether it is met. */
export function limitsTableOf(results: readonly RowResult[]): string {
  const lines = LIMITS.flatMap(({ row, figure, subject, against, is, limit }) => {
    const result = results.find(each => each.row.name === row)
    if (result === undefined) return []
    const reached = medianOf(result, subject, figure) / (against === undefined ? 1 : medianOf(result, against, figure))
    const isMet = is === '>=' ? reached >= limit : reached <= limit
    const verdict = Number.isFinite(reached) ? (isMet ? 'met' : 'not met') : 'not measured'
    const of = against === undefined ? subject : `${subject} / ${against}`
    return [[row, figure, of, `${is} ${limit}`, short(reached), verdict]]
  })
  return markdownTableOf(['row', 'figure', 'of', 'goal', 'reached', 'verdict'], lines)
}

/** Both flush policies of moldau beside the defaults of Apache Kafka. */
export function comparisonTableOf(results: readonly RowResult[]): string {
  const lines = results
    .filter(each => each.figures.has(KAFKA))
    .map(result => {
      const shown = result.row.shows ?? [
        { name: 'rate', unit: `${result.row.unit}/s` },
        { name: 'cpu', unit: 'us' }
      ]
      const figures = (subject: string) =>
        shown.map(({ name, unit }) => `${short(medianOf(result, subject, name))} ${unit}`).join('; ')
      const ratios = (subject: string) =>
        shown.map(({ name }) => short(medianOf(result, subject, name) / medianOf(result, KAFKA, name))).join('; ')
      return [result.row.name, ...[MOLDAU, PAGE_CACHE, KAFKA].map(figures), ...[MOLDAU, PAGE_CACHE].map(ratios)]
    })
  return markdownTableOf(['row', MOLDAU, PAGE_CACHE, KAFKA, `${MOLDAU} / ${KAFKA}`, `${PAGE_CACHE} / ${KAFKA}`], lines)
}
