// Runs the generated applications of one seed after another, and shrinks the first plan that breaks each promise.
import { readFileSync } from 'node:fs'
import { inspect, parseArgs } from 'node:util'
import { runInThisContext } from 'node:vm'
import { generate } from './plan/generate.ts'
import type { Plan } from './plan/plan.ts'
import { shrinkPlan } from './plan/shrink.ts'
import { runPlan } from './run.ts'

const HELP = `npm run applications -- [options]

  --seed N        the first seed (1)
  --runs N        the number of seeds (1)
  --minutes N     instead of --runs: continue for this much CPU time
  --plan FILE     run a printed plan instead of a seed
  --no-shrink     report each failing seed without its shortest plan
  --trace         print every step, call and log entry`

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    runs: { type: 'string', default: '1' },
    minutes: { type: 'string' },
    plan: { type: 'string' },
    'no-shrink': { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false }
  }
})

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
    const { broken, simulatedMs } = await runPlan(plan, values.trace ? console.log : undefined)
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

if (values.help) console.log(HELP)
else process.exitCode = await main()
