// AlterReplicaLogDirs, versions 1-2 (KIP-113): begins to move replicas of this broker to other log directories. The
// response does not wait for the moves; DescribeLogDirs shows their progress.
import path from 'node:path'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterReplicaLogDirs } from '../../../protocol/messages/alter-replica-log-dirs.ts'
import { fitsFutureName } from '../../../storage/catalog/partition-names.ts'
import { isCordonedDirectory, isSamePath } from '../../config/directories.ts'
import { localReplica } from '../../partitions/local-replica.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata' | 'partitions' | 'catalog' | 'config'>

export const onAlterReplicaLogDirs = handler(alterReplicaLogDirs, ({ dirs }, _context, services: Needs) => {
  const results = new Map<string, { partitionIndex: number; errorCode: number }[]>()
  for (const { path: given, topics } of dirs) {
    const named = path.isAbsolute(given) && services.config.logDirectories.find(each => isSamePath(each, given))
    const directory = named ? path.resolve(named) : given
    for (const { name, partitions } of topics) {
      const outcomes = results.get(name) ?? []
      results.set(name, outcomes)
      for (const partitionIndex of partitions) {
        outcomes.push({ partitionIndex, errorCode: beginMove(directory, name, partitionIndex, services) })
      }
    }
  }
  return { results: [...results].map(([topicName, partitions]) => ({ topicName, partitions })) }
})

function beginMove(directory: string, topic: string, index: number, services: Needs): number {
  const { catalog, partitions, metadata, config } = services
  const target = catalog.members.find(each => each.directory === directory)
  if (catalog.unopened.has(directory) || target?.isOffline) return ErrorCode.KAFKA_STORAGE_ERROR
  if (target === undefined) return ErrorCode.LOG_DIR_NOT_FOUND
  const { partition, errorCode } = localReplica(partitions.locate(topic, null, index), index, services)
  if (partition === null || !target.owns(partition.log)) {
    if (isCordonedDirectory(config, directory)) return ErrorCode.INVALID_REPLICA_ASSIGNMENT
    if (partition !== null && !fitsFutureName(partition.topicPartition)) return ErrorCode.INVALID_TOPIC_EXCEPTION
    if (target.diskSpace.wasLow) return ErrorCode.KAFKA_STORAGE_ERROR
  }
  if (partition !== null) partitions.moves.request(partition, target)
  const topicId = metadata.image.topicsByName.get(topic)?.topicId
  if (errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER || topicId === undefined) return errorCode
  // This broker has no replica of the partition yet. Remember the directory, because a reassignment may be about to
  // create the replica.
  partitions.directories.prefer(topicId, index, target)
  return ErrorCode.REPLICA_NOT_AVAILABLE
}
