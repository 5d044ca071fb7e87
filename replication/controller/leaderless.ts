// Elections for partitions that have no leader, once their replicas have been asked about their logs. The election is
// clean if a candidate runs (log-comparison.ts). Otherwise it is unclean, where that is allowed (best-log.ts).
import { LOST_DIRECTORY, ResourceType } from '../../protocol/constants.ts'
import type { BrokerId } from '../../protocol/types.ts'
import type { MetadataImage } from '../metadata/image.ts'
import { directoryOf, NO_LEADER, type Partition, recordFieldsOf, type Topic } from '../metadata/partition.ts'
import { runsKafka } from '../metadata/programs.ts'
import type { MetadataRecord } from '../metadata/records.ts'
import { ANSWERS_MS, type Answers, bestFirst, isWorthWaiting, type LogEnd, logOf, UNREADABLE } from './best-log.ts'
import { isActive, isRunning, type Rules, recordFor } from './decision.ts'
import { type ComparedReplica, chooseLeader, comparisonWaitMs } from './log-comparison.ts'
import { partitionChange } from './partition-change.ts'

/** More leader changes than a partition can be expected to have had in metadata that was lost. */
const SKIPPED_EPOCHS = 1000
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
  const choice = chooseLeader(replicasOf(image, election, rules))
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
  const hasUnknownEpoch = [...answers.values()].some(log => log.lastEpoch >= partition.leaderEpoch)
  return choice.isInDoubt || hasUnknownEpoch ? [doubtRecord(image, election, rules), change] : [change]
}

/**
 * Precedes an election whose leader is not proven to have all acknowledged records. As after an unclean election, the
 * other replicas then set aside what they truncate.
 *
 * The record also skips leader epochs. An old disk may have cost the quorum its newest metadata, so a missing replica may
 * have records of epochs that this controller does not know. If such an epoch were used again, that replica would not
 * notice that its log differs. The distance is random, because the lost metadata may have skipped epochs too.
 */
function doubtRecord(image: MetadataImage, { topic, partitionId, answers }: Leaderless, rules: Rules): MetadataRecord {
  const partition = topic.partitions[partitionId]!
  const reported = [...answers.values()].filter(log => hasPlausibleEpoch(log, partition)).map(log => log.lastEpoch)
  const leaderEpoch = Math.max(partition.leaderEpoch, ...reported) + SKIPPED_EPOCHS + rules.random.below(SKIPPED_EPOCHS)
  const partitionEpoch = partition.partitionEpoch + 1
  const marked = { ...partition, leaderEpoch, partitionEpoch, uncleanEpoch: leaderEpoch + 1 }
  return recordFor(image)('PartitionRecord', recordFieldsOf(topic.topicId, partitionId, marked))
}

/** No checksum covers the epoch of a batch. A damaged one must neither win an election nor use up the range of epochs. */
function hasPlausibleEpoch({ lastEpoch }: LogEnd, { leaderEpoch }: Partition): boolean {
  return lastEpoch < leaderEpoch + 100 * SKIPPED_EPOCHS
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
      const log = logOf(image, partition, answers, brokerId)
      const isUnusable =
        (log !== undefined && !hasPlausibleEpoch(log, partition)) ||
        directoryOf(partition, brokerId) === LOST_DIRECTORY ||
        rules.isRefused(brokerId, topic.topicId, partitionId)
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
