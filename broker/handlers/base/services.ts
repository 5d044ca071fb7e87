// The parts of a broker that its handlers use. startup/assemble.ts creates and connects them. This file contains only types.

import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import type { Catalogs } from '../../../storage/catalog/catalogs.ts'
import type { AuditLog } from '../../audit/audit-log.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Controller } from '../../controller/controller.ts'
import type { ControllerChannel } from '../../controller/controller-channel.ts'
import type { ProducerIds } from '../../controller/producer-ids.ts'
import type { Backup } from '../../features/backup/backup.ts'
import type { Kafkajs } from '../../features/kafkajs/kafkajs.ts'
import type { Mirrors } from '../../features/mirror/mirrors.ts'
import type { Repairs } from '../../features/repair/repairs.ts'
import type { LazyChecks } from '../../features/schemas/checks/lazy-checks.ts'
import type { RegistryThread } from '../../features/schemas/registry-thread.ts'
import type { Shares } from '../../features/shares/setup.ts'
import type { ShareStateServices } from '../../features/shares/state/setup.ts'
import type { Tiering } from '../../features/tiering/tiering.ts'
import type { SoftDeletedTopics } from '../../features/undelete/soft-deleted-topics.ts'
import type { FetchSessions } from '../../fetch/sessions.ts'
import type { WokenFetches } from '../../fetch/woken.ts'
import type { GroupCoordinator } from '../../groups/coordinator.ts'
import type { Health } from '../../health/health.ts'
import type { Limits } from '../../limits/limits.ts'
import type { WaitingRequests } from '../../limits/waiting-requests.ts'
import type { Partitions } from '../../partitions/partitions.ts'
import type { ProduceChecks } from '../../partitions/produce-checks.ts'
import type { Quotas } from '../../quotas/quotas.ts'
import type { ReplicationThrottle } from '../../quotas/replication.ts'
import type { Claims } from '../../runtime/claims.ts'
import type { Clock, Random } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'
import type { Measures } from '../../runtime/measures.ts'
import type { Authorizer } from '../../security/acls/authorizer.ts'
import type { Security } from '../../security/security.ts'
import type { TransactionServices } from '../../transactions/writes/setup.ts'

export interface Services extends TransactionServices {
  readonly nodeId: number
  readonly clusterId: string
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly audit: AuditLog
  /** Counters for /metrics. */
  readonly measures: Measures
  readonly health: Health
  readonly limits: Limits
  readonly waitingRequests: WaitingRequests
  readonly kafkajs: Kafkajs
  /** The committed metadata. */
  readonly metadata: MetadataCache
  /** Makes decisions about the cluster if this node is the active controller. */
  readonly controller: Controller
  /** Sends requests to the active controller, which runs on this node or on another node. */
  readonly channel: ControllerChannel
  /** The partitions on this broker. */
  readonly partitions: Partitions
  readonly produceChecks: ProduceChecks
  readonly catalog: Catalogs
  readonly fetchSessions: FetchSessions
  /** Re-examines the waiting fetches that were woken during one iteration of the event loop. */
  readonly wokenFetches: WokenFetches
  readonly security: Security
  readonly authorizer: Authorizer
  readonly quotas: Quotas
  /** Limits what this broker sends to followers that are out of sync. */
  readonly leaderThrottle: ReplicationThrottle
  readonly tiering: Tiering
  readonly repairs: Repairs
  readonly backup: Backup
  readonly mirrors: Mirrors
  readonly softDeletedTopics: SoftDeletedTopics
  readonly groups: GroupCoordinator
  readonly shareState: ShareStateServices
  readonly shares: Shares
  readonly schemas: RegistryThread
  /** For the topics that validate the schemas of their records. */
  readonly schemaChecks: LazyChecks
  readonly claims: Claims
  readonly producerIds: ProducerIds
  /** If this broker runs in a container: the address from which connections from the host machine arrive. */
  readonly hostGateway: string | null
  /** `url` is empty until the HTTP server is open, and if that server has no console. */
  readonly console: { url: string }
}
