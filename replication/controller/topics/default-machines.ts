// How many machines get a replica of a new partition whose factor nobody has chosen. With three replicas, a write needs
// two of them (../../metadata/min-isr.ts). So machines that were tried and given up must not make up the three.
import { DEFAULT_REPLICAS } from '../../../protocol/constants.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { settledReplicasOf } from '../../metadata/min-isr.ts'
import { kafkaNodes } from '../../metadata/programs.ts'
import { hasReplicationGoals } from '../../metadata/replication-goals.ts'
import { combinedVoters } from '../activation.ts'
import type { Rules } from '../decision.ts'
import { machineCount, placeableBrokers } from '../partitions/placement.ts'

/** Lowers `machines` to two unless the cluster is known to have three. The third replica is then added like that of
 *  any other topic (../partitions/third-replica.ts). */
export function provenMachines(
  image: MetadataImage,
  machines: number,
  { voters, isCombined }: Pick<Rules, 'voters' | 'isCombined'>,
  isHealthy: (brokerId: BrokerId) => boolean
): number {
  if (machines < DEFAULT_REPLICAS) return machines
  const areThree = (ids: readonly BrokerId[]): boolean => machineCount(image.brokers, ids) >= DEFAULT_REPLICAS
  const placeable = placeableBrokers(image).map(each => each.brokerId)
  const isProven =
    areThree(combinedVoters(image, voters, isCombined)) ||
    // A machine that has just lost power still looks healthy, so a new topic does not overtake those that are growing.
    (!hasReplicationGoals(image) && areThree(placeable.filter(isHealthy))) ||
    // Beside Apache Kafka, no replica is added later.
    kafkaNodes(image, voters).length > 0 ||
    hasPartitionOnThree(image, areThree)
  return isProven ? machines : DEFAULT_REPLICAS - 1
}

function hasPartitionOnThree(image: MetadataImage, areThree: (ids: readonly BrokerId[]) => boolean): boolean {
  for (const { partitions } of image.topicsById.values()) {
    for (const partition of partitions) {
      const hasThree = settledReplicasOf(partition) >= DEFAULT_REPLICAS && partition.neverInSync.length === 0
      if (hasThree && areThree(partition.replicas)) return true
    }
  }
  return false
}
