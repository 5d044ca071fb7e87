// Tests simulated clusters with a back-up and disasters. The simulator must also find bugs of planted-backup.ts.
import { test } from 'tap'
import { simulate } from '../../../clients/simulate/run.ts'
import { BACKUP_KINDS, DISASTERS } from '../../../clients/simulate/world/fault-kinds.ts'
import { longOnly } from '../../form.ts'
import { directoryInProject } from '../../harness/directories.ts'
import type { Plant } from './planted.ts'
import { BACKUP_PLANTS } from './planted-backup.ts'
import { plant, search, verdictOf } from './plants.ts'

test('every cut is consistent and can be restored, through faults and each disaster', longOnly, async t => {
  const faults = { kinds: BACKUP_KINDS, everyMs: 6000, disasters: DISASTERS }
  const { violation, statistics } = await simulate({ seed: 1, ms: 80_000, brokers: 3, hasDisasters: true, ...faults })
  t.equal(violation?.message, undefined)
  t.ok(statistics.committedTransactions > 10, `${statistics.committedTransactions} transactions`)
})

test('a run with a restore is determined by its seed', async t => {
  const options = { seed: 1, ms: 0, brokers: 1, hasDisasters: true, kinds: [] }
  const one = await simulate(options)
  const other = await simulate(options)
  t.strictSame([one.violation, one.traceHash, one.statistics.cuts > 0], [null, other.traceHash, true])
})

for (const words of ['not held back', 'marks of progress']) {
  const planted = BACKUP_PLANTS.find(({ name }) => name.includes(words)) as Plant
  test(`the simulator finds a planted bug: ${planted.name}`, longOnly, async t => {
    const tree = directoryInProject()
    plant(planted, tree)
    const { holds, line } = verdictOf(planted, await search(planted, tree, { firstSeed: 1, seeds: 10, ms: 30_000 }))
    t.ok(holds, line)
  })
}
