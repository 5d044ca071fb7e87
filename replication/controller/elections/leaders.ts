// Leader elections that a client requests (ElectLeaders, KIP-183 and KIP-460), and the allocation of producer id blocks
// (KIP-730).
import { INTERNAL_TOPICS } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { NO_LEADER, type Topic } from '../../metadata/partition.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import {
  brokerEpochRefusal,
  type Chance,
  type Decision,
  DONE,
  type Outcome,
  type Rules,
  recordFor,
  refused
} from '../decision.ts'
import { partitionChange } from '../partitions/partition-change.ts'
import type { Answers } from './best-log.ts'
import { decideLeaderless } from './leaderless.ts'

/** ElectionType.java */
const PREFERRED = 0
const UNCLEAN = 1
/** ReplicationControlManager.maxElectionsPerImbalance */
const BALANCED_MAX = 1000

export interface ElectedTopic {
  readonly topic: string
  readonly partitionResult: readonly (Outcome & { readonly partitionId: number })[]
}

export type ElectionRequest = Pick<RequestOf<typeof electLeaders>, 'electionType' | 'topicPartitions'>

/** Null if the replicas were not asked in the partition's present leader epoch. */
export type AnswersOf = (topic: Topic, partitionId: number) => Answers | null

/** The partitions for which a request starts an unclean election. */
export function leaderlessIn(image: MetadataImage, request: ElectionRequest) {
  if (request.electionType !== UNCLEAN) return []
  return askedIn(image, request).flatMap(({ topic: name, partitions }) => {
    const topic = image.topicsByName.get(name)
    return [...new Set(partitions)].flatMap(partitionId => {
      const partition = topic?.partitions[partitionId]
      return topic && partition?.leader === NO_LEADER
        ? [[{ topicId: topic.topicId, partitionId }, partition] as const]
        : []
    })
  })
}

function askedIn(image: MetadataImage, { topicPartitions }: ElectionRequest) {
  const all = ({ name, partitions }: Topic) => ({ topic: name, partitions: [...partitions.keys()] })
  return topicPartitions ?? [...image.topicsByName.values()].map(all)
}

export function decideElectLeaders(
  image: MetadataImage,
  request: ElectionRequest,
  rules: Rules,
  answersOf: AnswersOf = () => new Map()
): Decision<Outcome & { readonly topics: readonly ElectedTopic[] }> {
  const { electionType, topicPartitions } = request
  if (electionType !== PREFERRED && electionType !== UNCLEAN) {
    const outcome = refused(ErrorCode.INVALID_REQUEST, `Unknown election type ${electionType}`)
    const topics = (topicPartitions ?? []).map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map(partitionId => ({ partitionId, ...outcome }))
    }))
    return { records: [], response: { ...outcome, topics } }
  }
  const records: MetadataRecord[] = []
  // If the request covers all partitions, the response omits those that needed no election.
  const isAll = topicPartitions === null
  const how = { electionType, answersOf }
  const topics = askedIn(image, request).map(({ topic, partitions }) => ({
    topic,
    partitionResult: partitions
      .map(partitionId => ({ partitionId, ...electOne(image, topic, partitionId, how, records, rules) }))
      .filter(({ errorCode }) => !isAll || errorCode !== ErrorCode.ELECTION_NOT_NEEDED)
  }))
  return { records, response: { ...DONE, topics } }
}

function electOne(
  image: MetadataImage,
  name: string,
  partitionId: number,
  { electionType, answersOf }: { readonly electionType: number; readonly answersOf: AnswersOf },
  records: MetadataRecord[],
  rules: Rules
): Outcome {
  const topic: Topic | undefined = image.topicsByName.get(name)
  if (!topic) return refused(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `No such topic as ${name}`)
  const partition = topic.partitions[partitionId]
  if (!partition) return refused(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `No such partition as ${name}-${partitionId}`)
  const isPreferred = electionType === PREFERRED
  if (isPreferred ? partition.leader === partition.replicas[0] : partition.leader !== NO_LEADER) {
    return refused(ErrorCode.ELECTION_NOT_NEEDED)
  }
  if (!isPreferred) {
    const answers = answersOf(topic, partitionId)
    const elected = answers ? decideLeaderless(image, { topic, partitionId, answers, isRequested: true }, rules) : []
    records.push(...elected)
    return elected.length > 0 ? DONE : refused(ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE)
  }
  // A preferred leader with a full disk is not elected, because it would refuse every write.
  const isFull = !rules.hasRoom(partition.replicas[0]!, partition) && !INTERNAL_TOPICS.has(name)
  if (isFull || rules.isDegraded(partition.replicas[0]!)) return refused(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE)
  const record = partitionChange(image, topic, partitionId, { election: 'preferred' }, rules)
  if (!record) return refused(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE)
  records.push(record)
  return DONE
}

/** Moves leaderships back to preferred replicas that are in sync again, at most BALANCED_MAX at a time. The response is
 *  true if this limit was reached. The next round then follows at once
 *  (QuorumController.maybeScheduleNextBalancePartitionLeaders). */
export function decideBalance(image: MetadataImage, rules: Rules): Decision<boolean> {
  const { records } = decideElectLeaders(image, { electionType: PREFERRED, topicPartitions: null }, rules)
  return { records: records.slice(0, BALANCED_MAX), response: records.length >= BALANCED_MAX }
}

/** ProducerIdsBlock.PRODUCER_ID_BLOCK_SIZE */
export const PRODUCER_ID_BLOCK_SIZE = 1000

const SKIPPED_BLOCKS_MAX = 2 ** 24
/** Half of MIRRORED_PRODUCER_IDS, which a cluster's own ids must never reach. It takes 16,000 starts to get here. */
const SKIPS_BELOW = 2 ** 47

/** How many ids a controller process leaves out before its first block. Its directory may be new or an old copy, while
 *  producers with ids of the previous one still run. If they shared an id with new producers, their batches would be
 *  dropped as duplicates. A clock would not do: it can be set back, and a mirror's source has the same one. */
export function producerIdsToSkip(image: MetadataImage, random: Chance): number {
  if (image.nextProducerId >= SKIPS_BELOW) return 0
  return (1 + random.below(SKIPPED_BLOCKS_MAX)) * PRODUCER_ID_BLOCK_SIZE
}

export interface ProducerIdBlock extends Outcome {
  readonly producerIdStart: number
  readonly producerIdLen: number
}

export function decideAllocateProducerIds(
  image: MetadataImage,
  brokerId: BrokerId,
  brokerEpoch: number,
  skipped = 0
): Decision<ProducerIdBlock> {
  const none = { producerIdStart: -1, producerIdLen: 0 }
  const stale = brokerEpochRefusal(image, brokerId, brokerEpoch)
  if (stale) return { records: [], response: { ...stale, ...none } }
  const producerIdStart = image.nextProducerId + skipped
  const nextProducerId = producerIdStart + PRODUCER_ID_BLOCK_SIZE
  const records = [recordFor(image)('ProducerIdsRecord', { brokerId, brokerEpoch, nextProducerId })]
  return { records, response: { ...DONE, producerIdStart, producerIdLen: PRODUCER_ID_BLOCK_SIZE } }
}
