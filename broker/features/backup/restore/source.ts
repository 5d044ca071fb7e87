// Finds the topics that a store has of a cluster, with their partitions. Nothing is written.
import { hasExpiredAt, keptMsOf } from '../../../../protocol/retention-forecast.ts'
import type { LeaderEpoch, TimestampMs, Uuid } from '../../../../protocol/types.ts'
import { isTiered } from '../../../../replication/controller/object-store/tiering-checks.ts'
import { type Limiter, severalAtOnce } from '../../../../storage/files/limiter.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Job } from '../jobs.ts'
import type { SavedCluster, SavedTopic } from '../stored/cluster.ts'
import { KINDS, type Kind, partitionsIn, topicIdsIn } from '../stored/folders.ts'
import { purgedTopicIds } from '../stored/snapshots.ts'
import { NO_BOUNDS } from './chain.ts'
import type { ChosenSnapshot } from './chosen-snapshot.ts'
import { type FoundPartition, findPartition, NOTHING } from './found-partition.ts'

const TOPICS_AT_ONCE = 4
const PARTITIONS_AT_ONCE = 16

export interface FoundTopic extends SavedTopic {
  /** The settings that were saved do not lead to `kind`. */
  readonly hasNewKind: boolean
  readonly kind: Kind | null
  readonly partitions: readonly FoundPartition[]
  /** The topic is newer than the back-up of the metadata. */
  readonly isUnknown: boolean
}

export interface Search {
  readonly store: ObjectStore
  readonly cluster: SavedCluster
  readonly snapshot: ChosenSnapshot | null
  readonly job: Job
  /** Limits the folders that are listed at once. */
  readonly limiter: Limiter
  /** The time for which the plan forecasts retention. */
  readonly nowMs: TimestampMs
  /** Null for the snapshot alone. */
  readonly laterUploads: {
    /** When `cluster` was saved. */
    readonly takenMs: TimestampMs
    /** Uploads from this epoch on are those of a restored topic. */
    epochLimit(topic: SavedTopic): LeaderEpoch
  } | null
}

export async function findTopics(search: Search): Promise<FoundTopic[]> {
  const { store, cluster, laterUploads, job } = search
  const purged = await purgedTopicIds(store)
  const [tiered, compacted] = await Promise.all(KINDS.map(async kind => new Set(await topicIdsIn(store, kind))))
  const listed = { tiered: tiered!, compacted: compacted! }
  const known = new Set([...cluster.topics.map(each => each.topicId), ...cluster.deletedTopicIds])
  const unknown = [...new Set([...listed.tiered, ...listed.compacted])].filter(
    topicId => laterUploads !== null && !known.has(topicId)
  )
  const all = [...cluster.topics, ...unknown.map(topicId => unknownTopic(cluster, topicId))].filter(
    each => !purged.has(each.topicId)
  )
  let count = 0
  const found = await severalAtOnce(TOPICS_AT_ONCE, all, topic => {
    job.reached(`reading topic ${++count} of ${all.length}`)
    return findTopic(
      search,
      topic,
      KINDS.filter(kind => listed[kind].has(topic.topicId))
    )
  })
  // An unknown topic with only older uploads was deleted. A newer one replaces a deleted topic of the same name.
  const kept = found.filter(each => !each.isUnknown || uploadedMsOf(each) >= laterUploads!.takenMs)
  const ordered = [
    ...kept.filter(each => !each.isUnknown),
    ...kept.filter(each => each.isUnknown).sort((a, b) => uploadedMsOf(a) - uploadedMsOf(b))
  ]
  return [...new Map(ordered.map(each => [each.name, each])).values()].sort((a, b) => (a.name < b.name ? -1 : 1))
}

function uploadedMsOf({ partitions }: FoundTopic): TimestampMs {
  return partitions.reduce((max, each) => Math.max(max, each.newest?.uploadedMs ?? -1), -1)
}

function unknownTopic({ topics }: SavedCluster, topicId: Uuid): SavedTopic {
  const replicationFactor = topics.reduce(
    (max, each) => Math.max(max, each.replicationFactor),
    topics.length > 0 ? 1 : 3
  )
  const bounds = { tiered: [], compacted: [] }
  return { name: '', topicId, partitionCount: 1, replicationFactor, leaderEpoch: 0, settings: {}, bounds }
}

export function policiesOf(topic: SavedTopic, { defaults }: SavedCluster): string[] {
  return (topic.settings['cleanup.policy'] ?? defaults['cleanup.policy'] ?? '').split(',').map(each => each.trim())
}

function savedKindOf(topic: SavedTopic, cluster: SavedCluster): Kind | null {
  if (topic.kind !== undefined) return topic.kind
  if (isTiered(new Map(Object.entries(topic.settings)))) return 'tiered'
  return policiesOf(topic, cluster).includes('compact') ? 'compacted' : null
}

/** The settings may have changed after the back-up, so uploads that are newer than it decide where the records are. */
async function findTopic(search: Search, topic: SavedTopic, listed: readonly Kind[]): Promise<FoundTopic> {
  const { cluster, laterUploads } = search
  const saved = savedKindOf(topic, cluster)
  const isUnknown = topic.name === ''
  const none = Array.from({ length: topic.partitionCount }, () => NOTHING)
  let best: FoundTopic = { ...topic, isUnknown, hasNewKind: false, kind: null, partitions: none }
  for (const kind of new Set([...(saved ? [saved] : []), ...(laterUploads ? listed : [])])) {
    const partitions = await findPartitions(search, topic, kind, listed.includes(kind))
    const name = topic.name || (partitions.find(each => each.newest)?.newest?.topic ?? '')
    const found = {
      ...topic,
      isUnknown,
      hasNewKind: kind !== saved,
      name,
      kind,
      partitions,
      partitionCount: partitions.length
    }
    if (kind === saved || uploadedMsOf(found) >= Math.max(laterUploads!.takenMs, uploadedMsOf(best))) best = found
  }
  return best
}

async function findPartitions(
  search: Search,
  topic: SavedTopic,
  kind: Kind,
  isListed: boolean
): Promise<FoundPartition[]> {
  const { store, job, limiter, snapshot, laterUploads, cluster, nowMs } = search
  const { topicId } = topic
  const keptMs = keptMsOf(key => (key === 'cleanup.policy' ? 'delete' : (topic.settings[key] ?? cluster.defaults[key])))
  const listed = new Set(isListed ? await partitionsIn(store, kind, topicId) : [])
  const count = [...(laterUploads ? listed : [])].reduce((max, each) => Math.max(max, each + 1), topic.partitionCount)
  const indexes = Array.from({ length: count }, (_, partition) => partition)
  return await severalAtOnce(PARTITIONS_AT_ONCE, indexes, async partition => {
    job.check()
    const later = laterUploads && {
      bounds: topic.bounds[kind][partition] ?? NO_BOUNDS,
      epochLimit: laterUploads.epochLimit(topic)
    }
    return await findPartition({
      store,
      kind,
      id: { topicId, partition },
      isListed: listed.has(partition),
      snapshot,
      later,
      job,
      limiter,
      hasExpired: timestamp => hasExpiredAt(nowMs, timestamp, keptMs)
    })
  })
}
