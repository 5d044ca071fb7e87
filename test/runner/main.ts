// `npm test`: runs the test files of a set (../sets.ts). The last line is `N passed, N failed`. tap's own runner is
// not used, because its module hooks cost two seconds of CPU in every process.
import { availableParallelism } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { PROJECT } from '../harness/directories.ts'
import { isInSet, isSetName } from '../sets.ts'
import { emptyCompileCacheIfLarge } from './compile-cache.ts'
import { cpuSeconds } from './cpu.ts'
import { filesOf, groupsOf, nameOf, usesSeed } from './files.ts'
import { outcomeOf } from './outcome.ts'
import {
  printDearest,
  printFailures,
  printResult,
  printSkips,
  type Result,
  storeFailure,
  storeResults
} from './report.ts'
import { cleanUpTestProcesses, type FileOptions, runInOneProcess } from './test-process.ts'

const USAGE = `npm test -- [options] [FILE or FOLDER ...]
  FILE, FOLDER       all their tests, for example test/storage or test/storage/log/log.test.ts; without any, the short set
  --long             the long form: more seeds, and the tests that take long by nature. Without a file, all files
  --set NAME         short; ci, which is what .ci/run adds to the short set; full; or release, which is --long --apart
  --seeded           only the files whose tests depend on --seed
  --apart            a process for each file
  --jobs COUNT       processes that run at the same time; one more than there are cores, and 8 at most
  --seed NUMBER      the seed of fast-check; 1
  --timeout SECONDS  the time limit of a file; 600
  --results FOLDER   for the times of the files and the output of failures; a new folder in .work/results`

interface Options extends FileOptions {
  readonly groups: readonly string[][]
  readonly jobs: number
  readonly results: string
  readonly leftOut: number
}

function parseOptions(): Options {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      long: { type: 'boolean', default: false },
      set: { type: 'string' },
      seeded: { type: 'boolean', default: false },
      apart: { type: 'boolean', default: false },
      // Many tests wait for timers and other processes, and leave their core unused.
      jobs: { type: 'string', default: String(Math.min(availableParallelism() + 1, 8)) },
      seed: { type: 'string', default: '1' },
      timeout: { type: 'string', default: '600' },
      results: { type: 'string' },
      help: { type: 'boolean', short: 'h' }
    }
  })
  const numberOf = (name: 'jobs' | 'seed' | 'timeout'): number => {
    if (!/^[1-9]\d*$/.test(values[name])) throw new Error(`--${name} must be a whole number above 0`)
    return Number(values[name])
  }
  if (values.help) {
    console.log(USAGE)
    process.exit(0)
  }
  const set = values.set ?? (positionals.length === 0 && !values.long ? 'short' : undefined)
  if (set !== undefined && !isSetName(set)) throw new Error('--set must be short, ci, full or release')
  const paths = positionals.length > 0 ? positionals : [join(PROJECT, 'test')]
  const all = [...new Set(paths.flatMap(filesOf))]
  const files = all.filter(
    file => (set === undefined || isInSet(nameOf(file), set)) && (!values.seeded || usesSeed(file))
  )
  if (files.length === 0) throw new Error('the options leave out all these files')
  const time = new Date().toISOString().slice(0, 19).replaceAll(':', '-')
  return {
    groups: values.apart || set === 'release' ? files.map(file => [file]) : groupsOf(files),
    leftOut: set === 'short' ? all.length - files.length : 0,
    jobs: numberOf('jobs'),
    isLong: values.long || (set !== undefined && set !== 'short'),
    seed: numberOf('seed'),
    timeoutSeconds: numberOf('timeout'),
    results: resolve(values.results ?? join(PROJECT, '.work', 'results', time))
  }
}

async function runGroup(group: readonly string[], options: Options): Promise<Result[]> {
  const results: Result[] = []
  // A process stops at a file that fails. A new one runs the rest.
  while (results.length < group.length) {
    const first = results.length
    await runInOneProcess(group.slice(first), options, run => {
      const name = nameOf(group[results.length]!)
      const after = results.slice(first).map(each => each.name)
      const result = { name, after, seconds: run.seconds, cpuSeconds: run.cpuSeconds, ...outcomeOf(run) }
      if (result.failed > 0) storeFailure(options.results, name, run)
      results.push(result)
      printResult(result)
    })
  }
  return results
}

async function runAll(options: Options): Promise<Result[]> {
  const results: Result[] = []
  const waiting = options.groups.values()
  const work = async (): Promise<void> => {
    for (const group of waiting) results.push(...(await runGroup(group, options)))
  }
  await Promise.all(Array.from({ length: options.jobs }, work))
  return results.sort((a, b) => (a.name < b.name ? -1 : 1))
}

let options: Options
try {
  options = parseOptions()
} catch (error) {
  console.error(`${(error as Error).message}\n\n${USAGE}`)
  process.exit(2)
}
process.chdir(PROJECT)
process.once('exit', cleanUpTestProcesses)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(130))
emptyCompileCacheIfLarge()
const results = await runAll(options)
storeResults(options.results, results)
printDearest(results)
printSkips(results)
if (options.leftOut > 0) console.log(`Files that run only with --long or by name: ${options.leftOut}`)
printFailures(results, options.results, `${options.isLong ? '--long ' : ''}--seed ${options.seed}`)
const sum = (key: 'passed' | 'failed' | 'cpuSeconds'): number => results.reduce((total, each) => total + each[key], 0)
const cpu = Math.round(Math.max(cpuSeconds(), sum('cpuSeconds')))
console.log(`\n${results.length} files in ${Math.round(process.uptime())} s, with ${cpu} s of CPU`)
console.log(`${sum('passed')} passed, ${sum('failed')} failed`)
process.exitCode = sum('failed') === 0 ? 0 : 1
