// The published results with TLS. The same loads also run in plaintext, so that both ratios come from one run.
import { KAFKA, MOLDAU } from '../goals-report.ts'
import { type Run, rangeText, ratioText, valuesOf } from '../runs.ts'
import { markdownTableOf } from '../table.ts'
import type { Part } from './part.ts'

const LINES = [
  { row: 'produce-1p', what: '64 KiB batches to one partition, plaintext' },
  { row: 'tls-produce', what: 'the same with TLS' },
  { row: 'fetch-1m', what: 'reading the newest records, plaintext' },
  { row: 'tls-fetch', what: 'the same with TLS' }
]

function tablesOf(runs: readonly Run[]): Record<string, string> {
  const body = LINES.map(({ row, what }) => {
    const throughputOf = (subject: string): string =>
      rangeText(valuesOf(runs, [subject, row, 'megabytesPerSecond']), ' MB/s')
    const toKafka = (figure: string): string => ratioText(runs, [MOLDAU, row, figure], [KAFKA, row, figure])
    return [
      what,
      throughputOf(MOLDAU),
      throughputOf(KAFKA),
      toKafka('megabytesPerSecond'),
      toKafka('cpuSecondsPerGigabyte')
    ]
  })
  return { tls: markdownTableOf(['Workload', 'moldau', 'Kafka', 'Ratio to Kafka', 'CPU time'], body) }
}

export const TLS: Part = {
  name: 'tls',
  arguments: `--against kafka --seconds 1 --rounds 5 --warm-limit 60 --warm-memory 1 --only ${LINES.map(each => each.row).join()}`,
  tablesOf
}
