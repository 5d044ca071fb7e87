// What back-up, restore and verification use of their broker.
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { ControllerChannel } from '../../controller/controller-channel.ts'
import type { ProducerIds } from '../../controller/producer-ids.ts'
import type { Link } from '../../coordination/broker-calls.ts'
import type { Persister } from '../../coordination/share-persister.ts'
import type { GroupCoordinator } from '../../groups/coordinator.ts'
import type { Partitions } from '../../partitions/partitions.ts'
import type { Clock, Random } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'
import type { TransactionCoordinator } from '../../transactions/coordinator.ts'
import type { Tiering } from '../tiering/tiering.ts'

export interface BackupParts {
  readonly nodeId: BrokerId
  readonly brokerEpoch: () => number
  readonly config: BrokerConfig
  readonly clock: Clock
  /** The clock of record timestamps, retention and compaction. */
  readonly dataClock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly metadata: MetadataCache
  readonly partitions: Partitions
  readonly groups: GroupCoordinator
  readonly transactions: TransactionCoordinator
  readonly openLink: (brokerId: BrokerId) => Link
  readonly persister: Persister
  readonly channel: ControllerChannel
  readonly producerIds: ProducerIds
  readonly tiering: Tiering
}
