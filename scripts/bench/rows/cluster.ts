// Benchmark rows with three brokers, three replicas and acks=all: throughput, latency, and how long partitions accept no
// records or a group accepts no commits after a fault.

import { pause } from '../../../clients/cluster/pause.ts'
import { cpuSecondsOf } from '../accounts.ts'
import { coordinatorOf, dropTopic, gapsOf, makeTopic } from '../client/gap.ts'
import { ensureManyPartitions } from '../client/many-partitions.ts'
import { LanePool, paced, saturate } from '../client/pace.ts'
import { Pipe } from '../client/pipe.ts'
import { untilDone, untilInSync } from '../client/preparation.ts'
import { batchOf, produceFrame } from '../client/request.ts'
import { NO_WORK, type Nodes, type Row, type Stage } from '../workload.ts'
import { APPLICATION } from './application.ts'
import { KAFKAJS } from './kafkajs.ts'
import { in64k, large, ProduceLane, type ProduceShape, untilAccepted } from './produce.ts'
import { setUpEndToEnd } from './tail.ts'

export interface ClusterOptions {
  readonly faultPartitions: number
  readonly loadPartitions: number
  /** Further partitions in the topic of a load, which get no records. */
  readonly idlePartitions: number
  readonly idleSeconds: number
  readonly perSecond: number
}

const FAULTS = {
  'kill-leader': 'kill -9 of a leader',
  'kill-controller': 'kill -9 of the controller, which leads no partition',
  'kill-both': 'kill -9 of a leader that is the controller',
  graceful: 'a leader stops cleanly',
  'graceful-controller': 'a leader that is the controller stops cleanly',
  coordinator: "kill -9 of a group's coordinator",
  sigstop: 'a leader hangs'
}
type Fault = keyof typeof FAULTS

/** By this time after the last record, the brokers have written their high watermarks. */
const SETTLE_MS = 10_000

let topics = 0

/** The rows whose load comes from the load process. */
export const CLUSTER_LOADS: readonly Row[] = [
  ...KAFKAJS,
  {
    name: 'end-to-end',
    group: 'loads',
    what: '1,000 single records/s to 3 partitions, each with a consumer; the time until it has the record',
    durability: 'default',
    unit: 'records',
    goal: { label: '1,000 single records/s, end to end', atMost: { p50: 1, p99: 0.5, cpu: 0.4 } },
    shows: [
      { name: 'p50Ms', unit: 'ms p50' },
      { name: 'p99Ms', unit: 'ms p99' },
      { name: 'cpuMicrosPerRecord', unit: 'us' }
    ],
    ratios: { rate: 'p99Ms', cpu: 'cpuMicrosPerRecord' },
    setUp: scene => setUpEndToEnd(scene, { partitions: 3, perSecond: 1000 })
  }
]

const row = (name: string, group: string, what: string) =>
  ({ name, group, what, durability: 'default', unit: 'records', goal: { label: what } }) as const

const GAPS: Pick<Row, 'shows' | 'ratios'> = {
  shows: [
    { name: 'p50Ms', unit: 'ms p50' },
    { name: 'p99Ms', unit: 'p99' },
    { name: 'longestMs', unit: 'at most' }
  ],
  ratios: { rate: 'p50Ms', cpu: '' }
}

export function clusterRows(options: ClusterOptions): Row[] {
  return [
    {
      ...row('idle', 'loads', 'three brokers without requests'),
      isWarm: true,
      shows: [{ name: 'cpuPercent', unit: '% of a core' }],
      ratios: { rate: '', cpu: 'cpuPercent' },
      onCluster: nodes => setUpIdle(nodes, options.idleSeconds)
    },
    ...CLUSTER_LOADS,
    {
      ...row('throughput', 'loads', '64 KiB batches, five in flight for each partition'),
      onCluster: nodes => setUpLoad(nodes, in64k, options)
    },
    {
      ...row('latency', 'loads', `${options.perSecond} single records/s`),
      unit: 'requests',
      shows: [
        { name: 'recordsPerSecond', unit: 'records/s' },
        { name: 'p50Ms', unit: 'ms p50' },
        { name: 'p99Ms', unit: 'p99' },
        { name: 'cpuMicrosPerRecord', unit: 'us' }
      ],
      ratios: { rate: 'p99Ms', cpu: 'cpuMicrosPerRecord' },
      onCluster: nodes => setUpLoad(nodes, { ...large, recordsPerBatch: 1, perSecond: options.perSecond }, options)
    },
    ...Object.entries(FAULTS).map(
      ([name, what]): Row => ({
        ...row(name, 'faults', what),
        ...GAPS,
        fault: nodes => gapsAfter(nodes, name as Fault, options.faultPartitions)
      })
    ),
    ...APPLICATION,
    ...manyPartitionRows(options)
  ]
}

