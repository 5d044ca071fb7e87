// The figures of `npm run bench -- headline`, and their table.
import { OWN, STOCK } from '../client/names.ts'
import { KAFKA, MOLDAU } from '../goals-report.ts'
import { rateOf } from '../summary.ts'
import { linesOf } from '../table.ts'

/** Neighbours differ in one thing: first in the client, then in the broker. */
export const COLUMNS = [`${STOCK} on Kafka`, `${OWN} on Kafka`, `${OWN} on moldau`] as const

export interface Line {
  readonly what: string
  /** More is better, except for seconds. */
  readonly unit: 'records/s' | 'requests/s' | 's'
  /** One for each column. The first is null if a load generator took the place of the clients. */
  readonly values: readonly [stock: number | null, kafka: number, moldau: number]
}

/** The rows of `goals` in which moldau waits for the disk and Apache Kafka does not. */
const BROKER_ROWS = [
  { row: 'small-1', what: '100-byte requests on 16 connections', unit: 'requests' },
  { row: 'produce-1p', what: '64 KiB batches to one partition', unit: 'records' },
  { row: 'produce-100p', what: '16 KiB batches to 100 partitions', unit: 'records' },
  { row: 'produce-1000p', what: '16 KiB batches to 1,000 partitions', unit: 'records' }
] as const

/** `json` is the output of `goals --json`. Throws if it lacks a figure. */
export function brokerLinesOf(json: string): Line[] {
  const goals = JSON.parse(json)
  return BROKER_ROWS.map(({ row, what, unit }) => {
    const resultOf = (subject: string): number => {
      const rate: unknown = goals?.[subject]?.[row]?.[rateOf({ unit })]
      if (typeof rate !== 'number') throw new Error(`the row ${row} has no result for ${subject}`)
      return rate
    }
    return { what, unit: `${unit}/s`, values: [null, resultOf(KAFKA), resultOf(MOLDAU)] }
  })
}

export function textOf(value: number, unit: Line['unit']): string {
  return unit === 's' ? value.toFixed(1) : value.toLocaleString('en-US', { maximumSignificantDigits: 3 })
}

export function tableOf(lines: readonly Line[]): string {
  const body = lines.map(({ what, unit, values }) => [
    values[0] === null ? `one node, load generator: ${what}` : what,
    ...values.map(value => (value === null ? '' : `${textOf(value, unit)} ${unit}`))
  ])
  return linesOf(['Workload', ...COLUMNS], body, true).join('\n')
}
