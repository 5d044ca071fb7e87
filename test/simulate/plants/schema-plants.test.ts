// Tests that the simulator finds a bug of planted-schemas.ts. A race needs no fault, so a short run finds it.
import { test } from 'tap'
import { directoryInProject, PROJECT } from '../../harness/directories.ts'
import { SCHEMA_PLANTS } from './planted-schemas.ts'
import { plant, type SearchOptions, search, verdictOf } from './plants.ts'

const SEARCH: SearchOptions = { firstSeed: 1, seeds: 20, ms: 15_000, brokers: 3, faults: [] }
const planted = SCHEMA_PLANTS[0]!

test(`the simulator finds a planted bug: ${planted.name}`, async t => {
  const tree = directoryInProject()
  plant(planted, tree)
  const caught = await search(planted, tree, SEARCH)
  const { holds, line } = verdictOf(planted, caught)
  t.ok(holds, line)
  const control = await search(planted, PROJECT, { ...SEARCH, firstSeed: caught.seeds ?? 1, seeds: 1 })
  t.equal(control.message, '', 'the same seed finds nothing in the unchanged program')
})
