// The parts of the broker that the files of this folder use. This file contains only types.

import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { ControllerChannel } from '../../controller/controller-channel.ts'
import type { Persister } from '../../coordination/share-persister.ts'
import type { Limits } from '../../limits/limits.ts'
import type { Network } from '../../net/network.ts'
import type { Partitions } from '../../partitions/partitions.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { LogEvent } from '../../runtime/log-events.ts'
import type { Logger } from '../../runtime/logger.ts'
import type { Measures } from '../../runtime/measures.ts'
import type { RemoteReads } from '../tiering/reads/reads.ts'

export interface ShareParts {
  readonly config: BrokerConfig
  readonly clock: Clock
  /** The clock for locks, delays and the timestamps of dead letters. */
  readonly dataClock: Clock
  /** The monotonic time of `dataClock`, without the pauses of this process. */
  readonly awakeMs: () => number
  readonly logger: Logger
  readonly limits: Limits
  readonly network: Network
  readonly metadata: MetadataCache
  readonly partitions: Partitions
  readonly persister: Persister
  readonly channel: ControllerChannel
  /** The epoch of this broker's registration. */
  readonly brokerEpoch: () => number
  readonly measures: Measures
  readonly tiering: { readonly reads: RemoteReads }
}

/** Logs a warning about a share partition, at most once a minute for each event and group. */
export interface ShareLogger {
  warn(details: object, event: LogEvent): void
}
