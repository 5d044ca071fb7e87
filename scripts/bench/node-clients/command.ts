// `npm run bench -- clients`: its options, clients and brokers.

import { existsSync, mkdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { findKafka, KAFKA_PREREQUISITES } from '../../kafka/launcher.ts'
import { OWN, STOCK } from '../client/names.ts'
import { announce, chosen, failWith, numberOf, valuesOf } from '../command.ts'
import { restartWithReno } from '../congestion-control.ts'
import { kafkaClusterOf, moldauClusterOf } from '../subjects/cluster.ts'
import { SAME_FOR_BOTH } from '../subjects/launch.ts'
import type { Client } from './library.ts'
import { type Cluster, measureRow, type Plan } from './measure.ts'
import { type Result, tableOf } from './results.ts'
import { ROUND_OPTIONS, roundHelpOf, roundPlanOf } from './round-options.ts'
import { PARTITIONS_PER_IDLE_CONSUMER, ROWS, type Row } from './rows.ts'

const OPTIONS = {
  only: { type: 'string' },
  clients: { type: 'string' },
  packages: { type: 'string', default: '.' },
  brokers: { type: 'string', default: 'moldau' },
  ...ROUND_OPTIONS,
  idle: { type: 'string', default: '36' },
  'idle-consumers': { type: 'string', default: '50' },
  profile: { type: 'string' },
  'system-network': { type: 'boolean', default: false },
  markdown: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false }
} as const

const OWN_BUILD = resolve(import.meta.dirname, '../../..')
const OTHERS = new Map<string, Client['api']>([
  ['@platformatic/kafka', 'platformatic'],
  ['node-rdkafka', 'rdkafka']
])

const HELP = `npm run bench -- clients [options]

  --only NAME,NAME      run only these rows
  --clients NAME,NAME   kafkajs, moldau/kafkajs, @platformatic/kafka, node-rdkafka, or a directory with another build of
                        moldau (those of the first four that are installed)
  --packages DIR        the directory in which @platformatic/kafka and node-rdkafka are installed
  --brokers NAME        three nodes of moldau or of kafka (moldau)
${roundHelpOf(OPTIONS)}
  --idle N              duration of the only round of the row idle, in seconds (36)
  --idle-consumers N    consumers in that row, with ${PARTITIONS_PER_IDLE_CONSUMER} partitions each (50)
  --profile DIR         write a CPU profile of each row and client, and print its most expensive functions
  --system-network      keep the system's congestion control, instead of Reno in a network namespace
  --markdown            print Markdown instead of a table

Needs Linux. A run with two clients takes about 10 minutes.

  to kafkajs            the figure per second, divided by that of stock kafkajs
  CPU us, brokers us    microseconds of CPU per record, in the client's process and in all brokers
  cores, peak MB        CPU use and peak resident memory of the client's process
  delay ms              the 99th percentile of its event-loop delay
  p50 ms, p99           the latency of a send

${ROWS.map(({ name, what }) => `  ${name.padEnd(21)} ${what}`).join('\n')}`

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

type Values = ReturnType<typeof valuesOf<typeof OPTIONS>>

function clientsOf(values: Values): Client[] {
  const installed = [...OTHERS.keys()].filter(name => entryOf(name, values.packages) !== undefined)
  const names = new Set(values.clients?.split(',') ?? [STOCK, OWN, ...installed])
  return [...names].map(name => clientOf(name, values.packages))
}

function planOf(values: Values): Plan {
  return {
    ...roundPlanOf(values),
    idleConsumers: Math.floor(numberOf(values, 'idle-consumers', 1)),
    idleSeconds: numberOf(values, 'idle', 0.1),
    profileDirectory: values.profile
  }
}

async function measureAll(cluster: Cluster, rows: readonly Row[], plan: Plan): Promise<Result[]> {
  const results: Result[] = []
  for (const row of rows) {
    const failed = (error: Error): Result[] => [{ row, client: 'all clients', rounds: [], failure: error.message }]
    results.push(...(await measureRow([cluster], row, plan).catch(failed)))
    announce(`${row.name} is done`)
  }
  return results
}

/** Returns the exit status. */
export async function benchClients(args: string[]): Promise<number> {
  const values = valuesOf(args, OPTIONS)
  if (values.help) {
    console.log(HELP)
    return 0
  }
  const { brokers } = values
  const rows = chosen('row', ROWS, values.only)
  const clients = clientsOf(values)
  const plan = planOf(values)
  if (brokers !== 'moldau' && brokers !== 'kafka') failWith(`--brokers takes moldau or kafka, not ${brokers}`)
  if (process.platform !== 'linux') failWith('clients needs Linux')
  const kafka = brokers === 'kafka' ? (findKafka() ?? failWith(KAFKA_PREREQUISITES)) : undefined
  if (!values['system-network']) await restartWithReno(kafka)
  if (values.profile !== undefined) mkdirSync(values.profile, { recursive: true })
  const cluster = kafka ? kafkaClusterOf(brokers, kafka, []) : moldauClusterOf(brokers, SAME_FOR_BOTH)
  try {
    const results = await measureAll({ nodes: await cluster.nodes!(), clients }, rows, plan)
    const failed = results.filter(each => each.failure !== undefined)
    const failures = failed.map(({ row, client, failure }) => `${row.name} failed for ${client}: ${failure}`)
    const setUp = `Three nodes of ${brokers}; Node.js ${process.versions.node}.`
    console.log([tableOf(results, values.markdown), '', setUp, ...cluster.takeNotes!(), ...failures].join('\n'))
    return failed.length > 0 ? 1 : 0
  } finally {
    await cluster.end()
  }
}
