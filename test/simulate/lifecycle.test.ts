// Tests simulated clusters that grow from one node, lose machines and disks, and have machines replaced.
import { test } from 'tap'
import { optionsFrom } from '../../clients/simulate/command.ts'
import { commandFor } from '../../clients/simulate/explanation.ts'
import { simulate } from '../../clients/simulate/run.ts'
import { LIFECYCLE_KINDS } from '../../clients/simulate/world/fault-kinds.ts'
import { shows } from '../harness/shows.ts'

const LIFE = { brokers: 3, hasLifecycle: true, kinds: LIFECYCLE_KINDS }
/** Together they have every kind of event, both settings files of node 1, and small disks. */
const SEEDS = [1, 2, 16]

test('a cluster violates no invariant in its whole life', async t => {
  const kinds = new Set<string>()
  for (const seed of SEEDS) {
    const { violation, struck, statistics } = await simulate({ ...LIFE, seed, ms: 180_000 })
    t.equal(violation?.message, undefined, `seed ${seed}`)
    t.ok(statistics.ackedRecords > 100, `${statistics.ackedRecords} records acknowledged`)
    for (const { kind } of struck) kinds.add(kind)
  }
  t.strictSame(
    LIFECYCLE_KINDS.filter(kind => !kinds.has(kind)),
    []
  )
})

test('a life is determined by its seed', async t => {
  const options = { ...LIFE, seed: 8, ms: 60_000 }
  const one = await simulate(options)
  const other = await simulate(options)
  t.strictSame([one.violation, one.traceHash, one.struck.length], [null, other.traceHash, 3])
})

test('--lifecycle has its own faults, and refuses the options of other runs', async t => {
  const texts = { seed: '5', runs: '1', hours: '0.5', brokers: '3', faults: 'all', every: '20', rest: '1', shrink: '0' }
  const options = optionsFrom({ ...texts, lifecycle: true })
  shows(t, options, { hasLifecycle: true, kinds: LIFECYCLE_KINDS })
  t.equal(
    commandFor({ options: { ...options, ms: 0 }, hours: 0.5 }, null, []),
    'moldau sim --seed 5 --hours 0.5 --lifecycle --every 20'
  )
  t.throws(() => optionsFrom({ ...texts, faults: 'leave' }), /--faults leave needs --lifecycle/)
  t.throws(() => optionsFrom({ ...texts, lifecycle: true, faults: 'cut' }), /cannot be used with --lifecycle/)
  t.throws(() => optionsFrom({ ...texts, lifecycle: true, backup: true }), /--backup and --lifecycle are different/)
  t.throws(() => optionsFrom({ ...texts, lifecycle: true, brokers: '5' }), /takes no --brokers/)
})
