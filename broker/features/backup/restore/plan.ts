// Decides what a restore makes of what it has found, in a cluster that may be smaller and have other defaults. The same
// plan is shown as the preview and carried out.

import type { GroupOffsets, PartitionCoverage, TopicCoverage } from '../../../../protocol/calls/store.ts'
import { ResourceType } from '../../../../protocol/constants.ts'
import { listed } from '../../../../protocol/listing.ts'
import { expiredEnd, keptMsOf } from '../../../../protocol/retention-forecast.ts'
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'
import type { RestoredTopic } from '../../../../replication/controller/restore.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import { type BrokerTexts, inheritedText, topicRefusal } from '../../../config/log-settings.ts'
import { BACKUP_ENABLE } from '../coverage.ts'
import { DECIDING_SETTINGS, type SavedCluster, type SavedResource } from '../stored/cluster.ts'
import type { SavedGroup } from '../stored/groups.ts'
import type { FoundPartition } from './found-partition.ts'
import { type FoundTopic, policiesOf } from './source.ts'

/** The old cluster may have held elections after its back-up, and clients ignore a leader of a lower epoch. */
export const EPOCH_MARGIN = 10_000
const MIN_ISR = 'min.insync.replicas'
const NAMES_SHOWN = 10
export const LOSS_REFUSAL =
  'the object store has lost objects; put them back, or add --accept-losses to restore the rest'

export interface Target {
  readonly image: MetadataImage
  readonly broker: BrokerTexts
  readonly nowMs: TimestampMs
  readonly keepsExpired: boolean
  /** For an earlier snapshot: above the leader epochs that the cluster has had since. */
  readonly firstEpoch?: number
}

export interface PlannedTopic {
  readonly found: FoundTopic
  readonly restored: RestoredTopic
  readonly coverage: TopicCoverage
}

export interface Plan {
  readonly resources: readonly SavedResource[]
  readonly topics: readonly PlannedTopic[]
  readonly groups: readonly GroupOffsets[]
  readonly notes: readonly string[]
  readonly losses: readonly string[]
  readonly refusals: readonly string[]
}

export function firstEpochAfter({ topics }: SavedCluster): number {
  return topics.reduce((max, each) => Math.max(max, each.leaderEpoch), 0) + EPOCH_MARGIN
}

/** Topics with the same note share a line. */
class Notes {
  readonly #topics = new Map<string, string[]>()

  add(note: string, topic: string): void {
    const names = this.#topics.get(note) ?? []
    this.#topics.set(note, names)
    names.push(topic)
  }

