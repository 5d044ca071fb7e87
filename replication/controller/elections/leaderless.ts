// Elections for partitions that have no leader, once their replicas have been asked about their logs. The election is
// clean if a candidate runs (log-comparison.ts). Otherwise it is unclean, where that is allowed (best-log.ts).
import { LOST_DIRECTORY, ResourceType } from '../../../protocol/constants.ts'
import type { BrokerId, LeaderEpoch } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import {
  AS_UNCLEAN_EPOCH,
  directoryOf,
  lossEpochOf,
  NO_LEADER,
  type Partition,
  recordFieldsOf,
  type Topic
} from '../../metadata/partition.ts'
import { runsKafka } from '../../metadata/programs.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { isActive, isRunning, type Rules, recordFor } from '../decision.ts'
import { partitionChange } from '../partitions/partition-change.ts'
import { ANSWERS_MS, type Answers, bestFirst, isWorthWaiting, type LogEnd, logOf, UNREADABLE } from './best-log.ts'
import { type ComparedReplica, chooseLeader, comparisonWaitMs, hasTwoSoundCandidates } from './log-comparison.ts'

/** More leader changes than a partition can be expected to have had in metadata that was lost. Dozens of skips
 *  must fit into the EPOCH_MARGIN of a restore (broker/features/backup/restore/plan.ts). */
const SKIPPED_EPOCHS = 100
/** A log that is further ahead of the metadata is damaged. It must not use up the range of epochs. */
const EPOCHS_AHEAD_MAX = 100_000
const NO_ANSWERS: Answers = new Map()

export interface Leaderless {
  readonly topic: Topic
  readonly partitionId: number
  readonly answers: Answers
  /** An operator has asked for an unclean election, which waits for no absent broker. */
  readonly isRequested: boolean
}

/** Whether the partition has no leader, and can get one without an operator. */
export function needsElection(image: MetadataImage, topic: Topic, partitionId: number, rules: Rules): boolean {
  const partition = topic.partitions[partitionId]
  if (partition?.leader !== NO_LEADER || !partition.replicas.some(id => isActive(image.brokers.get(id)))) return false
  const election = { topic, partitionId, answers: NO_ANSWERS, isRequested: false }
  return mayBeUnclean(image, election, rules) || chooseLeader(replicasOf(image, election, rules)) !== null
}

/** How long the election waits for further answers, counted from its beginning. */
export function electionWaitMs(image: MetadataImage, election: Leaderless, rules: Rules): number {
  const { topic, partitionId, answers, isRequested } = election
  const replicas = replicasOf(image, election, rules)
  if (!isRequested && chooseLeader(replicas) !== null) return comparisonWaitMs(replicas)
  if (!mayBeUnclean(image, election, rules)) return ANSWERS_MS
  return isWorthWaiting(image, topic.partitions[partitionId]!, answers, !isRequested) ? ANSWERS_MS : 0
}

/** Returns no records if no replica can lead. */
export function decideLeaderless(image: MetadataImage, election: Leaderless, rules: Rules): MetadataRecord[] {
  const { topic, partitionId, answers } = election
  const partition = topic.partitions[partitionId]!
  const replicas = replicasOf(image, election, rules)
  const choice = chooseLeader(replicas)
  const mayRank = mayBeUnclean(image, election, rules)
  // The last known leader may lack records like any other replica, so an unclean election gives it no priority.
  const isEligible = partition.isr.length + partition.elr.length > 0
  if (choice === null || (mayRank && !isEligible)) {
    if (!mayRank) return []
    const desired = { election: 'unclean', candidates: bestFirst(image, partition, answers) } as const
    const change = partitionChange(image, topic, partitionId, desired, rules)
    return change === null ? [] : [change]
  }
  const change = partitionChange(image, topic, partitionId, { election: 'online', chosen: choice.leader }, rules)
  if (change === null) return []
  const logs = [...answers.values()]
  const areEpochsKnown = logs.every(log => log.lastEpoch < partition.leaderEpoch)
  if (!choice.isInDoubt && areEpochsKnown) return [change]
  const soundEpochs = logs.filter(log => !hasDamagedEpoch(log, partition, answers)).map(log => log.lastEpoch)
  // No epochs are skipped if the chosen log has a corrupt one. A leader recognizes that corruption only by an epoch
  // that is higher than its own. Example: the metadata has epoch 7, and a flipped bit has turned a batch's 6 into 70.
  // A leader in epoch 8 repairs the batch. After a skip to epoch 150, it would take the 70 for real.
  const leaderEpoch = hasDamagedEpoch(answers.get(choice.leader), partition, answers)
    ? partition.leaderEpoch
    : skipEpochs(Math.max(partition.leaderEpoch, ...soundEpochs), rules)
  const lossEpoch = areEpochsKnown && hasTwoSoundCandidates(replicas) ? lossEpochOf(partition) : AS_UNCLEAN_EPOCH
  return [doubtRecord(image, election, leaderEpoch, lossEpoch), change]
}

