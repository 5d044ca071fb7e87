// Adds replicas to the topics that have fewer than their goal (../../metadata/replication-goals.ts) when the cluster has
// machines without one. These are ordinary reassignments. They are listed in moldau.balance.partitions, so the brokers
// throttle them, and `moldau cluster balance` takes them over. Sizes and free space come with the brokers' heartbeats.
// third-replica.ts ends those that lead to three replicas.

import assert from 'node:assert/strict'
import { isStagedName } from '../../../protocol/calls/replacement.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import type { brokerHeartbeat } from '../../../protocol/messages/broker-heartbeat.ts'
import {
  addedBy,
  DEFAULT_MOVE_RATE,
  MOVES_MAX,
  nextMoves,
  type ScheduledMove
} from '../../../protocol/move-schedule.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { BrokerId, Uuid } from '../../../protocol/types.ts'
import type { Broker, MetadataImage } from '../../metadata/image.ts'
import type { Partition, Topic } from '../../metadata/partition.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import {
  factorOfGoal,
  goalRemoval,
  hasReplicationGoals,
  MOVED_PARTITIONS,
  movedPartitionsOf,
  reachedGoals,
  replicationGoals,
  topicsWithEntries
} from '../../metadata/replication-goals.ts'
import { isSoftDeleted } from '../../metadata/soft-deleted-topics.ts'
import { isRestoring } from '../../metadata/store-state.ts'
import { type Decision, isActive, isRunning, RECORDS_MAX, type Rules, recordFor } from '../decision.ts'
import { isReassigning } from './election.ts'
import { partitionChange } from './partition-change.ts'
import { machineOf, placeableBrokers } from './placement.ts'
import { decideThirdReplicas, isAbandoned, type ListedPartition } from './third-replica.ts'

export type GrowthReport = Pick<RequestOf<typeof brokerHeartbeat>, 'spareBytes' | 'shortPartitions'>

export type GrowthHeartbeat = GrowthReport & Pick<RequestOf<typeof brokerHeartbeat>, 'currentMetadataOffset'>

/** A replica that is added to a broker. */
export interface Copy {
  /** As topic:partition. */
  readonly name: string
  readonly brokerId: BrokerId
  readonly bytes: number
}

export interface GrowthFacts {
  /** The last heartbeats. */
  readonly reports: ReadonlyMap<BrokerId, GrowthHeartbeat>
  /** The copies that had not finished at their broker's last heartbeat, whose free space therefore still includes them. */
  readonly copies: readonly Copy[]
}

export interface ShortPartition {
  readonly topicId: Uuid
  readonly partitionId: number
  /** Whether its replicas are being added already. */
  readonly isGrowing: boolean
}

interface Move extends ScheduledMove {
  readonly topic: Topic
  readonly partitionId: number
}

const RUN = 'moldau.balance.run'
const RATE = 'moldau.balance.rate'
/** Moves to a broker that has stopped stay listed. A value of the metadata log has room for this many names. */
const LISTED_MAX = 2 * MOVES_MAX

/** The partitions whose sizes this leader has to report. */
export function shortPartitionsOf(image: MetadataImage, leader: BrokerId): ShortPartition[] {
  const live = placeableBrokers(image).filter(isActive)
  const found: ShortPartition[] = []
  for (const [topicId, goal] of replicationGoals.read(image)) {
    const topic = image.topicsById.get(topicId)
    // A staged topic is still being filled, so its size says nothing.
    if (topic === undefined || isStagedName(topic.name)) continue
    for (const [partitionId, partition] of topic.partitions.entries()) {
      if (partition.leader !== leader) continue
      const isGrowing = isReassigning(partition)
      const isShort = partition.replicas.length < factorOfGoal(goal, null)
      if (isGrowing || (isShort && onOtherMachines(image, live, partition.replicas).length > 0))
        found.push({ topicId, partitionId, isGrowing })
    }
  }
  return found
}

/** Whether the broker has yet to catch up on any replica. Its free space then says nothing, because the controller may
 *  not know what is still to come: only a running leader reports a partition's size, and only while it is copied.
 *  An eligible leader replica counts too, because after an outage it stays eligible until the logs are compared. */
export function hasReplicasToFetch(image: MetadataImage, id: BrokerId): boolean {
  const isBehind = ({ replicas, isr }: Partition): boolean => replicas.includes(id) && !isr.includes(id)
  return image.topicsById.values().some(({ partitions }) => partitions.some(isBehind))
}

