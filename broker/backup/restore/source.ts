// Reads what a store has of a cluster: the newest documents, and the segments of every partition. Nothing is written.
import type { RemoteSegment } from '../../../protocol/cluster/remote-log.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { LeaderEpoch, Offset, TimestampMs, Uuid } from '../../../protocol/types.ts'
import { isTiered } from '../../../replication/controller/tiering-checks.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { readExtents, readIndex, type SegmentIndex } from '../../../storage/remote/segment-index.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import type { Job } from '../jobs.ts'
import { ALIVE, CLUSTER, type SavedCluster, type SavedTopic, type SignOfLife } from '../stored/cluster.ts'
import { folderOf, KINDS, type Kind, partitionsIn, topicIdsIn } from '../stored/folders.ts'
import { offsetsTopicIdOf, type SavedGroup } from '../stored/groups.ts'
import { objectsIn } from '../stored/objects.ts'
import { listVersions, readCurrent, type Version, type Versions } from '../stored/versions.ts'
import { type Chain, chainOf, NO_BOUNDS, wholeSegments } from './chain.ts'

const TOPICS_AT_ONCE = 4
const PARTITIONS_AT_ONCE = 4
const DOCUMENTS_AT_ONCE = 8
/** If the sign of life cannot be read. */
const USUAL_INTERVAL_MS = 60_000
/** What seems lost may have been replaced by a running cluster, or damaged on its way. */
const ATTEMPTS = 3

export interface Documents {
  readonly cluster: SavedCluster
  readonly version: Version
  readonly versions: Versions
  readonly signOfLife: SignOfLife & { readonly takenMs: TimestampMs }
  readonly damages: readonly string[]
}

export interface FoundPartition extends Chain {
  /** The highest among all objects of the folder. */
  readonly sequence: number
  readonly uploaderEpoch: LeaderEpoch
  /** Null without segments. */
  readonly newest: Newest | null
}

interface Newest {
  readonly topic: string
  readonly lastEpoch: LeaderEpoch
  readonly uploadedMs: TimestampMs
  /** Compaction may have left no batch at the end. */
  readonly batchesEnd: Offset
}

export interface FoundTopic extends SavedTopic {
  readonly kind: Kind | null
  readonly partitions: readonly FoundPartition[]
  /** The topic is newer than the back-up of the metadata. */
  readonly isUnknown: boolean
}

export async function readDocuments(store: ObjectStore): Promise<Documents> {
  const versions = await listVersions(store)
  const { found, damages } = await readCurrent<SavedCluster>(store, versions, CLUSTER)
  if (found === null) {
    const advice = 'the URL must be the moldau.remote.store of the lost cluster, with its prefix'
    throw new MoldauError('ERR_REMOTE_CORRUPT', damages[0] ?? `${store.url} has no back-up of a cluster; ${advice}`)
  }
  const { content, version } = (await readCurrent<SignOfLife>(store, versions, ALIVE)).found ?? {}
  const takenMs = (version ?? versions.get(ALIVE)?.[0] ?? found.version).takenMs
  const signOfLife = { intervalMs: content?.intervalMs ?? USUAL_INTERVAL_MS, takenMs }
  return { cluster: found.content, version: found.version, versions, signOfLife, damages }
}

/** Shortly after a restore, a group is in two series. The later document counts. */
export async function readGroups(
  store: ObjectStore,
  versions: Versions
): Promise<{ groups: SavedGroup[]; damages: string[] }> {
  const series = [...versions].filter(([name]) => offsetsTopicIdOf(name) !== null)
  const read = await severalAtOnce(DOCUMENTS_AT_ONCE, series, ([name]) =>
    readCurrent<SavedGroup[]>(store, versions, name)
  )
  const found = read.flatMap(each => each.found ?? []).sort((a, b) => a.version.takenMs - b.version.takenMs)
  const groups = new Map(found.flatMap(each => each.content).map(group => [group.groupId, group]))
  return {
    groups: [...groups.values()].sort((a, b) => (a.groupId < b.groupId ? -1 : 1)),
    damages: read.flatMap(each => each.damages)
  }
}

export interface Search {
  readonly store: ObjectStore
  readonly documents: Documents
  readonly job: Job
  /** Uploads from this epoch on are those of the restored topic itself. */
  epochLimit(topicId: Uuid): LeaderEpoch
}

