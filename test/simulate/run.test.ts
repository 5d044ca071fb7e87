// Tests whole runs of the simulator. A seed determines the run. Some fixed seeds with every kind of fault violate no
// invariant. Other tests cover the random choice of faults, the search for fewer faults that cause the same violation
// (shrink.ts), and the statistics. The checkers are tested in checkers/checkers.test.ts.
import { type Test, test } from 'tap'
import { optionsFrom, simulateSeeds } from '../../clients/simulate/command.ts'
import { commandFor, explain } from '../../clients/simulate/explanation.ts'
import { shrink } from '../../clients/simulate/faults/shrink.ts'
import { simulate } from '../../clients/simulate/run.ts'
import type { ClientKind } from '../../clients/simulate/workloads/run-settings.ts'
import {
  drawFaults,
  FAULT_KINDS,
  type Fault,
  parseKinds,
  shownFault
} from '../../clients/simulate/world/fault-kinds.ts'
import { Dice } from '../../clients/simulate/world/random.ts'
import { addUp, countFaults, inFull, noStatistics, type Statistics } from '../../clients/simulate/world/statistics.ts'
import { Violation } from '../../clients/simulate/world/violation.ts'
import { longOnly } from '../form.ts'
import { shows } from '../harness/shows.ts'

const BASIC = ['basic'] as const
const MINUTE_MS = 60_000
const WITH_ALL_FAULTS = { seed: 1, ms: 20_000, brokers: 3, kinds: FAULT_KINDS, everyMs: 2000 }

/** Checks that a run with faults violates no invariant, and that a second run with its seed is the same. */
async function runTwice(t: Test, clients: readonly ClientKind[]): Promise<Statistics> {
  const { violation, statistics, struck, traceHash } = await simulate({ ...WITH_ALL_FAULTS, clients })
  t.equal(violation, null, violation?.message ?? 'no invariant is violated')
  t.ok(struck.length > 1, `${struck.length} faults`)
  const again = await simulate({ ...WITH_ALL_FAULTS, clients })
  t.equal(again.traceHash, traceHash)
  t.strictSame({ ...again.statistics, cpuMs: 0 }, { ...statistics, cpuMs: 0 })
  return statistics
}

test(
  'producers, consumers and transactions violate no invariant under faults; the run is reproducible',
  longOnly,
  async t => {
    const statistics = await runTwice(t, ['basic', 'transactions'])
    t.ok(statistics.ackedRecords > 150, `${statistics.ackedRecords} records acknowledged`)
    t.ok(statistics.committedTransactions > 10 && statistics.timedOutTransactions > 0, 'transactions have ended')
    t.ok(statistics.elections > 2 && statistics.generations > 2, 'leaders and group generations have changed')
  }
)

test(
  'consumer, streams and share groups violate no invariant under faults; the run is reproducible',
  longOnly,
  async t => {
    const statistics = await runTwice(t, ['consumer', 'streams', 'share'])
    t.ok(statistics.assignments > 20, 'partitions and tasks have changed their owners')
    t.ok(statistics.deliveries > 50 && statistics.deadLetters > 0, 'the queue has delivered records')
  }
)

test('an ordered queue parks keys and changes the form of its state under faults', longOnly, async t => {
  const { violation, statistics } = await simulate({ ...WITH_ALL_FAULTS, seed: 3, ms: 10_000, clients: ['share'] })
  t.equal(violation, null, violation?.message ?? 'no invariant is violated')
  for (const name of ['parkedJobs', 'unparkedJobs', 'switchesToPages', 'switchesToBatches'] as const)
    t.ok(statistics[name] > 0, name)
})

test(
  'no acknowledged record is lost after a long node outage, a disk failure and a total power failure',
  longOnly,
  async t => {
    // The node is down for longer than connections.max.idle.ms, and longer than the largest segment.ms of a run.
    const downMs = 11 * MINUTE_MS
    const faults: Fault[] = [
      { atMs: 5_000, kind: 'kill', node: 0, other: 1, ms: downMs, dice: 7 },
      { atMs: downMs + 35_000, kind: 'wipe', node: 1, other: 0, ms: 3_000, dice: 7 },
      // If `dice` is even, each disk loses all data that was not synced. Otherwise each disk loses only some of it.
      { atMs: downMs + 80_000, kind: 'power-loss-all', node: 2, other: 0, ms: 2_000, dice: 8 }
    ]
    const o = { seed: 2, ms: downMs + 100_000, brokers: 3, kinds: [], rest: 4, faults, clients: BASIC }
    const { violation, struck, statistics } = await simulate(o)
    t.equal(violation, null, violation?.message ?? 'no invariant is violated')
    t.strictSame(
      struck.map(({ kind }) => kind),
      ['kill', 'wipe', 'power-loss-all']
    )
    t.ok(statistics.ackedRecords > 1000, `${statistics.ackedRecords} records acknowledged`)
    t.ok(statistics.snapshotsFetched > 0, 'the node with the empty disk has fetched a snapshot')
  }
)

