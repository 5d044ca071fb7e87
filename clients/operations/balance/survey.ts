// Asks the brokers for what the planner needs: racks, machines, free space, and the size and load of each partition.

import type { Clock } from '../../../broker/runtime/clock.ts'
import { loadOf } from '../../../broker/runtime/load.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import type { BrokerId, TopicPartition } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { flattenNamed } from '../../cluster/by-topic.ts'
import { type Requests, ResponseError, throwIfError } from '../requests/remote.ts'
import { topicsOf } from '../requests/topics.ts'
import { type BrokerFacts, type Layout, nameOf, type PartitionFacts } from './layout.ts'

export interface ClusterAccess {
  readonly remote: Requests
  readonly clock: Clock
}

/** The measured load of each partition that has traffic, keyed by `nameOf`. */
export type Loads = ReadonlyMap<string, Pick<PartitionFacts, 'load' | 'bytesIn'>>

interface Disks {
  readonly freeBytes: number
  readonly isCordoned: boolean
  /** The names of the file systems that provide `freeBytes`. The names are unique only within one machine. */
  readonly volumes: readonly string[]
  readonly replicas: readonly (TopicPartition & { readonly bytes: number })[]
}

const NO_DISKS: Disks = { freeBytes: 0, isCordoned: false, volumes: [], replicas: [] }
const IDLE = { load: 0, bytesIn: 0 }
const OF_ONE_BROKER = { timeoutMs: 5000 }

/** Measures the load of each partition by reading the counters of all brokers twice, `ms` apart. If `ms` is 0, the
 *  result is empty. */
export async function measureLoads({ remote, clock }: ClusterAccess, ms: number, signal?: AbortSignal): Promise<Loads> {
  const before = await countersOf(remote)
  const loads = new Map<string, typeof IDLE>()
  if (ms === 0) return loads
  const startMs = clock.monotonicMs()
  await pause(clock, ms, signal)
  const after = await countersOf(remote)
  const seconds = Math.max(ms, clock.monotonicMs() - startMs) / 1000
  for (const [id, counters] of after) {
    for (const [name, last] of counters) {
      const first = before.has(id) ? (before.get(id)?.get(name) ?? IDLE) : last
      // The counters of a broker begin at 0 again after a restart.
      const rateOf = (key: keyof typeof IDLE): number =>
        (loads.get(name)?.[key] ?? 0) + Math.round(Math.max(0, last[key] - first[key]) / seconds)
      loads.set(name, { load: rateOf('load'), bytesIn: rateOf('bytesIn') })
    }
  }
  return loads
}

async function countersOf(remote: Requests): Promise<ReadonlyMap<BrokerId, Loads>> {
  const ofBroker = async (id: BrokerId): Promise<[BrokerId, Loads]> => {
    const { traffic } = await remote.to(id, describeCluster, { includePlacement: true }, OF_ONE_BROKER)
    if (traffic === null) {
      const advice = "replace it, or use Kafka's reassign-partitions tool"
      throw new MoldauError(
        'ERR_UNSUPPORTED_VERSION',
        `broker ${id} runs Apache Kafka, which lacks this command; ${advice}`
      )
    }
    return [id, new Map(traffic.map(each => [nameOf(each), { load: loadOf(each), bytesIn: each.bytesIn }]))]
  }
  return await remote.persist(async () => {
    const { brokers } = await remote.metadata([])
    return new Map(await Promise.all(brokers.map(each => ofBroker(each.nodeId))))
  })
}

