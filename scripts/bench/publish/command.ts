// `npm run bench -- publish`: measures every published figure, and writes the tables and the charts.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, cpus } from 'node:os'
import { join, resolve } from 'node:path'
import { text as readText } from 'node:stream/consumers'
import { VERSION } from '../../../broker/version.ts'
import { findKafka, KAFKA_PREREQUISITES } from '../../kafka/launcher.ts'
import { withMarkedText } from '../../marked-text.ts'
import { announce, command } from '../command.ts'
import { PEER_OPTIONS } from '../durable/command.ts'
import { chartOf } from '../headline/chart.ts'
import { versionsText } from '../headline/command.ts'
import { count, failWith, flag, listOf, type Values } from '../options.ts'
import type { Run } from '../runs.ts'
import { atWorst } from '../subjects/launch.ts'
import { APPLICATION, FAILOVER } from './application.ts'
import { DURABLE } from './durable.ts'
import { ONE_NODE } from './one-node.ts'
import type { Part } from './part.ts'
import { QUEUES } from './queues.ts'
import { RENTED } from './rented.ts'
import { SIZING } from './sizing.ts'
import { summaryOf } from './summary.ts'

/** The first fails at once if a peer is missing. */
const PARTS = [DURABLE, SIZING, APPLICATION, FAILOVER, ONE_NODE, RENTED, QUEUES]
const PROJECT = resolve(import.meta.dirname, '../../..')
const BENCH = resolve(import.meta.dirname, '../../bench.ts')
const PAGE = 'docs/reference/performance.md'
const SAVED = join(PROJECT, '.work/published')

const OPTIONS = {
  runs: count('runs of each benchmark, each with new brokers', 3),
  failover: flag('renew only the table and the chart of restarts and failures'),
  durable: flag('renew only the tables of other logs and job queues'),
  ...PEER_OPTIONS,
  resume: flag('keep the results in .work/published, and measure only those that are missing')
}

const NOTES = `Writes README.md, docs/reference/performance.md and its charts when all runs are complete.
Needs Linux, Apache Kafka, a C compiler and the peers of durable. A run takes about an hour, and consists of these benchmarks:

${listOf(PARTS.map(part => ({ name: part.name, what: part.arguments })))}`

function machineText(part: Part): string {
  const versions = part === DURABLE ? `moldau ${VERSION} and Node.js ${process.versions.node}` : versionsText()
  return `${versions}, on ${availableParallelism()} cores of ${cpus()[0]?.model}`
}

/** Each benchmark has a process of its own, because it sets up its own network namespace. */
async function measure(part: Part, peerFlags: readonly string[]): Promise<Run> {
  const words = [BENCH, ...part.arguments.split(' '), ...(part === DURABLE ? peerFlags : []), '--json']
  const child = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] })
  const cancel = atWorst(() => child.kill('SIGTERM'))
  const [output, [status]] = await Promise.all([readText(child.stdout), once(child, 'exit')]).finally(cancel)
  if (status !== 0) throw new Error(`the benchmark ${part.name} has failed`)
  return JSON.parse(output)
}

async function savedOrMeasured(part: Part, number: number, peerFlags: readonly string[]): Promise<Run> {
  const file = join(SAVED, `${part.name}-${number}.json`)
  const origin = `${part.arguments}; ${machineText(part)}`
  if (existsSync(file)) {
    const saved = JSON.parse(readFileSync(file, 'utf8'))
    return saved.origin === origin
      ? saved.figures
      : failWith(`--resume cannot use ${file}, which is from ${saved.origin}`)
  }
  announce(`${part.name}, run ${number}`)
  const figures = await measure(part, peerFlags)
  // This throws if a row has failed, so that an incomplete run is not saved.
  announce(`${part.name} is done\n${Object.values(part.tablesOf([figures])).join('\n\n')}`)
  writeFileSync(file, JSON.stringify({ origin, figures }))
  return figures
}

function writePage(path: string, texts: Record<string, string>): void {
  let page = readFileSync(join(PROJECT, path), 'utf8')
  for (const [mark, text] of Object.entries(texts)) page = withMarkedText(page, mark, text)
  writeFileSync(join(PROJECT, path), page)
}

/** Each of these tables has its own caption and chart, because their versions can differ. */
const HEADLINES = new Map([
  [APPLICATION, { mark: 'headline', chart: 'docs/performance.svg', one: 'One run', several: 'Median (and range) of' }],
  [
    FAILOVER,
    { mark: 'failover', chart: 'docs/failover.svg', one: 'Longest pause in one run', several: 'Longest pause in' }
  ]
])

function publish(part: Part, runs: readonly Run[]): void {
  const tables = part.tablesOf(runs)
  const headline = HEADLINES.get(part)
  if (headline !== undefined) {
    const { mark, chart, one, several } = headline
    const what = runs.length === 1 ? one : `${several} ${runs.length} runs`
    tables[mark] += `\n\n${what} with ${machineText(part)}. Counts of records are totals.`
    writeFileSync(join(PROJECT, chart), chartOf(runs, `Three nodes. ${versionsText()}.`))
  }
  if (part === DURABLE) {
    const what = runs.length === 1 ? 'One run' : `Median (and range) of ${runs.length} runs`
    tables[part.name] += `\n\n${what} with ${machineText(part)}.`
  }
  writePage(PAGE, tables)
}

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const { runs, failover, durable, resume, packages, servers } = values
  const selected = [durable && DURABLE, failover && FAILOVER].filter(part => part !== false)
  const parts = selected.length > 0 ? selected : PARTS
  if (parts.some(part => part !== DURABLE) && findKafka() === undefined) failWith(KAFKA_PREREQUISITES)
  if (!resume) rmSync(SAVED, { recursive: true, force: true })
  mkdirSync(SAVED, { recursive: true })
  const peerFlags = ['--packages', packages, ...(servers === undefined ? [] : ['--servers', servers])]
  const results = new Map(parts.map((part): [Part, Run[]] => [part, []]))
  try {
    for (let number = 1; number <= runs; number++) {
      for (const [part, ofPart] of results) ofPart.push(await savedOrMeasured(part, number, peerFlags))
    }
    for (const [part, ofPart] of results) publish(part, ofPart)
    writePage('README.md', { summary: summaryOf(readFileSync(join(PROJECT, PAGE), 'utf8')) })
    return 0
  } catch (error) {
    console.error(`bench: ${(error as Error).message}; --resume continues from here`)
    return 1
  }
}

export const benchPublish = command({
  usage: 'npm run bench -- publish [options]',
  options: OPTIONS,
  notes: NOTES,
  needsLinux: true,
  run
})
