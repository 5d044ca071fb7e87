// Tests simulated clusters with a backup and disasters.
import { test } from 'tap'
import { simulate } from '../../../clients/simulate/run.ts'
import { BACKUP_KINDS, DISASTERS } from '../../../clients/simulate/world/fault-kinds.ts'
import { longOnly } from '../../form.ts'

test('every snapshot is consistent and can be restored, through faults and each disaster', longOnly, async t => {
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
