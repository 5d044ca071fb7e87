// The partitions of topics, their leaders, and the offsets for timestamps.

import { CONSUMER_OFFSETS, METADATA_TOPIC, SHARE_GROUP_STATE, TRANSACTION_STATE } from '../../../protocol/constants.ts'
import { editDistance } from '../../../protocol/edit-distance.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import type { RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId, Offset, TimestampMs, TopicPartition } from '../../../protocol/types.ts'
import { withBigint } from '../../cluster/bigints.ts'
import { byName, flattenNamed } from '../../cluster/by-topic.ts'
import { ResponseError, throwIfError } from '../../cluster/errors.ts'
import type { Remote, Requests } from './remote.ts'

export interface PartitionInfo {
  readonly partition: number
  /** -1: no leader at the moment. */
  readonly leader: BrokerId
  readonly replicas: readonly BrokerId[]
  readonly isr: readonly BrokerId[]
}

export interface TopicInfo {
  readonly name: string
  readonly isInternal: boolean
  /** Ordered by number. */
  readonly partitions: readonly PartitionInfo[]
}

export type Isolation = 'read_committed' | 'read_uncommitted'

const INTERNAL = new Set([CONSUMER_OFFSETS, TRANSACTION_STATE, SHARE_GROUP_STATE, METADATA_TOPIC])
/** The maximum number of partitions in one ListOffsets request. A broker handles a request in one turn of its event
 *  loop, so larger requests would delay other clients. */
const ASKED_MAX = 250
/** Some producers write timestamps in nanoseconds. */
const wideListOffsets = withBigint(listOffsets, 'timestamp')

/** Special timestamps of ListOffsets. */
export const END = -1
export const START = -2

/** Returns the topics with these names, or all topics that the client may see if `names` is null. Rejects for an
 *  unknown name, and suggests a similar name if there is one. */
export async function topicsOf(remote: Requests, names: readonly string[] | null): Promise<readonly TopicInfo[]> {
  return await remote.persist(async () => {
    const { topics } = await remote.metadata(names)
    const found: TopicInfo[] = []
    for (const { name, errorCode, isInternal, partitions } of topics) {
      if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throw await unknownTopic(remote, name ?? '')
      throwIfError(errorCode, `topic ${name}`)
      found.push({
        name: name ?? '',
        isInternal,
        partitions: partitions
          .map(({ partitionIndex, leaderId, replicaNodes, isrNodes }) => {
            return { partition: partitionIndex, leader: leaderId, replicas: replicaNodes, isr: isrNodes }
          })
          .sort((a, b) => a.partition - b.partition)
      })
    }
    return found.sort((a, b) => (a.name < b.name ? -1 : 1))
  })
}

export const allPartitions = (topics: readonly TopicInfo[]): (TopicPartition & PartitionInfo)[] =>
  topics.flatMap(({ name, partitions }) => partitions.map(each => ({ topic: name, ...each })))

/** Throws ERR_REQUEST_FAILED for a topic that only brokers may write to. Brokers create these topics when they need them,
 *  so the name is refused even if the topic does not exist. */
export function checkWritable(name: string): void {
  if (!INTERNAL.has(name)) return
  throw new MoldauError('ERR_REQUEST_FAILED', `only brokers write to the internal topic ${name}; choose another topic`)
}

async function unknownTopic(remote: Requests, name: string): Promise<MoldauError> {
  const { topics } = await remote.metadata(null)
  const names = topics.filter(each => !each.isInternal).map(each => each.name ?? '')
  const hint = hintFor(name, names) || "; 'moldau topic list' shows all topics"
  return new MoldauError('ERR_UNKNOWN_NAME', `there is no topic '${name}'${hint}`)
}

/** Returns a suffix for an error about an unknown name: "; did you mean 'orders'?", or all names if there are only a
 *  few. */
export function hintFor(word: string, names: readonly string[]): string {
  const [nearest] = names
    .map(name => ({ name, edits: editDistance(word.toLowerCase(), name.toLowerCase()) }))
    .filter(each => each.edits <= Math.max(1, Math.floor(word.length / 3)))
    .sort((a, b) => a.edits - b.edits)
  if (nearest !== undefined) return `; did you mean '${nearest.name}'?`
  if (names.length === 0) return '; there are none yet'
  return names.length <= 10 ? `; there are ${[...names].sort().join(', ')}` : ''
}

export { keyOf } from '../../cluster/by-topic.ts'

export interface FoundOffset extends TopicPartition {
  /** The offset of the first record with this timestamp or a later one; -1 if there is none. */
  readonly offset: Offset
  readonly timestamp: TimestampMs
}

export interface OffsetQuery extends TopicPartition {
  /** Milliseconds since 1970, START or END. */
  readonly timestamp: number
}

