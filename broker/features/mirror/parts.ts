// What the mirrors use of their broker.

import type { BrokerId } from '../../../protocol/types.ts'
import type { Replication } from '../../../replication/controller/topics/auto-create.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { ControllerChannel } from '../../controller/controller-channel.ts'
import type { ProducerIds } from '../../controller/producer-ids.ts'
import type { Persister } from '../../coordination/share-persister.ts'
import type { GroupCoordinator } from '../../groups/coordinator.ts'
import type { Network } from '../../net/network.ts'
import type { OpenLink } from '../../partitions/fetchers/remote-end-offsets.ts'
import type { Partitions } from '../../partitions/partitions.ts'
import type { Clock, Random } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'
import type { Measures } from '../../runtime/measures.ts'
import type { Tiering } from '../tiering/tiering.ts'

export interface MirrorParts {
  readonly nodeId: BrokerId
  readonly brokerEpoch: () => number
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly measures: Measures
  /** Without TLS and SASL, which each mirror adds for its source. */
  readonly network: Network
  /** To another broker of this cluster. */
  readonly openLink: OpenLink
  readonly metadata: MetadataCache
  readonly partitions: Partitions
  readonly groups: GroupCoordinator
  readonly tiering: Tiering
  readonly persister: Persister
  readonly channel: ControllerChannel
  readonly producerIds: ProducerIds
  readonly voters: () => readonly BrokerId[]
  readonly defaultReplication: () => Replication
}
