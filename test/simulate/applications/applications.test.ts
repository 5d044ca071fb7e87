// Generated applications with fixed seeds, and the plans that have shown bugs.
import { test } from 'tap'
import { byForm } from '../../form.ts'
import { KEPT_PLANS } from './kept-plans.ts'
import { generate } from './plan/generate.ts'
import { runPlan } from './run.ts'

const SEEDS = byForm({ short: 3, long: 16 })

for (let seed = 1; seed <= SEEDS; seed++) {
  test(`the application of seed ${seed} gets what the manual promises`, async t => {
    t.equal((await runPlan(generate(seed))).broken?.message, undefined)
  })
}

for (const [name, plan] of Object.entries(KEPT_PLANS)) {
  test(name, async t => {
    t.equal((await runPlan(plan)).broken?.message, undefined)
  })
}

test('two runs of a plan have the same events', async t => {
  const plan = generate(6)
  t.equal((await runPlan(plan)).traceHash, (await runPlan(plan)).traceHash)
})
