// Finds the running replicas that a planned change should wait for, because it would otherwise take a partition below
// min.insync.replicas. Apache Kafka does not wait.
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { isDirectoryOnline, type Partition, type Topic } from '../../metadata/partition.ts'
import { isActive, type Rules } from '../decision.ts'
import { effectiveMinIsr } from './partition-change.ts'

/** The replicas that have to get in sync before the broker shuts down. */
export function awaitedBeforeShutdown(image: MetadataImage, brokerId: BrokerId, rules: Rules): Set<BrokerId> {
  const awaited = new Set<BrokerId>()
  for (const topic of image.topicsById.values()) {
    for (const [partitionId, partition] of topic.partitions.entries()) {
      if (partition.isr.length === partition.replicas.length || !partition.isr.includes(brokerId)) continue
      const after = { ...partition, isr: partition.isr.filter(id => id !== brokerId) }
      for (const id of neededReplicas(image, topic, partitionId, after, rules)) awaited.add(id)
    }
  }
  return awaited
}

/** `after` is the partition after the change. Empty if it has enough in-sync replicas, or cannot get enough. */
export function neededReplicas(
  image: MetadataImage,
  topic: Topic,
  partitionId: number,
  after: Pick<Partition, 'isr' | 'replicas'>,
  rules: Rules
): BrokerId[] {
  const partition = topic.partitions[partitionId] as Partition
  const missing = effectiveMinIsr(image, topic, { ...partition, ...after }, rules) - after.isr.length
  const canJoin = (id: BrokerId): boolean => {
    const broker = image.brokers.get(id)
    const hasLog =
      isDirectoryOnline(partition, id, broker?.logDirs ?? []) && !rules.isRefused(id, topic.topicId, partitionId)
    return isActive(broker) && hasLog && rules.hasRoom(id, partition)
  }
  const spare = after.replicas.filter(id => !partition.isr.includes(id) && canJoin(id))
  return missing > 0 && spare.length >= missing ? spare : []
}
