// The published results of the load generator on one node.
import { KAFKA, MOLDAU } from '../goals-report.ts'
import { medianOf, numberText, type Run, ratioText } from '../runs.ts'
import { markdownTableOf } from '../table.ts'
import type { Part } from './part.ts'

const WRITES = [
  { row: 'small-1', what: '100-byte requests on 16 connections' },
  { row: 'produce-1p', what: '64 KiB batches to one partition' },
  { row: 'produce-100p', what: '16 KiB batches to 100 partitions', sustained: 'sustained-100p' },
  { row: 'produce-1000p', what: '16 KiB batches to 1,000 partitions', sustained: 'sustained-1000p' }
]

const READS = [
  { row: 'fetch-1m', what: 'throughput for the newest records', figure: 'megabytesPerSecond', unit: 'MB/s' },
  { row: 'fetch-cold-growing', what: 'throughput for old records', figure: 'megabytesPerSecond', unit: 'MB/s' },
  {
    row: 'catch-up',
    what: "a producer's p99 latency, while a consumer reads 200 MB/s of old records",
    figure: 'p99Ms',
    unit: 'ms'
  }
]

const ROWS = [
  ...WRITES.flatMap(({ row, sustained = [] }) => [`${row}-default`, `${row}-synced`, row].concat(sustained)),
  ...READS.map(each => each.row)
]

function tablesOf(runs: readonly Run[]): Record<string, string> {
  const example = (row: string, figure: string) => numberText(medianOf(runs, [MOLDAU, row, figure]))
  const toKafka = (row: string, figure: string) => ratioText(runs, [MOLDAU, row, figure], [KAFKA, row, figure])
  const writes = WRITES.map(({ row, what, sustained }) => [
    what,
    `${example(`${row}-default`, 'recordsPerSecond')} records/s`,
    toKafka(`${row}-default`, 'recordsPerSecond'),
    sustained === undefined ? 'not measured' : toKafka(sustained, 'sustainedPerSecond'),
    toKafka(`${row}-synced`, 'recordsPerSecond'),
    toKafka(row, 'recordsPerSecond'),
    toKafka(`${row}-default`, 'cpuMicrosPerRecord')
  ])
  const reads = READS.map(({ row, what, figure, unit }) => [
    what,
    `${example(row, figure)} ${unit}`,
    toKafka(row, figure),
    toKafka(row, 'cpuSecondsPerGigabyte')
  ])
  return {
    writes: markdownTableOf(
      ['Workload', 'moldau', 'Defaults', 'Sustained', 'Both fsync', 'Neither fsyncs', 'CPU time'],
      writes
    ),
    reads: markdownTableOf(['Figure', 'moldau', 'Ratio to Kafka', 'CPU time'], reads)
  }
}

export const ONE_NODE: Part = {
  name: 'one-node',
  arguments: `--against kafka --seconds 1 --warm-limit 120 --warm-memory 0.7 --only ${ROWS.join()}`,
  tablesOf
}
