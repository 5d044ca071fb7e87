// Creates the record for a desired change of a partition. Determines from the current state of the cluster which
// brokers may lead, the effective min.insync.replicas, whether unclean elections are allowed, and the directories of
// new replicas.

import { LOST_DIRECTORY, ResourceType } from '../../../protocol/constants.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { isMinIsrUnset, MIN_ISR, minIsrOf } from '../../metadata/min-isr.ts'
import { directoryOf, isDirectoryOnline, type Partition, RECOVERING, type Topic } from '../../metadata/partition.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { movedPartitionsOf, replicationGoals } from '../../metadata/replication-goals.ts'
import { defaultDirectory, isActive, isElrEnabled, type Rules, recordFor } from '../decision.ts'
import { changePartition, type DesiredChange, eligible } from './election.ts'

export type PartitionChangeRecord = Extract<MetadataRecord, { type: 'PartitionChangeRecord' }>

/** Records contain directories since 3.7-IV2 (KIP-858). */
export const LEVEL_WITH_DIRECTORIES = 17

/** Returns the record for the desired change, or null if nothing changes. If `desired.election` is missing, the topic's
 *  settings decide whether the election may be unclean. A partition with several replicas then stays without a leader
 *  until their logs are compared (leaderless.ts). `isLive` decides which brokers count as
 *  live. */
export function partitionChange(
  image: MetadataImage,
  topic: Topic,
  partitionId: number,
  desired: DesiredChange,
  rules: Rules,
  isLive: (brokerId: BrokerId) => boolean = id => isActive(image.brokers.get(id))
): PartitionChangeRecord | null {
  const partition = topic.partitions[partitionId]
  if (!partition) return null
  const configs = image.configs(ResourceType.TOPIC, topic.name)
  const election = desired.election ?? (rules.mayElectUnclean(configs) ? 'unclean' : 'online')
  const isDeferred = desired.election === undefined && partition.replicas.length > 1
  const candidates = isDeferred ? [] : desired.candidates
  const mayBeUnclean = election === 'unclean' && candidates?.length !== 0
  const whole = mayBeUnclean ? withEmptyLeader(image, partition, desired, isLive) : desired
  const assigned = withDirectories(partition, whole)
  const change = changePartition(
    partition,
    { ...whole, election, candidates },
    {
      mayLead: id => isLive(id) && isOnline(image, assigned, id) && !rules.isRefused(id, topic.topicId, partitionId),
      minIsr: minIsrSetting(image, configs, rules),
      isMinIsrUnset: !configs.has(MIN_ISR) && isMinIsrUnset(image),
      withholdsThirdReplica: !desired.grantsThirdReplica && isGrowing(image, topic, partitionId),
      elrEnabled: isElrEnabled(image),
      directoryOf: image.metadataVersion >= LEVEL_WITH_DIRECTORIES ? id => defaultDirectory(image, id) : null
    }
  )
  if (!change) return null
  const record = recordFor(image)('PartitionChangeRecord', { topicId: topic.topicId, partitionId, ...change })
  return record as PartitionChangeRecord
}

/** Whether the partition gets replicas that nobody has asked for. */
function isGrowing(image: MetadataImage, { name, topicId, partitions }: Topic, partitionId: number): boolean {
  if (partitions[partitionId]!.addingReplicas.length === 0 || !replicationGoals.has(image, topicId)) return false
  return movedPartitionsOf(image).includes(`${name}:${partitionId}`)
}

function isOnline(image: MetadataImage, partition: Partition, brokerId: BrokerId): boolean {
  return isDirectoryOnline(partition, brokerId, image.brokers.get(brokerId)?.logDirs ?? [])
}

function withDirectories(partition: Partition, { directories }: DesiredChange): Partition {
  if (directories === undefined) return partition
  return { ...partition, directories: partition.replicas.map(id => directories.get(id) ?? directoryOf(partition, id)) }
}

/** Prepares an unclean election in which no live broker has a log of the partition. If a live broker has lost its
 *  replica, the replica gets a new directory, so that the broker can become the leader with an empty log. */
function withEmptyLeader(
  image: MetadataImage,
  partition: Partition,
  desired: DesiredChange,
  isLive: (id: BrokerId) => boolean
): DesiredChange {
  const live = partition.replicas.filter(isLive)
  const lost = live.find(id => directoryOf(partition, id) === LOST_DIRECTORY)
  if (lost === undefined || desired.directories || live.some(id => isOnline(image, partition, id))) return desired
  const uncleanReplicas = [...(desired.uncleanReplicas ?? []), lost]
  return { ...desired, uncleanReplicas, directories: new Map([[lost, defaultDirectory(image, lost)]]) }
}

