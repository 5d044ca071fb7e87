// The published results of a Node.js application on three nodes.
import { CLIENTS, columnOf, THROUGHPUT_ROWS, tableOf } from '../headline/figures.ts'
import { type Run, ratioText } from '../runs.ts'
import { markdownTableOf } from '../table.ts'
import type { Part } from './part.ts'

function brokersTableOf(runs: readonly Run[]): string {
  const body = Object.entries(THROUGHPUT_ROWS).map(([row, what]) => {
    const cellOf = (client: string, figure: string) =>
      ratioText(runs, [columnOf(client, 'moldau'), row, figure], [columnOf(client, 'Kafka'), row, figure])
    return [what, ...CLIENTS.flatMap(client => [cellOf(client, 'perSecond'), cellOf(client, 'brokerCpuMicros')])]
  })
  const head = CLIENTS.flatMap(client => [`Throughput with \`${client}\``, "Brokers' CPU time"])
  return markdownTableOf(['Workload', ...head], body)
}

export const APPLICATION: Part = {
  name: 'application',
  arguments: 'headline --only load --warm-limit 160 --rounds 3',
  tablesOf: runs => ({ headline: tableOf(runs), brokers: brokersTableOf(runs) })
}

export const FAILOVER: Part = {
  name: 'failover',
  arguments: 'headline --only failover',
  tablesOf: runs => ({ failover: tableOf(runs) })
}