/** An old disk may have cost the quorum its newest metadata, so a missing replica may have records of epochs that this
 *  controller does not know. If such an epoch were used again, that replica would not notice that its log differs. The
 *  distance is random, because the lost metadata may have skipped epochs too.
 *
 *  Example: the metadata has epoch 7, and an absent replica has offsets 50 to 59 from epoch 8. A new leader in epoch 8
 *  would write other records with the same offsets and epoch. So it gets an epoch from 108 to 207. */
function skipEpochs(from: LeaderEpoch, { random }: Rules): LeaderEpoch {
  return from + SKIPPED_EPOCHS + random.below(SKIPPED_EPOCHS)
}

/** Precedes an election whose leader is not proven to have all acknowledged records. As after an unclean election, the
 *  other replicas then quarantine what they truncate. */
function doubtRecord(
  image: MetadataImage,
  { topic, partitionId }: Leaderless,
  leaderEpoch: LeaderEpoch,
  lossEpoch: LeaderEpoch
): MetadataRecord {
  const partition = topic.partitions[partitionId]!
  const partitionEpoch = partition.partitionEpoch + 1
  const marked = { ...partition, leaderEpoch, partitionEpoch, uncleanEpoch: leaderEpoch + 1, lossEpoch }
  return recordFor(image)('PartitionRecord', recordFieldsOf(topic.topicId, partitionId, marked))
}

/** No checksum covers the epoch of a batch. One that the metadata does not know is believed only if the log is also
 *  longer than those with known epochs.
 *
 *  Example: the metadata has epoch 7, and one log ends at offset 100 in epoch 6. Another log reports epoch 70. If it
 *  ends at 120, the metadata may be outdated, and the epoch counts. If it ends at 100, the epoch is corrupt. */
function hasDamagedEpoch(log: LogEnd | undefined, { leaderEpoch }: Partition, answers: Answers): boolean {
  if (log === undefined || log.lastEpoch < leaderEpoch) return false
  if (log.lastEpoch > leaderEpoch + EPOCHS_AHEAD_MAX) return true
  return [...answers.values()].some(other => other.lastEpoch < leaderEpoch && other.endOffset >= log.endOffset)
}

function withoutDamagedEpoch(log: LogEnd | undefined, partition: Partition, answers: Answers): LogEnd | undefined {
  if (log === undefined || !hasDamagedEpoch(log, partition, answers)) return log
  return { ...log, lastEpoch: -1, details: log.details && { ...log.details, isDamaged: true } }
}

function mayBeUnclean(image: MetadataImage, { topic, isRequested }: Leaderless, rules: Rules): boolean {
  return isRequested || rules.mayElectUnclean(image.configs(ResourceType.TOPIC, topic.name))
}

/** In the order of the assignment, but replicas on a full disk last. */
function replicasOf(
  image: MetadataImage,
  { topic, partitionId, answers }: Leaderless,
  rules: Rules
): ComparedReplica[] {
  const partition = topic.partitions[partitionId]!
  const candidates = candidatesOf(partition)
  const hasRoom = (id: BrokerId): number => Number(rules.hasRoom(id, partition))
  return partition.replicas
    .toSorted((a, b) => hasRoom(b) - hasRoom(a))
    .map(brokerId => {
      const log = withoutDamagedEpoch(logOf(image, partition, answers, brokerId), partition, answers)
      const isUnusable =
        directoryOf(partition, brokerId) === LOST_DIRECTORY || rules.isRefused(brokerId, topic.topicId, partitionId)
      return {
        brokerId,
        isCandidate: candidates.includes(brokerId),
        status: statusOf(image, brokerId, rules),
        isDegraded: rules.isDegraded(brokerId),
        log: isUnusable ? { lastEpoch: -1, endOffset: UNREADABLE } : log
      }
    })
}

/** A replica that was never in sync lacks what was acknowledged with acks=1, so it counts only if no other one is left. */
function candidatesOf({ isr, elr, neverInSync, lastKnownElr }: Partition): readonly BrokerId[] {
  if (isr.length > 0) return isr
  const formerMembers = elr.filter(id => !neverInSync.includes(id))
  if (formerMembers.length > 0) return formerMembers
  if (elr.length > 0) return elr
  return lastKnownElr.length === 1 ? lastKnownElr : []
}

function statusOf(image: MetadataImage, brokerId: BrokerId, rules: Rules): ComparedReplica['status'] {
  if (isRunning(image, brokerId, rules)) return 'running'
  // A node of moldau registers its controller at once, and its broker with the same id when its logs are open.
  const controller = image.controllers.get(brokerId)
  const broker = image.brokers.get(brokerId)
  if (!controller || !broker || runsKafka(controller) || !rules.voters.includes(brokerId)) return 'absent'
  return controller.incarnationId === broker.incarnationId ? 'absent' : 'starting'
}
