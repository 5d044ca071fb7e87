// Creates a soft-deleted topic again, with its id and its settings. Each partition begins a new leader epoch, so a broker that has
// missed both the deletion and the undelete sees an ordinary election.

import { MIRRORED_PRODUCER_IDS } from '../../../protocol/calls/mirror-description.ts'
import type { CopiesReport, SoftDeletedCopy } from '../../../protocol/calls/undelete.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { BrokerId, LeaderEpoch, Uuid } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import {
  directoryOf,
  isDirectoryOnline,
  NO_LEADER,
  type Partition,
  RECOVERED,
  RECOVERING,
  recordFieldsOf
} from '../../metadata/partition.ts'
import { kafkaNodeRefusal } from '../../metadata/programs.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { nameReusedEntry } from '../../metadata/replacements.ts'
import { isUnassigned } from '../../metadata/replica-directory.ts'
import { goalRenewal } from '../../metadata/replication-goals.ts'
import {
  endingEntry,
  endingOf,
  outcomeOf,
  type SoftDeletedDetails,
  softDeletedDetailsOf,
  softDeletedTopicOf,
  uncleanEntry
} from '../../metadata/soft-deleted-topics.ts'
import { type Decision, defaultDirectory, isActive, type Rules, recordFor } from '../decision.ts'
import { droppingRecords, takeoverRecords } from '../deletions/soft-deleted-entries.ts'
import { cancelledStoreDeletion } from '../deletions/store-deletions.ts'
import { tieredTopicRefusal } from '../object-store/tiering-checks.ts'
import { newPartition } from '../partitions/election.ts'
import { newNameRefusal } from '../topics/topics.ts'
import { electAmongSoftDeleted, mayHaveMore, type SoftDeletedReplica } from './election.ts'
import { withoutRemovedBrokers } from './removed-brokers.ts'

export interface Undelete {
  readonly topicId: Uuid
  /** Of the SoftDeletedTopic for which the reports were made. */
  readonly leaderEpoch: LeaderEpoch
  readonly name: string
  readonly acceptsLoss: boolean
  /** Ends the retention by age if records have expired. */
  readonly keepsExpired?: boolean
  readonly reports: readonly CopiesReport[]
}

export interface UndeleteOutcome {
  readonly refusal: string | null
  readonly notes: readonly string[]
}

/** A broker's report, by partition. */
interface Answer {
  readonly copies: ReadonlyMap<number, readonly SoftDeletedCopy[]>
  readonly damaged: ReadonlySet<number>
}
type Answers = ReadonlyMap<BrokerId, Answer>

interface Remark {
  readonly index: number
  readonly text: string
  readonly isRisk: boolean
}

const NAMED_MAX = 10
const UNDECIDED = 'a transaction that was open at the deletion has not ended yet'
const FEWER_REPLICAS = 'it has fewer replicas, because a broker was removed from the cluster'
const WITHOUT_FILES = 'empty, with no files on the disk; that is normal if nothing was ever written to it'
const EXPIRED =
  'records are past their retention.ms, and are deleted right after the undelete; --keep-expired keeps them'
const KEPT = 'retention.ms is set to -1, which keeps the expired records'

export function refusedStep(refusal: string): Decision<UndeleteOutcome> {
  return { records: [], response: { refusal, notes: [] } }
}

export function takenStep(records: MetadataRecord[]): Decision<UndeleteOutcome> {
  return { records, response: { refusal: null, notes: [] } }
}

export function decideUndelete(
  image: MetadataImage,
  step: Undelete,
  rules: Pick<Rules, 'voters'>
): Decision<UndeleteOutcome> {
  const { topicId, name } = step
  // A broker repeats a step whose answer was lost.
  if (image.topicsById.get(topicId)?.name === name) return takenStep([])
  const softDeleted = softDeletedTopicOf(image, topicId)
  if (softDeleted?.leaderEpoch !== step.leaderEpoch) return refusedStep('it is no longer retained')
  if (image.topicsByName.has(name))
    return refusedStep(
      `a topic ${name} exists; add --replace to take its place and keep its records while its producers and consumers run, or choose another name with --as`
    )
  const details = softDeletedDetailsOf(image, topicId)
  const refusal =
    kafkaNodeRefusal(image, rules.voters) ??
    newNameRefusal(image, name) ??
    tieredTopicRefusal(image, name, new Map(details.settings), rules.voters)
  if (refusal !== null) return refusedStep(refusal)
  const ofStore = cancelledStoreDeletion(image, topicId)
  if (ofStore === null) return refusedStep('its records are being deleted from the object store')

  const answers = answersIn(image, step.reports)
  const leaderEpoch = details.partitions.reduce((max, [, epoch]) => Math.max(max, epoch), 0) + 1
  const partitions = details.partitions.map((_, index) =>
    undeletePartition(image, { topicId, leaderEpoch }, details, index, answers)
  )
  const remarks = partitions.flatMap(each => each.remarks)
  const risks = linesOf(remarks.filter(each => each.isRisk))
  if (risks.length > 0 && !step.acceptsLoss)
    return refusedStep(`${risks.join('; ')}; try again later, or discard those records with --accept-loss`)
  const expired = step.reports.flatMap(each => each.copies).filter(each => each.expired !== undefined)
  const settings = new Map(details.settings)
  if (expired.length > 0 && step.keepsExpired) settings.set('retention.ms', '-1')
  for (const { partition: index } of expired.sort((a, b) => a.partition - b.partition))
    remarks.push({ index, text: step.keepsExpired ? KEPT : EXPIRED, isRisk: false })
  const make = recordFor(image)
  const resource = { resourceType: ResourceType.TOPIC, resourceName: name }
  const isTakeover = name !== softDeleted.name || nameReusedEntry(topicId).read(image) !== null
  const records = [
    ...droppingRecords(image, topicId),
    ...(isTakeover ? takeoverRecords(image, step, leaderEpoch) : []),
    ...ofStore,
    make('TopicRecord', { name, topicId }),
    ...Array.from(settings, ([key, value]) => make('ConfigRecord', { ...resource, name: key, value })),
    ...partitions.flatMap(each => each.records),
    // Machines may have left since the deletion.
    ...goalRenewal(image, topicId)
  ]
  return { records, response: { refusal: null, notes: linesOf(remarks) } }
}

