// The program behind .ci/run: runs the parts of a set (../sets.ts). It ends with the failures, the time of each part,
// what was skipped or left to the full run, and a line `N passed, N failed`. A test, a check of a real client and a step
// such as the lint each count as one.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { parseArgs } from 'node:util'
import { PROJECT, temporaryDirectory } from '../harness/directories.ts'
import { SUITES } from '../interop/suites.ts'
import { CI_SUITES, firstSetOf, PARTS, type Part } from '../sets.ts'
import { cpuSeconds, followDaemons } from './cpu.ts'
import { filesOf, nameOf } from './files.ts'
import { COUNTS, type PartOutcome, partOutcomeOf } from './part-outcome.ts'

const USAGE = `.ci/run [--full] [--seed NUMBER] [PART ...]
  --full          every check; without it, those that must pass before a change lands
  --seed NUMBER   the first of the fresh seeds; by default from the time
  PART            only these parts:
${PARTS.map(({ name, sets, about }) => `    ${name.padEnd(15)} ${sets.join(', ').padEnd(9)} ${about}`).join('\n')}`

const FAILURE_LINES = 150

interface PartResult extends PartOutcome {
  readonly name: string
  readonly seconds: number
  readonly cpuSeconds: number
}

function parseOptions(): { parts: Part[]; seed: string; isCi: boolean } {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      full: { type: 'boolean', default: false },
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
  if (!/^[1-9]\d*$/.test(values.seed)) throw new Error('--seed must be a whole number above 0')
  const isChosen = ({ name, sets }: Part): boolean =>
    positionals.length > 0 ? positionals.includes(name) : sets.includes(values.full ? 'full' : 'ci')
  return { parts: PARTS.filter(isChosen), seed: values.seed, isCi: !values.full && positionals.length === 0 }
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

async function runParts(parts: readonly Part[], seed: string): Promise<PartResult[]> {
  const tools = temporaryDirectory()
  const env = {
    ...process.env,
    FRESH_SEED: seed,
    TOOLS: tools,
    PATH: [process.env.PATH, ...['cluster/bin', 's3/bin', 'prometheus/usr/bin'].map(each => join(tools, each))].join(
      delimiter
    )
  }
  const installed = new Set<string>()
  const results: PartResult[] = []
  for (const { name, command, tools = [], counts } of parts) {
    const missing = tools.filter(each => !installed.has(each))
    for (const each of missing) installed.add(each)
    if (missing.length > 0) {
      const result = await run(`tools for ${name}`, `.ci/install ${missing.join(' ')}`, env, false)
      results.push({ ...result, passed: 0 })
    }
    const result = await run(name, command, env, counts !== 'as one')
    results.push(counts === 'failures only' ? { ...result, passed: 0 } : result)
  }
  return results
}

function printLeftOut(): void {
  const files = filesOf(join(PROJECT, 'test')).map(nameOf)
  const lists = {
    parts: PARTS.filter(({ sets }) => !sets.includes('ci')).map(({ name }) => name),
    suites: SUITES.map(({ name }) => name).filter(name => !CI_SUITES.includes(name)),
    files: files.filter(name => firstSetOf(name) === 'full')
  }
  for (const [what, names] of Object.entries(lists)) console.log(`left to --full: ${what} ${names.join(', ')}`)
}

let options: ReturnType<typeof parseOptions>
try {
  options = parseOptions()
} catch (error) {
  console.error(`${(error as Error).message}\n\n${USAGE}`)
  process.exit(2)
}
process.chdir(PROJECT)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(130))
followDaemons()
const setUp = { name: 'set-up', passed: 2, failed: 0, seconds: setUpSeconds, cpuSeconds: cpuSeconds() }
const results = await runParts(options.parts, options.seed)
const failures = results.flatMap(each => each.failures)
// A shortened log still has its end.
if (failures.length > 0) say('the first failures again')
for (const line of failures.slice(0, FAILURE_LINES)) console.log(line)
say('done')
for (const line of new Set(results.flatMap(each => each.skips))) console.log(line)
if (options.isCi) printLeftOut()
const all = [setUp, ...results]
for (const each of all) {
  const times = `${each.seconds} s, ${Math.round(each.cpuSeconds)} s of CPU`
  console.log(`# ${each.name}: pass ${each.passed}, fail ${each.failed}, ${times}`)
}
console.log(`# in all: ${seconds()} s, ${Math.round(cpuSeconds())} s of CPU`)
const sum = (key: 'passed' | 'failed'): number => all.reduce((total, each) => total + each[key], 0)
console.log(`${sum('passed')} passed, ${sum('failed')} failed`)
process.exitCode = sum('failed') === 0 ? 0 : 1
