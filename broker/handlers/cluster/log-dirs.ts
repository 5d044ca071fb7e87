// The APIs that describe the log directories of a broker, and move replicas between them.
import path from 'node:path'
import { CLUSTER_NAME } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterReplicaLogDirs } from '../../../protocol/messages/alter-replica-log-dirs.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { Catalog } from '../../../storage/catalog/catalog.ts'
import { fitsFutureName } from '../../../storage/catalog/directory/partition-names.ts'
import { isCordonedDirectory, isSamePath } from '../../config/directories.ts'
import type { TierFigures } from '../../features/tiering/figures.ts'
import { localReplica } from '../../partitions/local-replica.ts'
import type { Refuse } from '../base/answer.ts'
import { guardCluster, on, partitionErrors } from '../base/check.ts'
import { ALL_THAT_FIT, handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'partitions' | 'catalog' | 'metadata' | 'config' | 'tiering'>

/** DescribeLogDirs, versions 1-5: returns the sizes of the replicas in each log directory. Version 4 adds the size
 *  and the free space of the volume (KIP-827), version 5 whether the directory is cordoned (KIP-1066). */
export const onDescribeLogDirs = handler({
  api: describeLogDirs,
  elementsMax: ALL_THAT_FIT,
  permissions: { cluster: on('CLUSTER', 'DESCRIBE') },
  guard: guardCluster,
  handle: async (request, _context, services: Needs) => {
    const wanted = request.topics && new Map<string, Set<number>>()
    for (const { topic, partitions } of request.topics ?? []) {
      const indexes = wanted?.get(topic) ?? new Set()
      for (const index of partitions) indexes.add(index)
      wanted?.set(topic, indexes)
    }
    const { catalog, config } = services
    const volumes = await Promise.all(catalog.members.map(each => (each.isOffline ? null : each.volume())))
    const spaces = request.includeDevices ? await Promise.all(catalog.members.map(spaceOf)) : []
    const found = replicas(wanted, request, services)
    const results = catalog.members.map((member, index) => {
      const logDir = member.directory
      if (member.isOffline) return offline(logDir)
      const topics = [...(found.get(member) ?? [])].map(([name, partitions]) => ({ name, partitions }))
      const device = request.includeDevices ? (volumes[index]?.device ?? '') : ''
      return {
        logDir,
        topics,
        ...volumes[index],
        ...spaces[index],
        device,
        isCordoned: isCordonedDirectory(config, logDir)
      }
    })
    return { results: [...results, ...[...catalog.unopened.keys()].map(offline)] }
  }
})

async function spaceOf({ isOffline, diskSpace, parts: { softDeleted } }: Catalog) {
  if (isOffline) return null
  await diskSpace.check()
  let deletedBytes = 0
  for (const topicId of softDeleted.topicIds) deletedBytes += await softDeleted.bytesOf(topicId)
  return { spareBytes: Number.isFinite(diskSpace.spareBytes) ? diskSpace.spareBytes : -1, deletedBytes }
}

function offline(logDir: string) {
  return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, logDir, topics: [], totalBytes: -1, usableBytes: -1 }
}

interface Replica {
  readonly partitionIndex: number
  readonly partitionSize: number
  readonly offsetLag: number
  readonly isFutureKey?: boolean
  readonly oldestSegmentBytes?: number
  readonly oldestSegmentTimestamp?: number
  readonly tiers?: readonly NonNullable<ReturnType<TierFigures['of']>>[]
}

/**
 * `wanted` is null if all replicas must be described. An empty list of partitions selects no partitions, as in Kafka.
 */
function replicas(
  wanted: ReadonlyMap<string, ReadonlySet<number>> | null,
  { includeOldestSegments, includeTiers }: RequestOf<typeof describeLogDirs>,
  { partitions, metadata, tiering }: Needs
) {
  const found = new Map<Catalog, Map<string, Replica[]>>()
  const listOf = (member: Catalog, topic: string): Replica[] => {
    const byTopic = found.get(member) ?? new Map<string, Replica[]>()
    const list = byTopic.get(topic) ?? []
    found.set(member, byTopic.set(topic, list))
    return list
  }
  for (const { member, topic, partition, sizeInBytes } of partitions.sizes()) {
    if (wanted && !wanted.get(topic)?.has(partition)) continue
    const topicId = includeOldestSegments || includeTiers ? metadata.image.topicsByName.get(topic)?.topicId : undefined
    const open = topicId === undefined ? undefined : partitions.get(topicId, partition)
    const tiers = includeTiers && open ? tiering.figures.of(open) : null
    const size = {
      partitionIndex: partition,
      partitionSize: sizeInBytes,
      offsetLag: 0,
      ...(tiers && { tiers: [tiers] })
    }
    const oldest = includeOldestSegments && open ? open.log.oldestSegment() : null
    listOf(member, topic).push(
      oldest === null
        ? size
        : { ...size, oldestSegmentBytes: oldest.bytes, oldestSegmentTimestamp: oldest.largestTimestamp }
    )
  }
  for (const { member, topic, partition, sizeInBytes, offsetLag } of partitions.moves.futures()) {
    if (wanted && !wanted.get(topic)?.has(partition)) continue
    listOf(member, topic).push({ partitionIndex: partition, partitionSize: sizeInBytes, offsetLag, isFutureKey: true })
  }
  return found
}

const refuseLogDirMoves: Refuse<typeof alterReplicaLogDirs> = ({ dirs }, { errorCode }) => ({
  results: dirs
    .flatMap(each => each.topics)
    .map(({ name, partitions }) => ({ topicName: name, partitions: partitionErrors(partitions, errorCode) }))
})

/** AlterReplicaLogDirs, versions 1-2 (KIP-113): begins to move replicas of this broker to other log directories. The
 *  response does not wait for the moves; DescribeLogDirs shows their progress. */
export const onAlterReplicaLogDirs = handler({
  api: alterReplicaLogDirs,
  permissions: { cluster: on('CLUSTER', 'ALTER') },
  guard: (request, check) => check.passOrRefuse(request, 'cluster', CLUSTER_NAME, refuseLogDirMoves),
  handle: ({ dirs }, _context, services: Needs) => {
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
  }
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
