// Takes leaderships and places in in-sync sets from degraded brokers. It is repeated while any broker is degraded, because
// a successor may get in sync later. Invariants: every election is clean, no partition is left without a successor, and an in-sync
// set that can commit keeps min.insync.replicas members.
import assert from 'node:assert/strict'
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { changed, NO_LEADER, type Partition, type Topic } from '../../metadata/partition.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { isActive, type Rules } from '../decision.ts'
import { effectiveMinIsr, partitionChange } from '../partitions/partition-change.ts'

export function decideDemotions(image: MetadataImage, rules: Rules): MetadataRecord[] {
  const records: MetadataRecord[] = []
  for (const topic of image.topicsById.values()) {
    for (const [id, partition] of topic.partitions.entries()) {
      const record = partition.isr.some(each => rules.isDegraded(each)) && demotionOf(image, topic, id, rules)
      if (record) records.push(record)
    }
  }
  return records
}

function demotionOf(image: MetadataImage, topic: Topic, id: number, rules: Rules): MetadataRecord | null {
  const partition = topic.partitions[id] as Partition
  const minIsr = effectiveMinIsr(image, topic, partition, rules)
  const isHealthy = (brokerId: BrokerId): boolean =>
    isActive(image.brokers.get(brokerId)) && !rules.isDegraded(brokerId)
  const isr = desiredIsr(partition, minIsr, isHealthy, rules)
  if (isr === null) return null
  // The former leader forwards the requests of kafkajs, so its successor should be a broker that it reaches.
  const badPeers = rules.badPeersOf?.(partition.leader) ?? []
  const isReached = (brokerId: BrokerId): boolean => isHealthy(brokerId) && !badPeers.includes(brokerId)
  const mayLead = isr.some(isReached) ? isReached : isHealthy
  const record = partitionChange(image, topic, id, { isr, election: 'online' }, rules, mayLead)
  if (record === null) return null
  // The successor is chosen by a comparison of the logs (../elections/leaderless.ts).
  if (isr.length === 0) return record
  const after = changed(partition, record.record)
  if (after.leader === NO_LEADER || after.leaderRecoveryState !== partition.leaderRecoveryState) return null
  const couldCommit = partition.isr.length >= minIsr
  assert(!couldCommit || after.isr.length >= Math.min(minIsr, after.replicas.length), 'suspicion keeps the minimum')
  return record
}

/** Returns null if nothing is to change. */
function desiredIsr(
  { isr, elr, leader }: Partition,
  minIsr: number,
  isHealthy: (brokerId: BrokerId) => boolean,
  rules: Rules
): readonly BrokerId[] | null {
  // The leader may have removed the followers that could not reach it. It has committed nothing since, so they are
  // eligible leader replicas (KIP-966), and one of them is elected from an empty set.
  if (!isr.some(isHealthy)) return elr.filter(isHealthy).length >= minIsr ? [] : null
  const leaving = isr.filter(id => rules.isKeptOutOfIsr(id)).slice(0, Math.max(0, isr.length - minIsr))
  if (leaving.length === 0 && !rules.isDegraded(leader)) return null
  return isr.filter(id => !leaving.includes(id))
}
