// The program behind .ci/run: runs the parts of a set (../parts.ts). It ends with the failures, what was skipped or left to
// a larger set, the time of each part, and a line `N passed, N failed`. A test, a check of a real client and a step such as
// the lint each count as one.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { parseArgs } from 'node:util'
import { cache } from '../../scripts/kafka/downloads.ts'
import { PROJECT } from '../harness/directories.ts'
import { projectFiles } from '../harness/project.ts'
import { PARTS, type Part, partsOf, type RunName } from '../parts.ts'
import { firstSetOf } from '../sets.ts'
import { cpuSeconds, followDaemons } from './cpu.ts'
import { filesOf, nameOf } from './files.ts'
import { COUNTS, type PartResult, partOutcomeOf, withSkipsAsFailures } from './part-outcome.ts'
import { Progress } from './progress.ts'

const USAGE = `.ci/run [options] [PART ...]
  Without options, runs what must pass before a change is merged, and skips the checks whose tools are missing.
  --full           the full set. A missing tool is a failure, also with --release and with PART
  --release        every check, with all variants and platforms
  --without TOOL   accept that this tool is missing; may be repeated
  --resume         leave out the parts that have passed with the same files
  --seed NUMBER    the first of the fresh seeds; by default from the time
  PART             only these parts:
${PARTS.map(({ name, sets, about }) => `    ${name.padEnd(27)} ${sets.join(' ').padEnd(16)} ${about}`).join('\n')}`

const FAILURE_LINES = 150
const TOOLS = join(cache, 'tools')
const TOOL_PATHS = [
  'actionlint/bin',
  'helm/bin',
  'cluster/bin',
  's3/bin',
  'prometheus/usr/bin',
  'hadolint/bin',
  'postgres/programs',
  'wine/bin'
].map(path => join(TOOLS, path))

interface Options {
  /** Null if parts were chosen by name. */
  readonly set: RunName | null
  readonly parts: readonly Part[]
  readonly seed: string
  readonly excused: readonly string[]
  readonly resumes: boolean
}

function parseOptions(): Options {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      full: { type: 'boolean', default: false },
      release: { type: 'boolean', default: false },
      without: { type: 'string', multiple: true, default: [] },
      resume: { type: 'boolean', default: false },
      seed: { type: 'string', default: String(1 + (Math.floor(Date.now() / 1000) % 1_000_000_000)) },
      help: { type: 'boolean', short: 'h' }
    }
  })
  if (values.help) {
    console.log(USAGE)
    process.exit(0)
  }
  const unknown = positionals.find(name => !PARTS.some(part => part.name === name))
  if (unknown !== undefined) throw new Error(`there is no part ${unknown}`)
  if (!/^[1-9]\d*$/.test(values.seed)) throw new Error('--seed must be a positive integer')
  const set = positionals.length > 0 ? null : values.release ? 'release' : values.full ? 'full' : 'ci'
  return {
    set,
    parts: set === null ? PARTS.filter(({ name }) => positionals.includes(name)) : partsOf(set),
    seed: values.seed,
    excused: values.without.flatMap(names => names.split(',')),
    resumes: values.resume
  }
}

/** .ci/run has done the set-up, and has then become this process. So the CPU of the set-up counts here too. */
const setUpSeconds = Number(process.env.CI_SET_UP_SECONDS ?? 0)
const seconds = (): number => Math.round(setUpSeconds + process.uptime())
const say = (heading: string): void => console.log(`\n== ${heading} (${seconds()} s)`)

async function run(name: string, command: string, env: NodeJS.ProcessEnv, hasCounts: boolean): Promise<PartResult> {
  say(`${name}: ${command}`)
  const beganSeconds = seconds()
  const cpuBefore = cpuSeconds()
  const child = spawn('bash', ['-c', `exec 2>&1; ${command}`], { env, stdio: ['ignore', 'pipe', 'inherit'] })
  const lines: string[] = []
  createInterface({ input: child.stdout }).on('line', line => {
    lines.push(line)
    // Only the last line of the whole run has this form.
    console.log(line.replace(COUNTS, '# pass $1, fail $2'))
  })
  const [status] = (await once(child, 'close')) as [number | null]
  const outcome = partOutcomeOf(name, lines, status, hasCounts)
  return { name, ...outcome, seconds: seconds() - beganSeconds, cpuSeconds: cpuSeconds() - cpuBefore }
}

