// The published results of `moldau/queue`.
import { MOLDAU } from '../goals-report.ts'
import { ROWS } from '../queues/rows.ts'
import { medianOf, numberText, type Run, ratioText } from '../runs.ts'
import { markdownTableOf } from '../table.ts'
import type { Part } from './part.ts'

function tablesOf(runs: readonly Run[]): Record<string, string> {
  const body = ROWS.map(({ name, what, baseline }) => {
    const cellOf = (figure: string, unit: string) =>
      name === baseline
        ? `1× = ${numberText(medianOf(runs, [MOLDAU, name, figure]))} ${unit}`
        : ratioText(runs, [MOLDAU, name, figure], [MOLDAU, baseline, figure])
    return [what.replace('queue()', '`$&`'), cellOf('perSecond', 'jobs/s'), cellOf('brokerCpuMicros', 'µs')]
  })
  return { queues: markdownTableOf(['Workload', 'Throughput', "Brokers' CPU time per job"], body) }
}

export const QUEUES: Part = { name: 'queues', arguments: 'queues', tablesOf }
