// The published results of a Node.js application on three nodes.
import { OWN, STOCK } from '../client/names.ts'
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

function clientsTableOf(runs: readonly Run[]): string {
  const figures = {
    perSecond: 'Throughput',
    cpuMicros: "Client's CPU time",
    peakMegabytes: 'Peak memory',
    delayP99Ms: 'Event-loop delay, p99'
  }
  const body = Object.entries(THROUGHPUT_ROWS).map(([row, what]) => {
    const cellOf = (figure: string) =>
      ratioText(runs, [columnOf(OWN, 'moldau'), row, figure], [columnOf(STOCK, 'moldau'), row, figure])
    return [what, ...Object.keys(figures).map(cellOf)]
  })
  return markdownTableOf(['Workload', ...Object.values(figures)], body)
}

export const APPLICATION: Part = {
  name: 'application',
  arguments: 'headline --only load --warm-limit 160 --rounds 3',
  tablesOf: runs => ({ headline: tableOf(runs), brokers: brokersTableOf(runs), clients: clientsTableOf(runs) })
}

export const FAILOVER: Part = {
  name: 'failover',
  arguments: 'headline --only failover',
  tablesOf: runs => ({ failover: tableOf(runs) })
}
