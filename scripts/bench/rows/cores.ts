// Benchmark rows that compare a single broker with one broker per core (moldau.brokers). The load generator runs on the
// same cores, which limits the speedup.

import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { Pipe } from '../client/pipe.ts'
import { ask, untilDone } from '../client/preparation.ts'
import type { LifeScene, Outcome, Row } from '../workload.ts'
import { in64k, type ProduceShape, setUpProduce, single } from './produce.ts'

/** Long enough to compile the code: two brokers compile twice as much as one, and have no free core for it. */
const WARM_SECONDS = 4
const SLICE_SECONDS = 0.5
const SLICES = 5

interface Slice {
  readonly outcome: Outcome
  readonly rate: number
  readonly loadCores: number
}

/** Starts the brokers, warms them up, and calls `use` with a function that measures one slice. */
async function withBrokers<T>(
  scene: LifeScene,
  brokers: number,
  shape: ProduceShape,
  use: (slice: () => Promise<Slice>) => Promise<T>
): Promise<T> {
  const port = await scene.freePort()
  const own = [`moldau.brokers=${brokers}`, 'moldau.log.flush.policy=page-cache']
  const life = await scene.lives.launch(join(scene.freshDirectory(), 'data'), port, own)
  try {
    const bootstrap = `127.0.0.1:${port}`
    const pipe = await untilDone('the first broker', () => Pipe.open(bootstrap).catch(() => null))
    await untilDone(
      'all brokers',
      async () => (await ask(pipe, metadata, 7, { topics: [] })).brokers[brokers - 1] ?? null
    )
    pipe.close()
    const stage = await setUpProduce({ bootstrap, pids: [], isFloor: false, configs: {} }, shape)
    await stage.measure(WARM_SECONDS)
    const result = await use(async () => {
      scene.warmMemory()
      const before = process.cpuUsage()
      const outcome = await stage.measure(SLICE_SECONDS)
      const { user, system } = process.cpuUsage(before)
      return { outcome, rate: outcome.records / outcome.seconds, loadCores: (user + system) / 1e6 / outcome.seconds }
    })
    await stage.close()
    return result
  } finally {
    await life.end('SIGTERM')
  }
}

/** Measures both in turn, so that a slow phase of the machine affects both. Returns the pair with the median ratio. */
async function medianPair(one: () => Promise<Slice>, all: () => Promise<Slice>) {
  const pairs: { one: Slice; all: Slice }[] = []
  for (let n = 0; n < SLICES; n++) {
    pairs.push(n % 2 === 0 ? { one: await one(), all: await all() } : { all: await all(), one: await one() })
  }
  pairs.sort((a, b) => a.all.rate / a.one.rate - b.all.rate / b.one.rate)
  return pairs[SLICES >> 1] as { one: Slice; all: Slice }
}

async function compare(scene: LifeScene, shape: ProduceShape): Promise<Outcome> {
  const cores = availableParallelism()
  const spread = { ...shape, partitions: 2 * cores }
  // The brokers with ports in a row start first, so that the single broker cannot take one of those ports.
  const { one, all } = await withBrokers(scene, cores, spread, sliceOfAll =>
    withBrokers(scene, 1, spread, sliceOfOne => medianPair(sliceOfOne, sliceOfAll))
  )
  const { loadCores } = all
  const byOne = all.rate / one.rate
  return {
    ...all.outcome,
    extra: { oneRate: one.rate, allRate: all.rate, byOne, coresByGain: cores / byOne, loadCores }
  }
}

const row = (name: string, label: string, shape: ProduceShape): Row => ({
  name,
  group: 'cores',
  what: `${label}: one broker, then one broker for each core`,
  durability: 'page-cache',
  unit: 'records',
  // The goal is a speedup of 1.7 on two cores: cores / speedup = 2 / 1.7 = 1.18.
  goal: { label: `one broker for each core, ${label}`, within: { coresByGain: 1.18 } },
  shows: [
    { name: 'byOne', unit: 'x' },
    { name: 'oneRate', unit: 'records/s with one' },
    { name: 'allRate', unit: 'with all' },
    { name: 'loadCores', unit: 'cores for the load' }
  ],
  live: scene => compare(scene, shape)
})

export const CORES: readonly Row[] = [
  row('cores-64k', '64 KiB batches', in64k),
  row('cores-lz4', '64 KiB batches with lz4', { ...in64k, codec: 'lz4' }),
  row('cores-gzip', '64 KiB batches with gzip', { ...in64k, codec: 'gzip' }),
  row('cores-small', 'single records, 50 in flight on each connection', { ...single, connections: 4, depth: 50 })
]
