// Creates the transaction coordinator and connects it with the partition leaders on this broker and on the other
// brokers.

import type { Marker } from '../../../protocol/cluster/marker.ts'
import type { BrokerId, TimestampMs } from '../../../protocol/types.ts'
import { linkTo } from '../../controller/links.ts'
import type { ProducerIds } from '../../controller/producer-ids.ts'
import type { GroupCoordinator } from '../../groups/coordinator.ts'
import type { Limits } from '../../limits/limits.ts'
import type { Network } from '../../net/network.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'
import { PeerDenials } from '../../security/acls/peer-denials.ts'
import type { TransactionCoordinator } from '../coordinator.ts'
import { TransactionRefusals } from '../refusals.ts'
import { COMMIT_TIMEOUT_MS, coordinateTransactions, type TransactionSetup } from '../setup.ts'
import { coordinatorEpochOf } from './add-partitions.ts'
import { CoordinatorRequests } from './coordinator-requests.ts'
import { MarkerConnections } from './marker-connections.ts'
import { MarkerSender } from './marker-sender.ts'
import { MarkerWriter } from './marker-writer.ts'
import { Verification } from './verification.ts'

/** The timeout of requests to other brokers. A running broker responds within COMMIT_TIMEOUT_MS. */
const LINK_TIMEOUT_MS = COMMIT_TIMEOUT_MS + 2_000

export interface TransactionOptions
  extends Pick<TransactionSetup, 'config' | 'metadata' | 'partitions' | 'snapshots' | 'awakeMs'> {
  readonly clock: Clock
  /** The clock for the timestamps of records and the timeouts of transactions. */
  readonly dataClock: Clock
  readonly logger: Logger
  readonly limits: Limits
  readonly network: Network
  readonly groups: GroupCoordinator
  readonly producerIds: ProducerIds
  readonly softDeletedTopics: {
    /** Stores the outcome for closed logs, which take no marker. Null if there are none; false after a failure. */
    recordOutcome(marker: Marker, topics: Iterable<string>, startMs: TimestampMs): Promise<boolean> | null
  }
}

/** The parts that the request handlers use. */
export interface TransactionServices {
  readonly transactions: TransactionCoordinator
  readonly verification: Verification
  readonly markerWriter: MarkerWriter
  readonly markerConnections: MarkerConnections
}

export interface Transactions {
  readonly services: TransactionServices
  /** Answers the waiting requests. The next coordinator writes the markers that are missing. */
  close(): Promise<void>
}

export function setUpTransactions(o: TransactionOptions): Transactions {
  const { config, metadata, partitions, groups, clock, dataClock, logger } = o
  const linksFor = (purpose: string) => (brokerId: BrokerId) => linkTo(brokerId, o, purpose, () => LINK_TIMEOUT_MS)
  const denials = new PeerDenials(o)
  const transactionRefusals = new TransactionRefusals(logger, clock)
  const verification: Verification = new Verification({
    isEnabled: () => config.get('transaction.partition.verification.enable'),
    coordinatorEpochOf: id => coordinatorEpochOf(id, { config, metadata, transactions }),
    ask: (writer, partition, done) => requests.ask(writer, partition, done)
  })
  const markerWriter = new MarkerWriter({ clock: dataClock, partitions, groups, verification })
  const markerConnections = new MarkerConnections(brokerId => metadata.image.brokers.has(brokerId))
  const sender = new MarkerSender({
    nodeId: config.nodeId,
    metadata,
    clock,
    writer: markerWriter,
    denials,
    openLink: linksFor('markers')
  })
  const transactions = coordinateTransactions({
    config,
    metadata,
    partitions,
    clock: dataClock,
    awakeMs: o.awakeMs,
    logger,
    snapshots: o.snapshots,
    nextProducerId: () => o.producerIds.next(),
    writeMarkers: async (marker, targets, startMs) => {
      const missing = await sender.send(marker, targets)
      // Asked afterwards, because a topic may be deleted while the marker is on its way.
      const recording = o.softDeletedTopics.recordOutcome(marker, targets.keys(), startMs)
      return recording === null || (await recording) ? missing : targets
    },
    onRefused: (id, reason) => transactionRefusals.tell(id, o.limits.transactions.reached(reason))
  })
  const requests = new CoordinatorRequests({
    config,
    metadata,
    transactions,
    clock,
    denials,
    openLink: linksFor('verification')
  })
  return {
    services: { transactions, verification, markerWriter, markerConnections },
    async close() {
      requests.close()
      await transactions.close()
      sender.close()
    }
  }
}