test('a simulated cluster of a single broker violates no invariant under faults', async t => {
  const { violation, statistics } = await simulate({ ...WITH_ALL_FAULTS, seed: 7, brokers: 1 })
  t.equal(violation, null, violation?.message ?? 'no invariant is violated')
  t.ok(statistics.ackedRecords > 50)
})

test('the simulator prints a line for each seed, and different seeds give different runs', async t => {
  const lines: string[] = []
  const options = { ...WITH_ALL_FAULTS, clients: [], runs: 2, hours: 0, shrinkTries: 0 }
  const { failed } = await simulateSeeds(options, line => lines.push(line))
  t.equal(failed, null, lines.join('\n'))
  t.equal(new Set(lines.map(line => line.split(' ').at(-1))).size, 2, 'each line ends with another hash')
})

test('the faults of a run depend on the seed, and all kinds of faults are equally frequent', t => {
  const plan = { fromMs: 1000, untilMs: 3_600_000, everyMs: 10_000, nodes: 3, kinds: FAULT_KINDS }
  const faults = drawFaults(new Dice('faults'), plan)
  // The lists are compared as text. If they differ, the test runner needs many seconds to compare them as values.
  t.equal(JSON.stringify(drawFaults(new Dice('faults'), plan)), JSON.stringify(faults))
  t.ok(JSON.stringify(drawFaults(new Dice('others'), plan)) !== JSON.stringify(faults))
  const counts = FAULT_KINDS.map(kind => faults.filter(each => each.kind === kind).length)
  t.ok(Math.max(...counts) - Math.min(...counts) <= 2, counts.join(' '))
  t.ok(faults.length > 200 && faults.length < 470, `${faults.length} faults in an hour`)
  t.ok(faults.every(({ node, other }) => node !== other && node < 3 && other <= 3))
  t.strictSame(drawFaults(new Dice('x'), { ...plan, kinds: [] }), [])
  const alone = drawFaults(new Dice('x'), { ...plan, nodes: 1 })
  t.notOk(
    [...alone, ...drawFaults(new Dice('x'), { ...plan, nodes: 2 })].some(
      ({ kind }) => kind === 'wipe' || kind === 'flipped-bit'
    ),
    'the only sufficient replica is never damaged'
  )
  const cut: Fault = { atMs: 1500, kind: 'cut', node: 0, other: 2, ms: 900, dice: 1 }
  t.match(shownFault(cut, 3), '1.500 s: cut broker 1 - broker 3 for 900 ms')
  t.match(shownFault({ ...cut, other: 3 }, 3), 'cut broker 1 - the clients')
  t.end()
})

test('the simulator parses its options and the names of faults, and refuses invalid ones', t => {
  t.strictSame(parseKinds('all').kinds, FAULT_KINDS)
  t.strictSame(parseKinds('none'), { kinds: [], unknown: [] })
  t.strictSame(parseKinds('wipe, kill,flood'), { kinds: ['kill', 'wipe'], unknown: ['flood'] })
  const texts = {
    seed: '5',
    runs: '2',
    hours: '0.5',
    brokers: '3',
    faults: 'kill',
    clients: 'share, basic',
    every: '20',
    rest: '45',
    shrink: '9'
  }
  shows(t, optionsFrom(texts), { seed: 5, runs: 2, hours: 0.5, brokers: 3, kinds: ['kill'], everyMs: 20_000 })
  t.throws(() => optionsFrom({ ...texts, faults: 'flood' }), /unknown kind of fault: flood/)
  shows(t, optionsFrom({ ...texts, runs: '1', only: '3,17' }), { only: [3, 17] })
  t.strictSame(optionsFrom(texts).clients, ['basic', 'share'])
  const wrong: [Record<string, string>, RegExp][] = [
    [{ clients: 'share,queue' }, /--clients takes .* not 'queue'/],
    [{ clients: 'transactions' }, /also needs basic/],
    [{ with: 'voters,zones' }, /--with takes .* not 'zones'/],
    [{ machines: '4' }, /--machines must be at most the number of brokers, 3/],
    [{ faults: 'failed-directory' }, /needs --with directories/],
    [{ runs: 'many' }, /--runs must be a number/],
    [{ hours: 'Infinity' }, /--hours must be a number/],
    [{ hours: '1e400' }, /--hours must be a number/],
    [{ hours: '1e300' }, /--hours must be at most 10000/],
    [{ hours: '' }, /--hours must be a number/],
    [{ brokers: '2.5' }, /--brokers must be a whole number/],
    [{ seed: '1.5' }, /--seed must be a whole number/],
    [{ runs: '1.5' }, /--runs must be a whole number/],
    [{ shrink: '0.5' }, /--shrink must be a whole number/],
    [{ brokers: '1', faults: 'wipe,flipped-bit' }, /no fault is left/],
    [{ brokers: '2', faults: 'wipe' }, /no fault is left/],
    [{ only: '3' }, /--only .* needs --runs 1/],
    [{ runs: '1', only: '3,' }, /--only must be a number/]
  ]
  for (const [change, said] of wrong) t.throws(() => optionsFrom({ ...texts, ...change }), said)
  t.strictSame(optionsFrom({ ...texts, brokers: '1', faults: 'none' }).kinds, [])
  t.end()
})

