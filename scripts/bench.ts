// `npm run bench`: compares the cost of several brokers. A separate process (bench/load/load.ts) sends the requests. This
// process starts all other processes, decides which broker is measured next, and prints the results. `--help` lists the
// options. A first argument such as `goals` or `cluster` selects another benchmark.
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { benchCluster } from './bench/cluster.ts'
import { failWith, listOf, progress, rowsOf, runRows, WARM_OPTIONS, warmOptionsOf } from './bench/command.ts'
import { restartWithReno } from './bench/congestion-control.ts'
import { benchDeploy } from './bench/deploy/command.ts'
import { benchGoals } from './bench/goals.ts'
import { benchHalfBroken } from './bench/half-broken/command.ts'
import { benchHeadline } from './bench/headline/command.ts'
import { benchClients } from './bench/node-clients/command.ts'
import { benchOverload } from './bench/overload/command.ts'
import { profile } from './bench/profile.ts'
import { benchQueues } from './bench/queues/command.ts'
import { benchRented } from './bench/rented/command.ts'
import { reportOf } from './bench/report.ts'
import { ALIASES, ROWS } from './bench/rows/index.ts'
import type { RunOptions } from './bench/run.ts'
import {
  DEFAULT_DIRECTORY,
  FLOOR_MODES,
  floorOf,
  kafkaOf,
  moldauOf,
  runningAt,
  type Subject
} from './bench/subjects/subject.ts'
import { benchTurns } from './bench/turns/command.ts'
import { findKafka, KAFKA_PREREQUISITES } from './kafka/launcher.ts'

if (process.argv[2] === 'cluster' || process.argv[2] === 'goals') {
  await (process.argv[2] === 'cluster' ? benchCluster : benchGoals)(process.argv.slice(3))
  process.exit(0)
}

if (process.argv[2] === 'headline') process.exit(await benchHeadline(process.argv.slice(3)))
if (process.argv[2] === 'clients') process.exit(await benchClients(process.argv.slice(3)))
if (process.argv[2] === 'turns') process.exit(await benchTurns(process.argv.slice(3)))
if (process.argv[2] === 'deploy') process.exit(await benchDeploy(process.argv.slice(3)))
if (process.argv[2] === 'overload') process.exit(await benchOverload(process.argv.slice(3)))
if (process.argv[2] === 'queues') process.exit(await benchQueues(process.argv.slice(3)))
if (process.argv[2] === 'half-broken') process.exit(await benchHalfBroken(process.argv.slice(3)))
if (process.argv[2] === 'rented') process.exit(await benchRented(process.argv.slice(3)))

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    bootstrap: { type: 'string' },
    pid: { type: 'string' },
    build: { type: 'string' },
    against: { type: 'string' },
    'against-pid': { type: 'string' },
    kafka: { type: 'string' },
    floor: { type: 'boolean', default: false },
    seconds: { type: 'string' },
    rounds: { type: 'string' },
    ...WARM_OPTIONS,
    'warm-memory': { type: 'string', default: '0' },
    quick: { type: 'boolean', default: false },
    only: { type: 'string' },
    set: { type: 'string', multiple: true, default: [] },
    directory: { type: 'string', default: DEFAULT_DIRECTORY },
    'crash-gb': { type: 'string' },
    idle: { type: 'string' },
    'system-network': { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
    markdown: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false }
  }
})

