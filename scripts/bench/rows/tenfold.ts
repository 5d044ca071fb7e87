// Variants of other benchmark rows at ten times the size. They show whether time and memory grow faster than the data.

import type { Row, Scene } from '../workload.ts'
import { setUpFetch } from './fetch.ts'
import { setUpJoin } from './groups.ts'
import { livePartitions } from './lives.ts'
import { in16k, in64k, type ProduceShape, setUpProduce, single } from './produce.ts'
import { setUpSmall } from './small.ts'
import { setUpFanOut } from './tail.ts'

const MIB = 1 << 20

const row = (name: string, what: string, unit: Row['unit'], more: Partial<Row>): Row => ({
  name,
  what,
  unit,
  group: 'tenfold',
  durability: 'page-cache',
  ...more
})

const producing = (shape: ProduceShape): Partial<Row> => ({
  setUp: (scene: Scene) =>
    setUpProduce({ ...scene, configs: { ...scene.configs, 'max.message.bytes': String(100 * MIB) } }, shape)
})

export const TENFOLD: readonly Row[] = [
  // 9,990 partitions, because one CreateTopics request may write at most 10,000 metadata records, including the records
  // for the topic and its settings.
  row('produce-10000p', 'as produce-1000p, 9,990 partitions', 'records', producing({ ...in16k, partitions: 9_990 })),
  ...[1, 10, 100].map(megabytes =>
    row(
      `record-${megabytes}mb`,
      `records of ${megabytes} MB, one connection, 2 in flight`,
      'bytes',
      producing({ ...in64k, recordBytes: megabytes * 1e6, recordsPerBatch: 1, connections: 1, depth: 2 })
    )
  ),
  row('small-160c', 'as small-5, 160 connections', 'requests', producing({ ...single, connections: 160 })),
  ...(['empty-fetch', 'metadata', 'heartbeat', 'offset-commit'] as const).map(kind =>
    row(`${kind}-160c`, `as ${kind}, 160 connections`, 'requests', {
      setUp: scene => setUpSmall(scene, { kind, connections: 160, depth: 1 })
    })
  ),
  row('fetch-40c', 'as fetch-10m, 40 connections and a log of 320 MiB', 'bytes', {
    setUp: scene =>
      setUpFetch(scene, { connections: 40, depth: 2, partitionBytes: 10 * MIB, logBytes: 320 * MIB, inOrder: false })
  }),
  row('fan-out-200', 'as fan-out, 200 readers', 'bytes', {
    durability: 'default',
    setUp: scene => setUpFanOut(scene, { readers: 200, perSecond: 2000 })
  }),
  row('join-classic-1000', 'as join-100, 1,000 consumers', 'requests', { setUp: scene => setUpJoin(scene, 1000) }),
  row('partitions-100k', 'as partitions-10k, 100,000 partitions', 'requests', {
    durability: 'default',
    mostRounds: 1,
    live: scene => livePartitions(scene, 100_000)
  })
]
