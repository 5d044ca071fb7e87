// `npm test`: runs the built test files, and prints a line for each, then the skipped tests, then the failures. The
// last line is `N passed, N failed`. tap's own runner is not used, because its module hooks cost two seconds of CPU in
// every process.
import { existsSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join, relative, resolve, sep } from 'node:path'
import { parseArgs } from 'node:util'
import { ONLY_IN_LONG_FORM } from '../form.ts'
import { withSlashes } from '../systems.ts'
import { type FileOptions, killRunningFiles, runFile } from './file-process.ts'
import { type Outcome, outcomeOf } from './outcome.ts'

const USAGE = `npm test -- [options] [FILE or FOLDER ...]
  FILE, FOLDER       for example test/storage or test/storage/log/log.test.ts; all tests if there is none
  --long             the long form, as in CI: more seeds, and the tests that take long by nature
  --jobs COUNT       files that run at the same time; one more than there are cores, and 8 at most
  --seed NUMBER      the seed of fast-check; 1
  --timeout SECONDS  the time limit of a file; 300`

const ROOT = resolve(import.meta.dirname, '../../..')
const BUILD = join(ROOT, 'build')
/** Further files that fail show only their last lines. */
const FAILURES_IN_FULL = 10

interface Result extends Outcome {
  readonly name: string
}

function parseOptions() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      long: { type: 'boolean', default: false },
      // Many tests wait for timers and other processes, and leave their core unused.
      jobs: { type: 'string', default: String(Math.min(availableParallelism() + 1, 8)) },
      seed: { type: 'string', default: '1' },
      timeout: { type: 'string', default: '300' },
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
  const paths = positionals.length > 0 ? positionals : [join(ROOT, 'test')]
  return {
    files: [...new Set(paths.flatMap(filesOf))],
    jobs: numberOf('jobs'),
    isLong: values.long,
    seed: numberOf('seed'),
    timeoutSeconds: numberOf('timeout')
  }
}

/** Returns the built test files for a path of the sources or of the build. */
function filesOf(given: string): string[] {
  const path = resolve(given)
  const isSource = `${path}${sep}`.startsWith(join(ROOT, 'test', sep))
  const built = isSource ? join(BUILD, relative(ROOT, path)).replace(/\.ts$/, '.js') : path
  if (!existsSync(built)) throw new Error(`${given} has no tests`)
  const all = statSync(built).isFile()
    ? [built]
    : readdirSync(built, { recursive: true, encoding: 'utf8' }).map(name => join(built, name))
  const files = all.filter(file => file.endsWith('.test.js')).sort()
  if (files.length === 0) throw new Error(`${given} has no tests`)
  return files
}

function nameOf(file: string): string {
  return withSlashes(file.startsWith(BUILD + sep) ? relative(BUILD, file).replace(/\.js$/, '.ts') : file)
}

async function runAll(files: readonly string[], jobs: number, options: FileOptions): Promise<Result[]> {
  const outputs = mkdtempSync(join(tmpdir(), 'moldau-tests-'))
  process.once('exit', () => {
    killRunningFiles()
    rmSync(outputs, { recursive: true, force: true, maxRetries: 5 })
  })
  const results: Result[] = []
  const waiting = files.entries()
  const work = async (): Promise<void> => {
    for (const [index, file] of waiting) {
      const beganMs = performance.now()
      const outcome = outcomeOf(await runFile(file, join(outputs, `${index}.tap`), options))
      const result = { name: nameOf(file), ...outcome }
      results[index] = result
      console.log(lineOf(result, performance.now() - beganMs))
    }
  }
  await Promise.all(Array.from({ length: jobs }, work))
  return results
}

function lineOf({ name, passed, failed, skips }: Result, ms: number): string {
  const counts = Object.entries({ passed, failed, skipped: skips.length }).filter(([, count]) => count > 0)
  const text = counts.map(([word, count]) => `${count} ${word}`).join(', ')
  return `${failed > 0 ? 'FAIL' : 'ok  '} ${(ms / 1000).toFixed(1).padStart(5)} s  ${name}: ${text}`
}

function printSkips(results: readonly Result[]): void {
  const skips = results.flatMap(({ name, skips }) => skips.map(skip => ({ file: name, ...skip })))
  const listed = skips.filter(({ reason }) => reason !== ONLY_IN_LONG_FORM)
  if (listed.length > 0) console.log()
  for (const { file, name, reason } of listed) console.log(`skip    ${file} > ${name}: ${reason}`)
  if (skips.length > listed.length)
    console.log(`\nTests that run ${ONLY_IN_LONG_FORM}: ${skips.length - listed.length}`)
}

function printFailures(results: readonly Result[]): void {
  for (const [index, { name, details }] of results.filter(({ failed }) => failed > 0).entries()) {
    console.log(`\nFAILED  ${name}`)
    for (const line of index < FAILURES_IN_FULL ? details : details.slice(-3)) console.log(`  ${line}`)
  }
}

let options: ReturnType<typeof parseOptions>
try {
  options = parseOptions()
} catch (error) {
  console.error(`${(error as Error).message}\n\n${USAGE}`)
  process.exit(2)
}
process.chdir(ROOT)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(130))
const results = await runAll(options.files, options.jobs, options)
printSkips(results)
printFailures(results)
const sum = (key: 'passed' | 'failed'): number => results.reduce((total, result) => total + result[key], 0)
console.log(`\n${results.length} files in ${Math.round(process.uptime())} s`)
console.log(`${sum('passed')} passed, ${sum('failed')} failed`)
process.exitCode = sum('failed') === 0 ? 0 : 1