/** Ends and starts reassignments, and removes the state of those that have ended. Returns the copies that begin. */
export function decideAddedReplicas(image: MetadataImage, known: GrowthFacts, rules: Rules): Decision<Copy[]> {
  const settings = image.configs(ResourceType.BROKER, '')
  // A command has its own plan for the partitions, and a restore fills the replicas that it has created.
  const keepsReplicas = settings.has(RUN) || isRestoring(image)
  const listed = movedPartitionsOf(image)
  const moving = listed.flatMap(name => movingPartitionOf(image, name) ?? [])
  const ended = decideThirdReplicas(image, moving, { reports: known.reports, keepsReplicas }, rules)
  if (keepsReplicas) return { records: [...ended.values()], response: [] }
  // Without a goal, the list is not the controller's.
  if (!hasReplicationGoals(image)) return { records: [...ended.values(), ...endedGoals(image, rules)], response: [] }
  const unfinished = moving.map(each => each.name).filter(name => !ended.has(name))
  const rate = Number(settings.get(RATE) ?? DEFAULT_MOVE_RATE)
  const planned = plannedMoves(image, known, { rate, unfinished }, rules)
  const moves = [
    ...planned.filter(move => unfinished.includes(nameOf(move))),
    ...planned.filter(move => !unfinished.includes(nameOf(move))).slice(0, Math.max(0, LISTED_MAX - unfinished.length))
  ]
  const value = [...new Set([...unfinished, ...moves.map(nameOf)])].join(',')
  const list = { resourceType: ResourceType.BROKER, resourceName: '', name: MOVED_PARTITIONS, value: value || null }
  const records = [
    ...ended.values(),
    ...(value === listed.join(',') ? [] : [recordFor(image)('ConfigRecord', list)]),
    ...moves.map(move => reassignment(image, move, rules)),
    ...endedGoals(image, rules)
  ]
  const copiesOf = (move: Move): Copy[] =>
    addedBy(move).map(brokerId => ({ name: nameOf(move), brokerId, bytes: move.bytes }))
  return { records, response: moves.flatMap(copiesOf) }
}

export function isUnfinishedCopy(image: MetadataImage, { name, brokerId }: Copy): boolean {
  const moving = movingPartitionOf(image, name)
  if (moving === null) return false
  const { addingReplicas, isr } = moving.topic.partitions[moving.partitionId]!
  return addingReplicas.includes(brokerId) && !isr.includes(brokerId)
}

function nameOf({ topic, partitionId }: Move): string {
  return `${topic.name}:${partitionId}`
}

function movingPartitionOf(image: MetadataImage, name: string): ListedPartition | null {
  const [topicName = '', index] = name.split(':')
  const topic = image.topicsByName.get(topicName)
  const partitionId = Number(index)
  const partition = topic?.partitions[partitionId]
  return topic && partition && isReassigning(partition) ? { name, topic, partitionId } : null
}

/** A soft-deleted topic keeps its entries, because it may be undeleted. */
function endedGoals(image: MetadataImage, rules: Rules): MetadataRecord[] {
  const isGone = (topicId: Uuid): boolean => !image.topicsById.has(topicId) && !isSoftDeleted(image, topicId)
  const records = [...new Set(topicsWithEntries(image).filter(isGone))].map(topicId => goalRemoval(image, topicId))
  for (const [topicId, goal] of replicationGoals.read(image)) {
    const factor = factorOfGoal(goal, rules.defaultReplicationFactor)
    const isReached = (partition: Partition): boolean =>
      partition.replicas.length >= factor && !isReassigning(partition)
    if (!image.topicsById.get(topicId)?.partitions.every(isReached)) continue
    records.push([replicationGoals.entry(topicId).record(image, null), reachedGoals.entry(topicId).record(image, goal)])
  }
  return records.slice(0, RECORDS_MAX / 4).flat()
}

function plannedMoves(
  image: MetadataImage,
  { reports, copies }: GrowthFacts,
  { rate, unfinished }: { readonly rate: number; readonly unfinished: readonly string[] },
  rules: Rules
): Move[] {
  const running: Move[] = []
  const blocked: Move[] = []
  const short: Move[] = []
  for (const [leader, { shortPartitions }] of reports) {
    for (const { topicId, partitionId, bytes } of shortPartitions) {
      const topic = image.topicsById.get(topicId)
      const partition = topic?.partitions[partitionId]
      if (topic === undefined || partition?.leader !== leader || !isRunning(image, leader, rules)) continue
      const { replicas, addingReplicas, isr } = partition
      const from = replicas.filter(id => !addingReplicas.includes(id) || isr.includes(id))
      // A copy to a stopped broker uses none of the rate, and must not hold up the copies to other brokers.
      const to = replicas.filter(id => from.includes(id) || isRunning(image, id, rules))
      const move = { topic, partitionId, leader, bytes: Math.max(0, bytes), bytesIn: 0, from, to }
      if (!isReassigning(partition)) short.push(move)
      else if (to.length > from.length) running.push(move)
      const kept = replicas.filter(id => !isReplaceable(image, partition, id))
      if (kept.length < replicas.length && unfinished.includes(nameOf(move))) blocked.push({ ...move, from: kept })
    }
  }
  if (short.length + blocked.length === 0) return []
  const targets = new Targets(image, reports, rules)
  for (const move of running) targets.count(move)
  for (const copy of copies) if (!isUnfinishedCopy(image, copy)) targets.reserve(copy.brokerId, copy.bytes)
  // The blocked moves come first, because they may fill the list, and then no other move can begin.
  const waiting = [...blocked, ...short.sort((a, b) => a.bytes - b.bytes)].map(move => targets.extended(move))
  return nextMoves(
    waiting.filter(({ from, to }) => to.length > from.length),
    running,
    rate
  )
}

