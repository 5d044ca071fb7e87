// What the uploads of all partitions of a broker share.
import type { BrokerId } from '../../../../protocol/types.ts'
import type { BrokerConfig } from '../../../config/config.ts'
import type { ReplicaStore } from '../../../partitions/partition/partition.ts'
import type { Partitions } from '../../../partitions/partitions.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Logger } from '../../../runtime/logger.ts'
import type { RemoteCounts } from '../counts.ts'
import type { WriterParts } from '../segment-writer.ts'

export interface UploadParts extends WriterParts {
  readonly nodeId: BrokerId
  readonly config: BrokerConfig
  readonly partitions: Partitions
  readonly clock: Clock
  readonly logger: Logger
  readonly counts: RemoteCounts
  readonly replicas: Pick<ReplicaStore, 'checkEpochs'>
}
