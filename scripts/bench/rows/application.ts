// Benchmark rows in which the ordinary application of `npm run failover` sees each of three brokers go and return.

import { clientOf } from '../application/clients.ts'
import { SERIES } from '../application/events.ts'
import { sumOf } from '../application/results.ts'
import { playRound, type Result, USUAL_PAUSE_MS } from '../application/round.ts'
import { OWN, STOCK } from '../client/names.ts'
import { NO_WORK, type Nodes, type Outcome, type Row } from '../workload.ts'

async function measure(nodes: Nodes, event: string, client: string): Promise<Outcome> {
  const beganMs = performance.now()
  const events = nodes.places.flatMap(() => SERIES.get(event)!)
  const round = { events, clients: [await clientOf(client)], pauseMs: USUAL_PAUSE_MS }
  const results: Result[] = []
  for await (const result of playRound(nodes, round)) results.push(result)
  const extra = { ...sumOf(results), longestDelayMs: Math.max(...results.map(each => each.longestDelayMs)) }
  return { ...NO_WORK, seconds: (performance.now() - beganMs) / 1000, latency: null, extra }
}

function rowOf(event: string, client: string, through: string): Row {
  const what = `an application with ${client} through ${through}`
  return {
    name: `application-${event}`,
    group: 'application',
    what,
    durability: 'default',
    unit: 'records',
    goal: { label: what },
    shows: [
      { name: 'longestDelayMs', unit: 'ms at most' },
      { name: 'lost', unit: 'lost' },
      { name: 'skipped', unit: 'skipped' }
    ],
    ratios: { rate: 'longestDelayMs', cpu: '' },
    throughEvents: nodes => measure(nodes, event, client)
  }
}

export const APPLICATION: readonly Row[] = [
  rowOf('restart', STOCK, 'a rolling restart'),
  rowOf('kill', OWN, 'kill -9 of each broker')
]