async function runParts({ set, parts, seed, excused, resumes }: Options): Promise<PartResult[]> {
  mkdirSync(TOOLS, { recursive: true })
  const env = { ...process.env, FRESH_SEED: seed, TOOLS, PATH: [process.env.PATH, ...TOOL_PATHS].join(delimiter) }
  const files = ['', '.ci', '.github'].flatMap(folder => projectFiles(folder))
  const progress = new Progress(join(PROJECT, '.work', 'passed'), [...files, '.dockerignore'], excused)
  const results = resumes ? parts.flatMap(({ name }) => progress.passedEarlier(name) ?? []) : []
  for (const { name } of results) say(`${name}: passed in an earlier run`)
  const remaining = parts.filter(part => !results.some(({ name }) => name === part.name))
  const tools = [...new Set(remaining.flatMap(part => part.tools ?? []))]
  if (tools.length > 0) {
    const installation = await run('tools', `.ci/install ${tools.join(' ')}`, env, false)
    results.push({ ...installation, passed: 0 })
  }
  for (const { name, command, counts } of remaining) {
    const outcome = await run(name, command, env, counts !== 'as one')
    const strict = withSkipsAsFailures(outcome, excused)
    progress.record(strict)
    results.push(set === 'ci' ? outcome : strict)
  }
  return results
}

function printLeftOut(set: 'ci' | 'full'): void {
  const next = set === 'ci' ? 'full' : 'release'
  const suitesOf = (name: RunName): string[] => partsOf(name).flatMap(part => part.suites ?? [])
  const files = filesOf(join(PROJECT, 'test')).map(nameOf)
  const lists = {
    parts: partsOf(next).flatMap(({ name, sets }) => (sets.includes(set) ? [] : name)),
    suites: [...new Set(suitesOf(next))].filter(name => !suitesOf(set).includes(name)),
    files: files.filter(name => firstSetOf(name) === next)
  }
  for (const [what, names] of Object.entries(lists)) {
    if (names.length > 0) console.log(`left to --${next}: ${what} ${names.join(', ')}`)
  }
  if (set === 'ci') printLeftOut('full')
}

function timesOf(times: Pick<PartResult, 'seconds' | 'cpuSeconds'>): string {
  return `${times.seconds} s, ${Math.round(times.cpuSeconds)} s of CPU`
}

function report(results: readonly PartResult[], set: RunName | null): void {
  const failures = results.flatMap(result => result.failures)
  // A shortened log still has its end.
  if (failures.length > 0) say('the first failures again')
  for (const line of failures.slice(0, FAILURE_LINES)) console.log(line)
  say('done')
  for (const line of new Set(results.flatMap(result => result.skips))) console.log(line)
  if (set === 'ci' || set === 'full') printLeftOut(set)
  for (const result of results)
    console.log(`# ${result.name}: pass ${result.passed}, fail ${result.failed}, ${timesOf(result)}`)
  const sum = (key: 'passed' | 'failed' | 'seconds' | 'cpuSeconds'): number =>
    results.reduce((total, result) => total + result[key], 0)
  const total = { seconds: sum('seconds'), cpuSeconds: sum('cpuSeconds') }
  console.log(`# in all: ${timesOf(total)}`)
  console.log(`${sum('passed')} passed, ${sum('failed')} failed`)
  process.exitCode = sum('failed') === 0 ? 0 : 1
}

let options: Options
try {
  options = parseOptions()
} catch (error) {
  console.error(`${(error as Error).message}\n\n${USAGE}`)
  process.exit(2)
}
process.chdir(PROJECT)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(130))
followDaemons()
const setUp: PartResult = {
  name: 'set-up',
  passed: 2,
  failed: 0,
  failures: [],
  skips: [],
  seconds: seconds(),
  cpuSeconds: cpuSeconds()
}
report([setUp, ...(await runParts(options))], options.set)
