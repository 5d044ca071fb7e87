// Tests that the simulator finds bugs. For each of three bugs from planted.ts, the test makes a copy of the program
// that contains the bug. The simulator must find the bug within five seeds. `node test/simulate/plants/main.ts` does
// this for all bugs in planted.ts.
import { test } from 'tap'
import type { Fault } from '../../../clients/simulate/world/fault-kinds.ts'
import { variant } from '../../form.ts'
import { directoryInProject, PROJECT } from '../../harness/directories.ts'
import { PLANTS, type Plant } from './planted.ts'
import { ALL_PLANTS, controlsOf, placeOf, plant, type SearchOptions, search, verdictOf } from './plants.ts'
import { runsToTry, storedRuns } from './stored-runs.ts'

const QUICK = [
  'truncate to the high watermark',
  'a follower reports unsynced records',
  'serve above the high watermark'
]

/** The faults are fixed instead of random, so that a short run finds the bugs. Slow links leave records uncommitted
 *  when leaders change. */
const FAULTS = [0, 1, 2].flatMap((node): Fault[] => [
  { atMs: 1000 + 4000 * node, kind: 'slow-link', node, other: (node + 1) % 3, ms: 2500, dice: 0 },
  { atMs: 3000 + 4000 * node, kind: 'kill', node, other: 3, ms: 500, dice: 0 }
])
const SEARCH: SearchOptions = { firstSeed: 1, seeds: 5, ms: 12_000, faults: FAULTS }
/** The largest number of seeds that the simulator needed for one of the bugs. */
let furthest = 1

for (const [index, name] of QUICK.entries()) {
  test(`the simulator finds a planted bug: ${name}`, variant(index, QUICK.length), async t => {
    const planted = PLANTS.find(each => each.name === name)
    if (planted === undefined) throw new Error(`no plant has the name ${name}`)
    const tree = directoryInProject()
    plant(planted, tree)
    const { seeds, invariant } = await search(planted, tree, SEARCH)
    t.not(seeds, null, 'a checker finds the bug')
    t.ok(
      invariant !== null && planted.expected.includes(invariant),
      `the expected invariant is violated, not ${invariant}`
    )
    furthest = Math.max(furthest, seeds ?? 0)
  })
}

test('the seeds that reveal the planted bugs cause no violation in the unchanged program', async t => {
  const { seeds, message } = await search(PLANTS[0]!, PROJECT, { ...SEARCH, seeds: furthest })
  t.equal(seeds, null, message)
})

test('a planted bug counts as found only if an expected invariant is violated', t => {
  const planted = { name: 'x', expected: ['one-leader', 'complete-leader'], changes: [] } satisfies Plant
  const caught = { plant: 'x', seeds: 1, invariant: 'complete-leader', message: 'told' } as const
  t.strictSame(verdictOf(planted, caught), { holds: true, line: 'x: 1 seeds, told' })
  const start = verdictOf(planted, { ...caught, invariant: 'healthy-broker' })
  t.notOk(start.holds)
  t.match(start.line, /SEEN AS ANOTHER: healthy-broker, not one-leader or complete-leader/)
  t.strictSame(verdictOf(planted, { ...caught, seeds: null, invariant: null }), { holds: false, line: 'x: NOT SEEN' })
  t.end()
})

test('each run that is tried with a planted bug is also tried once without a bug', async t => {
  const named = (name: string): Plant => ({ name, expected: [], changes: [] })
  const plants: Plant[] = [named('first'), named('same'), named('seed'), { ...named('faults'), kinds: ['kill'] }]
  const run = { seed: 1, seconds: 10, faultEveryMs: 1000 }
  const controls = controlsOf(plants, { first: run, same: run, seed: { ...run, seed: 2 }, faults: run })
  t.strictSame(
    controls.map(({ name }) => name),
    ['same', 'seed', 'faults']
  )
})

test('seeds.json has a run for exactly the bugs that the simulator must find', async t => {
  const names = ALL_PLANTS.filter(({ foundBy }) => foundBy === undefined).map(({ name }) => name)
  t.strictSame(Object.keys(storedRuns()).sort(), names.sort())
})

test('the stored run comes first, and the search does not repeat it', async t => {
  const [first, second, ...others] = runsToTry(undefined)
  t.strictSame(runsToTry(second), [second, first, ...others])
})

test('the code that each planted bug replaces is present in the sources', t => {
  t.ok(PLANTS.length >= 20)
  for (const { name, changes } of ALL_PLANTS) {
    for (const change of changes) t.doesNotThrow(() => placeOf(name, change))
  }
  t.end()
})

test('planting a bug fails if the code to be replaced is missing', t => {
  const gone = {
    name: 'x',
    expected: [],
    changes: [{ file: 'replication/leader.ts', find: 'no such line', replace: '' }]
  }
  t.throws(() => plant(gone, directoryInProject()), /found 0 times in replication\/leader\.ts/)
  t.end()
})
