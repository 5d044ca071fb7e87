// AlterPartition: a leader requests a different in-sync set, or reports that it has recovered (KIP-497, KIP-903,
// KIP-704; metadata/.../ReplicationControlManager.java, alterPartition). The request must come from the leader of the
// current epoch and contain the current partition epoch. The request must also contain the current broker epoch of each
// replica. A reassignment is complete when all its new replicas are in sync. Completing a reassignment may remove the
// replica of the leader that sent the request.
import { INTERNAL_TOPICS } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { alterPartition } from '../../../protocol/messages/alter-partition.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import {
  changed,
  isDirectoryOnline,
  type Partition,
  RECOVERED,
  RECOVERING,
  type Topic
} from '../../metadata/partition.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { brokerEpochRefusal, type Decision, isActive, type Rules } from '../decision.ts'
import { effectiveMinIsr, partitionChange } from './partition-change.ts'

type Request = Pick<RequestOf<typeof alterPartition>, 'brokerId' | 'brokerEpoch' | 'topics'>
type Asked = Request['topics'][number]['partitions'][number]
type TopicAnswer = NonNullable<ResponseDraft<typeof alterPartition>['topics']>[number]
type Answer = NonNullable<TopicAnswer['partitions']>[number]

export function decideAlterPartition(
  image: MetadataImage,
  request: Request,
  rules: Rules
): Decision<ResponseDraft<typeof alterPartition>> {
  const stale = brokerEpochRefusal(image, request.brokerId, request.brokerEpoch)
  if (stale) return { records: [], response: { errorCode: stale.errorCode } }
  const records: MetadataRecord[] = []
  const seen = new Set<string>()
  const topics = request.topics.map(({ topicId, partitions }): TopicAnswer => {
    const topic = image.topicsById.get(topicId)
    const answers = partitions.map((asked): Answer => {
      const { partitionIndex } = asked
      if (!topic) return { partitionIndex, errorCode: ErrorCode.UNKNOWN_TOPIC_ID }
      // Refuse a partition that appears twice in the request: the second change would be computed from the state before
      // the first change.
      const key = `${topicId} ${partitionIndex}`
      if (seen.has(key)) return { partitionIndex, errorCode: ErrorCode.INVALID_REQUEST }
      seen.add(key)
      return alterOne(image, topic, request.brokerId, asked, records, rules)
    })
    return { topicId, partitions: answers }
  })
  return { records, response: { topics } }
}

function alterOne(
  image: MetadataImage,
  topic: Topic,
  brokerId: BrokerId,
  asked: Asked,
  records: MetadataRecord[],
  rules: Rules
): Answer {
  const { partitionIndex, leaderRecoveryState } = asked
  const partition = topic.partitions[partitionIndex]
  if (!partition) return { partitionIndex, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
  const errorCode = refusalOf(image, topic, partition, brokerId, asked, rules)
  if (errorCode !== ErrorCode.NONE) return { partitionIndex, errorCode }
  const isr = newIsr(asked).map(member => member.brokerId)
  const record = partitionChange(image, topic, partitionIndex, { isr, leaderRecoveryState }, rules)
  const now = record ? changed(partition, record.record) : partition
  if (record) records.push(record)
  // The change completed a reassignment that removes the sender's replica, so another broker now leads. The error makes
  // the sender wait for the new metadata before it does anything else.
  if (now.leader !== brokerId) return { partitionIndex, errorCode: ErrorCode.NEW_LEADER_ELECTED }
  return {
    partitionIndex,
    errorCode: ErrorCode.NONE,
    leaderId: now.leader,
    leaderEpoch: now.leaderEpoch,
    isr: now.isr,
    leaderRecoveryState: now.leaderRecoveryState,
    partitionEpoch: now.partitionEpoch
  }
}

/** The replicas that the leader wants in sync, each with its broker epoch. The epoch is -1 if the request has no broker
 *  epochs (before version 3). */
function newIsr(asked: Asked): readonly { readonly brokerId: BrokerId; readonly brokerEpoch: number }[] {
  if (asked.newIsrWithEpochs.length > 0) return asked.newIsrWithEpochs
  return asked.newIsr.map(brokerId => ({ brokerId, brokerEpoch: -1 }))
}

/** Checks the request in the order of validateAlterPartitionData, because leaders react differently to each error. */
function refusalOf(
  image: MetadataImage,
  topic: Topic,
  partition: Partition,
  brokerId: BrokerId,
  asked: Asked,
  rules: Rules
): number {
  const { leaderEpoch, partitionEpoch, leaderRecoveryState } = asked
  // The leader knows newer metadata than this controller, so there must be a newer controller.
  if (leaderEpoch > partition.leaderEpoch || partitionEpoch > partition.partitionEpoch) return ErrorCode.NOT_CONTROLLER
  if (leaderEpoch < partition.leaderEpoch) return ErrorCode.FENCED_LEADER_EPOCH
  if (brokerId !== partition.leader) return ErrorCode.INVALID_REQUEST
  if (partitionEpoch < partition.partitionEpoch) return ErrorCode.INVALID_UPDATE_VERSION
  const members = newIsr(asked)
  const ids = new Set(members.map(member => member.brokerId))
  if (ids.size < members.length || !ids.has(brokerId)) return ErrorCode.INVALID_REQUEST
  if ([...ids].some(id => !partition.replicas.includes(id))) return ErrorCode.INVALID_REQUEST
  if (leaderRecoveryState !== RECOVERED && leaderRecoveryState !== RECOVERING) return ErrorCode.INVALID_REQUEST
  if (leaderRecoveryState === RECOVERING && (ids.size > 1 || partition.leaderRecoveryState === RECOVERED)) {
    return ErrorCode.INVALID_REQUEST
  }
  const isFull = (id: BrokerId): boolean => !INTERNAL_TOPICS.has(topic.name) && !rules.hasRoom(id, partition)
  const isKeptOut = (id: BrokerId): boolean =>
    rules.isKeptOutOfIsr(id) && partition.isr.length >= effectiveMinIsr(image, topic, partition, rules)
  const isEligible = (member: { readonly brokerId: BrokerId; readonly brokerEpoch: number }): boolean => {
    const broker = image.brokers.get(member.brokerId)
    // A follower that has a full disk or is degraded must not join the in-sync set. Leaders that run Apache Kafka do not
    // know this rule, and propose any follower that has caught up.
    const isJoining = !partition.isr.includes(member.brokerId)
    if (isJoining && (isFull(member.brokerId) || isKeptOut(member.brokerId))) return false
    if (!isDirectoryOnline(partition, member.brokerId, broker?.logDirs ?? [])) return false
    return isActive(broker) && (member.brokerEpoch === -1 || member.brokerEpoch === broker?.brokerEpoch)
  }
  return members.every(isEligible) ? ErrorCode.NONE : ErrorCode.INELIGIBLE_REPLICA
}
