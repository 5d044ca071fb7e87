// Tests simulated clusters with an object store. The simulator must also find bugs of planted-tiering.ts. The faults are
// fixed instead of random, so that short runs are enough.
import { test } from 'tap'
import { simulate } from '../../../clients/simulate/run.ts'
import { type Fault, type FaultKind, kindsWith } from '../../../clients/simulate/world/fault-kinds.ts'
import { longOnly } from '../../form.ts'
import { directoryInProject } from '../../harness/directories.ts'
import type { Plant } from './planted.ts'
import { TIERING_PLANTS } from './planted-tiering.ts'
import { plant, search, verdictOf } from './plants.ts'

function faultsOf(kinds: readonly FaultKind[], everyMs: number): Fault[] {
  return kinds.map((kind, index) => ({ atMs: 6001 + everyMs * index, kind, node: 1, other: 0, ms: 4000, dice: 1 }))
}

test(
  'no invariant is violated while the store fails in every way, and disks and leaders are lost',
  longOnly,
  async t => {
    const ofStore = kindsWith(['tiering']).filter(kind => kind.startsWith('store-'))
    const faults = faultsOf(['unclean-election', ...ofStore, 'wipe', 'power-loss-all'], 3000)
    const options = { seed: 2, ms: 30_000, brokers: 3, features: ['tiering'] as const, kinds: [], faults, clients: [] }
    const { violation, statistics } = await simulate(options)
    t.equal(violation?.message, undefined)
    t.ok(statistics.remoteSegments > 10, `${statistics.remoteSegments} segments`)
  }
)

test('a run with an object store is determined by its seed', async t => {
  const options = { seed: 1, ms: 4000, brokers: 1, features: ['tiering'] as const, kinds: [], clients: [] }
  const one = await simulate(options)
  const other = await simulate(options)
  t.strictSame([one.violation, one.traceHash, one.statistics.remoteSegments > 0], [null, other.traceHash, true])
})

/** The first seed finds each of these bugs. If a code change alters the events, the search goes on with the next. */
for (const words of ['wait for the upload', 'first local segment', 'its own history']) {
  const planted = TIERING_PLANTS.find(({ name }) => name.includes(words)) as Plant
  test(`the simulator finds a planted bug: ${planted.name}`, longOnly, async t => {
    const tree = directoryInProject()
    plant(planted, tree)
    const faults = faultsOf(Array.from({ length: 4 }, () => planted.kinds?.slice(0, 1) ?? []).flat(), 12_000)
    const { holds, line } = verdictOf(
      planted,
      await search(planted, tree, { firstSeed: 1, seeds: 10, ms: 50_000, faults })
    )
    t.ok(holds, line)
  })
}