/** These rows come last, because their partitions stay. */
function manyPartitionRows({ idleSeconds, faultPartitions }: ClusterOptions): Row[] {
  return [
    {
      ...row('idle-many', 'many', 'three brokers with 10,000 partitions of three replicas, without requests'),
      isWarm: true,
      shows: [
        { name: 'cpuPercent', unit: '% of a core' },
        { name: 'busiestPercent', unit: '% on the busiest node' }
      ],
      ratios: { rate: '', cpu: 'cpuPercent' },
      onCluster: async nodes => {
        await ensureManyPartitions(nodes)
        await pause(SETTLE_MS)
        return await setUpIdle(nodes, idleSeconds)
      }
    },
    {
      ...row('kill-leader-many', 'many', 'kill -9 of a broker that leads a third of 10,000 partitions'),
      ...GAPS,
      // The measured topic is the newest, so its partitions get their new leaders last.
      fault: nodes => ensureManyPartitions(nodes).then(() => gapsAfter(nodes, 'kill-leader', faultPartitions))
    }
  ]
}

const inTurn = (ids: readonly number[], length: number): number[] =>
  Array.from({ length }, (_, index) => ids[index % ids.length]!)

async function setUpIdle(nodes: Nodes, seconds: number): Promise<Stage> {
  await untilInSync(nodes)
  await pause(2000)
  const measure = async () => {
    const used = () => nodes.pids().map(cpuSecondsOf)
    const before = used()
    await pause(seconds * 1000)
    const percents = used().map((after, index) => ((after - before[index]!) / seconds) * 100)
    const cpuPercent = percents.reduce((sum, each) => sum + each)
    return { ...NO_WORK, seconds, latency: null, extra: { cpuPercent, busiestPercent: Math.max(...percents) } }
  }
  return { measure, close: async () => {} }
}

/** Each partition has a connection of its own. */
async function setUpLoad(nodes: Nodes, shape: ProduceShape, options: ClusterOptions): Promise<Stage> {
  const topic = `load-${++topics}`
  const ids = nodes.places.map(each => each.nodeId)
  await untilInSync(nodes)
  await makeTopic(nodes, topic, inTurn(ids, options.loadPartitions + options.idlePartitions))
  await untilInSync(nodes)
  const batch = batchOf(shape)
  const pools = await Promise.all(
    inTurn(ids, options.loadPartitions).map(async (leader, index) => {
      const { host, port } = nodes.places.find(each => each.nodeId === leader)!
      const pipe = await Pipe.open(`${host}:${port}`)
      const frame = produceFrame(topic, [index], -1, batch)
      await untilAccepted(pipe, frame)
      return new LanePool(() => new ProduceLane(pipe, [frame], shape, { next: 0 }))
    })
  )
  const close = async () => {
    for (const { sample } of pools) sample.pipe.close()
    await dropTopic(nodes, topic)
  }
  const { perSecond, depth } = shape
  if (perSecond !== undefined) return { measure: seconds => paced(pools, perSecond, seconds), close }
  const lanes = pools.flatMap(pool => Array.from({ length: depth }, () => pool.take()))
  return { measure: seconds => saturate(lanes, seconds), close }
}

/** Chooses the broker that the fault affects, and the brokers that lead the partitions of a new topic. */
async function targetOf(nodes: Nodes, fault: Fault, group: string): Promise<{ victim: number; leaders: number[] }> {
  const { places, watch } = nodes
  const controller = await untilDone('a controller', () => watch.first(places, place => watch.controller(place)))
  const others = places.map(each => each.nodeId).filter(id => id !== controller)
  if (fault === 'kill-both' || fault === 'graceful-controller') return { victim: controller, leaders: [controller] }
  // All partitions are led by other brokers, so the fault should not affect them.
  if (fault === 'kill-controller') return { victim: controller, leaders: others }
  if (fault === 'coordinator') return { victim: await coordinatorOf(nodes, group), leaders: [others[0]!] }
  const victim = others[topics % others.length]!
  return { victim, leaders: [victim] }
}

async function gapsAfter(nodes: Nodes, fault: Fault, partitions: number): Promise<number[]> {
  await untilInSync(nodes)
  const group = `bench-${topics}`
  // The first search for a coordinator creates the topic of the offsets.
  if (fault === 'coordinator') await coordinatorOf(nodes, group)
  const target = await targetOf(nodes, fault, group)
  const { victim } = target
  const leaders = inTurn(target.leaders, partitions)
  const topic = `gap-${++topics}`
  await makeTopic(nodes, topic, leaders)
  await untilInSync(nodes)
  nodes.healed()
  const strike = async () => {
    if (fault === 'sigstop') await nodes.pause(victim)
    else if (fault === 'graceful' || fault === 'graceful-controller') await nodes.stop(victim)
    else await nodes.kill(victim)
    // After some faults, responses stop only after a short delay. Wait, so that the gap is not missed.
    await pause(300)
  }
  try {
    return await gapsOf({ nodes, topic, leaders, group: fault === 'coordinator' ? group : null, strike })
  } finally {
    // The next row needs all brokers, even if this one has failed.
    if (fault === 'sigstop') await nodes.resume(victim)
    else await nodes.start(victim)
    await untilInSync(nodes)
    await dropTopic(nodes, topic)
  }
}
