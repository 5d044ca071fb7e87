// Runs the simulated quorum with different seeds. QUORUM_SEEDS=5000 runs 5000 seeds, QUORUM_SEED=17 only the seed 17.

import { test } from 'tap'
import { highWatermarkForFetch, step } from '../../../replication/quorum/step.ts'
import { byForm } from '../../form.ts'
import { simulateChanges } from './changing-voters.ts'
import { leaderOf, simulate } from './simulation.ts'
import { SimulatedQuorum } from './world.ts'

const count = Number(process.env.QUORUM_SEEDS ?? byForm({ short: 60, long: 200 }))
const one = process.env.QUORUM_SEED

test('a simulated quorum loses no committed record under random faults', async t => {
  const seeds = one === undefined ? Array.from({ length: count }, (_, seed) => seed) : [Number(one)]
  let events = 0
  for (const seed of seeds) {
    try {
      events += simulate(seed).events
    } catch (error) {
      t.fail(`seed ${seed}: ${(error as Error).message}`)
    }
  }
  t.pass(`${seeds.length} seeds, ${events} events`)
})

test('a simulated quorum whose voters change loses no committed record, and recovers from all faults', async t => {
  const seeds = one === undefined ? Array.from({ length: count / 4 }, (_, seed) => seed) : [Number(one)]
  let changes = 0
  for (const seed of seeds) {
    try {
      changes += simulateChanges(seed)
    } catch (error) {
      t.fail(`seed ${seed}: ${(error as Error).message}`)
    }
  }
  t.ok(changes > seeds.length, `${seeds.length} seeds, ${changes} committed changes`)
})

test('within half a second after the quorum leader is killed, a new leader has committed a record', async t => {
  let worstMs = 0
  for (let seed = 1; seed <= 50; seed++) {
    const world = new SimulatedQuorum({
      seed,
      voters: seed % 2 === 0 ? 3 : 5,
      isFormatted: seed % 3 === 0,
      step,
      isCalm: true
    })
    for (const node of world.nodes) node.start()
    world.runUntil(2_000)
    const leader = leaderOf(world)
    if (leader === undefined) throw new Error(`seed ${seed}: no leader after two seconds`)
    const { leads } = leader
    const isReplaced = () => world.nodes.some(node => node.leads > leads && highWatermarkForFetch(node.quorum) > 0)
    world.crash(leader)
    while (!isReplaced() && world.nowMs < 12_000) world.runUntil(world.nowMs + 1)
    worstMs = Math.max(worstMs, world.nowMs - 2_000)
  }
  t.ok(worstMs < 500, `${worstMs} ms`)
})