/** Gives new partitions their eligible leader replicas. A partition that begins below min.insync.replicas commits
 *  nothing, so its other replicas lack no committed record. Without them, the loss of its leader's disk would leave it
 *  without a leader until an unclean election. Kafka begins with none. */
export function withFirstElr(
  image: MetadataImage,
  configs: ReadonlyMap<string, string>,
  partitions: readonly Partition[],
  rules: Rules
): readonly Partition[] {
  const cluster = {
    minIsr: minIsrSetting(image, configs, rules),
    isMinIsrUnset: !configs.has(MIN_ISR) && isMinIsrUnset(image),
    elrEnabled: isElrEnabled(image)
  }
  return partitions.map(partition => {
    const allInSync = { isr: partition.replicas, elr: [] }
    const elr = eligible(allInSync, partition, {}, cluster)
    return { ...partition, elr, neverInSync: elr }
  })
}

/** Clears the eligible leader replicas when min.insync.replicas is lowered (KIP-966): those of one topic, or of all
 *  topics if the name is empty.
 *
 *  For each partition with an empty in-sync set, a second record then restores the eligible leader replicas. These
 *  replicas still have all committed records, because nothing can be committed without an in-sync replica. Kafka does
 *  not write this record. So in Kafka, if the only replica of a partition is down during the change, the partition has
 *  no leader until an unclean election. */
export function clearElr(image: MetadataImage, topicName: string): MetadataRecord[] {
  const records = [recordFor(image)('ClearElrRecord', { topicName })]
  for (const [ids, { elr, lastKnownElr }] of withoutIsr(image, topicName)) {
    const change = { ...ids, eligibleLeaderReplicas: elr, lastKnownElr }
    records.push(recordFor(image)('PartitionChangeRecord', change))
  }
  return records
}

/** Clears the eligible leader replicas of all topics when the feature is disabled. From then on, the in-sync set must
 *  contain the replicas that may lead. So an empty in-sync set is filled with the eligible leader replicas or, if there
 *  are none, with the last known leader. The last known leader may lack records, so in that case the partition is
 *  marked as recovering. */
export function dropElr(image: MetadataImage): MetadataRecord[] {
  const records = [recordFor(image)('ClearElrRecord', { topicName: '' })]
  for (const [ids, { elr, lastKnownElr }] of withoutIsr(image, '')) {
    const change = elr.length > 0 ? { isr: elr } : { isr: lastKnownElr, leaderRecoveryState: RECOVERING }
    records.push(recordFor(image)('PartitionChangeRecord', { ...ids, ...change }))
  }
  return records
}

/** Partitions that have no in-sync replica, but an eligible leader replica or a last known leader. */
function* withoutIsr(image: MetadataImage, topicName: string) {
  for (const { name, topicId, partitions } of image.topicsByName.values()) {
    if (topicName !== '' && name !== topicName) continue
    for (const [partitionId, partition] of partitions.entries()) {
      const isKnown = partition.elr.length > 0 || partition.lastKnownElr.length > 0
      if (partition.isr.length === 0 && isKnown) yield [{ topicId, partitionId }, partition] as const
    }
  }
}

/** The min.insync.replicas of a partition, but at most its number of replicas. */
export function effectiveMinIsr(image: MetadataImage, topic: Topic, partition: Partition, rules: Rules): number {
  const configs = image.configs(ResourceType.TOPIC, topic.name)
  const minIsr = minIsrOf(image, configs, partition, minIsrSetting(image, configs, rules))
  return Math.min(minIsr, partition.replicas.length)
}

/** The min.insync.replicas of a topic. The value comes from the controller's newest image, so a change applies even
 *  before it is committed. With the old value, the controller could mark replicas as eligible leaders although the
 *  leader goes on to commit records without them (KIP-966). */
function minIsrSetting(image: MetadataImage, configs: ReadonlyMap<string, string>, rules: Rules): number {
  const ofCluster = image.configs(ResourceType.BROKER, '').get(MIN_ISR)
  const isOwn = configs.has(MIN_ISR) || ofCluster === undefined
  return rules.minInsyncReplicas(isOwn ? configs : new Map([[MIN_ISR, ofCluster]]))
}
