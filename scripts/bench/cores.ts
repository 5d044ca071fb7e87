// Benchmark rows that compare a single broker with one broker per core (moldau.brokers). The load generator runs on the
// same cores, which limits the speedup.
import { join } from 'node:path'
import { usableCores } from '../../clients/machine/host.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { prepareCompression } from '../../protocol/records/compression.ts'
import { ask, untilDone } from './cluster.ts'
import { Pipe } from './pipe.ts'
import { in64k, type ProduceShape, setUpProduce, single } from './produce.ts'
import type { LifeScene, Outcome, Row } from './workload.ts'

const SECONDS = 2

async function measure(scene: LifeScene, brokers: number, shape: ProduceShape) {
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
    const stage = await setUpProduce({ bootstrap, pids: [], isFloor: false, configs: {}, oldBytes: 0 }, shape)
    await stage.measure(SECONDS)
    scene.warmMemory()
    const before = process.cpuUsage()
    const outcome = await stage.measure(SECONDS)
    const { user, system } = process.cpuUsage(before)
    await stage.close()
    return { outcome, rate: outcome.records / outcome.seconds, loadCores: (user + system) / 1e6 / outcome.seconds }
  } finally {
    await life.end('SIGTERM')
  }
}

async function compare(scene: LifeScene, shape: ProduceShape): Promise<Outcome> {
  await prepareCompression()
  const cores = usableCores()
  const spread = { ...shape, partitions: 2 * cores }
  const one = await measure(scene, 1, spread)
  const all = await measure(scene, cores, spread)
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
