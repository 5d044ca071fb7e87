// Derives the metadata with which one node continues a cluster that has lost the majority of its voters. Pure.
// The lost majority may have gone on without this node. So every counter skips what they can have used: nodes and
// clients then take the recovered state for the newer one, and a returning replica finds where its log differs.

import assert from 'node:assert/strict'
import { ResourceType } from '../../protocol/constants.ts'
import type { BrokerId, Uuid } from '../../protocol/types.ts'
import type { SnapshotId } from '../metadata/batches.ts'
import type { MetadataImage } from '../metadata/image.ts'
import { MIN_ISR, minIsrOf } from '../metadata/min-isr.ts'
import {
  AS_UNCLEAN_EPOCH,
  isDirectoryOnline,
  NO_LEADER,
  type Partition,
  RECOVERING,
  type Topic
} from '../metadata/partition.ts'
import type { MetadataRecord } from '../metadata/records.ts'
import {
  type LoweredMinIsr,
  loweredMinIsrsOf,
  loweredMinIsrTable,
  recoveryOffsetEntry
} from '../metadata/recovery-state.ts'
import { type Decision, isElrEnabled, recordFor } from './decision.ts'

/** A broker epoch is an offset, so this skips broker epochs too. */
const SKIPPED_OFFSETS = 1_000_000_000
const SKIPPED_QUORUM_EPOCHS = 1_000_000
const SKIPPED_PARTITION_EPOCHS = 1_000_000
/** These two stay below half of the margins of a restore (broker/features/backup/restore/), which may use a backup from before
 *  the recovery. */
const SKIPPED_LEADER_EPOCHS = 4000
const SKIPPED_PRODUCER_IDS = 100_000_000

export interface RecoveryFacts {
  readonly nodeId: BrokerId
  /** The ids of this node's readable directories. */
  readonly directoryIds: readonly Uuid[]
  /** The end of the metadata log, and the highest quorum epoch that this node knows. */
  readonly end: SnapshotId
  readonly lostNodes: readonly BrokerId[]
  /** This node's static min.insync.replicas. */
  readonly defaultMinIsr: number
  readonly keepsMinIsr: boolean
}

export interface RecoveredPartition {
  readonly topic: string
  readonly partition: number
  /** The best of the surviving replicas. */
  readonly state: 'in sync' | 'out of sync' | 'no replica'
  /** The brokers with a replica in that state. */
  readonly brokers: readonly BrokerId[]
}

export interface RecoveryPlan {
  readonly image: MetadataImage
  readonly snapshotId: SnapshotId
  readonly partitions: readonly RecoveredPartition[]
  /** The topics that have fewer surviving replicas than min.insync.replicas. */
  readonly belowMinIsr: readonly string[]
}

export function planRecovery(before: MetadataImage, facts: RecoveryFacts): RecoveryPlan {
  const { end, lostNodes, nodeId } = facts
  assert(!lostNodes.includes(nodeId), 'the recovering node has survived')
  const image = before.copy()
  // An open metadata transaction would hold back the records below.
  if (image.isInTransaction) image.apply(recordFor(image)('AbortTransactionRecord', { reason: 'Quorum recovery' }))
  const snapshotId = { endOffset: end.endOffset + SKIPPED_OFFSETS, epoch: end.epoch + SKIPPED_QUORUM_EPOCHS }
  image.apply(recoveryOffsetEntry.record(image, snapshotId.endOffset))
  image.nextProducerId += SKIPPED_PRODUCER_IDS
  for (const [id, broker] of image.brokers) image.brokers.set(id, { ...broker, fenced: true })
  for (const id of lostNodes) image.controllers.delete(id)
  const lowered = loweredMinIsrsOf(before)
  const partitions: RecoveredPartition[] = []
  const belowMinIsr: string[] = []
  for (const topic of image.topicsById.values()) {
    const lowering = loweringOf(image, topic, facts)
    if (lowering !== null) belowMinIsr.push(topic.name)
    if (lowering !== null && !facts.keepsMinIsr) {
      // After two recoveries in a row, the value from before the first one is restored.
      const entry = { ...(lowered.get(topic.topicId) ?? lowering), to: lowering.to }
      image.apply(loweredMinIsrTable.entry(topic.topicId).record(image, entry))
      image.apply(minIsrRecord(image, topic.name, String(lowering.to)))
    }
    for (const [index, partition] of topic.partitions.entries()) {
      const best = bestReplicas(partition, survivorsOf(image, partition, facts))
      partitions.push({ topic: topic.name, partition: index, ...best })
      topic.partitions[index] = withoutLeader(partition, best, isElrEnabled(image))
    }
  }
  return { image, snapshotId, partitions, belowMinIsr }
}