/** Whether another broker may take the place of a replica that is being added. A reassignment waits for all such
 *  replicas, so one on a broker that never returns would block it. */
function isReplaceable(image: MetadataImage, partition: Partition, id: BrokerId): boolean {
  const { addingReplicas, removingReplicas } = partition
  return removingReplicas.length === 0 && addingReplicas.includes(id) && isAbandoned(image, partition, id)
}

function reassignment(image: MetadataImage, { topic, partitionId, to }: Move, rules: Rules): MetadataRecord {
  const partition = topic.partitions[partitionId]!
  const { replicas, addingReplicas: earlier } = partition
  for (const id of replicas)
    assert(to.includes(id) || isReplaceable(image, partition, id), 'no needed replica is removed')
  const addingReplicas = to.filter(id => earlier.includes(id) || !replicas.includes(id)).sort((a, b) => a - b)
  const record = partitionChange(image, topic, partitionId, { election: 'online', replicas: to, addingReplicas }, rules)
  assert(record !== null, 'added replicas change the partition')
  return record
}

function onOtherMachines(image: MetadataImage, brokers: readonly Broker[], replicas: readonly BrokerId[]): Broker[] {
  const used = replicas.map(brokerId => machineOf(image.brokers.get(brokerId) ?? { brokerId, machine: null }))
  return brokers.filter(each => !used.includes(machineOf(each)))
}

/** Chooses the brokers for new replicas, by the order of placement.ts: other racks first, then the fewest replicas. */
class Targets {
  readonly #image: MetadataImage
  readonly #reports: ReadonlyMap<BrokerId, GrowthReport>
  readonly #rules: Rules
  readonly #usable: readonly Broker[]
  readonly #replicas = new Map<BrokerId, number>()
  /** The bytes that are to be copied, by machine, whose brokers may share a disk. */
  readonly #incoming = new Map<string | BrokerId, number>()

  constructor(image: MetadataImage, reports: ReadonlyMap<BrokerId, GrowthReport>, rules: Rules) {
    this.#image = image
    this.#reports = reports
    this.#rules = rules
    this.#usable = placeableBrokers(image).filter(
      ({ brokerId }) => isRunning(image, brokerId, rules) && rules.hasRoom(brokerId) && !rules.isDegraded(brokerId)
    )
    for (const { partitions } of image.topicsById.values()) {
      for (const { replicas } of partitions) for (const id of replicas) this.#replicas.set(id, this.#replicasOn(id) + 1)
    }
  }

  /** Reserves the room for a move. What a running one has copied already counts twice, which errs on the safe side. */
  count(move: Move): void {
    for (const id of addedBy(move)) this.reserve(id, move.bytes)
  }

  reserve(brokerId: BrokerId, bytes: number): void {
    const broker = this.#image.brokers.get(brokerId)
    if (broker) this.#incoming.set(machineOf(broker), (this.#incoming.get(machineOf(broker)) ?? 0) + bytes)
  }

  /** The move with as many of the missing replicas as there are machines with room. */
  extended(move: Move): Move {
    const goal = replicationGoals.entry(move.topic.topicId).read(this.#image)
    const factor = goal === null ? 0 : factorOfGoal(goal, this.#rules.defaultReplicationFactor)
    const withRoom = this.#usable.filter(each => move.bytes < this.#roomOn(each))
    const to = [...move.from]
    while (to.length < factor) {
      const inRack = ({ rack }: Broker): number => to.filter(id => this.#image.brokers.get(id)?.rack === rack).length
      const [best] = onOtherMachines(this.#image, withRoom, to).sort(
        (a, b) => inRack(a) - inRack(b) || this.#replicasOn(a.brokerId) - this.#replicasOn(b.brokerId)
      )
      if (best === undefined) break
      to.push(best.brokerId)
      this.#replicas.set(best.brokerId, this.#replicasOn(best.brokerId) + 1)
    }
    this.count({ ...move, to })
    return { ...move, to }
  }

  #replicasOn(brokerId: BrokerId): number {
    return this.#replicas.get(brokerId) ?? 0
  }

  /** A broker that has not reported its free space has no room. */
  #roomOn(broker: Broker): number {
    return (this.#reports.get(broker.brokerId)?.spareBytes ?? 0) - (this.#incoming.get(machineOf(broker)) ?? 0)
  }
}
