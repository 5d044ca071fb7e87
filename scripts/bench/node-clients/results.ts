// The table of `npm run bench -- clients`: medians of the rounds, and ratios to stock kafkajs.
import { STOCK } from '../client/names.ts'
import { short } from '../report.ts'
import { figureOf } from '../summary.ts'
import { linesOf } from '../table.ts'
import type { Round } from './meter.ts'
import type { Row } from './rows.ts'

export interface Result {
  readonly row: Row
  readonly client: string
  readonly cluster: string
  readonly rounds: readonly Round[]
  readonly failure?: string | undefined
}

const MEDIANS: Readonly<Record<string, keyof Round>> = {
  'CPU us': 'cpuMicros',
  'brokers us': 'brokerCpuMicros',
  cores: 'cores',
  'peak MB': 'peakMegabytes',
  'delay ms': 'delayP99Ms',
  'p50 ms': 'sendP50Ms',
  p99: 'sendP99Ms'
}

export const figureIn = (result: Result | undefined, name: keyof Round) =>
  figureOf(result?.rounds.map(each => each[name]) ?? [])

function cellsOf(result: Result, all: readonly Result[]): string[] {
  const { row, client, cluster } = result
  const stock = all.find(each => each.row === row && each.client === STOCK && each.cluster === cluster)
  const { median, min, max } = figureIn(result, 'perSecond')
  return [
    row.name,
    all.every(each => each.cluster === cluster) ? client : `${client} on ${cluster}`,
    `${short(median)} ${row.kind === 'idle' ? 'bytes' : 'records'}`,
    result.rounds.length > 1 ? `${short(min)} to ${short(max)}` : '-',
    short(median / figureIn(stock, 'perSecond').median),
    ...Object.values(MEDIANS).map(name => short(figureIn(result, name).median))
  ]
}

export function failureText({ row, client, cluster, failure }: Result): string {
  return `${row.name} failed for ${client} on ${cluster}: ${failure}`
}

export function tableOf(results: readonly Result[], isMarkdown: boolean): string {
  const complete = results.filter(each => each.failure === undefined)
  const head = ['row', 'client', 'per second', 'range', 'to kafkajs', ...Object.keys(MEDIANS)]
  const body = complete.map(each => cellsOf(each, complete))
  return linesOf(head, body, isMarkdown).join('\n')
}