export async function findTopics(search: Search): Promise<FoundTopic[]> {
  const { store, documents, job } = search
  const { cluster, version } = documents
  const [tiered, compacted] = await Promise.all(KINDS.map(async kind => new Set(await topicIdsIn(store, kind))))
  const listed = { tiered: tiered!, compacted: compacted! }
  const known = new Set([...cluster.topics.map(each => each.topicId), ...cluster.deletedTopicIds])
  const unknown = [...new Set([...listed.tiered, ...listed.compacted])].filter(topicId => !known.has(topicId))
  const all = [...cluster.topics, ...unknown.map(topicId => unknownTopic(cluster, topicId))]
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
  const kept = found.filter(each => !each.isUnknown || uploadedMsOf(each) >= version.takenMs)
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

export function savedKindOf(topic: SavedTopic, cluster: SavedCluster): Kind | null {
  if (isTiered(new Map(Object.entries(topic.settings)))) return 'tiered'
  return policiesOf(topic, cluster).includes('compact') ? 'compacted' : null
}

/** The settings may have changed after the back-up, so uploads that are newer than it decide where the records are. */
async function findTopic(search: Search, topic: SavedTopic, listed: readonly Kind[]): Promise<FoundTopic> {
  const { cluster, version } = search.documents
  const saved = savedKindOf(topic, cluster)
  const isUnknown = topic.name === ''
  const none = Array.from({ length: topic.partitionCount }, () => NOTHING)
  let best: FoundTopic = { ...topic, isUnknown, kind: null, partitions: none }
  for (const kind of new Set([...(saved ? [saved] : []), ...listed])) {
    const partitions = await findPartitions(search, topic, kind, listed.includes(kind))
    const name = topic.name || (partitions.find(each => each.newest)?.newest?.topic ?? '')
    const found = { ...topic, isUnknown, name, kind, partitions, partitionCount: partitions.length }
    if (kind === saved || uploadedMsOf(found) >= Math.max(version.takenMs, uploadedMsOf(best))) best = found
  }
  return best
}

const NOTHING: FoundPartition = { ...chainOf([], NO_BOUNDS, true), sequence: 0, uploaderEpoch: 0, newest: null }

async function findPartitions(
  search: Search,
  topic: SavedTopic,
  kind: Kind,
  isListed: boolean
): Promise<FoundPartition[]> {
  const { store, job, documents } = search
  const { topicId } = topic
  const listed = new Set(isListed ? await partitionsIn(store, kind, topicId) : [])
  const count = [...listed].reduce((max, each) => Math.max(max, each + 1), topic.partitionCount)
  const expires = mayExpire(topic, documents.cluster)
  const indexes = Array.from({ length: count }, (_, partition) => partition)
  return await severalAtOnce(PARTITIONS_AT_ONCE, indexes, async partition => {
    const folder = folderOf(kind, { topicId, partition })
    const bounds = topic.bounds[kind][partition] ?? NO_BOUNDS
    for (let attempt = 1; ; attempt++) {
      job.check()
      const objects = listed.has(partition) ? await objectsIn(store, folder) : []
      const whole = wholeSegments(objects).filter(each => each.uploaderEpoch < search.epochLimit(topicId))
      const indexOf = (last: RemoteSegment) => lastIndex(store, folder, last, kind)
      const chain = await readableChain(whole, usable => chainOf(usable, bounds, expires), indexOf)
      if (chain.lost.length > 0 && attempt < ATTEMPTS) continue
      const sequence = objects.reduce((max, each) => Math.max(max, each.sequence), bounds[0])
      return { ...chain, sequence, uploaderEpoch: whole[0]?.uploaderEpoch ?? 0 }
    }
  })
}

function mayExpire(topic: SavedTopic, cluster: SavedCluster): boolean {
  const isLimited = (key: string): boolean => Number(topic.settings[key] ?? cluster.defaults[key]) >= 0
  return policiesOf(topic, cluster).includes('delete') && (isLimited('retention.ms') || isLimited('retention.bytes'))
}

/** A replica begins its log from the last segment, so a chain cannot end with a damaged one. */
async function readableChain(
  whole: readonly RemoteSegment[],
  chainIn: (usable: readonly RemoteSegment[]) => Chain,
  indexOf: (last: RemoteSegment) => Promise<SegmentIndex | null>
): Promise<Chain & Pick<FoundPartition, 'newest'>> {
  const wanted = chainIn(whole)
  for (let usable = whole, chain = wanted; ; chain = chainIn(usable)) {
    const last = chain.segments.at(-1)
    const index = last && (await indexOf(last))
    if (index === null) {
      usable = usable.filter(each => each !== last)
      continue
    }
    const from = last ? chain.endOffset : wanted.startOffset
    const isCut = from < wanted.endOffset && !chain.lost.some(([, upto]) => upto >= wanted.endOffset)
    const lost = isCut
      ? [...chain.lost.filter(([, upto]) => upto <= from), [from, wanted.endOffset] as const]
      : chain.lost
    if (index === undefined) return { ...chain, lost, newest: null }
    const { topic, uploadedMs, epochs, chunks, segment } = index
    const batchesEnd = chunks.at(-1)?.endOffset ?? segment.baseOffset
    return { ...chain, lost, newest: { topic, uploadedMs, batchesEnd, lastEpoch: epochs.at(-1)?.epoch ?? -1 } }
  }
}

/** Null if it is damaged, or the producer snapshot that a tiered partition needs is. */
async function lastIndex(
  store: ObjectStore,
  folder: string,
  segment: RemoteSegment,
  kind: Kind
): Promise<SegmentIndex | null> {
  try {
    const index = await readIndex(store, folder, segment)
    if (kind === 'tiered') await readExtents(store, folder, segment, [index.producers])
    return index
  } catch (error) {
    if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
    return null
  }
}