test('the simulator shrinks the list of faults that reproduces a failure', async t => {
  const faults = Array.from({ length: 40 }, (_, at): Fault => {
    return { atMs: at, kind: 'kill', node: 0, other: 1, ms: 0, dice: at }
  })
  const fails = (list: readonly Fault[]): Promise<boolean> =>
    Promise.resolve([7, 31].every(wanted => list.some(each => each.atMs === wanted)))
  const { faults: kept, tries } = await shrink(faults, fails, 1000)
  t.strictSame(
    kept.map(each => each.atMs),
    [7, 31]
  )
  t.ok(tries < 60, `${tries} attempts`)
  const cut = await shrink(faults, fails, 3)
  t.equal(cut.tries, 3, 'the number of attempts is limited')
})

test('the report of a failure names each fault with its broker, and the command that reproduces the run', async t => {
  const asked = { seed: 3, ms: 30_000, brokers: 3, kinds: FAULT_KINDS, everyMs: 2000, clients: BASIC }
  const whole = await simulate({ ...asked, ms: 1, clients: [] })
  const { drawn } = await simulate({ ...asked, only: [], clients: [] })
  t.equal(whole.drawn.length, 0)
  t.ok(drawn.length > 3, `${drawn.length} faults`)
  const result = await simulate({ ...asked, only: [1], clients: [] })
  t.equal(result.violation, null, result.violation?.message ?? 'no invariant is violated')
  t.strictSame(
    result.struck.map(({ fault }) => fault),
    [drawn[1]]
  )
  await t.rejects(simulate({ ...asked, only: [drawn.length] }), /there is no fault/)
  const violation = new Violation('progress', 'made up')
  const lines: string[] = []
  await explain({ ...result, violation }, { options: { ...asked, only: [1] }, hours: 30 / 3600 }, 0, line =>
    lines.push(line)
  )
  const text = lines.join('\n')
  t.match(text, `broker ${(result.struck[0]?.node ?? 0) + 1}`)
  t.match(text, '(drawn as 1)')
  t.match(lines.at(-1), `again: moldau sim --seed 3 --hours ${30 / 3600} --clients basic --every 2 --only 1`)
  t.equal(
    commandFor(
      { options: { ...asked, brokers: 5, machines: 3, features: ['racks'], rest: 4 }, hours: 0.5 },
      [drawn[2]!, drawn[0] as Fault],
      drawn
    ),
    'moldau sim --seed 3 --hours 0.5 --brokers 5 --machines 3 --with racks --clients basic --every 2 --rest 4 --only 2,0'
  )
})

test('the simulator sums up the statistics of several runs', t => {
  const one = noStatistics()
  countFaults(one, [
    { kind: 'kill', node: 0, fromMs: 0, toMs: 10 },
    { kind: 'cut', node: 1, fromMs: 5, toMs: 20 },
    { kind: 'pause', node: 1, fromMs: 11, toMs: 12 },
    { kind: 'pause', node: 2, fromMs: 11, toMs: 12 }
  ])
  shows(t, one.faults, { kill: 1, cut: 1, pause: 2 })
  t.strictSame(one.overlaps, { 'kill cut': 1, 'pause cut': 2 })
  const sum = noStatistics()
  addUp(sum, { ...one, ackedRecords: 5, runs: 1 })
  addUp(sum, { ...one, ackedRecords: 6, runs: 1 })
  shows(t, sum, { ackedRecords: 11, runs: 2, faults: { pause: 4 }, overlaps: { 'pause cut': 4 } })
  t.match(inFull(sum), /rarest pair: kill pause, 0 times/)
  t.end()
})