/** Asks the leader of each partition for the first offset at or after a timestamp. */
export async function offsetsAt(
  remote: Requests,
  queries: readonly OffsetQuery[],
  isolation: Isolation = 'read_uncommitted'
): Promise<readonly FoundOffset[]> {
  const listed = await listedOffsets(remote, queries, { isolationLevel: isolation === 'read_committed' ? 1 : 0 })
  return listed.map(({ topic, partition, offset, timestamp }) => ({ topic, partition, offset, timestamp }))
}

/** The queries for one timestamp in all these partitions. */
export const queriesAt = (partitions: readonly TopicPartition[], timestamp: number): OffsetQuery[] =>
  partitions.map(({ topic, partition }) => ({ topic, partition, timestamp }))

export type ListedOffset = TopicPartition & ResponseOf<typeof listOffsets>['topics'][number]['partitions'][number]
type RequestFields = Pick<
  RequestDraft<typeof listOffsets>,
  'isolationLevel' | 'shareGroupId' | 'includeLastErrors' | 'timeRange' | 'timeoutMs'
>

/** Sends ListOffsets with these fields to the leader of each partition, and returns the entries of the responses. */
export async function listedOffsets(
  remote: Requests,
  queries: readonly OffsetQuery[],
  fields: RequestFields
): Promise<readonly ListedOffset[]> {
  if (queries.length === 0) return []
  return await remote.persist(async () => {
    const answers = await Promise.all(
      Array.from(await byLeader(remote, queries), ([leader, asked]) =>
        askInParts(asked, topics => askLeader(remote, leader, asked, { ...fields, topics }))
      )
    )
    return answers.flat()
  })
}

export async function byLeader<T extends TopicPartition>(remote: Requests, partitions: readonly T[]) {
  const topics = await topicsOf(remote, [...new Set(partitions.map(each => each.topic))])
  const infos = new Map(topics.map(each => [each.name, each]))
  return groupedBy(partitions, each => leaderOf(infos, each))
}

/** Throws ERR_UNKNOWN_NAME if the topic has no such partition. */
export function partitionOf({ name, partitions }: TopicInfo, partition: number): PartitionInfo {
  // The partitions are ordered by number, so the lookup by index usually succeeds.
  const at = partitions[partition]
  const found = at?.partition === partition ? at : partitions.find(each => each.partition === partition)
  if (found !== undefined) return found
  const has = partitions.length === 1 ? 'only partition 0' : `the partitions 0 to ${partitions.length - 1}`
  throw new MoldauError('ERR_UNKNOWN_NAME', `topic ${name} has no partition ${partition}; it has ${has}`)
}

/** Throws a retriable ResponseError if the partition has no leader at the moment. */
export function leaderOf(topics: ReadonlyMap<string, TopicInfo>, { topic, partition }: TopicPartition): BrokerId {
  const info = topics.get(topic)
  const leader = info === undefined ? -1 : partitionOf(info, partition).leader
  if (leader < 0) throw new ResponseError(ErrorCode.LEADER_NOT_AVAILABLE, `topic ${topic}, partition ${partition}`)
  return leader
}

export type AskedTopics = NonNullable<RequestDraft<typeof listOffsets>['topics']>

/** Divides the queries for one leader into ListOffsets requests, which `ask` sends one after another. */
export async function askInParts<T>(
  queries: readonly OffsetQuery[],
  ask: (topics: AskedTopics) => Promise<readonly T[]>
): Promise<T[]> {
  const found: T[] = []
  for (let from = 0; from < queries.length; from += ASKED_MAX) {
    const part = queries.slice(from, from + ASKED_MAX)
    const topics = byName(part, ({ partition, timestamp }) => ({ partitionIndex: partition, timestamp }))
    found.push(...(await ask(topics)))
  }
  return found
}

async function askLeader(
  remote: Requests,
  leader: BrokerId,
  led: readonly TopicPartition[],
  fields: RequestFields & { readonly topics: AskedTopics }
): Promise<readonly ListedOffset[]> {
  const asked = fields.topics.map(({ name = '', partitions = [] }) => ({
    name,
    partitions: partitions.map(({ partitionIndex = 0, timestamp = END }) => ({
      partitionIndex,
      timestamp: BigInt(Math.floor(timestamp))
    }))
  }))
  const request = { replicaId: -1, ...fields, topics: asked, timeoutMs: fields.timeoutMs ?? 30_000 }
  const { topics } = await remote.to(leader, wideListOffsets, request, { partitions: led })
  return flattenNamed(topics).map(entry => {
    const { topic, partition, errorCode } = entry
    throwIfError(errorCode, `topic ${topic}, partition ${partition}`)
    return { ...entry, timestamp: Number(entry.timestamp) }
  })
}

/** From the latest metadata. */
export function clusterIdOf(remote: Remote): string | null {
  return remote.cluster.latest?.clusterId ?? null
}
