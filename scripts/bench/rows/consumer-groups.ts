// Benchmark rows about consumer groups (KIP-848), with each broker's default intervals.
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { Consumer } from '../client/consumer.ts'
import { Pipe } from '../client/pipe.ts'
import { ask, ClusterAdmin, pause, type Topic, untilDone } from '../client/preparation.ts'
import { batchOf, produceFrame } from '../client/request.ts'
import type { Outcome, Row, Scene, Stage } from '../workload.ts'
import { fetchFrame, recordBytesOf } from './fetch.ts'
import { untilAccepted } from './produce.ts'
import { setUpSmall } from './small.ts'

interface Place {
  readonly topic: Topic
  readonly groupId: string
  /** Connections to the coordinator and to the leader of partition 0. */
  readonly coordinator: () => Pipe
  readonly leader: Pipe
}

type Result = Pick<Outcome, 'requests' | 'extra'>

/** Members share this many connections, because the benchmark measures the coordinator and not connection handling. */
const CONNECTIONS = 50
const RESTARTS = 4
/** How long a member is away when it restarts. */
const DOWN_MS = 2_000

/** Each round has a group of its own. */
async function setUp(
  scene: Scene,
  partitions: number,
  round: (place: Place, seconds: number) => Promise<Result>
): Promise<Stage> {
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const topic = await cluster.createTopic(partitions, scene.configs)
  const batch = batchOf({ recordBytes: 100, recordsPerBatch: 1 })
  const leader = await Pipe.open(topic.leaders[0]!)
  await untilAccepted(leader, produceFrame(topic.name, [0], -1, batch))
  let rounds = 0
  return {
    async measure(seconds) {
      const groupId = `${topic.name}-${rounds++}`
      const address = await cluster.coordinator(groupId)
      const pipes = await Promise.all(Array.from({ length: CONNECTIONS }, () => Pipe.open(address)))
      let next = 0
      const coordinator = (): Pipe => pipes[next++ % CONNECTIONS]!
      const beganMs = performance.now()
      const result = await round({ topic, groupId, coordinator, leader }, seconds)
      for (const pipe of pipes) pipe.close()
      return {
        ...result,
        seconds: (performance.now() - beganMs) / 1000,
        records: result.requests,
        bytes: 0,
        wireBytes: 0,
        latency: null
      }
    },
    async close() {
      leader.close()
      await cluster.deleteTopics([topic.name])
      cluster.close()
    }
  }
}

const newMember = ({ coordinator, groupId, topic }: Place): Consumer => new Consumer(coordinator(), groupId, topic.name)

function balanced(members: readonly Consumer[], { topic }: Place): Promise<true> {
  return untilDone(
    'an even assignment',
    async () => members.every(each => each.owned === topic.leaders.length / members.length) || null
  )
}

async function firstRecord(place: Place, seconds: number): Promise<Result> {
  const { name } = place.topic
  const frame = fetchFrame(name, 0, 1 << 20, 0)
  const times: number[] = []
  for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; ) {
    const member = newMember(place)
    const beganMs = performance.now()
    await member.join()
    const groups = [{ ...member.identity, topics: [{ name, partitionIndexes: [0] }] }]
    const offsets = await ask(place.coordinator(), offsetFetch, 9, { groups, requireStable: true })
    const bytes = await new Promise(resolve => place.leader.send([frame], response => resolve(recordBytesOf(response))))
    if (offsets.groups[0]?.errorCode !== 0 || bytes === 0) throw new Error('the member got no record')
    times.push(performance.now() - beganMs)
    await member.leave()
  }
  return { requests: times.length, extra: { joinMs: times.sort((a, b) => a - b)[times.length >> 1]! } }
}

async function manyJoin(place: Place): Promise<Result> {
  const beganMs = performance.now()
  const members = Array.from({ length: 1000 }, () => newMember(place).start())
  await balanced(members, place)
  const joinMs = performance.now() - beganMs
  await Promise.all(members.map(member => member.leave()))
  return { requests: members.length, extra: { joinMs } }
}

/** Restarts all members and measures the pause: how long a partition has no owner, averaged over all partitions. */
async function rollingRestart(place: Place): Promise<Result> {
  const members = Array.from({ length: RESTARTS }, () => newMember(place).start())
  await balanced(members, place)
  let pauseMs = 0
  let lastMs = performance.now()
  const sampler = setInterval(() => {
    const owned = members.reduce((sum, each) => sum + each.owned, 0)
    pauseMs += (performance.now() - lastMs) * (1 - owned / place.topic.leaders.length)
    lastMs = performance.now()
  }, 5)
  for (const [index, member] of members.entries()) {
    // Different delays keep the restarts from being in step with the heartbeats.
    await pause(1_000 + 700 * index)
    await member.leave()
    await pause(DOWN_MS)
    members[index] = newMember(place).start()
    await balanced(members, place)
  }
  clearInterval(sampler)
  await Promise.all(members.map(member => member.leave()))
  return { requests: RESTARTS, extra: { pauseMs } }
}

const common = { group: 'consumer-groups', durability: 'page-cache', unit: 'requests' } as const
const timed = (name: string) => ({
  ...common,
  shows: [
    { name, unit: 'ms' },
    { name: 'cpuMicrosPerRequest', unit: 'us' }
  ],
  ratios: { rate: name, cpu: 'cpuMicrosPerRequest' }
})

export const CONSUMER_GROUPS: readonly Row[] = [
  {
    ...timed('joinMs'),
    name: 'first-record',
    what: 'a consumer joins an empty group, fetches its offset and gets a record',
    goal: { label: 'from joining a consumer group to the first record', atMost: { joinMs: 0.67, cpu: 0.5 } },
    setUp: scene => setUp(scene, 4, firstRecord)
  },
  {
    ...common,
    name: 'consumer-heartbeat',
    what: 'ConsumerGroupHeartbeat, 16 connections, 1 in flight',
    goal: { label: 'ConsumerGroupHeartbeat', atLeast: { rate: 1.5 }, atMost: { cpu: 0.5 } },
    setUp: scene => setUpSmall(scene, { kind: 'consumer-heartbeat', connections: 16, depth: 1 })
  },
  {
    ...common,
    name: 'consumer-heartbeat-5',
    what: 'ConsumerGroupHeartbeat, 16 connections, 5 in flight, so that the load process does not limit the rate',
    goal: { label: 'ConsumerGroupHeartbeat, 5 in flight', atLeast: { rate: 1.5 }, atMost: { cpu: 0.5 } },
    setUp: scene => setUpSmall(scene, { kind: 'consumer-heartbeat', connections: 16, depth: 5 })
  },
  {
    ...timed('joinMs'),
    name: 'join-1000',
    what: 'time until each of 1,000 new members of a consumer group owns one of 1,000 partitions',
    goal: { label: '1,000 members join a consumer group', atMost: { joinMs: 0.67, cpu: 0.5 } },
    setUp: scene => setUp(scene, 1000, manyJoin)
  },
  {
    ...timed('pauseMs'),
    name: 'rolling-restart',
    what: 'time without an owner for each of 48 partitions while 4 members restart in turn, each away for 2 s',
    goal: { label: 'pause of a partition in a rolling restart of consumers', atMost: { pauseMs: 0.5 } },
    isWarm: true,
    mostRounds: 3,
    setUp: scene => setUp(scene, 48, rollingRestart)
  }
]
