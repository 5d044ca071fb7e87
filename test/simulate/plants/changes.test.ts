// Tests simulated clusters that change under load, and large clusters. The faults are fixed instead of random, so that
// short runs are enough.
import { test } from 'tap'
import { simulate } from '../../../clients/simulate/run.ts'
import type { Fault, FaultKind } from '../../../clients/simulate/world/fault-kinds.ts'
import { FEATURES } from '../../../clients/simulate/world/layout.ts'
import { longOnly } from '../../form.ts'

const EVERY_MS = 4000

/** If `atMs` is even, the simulator delays the fault until a node changes the voters or moves a log, and applies it to
 *  that node (at-commit.ts). */
function faultsOf(kinds: readonly FaultKind[], firstMs: number): Fault[] {
  return kinds.map((kind, index) => ({ atMs: firstMs + EVERY_MS * index, kind, node: 2, other: 0, ms: 3000, dice: 0 }))
}

test(
  'no invariant is violated while voters change, replicas move, and disks and directories fail',
  longOnly,
  async t => {
    const faults = faultsOf(['failed-directory', 'wipe', 'isolate', 'wipe', 'power-loss-all'], 1001)
    const options = { seed: 2, ms: 20_000, brokers: 3, features: FEATURES, kinds: [], faults }
    const { violation, statistics } = await simulate({ ...options, clients: ['basic'] })
    t.equal(violation?.message, undefined)
    for (const name of ['voterChanges', 'directoryMoves', 'followerReads', 'ackedRecords'] as const) {
      t.ok(statistics[name] > 0, `${name}: ${statistics[name]}`)
    }
  }
)

test(
  'no invariant is violated with 30 brokers under load while voters change and a directory fails',
  longOnly,
  async t => {
    const faults = faultsOf(['failed-directory', 'torn-write'], 1001)
    const features = FEATURES.filter(each => each !== 'tiering')
    const options = { seed: 1, ms: 8000, brokers: 30, features, kinds: [], faults }
    const { violation, statistics } = await simulate({ ...options, clients: ['basic'] })
    t.equal(violation?.message, undefined)
    for (const name of ['voterChanges', 'directoryMoves', 'ackedRecords'] as const) {
      t.ok(statistics[name] > 0, `${name}: ${statistics[name]}`)
    }
  }
)

test('32 brokers on 4 machines spread their replicas and leaders, and recover from the failure of a machine', async t => {
  const faults = faultsOf(['torn-write'], 100)
  const options = { seed: 1, ms: 1000, brokers: 32, machines: 4, kinds: [], faults, clients: [] }
  const { violation, statistics } = await simulate(options)
  t.equal(violation?.message, undefined)
  t.ok(statistics.elections >= 32 + 8, 'the eight brokers of the machine have lost their leaderships')
})
