// `npm run bench`: compares the cost of several brokers. A separate process (bench/load/load.ts) sends the requests. This
// process starts all other processes, decides which broker is measured next, and prints the results. `--help` lists the
// options. `-- cluster` and `-- profile` run other benchmarks.
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { profile } from './bench/profile.ts'
import { jsonOf, markdownOf, notesOf, type RowResult, tableOf } from './bench/report.ts'
import { ALIASES, ROWS } from './bench/rows/index.ts'
import { type RunOptions, runRow } from './bench/run.ts'
import { KAFKA_PROGRAM } from './bench/subjects/launch.ts'
import { DEFAULT_DIRECTORY, floorOf, kafkaOf, moldauOf, runningAt, type Subject } from './bench/subjects/subject.ts'
import type { Row } from './bench/workload.ts'

if (process.argv[2] === 'cluster') {
  // The imported program runs the cluster benchmark, and then ends this process.
  await import('./bench/cluster/main.ts')
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    bootstrap: { type: 'string' },
    pid: { type: 'string' },
    build: { type: 'string' },
    against: { type: 'string' },
    'against-pid': { type: 'string' },
    kafka: { type: 'string', default: KAFKA_PROGRAM },
    floor: { type: 'boolean', default: false },
    seconds: { type: 'string' },
    rounds: { type: 'string' },
    warm: { type: 'string' },
    'warm-memory': { type: 'string', default: '0' },
    quick: { type: 'boolean', default: false },
    only: { type: 'string' },
    set: { type: 'string', multiple: true, default: [] },
    directory: { type: 'string', default: DEFAULT_DIRECTORY },
    'old-gb': { type: 'string' },
    'crash-gb': { type: 'string' },
    idle: { type: 'string' },
    json: { type: 'boolean', default: false },
    markdown: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false }
  }
})

const HELP = `npm run bench -- [options]             measure a single broker
npm run bench -- profile ROW [options]  record a CPU profile and count system calls for one row (one benchmark)
npm run bench -- cluster [options]      measure three brokers; see cluster --help

  --only NAME,NAME      run only these rows or groups; "table" selects the README's rows, those with goals
  --against OTHER       also measure a second broker: kafka, HOST:PORT, or a directory with another build of moldau
  --against-pid N,N     the process ids of the broker at --against HOST:PORT
  --build DIR           the build of moldau to measure (default: the build that contains this script)
  --bootstrap HOST:PORT --pid N,N   measure a running broker instead; it keeps its own durability settings
  --kafka PROGRAM       the program that starts Apache Kafka (default: MOLDAU_KAFKA or ../shared/peers/kafka/kafka)
  --floor               also measure processes that only move the bytes, to show the limit of the machine
  --seconds N --rounds N --warm N   seconds per round, rounds, and warm-up seconds for each row (3, 3, 1);
                        brokers with a JIT compiler warm up longer
  --warm-memory GB      before each round, write and delete a file of this size: for virtual machines on which
                        memory that was not used recently is slow
  --quick               1 round of 1 second, and less data
  --set KEY=VALUE       a setting of moldau; may be repeated
  --directory DIR       the directory for the brokers' data during the run
  --old-gb N            size of the old topic in the row catch-up (2; --quick: 0.25)
  --crash-gb N          size of the log in the row crash (10; --quick: 0.5)
  --idle N              seconds without requests in the rows with 1,000 and 10,000 partitions (10; --quick: 2)
  --json, --markdown    print JSON or Markdown instead of a table

CPU, memory and disk figures are for the broker's processes, as the operating system reports them. A ratio is the first
broker's figure divided by the second's: the first broker is better if a rate is above 1 or a cost is below 1. "load" is
the CPU use of the load generator: if it is near 1, the generator is the bottleneck, not the broker.
`

function listed(): string {
  const groups = [...new Set(ROWS.map(each => each.group))]
  const line = (row: Row) =>
    `  ${row.name.padEnd(20)} ${row.what}${row.durability === 'page-cache' ? '' : ` [${row.durability}]`}`
  return groups
    .map(group => [`${group}:`, ...ROWS.filter(each => each.group === group).map(line)].join('\n'))
    .join('\n')
}

if (values.help) {
  console.log(`${HELP}\n${listed()}`)
  process.exit(0)
}

