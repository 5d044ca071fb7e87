// Changes all partitions when a broker leaves or returns. Thousands of partitions are in only a few distinct states, and
// no client gets a new leader until the last one is decided. So a decision is reused for partitions in the same state.
import { ResourceType } from '../../../protocol/constants.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { Partition } from '../../metadata/partition.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import type { Rules } from '../decision.ts'
import type { DesiredChange } from './election.ts'
import { type PartitionChangeRecord, partitionChange } from './partition-change.ts'

interface Decided {
  readonly partition: Partition
  readonly configs: ReadonlyMap<string, string>
  readonly change: PartitionChangeRecord | null
}

/** `desiredOf` returns null for a partition that stays as it is. Its result must not depend on the epochs. */
export function changeAllPartitions(
  image: MetadataImage,
  rules: Rules,
  isLive: (brokerId: BrokerId) => boolean,
  desiredOf: (partition: Partition) => DesiredChange | null
): MetadataRecord[] {
  const records: MetadataRecord[] = []
  const lastByReplicas = new Map<Partition['replicas'], Decided>()
  for (const topic of image.topicsById.values()) {
    const { topicId, name, partitions } = topic
    const configs = image.configs(ResourceType.TOPIC, name)
    for (let partitionId = 0; partitionId < partitions.length; partitionId++) {
      const partition = partitions[partitionId]!
      const hasRefusedLog = partition.replicas.some(id => rules.isRefused(id, topicId, partitionId))
      // The end of a reassignment depends on the topic.
      const isUnique = hasRefusedLog || partition.addingReplicas.length > 0
      const last = isUnique ? undefined : lastByReplicas.get(partition.replicas)
      if (last?.configs === configs && isInSameState(last.partition, partition)) {
        if (last.change) records.push({ ...last.change, record: { ...last.change.record, topicId, partitionId } })
        continue
      }
      const desired = desiredOf(partition)
      const change = desired && partitionChange(image, topic, partitionId, desired, rules, isLive)
      if (change) records.push(change)
      if (!isUnique) lastByReplicas.set(partition.replicas, { partition, configs, change })
    }
  }
  return records
}

/** Equal lists are nearly always the same object (metadata/partition.ts). If not, the partition is decided anew. */
function isInSameState(a: Partition, b: Partition): boolean {
  return (
    a.leader === b.leader &&
    a.isr === b.isr &&
    a.elr === b.elr &&
    a.lastKnownElr === b.lastKnownElr &&
    a.directories === b.directories &&
    a.removingReplicas === b.removingReplicas &&
    a.leaderRecoveryState === b.leaderRecoveryState
  )
}
