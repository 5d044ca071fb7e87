// `npm run bench -- headline`: measures what a Node.js application gets from Apache Kafka and from moldau, in one run.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { VERSION } from '../../../broker/version.ts'
import { findKafka, KAFKA_PREREQUISITES } from '../../kafka/launcher.ts'
import { clientOf as applicationOf } from '../application/clients.ts'
import { SERIES } from '../application/events.ts'
import { countsText, isWrong, resultText, sumOf } from '../application/results.ts'
import { playRound, type Result, USUAL_PAUSE_MS } from '../application/round.ts'
import { OWN, STOCK } from '../client/names.ts'
import { announce, command } from '../command.ts'
import { restartWithReno } from '../congestion-control.ts'
import { clientOf } from '../node-clients/command.ts'
import { measureRow, type Plan } from '../node-clients/measure.ts'
import { tableOf as detailsOf } from '../node-clients/results.ts'
import { ROUND_OPTIONS, roundPlanOf } from '../node-clients/round-options.ts'
import { ROWS } from '../node-clients/rows.ts'
import { count, failWith, number, text, type Values } from '../options.ts'
import { kafkaClusterOf, moldauClusterOf } from '../subjects/cluster.ts'
import { SAME_FOR_BOTH } from '../subjects/launch.ts'
import { figureOf } from '../summary.ts'
import type { Nodes } from '../workload.ts'
import { chartOf } from './chart.ts'
import { brokerLinesOf, COLUMNS, type Line, tableOf } from './figures.ts'

const OPTIONS = {
  goals: text(
    'FILE',
    'add rows for one node from this output of `npm run --silent bench -- goals --json`,\n' +
      'which must be from the same machine and version, without --set'
  ),
  chart: text('FILE', 'draw the table as an SVG image'),
  ...ROUND_OPTIONS,
  rounds: count(ROUND_OPTIONS.rounds.help, 5),
  seconds: number(ROUND_OPTIONS.seconds.help, 1.5, { least: 0.01 }),
  crashes: count('how many times a node of each cluster is killed', 3)
}

const NOTES = `Prints medians for three columns: ${COLUMNS.join(', ')}.
Needs Linux. A run takes about 20 minutes.`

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

/** The median of the longest delay between a send and its handler, in seconds. It omits records that never arrive, so
 *  a note counts them. NaN if the application has stopped working. */
async function pauseOf(nodes: Nodes, client: string, crashes: number, notes: string[]): Promise<number> {
  const clients = [await applicationOf(client)]
  const events = Array.from({ length: crashes }, () => SERIES.get('kill')![0]!)
  const column = `${client} on ${nodes.isKafka ? 'Kafka' : 'moldau'}`
  const results: Result[] = []
  try {
    for await (const result of playRound(nodes, { events, clients, pauseMs: USUAL_PAUSE_MS })) {
      if (!nodes.isKafka && isWrong(result)) throw new Error(resultText(result))
      announce(`${column}, ${result.event.name}: ${resultText(result)}`)
      results.push(result)
    }
  } catch (error) {
    notes.push(`${column} failed after a crash: ${(error as Error).message}`)
    return Number.NaN
  }
  const kills = results.filter(each => each.event.name === 'kill')
  notes.push(`${column} during the crashes: ${countsText(sumOf(kills))}`)
  return figureOf(kills.map(each => each.longestDelayMs / 1000)).median
}

async function pauseLine(kafka: Nodes, moldau: Nodes, crashes: number, notes: string[]): Promise<Line> {
  const onMoldau = await pauseOf(moldau, OWN, crashes, notes)
  const onKafka = await pauseOf(kafka, OWN, crashes, notes)
  const stock = await pauseOf(kafka, STOCK, crashes, notes)
  return { what: 'pause after kill -9 of a broker', unit: 's', values: [stock, onKafka, onMoldau] }
}

function readBrokerLines(file: string): Line[] {
  try {
    return brokerLinesOf(readFileSync(file, 'utf8'))
  } catch (error) {
    return failWith(`--goals cannot use ${file}: ${(error as Error).message}`)
  }
}

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const plan: Plan = {
    ...roundPlanOf(values),
    idleConsumers: 0,
    idleSeconds: 0,
    profileDirectory: undefined
  }
  const brokerLines = values.goals === undefined ? [] : readBrokerLines(values.goals)
  if (!existsSync(dirname(values.chart ?? '.'))) failWith(`the directory of ${values.chart} does not exist`)
  const program = findKafka() ?? failWith(KAFKA_PREREQUISITES)
  await restartWithReno(program)
  const subjects = [kafkaClusterOf('kafka', program, []), moldauClusterOf('moldau', SAME_FOR_BOTH)] as const
  try {
    const kafka = await subjects[0].nodes!()
    const moldau = await subjects[1].nodes!()
    const lines = await throughputLines(kafka, moldau, plan)
    const notes: string[] = []
    const pause = await pauseLine(kafka, moldau, values.crashes, notes)
    const isComplete = !pause.values.includes(Number.NaN)
    if (isComplete) lines.push(pause)
    lines.push(...brokerLines)
    const versions = `moldau ${VERSION}, Apache Kafka ${process.env.KAFKA_VERSION}, Node.js ${process.versions.node}`
    const caption = `${versions}. Default durability: only moldau fsyncs before it acknowledges.`
    console.log([tableOf(lines), '', caption, ...notes, ...subjects[1].takeNotes!()].join('\n'))
    if (values.chart !== undefined) writeFileSync(values.chart, chartOf(lines, caption))
    return isComplete ? 0 : 1
  } catch (error) {
    console.error(`bench: ${(error as Error).message}`)
    return 1
  } finally {
    for (const each of subjects) await each.end()
  }
}

export const benchHeadline = command({
  usage: 'npm run bench -- headline [options]',
  options: OPTIONS,
  notes: NOTES,
  needsLinux: true,
  run
})