function survivorsOf(image: MetadataImage, partition: Partition, facts: RecoveryFacts): BrokerId[] {
  return partition.replicas.filter(id => {
    const directories = id === facts.nodeId ? facts.directoryIds : image.brokers.get(id)?.logDirs
    return !facts.lostNodes.includes(id) && directories !== undefined && isDirectoryOnline(partition, id, directories)
  })
}

type BestReplicas = Pick<RecoveredPartition, 'state' | 'brokers'>

function bestReplicas({ isr, elr }: Partition, survivors: readonly BrokerId[]): BestReplicas {
  const complete = survivors.filter(id => isr.includes(id) || elr.includes(id))
  if (complete.length > 0) return { state: 'in sync', brokers: complete }
  return { state: survivors.length > 0 ? 'out of sync' : 'no replica', brokers: survivors }
}

/** The controller elects the leader later, by comparing the logs (elections/leaderless.ts). A partition without a
 *  surviving replica keeps its candidates, because one of them may return. */
function withoutLeader(partition: Partition, { state, brokers }: BestReplicas, hasElr: boolean): Partition {
  const candidates = state === 'no replica' ? [...partition.isr, ...partition.elr] : brokers
  const leaderEpoch = partition.leaderEpoch + SKIPPED_LEADER_EPOCHS
  // A broker that registers after an unclean shutdown loses its eligibility, but can lead as the last known leader.
  const lastKnown = candidates.length > 0 ? candidates.slice(0, 1) : partition.lastKnownElr
  return {
    ...partition,
    leader: NO_LEADER,
    isr: hasElr ? [] : candidates,
    elr: hasElr ? candidates.toSorted((left, right) => left - right) : [],
    lastKnownElr: hasElr ? lastKnown : [],
    neverInSync: partition.neverInSync.filter(id => candidates.includes(id)),
    leaderRecoveryState: state === 'out of sync' ? RECOVERING : partition.leaderRecoveryState,
    leaderEpoch,
    partitionEpoch: partition.partitionEpoch + SKIPPED_PARTITION_EPOCHS,
    // A returning replica then quarantines what it truncates.
    uncleanEpoch: leaderEpoch + 1,
    lossEpoch: AS_UNCLEAN_EPOCH
  }
}

/** Below min.insync.replicas the high watermark does not advance, so not even the coordinators could load their state. */
function loweringOf(image: MetadataImage, topic: Topic, facts: RecoveryFacts): LoweredMinIsr | null {
  const configs = image.configs(ResourceType.TOPIC, topic.name)
  const setting = configs.get(MIN_ISR) ?? null
  const given = Number(setting ?? image.configs(ResourceType.BROKER, '').get(MIN_ISR) ?? facts.defaultMinIsr)
  const from = topic.partitions.reduce((max, each) => Math.max(max, minIsrOf(image, configs, each, given)), given)
  let to = from
  for (const partition of topic.partitions) {
    const { length } = survivorsOf(image, partition, facts)
    if (length > 0 && length < partition.replicas.length) to = Math.min(to, length)
  }
  return to < from ? { setting, from, to } : null
}

/** Restores min.insync.replicas of the topics that have enough in-sync replicas again, and returns their names. A value
 *  that an operator has set meanwhile stays. */
export function decideRestoreMinIsr(image: MetadataImage): Decision<string[]> {
  const records: MetadataRecord[] = []
  const restored: string[] = []
  for (const [topicId, { setting, from, to }] of loweredMinIsrsOf(image)) {
    const topic = image.topicsById.get(topicId)
    if (topic && image.configs(ResourceType.TOPIC, topic.name).get(MIN_ISR) === String(to)) {
      if (topic.partitions.some(({ isr, replicas }) => isr.length < Math.min(from, replicas.length))) continue
      records.push(minIsrRecord(image, topic.name, setting))
      restored.push(topic.name)
    }
    records.push(loweredMinIsrTable.entry(topicId).record(image, null))
  }
  return { records, response: restored }
}

function minIsrRecord(image: MetadataImage, resourceName: string, value: string | null): MetadataRecord {
  return recordFor(image)('ConfigRecord', { resourceType: ResourceType.TOPIC, resourceName, name: MIN_ISR, value })
}
