// `npm run bench -- clients`: its options, clients and brokers.

import { existsSync, mkdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { findKafka } from '../../kafka/launcher.ts'
import { OWN, STOCK } from '../client/names.ts'
import { announce, command } from '../command.ts'
import { restartWithReno } from '../congestion-control.ts'
import {
  chosen,
  count,
  failWith,
  listOf,
  MARKDOWN,
  number,
  ONLY,
  SYSTEM_NETWORK,
  text,
  type Values
} from '../options.ts'
import { clusterMakerOf } from '../subjects/cluster.ts'
import { SAME_FOR_BOTH } from '../subjects/launch.ts'
import type { Client } from './library.ts'
import { type Cluster, measureRow, type Plan, startClusters } from './measure.ts'
import { failureText, type Result, tableOf } from './results.ts'
import { ROUND_OPTIONS, roundPlanOf } from './round-options.ts'
import { PARTITIONS_PER_IDLE_CONSUMER, ROWS, type Row } from './rows.ts'

const OPTIONS = {
  only: ONLY,
  clients: text(
    'NAME,NAME',
    'kafkajs, moldau/kafkajs, @platformatic/kafka, node-rdkafka, or a directory with another build\n' +
      'of moldau (those of the first four that are installed)'
  ),
  packages: text('DIR', 'the directory in which @platformatic/kafka and node-rdkafka are installed', '.'),
  brokers: text('NAME,NAME', 'three nodes of each: moldau, kafka, or a directory with another build', 'moldau'),
  ...ROUND_OPTIONS,
  idle: number('duration of the only round of the row idle, in seconds', 36, { least: 0.1 }),
  'idle-consumers': count(`consumers in that row, with ${PARTITIONS_PER_IDLE_CONSUMER} partitions each`, 50),
  profile: text('DIR', 'write a CPU profile of each row and client, and print its most expensive functions'),
  'system-network': SYSTEM_NETWORK,
  markdown: MARKDOWN
}

const OWN_BUILD = resolve(import.meta.dirname, '../../../build')
const OTHERS = new Map<string, Client['api']>([
  ['@platformatic/kafka', 'platformatic'],
  ['node-rdkafka', 'rdkafka']
])

const NOTES = `Needs Linux. A run with two clients takes about 10 minutes.

  to kafkajs            the figure per second, divided by that of stock kafkajs
  CPU us, brokers us    microseconds of CPU per record, in the client's process and in all brokers
  cores, peak MB        CPU use and peak resident memory of the client's process
  delay ms              the 99th percentile of its event-loop delay
  p50 ms, p99           the latency of a send

${listOf(ROWS)}`

export function entryOf(name: string, directory: string): string | undefined {
  try {
    return createRequire(resolve(directory, 'package.json')).resolve(name)
  } catch {
    return undefined
  }
}

export function clientOf(name: string, packages: string): Client {
  if (name === STOCK) return { name, api: 'kafkajs', entry: entryOf(name, OWN_BUILD)! }
  const api = OTHERS.get(name)
  if (api !== undefined) {
    const entry =
      entryOf(name, packages) ?? failWith(`${name} is not installed in ${resolve(packages)}; see --packages`)
    return { name, api, entry }
  }
  const entry = resolve(name === OWN ? OWN_BUILD : name, 'bin/kafkajs.cjs')
  if (!existsSync(entry)) failWith(`no client or directory with a build is called ${name}; --help lists them`)
  return { name, api: 'kafkajs', entry }
}

function clientsOf(values: Values<typeof OPTIONS>): Client[] {
  const installed = [...OTHERS.keys()].filter(name => entryOf(name, values.packages) !== undefined)
  const names = new Set(values.clients?.split(',') ?? [STOCK, OWN, ...installed])
  return [...names].map(name => clientOf(name, values.packages))
}

function planOf(values: Values<typeof OPTIONS>): Plan {
  return {
    ...roundPlanOf(values),
    clients: clientsOf(values),
    idleConsumers: values['idle-consumers'],
    idleSeconds: values.idle,
    profileDirectory: values.profile
  }
}

async function measureAll(clusters: readonly Cluster[], rows: readonly Row[], plan: Plan): Promise<Result[]> {
  const results: Result[] = []
  for (const row of rows) {
    const failed = (error: Error): Result[] => [
      { row, client: 'all clients', cluster: 'all clusters', rounds: [], failure: error.message }
    ]
    results.push(...(await measureRow(clusters, row, plan).catch(failed)))
    announce(`${row.name} is done`)
  }
  return results
}

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const brokers = [...new Set(values.brokers.split(','))]
  const rows = chosen('row', ROWS, values.only)
  const plan = planOf(values)
  const kafka = brokers.includes('kafka') ? findKafka() : undefined
  const subjects = brokers.map(name => clusterMakerOf(name, kafka, SAME_FOR_BOTH)())
  if (!values['system-network']) await restartWithReno(kafka)
  if (values.profile !== undefined) mkdirSync(values.profile, { recursive: true })
  try {
    const clusters = await startClusters(subjects)
    const results = await measureAll(clusters, rows, plan)
    const failed = results.filter(each => each.failure !== undefined)
    const failures = failed.map(failureText)
    const setUp = `Three nodes of ${brokers.join(' and of ')}; Node.js ${process.versions.node}.`
    const notes = subjects.flatMap(each => each.takeNotes!())
    console.log([tableOf(results, values.markdown), '', setUp, ...notes, ...failures].join('\n'))
    return failed.length > 0 ? 1 : 0
  } finally {
    for (const each of subjects) await each.end()
  }
}

export const benchClients = command({
  usage: 'npm run bench -- clients [options]',
  options: OPTIONS,
  notes: NOTES,
  needsLinux: true,
  run
})