  get lines(): string[] {
    return Array.from(this.#topics, ([note, names]) => `${listed(names, NAMES_SHOWN)}: ${note}`)
  }
}

export function planRestore(
  cluster: SavedCluster,
  found: readonly FoundTopic[],
  groups: readonly SavedGroup[],
  target: Target
): Plan {
  const { image } = target
  const resources = missingSettings(cluster, image)
  const ofCluster = resources.find(each => each.resourceType === ResourceType.BROKER)?.settings ?? {}
  const broker: BrokerTexts = key => ofCluster[key] ?? target.broker(key)
  const notes = new Notes()
  const firstEpoch = Math.max(firstEpochAfter(cluster), target.firstEpoch ?? 0)
  const topics = found.map(each => planTopic(each, cluster, { ...target, broker, notes, firstEpoch }))
  const missing = topics.filter(({ found }) => !image.topicsById.has(found.topicId))
  return {
    resources,
    topics,
    groups: loweredGroups(groups, topics),
    notes: notes.lines,
    losses: missing.flatMap(({ found: { name, partitions } }) =>
      partitions.flatMap(({ lost }, partition) =>
        lost.map(
          ([from, upto]) =>
            `${name}-${partition}: objects are missing or corrupt, so offsets ${from} to ${upto - 1} are lost`
        )
      )
    ),
    refusals: missing.flatMap(({ restored: { name, settings } }) => {
      const refusal = topicRefusal(new Map(Object.entries(settings)), broker)
      return refusal === null ? [] : `topic ${name} does not fit the settings of these brokers: ${refusal}`
    })
  }
}

/** What this cluster has set itself stays. Every cluster has a min.insync.replicas, of which the higher one counts. */
function missingSettings(cluster: SavedCluster, image: MetadataImage): SavedResource[] {
  return cluster.resources.flatMap(resource => {
    const present = image.configs(resource.resourceType, resource.resourceName)
    const settings = Object.entries(resource.settings).flatMap(([key, value]) => {
      if (key !== MIN_ISR) return present.has(key) ? [] : [[key, value] as const]
      const possible = Math.min(Number(value), image.brokers.size)
      return possible > Number(present.get(key) ?? 1) ? [[key, String(possible)] as const] : []
    })
    return settings.length === 0 ? [] : { ...resource, settings: Object.fromEntries(settings) }
  })
}

type Context = Target & { readonly notes: Notes; readonly firstEpoch: number }

function planTopic(found: FoundTopic, cluster: SavedCluster, context: Context): PlannedTopic {
  const { name, topicId, partitionCount, kind } = found
  const { image, notes, nowMs } = context
  const settings = settingsOf(found, cluster, context)
  const replicationFactor = Math.min(found.replicationFactor, image.brokers.size)
  if (replicationFactor < found.replicationFactor && !found.isUnknown)
    notes.add(`the replication factor is ${replicationFactor} instead of ${found.replicationFactor}`, name)
  if (Number(settings[MIN_ISR]) > replicationFactor && replicationFactor < found.replicationFactor) {
    settings[MIN_ISR] = String(replicationFactor)
    notes.add(`${MIN_ISR} is lowered to ${replicationFactor}`, name)
  }
  const coverageWith = (keptMs: number) =>
    found.partitions.map((each, index) => coverageOf(found, each, index, { nowMs, keptMs }))
  const policy = policiesOf({ ...found, settings }, cluster).join()
  let partitions = coverageWith(
    keptMsOf(key => (key === 'cleanup.policy' ? policy : (settings[key] ?? cluster.defaults[key])))
  )
  if (partitions.some(each => each.expiredOffset > each.startOffset)) {
    if (context.keepsExpired) {
      settings['retention.ms'] = '-1'
      partitions = coverageWith(Number.POSITIVE_INFINITY)
      notes.add('retention.ms is set to -1, which keeps the expired records', name)
    } else
      notes.add(
        'records are past their retention.ms, and are deleted right after the restore; --keep-expired keeps them',
        name
      )
  }
  if (kind === null) notes.add('not covered by the backup, so the records are not in the object store', name)
  const isCopied = kind === 'compacted' && !policiesOf({ ...found, settings }, cluster).includes('compact')
  const leaderEpoch = found.partitions.reduce(
    (max, each) => Math.max(max, each.uploaderEpoch + EPOCH_MARGIN),
    context.firstEpoch
  )
  const isLowered = replicationFactor < found.replicationFactor && !found.isUnknown
  const replicationGoal = found.replicationGoal ?? (isLowered ? found.replicationFactor : undefined)
  return {
    found,
    restored: {
      name,
      topicId,
      partitionCount,
      replicationFactor,
      leaderEpoch,
      settings,
      ...(replicationGoal && { replicationGoal })
    },
    coverage: { name, topicId, source: isCopied ? 'copied' : (kind ?? 'none'), replicationFactor, partitions }
  }
}

function settingsOf(found: FoundTopic, cluster: SavedCluster, { broker, notes }: Context): Record<string, string> {
  const settings = { ...found.settings }
  if (found.kind !== null && (found.isUnknown || found.hasNewKind)) {
    const isTiered = found.kind === 'tiered'
    const compacts = !isTiered && found.partitions.some(each => each.newest?.compacts)
    settings['cleanup.policy'] = compacts ? 'compact' : 'delete'
    delete settings[BACKUP_ENABLE]
    settings['remote.storage.enable'] = String(isTiered)
    if (found.isUnknown) Object.assign(settings, { 'retention.ms': '-1', 'retention.bytes': '-1' })
    const unknown =
      'created after the last backup, so the settings are unknown and there may have been more partitions; nothing expires'
    notes.add(
      found.isUnknown ? unknown : `became ${isTiered || compacts ? found.kind : 'covered'} after the last backup`,
      found.name
    )
  }
  for (const key of DECIDING_SETTINGS) {
    const old = cluster.defaults[key]
    if (key in settings || old === undefined || old === inheritedText(key, broker)) continue
    settings[key] = old
    notes.add(`${key}=${old} is set, because the old brokers had that default`, found.name)
  }
  return settings
}

function coverageOf(
  { kind }: FoundTopic,
  found: FoundPartition,
  partition: number,
  { nowMs, keptMs }: { nowMs: TimestampMs; keptMs: number }
): PartitionCoverage {
  const { runs, newest, tail, startOffset } = found
  const endOffset =
    tail?.pieces.at(-1)?.endOffset ??
    (kind === 'compacted' ? Math.max(startOffset, newest?.batchesEnd ?? 0) : found.endOffset)
  // The tail becomes one segment, which expires as a whole.
  const ofTail = tail?.pieces.map(({ length, maxTimestamp }) => ({
    baseOffset: tail.from,
    sizeInBytes: length,
    maxTimestamp: maxTimestamp < 0 ? tail.snapshot.takenMs : maxTimestamp
  }))
  const ranges = [...runs.map(each => ({ ...each, baseOffset: each.first.baseOffset })), ...(ofTail ?? [])]
  return {
    partition,
    startOffset,
    endOffset,
    sizeInBytes: ranges.reduce((sum, each) => sum + each.sizeInBytes, 0),
    newestRecordMs: ranges.length === 0 ? null : ranges.reduce((max, each) => Math.max(max, each.maxTimestamp), 0),
    uploadedMs: tail?.snapshot.takenMs ?? (newest && Math.floor(newest.uploadedMs)),
    expiredOffset: Math.max(startOffset, expiredEnd(ranges, endOffset, nowMs, keptMs))
  }
}

function loweredGroups(groups: readonly SavedGroup[], topics: readonly PlannedTopic[]): GroupOffsets[] {
  const byId = new Map(topics.map(({ coverage }) => [coverage.topicId, coverage]))
  return groups.flatMap(({ groupId, isShare, topics }) => {
    const offsets = topics.flatMap(({ topicId, offsets }) =>
      offsets.flatMap(([partition, saved, metadata]) => {
        const topic = byId.get(topicId)
        const end: Offset | undefined = topic?.partitions[partition]?.endOffset
        if (topic === undefined || end === undefined) return []
        return { topic: topic.name, partition, offset: Math.min(saved, end), metadata, isLowered: saved > end }
      })
    )
    return offsets.length === 0 ? [] : { groupId, isShare, offsets }
  })
}
