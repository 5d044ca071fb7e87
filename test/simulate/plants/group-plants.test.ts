// Tests that the simulator finds bugs of planted-groups.ts and planted-queues.ts. These bugs need no fault, so short runs
// of one broker find them.
import { test } from 'tap'
import { variant } from '../../form.ts'
import { directoryInProject, PROJECT } from '../../harness/directories.ts'
import type { Plant } from './planted.ts'
import { ALL_PLANTS, plant, type SearchOptions, search, verdictOf } from './plants.ts'

const QUICK = ['before its owner has revoked it', 'while another process runs it', 'a renewal ends the lock']
const SEARCH: SearchOptions = { firstSeed: 1, seeds: 20, ms: 15_000, brokers: 1, faults: [] }

for (const [index, words] of QUICK.entries()) {
  const planted = ALL_PLANTS.find(({ name }) => name.includes(words)) as Plant
  test(`the simulator finds a planted bug: ${planted.name}`, variant(index, QUICK.length), async t => {
    const tree = directoryInProject()
    plant(planted, tree)
    const caught = await search(planted, tree, SEARCH)
    const { holds, line } = verdictOf(planted, caught)
    t.ok(holds, line)
    const control = await search(planted, PROJECT, { ...SEARCH, firstSeed: caught.seeds ?? 1, seeds: 1 })
    t.equal(control.message, '', 'the same seed finds nothing in the unchanged program')
  })
}
