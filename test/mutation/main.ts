// Tests the tests: plants small bugs, one at a time, in a copy of the sources, and runs the test files near
// each bug until one fails. A first run of each test file without a bug records which code it executes, so a bug is
// tried only with the files that reach it. A bug that no test finds is a survivor: it needs a test, or a reason why it
// changes nothing that matters.

import { spawnSync } from 'node:child_process'
import { globSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { PRODUCT_FOLDERS } from '../harness/directories.ts'
import type { Report } from './cpu-limit.ts'
import { choose, type Mutant, mutantsOf, mutated } from './mutants.ts'
import { copyOfProject } from './project-copy.ts'

const HELP = `npm run mutate -- [--seed 1] [--count 140] [AREA...]   plants bugs, and lists those that no test finds
npm run mutate -- --only ID,ID [--tests REGEX]         plants these bugs again, and runs the matching test files
  --seconds 4   the CPU time, from its first test, after which a test file is ended
  --budget 10   the CPU time after which no further test file is started for a bug`

interface Area {
  /** The area's part of the bugs, in relation to the weights of all areas. */
  readonly weight: number
  readonly sources: RegExp
  readonly tests: RegExp
}

const AREAS: Readonly<Record<string, Area>> = {
  replication: {
    weight: 30,
    sources: /^replication\//,
    tests: /^test\/(replication\/|broker\/(controller\/controller|quorum\/metadata-log|permissions\/acl-requests))/
  },
  log: { weight: 25, sources: /^storage\/log\//, tests: /^test\/storage\/log\// },
  groups: { weight: 15, sources: /^broker\/groups\//, tests: /^test\/broker\/groups\// },
  transactions: { weight: 10, sources: /^broker\/transactions\//, tests: /^test\/broker\/transactions\// },
  shares: { weight: 10, sources: /^broker\/features\/shares\//, tests: /^test\/broker\/features\/shares\// },
  rights: {
    weight: 10,
    sources: /^broker\/(security\/acls\/|handlers\/.*(permissions|guarded|base\/check)\.ts)/,
    tests: /^test\/broker\/permissions\//
  },
  tiering: {
    weight: 10,
    sources: /^(broker\/features\/tiering|storage\/remote)\//,
    tests: /^test\/(broker\/features\/tiering|storage\/remote)\//
  },
  backup: {
    weight: 10,
    sources: /^broker\/features\/backup\//,
    tests: /^test\/broker\/features\/(backup\/|tiering\/deletion)/
  },
  mirror: { weight: 10, sources: /^broker\/features\/mirror\//, tests: /^test\/broker\/features\/mirror\// },
  schemas: {
    weight: 10,
    sources: /^(broker\/features\/schemas|protocol\/schema-formats)\//,
    tests: /^test\/(broker\/features\/schemas|protocol\/schema-formats)\//
  }
}
const ALL_WEIGHTS = Object.values(AREAS).reduce((sum, each) => sum + each.weight, 0)

/** A bug can cause an endless loop, in which the limit on CPU time is never checked. */
const TIMEOUT_MS = 45_000

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: 'string', default: '1' },
    count: { type: 'string', default: '140' },
    seconds: { type: 'string', default: '4' },
    budget: { type: 'string', default: '10' },
    only: { type: 'string' },
    tests: { type: 'string' },
    help: { type: 'boolean', short: 'h', default: false }
  }
})

interface Run extends Report {
  /** Also true if the test file was ended at its limit. */
  readonly hasPassed: boolean
}

/** A test file that passes without a bug, and the bugs whose code it executes. */
interface Baseline extends Report {
  readonly test: string
  readonly reached: ReadonlySet<Mutant>
}

let totalCpuSeconds = 0

function run(copy: string, test: string, seconds: number, env: NodeJS.ProcessEnv = {}): Run {
  const preloads = ['test/mutation/cpu-limit.ts']
  if (readFileSync(path.join(copy, test), 'utf8').includes("'fast-check'")) preloads.push('test/runner/fixed-seed.ts')
  const flags = preloads.map(file => `--import=${pathToFileURL(path.join(copy, file))}`)
  const { error, status, output } = spawnSync(process.execPath, [...flags, path.join(copy, test)], {
    env: { ...process.env, ...env, TEST_LONG: '1', TAP_BAIL: '1', MUTATION_CPU_SECONDS: String(seconds) },
    stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL'
  })
  if (error !== undefined) console.log(`${test}: ${error.message}`)
  const { cpuSeconds = 0, hasReachedLimit = false }: Partial<Report> = JSON.parse(output[3]?.toString() || '{}')
  totalCpuSeconds += cpuSeconds
  return { hasPassed: status === 0 || hasReachedLimit, hasReachedLimit, cpuSeconds }
}

function baselineOf(copy: string, test: string, mutants: readonly Mutant[]): Baseline[] {
  const directory = mkdtempSync(path.join(copy, 'coverage-'))
  const { hasPassed, ...report } = run(copy, test, Number(options.seconds), { NODE_V8_COVERAGE: directory })
  const scripts = readdirSync(directory).flatMap(
    (name): Profiler.ScriptCoverage[] => JSON.parse(readFileSync(path.join(directory, name), 'utf8')).result
  )
  rmSync(directory, { recursive: true })
  if (!hasPassed) {
    console.log(`left out, because it fails without a bug: ${test}`)
    return []
  }
  const reached = mutants.filter(({ file, start }) => {
    const url = pathToFileURL(path.join(copy, file)).href
    return scripts.some(script => script.url === url && isExecuted(script, start))
  })
  return [{ test, ...report, reached: new Set(reached) }]
}

/** V8's ranges are nested, and the innermost one has the count. An operator belongs to the range of its right operand,
 *  which may never run, so this looks at the character before the position. */
function isExecuted({ functions }: Profiler.ScriptCoverage, position: number): boolean {
  const enclosing = functions
    .flatMap(({ ranges }) => ranges)
    .filter(({ startOffset, endOffset }) => startOffset < position && position <= endOffset)
    .sort((left, right) => left.endOffset - left.startOffset - (right.endOffset - right.startOffset))
  return (enclosing[0]?.count ?? 0) > 0
}

/** A test file that ends without the bug, and takes three times as long with it, waits for something that never
 *  happens. That counts as a failure. */
function fails(copy: string, { test, cpuSeconds, hasReachedLimit }: Baseline): boolean {
  if (hasReachedLimit) return !run(copy, test, Number(options.seconds)).hasPassed
  const result = run(copy, test, 3 * cpuSeconds)
  return !result.hasPassed || result.hasReachedLimit
}

/** Returns true if a test finds the bug. The test file with the name of the source file runs first, then the quickest. */
function isFound(copy: string, mutant: Mutant, baselines: readonly Baseline[]): boolean {
  const file = path.join(copy, mutant.file)
  const text = readFileSync(file, 'utf8')
  const cost = ({ test, cpuSeconds }: Baseline): number =>
    path.basename(test, '.test.ts') === path.basename(file, '.ts') ? 0 : cpuSeconds
  const reaching = baselines.filter(({ reached }) => reached.has(mutant)).sort((a, b) => cost(a) - cost(b))
  const lastStart = totalCpuSeconds + Number(options.budget)
  const name = `${mutant.id} ${mutant.file}:${mutant.line}`
  let passed = 0
  writeFileSync(file, mutated(text, mutant))
  const finder = reaching.find(baseline => {
    if (totalCpuSeconds >= lastStart) return false
    if (fails(copy, baseline)) return true
    passed++
    return false
  })
  writeFileSync(file, text)
  if (finder !== undefined) console.log(`found    ${name} by ${finder.test}`)
  else {
    console.log(`SURVIVED ${name}, ${passed} of the ${reaching.length} test files that reach it were run`)
    const lineOf = (whole: string): string => whole.split('\n')[mutant.line - 1]!.trim()
    console.log(`  - ${lineOf(text)}\n  + ${lineOf(mutated(text, mutant))}`)
  }
  return finder !== undefined
}

function tryArea(copy: string, { weight, sources, tests }: Area): boolean[] {
  const files = [...PRODUCT_FOLDERS, 'test']
    .flatMap(folder => globSync(`${folder}/**/*.ts`, { cwd: copy }))
    .map(file => file.replaceAll(path.sep, '/'))
    .sort()
  const all = files
    .filter(file => sources.test(file))
    .flatMap(file => mutantsOf(file, readFileSync(path.join(copy, file), 'utf8')))
  const ids = options.only?.split(',')
  const mutants = ids
    ? all.filter(({ id }) => ids.includes(id))
    : choose(all, Number(options.seed), Math.round((weight * Number(options.count)) / ALL_WEIGHTS))
  if (mutants.length === 0) return []
  const near = options.tests === undefined ? tests : new RegExp(options.tests)
  const baselines = files
    .filter(file => file.endsWith('.test.ts') && near.test(file))
    .flatMap(test => baselineOf(copy, test, mutants))
  return mutants.map(mutant => isFound(copy, mutant, baselines))
}

function main(): void {
  const names = positionals.length > 0 ? positionals : Object.keys(AREAS)
  const copy = copyOfProject()
  const results = names.flatMap(name => tryArea(copy, AREAS[name]!))
  const survivors = results.filter(found => !found).length
  console.log(`${results.length} bugs, ${survivors} survived, ${Math.round(totalCpuSeconds)} s of CPU`)
  if (survivors > 0 || results.length === 0) process.exitCode = 1
}

if (options.help || positionals.some(name => !Object.hasOwn(AREAS, name))) {
  console.log(`${HELP}\nThe areas: ${Object.keys(AREAS).join(', ')}`)
  process.exitCode = options.help ? 0 : 2
} else main()
