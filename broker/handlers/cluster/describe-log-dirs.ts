// DescribeLogDirs, versions 1-5: returns the sizes of the replicas in each log directory. Version 4 adds the size and
// the free space of the volume (KIP-827), version 5 whether the directory is cordoned (KIP-1066).
import { ErrorCode } from '../../../protocol/errors.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import type { Catalog } from '../../../storage/catalog/catalog.ts'
import { isCordonedDirectory } from '../../config/directories.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'partitions' | 'catalog' | 'metadata' | 'config'>

export const onDescribeLogDirs = handler(describeLogDirs, async (request, _context, services: Needs) => {
  const wanted = request.topics && new Map<string, Set<number>>()
  for (const { topic, partitions } of request.topics ?? []) {
    const indexes = wanted?.get(topic) ?? new Set()
    for (const index of partitions) indexes.add(index)
    wanted?.set(topic, indexes)
  }
  const { catalog, config } = services
  const volumes = await Promise.all(catalog.members.map(each => (each.isOffline ? null : each.volume())))
  const found = replicas(wanted, request.includeOldestSegments, services)
  const results = catalog.members.map((member, index) => {
    const logDir = member.directory
    if (member.isOffline) return offline(logDir)
    const topics = [...(found.get(member) ?? [])].map(([name, partitions]) => ({ name, partitions }))
    const device = request.includeDevices ? (volumes[index]?.device ?? '') : ''
    return { logDir, topics, ...volumes[index], device, isCordoned: isCordonedDirectory(config, logDir) }
  })
  return { results: [...results, ...[...catalog.unopened.keys()].map(offline)] }
})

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
}

/**
 * `wanted` is null if all replicas must be described. An empty list of partitions selects no partitions, as in Kafka.
 */
function replicas(
  wanted: ReadonlyMap<string, ReadonlySet<number>> | null,
  includeOldestSegments: boolean,
  { partitions, metadata }: Needs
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
    const size = { partitionIndex: partition, partitionSize: sizeInBytes, offsetLag: 0 }
    const topicId = includeOldestSegments ? metadata.image.topicsByName.get(topic)?.topicId : undefined
    const log = topicId === undefined ? undefined : partitions.get(topicId, partition)?.log
    const oldest = log === undefined ? null : log.oldestSegment()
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
