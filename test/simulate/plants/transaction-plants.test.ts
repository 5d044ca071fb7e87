// Tests that the simulator finds bugs of planted-transactions.ts. The faults are fixed instead of random, so that short
// runs find the bugs even after a change of the program has changed the events of each seed.
import { test } from 'tap'
import type { Fault } from '../../../clients/simulate/world/fault-kinds.ts'
import { longOnly, variant } from '../../form.ts'
import { directoryInProject, PROJECT } from '../../harness/directories.ts'
import type { Plant } from './planted.ts'
import { TRANSACTION_PLANTS } from './planted-transactions.ts'
import { plant, type SearchOptions, search, verdictOf } from './plants.ts'

const QUICK = ['missing markers', 'aborts a prepared commit']
/** If `atMs` is odd, the simulator delays the crash until a client gets the response to a commit (at-commit.ts). */
const FAULTS = [2001, 9001].map(
  (atMs): Fault => ({ atMs, kind: 'power-loss-all', node: 0, other: 1, ms: 500, dice: 2 })
)
const SEARCH: SearchOptions = { firstSeed: 1, seeds: 10, ms: 12_000, faults: FAULTS }

for (const [index, words] of QUICK.entries()) {
  const planted = TRANSACTION_PLANTS.find(({ name }) => name.includes(words)) as Plant
  test(`the simulator finds a planted bug: ${planted.name}`, variant(index, QUICK.length), async t => {
    const tree = directoryInProject()
    plant(planted, tree)
    const { holds, line } = verdictOf(planted, await search(planted, tree, SEARCH))
    t.ok(holds, line)
  })
}

test('the unchanged program completes a commit after all nodes have lost power', longOnly, async t => {
  const { seeds, message } = await search(TRANSACTION_PLANTS[0]!, PROJECT, { ...SEARCH, seeds: 1 })
  t.equal(seeds, null, message)
})
