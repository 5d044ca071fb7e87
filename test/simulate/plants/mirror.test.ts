// Tests two simulated clusters with a mirror between them. The faults are fixed instead of random, so that
// short runs are enough.
import { test } from 'tap'
import { simulate } from '../../../clients/simulate/run.ts'
import type { Fault, FaultKind } from '../../../clients/simulate/world/fault-kinds.ts'
import { longOnly } from '../../form.ts'

/** The nodes 0 to 2 are the source. With an even `dice`, a fault of a link hits all links between the clusters. */
const fault = (atMs: number, kind: FaultKind, node: number, ms: number): Fault => ({
  atMs,
  kind,
  node,
  other: 5,
  ms,
  dice: 0
})

test(
  'the copy stays a prefix through faults on both sides and between them, and a promotion loses nothing',
  longOnly,
  async t => {
    const faults = [
      fault(3000, 'kill', 3, 1500),
      fault(5000, 'unclean-election', 0, 3000),
      fault(7000, 'cut', 0, 9000),
      fault(17_000, 'wipe', 4, 500),
      fault(22_000, 'power-loss-all', 0, 500)
    ]
    const { violation, statistics } = await simulate({
      seed: 2,
      ms: 30_000,
      brokers: 3,
      hasMirror: true,
      mix: ['high-offsets', 'store', 'moves', 'undelete', 'by-topic'],
      kinds: [],
      faults
    })
    t.equal(violation?.message, undefined)
    t.ok(statistics.mirroredRecords > 100, `${statistics.mirroredRecords} records`)
  }
)

test('a run with a mirror is determined by its seed', async t => {
  const options = { seed: 1, ms: 4000, brokers: 1, hasMirror: true, kinds: [], mix: [] }
  const one = await simulate(options)
  const other = await simulate(options)
  t.strictSame([one.violation, one.traceHash, one.statistics.mirroredRecords > 0], [null, other.traceHash, true])
})

test('an answer that a cut link has delayed does not hide that tombstones have expired', longOnly, async t => {
  const faults = [fault(8000, 'cut', 0, 22_000)]
  const { violation } = await simulate({
    seed: 3,
    ms: 45_000,
    brokers: 1,
    hasMirror: true,
    mix: ['backlog'],
    kinds: [],
    faults
  })
  t.equal(violation?.message, undefined)
})
