// Creates the share coordinator and the persister of this broker, and gives the coordinator the logs of the
// `__share_group_state` partitions that the broker leads or follows.
import { SHARE_GROUP_STATE } from '../../../../protocol/constants.ts'
import type { MetadataCache } from '../../../../replication/metadata/metadata-cache.ts'
import { isSoftDeleted } from '../../../../replication/metadata/soft-deleted-topics.ts'
import type { BrokerConfig } from '../../../config/config.ts'
import type { ControllerChannel } from '../../../controller/controller-channel.ts'
import { linkTo } from '../../../controller/links.ts'
import type { CallOptions } from '../../../coordination/broker-calls.ts'
import { roleListenerOf } from '../../../coordination/partition-logs.ts'
import type { Snapshots } from '../../../coordination/ports.ts'
import type { Persister, SharePartitionKey } from '../../../coordination/share-persister.ts'
import type { Limits } from '../../../limits/limits.ts'
import type { Network } from '../../../net/network.ts'
import type { Partitions } from '../../../partitions/partitions.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Logger } from '../../../runtime/logger.ts'
import { PeerDenials } from '../../../security/acls/peer-denials.ts'
import { ShareCoordinator } from './coordinator.ts'
import { EndOffsets } from './end-offsets.ts'
import type { Operation } from './operations.ts'
import { OrderedPersister } from './ordered-persister.ts'
import { Routing } from './routing.ts'

/**
 * A request to a share coordinator times out after share.coordinator.write.timeout.ms plus this margin. A running
 * coordinator responds within share.coordinator.write.timeout.ms.
 */
const LINK_MARGIN_MS = 2_000

export interface ShareStateOptions {
  readonly config: BrokerConfig
  readonly clock: Clock
  /** The clock for the timestamps of records and for pruning. */
  readonly dataClock: Clock
  readonly awakeMs: () => number
  readonly logger: Logger
  readonly limits: Limits
  readonly network: Network
  readonly metadata: MetadataCache
  readonly partitions: Partitions
  readonly snapshots: Snapshots
  readonly channel: ControllerChannel
}

export interface ShareStateServices {
  readonly coordinator: ShareCoordinator
  readonly persister: Persister
  readonly endOffsets: EndOffsets
  /** Answers the waiting operations. */
  close(): Promise<void>
}

export function setUpShareState(o: ShareStateOptions): ShareStateServices {
  const { config, clock, logger, metadata, partitions, channel } = o
  const commitTimeoutMs = config.get('share.coordinator.write.timeout.ms')
  const exists = ({ topicId, partition }: SharePartitionKey, operation?: Operation): boolean =>
    metadata.image.topicsById.get(topicId)?.partitions[partition] !== undefined ||
    (operation?.kind === 'summary' && isSoftDeleted(metadata.image, topicId))
  const coordinator: ShareCoordinator = new ShareCoordinator({
    clock: o.dataClock,
    awakeMs: o.awakeMs,
    logger,
    snapshots: o.snapshots,
    limit: o.limits['share-state'],
    settings: {
      commitTimeoutMs,
      updatesPerSnapshot: config.get('share.coordinator.snapshot.update.records.per.snapshot'),
      coldSnapshotMs: config.get('share.coordinator.cold.partition.snapshot.interval.ms'),
      pruneIntervalMs: config.get('share.coordinator.state.topic.prune.interval.ms')
    },
    numPartitions: () => metadata.image.topicsByName.get(SHARE_GROUP_STATE)?.partitions.length ?? 0,
    exists,
    isSoftDeleted: topicId => isSoftDeleted(metadata.image, topicId),
    deleteRecordsBefore: (topicId, index, offset) => partitions.get(topicId, index)?.deleteRecordsBefore(offset),
    onLoaded: () => persister.retryNow()
  })
  const calls: CallOptions = {
    clock,
    metadata,
    denials: new PeerDenials(o),
    openLink: brokerId => linkTo(brokerId, o, 'share-state', () => commitTimeoutMs + LINK_MARGIN_MS)
  }
  const routing = new Routing({ ...calls, nodeId: config.nodeId, channel, coordinator })
  const endOffsets = new EndOffsets(partitions, calls)
  const persister = new OrderedPersister({
    clock,
    logger,
    exists,
    attempt: (key, operation) => routing.attempt(key, operation)
  })
  partitions.onRolesIn(SHARE_GROUP_STATE, {
    ...roleListenerOf(coordinator),
    forgetTopics: topics => coordinator.forgetTopics(topics)
  })
  return {
    coordinator,
    persister,
    endOffsets,
    async close() {
      endOffsets.close()
      persister.close()
      await coordinator.close()
      routing.close()
    }
  }
}
