// What the workarounds for kafkajs need from the broker.

import type { Api, RequestOf, ResponseDraft } from '../../../../protocol/schema.ts'
import type { BrokerId, LeaderEpoch, TopicPartition } from '../../../../protocol/types.ts'
import type { MetadataCache } from '../../../../replication/metadata/metadata-cache.ts'
import { hasMark, IS_GATEWAY, KNOWS_KAFKAJS } from '../../../../replication/metadata/programs.ts'
import type { SyncSpeed } from '../../../../storage/files/sync-speed.ts'
import type { BrokerConfig } from '../../../config/config.ts'
import type { Controller } from '../../../controller/controller.ts'
import type { GroupCoordinator } from '../../../groups/coordinator.ts'
import type { Health } from '../../../health/health.ts'
import type { Connection } from '../../../net/connection.ts'
import type { Network } from '../../../net/network.ts'
import type { RequestContext } from '../../../net/request-context.ts'
import type { Quotas } from '../../../quotas/quotas.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Later } from '../../../runtime/later.ts'
import type { Logger } from '../../../runtime/logger.ts'
import type { Stalls } from '../../../runtime/stalls.ts'
import type { Authorizer } from '../../../security/acls/authorizer.ts'

export type Answer<A extends Api> = ResponseDraft<A> | Promise<ResponseDraft<A>> | Later<ResponseDraft<A>>

/** Handles the request as for any other client, including the check of its permissions. */
export type Handle<A extends Api> = (request: RequestOf<A>) => Answer<A>

export interface Surroundings {
  readonly nodeId: BrokerId
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly logger: Logger
  /** Connects to the inter-broker listeners. */
  readonly network: Network
  readonly syncSpeed: SyncSpeed
  readonly metadata: MetadataCache
  readonly authorizer: Authorizer
  readonly quotas: Quotas
  readonly controller: Controller
  readonly groups: GroupCoordinator
  readonly health: Pick<Health, 'isIsolated' | 'onIsolation' | 'links' | 'onVerdict' | 'ownDegradation' | 'degraded'>
  readonly stalls: Stalls
  connections(): Iterable<Connection>
  /** Calls this broker's handler of an API. */
  handle(api: Api, request: RequestOf<Api>, context: RequestContext): Answer<Api>
}

export interface Leader {
  readonly leader: BrokerId
  readonly leaderEpoch: LeaderEpoch
  readonly isr: readonly BrokerId[]
  readonly replicas: readonly BrokerId[]
}

/** Undefined if this broker does not know the partition. The leader is -1 if there is none. */
export function leaderOf({ metadata }: Surroundings, topic: string, partition: number): Leader | undefined {
  return metadata.image.topicsByName.get(topic)?.partitions[partition]
}

export const keyOf = ({ topic, partition }: TopicPartition): string => `${partition} ${topic}`

export function isInCluster({ metadata }: Surroundings): boolean {
  return metadata.image.brokers.size > 1
}

export function knowsKafkajs({ metadata }: Surroundings, brokerId: BrokerId): boolean {
  const broker = metadata.image.brokers.get(brokerId)
  return broker !== undefined && hasMark(broker, KNOWS_KAFKAJS)
}

export function isGateway({ metadata }: Surroundings, brokerId: BrokerId): boolean {
  const broker = metadata.image.brokers.get(brokerId)
  return broker !== undefined && hasMark(broker, IS_GATEWAY)
}

/** The pause before a request is tried again, while the brokers learn of a new leader. */
export const RETRY_MS = 15
/** For how long a leader that cannot be reached is hidden from a consumer or an admin. */
export const UNREACHED_MS = 2000
