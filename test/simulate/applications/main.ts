// Runs the generated applications of one seed after another, and shrinks the first plan that breaks each promise.
import { readFileSync } from 'node:fs'
import { inspect, parseArgs } from 'node:util'
import { runInThisContext } from 'node:vm'
import { directoryInProject } from '../../harness/directories.ts'
import { APPLICATION_PLANTS } from '../plants/planted-applications.ts'
import { plant } from '../plants/plants.ts'
import { generate } from './plan/generate.ts'
import type { Plan } from './plan/plan.ts'
import { shrinkPlan } from './plan/shrink.ts'
import { runPlan } from './run.ts'

const HELP = `npm run applications -- [options]

  --seed N        the first seed (1)
  --runs N        the number of seeds (1)
  --minutes N     instead of --runs: continue for this much CPU time
  --plan FILE     run a printed plan instead of a seed
  --plant TEXT    plant the bug whose name contains this text, and stop at the first seed that finds it
  --no-shrink     report each failing seed without its shortest plan
  --trace         print every step, call and log entry`

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    runs: { type: 'string', default: '1' },
    minutes: { type: 'string' },
    plan: { type: 'string' },
    plant: { type: 'string' },
    'no-shrink': { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false }
  }
})

const trace = values.trace ? console.log : undefined

function cpuMinutes(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 60e6
}

function* plans(): Generator<Plan> {
  const first = Number(values.seed)
  const hasNext = (seed: number): boolean =>
    values.minutes === undefined ? seed < first + Number(values.runs) : cpuMinutes() < Number(values.minutes)
  if (values.plan !== undefined) yield runInThisContext(`(${readFileSync(values.plan, 'utf8')})`)
  else for (let seed = first; hasNext(seed); seed++) yield generate(seed)
}

async function main(): Promise<number> {
  const shrunk = new Set<string>()
  const counts = { passed: 0, failed: 0, hours: 0 }
  for (const plan of plans()) {
    const { broken, simulatedMs } = await runPlan(plan, { trace })
    counts[broken === null ? 'passed' : 'failed']++
    counts.hours += simulatedMs / 3_600_000
    if (broken === null) continue
    console.log(`seed ${plan.seed}: ${broken.message}`)
    if (values['no-shrink'] || values.trace || shrunk.has(broken.promise)) continue
    shrunk.add(broken.promise)
    const shortest = await shrinkPlan(plan, async each => (await runPlan(each)).broken?.promise === broken.promise)
    console.log(inspect(shortest, { depth: null, breakLength: 120, maxArrayLength: null }))
    console.log(`// ${(await runPlan(shortest)).broken?.message}`)
  }
  console.log(`${counts.hours.toFixed(1)} simulated hours in ${cpuMinutes().toFixed(1)} minutes of CPU`)
  console.log(`${counts.passed} passed, ${counts.failed} failed`)
  return counts.failed > 0 || counts.passed === 0 ? 1 : 0
}

/** A seed counts only if it breaks nothing without the bug. */
async function findPlanted(text: string): Promise<number> {
  const [planted, ...others] = APPLICATION_PLANTS.filter(each => each.name.includes(text))
  if (planted === undefined || others.length > 0) {
    console.error(`--plant must select one of these:\n${APPLICATION_PLANTS.map(each => each.name).join('\n')}`)
    return 2
  }
  const tree = directoryInProject()
  plant(planted, tree)
  for (const plan of plans()) {
    const { broken } = await runPlan(plan, { tree, trace })
    if (broken === null) continue
    console.log(`seed ${plan.seed}: ${broken.message}`)
    if (!planted.expected.includes(broken.promise) || (await runPlan(plan)).broken !== null) continue
    console.log(`found after ${Math.round(cpuMinutes() * 60)} s of CPU: ${planted.name}`)
    return 0
  }
  console.log(`NOT FOUND in ${Math.round(cpuMinutes() * 60)} s of CPU: ${planted.name}`)
  return 1
}

if (values.help) console.log(HELP)
else if (values.plant !== undefined) process.exitCode = await findPlanted(values.plant)
else process.exitCode = await main()
