// What the files of this folder use of the broker, and of each other. This file contains only types.
import type { BrokerConfig } from '../../../config/config.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Logger } from '../../../runtime/logger.ts'
import type { RemoteCounts } from '../counts.ts'
import type { StoreAccess } from '../ports.ts'

export interface ReadParts {
  readonly config: Pick<BrokerConfig, 'get'>
  readonly clock: Clock
  readonly logger: Logger
  readonly access: Pick<StoreAccess, 'open'>
  readonly counts: RemoteCounts
}

export type TieredPartition = Pick<Partition, 'topicId' | 'topicPartition' | 'leaderEpoch' | 'log' | 'remote'>

/** Something that a reader needs from the store. Each waiting reader has one urgent need. Those are served in the order
 *  of their arrival, and before all others. A need becomes urgent as soon as it is urgent for one reader. */
export interface Need {
  isUrgent: boolean
}