function answersIn({ brokers }: MetadataImage, reports: readonly CopiesReport[]): Answers {
  const current = reports.filter(
    ({ brokerId, brokerEpoch }) => isActive(brokers.get(brokerId)) && brokers.get(brokerId)?.brokerEpoch === brokerEpoch
  )
  return new Map(
    current.map(each => [
      each.brokerId,
      { copies: groupedBy(each.copies, copy => copy.partition), damaged: new Set(each.damaged) }
    ])
  )
}

function undeletePartition(
  image: MetadataImage,
  { topicId, leaderEpoch }: { readonly topicId: Uuid; readonly leaderEpoch: LeaderEpoch },
  details: SoftDeletedDetails,
  index: number,
  answers: Answers
): { records: MetadataRecord[]; remarks: Remark[] } {
  const [position, , partitionEpoch, uncleanEpoch] = details.partitions[index]!
  const { complete, ...layout } = details.layouts[position]!
  const before = { ...newPartition(layout.replicas, complete, layout.directories), ...layout }
  const replicas = layout.replicas.map(id => replicaOf(image, topicId, before, id, index, answers.get(id)))
  const { isr, isClean, risk } = electAmongSoftDeleted(replicas)
  const [leader] = isr
  const isUnclean = !isClean && leader !== undefined && (risk !== null || leader.copy !== null)
  const isInDoubt = leader !== undefined && replicas.some(replica => mayHaveMore(replica, leader))
  const partition: Partition = {
    ...before,
    directories: replicas.map(each => directoryFor(image, before, each)),
    isr: isr.map(each => each.brokerId),
    leader: leader?.brokerId ?? NO_LEADER,
    leaderRecoveryState: isUnclean ? RECOVERING : RECOVERED,
    leaderEpoch,
    partitionEpoch: partitionEpoch + 1,
    uncleanEpoch: isUnclean || isInDoubt ? leaderEpoch : uncleanEpoch
  }
  const placed = withoutRemovedBrokers(image, partition, index)
  const records = [recordFor(image)('PartitionRecord', recordFieldsOf(topicId, index, placed))]
  const remarks: Remark[] = []
  if (placed.replicas.length < partition.replicas.length) remarks.push({ index, text: FEWER_REPLICAS, isRisk: false })
  if (risk !== null) remarks.push({ index, text: risk, isRisk: true })
  else if (!leader?.copy) remarks.push({ index, text: WITHOUT_FILES, isRisk: false })
  else if (!isClean) remarks.push({ index, text: 'its last records may have been lost in a crash', isRisk: false })
  for (const open of leader?.copy?.transactions ?? []) {
    // Every leader aborts those that a mirror has copied.
    if (open.producerId >= MIRRORED_PRODUCER_IDS) continue
    const commits = endingOf(image, topicId, index, open) ?? outcomeOf(image, topicId, open.producerId)
    if (commits === null) remarks.push({ index, text: UNDECIDED, isRisk: true })
    records.push(endingEntry(topicId, index, open).record(image, commits ?? false))
  }
  return { records, remarks }
}

function replicaOf(
  image: MetadataImage,
  topicId: Uuid,
  before: Partition,
  brokerId: BrokerId,
  index: number,
  answer: Answer | undefined
): SoftDeletedReplica {
  const copies = answer?.copies.get(index)
  const assigned = directoryOf(before, brokerId)
  const copy = copies?.find(each => each.directoryId === assigned) ?? copies?.[0] ?? null
  const isInPlace = copy
    ? copy.directoryId === assigned || isUnassigned(assigned)
    : hasDirectory(image, before, brokerId)
  return {
    brokerId,
    wasComplete: before.isr.includes(brokerId) && isInPlace,
    isUnclean: uncleanEntry(topicId, brokerId).read(image) !== null,
    hasAnswered: answer !== undefined,
    isDamaged: answer?.damaged.has(index) === true,
    copy
  }
}

function hasDirectory(image: MetadataImage, before: Partition, brokerId: BrokerId): boolean {
  return isDirectoryOnline(before, brokerId, image.brokers.get(brokerId)?.logDirs ?? [])
}

/** A registration with a new disk has corrected only the topics that existed then. */
function directoryFor(image: MetadataImage, before: Partition, { brokerId, copy }: SoftDeletedReplica): Uuid {
  if (copy !== null) return copy.directoryId
  return hasDirectory(image, before, brokerId) ? directoryOf(before, brokerId) : defaultDirectory(image, brokerId)
}

function linesOf(remarks: readonly Remark[]): string[] {
  return [...groupedBy(remarks, each => each.text)].slice(0, NAMED_MAX).map(([text, same]) => {
    const indexes = [...new Set(same.map(each => each.index))]
    const more = indexes.length > NAMED_MAX ? ` and ${indexes.length - NAMED_MAX} more` : ''
    return `partition ${indexes.slice(0, NAMED_MAX).join(', ')}${more}: ${text}`
  })
}
