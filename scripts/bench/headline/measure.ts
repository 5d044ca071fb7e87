// Measures both clients on each cluster: throughput, a deploy of consumers, and events at a broker.
import { bootstrapOf } from '../application/application.ts'
import { clientOf as applicationOf } from '../application/clients.ts'
import { type Event, SERIES } from '../application/events.ts'
import { isWrong, resultText, sumOf } from '../application/results.ts'
import { playRound, type Result, USUAL_PAUSE_MS } from '../application/round.ts'
import { announce } from '../command.ts'
import { KAFKAJS_DEPLOYS, measureDeploy } from '../deploy/command.ts'
import { clientOf } from '../node-clients/command.ts'
import { type Cluster, measureRow, type Plan } from '../node-clients/measure.ts'
import { failureText, figureIn, tableOf } from '../node-clients/results.ts'
import { ROWS } from '../node-clients/rows.ts'
import { addFigures, type Run } from '../runs.ts'
import { CLIENTS, columnOf, EVENT_ROWS, THROUGHPUT_ROWS } from './figures.ts'

const ROUND_FIGURES = ['perSecond', 'cpuMicros', 'brokerCpuMicros', 'peakMegabytes', 'delayP99Ms'] as const

async function addThroughput(run: Run, clusters: readonly Cluster[], plan: Plan): Promise<void> {
  for (const row of ROWS.filter(each => each.name in THROUGHPUT_ROWS)) {
    const results = await measureRow(clusters, row, plan)
    const failed = results.find(each => each.failure !== undefined)
    if (failed !== undefined) throw new Error(failureText(failed))
    announce(`${row.name} is done\n${tableOf(results, false)}`)
    for (const result of results) {
      const medians = ROUND_FIGURES.map(name => [name, figureIn(result, name).median])
      addFigures(run, columnOf(result.client, result.cluster), row.name, Object.fromEntries(medians))
    }
  }
}

/** The deploys mostly wait, so they run at the same time. */
async function addDeploys(run: Run, { name, nodes }: Cluster): Promise<void> {
  const brokers = bootstrapOf(nodes).split(',')
  const deploys = KAFKAJS_DEPLOYS.map(async ({ client, api, groupProtocol }, index) => {
    const { entry } = clientOf(client, '.')
    const outcome = await measureDeploy({ api, entry, groupProtocol, brokers, topic: `deploy-${index}` })
    const pauseSeconds = Math.max(outcome.stayingMs, outcome.movingMs) / 1000
    addFigures(run, columnOf(client, name), groupProtocol, { ...outcome, pauseSeconds })
  })
  // A failed deploy must not leave the members of the others running.
  await Promise.allSettled(deploys)
  await Promise.all(deploys)
  announce(`the deploys on ${name} are done`)
}

async function play({ name, nodes }: Cluster, events: readonly Event[]): Promise<Result[]> {
  const clients = await Promise.all(CLIENTS.map(applicationOf))
  const results: Result[] = []
  for await (const result of playRound(nodes, { events, clients, pauseMs: USUAL_PAUSE_MS })) {
    const text = `${columnOf(result.client, name)}, ${result.event.name}: ${resultText(result)}`
    if (!nodes.isKafka && isWrong(result)) throw new Error(text)
    announce(text)
    results.push(result)
  }
  return results
}

/** The counts include the election that follows each event. */
async function addEvents(run: Run, cluster: Cluster, row: string, length: number): Promise<void> {
  const events = Array.from({ length }, () => SERIES.get(row)![0]!)
  const all = await play(cluster, events)
  for (const client of CLIENTS) {
    const results = all.filter(each => each.client === client)
    const pauses = results.filter(each => each.event.name === row).map(each => each.longestDelayMs / 1000)
    addFigures(run, columnOf(client, cluster.name), row, {
      ...sumOf(results),
      pauseSeconds: Math.max(...pauses)
    })
  }
}

/** `only` selects the rows without events (`load`), or those with events (`failover`). */
export async function measureHeadline(
  clusters: readonly Cluster[],
  plan: Plan,
  crashes: number,
  only?: string
): Promise<Run> {
  const run: Run = {}
  if (only !== 'failover') await addThroughput(run, clusters, plan)
  for (const cluster of clusters) {
    if (only !== 'failover') await addDeploys(run, cluster)
    if (only === 'load') continue
    for (const row of Object.keys(EVENT_ROWS)) await addEvents(run, cluster, row, row === 'kill' ? crashes : 1)
  }
  return run
}
