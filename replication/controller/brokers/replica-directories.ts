// AssignReplicasToDirs (KIP-858): stores which log directory holds each replica of a broker. A replica in an offline or
// lost directory leaves the in-sync set and does not lead.
import { LOST_DIRECTORY } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { assignReplicasToDirs } from '../../../protocol/messages/assign-replicas-to-dirs.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId, Uuid } from '../../../protocol/types.ts'
import type { Broker, MetadataImage } from '../../metadata/image.ts'
import { directoryOf, NO_LEADER, type Partition } from '../../metadata/partition.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { isUnassigned } from '../../metadata/replica-directory.ts'
import { brokerEpochRefusal, type Decision, isActive, RECORDS_MAX, type Rules } from '../decision.ts'
import type { DesiredChange } from '../partitions/election.ts'
import { LEVEL_WITH_DIRECTORIES, partitionChange } from '../partitions/partition-change.ts'

type Request = RequestOf<typeof assignReplicasToDirs>
type Response = Pick<ResponseOf<typeof assignReplicasToDirs>, 'errorCode' | 'directories'>

export function decideAssignReplicasToDirs(image: MetadataImage, request: Request, rules: Rules): Decision<Response> {
  const errorCode = requestRefusal(image, request)
  const broker = image.brokers.get(request.brokerId)
  if (errorCode !== ErrorCode.NONE || !broker) return { records: [], response: { errorCode, directories: [] } }
  const records: MetadataRecord[] = []
  const seen = new Set<Partition>()
  const assign = (directory: Uuid, topicId: Uuid, index: number): number => {
    const topic = image.topicsById.get(topicId)
    if (topic === undefined) return ErrorCode.UNKNOWN_TOPIC_ID
    const partition = topic.partitions[index]
    if (partition === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (!partition.replicas.includes(broker.brokerId)) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (seen.has(partition)) return ErrorCode.INVALID_REQUEST
    seen.add(partition)
    const desired = desiredChangeOf(partition, broker, directory)
    if (desired === null) return ErrorCode.INVALID_REQUEST
    const isLive = (id: BrokerId) => isActive(image.brokers.get(id)) && !desired.emptyReplicas?.includes(id)
    const record = partitionChange(image, topic, index, desired, rules, isLive)
    if (record) records.push(record)
    return ErrorCode.NONE
  }
  const directories = request.directories.map(({ id, topics }) => ({
    id,
    topics: topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partitionIndex }) => ({
        partitionIndex,
        errorCode: assign(id, topicId, partitionIndex)
      }))
    }))
  }))
  return { records, response: { errorCode, directories } }
}

function requestRefusal(image: MetadataImage, { brokerId, brokerEpoch, directories }: Request): number {
  if (image.metadataVersion < LEVEL_WITH_DIRECTORIES) return ErrorCode.UNSUPPORTED_VERSION
  const count = directories.flatMap(each => each.topics).reduce((sum, each) => sum + each.partitions.length, 0)
  if (count > RECORDS_MAX) return ErrorCode.INVALID_REQUEST
  return brokerEpochRefusal(image, brokerId, brokerEpoch)?.errorCode ?? ErrorCode.NONE
}

/** Returns null if the assignment is not allowed. */
function desiredChangeOf(partition: Partition, { brokerId, logDirs }: Broker, directory: Uuid): DesiredChange | null {
  const directories = new Map([[brokerId, directory]])
  const outOfSync = { directories, isr: partition.isr.filter(id => id !== brokerId) }
  const wasLost = directoryOf(partition, brokerId) === LOST_DIRECTORY
  if (isUnassigned(directory)) {
    // The broker asks to recreate a lost replica with an empty log. That is allowed only if the partition has a leader
    // from which the replica can fetch the records.
    return wasLost && partition.leader !== NO_LEADER ? { ...outOfSync, uncleanReplicas: [brokerId] } : null
  }
  if (!logDirs.includes(directory)) return outOfSync
  if (!wasLost) return { directories }
  // The broker has found files of a lost replica. The files may be an outdated copy, so the replica must not be elected
  // as if it were complete: the other replicas would truncate their logs to match the outdated copy.
  return { directories, uncleanReplicas: [brokerId], emptyReplicas: partition.replicas.length > 1 ? [brokerId] : [] }
}