function failWith(text: string): never {
  console.error(`bench: ${text}`)
  process.exit(2)
}

function rowsOf(only: string | undefined): Row[] {
  if (only === undefined) return [...ROWS]
  const names = only.split(',').map(name => ALIASES[name] ?? name)
  const isOf = (row: Row, name: string) =>
    row.name === name || row.group === name || (name === 'table' && row.goal !== undefined)
  const unknown = names.find(name => !ROWS.some(row => isOf(row, name)))
  if (unknown !== undefined) failWith(`no row or group is called ${unknown}; --help lists them`)
  return ROWS.filter(row => names.some(name => isOf(row, name)))
}

function pidsOf(text: string | undefined): number[] {
  return text === undefined ? [] : text.split(',').map(Number)
}

const place = { set: values.set, kafka: values.kafka, directory: resolve(values.directory) }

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
      `bench: ${values.kafka} not found, so Apache Kafka is skipped (set MOLDAU_KAFKA to the program that starts it)`
    )
    return []
  }
  if (existsSync(join(against, 'broker')) || existsSync(join(against, 'bin'))) {
    return [moldauOf(against, against, { ...place, set: [] })]
  }
  if (!/:\d+$/.test(against)) failWith(`--against takes kafka, HOST:PORT or a directory with a build, not ${against}`)
  return [runningAt(against, pidsOf(values['against-pid']))]
}

const isShown = process.stderr.isTTY
const startedMs = performance.now()

/** Shows the progress. On a terminal, a single line is updated. Otherwise a line is printed when a row is done. */
function progress(text: string): void {
  const seconds = Math.round((performance.now() - startedMs) / 1000)
  if (isShown) process.stderr.write(`\r\x1b[K${seconds} s: ${text}`)
}

const options: RunOptions = {
  seconds: Number(values.seconds ?? (values.quick ? 1 : 3)),
  rounds: Number(values.rounds ?? (values.quick ? 1 : 3)),
  warmSeconds: Number(values.warm ?? (values.quick ? 0.3 : 1)),
  oldBytes: Number(values['old-gb'] ?? (values.quick ? 0.25 : 2)) * 1e9,
  crashBytes: Number(values['crash-gb'] ?? (values.quick ? 0.5 : 10)) * 1e9,
  idleSeconds: Number(values.idle ?? (values.quick ? 2 : 10)),
  warmMemoryBytes: Number(values['warm-memory']) * 1e9,
  directory: place.directory,
  progress
}

if (!(options.warmMemoryBytes >= 0)) failWith(`--warm-memory takes a number of gigabytes, not ${values['warm-memory']}`)

async function run(rows: readonly Row[], subjects: readonly Subject[]): Promise<void> {
  const results: RowResult[] = []
  for (const [index, row] of rows.entries()) {
    const result = await runRow(row, subjects, options)
    results.push(result)
    if (isShown) process.stderr.write('\r\x1b[K')
    const seconds = Math.round((performance.now() - startedMs) / 1000)
    process.stderr.write(`${seconds} s: ${row.name} is done, ${index + 1} of ${rows.length}\n`)
    for (const note of result.notes) process.stderr.write(`  ${row.name}: ${note}\n`)
  }
  const names = subjects.map(each => each.name)
  if (values.json) console.log(jsonOf(results, names))
  else console.log(`${values.markdown ? markdownOf(results, names) : tableOf(results)}\n\n${notesOf(results)}`)
}

if (positionals[0] === 'profile') {
  const [row, ...others] = rowsOf(positionals[1] ?? failWith('profile takes the name of a row'))
  if (row === undefined || others.length > 0) failWith('profile takes one row')
  await profile(row, values.build ?? resolve(import.meta.dirname, '..'), place, options)
  process.exit(0)
}
if (positionals.length > 0) failWith(`unknown argument ${positionals[0]}; --help lists the commands`)
const floors = values.floor
  ? (['take', 'take-write', 'give', 'give-file'] as const).map(mode => floorOf(mode, place))
  : []
const rows = rowsOf(values.only)
const subjects = [first(), ...second(), ...floors]
try {
  await run(rows, subjects)
} finally {
  for (const each of subjects) await each.end()
}
process.exit(0)
