// Tests that the simulator finds a deleted key on a replica that no client reads. The fault is fixed, because the snapshot
// has to be older than two compactions, and random faults are shorter.
import { test } from 'tap'
import { longOnly } from '../../form.ts'
import { directoryInProject, PROJECT } from '../../harness/directories.ts'
import { one, type Plant } from './planted.ts'
import { plant, type SearchOptions, search, verdictOf } from './plants.ts'

const PLANTED: Plant = {
  name: 'a follower skips the offsets of removed tombstones',
  expected: ['committed-views'],
  changes: one('replication/gap-rule.ts', 'isConsistent || !skipsRemovals', 'true')
}
const SEARCH: SearchOptions = {
  firstSeed: 1,
  seeds: 8,
  ms: 110_000,
  faults: [{ atMs: 20_000, kind: 'old-snapshot', node: 1, other: 0, ms: 85_000, dice: 3 }]
}

test(`the simulator finds a planted bug: ${PLANTED.name}`, longOnly, async t => {
  const tree = directoryInProject()
  plant(PLANTED, tree)
  const caught = await search(PLANTED, tree, SEARCH)
  const { holds, line } = verdictOf(PLANTED, caught)
  t.ok(holds, line)
  const unchanged = await search(PLANTED, PROJECT, { ...SEARCH, firstSeed: caught.seeds ?? 1, seeds: 1 })
  t.equal(unchanged.seeds, null, `the unchanged program passes that seed ${unchanged.message}`)
})
