// `npm run bench -- headline`: measures what a Node.js application gets from Apache Kafka and from moldau, in one run.
import { readFileSync, writeFileSync } from 'node:fs'
import { VERSION } from '../../../broker/version.ts'
import { findKafka, KAFKA_PREREQUISITES } from '../../kafka/launcher.ts'
import { clientOf as applicationOf } from '../application/clients.ts'
import { SERIES } from '../application/events.ts'
import { isWrong, resultText } from '../application/results.ts'
import { playRound, type Result, USUAL_PAUSE_MS } from '../application/round.ts'
import { announce, failWith, numberOf, valuesOf, WARM_OPTIONS, warmOptionsOf } from '../command.ts'
import { restartWithReno } from '../congestion-control.ts'
import { clientOf } from '../node-clients/command.ts'
import { OWN, STOCK } from '../node-clients/library.ts'
import { measureRow, type Plan } from '../node-clients/measure.ts'
import { tableOf as detailsOf } from '../node-clients/results.ts'
import { ROWS } from '../node-clients/rows.ts'
import { kafkaClusterOf, moldauClusterOf } from '../subjects/cluster.ts'
import { SAME_FOR_BOTH } from '../subjects/launch.ts'
import { figureOf } from '../summary.ts'
import type { Nodes } from '../workload.ts'
import { chartOf } from './chart.ts'
import { brokerLinesOf, COLUMNS, type Line, tableOf } from './figures.ts'

const OPTIONS = {
  goals: { type: 'string' },
  chart: { type: 'string' },
  ...WARM_OPTIONS,
  rounds: { type: 'string', default: '5' },
  seconds: { type: 'string', default: '1.5' },
  backlog: { type: 'string', default: '1500000' },
  crashes: { type: 'string', default: '3' },
  help: { type: 'boolean', short: 'h', default: false }
} as const

const HELP = `npm run bench -- headline [options]

  --goals FILE          add rows for one node from this output of \`npm run --silent bench -- goals --json\`
  --chart FILE          draw the table as an SVG image
  --warm N              seconds of load for each column before each row (default: until the brokers' CPU cost has
                        stopped falling)
  --warm-limit N        the longest warm-up of a new cluster, in seconds (240); a quarter of it for later ones
  --rounds N            rounds of each row and column (5)
  --seconds N           duration of a round (1.5)
  --backlog N           records in a backlog (1500000)
  --crashes N           how many times a node of each cluster is killed (3)

Prints medians for three columns: ${COLUMNS.join(', ')}.
Needs Linux. A run takes about 15 minutes.`

/** By the name of the row in `clients`. */
const CLIENT_ROWS = {
  batches: 'produce, 200 records per send',
  singles: 'produce, 256 concurrent single records',
  latency: 'produce, one record at a time',
  backlog: 'consume a backlog',
  replay: 'replay a topic'
}

async function throughputLines(kafka: Nodes, moldau: Nodes, plan: Plan): Promise<Line[]> {
  const clients = [STOCK, OWN, OWN].map((name, column) => ({ ...clientOf(name, '.'), name: COLUMNS[column]! }))
  const clusters = [
    { nodes: kafka, clients: clients.slice(0, 2) },
    { nodes: moldau, clients: clients.slice(2) }
  ]
  const lines: Line[] = []
  for (const [name, what] of Object.entries(CLIENT_ROWS)) {
    const results = await measureRow(clusters, ROWS.find(row => row.name === name)!, plan)
    const failed = results.find(each => each.failure !== undefined)
    if (failed !== undefined) throw new Error(`${name} failed for ${failed.client}: ${failed.failure}`)
    announce(`${name} is done\n${detailsOf(results, false)}`)
    const medianOf = (column: number) => figureOf(results[column]!.rounds.map(each => each.perSecond)).median
    lines.push({ what, unit: 'records/s', values: [medianOf(0), medianOf(1), medianOf(2)] })
  }
  return lines
}

/** Returns each client's median of the longest delay between a send and its handler, in seconds. */
async function pausesOn(nodes: Nodes, names: readonly string[], crashes: number): Promise<number[]> {
  const clients = await Promise.all(names.map(applicationOf))
  const events = Array.from({ length: crashes }, () => SERIES.get('kill')![0]!)
  const results: Result[] = []
  for await (const result of playRound(nodes, { events, clients, pauseMs: USUAL_PAUSE_MS })) {
    if (result.event.name !== 'kill') continue
    const text = `kill -9, ${result.client} on ${nodes.isKafka ? 'Kafka' : 'moldau'}: ${resultText(result)}`
    if (!nodes.isKafka && isWrong(result)) throw new Error(text)
    announce(text)
    results.push(result)
  }
  return names.map(name => {
    const own = results.filter(each => each.client === name)
    return figureOf(own.map(each => each.longestDelayMs / 1000)).median
  })
}

async function pauseLine(kafka: Nodes, moldau: Nodes, crashes: number): Promise<Line> {
  const [onMoldau] = await pausesOn(moldau, [OWN], crashes)
  const [stock, onKafka] = await pausesOn(kafka, [STOCK, OWN], crashes)
  return { what: 'pause after a broker crashes', unit: 's', values: [stock!, onKafka!, onMoldau!] }
}

function readBrokerLines(file: string): Line[] {
  try {
    return brokerLinesOf(readFileSync(file, 'utf8'))
  } catch (error) {
    return failWith(`--goals cannot use ${file}: ${(error as Error).message}`)
  }
}

/** Returns the exit status. */
export async function benchHeadline(args: string[]): Promise<number> {
  const values = valuesOf(args, OPTIONS)
  if (values.help) {
    console.log(HELP)
    return 0
  }
  const plan: Plan = {
    ...warmOptionsOf(values),
    rounds: numberOf(values, 'rounds', 1),
    seconds: numberOf(values, 'seconds', 0.01),
    backlog: numberOf(values, 'backlog', 1000),
    idleConsumers: 0,
    idleSeconds: 0,
    profileDirectory: undefined
  }
  const crashes = numberOf(values, 'crashes', 1)
  const brokerLines = values.goals === undefined ? [] : readBrokerLines(values.goals)
  if (process.platform !== 'linux') failWith('headline needs Linux')
  const program = findKafka() ?? failWith(KAFKA_PREREQUISITES)
  await restartWithReno(program)
  const subjects = [kafkaClusterOf('kafka', program, []), moldauClusterOf('moldau', SAME_FOR_BOTH)] as const
  try {
    const kafka = await subjects[0].nodes!()
    const moldau = await subjects[1].nodes!()
    const lines = await throughputLines(kafka, moldau, plan)
    lines.push(await pauseLine(kafka, moldau, crashes), ...brokerLines)
    const versions = `moldau ${VERSION}, Apache Kafka ${process.env.KAFKA_VERSION}, Node.js ${process.versions.node}`
    const caption = `${versions}. Default durability: only moldau fsyncs before it acknowledges.`
    console.log([tableOf(lines), '', caption, ...subjects[1].takeNotes!()].join('\n'))
    if (values.chart !== undefined) writeFileSync(values.chart, chartOf(lines, caption))
    return 0
  } catch (error) {
    console.error(`bench: ${(error as Error).message}`)
    return 1
  } finally {
    for (const each of subjects) await each.end()
  }
}
