// `npm run bench -- headline`: measures what a Node.js application gets from Apache Kafka and from moldau, in one run.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { VERSION } from '../../../broker/version.ts'
import { findKafka, KAFKA_PREREQUISITES } from '../../kafka/launcher.ts'
import { announce, command } from '../command.ts'
import { restartWithReno } from '../congestion-control.ts'
import { clientOf } from '../node-clients/command.ts'
import { type Plan, startClusters } from '../node-clients/measure.ts'
import { ROUND_OPTIONS, roundPlanOf } from '../node-clients/round-options.ts'
import { count, failWith, JSON_OUTPUT, number, text, type Values } from '../options.ts'
import { kafkaClusterOf, moldauClusterOf } from '../subjects/cluster.ts'
import { SAME_FOR_BOTH } from '../subjects/launch.ts'
import { chartOf } from './chart.ts'
import { CLIENTS, goalsTableOf, tableOf } from './figures.ts'
import { measureHeadline } from './measure.ts'

const OPTIONS = {
  only: text('load|failover', 'measure only the throughput and the deploys, or only the restart and the faults'),
  goals: text('FILE', 'add a table for one node from this output of `npm run --silent bench -- goals --json`'),
  chart: text('FILE', 'draw the table as an SVG image'),
  ...ROUND_OPTIONS,
  rounds: count(ROUND_OPTIONS.rounds.help, 5),
  seconds: number(ROUND_OPTIONS.seconds.help, 1.5, { least: 0.01 }),
  crashes: count('how many times a node of each cluster is killed; three kills include each coordinator', 3),
  json: JSON_OUTPUT
}

const NOTES = `Measures ${CLIENTS.join(' and ')} on both brokers. Needs Linux. A run takes about 30 minutes.`

/** Call `findKafka` first, which determines Kafka's version. */
export function versionsText(): string {
  return `moldau ${VERSION}, Apache Kafka ${process.env.KAFKA_VERSION} and Node.js ${process.versions.node}`
}

function readGoalsTable(file: string): string {
  try {
    return goalsTableOf(JSON.parse(readFileSync(file, 'utf8')))
  } catch (error) {
    return failWith(`--goals cannot use ${file}: ${(error as Error).message}`)
  }
}

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const plan: Plan = {
    ...roundPlanOf(values),
    clients: CLIENTS.map(name => clientOf(name, '.')),
    idleConsumers: 0,
    idleSeconds: 0,
    profileDirectory: undefined
  }
  if (![undefined, 'load', 'failover'].includes(values.only)) failWith('--only takes load or failover')
  if (values.json && values.goals !== undefined) failWith('--goals cannot be used with --json')
  const goalsTables = values.goals === undefined ? [] : [readGoalsTable(values.goals)]
  if (!existsSync(dirname(values.chart ?? '.'))) failWith(`the directory of ${values.chart} does not exist`)
  const program = findKafka() ?? failWith(KAFKA_PREREQUISITES)
  await restartWithReno(program)
  // Kafka's events come last, because a restarted JVM keeps the cores busy for a while.
  const subjects = [moldauClusterOf('moldau', SAME_FOR_BOTH), kafkaClusterOf('Kafka', program, [])]
  try {
    const clusters = await startClusters(subjects)
    const figures = await measureHeadline(clusters, plan, values.crashes, values.only)
    for (const note of subjects.flatMap(each => each.takeNotes!())) announce(note)
    if (values.json) console.log(JSON.stringify(figures, null, 2))
    else console.log([tableOf([figures]), ...goalsTables, versionsText()].join('\n\n'))
    if (values.chart !== undefined) writeFileSync(values.chart, chartOf([figures], versionsText()))
    return 0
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
