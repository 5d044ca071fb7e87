// Creates the part of a broker that delivers records to the members of share groups.
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { ControllerChannel } from '../controller/channel.ts'
import type { ProducerIds } from '../controller/producer-ids.ts'
import type { Network } from '../net/network.ts'
import type { Partitions } from '../partitions/partitions.ts'
import type { Clock, Random } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Measures } from '../runtime/measures.ts'
import type { Persister } from '../share-state/persister.ts'

export interface ShareParts {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly dataClock: Clock
  readonly awakeMs: () => number
  readonly random: Random
  readonly logger: Logger
  readonly network: Network
  readonly metadata: MetadataCache
  readonly partitions: Partitions
  readonly persister: Persister
  readonly channel: ControllerChannel
  readonly measures: Measures
  readonly producerIds: ProducerIds
}

export interface Shares {
  /** Answers the waiting requests. */
  close(): void
}

export function setUpShares(_parts: ShareParts): Shares {
  return { close() {} }
}
