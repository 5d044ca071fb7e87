// `npm run bench -- overload`: three brokers with a CPU limit get more sends than they can handle.
import { OWN, STOCK } from '../client/names.ts'
import { announce, command } from '../command.ts'
import { BUILD, chosen, count, failWith, MARKDOWN, number, text, type Values } from '../options.ts'
import { programIn } from '../subjects/cluster.ts'
import { linesOf } from '../table.ts'
import { Cluster, PARTITIONS } from './cluster.ts'
import { limitCpu } from './cpu-limit.ts'
import { PRODUCERS, Producers } from './producers.ts'
import { failOverAtLimit, offer, offerUntil, PATIENCE_SECONDS, type Step, saturate } from './steps.ts'

const OPTIONS = {
  only: text('NAME', `use only the timeouts of this client: ${STOCK} or ${OWN}`),
  cores: number('the CPU limit of each broker', 0.25, { least: 0.05 }),
  seconds: number('the length of a step; the highest load lasts three steps', 20, { least: 1 }),
  'in-flight': count('requests in flight on each connection', 5),
  build: BUILD,
  markdown: MARKDOWN
}

const CLIENTS = [
  { name: STOCK, version: 7, connectMs: 1000, requestMs: 30_000, deliveryMs: 30_000 },
  { name: OWN, version: 9, connectMs: 10_000, requestMs: 30_000, deliveryMs: 45_000 }
] as const

const HEAD = ['load', 'offered/s', 'acknowledged/s', 'of the peak', 'expired', 'p50 s', 'p99 s']

const NOTES = `Needs Linux and the permission to create control groups. ${PRODUCERS} producers send single records to ${PARTITIONS} partitions, at 0.5, 1, 2
and 5 times the capacity, and then at 0.5 again. At the end, the controller is killed while all brokers are at max.connections.
Each client takes about four minutes.`

/** Counts what should not happen without a fault. */
async function changesIn(cluster: Cluster): Promise<Record<string, number>> {
  return {
    verdicts: cluster.events('broker-degraded'),
    elections: cluster.events('metadata-quorum-leader'),
    'ISR changes': await cluster.isrChanges(),
    'leader changes': (await cluster.partitions()).reduce((sum, each) => sum + each.leaderEpoch, 0)
  }
}

const timeOf = (seconds: number, digits = 0): string =>
  Number.isFinite(seconds) ? `${seconds.toFixed(digits)} s` : `over ${PATIENCE_SECONDS} s`

function rowsOf(steps: readonly (readonly [number, Step])[], capacity: number): string[][] {
  const peak = Math.max(capacity, ...steps.map(([, step]) => step.perSecond))
  return steps.map(([load, { perSecond, expired, latencies }]) => [
    `${load}×`,
    (load * capacity).toFixed(0),
    perSecond.toFixed(0),
    `${Math.round((100 * perSecond) / peak)}%`,
    String(expired),
    ...[0.5, 0.99].map(quantile => (latencies.at(quantile) / 1000).toFixed(2))
  ])
}

async function measure(
  cluster: Cluster,
  producers: Producers,
  seconds: number,
  isMarkdown: boolean
): Promise<string[]> {
  const before = await changesIn(cluster)
  const capacity = (await saturate(producers, seconds / 2)).perSecond
  const steps: [number, Step][] = []
  for (const load of [0.5, 1, 2, 5, 5, 5]) steps.push([load, await offer(producers, load * capacity, seconds)])
  const normalMs = 2 * steps[0]![1].latencies.at(0.99)
  const backlog = await offerUntil(producers, capacity / 2, () => !producers.hasBacklog)
  const recovery = await offerUntil(producers, capacity / 2, step => step.latencies.at(0.99) <= normalMs)
  steps.push([0.5, await offer(producers, capacity / 2, seconds / 2)])
  const changes = Object.entries(await changesIn(cluster)).map(([name, count]) => `${count - before[name]!} ${name}`)
  const failover = await failOverAtLimit(cluster, producers)
  return [
    ...linesOf(HEAD, rowsOf(steps, capacity), isMarkdown),
    '',
    `without a fault: ${changes.join(', ')}`,
    `the producers' backlog ended after ${timeOf(backlog)}, and p99 was within twice its first value ${timeOf(recovery)} later`,
    `failover at the connection limit: ${timeOf(failover, 1)}`
  ]
}

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const { cores, seconds, 'in-flight': inFlight } = values
  for (const client of chosen('client', CLIENTS, values.only)) {
    announce(`measuring with the timeouts of ${client.name}`)
    const cluster = await Cluster.start(programIn(values.build))
    const producers = new Producers(cluster, { ...client, inFlight })
    // Under the limit, the brokers would take minutes to warm up.
    await saturate(producers, seconds)
    try {
      for (const pid of cluster.nodes.pids) limitCpu(pid, cores)
    } catch (error) {
      failWith(`overload needs the permission to create control groups: ${(error as Error).message}`)
    }
    const lines = await measure(cluster, producers, seconds, values.markdown)
    const { deaths } = cluster.nodes
    console.log(['', `Timeouts of ${client.name}`, '', ...lines, ...deaths].join('\n'))
    producers.close()
    await cluster.end()
    if (deaths.length > 0) return 1
  }
  return 0
}

export const benchOverload = command({
  usage: 'npm run bench -- overload [options]',
  options: OPTIONS,
  notes: NOTES,
  needsLinux: true,
  run
})
