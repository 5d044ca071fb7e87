// `npm run bench`: compares the cost of several brokers. A separate process (bench/load/load.ts) sends the requests. This
// process starts all other processes, decides which broker is measured next, and prints the results. `--help` lists the
// options. A first argument such as `goals` or `cluster` selects another benchmark.
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { benchAge } from './bench/age/command.ts'
import { benchCluster } from './bench/cluster.ts'
import { command } from './bench/command.ts'
import { restartWithReno } from './bench/congestion-control.ts'
import { benchDeploy } from './bench/deploy/command.ts'
import { benchDistance } from './bench/distance/command.ts'
import { benchDurable } from './bench/durable/command.ts'
import { benchGoals } from './bench/goals.ts'
import { benchHalfBroken } from './bench/half-broken/command.ts'
import { benchHeadline } from './bench/headline/command.ts'
import { benchClients } from './bench/node-clients/command.ts'
import {
  BUILD,
  failWith,
  flag,
  JSON_OUTPUT,
  listOf,
  MARKDOWN,
  number,
  SET,
  SYSTEM_NETWORK,
  text,
  type Values,
  WARM_LIMIT
} from './bench/options.ts'
import { benchOverload } from './bench/overload/command.ts'
import { profile } from './bench/profile.ts'
import { benchPublish } from './bench/publish/command.ts'
import { benchQueues } from './bench/queues/command.ts'
import { benchRented } from './bench/rented/command.ts'
import { reportOf } from './bench/report.ts'
import { listByGroup, ROWS, rowsOf } from './bench/rows/index.ts'
import { type RunOptions, runRows } from './bench/run.ts'
import {
  DEFAULT_DIRECTORY,
  FLOOR_MODES,
  floorOf,
  kafkaOf,
  moldauOf,
  runningAt,
  type Subject,
  type SubjectOptions
} from './bench/subjects/subject.ts'
import { benchTurns } from './bench/turns/command.ts'
import { findKafka, KAFKA_PREREQUISITES } from './kafka/launcher.ts'

const COMMANDS = [
  { name: 'publish', run: benchPublish, what: 'measure all published figures, and write their tables and the chart' },
  { name: 'headline', run: benchHeadline, what: "measure the README's table once" },
  { name: 'goals', run: benchGoals, what: "measure moldau's goals beside Apache Kafka's defaults" },
  { name: 'cluster', run: benchCluster, what: 'measure three brokers' },
  { name: 'clients', run: benchClients, what: 'compare moldau/kafkajs with other Node.js clients' },
  { name: 'distance', run: benchDistance, what: 'count the round trips of clients behind a link with delay' },
  { name: 'turns', run: benchTurns, what: 'measure the longest turns of the event loop' },
  { name: 'deploy', run: benchDeploy, what: 'measure the pauses in a rolling deploy of consumers' },
  { name: 'overload', run: benchOverload, what: 'measure three brokers with more load than they can handle' },
  { name: 'queues', run: benchQueues, what: 'measure moldau/queue with order, delays and retries' },
  { name: 'durable', run: benchDurable, what: 'compare moldau with NATS, Redis, BullMQ and pg-boss, all with fsync' },
  { name: 'age', run: benchAge, what: 'measure the work on an object store with years of segments' },
  { name: 'half-broken', run: benchHalfBroken, what: 'measure three brokers of which one has partly failed' },
  { name: 'rented', run: benchRented, what: 'measure three brokers with simulated cloud latency' }
]

const USAGE = `npm run bench -- [options]              measure a single broker
npm run bench -- profile ROW [options]  record a CPU profile and count system calls for one row (one benchmark)
npm run bench -- COMMAND [options]      run one of these commands, each of which has its own --help:

${listOf(COMMANDS)}`