export async function surveyLayout(remote: Requests, loads: Loads): Promise<Layout> {
  const { registered, following } = await remote.persist(() => placementOf(remote))
  const stored = registered.flatMap(each => each.replicas)
  const sizes = groupedBy(stored, nameOf)
  const topics = await topicsOf(remote, null)
  const visible = new Set(topics.map(each => each.name))
  await checkDeleted(
    remote,
    [...new Set(stored.map(each => each.topic))].filter(name => !visible.has(name))
  )
  const partitions = topics.flatMap(({ name: topic, partitions: list }) =>
    list.map(({ partition, replicas, leader }): PartitionFacts => {
      const name = nameOf({ topic, partition })
      const bytes = Math.max(0, ...(sizes.get(name) ?? []).map(each => each.bytes))
      const { load, bytesIn } = loads.get(name) ?? IDLE
      // The leader also sends each record to its followers.
      const leaderLoad = load + bytesIn * (replicas.length - 1)
      return {
        topic,
        partition,
        replicas,
        leader,
        bytes,
        bytesIn,
        load: leaderLoad,
        followsMachines: following.has(topic)
      }
    })
  )
  const brokers = new Map(registered.map(({ broker }) => [broker.id, broker]))
  // Also includes unregistered brokers that still have replicas, because unregistering a broker does not remove its
  // replicas.
  for (const id of partitions.flatMap(each => each.replicas)) {
    if (!brokers.has(id)) brokers.set(id, { id, rack: null, machine: null, isLive: false, freeBytes: 0 })
  }
  return { brokers: [...brokers.values()].sort((a, b) => a.id - b.id), partitions }
}

interface Placement {
  readonly registered: readonly { readonly broker: BrokerFacts; readonly replicas: Disks['replicas'] }[]
  /** The names of the topics whose replicas follow the machines. */
  readonly following: ReadonlySet<string>
}

async function placementOf(remote: Requests): Promise<Placement> {
  const { brokers, followingTopics } = await remote.any(describeCluster, {
    includeFencedBrokers: true,
    includePlacement: true
  })
  const all = await Promise.all(
    brokers.map(async each => ({ ...each, ...(each.isFenced ? NO_DISKS : await disksOf(remote, each.brokerId, null)) }))
  )
  const registered = all.map(({ brokerId: id, rack, machine, isFenced, freeBytes, isCordoned, volumes, replicas }) => {
    const sharesSpaceWith = all
      .filter(other => other.brokerId !== id && machine !== null && other.machine === machine)
      .filter(other => other.volumes.some(each => volumes.includes(each)))
      .map(other => other.brokerId)
    return { broker: { id, rack, machine, isLive: !isFenced, freeBytes, isCordoned, sharesSpaceWith }, replicas }
  })
  return { registered, following: new Set(followingTopics.map(each => each.name)) }
}

/** `names` are topics that have replicas on a disk but are missing from the metadata. Throws if one of these topics
 *  still exists and is only hidden from this user. Otherwise a broker with replicas of that topic would be reported as
 *  empty. */
async function checkDeleted(remote: Requests, names: readonly string[]): Promise<void> {
  if (names.length === 0) return
  const { topics } = await remote.metadata(names)
  const denied = topics.find(each => each.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  if (denied !== undefined) throw new ResponseError(denied.errorCode, `topic ${denied.name}`, null, 'DESCRIBE')
}

/** Returns the free space of a broker and the sizes of its `wanted` replicas. If `wanted` is null, returns the sizes of
 *  all its replicas. */
export async function disksOf(
  remote: Requests,
  id: BrokerId,
  wanted: readonly TopicPartition[] | null
): Promise<Disks> {
  const asked = wanted?.map(({ topic, partition }) => ({ topic, partitions: [partition] })) ?? null
  const { errorCode, results } = await remote.to(
    id,
    describeLogDirs,
    { topics: asked, includeDevices: true },
    OF_ONE_BROKER
  )
  throwIfError(errorCode, `broker ${id}`, null, 'DESCRIBE')
  const usable = results.filter(each => each.errorCode === ErrorCode.NONE && !each.isCordoned)
  const replicas = flattenNamed(results.flatMap(each => each.topics))
    .filter(each => !each.isFutureKey)
    .map(({ topic, partition, partitionSize: bytes }) => ({ topic, partition, bytes }))
  // A negative number means that the free space is unknown.
  const free = new Map(
    usable.map(({ device, logDir, usableBytes }) => [
      device || logDir,
      usableBytes < 0 ? Number.POSITIVE_INFINITY : usableBytes
    ])
  )
  const isCordoned = results.length > 0 && results.every(each => each.isCordoned)
  return {
    isCordoned,
    freeBytes: [...free.values()].reduce((sum, each) => sum + each, 0),
    volumes: [...free.keys()],
    replicas
  }
}
