// All rows of the benchmark with their goals. The table in the documentation contains the rows that have a goal.

import { chosen, listOf } from '../options.ts'
import type { Goal, Row } from '../workload.ts'
import { setUpCatchUp } from './catch-up.ts'
import { CORES } from './cores.ts'
import { setUpFetch } from './fetch.ts'
import { setUpJoin } from './groups.ts'
import { liveCrash, liveLightTraffic, livePartitions, liveStart } from './lives.ts'
import { in16k, in64k, setUpIdempotent, setUpProduce, single } from './produce.ts'
import { QUEUES } from './queues.ts'
import { SECURITY } from './security.ts'
import { type SmallShape, setUpSmall } from './small.ts'
import { SUSTAINED } from './sustained.ts'
import { setUpFanOut, setUpOneBusy } from './tail.ts'
import { TRANSACTIONS } from './transactions.ts'

const MB = 1 << 20
/** About what a batch adds to each record. Real batches do not end at page boundaries, which makes writes dearer. */
const RECORD_OVERHEAD_BYTES = 13

/** Creates a benchmark row that sends Produce requests. `shape` contains what differs between these rows. */
const produceRow = (
  name: string,
  what: string,
  shape: Parameters<typeof setUpProduce>[1],
  more: Partial<Row> = {}
): Row => ({
  name,
  what,
  group: 'produce',
  durability: 'page-cache',
  unit: 'records',
  floor: 'take',
  floorWrites: {
    files: shape.partitions,
    batchBytes: shape.recordsPerBatch * (shape.recordBytes + RECORD_OVERHEAD_BYTES)
  },
  ...more,
  setUp: scene => setUpProduce(scene, shape)
})

const goal = (label: string, rate: number, cpu: number, more: Partial<Goal> = {}): Goal => ({
  label,
  atLeast: { rate },
  atMost: { cpu },
  ...more
})

const PRODUCE: readonly Row[] = [
  produceRow('produce-1p', '1 KiB records, 64 KiB batches, 1 partition, acks=all', in64k, {
    goal: goal('produce, 1 partition, 64 KiB batches', 1, 1)
  }),
  produceRow(
    'produce-100p',
    '16 KiB batches, 100 partitions, acks=all',
    { ...in16k, partitions: 100 },
    {
      goal: goal('produce, 100 partitions, 16 KiB batches', 1, 1)
    }
  ),
  produceRow(
    'produce-1000p',
    '16 KiB batches, 1,000 partitions, acks=all',
    { ...in16k, partitions: 1000 },
    {
      goal: goal('produce, 1,000 partitions, 16 KiB batches', 1, 1)
    }
  ),
  produceRow(
    'produce-synced',
    '64 KiB batches, 4 partitions, acks=all, synced before each ack',
    { ...in64k, partitions: 4 },
    { durability: 'synced', goal: goal('produce, 4 partitions, synced before each ack', 2.5, 0.35) }
  ),
  ...[1, 100, 1000].flatMap(partitions => {
    const name = `produce-${partitions}p`
    const shape = { ...(partitions === 1 ? in64k : in16k), partitions }
    return (['synced', 'default'] as const).map(durability =>
      produceRow(`${name}-${durability}`, `as ${name}`, shape, { durability })
    )
  }),
  {
    name: 'idempotent',
    group: 'produce',
    durability: 'page-cache',
    unit: 'records',
    floor: 'take',
    what: 'one idempotent producer, requests of 1 MB with a batch for each of 4 partitions',
    goal: goal('idempotent client with large batches, 4 partitions', 1, 0.7),
    setUp: scene => setUpIdempotent(scene, { ...in64k, partitions: 4, recordsPerBatch: 250 })
  }
]

const COMPRESSED: readonly Row[] = (['gzip', 'snappy', 'lz4', 'zstd'] as const).map(codec =>
  produceRow(
    `produce-${codec}`,
    `as produce-1p, batches compressed with ${codec}`,
    { ...in64k, codec },
    { group: 'variants' }
  )
)