const OPTIONS = {
  only: text('NAME,NAME', 'run only these rows or groups; "table" selects the rows with goals'),
  against: text('OTHER', 'also measure a second broker: kafka, HOST:PORT, or a directory with another build of moldau'),
  'against-pid': text('N,N', 'the process ids of the broker at --against HOST:PORT'),
  build: BUILD,
  bootstrap: text('HOST:PORT', 'measure a running broker instead; it keeps its own durability settings'),
  pid: text('N,N', 'the process ids of that broker'),
  kafka: text('PROGRAM', 'the program that starts Apache Kafka (scripts/kafka/kafka.sh)'),
  floor: flag('also measure processes that only move the bytes, to show the limit of the machine'),
  seconds: number('duration of a round (3)'),
  rounds: number('rounds of each row (3)'),
  warm: number(
    'seconds of load before each row, 3 to 9 times as long for Apache Kafka\n(until the CPU cost has stopped falling)'
  ),
  'warm-limit': WARM_LIMIT,
  'system-network': SYSTEM_NETWORK,
  'warm-memory': number(
    'before each round, write and delete a file of N gigabytes: for virtual machines on which\n' +
      'memory that was not used recently is slow',
    0
  ),
  quick: flag('1 round of 1 second, and less data'),
  set: SET,
  directory: text('DIR', "the directory for the brokers' data during the run", DEFAULT_DIRECTORY),
  'crash-gb': number('size of the log in the row crash (10; --quick: 0.5)'),
  idle: number('seconds without requests in the rows with 1,000 and 10,000 partitions (10; --quick: 2)'),
  json: JSON_OUTPUT,
  markdown: MARKDOWN
}

const NOTES = `CPU, memory and disk figures are for the broker's processes, as the operating system reports them. A ratio is the first
broker's figure divided by the second's: the first broker is better if a throughput is above 1 or a cost is below 1. "load" is
the CPU use of the load generator: if it is near 1, the generator is the bottleneck, not the broker.

${listByGroup(ROWS)}`

function pidsOf(text: string | undefined): number[] {
  return text === undefined ? [] : text.split(',').map(Number)
}

function second(values: Values<typeof OPTIONS>, place: SubjectOptions): Subject[] {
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

async function run(values: Values<typeof OPTIONS>, positionals: string[]): Promise<number> {
  const { quick, bootstrap, build = resolve(import.meta.dirname, '../build') } = values
  const place = { set: values.set, kafka: values.kafka ?? findKafka(), directory: resolve(values.directory) }
  const options: RunOptions = {
    seconds: values.seconds ?? (quick ? 1 : 3),
    rounds: values.rounds ?? (quick ? 1 : 3),
    warmSeconds: values.warm ?? (quick ? 0.3 : null),
    warmLimitSeconds: values['warm-limit'],
    crashBytes: (values['crash-gb'] ?? (quick ? 0.5 : 10)) * 1e9,
    idleSeconds: values.idle ?? (quick ? 2 : 10),
    warmMemoryBytes: values['warm-memory'] * 1e9,
    directory: place.directory
  }
  // A network namespace would not reach a broker that already runs.
  const hasRunningBroker = bootstrap !== undefined || /:\d+$/.test(values.against ?? '')
  if (!values['system-network'] && !hasRunningBroker) {
    await restartWithReno(values.against === 'kafka' ? place.kafka : undefined)
  }

  if (positionals[0] === 'profile') {
    const [row, ...others] = rowsOf(ROWS, positionals[1] ?? failWith('profile takes the name of a row'))
    if (row === undefined || others.length > 0) failWith('profile takes one row')
    await profile(row, build, place, options)
    return 0
  }
  if (positionals.length > 0) failWith(`unknown argument ${positionals[0]}; --help lists the commands`)
  const floors = values.floor ? FLOOR_MODES.map(mode => floorOf(mode, place)) : []
  const rows = rowsOf(ROWS, values.only)
  const first = bootstrap === undefined ? moldauOf('moldau', build, place) : runningAt(bootstrap, pidsOf(values.pid))
  const subjects = [first, ...second(values, place), ...floors]
  const results = await runRows(rows, subjects, () => options)
  const names = subjects.map(each => each.name)
  console.log(reportOf(results, names, values))
  return 0
}

const benchOneBroker = command({ usage: USAGE, options: OPTIONS, notes: NOTES, takesPositionals: true, run })
const args = process.argv.slice(2)
const named = COMMANDS.find(each => each.name === args[0])
process.exit(await (named === undefined ? benchOneBroker(args) : named.run(args.slice(1))))