const HELP = `npm run bench -- [options]             measure a single broker
npm run bench -- profile ROW [options]  record a CPU profile and count system calls for one row (one benchmark)
npm run bench -- headline [options]     measure the README's table, and draw its chart; see headline --help
npm run bench -- cluster [options]      measure three brokers; see cluster --help
npm run bench -- clients [options]      compare moldau/kafkajs with other Node.js clients; see clients --help
npm run bench -- turns [options]        measure the longest turns of the event loop; see turns --help
npm run bench -- deploy [options]       measure the pauses in a rolling deploy of consumers; see deploy --help
npm run bench -- overload [options]     measure three brokers with more load than they can handle; see overload --help
npm run bench -- queues [options]       measure moldau/queue with order, delays and retries; see queues --help
npm run bench -- half-broken [options]  measure three brokers of which one has partly failed; see half-broken --help
npm run bench -- rented [options]       measure three brokers with simulated cloud latency; see rented --help
npm run bench -- goals [options]        measure moldau's goals beside Apache Kafka's defaults; see goals --help

  --only NAME,NAME      run only these rows or groups; "table" selects the rows with goals
  --against OTHER       also measure a second broker: kafka, HOST:PORT, or a directory with another build of moldau
  --against-pid N,N     the process ids of the broker at --against HOST:PORT
  --build DIR           the build of moldau to measure (default: the build that contains this script)
  --bootstrap HOST:PORT --pid N,N   measure a running broker instead; it keeps its own durability settings
  --kafka PROGRAM       the program that starts Apache Kafka (default: scripts/kafka/kafka.sh)
  --floor               also measure processes that only move the bytes, to show the limit of the machine
  --seconds N --rounds N   seconds per round, and rounds (3, 3)
  --warm N              warm up for N seconds before each row, and Apache Kafka for 3 to 9 times as long (default:
                        each broker until its CPU cost has stopped falling)
  --warm-limit N        the longest warm-up of a new broker, in seconds (240); a quarter of it for its later rows
  --system-network      keep the system's congestion control, instead of Reno for all in a network namespace
  --warm-memory GB      before each round, write and delete a file of this size: for virtual machines on which
                        memory that was not used recently is slow
  --quick               1 round of 1 second, and less data
  --set KEY=VALUE       a setting of moldau; may be repeated
  --directory DIR       the directory for the brokers' data during the run
  --crash-gb N          size of the log in the row crash (10; --quick: 0.5)
  --idle N              seconds without requests in the rows with 1,000 and 10,000 partitions (10; --quick: 2)
  --json, --markdown    print JSON or Markdown instead of a table

CPU, memory and disk figures are for the broker's processes, as the operating system reports them. A ratio is the first
broker's figure divided by the second's: the first broker is better if a throughput is above 1 or a cost is below 1. "load" is
the CPU use of the load generator: if it is near 1, the generator is the bottleneck, not the broker.
`

if (values.help) {
  console.log(`${HELP}\n${listOf(ROWS)}`)
  process.exit(0)
}

function pidsOf(text: string | undefined): number[] {
  return text === undefined ? [] : text.split(',').map(Number)
}

const place = { set: values.set, kafka: values.kafka ?? findKafka(), directory: resolve(values.directory) }

function first(): Subject {
  if (values.bootstrap !== undefined) return runningAt(values.bootstrap, pidsOf(values.pid))
  return moldauOf('moldau', values.build ?? resolve(import.meta.dirname, '..'), place)
}

function second(): Subject[] {
  const { against } = values
  if (against === undefined) return []
  if (against === 'kafka') {
    const kafka = kafkaOf(place)
    if (kafka !== null) return [kafka]
    console.error(
      `bench: Apache Kafka is skipped. ${values.kafka === undefined ? KAFKA_PREREQUISITES : `${values.kafka} was not found`}`
    )
    return []
  }
  if (existsSync(join(against, 'broker')) || existsSync(join(against, 'bin'))) {
    return [moldauOf(against, against, { ...place, set: [] })]
  }
  if (!/:\d+$/.test(against)) failWith(`--against takes kafka, HOST:PORT or a directory with a build, not ${against}`)
  return [runningAt(against, pidsOf(values['against-pid']))]
}

const options: RunOptions = {
  seconds: Number(values.seconds ?? (values.quick ? 1 : 3)),
  rounds: Number(values.rounds ?? (values.quick ? 1 : 3)),
  ...warmOptionsOf({ ...values, warm: values.warm ?? (values.quick ? '0.3' : undefined) }),
  crashBytes: Number(values['crash-gb'] ?? (values.quick ? 0.5 : 10)) * 1e9,
  idleSeconds: Number(values.idle ?? (values.quick ? 2 : 10)),
  warmMemoryBytes: Number(values['warm-memory']) * 1e9,
  directory: place.directory,
  progress
}

if (!(options.warmMemoryBytes >= 0)) failWith(`--warm-memory takes a number of gigabytes, not ${values['warm-memory']}`)

// A network namespace would not reach a broker that already runs.
const hasRunningBroker = values.bootstrap !== undefined || /:\d+$/.test(values.against ?? '')
if (!values['system-network'] && !hasRunningBroker) {
  await restartWithReno(values.against === 'kafka' ? place.kafka : undefined)
}

if (positionals[0] === 'profile') {
  const [row, ...others] = rowsOf(ROWS, positionals[1] ?? failWith('profile takes the name of a row'), ALIASES)
  if (row === undefined || others.length > 0) failWith('profile takes one row')
  await profile(row, values.build ?? resolve(import.meta.dirname, '..'), place, options)
  process.exit(0)
}
if (positionals.length > 0) failWith(`unknown argument ${positionals[0]}; --help lists the commands`)
const floors = values.floor ? FLOOR_MODES.map(mode => floorOf(mode, place)) : []
const rows = rowsOf(ROWS, values.only, ALIASES)
const subjects = [first(), ...second(), ...floors]
const results = await runRows(rows, subjects, () => options)
const names = subjects.map(each => each.name)
console.log(reportOf(results, names, values))
process.exit(0)