const fetchRow = (name: string, what: string, shape: Parameters<typeof setUpFetch>[1], more: Partial<Row>): Row => ({
  name,
  what,
  group: 'fetch',
  durability: 'page-cache',
  unit: 'bytes',
  floor: 'give',
  ...more,
  setUp: scene => setUpFetch(scene, shape)
})

const FETCH: readonly Row[] = [
  fetchRow(
    'fetch-1m',
    'the newest records, 1 MiB a partition (alias: fetch-tail)',
    { connections: 4, depth: 2, partitionBytes: MB, logBytes: 32 * MB, inOrder: false },
    { goal: goal('fetch hot, 1 MiB a partition', 1, 1) }
  ),
  fetchRow(
    'fetch-10m',
    'the newest records, 10 MiB a partition',
    { connections: 4, depth: 2, partitionBytes: 10 * MB, logBytes: 32 * MB, inOrder: false },
    { goal: goal('fetch hot, 10 MiB a partition', 1, 1) }
  ),
  fetchRow(
    'fetch-cold',
    'a log of 768 MiB from its beginning, 1 MiB at a time; the page cache contains it, the broker does not',
    { connections: 4, depth: 1, partitionBytes: MB, logBytes: 768 * MB, inOrder: true },
    { goal: goal('fetch cold (page cache warm)', 1, 1) }
  ),
  fetchRow(
    'fetch-cold-growing',
    'as fetch-cold while a producer appends, so that moldau checks the records in every read',
    { connections: 4, depth: 1, partitionBytes: MB, logBytes: 768 * MB, inOrder: true, isGrowing: true },
    {}
  ),
  {
    name: 'catch-up',
    what: 'the latency of 500 small writes a second, while a consumer reads 200 MB/s of old records from 32 partitions',
    group: 'fetch',
    durability: 'page-cache',
    unit: 'bytes',
    setUp: setUpCatchUp
  }
]

const smallRow = (shape: SmallShape, name: string, what: string, more: Partial<Row>): Row => ({
  name,
  what,
  group: 'small',
  durability: 'page-cache',
  unit: 'requests',
  ...more,
  setUp: scene => setUpSmall(scene, shape)
})
const kinds = {
  'empty-fetch': 'fetches that find nothing',
  metadata: 'Metadata of a topic',
  heartbeat: 'Heartbeat of a member',
  'offset-commit': 'OffsetCommit of a member'
} as const

const SMALL: readonly Row[] = [
  produceRow(
    'small-1',
    '100-byte produces, 16 connections, 1 in flight, acks=all',
    { ...single, depth: 1 },
    {
      group: 'small',
      unit: 'requests',
      goal: goal('small produce, 16 connections, depth 1', 1.5, 0.45)
    }
  ),
  produceRow('small-5', '100-byte produces, 16 connections, 5 in flight, acks=all', single, {
    group: 'small',
    unit: 'requests',
    goal: goal('small produce, 16 connections, depth 5', 3, 0.45)
  }),
  produceRow(
    'small-1-synced',
    'as small-1, synced before each ack',
    { ...single, depth: 1 },
    {
      group: 'small',
      unit: 'requests',
      durability: 'synced',
      goal: { label: 'the same, depth 1, synced before each ack', atLeast: { rate: 1.5 } }
    }
  ),
  produceRow(
    'small-1-default',
    'as small-1',
    { ...single, depth: 1 },
    { group: 'small', unit: 'requests', durability: 'default' }
  ),
  produceRow('small-5-synced', 'as small-5, synced before each ack', single, {
    group: 'small',
    unit: 'requests',
    durability: 'synced',
    goal: { label: 'the same, depth 5, synced before each ack', atLeast: { rate: 1.5 } }
  }),
  ...(['empty-fetch', 'metadata', 'heartbeat', 'offset-commit'] as const).map(kind =>
    smallRow({ kind, connections: 16, depth: 1 }, kind, `${kinds[kind]}, 16 connections, 1 in flight`, {
      goal: goal(kinds[kind], 1.5, 0.4)
    })
  )
]

