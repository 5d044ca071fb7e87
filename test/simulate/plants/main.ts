// Checks that the simulator finds each planted bug. The last line is `N passed, N failed`.
import { rmSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { directoryInProject, PROJECT } from '../../harness/directories.ts'
import { outputOf } from '../../harness/processes.ts'
import { COLLECTOR_FLAGS } from '../../runner/test-process.ts'
import type { Plant } from './planted.ts'
import { ALL_PLANTS, type Caught, controlsOf, plant, searchRuns, verdictOf } from './plants.ts'
import { runsToTry, type SeededRun, storedRuns, storeRun } from './stored-runs.ts'

const USAGE = `node test/simulate/plants/main.ts [options] [TEXT ...]
  TEXT            only the bugs whose names contain this text
  --runs COUNT    give up after so many runs, of which the stored one is the first; by default after about 140
  --update        write the runs that a search finds to seeds.json
  --control       plant nothing: the stored runs must then violate no invariant`

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    runs: { type: 'string', default: 'Infinity' },
    update: { type: 'boolean', default: false },
    control: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false },
    job: { type: 'string' }
  }
})

interface Job {
  readonly planted: Plant
  readonly tree: string
  readonly runs: readonly SeededRun[]
}

/** Modules cannot be unloaded, so each copy of the program gets a process. */
async function inChildProcess(job: Job): Promise<Caught & { cpuSeconds: number }> {
  const output = await outputOf([
    process.execPath,
    ...COLLECTOR_FLAGS,
    import.meta.filename,
    '--job',
    JSON.stringify(job)
  ])
  return JSON.parse(output.trim().split('\n').at(-1)!)
}

async function runJob({ planted, tree, runs }: Job): Promise<void> {
  const searched = runs.map(({ seed, seconds, faultEveryMs }) => ({ seed, ms: seconds * 1000, everyMs: faultEveryMs }))
  const caught = await searchRuns(planted, tree, searched)
  const { user, system } = process.cpuUsage()
  console.log(JSON.stringify({ ...caught, cpuSeconds: Math.round((user + system) / 1e6) }))
}

/** Returns the first run that finds the bug. A new run counts only if it violates nothing without the bug. */
async function findRun(job: Job, stored: SeededRun | undefined): Promise<SeededRun | null> {
  const { planted, runs } = job
  const caught = await inChildProcess(job)
  const { holds, line } = verdictOf(planted, caught)
  const run = holds ? runs[caught.seeds! - 1]! : null
  if (run !== null && run !== stored) {
    const control = await inChildProcess({ planted, tree: PROJECT, runs: [run] })
    if (control.seeds !== null) {
      console.log(`note    ${planted.name}: ${JSON.stringify(run)} also fails without the bug: ${control.message}`)
      return findRun({ ...job, runs: runs.slice(caught.seeds!) }, stored)
    }
  }
  console.log(`${holds ? 'ok     ' : 'not ok '} ${caught.cpuSeconds} s CPU  ${line}`)
  return run
}

async function isFound(planted: Plant): Promise<boolean> {
  const stored = storedRuns()[planted.name]
  const tree = directoryInProject()
  plant(planted, tree)
  const runs = runsToTry(stored, planted).slice(0, Number(options.runs))
  const run = await findRun({ planted, tree, runs }, stored)
  rmSync(tree, { recursive: true })
  if (run === null) return false
  if (options.update) storeRun(planted.name, run)
  else if (run !== stored) console.log(`note    ${planted.name}: seeds.json should have ${JSON.stringify(run)}`)
  return true
}

async function passesWithoutBug(planted: Plant): Promise<boolean> {
  const { seeds, message } = await inChildProcess({ planted, tree: PROJECT, runs: [storedRuns()[planted.name]!] })
  console.log(`${seeds === null ? 'ok     ' : 'not ok '} the control of ${planted.name} ${message}`)
  return seeds === null
}

async function main(named: readonly Plant[]): Promise<void> {
  const chosen = options.control ? controlsOf(named, storedRuns()) : named
  const check = options.control ? passesWithoutBug : isFound
  let passed = 0
  await severalAtOnce(availableParallelism(), chosen, async planted => {
    if (await check(planted)) passed++
  })
  console.log(`${passed} passed, ${chosen.length - passed} failed`)
  process.exitCode = passed === chosen.length ? 0 : 1
}

// mutation/known-bugs.ts checks the bugs that have `foundBy`.
const named = ALL_PLANTS.filter(({ name, foundBy }) =>
  positionals.length === 0 ? foundBy === undefined : positionals.some(text => name.includes(text))
)
if (options.job !== undefined) await runJob(JSON.parse(options.job))
else if (options.help) console.log(USAGE)
else if (named.length === 0 || !(Number(options.runs) >= 1)) {
  console.error(`${named.length === 0 ? 'no planted bug has such a name' : '--runs must be at least 1'}\n\n${USAGE}`)
  process.exitCode = 2
} else await main(named)
