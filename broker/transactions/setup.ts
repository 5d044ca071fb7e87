// Creates the transaction coordinator of this broker, and gives it the logs of the `__transaction_state` partitions that
// the broker leads or follows.
import { TRANSACTION_STATE } from '../../protocol/constants.ts'
import { TRANSACTION_VERSION } from '../../replication/controller/features/features.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { BrokerConfig } from '../config/config.ts'
import { roleListenerOf } from '../coordination/partition-logs.ts'
import type { Partitions } from '../partitions/partitions.ts'
import { TransactionCoordinator } from './coordinator.ts'
import type { TransactionParts, TransactionSettings } from './ports.ts'

/** How long a request waits for a coordinator record or a marker to be committed. After a timeout, the sender tries
 *  again. */
export const COMMIT_TIMEOUT_MS = 5_000

export interface TransactionSetup
  extends Omit<TransactionParts, 'settings' | 'numPartitions' | 'ledPartitions' | 'level'> {
  readonly config: BrokerConfig
  readonly metadata: MetadataCache
  readonly partitions: Partitions
}

export function coordinateTransactions({
  config,
  metadata,
  partitions,
  ...parts
}: TransactionSetup): TransactionCoordinator {
  const all = () => metadata.image.topicsByName.get(TRANSACTION_STATE)?.partitions ?? []
  const coordinator = new TransactionCoordinator({
    ...parts,
    settings: settingsOf(config),
    numPartitions: () => all().length,
    ledPartitions: () => all().flatMap(({ leader }, index) => (leader === config.nodeId ? [index] : [])),
    level: () => metadata.image.features.get(TRANSACTION_VERSION) ?? 0
  })
  partitions.onRolesIn(TRANSACTION_STATE, roleListenerOf(coordinator))
  return coordinator
}

function settingsOf(config: BrokerConfig): TransactionSettings {
  return {
    commitTimeoutMs: COMMIT_TIMEOUT_MS,
    maxTimeoutMs: config.get('transaction.max.timeout.ms'),
    timeoutCheckIntervalMs: config.get('transaction.abort.timed.out.transaction.cleanup.interval.ms'),
    idExpirationMs: config.get('transactional.id.expiration.ms'),
    expiryIntervalMs: config.get('transaction.remove.expired.transaction.cleanup.interval.ms'),
    get memoryBytes() {
      return config.get('moldau.transactions.memory.bytes')
    },
    get maxPartitions() {
      return config.get('moldau.transaction.max.partitions')
    }
  }
}