const latencyRow = (name: string, perSecond: number, more: Partial<Row>): Row =>
  produceRow(
    name,
    `single records of 1 KiB at ${perSecond.toLocaleString('en')} a second, 12 partitions, acks=all`,
    { ...in64k, recordsPerBatch: 1, partitions: 12, connections: 12, depth: 1, perSecond },
    {
      group: 'latency',
      unit: 'requests',
      shows: [
        { name: 'p50Ms', unit: 'ms p50' },
        { name: 'p99Ms', unit: 'p99' },
        { name: 'p999Ms', unit: 'p99.9' },
        { name: 'cpuMicrosPerRequest', unit: 'us' }
      ],
      ratios: { rate: 'p99Ms', cpu: 'cpuMicrosPerRequest' },
      ...more
    }
  )

const LATENCY: readonly Row[] = [
  latencyRow('latency-1k', 1000, { durability: 'default' }),
  latencyRow('latency-10k-cached', 10_000, {
    goal: { label: 'latency at 10,000 single records/s', atMost: { p99: 1, cpu: 1 } }
  }),
  latencyRow('latency-10k', 10_000, {
    durability: 'default',
    goal: { label: 'latency at 10,000 single records/s; only moldau syncs', atMost: { p99: 2, cpu: 1 } }
  })
]

const TAIL: readonly Row[] = [
  {
    name: 'fan-out',
    group: 'tail',
    durability: 'default',
    unit: 'bytes',
    what: 'one writer at 2,000 records/s, 20 readers at the end of the log; end-to-end latency, CPU per GB delivered',
    goal: { label: 'one writer at 2,000 records/s, 20 tailing readers: end to end', atMost: { p99: 0.5, cpu: 0.3 } },
    shows: [
      { name: 'p99Ms', unit: 'ms p99' },
      { name: 'cpuSecondsPerGigabyte', unit: 's/GB' }
    ],
    ratios: { rate: 'p99Ms', cpu: 'cpuSecondsPerGigabyte' },
    setUp: scene => setUpFanOut(scene, { readers: 20, perSecond: 2000 })
  },
  {
    name: 'one-busy',
    group: 'tail',
    durability: 'default',
    unit: 'records',
    what: '1,000 records/s; CPU with a consumer of 1,000 partitions of which one is busy, and with one of only that',
    goal: {
      label: 'CPU for a consumer of 1,000 partitions, divided by that for the busy one',
      within: { manyByOne: 1.2 }
    },
    shows: [
      { name: 'manyByOne', unit: 'x' },
      { name: 'manyMicros', unit: 'us' }
    ],
    ratios: { rate: '', cpu: 'manyMicros' },
    setUp: scene => setUpOneBusy(scene, { partitions: 1000, perSecond: 1000 })
  }
]

const GROUPS: readonly Row[] = [
  {
    name: 'join-100',
    group: 'groups',
    durability: 'page-cache',
    unit: 'requests',
    what: 'time until 100 consumers are in one generation of a group',
    goal: { label: '100 consumers join one group' },
    shows: [{ name: 'joinMs', unit: 'ms' }],
    ratios: { rate: 'joinMs', cpu: 'cpuMicrosPerRequest' },
    setUp: scene => setUpJoin(scene, 100)
  },
  smallRow(
    { kind: 'offset-commit', connections: 16, depth: 1, perSecond: 1000 },
    'commits-1k',
    'OffsetCommit at 1,000 a second',
    {
      group: 'groups',
      durability: 'default',
      goal: { label: '1,000 commits/s' },
      shows: [
        { name: 'p99Ms', unit: 'ms p99' },
        { name: 'cpuMicrosPerRequest', unit: 'us' }
      ],
      ratios: { rate: 'p99Ms', cpu: 'cpuMicrosPerRequest' }
    }
  )
]

const liveRow = (name: string, what: string, live: NonNullable<Row['live']>, more: Partial<Row>): Row => ({
  name,
  what,
  group: 'lives',
  durability: 'default',
  unit: 'requests',
  ...more,
  live
})

