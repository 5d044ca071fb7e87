// Brings one topic from the store's history into the running cluster, as a new topic with copies of the objects.

import { finalName, type PartitionRange } from '../../../../protocol/calls/replacement.ts'
import type { TopicRestoreOptions, TopicRestoreReport } from '../../../../protocol/calls/store.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import type { TimestampMs, Uuid } from '../../../../protocol/types.ts'
import { newTopicRefusals } from '../../../../replication/controller/restore.ts'
import { storeDeletionOf, storeDeletions } from '../../../../replication/metadata/store-deletions.ts'
import { expiryMs, latestMs } from '../../../../storage/files/storage-clock.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import { changeDeletion } from '../history/deleted-topics.ts'
import type { Job } from '../jobs.ts'
import type { BackupParts } from '../parts.ts'
import type { SavedCluster } from '../stored/cluster.ts'
import { purgedTopicIds, readSection, readSnapshotDocument } from '../stored/snapshots.ts'
import { type ChosenSnapshot, isInHistory, openSnapshot, snapshotsUpTo } from './chosen-snapshot.ts'
import { CertainOffsets, type SavedOffsets, snapshotsAfter, withLaterRecords } from './later-snapshots.ts'
import { LOSS_REFUSAL, planRestore } from './plan.ts'
import { type FoundTopic, findTopics } from './source.ts'
import { createTopic, refuse } from './steps.ts'
import { Transfer } from './transfer.ts'

/** The objects of a copy that was interrupted are deleted after this time. */
const ABANDONED_MS = 7 * 86_400_000

export async function restoreTopic(
  o: BackupParts,
  options: TopicRestoreOptions,
  isPreview: boolean,
  job: Job
): Promise<TopicRestoreReport> {
  const { tiering, metadata, config, clock, random } = o
  const { as: name, keepsExpired, acceptsLosses } = options
  if (!tiering.access.isNamed)
    throw new MoldauError('ERR_CONFIG', 'this cluster has no object store; see moldau.remote.store')
  await tiering.state.catchUp()
  const store = await tiering.access.openForWriting()
  const { snapshot, cluster, damage, earlierMs, ...source } = await chosenSource(o, store, options, job)
  const { image } = metadata
  const originalId = source.found.topicId
  const follows = options.takesLater !== undefined && image.topicsByName.get(finalName(name))?.topicId === originalId
  const offsets = new CertainOffsets(source.found, snapshot.groups)
  const later = follows ? await snapshotsAfter({ store, image, job }, snapshot.name, originalId, offsets) : []
  const joined = options.takesLater === 'records' ? later : []
  const { found, gaps } = await withLaterRecords({ store, job }, source.found, joined)
  const last =
    joined.at(-1)?.partitions ?? [...snapshot.partitions.values()].filter(each => each.topicId === originalId)
  const topicId = random.uuid()
  const target = {
    image: metadata.image,
    broker: (key: string) => config.textOf(key),
    nowMs: source.nowMs,
    keepsExpired
  }
  const saved = offsets.groupsFor(topicId)
  const { topics, groups, ...plan } = planRestore(cluster, [{ ...found, name, topicId }], saved, target)
  const notes = [...plan.notes]
  if (earlierMs !== null)
    notes.push(`an earlier topic of this name was deleted; for that one, add --at ${new Date(earlierMs).toISOString()}`)
  const losses = damage === null ? plan.losses : [`a later snapshot cannot be read: ${damage}`, ...plan.losses]
  const { coverage, restored } = topics[0]!
  const refusals = [
    ...newTopicRefusals(metadata.image, name),
    ...(found.kind === null ? [`the records of ${options.topic} were not covered by the backup`] : []),
    ...plan.refusals,
    ...(losses.length > 0 && !acceptsLosses ? [LOSS_REFUSAL] : [])
  ]
  const report = {
    cutMs: snapshot.name.takenMs,
    topic: coverage,
    originalId,
    gaps,
    undecided: last.flatMap(undecidedIn),
    wasCompacted: later.some(each => each.compacts),
    settings: { ...cluster.defaults, ...restored.settings },
    groups,
    notes,
    losses,
    refusals
  }
  if (isPreview) return report
  refuse(refusals)
  await changeDeletion(o, topicId, null, {
    name: options.topic,
    notBeforeMs: Math.floor(latestMs(clock)) + ABANDONED_MS
  })
  const entries = await new Transfer(o, { source: store, own: store, job, acceptsLosses }).entriesOf(found, restored)
  await createTopic(o, job, restored, entries)
  await tiering.state.catchUp()
  if (!metadata.image.topicsById.has(topicId)) refuse(['the active controller has not created the topic'])
  o.logger.info({ topic: options.topic, as: name, cutMs: report.cutMs }, 'topic-restored')
  return report
}

