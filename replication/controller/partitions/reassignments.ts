// Reassignments of replicas (KIP-455, KIP-860; metadata/.../ReplicationControlManager.java,
// alterPartitionReassignments). New replicas are added to the partition at once and marked as adding. Old replicas stay
// in the partition, marked as removing, until the new replicas are in sync. Then one record removes the old replicas
// (election.ts). So the partition contains the whole state of the reassignment, and a new controller can continue or
// cancel the reassignment.

import { ErrorCode } from '../../../protocol/errors.ts'
import type { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import type { listPartitionReassignments } from '../../../protocol/messages/list-partition-reassignments.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import type { BrokerId, Uuid } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { Partition, Topic } from '../../metadata/partition.ts'
import { RECOVERING } from '../../metadata/partition.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { goalRemoval, goalRenewal, leaderChoice } from '../../metadata/replication-goals.ts'
import { type Decision, DONE, isElrEnabled, type Outcome, RECORDS_MAX, type Rules, refused } from '../decision.ts'
import { type DesiredChange, isReassigning } from './election.ts'
import { partitionChange } from './partition-change.ts'
import { replicasRefusal } from './placement.ts'
import { neededReplicas } from './spare-replicas.ts'

type AlterRequest = RequestOf<typeof alterPartitionReassignments>
type ListRequest = RequestOf<typeof listPartitionReassignments>
/** The records that say what a reassignment means for a topic that follows the machines. */
type Meaning = (image: MetadataImage, topicId: Uuid) => MetadataRecord[]

export function decideAlterPartitionReassignments(
  image: MetadataImage,
  request: Pick<AlterRequest, 'topics' | 'allowReplicationFactorChange'> & { readonly isPlanned?: boolean },
  rules: Rules
): Decision<ResponseDraft<typeof alterPartitionReassignments>> {
  const { allowReplicationFactorChange, isPlanned = false } = request
  const records: MetadataRecord[] = []
  const seen = new Set<string>()
  const meanings = new Map<Uuid, Meaning>()
  const responses = request.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex, replicas }) => {
      const key = `${name} ${partitionIndex}`
      const outcome = seen.has(key)
        ? refused(ErrorCode.INVALID_REQUEST, 'Duplicate partition.')
        : reassignOne(image, name, partitionIndex, replicas, allowReplicationFactorChange, records, rules)
      seen.add(key)
      const topic = image.topicsByName.get(name)
      if (outcome === DONE && replicas !== null && topic && meanings.get(topic.topicId) !== goalRemoval) {
        const meaning = meaningOf(topic.partitions[partitionIndex]!, replicas, isPlanned)
        if (meaning !== null) meanings.set(topic.topicId, meaning)
      }
      return { partitionIndex, ...outcome }
    })
  }))
  for (const [topicId, meaning] of meanings) records.push(...meaning(image, topicId))
  return { records, response: { allowReplicationFactorChange, responses } }
}

/** Another number of replicas is a choice, unless a planner has lowered it for lack of machines. */
function meaningOf(partition: Partition, target: readonly BrokerId[], isPlanned: boolean): Meaning | null {
  if (target.length === factorOf(partition)) return isPlanned ? null : leaderChoice
  return isPlanned && target.length < factorOf(partition) ? goalRenewal : goalRemoval
}

function reassignOne(
  image: MetadataImage,
  name: string,
  partitionId: number,
  target: readonly BrokerId[] | null,
  allowReplicationFactorChange: boolean,
  records: MetadataRecord[],
  rules: Rules
): Outcome {
  const topic = image.topicsByName.get(name)
  const unknown = (message: string) => refused(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message)
  if (!topic) return unknown(`Unable to find a topic named ${name}.`)
  const partition = topic.partitions[partitionId]
  if (!partition) return unknown(`Unable to find partition ${name}:${partitionId}.`)
  if (records.length >= RECORDS_MAX) {
    return refused(ErrorCode.POLICY_VIOLATION, 'Excessively large number of partitions per request.')
  }
  const desired =
    target === null
      ? cancelled(image, topic, partitionId, partition, rules)
      : moved(image, partition, target, allowReplicationFactorChange)
  if ('errorCode' in desired) return desired
  const record = partitionChange(image, topic, partitionId, desired, rules)
  if (record) records.push(record)
  return DONE
}

/** Begins a reassignment. The new replica list starts with the target replicas, in the requested order. The replicas to
 *  be removed stay at the end of the list until the reassignment is complete. */
