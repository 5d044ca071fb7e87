// Replaces the replicas of an undeleted partition whose brokers were unregistered after the deletion. A drain moves only the
// replicas of existing topics.
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { directoryOf, NO_LEADER, type Partition } from '../../metadata/partition.ts'
import { defaultDirectory, isActive, isCordoned } from '../decision.ts'

/** The new replicas fetch from the leader. Without a further broker, the partition has fewer replicas. */
export function withoutRemovedBrokers(image: MetadataImage, partition: Partition, index: number): Partition {
  const { brokers } = image
  // Without a leader, a removed broker may have the only copy.
  if (partition.leader === NO_LEADER || partition.replicas.every(id => brokers.has(id))) return partition
  const used = new Set(partition.replicas)
  const substitute = (): BrokerId[] => {
    const racks = new Set(Array.from(used, id => brokers.get(id)?.rack))
    const free = [...brokers.values()].filter(each => isActive(each) && !isCordoned(each) && !used.has(each.brokerId))
    const inNewRack = free.filter(each => !racks.has(each.rack))
    const best = inNewRack.length > 0 ? inNewRack : free
    const chosen = best[index % best.length]?.brokerId
    if (chosen === undefined) return []
    used.add(chosen)
    return [chosen]
  }
  const { addingReplicas, removingReplicas } = partition
  const isMoving = (id: BrokerId): boolean => addingReplicas.includes(id) || removingReplicas.includes(id)
  const replicas = partition.replicas.flatMap(id => (brokers.has(id) ? [id] : isMoving(id) ? [] : substitute()))
  const directories = replicas.map(id =>
    partition.replicas.includes(id) ? directoryOf(partition, id) : defaultDirectory(image, id)
  )
  // A reassignment was planned for other brokers, so it ends with all replicas that remain.
  return { ...partition, replicas, directories, addingReplicas: [], removingReplicas: [] }
}