function undecidedIn(saved: SavedOffsets | undefined): PartitionRange[] {
  return saved?.openFrom === undefined
    ? []
    : [{ partition: saved.partition, from: saved.openFrom, to: saved.endOffset }]
}

interface Source {
  readonly snapshot: ChosenSnapshot
  /** Has only this topic. */
  readonly cluster: SavedCluster
  readonly found: FoundTopic
  /** Why a later snapshot cannot be read, or null. */
  readonly damage: string | null
  /** The time for which retention is forecast. */
  readonly nowMs: TimestampMs
}

/** Running clients create a deleted topic again. Unless a time is given, such a topic is passed over if it was never
 *  written to. `earlierMs` is the time of the last snapshot with an earlier topic of the name. */
async function chosenSource(
  o: BackupParts,
  store: ObjectStore,
  options: TopicRestoreOptions,
  job: Job
): Promise<Source & { earlierMs: TimestampMs | null }> {
  const deleted = [...storeDeletions(o.metadata.image)].filter(([, each]) => each.name === options.topic)
  const passed = new Set<Uuid>()
  let source = await sourceOf(o, store, options, job, passed)
  for (;;) {
    passed.add(source.found.topicId)
    const mayHaveEarlier = options.atMs === undefined && deleted.some(([topicId]) => !passed.has(topicId))
    const earlier = mayHaveEarlier ? await sourceOf(o, store, options, job, passed).catch(noneIfAbsent) : null
    const isUnused = source.found.partitions.every(each => each.endOffset === 0 && !each.tail?.pieces.length)
    if (earlier === null || !isUnused) return { ...source, earlierMs: earlier?.snapshot.name.takenMs ?? null }
    source = earlier
  }
}

function noneIfAbsent(error: unknown): null {
  if (isFailure(error, 'ERR_REQUEST_FAILED') || isFailure(error, 'ERR_REMOTE_CORRUPT')) return null
  throw error
}

async function sourceOf(
  o: BackupParts,
  store: ObjectStore,
  options: TopicRestoreOptions,
  job: Job,
  passed: ReadonlySet<Uuid>
): Promise<Source> {
  const { snapshot, damage } = await snapshotWith(o, store, options, job, passed)
  const topics = snapshot.cluster.topics.filter(each => each.name === options.topic)
  const cluster = { ...snapshot.cluster, topics, resources: [] }
  const nowMs = expiryMs(o.dataClock)
  const limiter = o.tiering.copyLimit.comparisons
  const [found] = await findTopics({ store, cluster, snapshot, job, limiter, laterUploads: null, nowMs })
  if (found === undefined) throw new MoldauError('ERR_REQUEST_FAILED', `topic ${options.topic} was purged`)
  return { snapshot, cluster, found, damage, nowMs }
}

/** The newest readable snapshot up to the wanted time that has a topic of the name, other than those in `passed`. */
async function snapshotWith(
  o: BackupParts,
  store: ObjectStore,
  { topic, atMs }: TopicRestoreOptions,
  job: Job,
  passed: ReadonlySet<Uuid>
): Promise<Pick<Source, 'snapshot' | 'damage'>> {
  const own = o.tiering.access.claim!
  const purged = await purgedTopicIds(store)
  const isPurged = (topicId: string): boolean =>
    purged.has(topicId) || storeDeletionOf(o.metadata.image, topicId)?.isPurged === true
  const searched = new Set<string>()
  let damage: string | null = null
  for (const name of await snapshotsUpTo(store, atMs, each => isInHistory(each, own))) {
    job.reached(`looking for ${topic} in the snapshot of ${new Date(name.takenMs).toISOString()}`)
    try {
      const { cluster } = await readSnapshotDocument(store, name)
      if (searched.has(cluster.pack)) continue
      const { topics } = await readSection<SavedCluster>(store, name, cluster)
      if (topics.some(each => each.name === topic && !isPurged(each.topicId) && !passed.has(each.topicId)))
        return { snapshot: await openSnapshot(store, name), damage }
      searched.add(cluster.pack)
    } catch (error) {
      if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
      damage ??= error.message
    }
  }
  if (damage !== null)
    throw new MoldauError('ERR_REMOTE_CORRUPT', `no readable snapshot has a topic ${topic}: ${damage}`)
  const when = atMs === undefined ? '' : ' up to that time'
  throw new MoldauError('ERR_REQUEST_FAILED', `the history in ${store.url} has no topic ${topic}${when}`)
}
