// Implements the CoordinatorLog interface (ports.ts) for this broker's leader and follower replicas of a coordinator's
// internal topic.
import type { LeaderEpoch, Offset } from '../../protocol/types.ts'
import type { Partition } from '../partitions/partition/partition.ts'
import type { RoleListener } from '../partitions/role-changes.ts'
import { wholeBatches } from '../partitions/whole-batches.ts'
import type { Coordinator, ShardRoles } from './coordinator.ts'
import type { CoordinatorLog } from './ports.ts'

export function roleListenerOf<S extends ShardRoles>(coordinator: Coordinator<S>): RoleListener {
  const logs = new WeakMap<Partition, CoordinatorLog>()
  const logFor = (partition: Partition): CoordinatorLog => {
    const log = logs.get(partition) ?? logOf(partition)
    logs.set(partition, log)
    return log
  }
  return {
    electPartition: (index, partition) => coordinator.electPartition(index, logFor(partition)),
    followPartition: (index, partition) => coordinator.followPartition(index, logFor(partition)),
    resignPartition: index => coordinator.resignPartition(index),
    dropPartition: index => coordinator.dropPartition(index)
  }
}

function logOf(partition: Partition): CoordinatorLog {
  return {
    topicId: partition.topicId,
    append: batch => partition.append(batch),
    get logStartOffset() {
      return partition.logStartOffset
    },
    get logEndOffset() {
      return partition.logEndOffset
    },
    get highWatermark() {
      return partition.highWatermark
    },
    get hasTooFewReplicas() {
      return partition.hasTooFewReplicas
    },
    get hasReplicatedTransactions() {
      return partition.hasFollowers && partition.log.producers.size > 0
    },
    get leaderEpoch() {
      return partition.leaderEpoch
    },
    get deleteRetentionMs() {
      return partition.log.config.deleteRetentionMs
    },
    onHighWatermark: fn => partition.onHighWatermark(fn),
    batches: (from, upto) => wholeBatches(partition.log, from, upto),
    holds: (offset, leaderEpoch) =>
      offset >= partition.logStartOffset &&
      offset <= partition.logEndOffset &&
      (offset === 0 || epochBefore(partition, offset) === leaderEpoch),
    epochBefore: offset => epochBefore(partition, offset)
  }
}

function epochBefore(partition: Partition, offset: Offset): LeaderEpoch {
  return offset === 0 ? -1 : (partition.log.epochs.epochForOffset(offset - 1) ?? -1)
}
