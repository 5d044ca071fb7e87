// Tests simulated clusters with the real kafkajs and moldau/kafkajs. The simulator must also find bugs of
// planted-kafkajs.ts.
import { test } from 'tap'
import { optionsFrom } from '../../../clients/simulate/command.ts'
import { simulate } from '../../../clients/simulate/run.ts'
import type { Fault } from '../../../clients/simulate/world/fault-kinds.ts'
import { longOnly } from '../../form.ts'
import { directoryInProject } from '../../harness/directories.ts'
import type { Plant } from './planted.ts'
import { KAFKAJS_PLANTS, ONLY_LONG_STOPS } from './planted-kafkajs.ts'
import { plant, search, verdictOf } from './plants.ts'

const PLANNED = { seed: 1, ms: 6000, brokers: 3, kinds: [], clients: ['kafkajs'] } as const

test('kafkajs loses and skips nothing through planned changes, and a seed determines its run', async t => {
  const one = await simulate(PLANNED)
  const other = await simulate(PLANNED)
  t.equal(one.violation?.message, undefined)
  t.equal(one.traceHash, other.traceHash)
  t.ok(one.statistics.kafkajsSends > 0 && one.statistics.plannedChanges > 0)
})

test('moldau/kafkajs loses, skips and tears nothing when brokers die, hang and vanish', longOnly, async t => {
  const faults = (['kill', 'pause', 'power-loss'] as const).map(
    (kind, node): Fault => ({ atMs: 4000 + 9000 * node, kind, node, other: 3, ms: 8000, dice: 1 })
  )
  const beforeKip890 = { seed: 3, clients: ['basic', 'transactions', 'moldau/kafkajs'] } as const
  for (const run of [{ clients: ['moldau/kafkajs'] } as const, beforeKip890]) {
    const { violation, statistics } = await simulate({ ...PLANNED, ms: 30_000, faults, ...run })
    t.equal(violation?.message, undefined)
    t.ok(statistics.kafkajsSends > 0 && statistics.kafkajsCommits > 0)
  }
})

test('a run takes only one of the two packages', async t => {
  const texts = { seed: '1', runs: '1', hours: '1', brokers: '3', faults: 'all', every: '1', rest: '1', shrink: '0' }
  t.throws(() => optionsFrom({ ...texts, clients: 'kafkajs,moldau/kafkajs' }), /only one of/)
})

/** Each node in turn is cut off from the other two, while its clients reach it. */
const CUTS = [0, 1, 2].flatMap(node =>
  [1, 2].map(
    (step): Fault => ({ atMs: 9000 + 10_000 * node, kind: 'cut', node, other: (node + step) % 3, ms: 7000, dice: 1 })
  )
)

test('the simulator finds a planted bug that needs these network partitions', longOnly, async t => {
  const planted = KAFKAJS_PLANTS.find(({ name }) => name.includes('behind its successors'))!
  const tree = directoryInProject()
  plant(planted, tree)
  const { holds, line } = verdictOf(
    planted,
    await search(planted, tree, { firstSeed: 1, seeds: 60, ms: 40_000, faults: CUTS })
  )
  t.ok(holds, line)
})

test('long stops without a planted bug violate nothing', longOnly, async t => {
  const control: Plant = { name: 'long stops', expected: [], changes: ONLY_LONG_STOPS, clients: ['kafkajs'], kinds: [] }
  const tree = directoryInProject()
  plant(control, tree)
  t.equal((await search(control, tree, { firstSeed: 5, ms: 30_000, seeds: 1 })).message, '')
})