const manyShown = [
  { name: 'createMs', unit: 'ms created' },
  { name: 'idlePercent', unit: '% idle' },
  { name: 'kilobytesEach', unit: 'KB each' },
  { name: 'restartMs', unit: 'ms restart' }
]
const manyRatios = { rate: 'restartMs', cpu: 'restartCpuSeconds' }

const LIVES: readonly Row[] = [
  liveRow('start', 'process start to first accepted produce, empty directory', liveStart, {
    goal: {
      label: 'process start (empty directory) to first accepted produce',
      within: { startMs: 200, startCpuSeconds: 0.3, startMegabytes: 80 }
    },
    shows: [
      { name: 'startMs', unit: 'ms' },
      { name: 'startCpuSeconds', unit: 'CPU s' },
      { name: 'startMegabytes', unit: 'MB' }
    ],
    ratios: { rate: 'startMs', cpu: 'startCpuSeconds' }
  }),
  liveRow(
    'light-traffic',
    'memory of a new broker in 30 s of 100 records/s with kafkajs and a group',
    liveLightTraffic,
    {
      mostRounds: 1,
      goal: { label: 'memory under light traffic', within: { lightPeakMegabytes: 100 } },
      shows: [{ name: 'lightPeakMegabytes', unit: 'MB' }]
    }
  ),
  liveRow(
    'partitions-1k',
    '1,000 partitions: time to create them, idle CPU, memory, and time from a restart to the first accepted produce',
    scene => livePartitions(scene, 1000),
    { mostRounds: 1, goal: { label: '1,000 partitions' }, shows: manyShown, ratios: manyRatios }
  ),
  liveRow('partitions-10k', 'as partitions-1k, with 10,000 partitions', scene => livePartitions(scene, 10_000), {
    goal: {
      label: '10,000 partitions',
      within: { createMs: 2000, idlePercent: 1, kilobytesEach: 3, restartMs: 1000 }
    },
    mostRounds: 1,
    shows: manyShown,
    ratios: manyRatios
  }),
  liveRow(
    'crash',
    'restart after kill -9 with a large log, until every partition has accepted a record (--crash-gb)',
    liveCrash,
    {
      goal: { label: 'kill -9 with 10 GB, start to first accepted produce' },
      mostRounds: 1,
      shows: [
        { name: 'restartMs', unit: 'ms' },
        { name: 'restartCpuSeconds', unit: 'CPU s' },
        { name: 'gigabytes', unit: 'GB' }
      ],
      ratios: manyRatios
    }
  )
]

export const ROWS: readonly Row[] = [
  ...PRODUCE,
  ...FETCH,
  ...SMALL,
  ...LATENCY,
  ...TAIL,
  ...GROUPS,
  ...TRANSACTIONS,
  ...LIVES,
  ...COMPRESSED,
  ...QUEUES,
  ...SECURITY,
  ...CORES,
  ...SUSTAINED
]

/** Alternative names for benchmark rows. */
export const ALIASES: Readonly<Record<string, string>> = { 'fetch-tail': 'fetch-1m' }

/** The rows that `--only` selects. */
export function rowsOf(rows: readonly Row[], only: string | undefined): Row[] {
  // They take minutes, and gigabytes of the disk.
  if (only === undefined) return rows.filter(row => !SUSTAINED.includes(row))
  return chosen('row or group', rows, only, row => [
    row.group,
    ...Object.keys(ALIASES).filter(alias => ALIASES[alias] === row.name),
    ...(row.goal === undefined ? [] : ['table'])
  ])
}

/** For `--help`. */
export function listByGroup(rows: readonly Row[]): string {
  const described = rows.map(row =>
    row.durability === 'page-cache' ? row : { ...row, what: `${row.what} [${row.durability}]` }
  )
  const groups = [...new Set(rows.map(each => each.group))]
  return groups.map(group => `${group}:\n${listOf(described.filter(each => each.group === group))}`).join('\n')
}