function moved(
  image: MetadataImage,
  partition: Partition,
  target: readonly BrokerId[],
  allowReplicationFactorChange: boolean
): Outcome | DesiredChange {
  const refusal = replicasRefusal(image.brokers, target, partition.replicas)
  if (refusal !== null) return refused(ErrorCode.INVALID_REPLICA_ASSIGNMENT, refusal)
  if (!allowReplicationFactorChange) {
    const present = factorOf(partition)
    if (present !== target.length) {
      const message = `This request may not change the replication factor from ${present} to ${target.length}`
      return refused(ErrorCode.INVALID_REPLICATION_FACTOR, message)
    }
  }
  const original = withoutAdding(partition)
  const ascending = (left: BrokerId, right: BrokerId) => left - right
  // An earlier reassignment may still be adding a replica that is not in the new target. That replica is marked as both
  // adding and removing, so it is removed whether the new reassignment completes or is cancelled.
  const addingReplicas = [...new Set([...target, ...partition.replicas])]
    .filter(id => !original.includes(id))
    .sort(ascending)
  const removingReplicas = partition.replicas.filter(id => !target.includes(id)).sort(ascending)
  // The election must be clean, even if the topic allows unclean ones: a reassignment is no reason to lose records.
  return { election: 'online', replicas: [...target, ...removingReplicas], addingReplicas, removingReplicas }
}

/** Restores the state before the reassignment (PartitionReassignmentRevert.java). */
function cancelled(
  image: MetadataImage,
  topic: Topic,
  partitionId: number,
  partition: Partition,
  rules: Rules
): Outcome | DesiredChange {
  if (!isReassigning(partition)) return refused(ErrorCode.NO_REASSIGNMENT_IN_PROGRESS)
  const replicas = withoutAdding(partition)
  const [first] = replicas
  if (first === undefined) {
    return refused(
      ErrorCode.INVALID_REPLICA_ASSIGNMENT,
      'Invalid replica assignment: addingReplicas contains all replicas.'
    )
  }
  const desired = { replicas, addingReplicas: [], removingReplicas: [] }
  const isr = partition.isr.filter(id => replicas.includes(id))
  // The added replicas stay until enough of the original ones are in sync again.
  if (
    isr.length > 0 &&
    isr.length < partition.isr.length &&
    neededReplicas(image, topic, partitionId, { isr, replicas }, rules).length > 0
  ) {
    return moved(image, partition, replicas, true)
  }
  if (isr.length > 0) return { ...desired, isr }
  // Only replicas that the reassignment added are in sync. The original replicas may lack records, so cancelling needs
  // an unclean election.
  if (!rules.mayElectUnclean(image.configs(2, topic.name))) {
    const message = `Unable to revert partition assignment for ${topic.name}:${partitionId} because it would require an unclean leader election.`
    return refused(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)
  }
  // If eligible leader replicas are disabled, the first replica becomes the leader, even if it lacks records
  // (PartitionReassignmentRevert.java).
  return isElrEnabled(image) ? { ...desired, isr: [] } : { ...desired, isr: [first], leaderRecoveryState: RECOVERING }
}

/** Replicas that a running reassignment is removing do not count. */
function factorOf({ replicas, removingReplicas }: Partition): number {
  return replicas.filter(id => !removingReplicas.includes(id)).length
}

function withoutAdding({ replicas, addingReplicas }: Partition): BrokerId[] {
  return replicas.filter(id => !addingReplicas.includes(id))
}

/** The reassignments in progress, of all topics or of the requested partitions. */
export function decideListPartitionReassignments(
  image: MetadataImage,
  { topics }: Pick<ListRequest, 'topics'>
): Decision<ResponseDraft<typeof listPartitionReassignments>> {
  const asked =
    topics ??
    [...image.topicsByName.values()].map(({ name, partitions }) => ({ name, partitionIndexes: [...partitions.keys()] }))
  const listed = asked.flatMap(({ name, partitionIndexes }) => {
    const all = image.topicsByName.get(name)?.partitions ?? []
    const partitions = partitionIndexes.flatMap(partitionIndex => {
      const partition = all[partitionIndex]
      if (!partition || !isReassigning(partition)) return []
      const { replicas, addingReplicas, removingReplicas } = partition
      return [{ partitionIndex, replicas, addingReplicas, removingReplicas }]
    })
    return partitions.length > 0 ? [{ name, partitions }] : []
  })
  return { records: [], response: { topics: listed } }
}
