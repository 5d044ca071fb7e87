// The published costs of one broker.
import { MOLDAU } from '../goals-report.ts'
import { type Run, rangeText, valuesOf } from '../runs.ts'
import { markdownTableOf } from '../table.ts'
import type { Part } from './part.ts'

type Line = readonly [what: string, row: string, figure: string, unit: string]

const LINES: readonly Line[] = [
  ['from the start to the first accepted record', 'start', 'startMs', 'ms'],
  ['the same after `kill -9`, with 2 GB of records', 'crash', 'restartMs', 'ms'],
  ['the same after `kill -9`, with 10,000 partitions', 'partitions-10k', 'restartMs', 'ms'],
  ['memory after the start', 'start', 'startMegabytes', 'MB'],
  ['memory at 100 records/s', 'light-traffic', 'lightPeakMegabytes', 'MB'],
  ['memory under a full load of batches', 'produce-1p-default', 'peakMegabytes', 'MB'],
  ['the same with zstd', 'produce-zstd', 'peakMegabytes', 'MB'],
  ['memory for an idle partition', 'partitions-10k', 'kilobytesEach', 'KB'],
  ['CPU time for a small Produce request', 'small-1-default', 'cpuMicrosPerRequest', 'µs'],
  ['CPU time for a record of 1 KiB in a batch', 'produce-1p-default', 'cpuMicrosPerRecord', 'µs'],
  ['the same without fsync', 'produce-1p', 'cpuMicrosPerRecord', 'µs'],
  ['the same with lz4', 'produce-lz4', 'cpuMicrosPerRecord', 'µs'],
  ['the same with gzip', 'produce-gzip', 'cpuMicrosPerRecord', 'µs'],
  ['the same with zstd', 'produce-zstd', 'cpuMicrosPerRecord', 'µs']
]

function tablesOf(outputs: readonly Run[]): Record<string, string> {
  // With a single subject, the output omits its name.
  const runs = outputs.map(output => ({ [MOLDAU]: output as unknown as Run[string] }))
  const body = LINES.map(([what, row, figure, unit]) => [
    what,
    rangeText(valuesOf(runs, [MOLDAU, row, figure]), ` ${unit}`),
    `\`${row}\``
  ])
  return { sizing: markdownTableOf(['Cost', 'moldau', 'Row'], body) }
}

export const SIZING: Part = {
  name: 'sizing',
  arguments: `--seconds 1 --warm 2 --idle 2 --crash-gb 2 --only ${[...new Set(LINES.map(([, row]) => row))].join()}`,
  tablesOf
}
