// Decisions about sick replicas. A replica is sick if its broker is live but reports in heartbeats that the replica's
// disk is full or its log is unreadable. Other replicas take over, if enough healthy replicas remain. No state is kept,
// because every heartbeat repeats the report. If too few replicas are in sync for a takeover now, a later heartbeat
// triggers the takeover.
import { INTERNAL_TOPICS } from '../../../protocol/constants.ts'
import type { brokerHeartbeat } from '../../../protocol/messages/broker-heartbeat.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { BrokerId, LeaderEpoch, Uuid } from '../../../protocol/types.ts'
import type { Broker, MetadataImage } from '../../metadata/image.ts'
import { directoryOf, NO_LEADER, type Partition, type Topic } from '../../metadata/partition.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { isActive, type Rules } from '../decision.ts'
import type { DesiredChange } from '../partitions/election.ts'
import { effectiveMinIsr, partitionChange } from '../partitions/partition-change.ts'

export type Report = Pick<RequestOf<typeof brokerHeartbeat>, 'fullLogDirs' | 'unreadableReplicas'>

/** Whether all directories of the broker are full, or the directory with its replica of `partition` is full. */
export function isFull(broker: Broker | undefined, fullLogDirs: readonly Uuid[], partition?: Partition): boolean {
  if (broker && partition && fullLogDirs.includes(directoryOf(partition, broker.brokerId))) return true
  const logDirs = broker?.logDirs ?? []
  return logDirs.length > 0 && logDirs.every(directory => fullLogDirs.includes(directory))
}

export function reportsRefused(replicas: Report['unreadableReplicas'], topicId: Uuid, partitionId: number): boolean {
  return replicas.some(each => each.isRefused && each.topicId === topicId && each.partitions.includes(partitionId))
}

export function decideSickReplicas(
  image: MetadataImage,
  broker: Broker,
  { fullLogDirs, unreadableReplicas }: Report,
  rules: Rules
): MetadataRecord[] {
  const records: MetadataRecord[] = []
  const demote = (topic: Topic, id: number, partition: Partition, log: LogReport): void => {
    const isHealthy = healthyFor(image, topic, partition, broker.brokerId, rules)
    const minIsr = () => effectiveMinIsr(image, topic, partition, rules)
    const desired = demotionOf(partition, { brokerId: broker.brokerId, ...log, isHealthy, minIsr })
    // A replica on a full disk is a better leader than none.
    const isOther = (each: BrokerId) => each !== broker.brokerId && isActive(image.brokers.get(each))
    const record =
      desired &&
      partitionChange(
        image,
        topic,
        id,
        desired,
        rules,
        log.isRefused || !partition.isr.includes(broker.brokerId) ? isOther : isHealthy
      )
    if (record) records.push(record)
  }
  const unreadable = new Set<Partition>()
  for (const { topicId, partitions, leaderEpochs, isRefused } of unreadableReplicas) {
    const topic = image.topicsById.get(topicId)
    for (const [at, id] of partitions.entries()) {
      const partition = topic?.partitions[id]
      if (topic === undefined || partition === undefined || unreadable.has(partition)) continue
      unreadable.add(partition)
      demote(topic, id, partition, { isUnreadable: true, isRefused, leaderEpoch: leaderEpochs[at] ?? -1 })
    }
  }
  if (fullLogDirs.length === 0) return records
  for (const topic of image.topicsById.values()) {
    // Internal topics are skipped, because they can still be written on a full disk, using the disk's reserved space.
    if (INTERNAL_TOPICS.has(topic.name)) continue
    for (const [id, partition] of topic.partitions.entries()) {
      if (!unreadable.has(partition) && isFull(broker, fullLogDirs, partition)) demote(topic, id, partition, READABLE)
    }
  }
  return records
}

interface LogReport {
  readonly isUnreadable: boolean
  readonly isRefused: boolean
  /** The epoch that must end before the broker replaces the log, or -1. */
  readonly leaderEpoch: LeaderEpoch
}

const READABLE: LogReport = { isUnreadable: false, isRefused: false, leaderEpoch: -1 }

interface Sick extends LogReport {
  readonly brokerId: BrokerId
  readonly isHealthy: (brokerId: BrokerId) => boolean
  readonly minIsr: () => number
}

/** Decides what happens to a sick replica.
 *
 *  If at least min.insync.replicas healthy replicas remain, the sick replica leaves the in-sync set and stops leading.
 *  If its log is unreadable, the replica does not become an eligible leader replica either, because its broker will
 *  fetch the whole log again. It does so only in a new leader epoch, which voids any proposal to add the replica.
 *
 *  If fewer healthy replicas remain, the sick replica stays in the set, and stops leading only if its log is
 *  unreadable. A leader with a full disk keeps leading, because with too few healthy replicas a new leader would refuse
 *  writes too.
 *
 *  A refused log serves nothing, so its replica always leaves, even if the partition then has no leader. While another
 *  replica leads, it also leaves the eligible leader replicas, because its broker replaces it only after that. */
function demotionOf(
  { replicas, isr, elr, leader, leaderEpoch }: Partition,
  { brokerId, isUnreadable, isRefused, isHealthy, minIsr, leaderEpoch: reportedEpoch }: Sick
): DesiredChange | null {
  const raisesEpoch = leaderEpoch === reportedEpoch
  if (!isr.includes(brokerId)) {
    if (isRefused && leader !== NO_LEADER && elr.includes(brokerId)) return { uncleanReplicas: [brokerId] }
    const mayReplace = leader !== NO_LEADER && replicas.includes(brokerId) && !elr.includes(brokerId)
    return mayReplace && raisesEpoch ? { raisesEpoch } : null
  }
  if (isRefused) return { isr: isr.filter(id => id !== brokerId), uncleanReplicas: [brokerId] }
  const healthy = isr.filter(isHealthy).length
  if (healthy === 0) return null
  if (healthy >= minIsr()) {
    const others = isr.filter(id => id !== brokerId)
    return isUnreadable ? { isr: others, uncleanReplicas: [brokerId], raisesEpoch } : { isr: others }
  }
  return isUnreadable && leader === brokerId ? {} : null
}

function healthyFor(image: MetadataImage, { name }: Topic, partition: Partition, sick: BrokerId, rules: Rules) {
  const isInternal = INTERNAL_TOPICS.has(name)
  return (id: BrokerId): boolean =>
    id !== sick && isActive(image.brokers.get(id)) && (isInternal || rules.hasRoom(id, partition))
}
