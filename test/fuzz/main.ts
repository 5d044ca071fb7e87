// Feeds random bytes to every decoder for a given time, and prints the seed of each defect:
//   node test/fuzz/main.ts --seconds 60 [--seed N] [--only NAME]
import { parseArgs } from 'node:util'
import { seededRandom } from '../harness/random.ts'
import { mutate } from './mutate.ts'
import { targets, wrongWith } from './targets.ts'

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '60' },
    seed: { type: 'string', default: String(Date.now() % 1_000_000) },
    only: { type: 'string', default: '' },
    help: { type: 'boolean', short: 'h', default: false }
  }
})
if (values.help) {
  console.log(`npm run fuzz -- [--seconds 60] [--seed N] [--only NAME]: mutated bytes into every decoder, or into those whose name
                contains NAME; the seeds that found a defect are said`)
  process.exit(0)
}

const SLOW_MS = 1000
const all = targets().filter(target => target.name.includes(values.only) && target.samples.length > 0)
const until = Date.now() + Number(values.seconds) * 1000
let seed = Number(values.seed)
let mutants = 0
let defects = 0

for (; Date.now() < until && defects < 10 && all.length > 0; seed++) {
  const random = seededRandom(seed).fraction
  const target = all[Math.floor(random() * all.length)] as (typeof all)[number]
  for (let i = 0; i < 200; i++) {
    const sample = target.samples[Math.floor(random() * target.samples.length)]!
    const bytes = mutate(sample, random)
    const start = performance.now()
    let problem = wrongWith(target, bytes)
    const ms = performance.now() - start
    if (problem === '' && ms > SLOW_MS) problem = `took ${Math.round(ms)} ms`
    mutants++
    if (problem === '') continue
    defects++
    console.log(`seed ${seed}, ${target.name}: ${problem}\n  ${bytes.toString('hex')}`)
  }
}

console.log(`${mutants} mutants of ${all.length} targets, seeds ${values.seed} to ${seed - 1}, ${defects} defects`)
process.exitCode = defects > 0 ? 1 : 0
