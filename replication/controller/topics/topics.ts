// Creates and deletes topics, and adds partitions to them. The checks have Kafka's order and error codes
// (metadata/.../ReplicationControlManager.java). A request is one atomic batch; each topic in it succeeds or fails
// independently.

import { INTERNAL_TOPICS, METADATA_TOPIC, ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { createPartitions } from '../../../protocol/messages/create-partitions.ts'
import type { createTopics } from '../../../protocol/messages/create-topics.ts'
import type { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { collisionKey, mayCollide, topicNameRefusal } from '../../../protocol/topic-names.ts'
import { type BrokerId, type Uuid, ZERO_UUID } from '../../../protocol/types.ts'
import { MIRROR_STATE } from '../../metadata/feature-state.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { readOnlyMessage, topicResource, writingMirrorOf } from '../../metadata/mirror-state.ts'
import { ownSettingRefusal } from '../../metadata/own-features.ts'
import { type Partition, recordFieldsOf, type Topic } from '../../metadata/partition.ts'
import { kafkaNodes } from '../../metadata/programs.ts'
import { type MetadataRecord, partitionRecordAt } from '../../metadata/records.ts'
import {
  factorOfGoal,
  leaderChoice,
  type ReplicationGoal,
  reachedGoals,
  replicationGoals
} from '../../metadata/replication-goals.ts'
import { awaitedVoters } from '../activation.ts'
import {
  type Decision,
  DONE,
  defaultDirectory,
  isActive,
  isRunning,
  type Outcome,
  RECORDS_MAX,
  type Rules,
  recordFor,
  refused
} from '../decision.ts'
import {
  protectionRefusal,
  protectionSettingRefusal,
  reusedNameRecords,
  type SoftDeletion,
  softDeletionRecords
} from '../deletions/soft-deleted-entries.ts'
import { storeDeletionRecords } from '../deletions/store-deletions.ts'
import { tieredTopicRefusal } from '../object-store/tiering-checks.ts'
import { newPartition } from '../partitions/election.ts'
import { withFirstElr } from '../partitions/partition-change.ts'
import { machineCount, Placement, placeableBrokers, replicasRefusal, usableMachines } from '../partitions/placement.ts'
import { provenMachines } from './default-machines.ts'
import { DirectoryNames } from './directory-names.ts'

type RequestedTopic = RequestOf<typeof createTopics>['topics'][number]
type CreatableTopic = Omit<RequestedTopic, 'replicationGoal'> & { readonly replicationGoal?: number }

/** Called once for each valid topic of a request, with the number of partitions that are created or deleted. Returns
 *  false if the client has exceeded its controller_mutation_rate. */
export type AdmitsPartitions = (count: number) => boolean

const ALWAYS: AdmitsPartitions = () => true
const THROTTLED = refused(ErrorCode.THROTTLING_QUOTA_EXCEEDED)

export interface CreatedTopic extends Outcome {
  readonly name: string
  readonly topicId: Uuid
  readonly partitionCount: number
  readonly replicationFactor: number
  /** The settings of the new topic. */
  readonly configs: ReadonlyMap<string, string>
}

interface TakenNames {
  readonly byCollisionKey: ReadonlyMap<string, string>
  readonly directories: DirectoryNames
}

export function decideCreateTopics(
  image: MetadataImage,
  request: { readonly topics: readonly CreatableTopic[]; readonly validateOnly: boolean },
  rules: Rules,
  admits: AdmitsPartitions = ALWAYS
): Decision<CreatedTopic[]> {
  const records: MetadataRecord[] = []
  const taken = { byCollisionKey: collisionNames(image, request.topics), directories: new DirectoryNames(image) }
  const place = placerOf(image, rules)
  const response = [...groupedBy(request.topics, topic => topic.name)].map(([name, [topic, twice]]) => {
    const made = twice
      ? refused(ErrorCode.INVALID_REQUEST, 'Duplicate topic name.')
      : createOne(image, topic, taken, RECORDS_MAX - records.length, rules, place)
    if ('errorCode' in made) return notCreated(name, made)
    if (!admits(made.created.partitionCount)) return notCreated(name, THROTTLED)
    taken.byCollisionKey.set(collisionKey(name), name)
    taken.directories.add(name)
    records.push(...made.records)
    return made.created
  })
  return { records: request.validateOnly ? [] : records, response }
}

/** The existing topic names by collision key. Empty if none of the new names can collide. */
function collisionNames(image: MetadataImage, topics: readonly { readonly name: string }[]): Map<string, string> {
  if (!topics.some(({ name }) => mayCollide(name))) return new Map()
  return new Map([...image.topicsByName.keys()].map(name => [collisionKey(name), name]))
}

function notCreated(name: string, outcome: Outcome): CreatedTopic {
  return { name, topicId: ZERO_UUID, partitionCount: -1, replicationFactor: -1, configs: new Map(), ...outcome }
}

function createOne(
  image: MetadataImage,
  topic: CreatableTopic,
  taken: TakenNames,
  recordsMax: number,
  rules: Rules,
  place: Place
): Outcome | { records: MetadataRecord[]; created: CreatedTopic } {
  const refusal = nameRefusal(image, topic.name, taken)
  if (refusal) return refusal
  const missing = topic.configs.filter(config => config.value === null)
  if (missing.length > 0) {
    const list = missing.map(config => config.name).join(',')
    return refused(ErrorCode.INVALID_CONFIG, `Null value not supported for topic configs: ${list}`)
  }
  const configs = new Map(topic.configs.map(({ name, value }) => [name, value as string]))
  const configRefusal =
    rules.configRefusal(ResourceType.TOPIC, topic.name, configs) ??
    ownSettingRefusal(image, ResourceType.TOPIC, configs, rules.voters) ??
    protectionSettingRefusal(image, configs, rules.voters) ??
    tieredTopicRefusal(image, topic.name, configs, rules.voters)
  if (configRefusal !== null) return refused(ErrorCode.INVALID_CONFIG, configRefusal)
  const { factor, goal } = replicationOf(image, topic, rules)
  const countMax = recordsMax - 1 - configs.size - Number(goal !== null)
  const partitions = partitionsOf(image, { ...topic, replicationFactor: factor }, countMax, rules, place)
  if ('errorCode' in partitions) return partitions

  const topicId = rules.random.uuid()
  const make = recordFor(image)
  const records = [make('TopicRecord', { name: topic.name, topicId })]
  for (const [name, value] of configs) {
    records.push(make('ConfigRecord', { resourceType: ResourceType.TOPIC, resourceName: topic.name, name, value }))
  }
  for (const [id, partition] of withFirstElr(image, configs, partitions, rules).entries()) {
    records.push(partitionRecordAt(image.metadataVersion, recordFieldsOf(topicId, id, partition)))
  }
  if (goal !== null) {
    const goals = factor < factorOfGoal(goal, null) ? replicationGoals : reachedGoals
    records.push(goals.entry(topicId).record(image, goal))
  }
  const replicationFactor = partitions[0]!.replicas.length
  const created = { name: topic.name, topicId, partitionCount: partitions.length, replicationFactor, configs, ...DONE }
  return { records, created }
}

/** The replication factor of a new topic, and its goal if it follows the machines. */
function replicationOf(
  image: MetadataImage,
  { replicationFactor: asked, replicationGoal = 0, assignments }: CreatableTopic,
  rules: Rules
): { readonly factor: number; readonly goal: ReplicationGoal | null } {
  const { defaultReplicationFactor, voters } = rules
  if (assignments.length > 0) return { factor: asked, goal: null }
  // Kafka's snapshots would lack the goal.
  const mayGrow = (): boolean => kafkaNodes(image, voters).length === 0
  const hasGoal = replicationGoal > 0 && (asked === -1 || mayGrow())
  if (!hasGoal && asked !== -1) return { factor: asked, goal: null }
  if (!hasGoal && defaultReplicationFactor !== null) return { factor: defaultReplicationFactor, goal: null }
  const goal = hasGoal ? replicationGoal : 'default'
  return { factor: Math.min(factorOfGoal(goal, null), defaultMachines(image, rules)), goal: mayGrow() ? goal : null }
}

/** Machines that are down count, and those that have never registered get their replicas when they do. */
function defaultMachines(image: MetadataImage, rules: Rules): number {
  const isHealthy = (id: BrokerId): boolean => isRunning(image, id, rules) && rules.hasRoom(id)
  return provenMachines(image, Math.max(1, usableMachines(image)), rules, isHealthy)
}

/** Why an undeleted topic cannot have this name, or null. */
export function newNameRefusal(image: MetadataImage, name: string): string | null {
  if (INTERNAL_TOPICS.has(name) || name === METADATA_TOPIC) return `${name} is the name of an internal topic`
  const taken = { byCollisionKey: collisionNames(image, [{ name }]), directories: new DirectoryNames(image) }
  return nameRefusal(image, name, taken)?.errorMessage ?? null
}

function nameRefusal(image: MetadataImage, name: string, taken: TakenNames): Outcome | null {
  // No topic may have the name of the metadata log (ControllerApis.createTopics).
  if (name === METADATA_TOPIC) return refused(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  const refusal = topicNameRefusal(name)
  if (refusal !== null) return refused(ErrorCode.INVALID_TOPIC_EXCEPTION, refusal)
  if (image.topicsByName.has(name)) return refused(ErrorCode.TOPIC_ALREADY_EXISTS, `Topic '${name}' already exists.`)
  const unstorable = taken.directories.refusal(name)
  if (unstorable !== null) return refused(ErrorCode.INVALID_TOPIC_EXCEPTION, unstorable)
  const other = mayCollide(name) ? taken.byCollisionKey.get(collisionKey(name)) : undefined
  if (other === undefined) return null
  return refused(ErrorCode.INVALID_TOPIC_EXCEPTION, `Topic '${name}' collides with existing topic: ${other}`)
}

const TOO_MANY = refused(ErrorCode.POLICY_VIOLATION, 'Excessively large number of partitions per request.')

function partitionsOf(
  image: MetadataImage,
  topic: CreatableTopic,
  countMax: number,
  rules: Rules,
  place: Place
): Outcome | Partition[] {
  if (topic.assignments.length > countMax) return TOO_MANY
  if (topic.assignments.length > 0) return assignedPartitions(image, topic, rules)
  if (topic.replicationFactor < 1) {
    const message = 'Replication factor must be larger than 0, or -1 to use the default value.'
    return refused(ErrorCode.INVALID_REPLICATION_FACTOR, message)
  }
  if (topic.numPartitions < -1 || topic.numPartitions === 0) {
    return refused(ErrorCode.INVALID_PARTITIONS, 'Number of partitions was set to an invalid non-positive value.')
  }
  const count = topic.numPartitions === -1 ? rules.numPartitions : topic.numPartitions
  if (count > countMax) return TOO_MANY
  return place(count, topic.replicationFactor, [])
}

/** Creates `count` new partitions for a topic. `present` are the topic's existing partitions. */
type Place = (count: number, factor: number, present: readonly Partition[]) => Outcome | Partition[]

function placerOf(image: MetadataImage, rules: Rules): Place {
  // The Placement is created on first use, because its constructor visits every partition of the cluster.
  let placement: Placement | undefined
  return (count, factor, present) => {
    placement ??= placementOf(image, rules)
    const placed = placement.place(count, factor, present)
    const refusal = typeof placed === 'string' ? placed : missingMachines(image, factor, rules)
    if (refusal === null && typeof placed !== 'string')
      return placed.map(replicas => partitionOn(image, replicas, rules))
    const message = `Unable to replicate the partition ${factor} time(s): ${refusal}`
    return refused(ErrorCode.INVALID_REPLICATION_FACTOR, message)
  }
}

/** Returns why a topic has to wait for machines that have not started yet, or null. With several brokers per machine,
 *  the first machines have enough brokers for all replicas, but would then hold several replicas of each partition. */
function missingMachines(image: MetadataImage, factor: number, rules: Rules): string | null {
  const missing = awaitedVoters(image, rules)
  const machines = machineCount(image.brokers, image.brokers.keys())
  if (missing.length === 0 || machines >= factor) return null
  return `The brokers run on only ${machines} machine(s), and the broker of voter ${missing.join(', ')} is not registered.`
}

function placementOf(image: MetadataImage, rules: Rules): Placement {
  const takesRecords = writableAmong(image, [...image.brokers.keys()], rules)
  const brokers = placeableBrokers(image).map(one => ({
    ...one,
    fenced: !takesRecords.includes(one.brokerId),
    load: rules.loadOf(one.brokerId)
  }))
  // With one broker there is no choice, so the existing topics are not counted.
  return new Placement(brokers, brokers.length > 1 ? image.topicsById.values() : [], rules.random)
}

/** Returns the live brokers that have disk space and are not degraded. If there are none, returns all live brokers. */
function writableAmong(image: MetadataImage, brokerIds: readonly BrokerId[], rules: Rules): readonly BrokerId[] {
  const live = brokerIds.filter(id => isActive(image.brokers.get(id)))
  const writable = live.filter(id => rules.hasRoom(id) && !rules.isDegraded(id))
  return writable.length > 0 ? writable : live
}

function partitionOn(image: MetadataImage, replicas: readonly BrokerId[], rules: Rules): Partition {
  const isr = writableAmong(image, replicas, rules)
  const directories = replicas.map(id => defaultDirectory(image, id))
  return newPartition(replicas, isr, directories)
}

function assignedPartitions(image: MetadataImage, topic: CreatableTopic, rules: Rules): Outcome | Partition[] {
  const manual = 'A manual partition assignment was specified, but'
  if (topic.replicationFactor !== -1) {
    return refused(ErrorCode.INVALID_REQUEST, `${manual} replication factor was not set to -1.`)
  }
  if (topic.numPartitions !== -1) {
    return refused(ErrorCode.INVALID_REQUEST, `${manual} numPartitions was not set to -1.`)
  }
  const partitions: Partition[] = []
  const seen = new Set<number>()
  for (const { partitionIndex, brokerIds } of topic.assignments) {
    if (seen.has(partitionIndex)) {
      const message = `Found multiple manual partition assignments for partition ${partitionIndex}`
      return refused(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)
    }
    seen.add(partitionIndex)
    const refusal = assignmentRefusal(image, brokerIds, topic.assignments[0]?.brokerIds.length ?? 0, partitionIndex)
    if (refusal) return refusal
    if (partitionIndex >= 0 && partitionIndex < topic.assignments.length) {
      partitions[partitionIndex] = partitionOn(image, brokerIds, rules)
    }
  }
  for (let id = 0; id < seen.size; id++) {
    if (!seen.has(id)) {
      const message = 'partitions should be a consecutive 0-based integer sequence'
      return refused(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)
    }
  }
  return partitions
}

function assignmentRefusal(
  image: MetadataImage,
  replicas: readonly BrokerId[],
  factor: number,
  id: number
): Outcome | null {
  const refusal = (message: string) => refused(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)
  const message = replicasRefusal(image.brokers, replicas)
  if (message !== null) return refusal(message)
  if (replicas.length !== factor) {
    return refusal(
      `The manual partition assignment includes a partition with ${replicas.length} replica(s), but this is not consistent with previous partitions, which have ${factor} replica(s).`
    )
  }
  if (replicas.some(broker => isActive(image.brokers.get(broker)))) return null
  return refusal(
    `All brokers specified in the manual partition assignment for partition ${id} are fenced or in controlled shutdown.`
  )
}

export interface DeletedTopic extends Outcome {
  readonly name: string | null
  readonly topicId: Uuid
}

type Wanted = RequestOf<typeof deleteTopics>['topics'][number]

/** Deletes topics by name or by id. An entry of `topics` has either a name and the zero id, or an id and null for the
 *  name. All other entries are refused (ControllerApis.deleteTopics). */
export function decideDeleteTopics(
  image: MetadataImage,
  topics: readonly Wanted[],
  rules: Rules,
  admits: AdmitsPartitions = ALWAYS,
  softDeletion: SoftDeletion | null = null
): Decision<DeletedTopic[]> {
  const records: MetadataRecord[] = []
  const make = recordFor(image)
  const doomed = new Set<Uuid>()
  const response = [...groupedBy(topics, nameOrId).values()].map(([{ name, topicId }, isDuplicate]): DeletedTopic => {
    const found = findTopic(image, name, topicId)
    const named = { name: name ?? ('errorCode' in found ? null : found.name), topicId }
    if (isDuplicate) return { ...named, ...refused(ErrorCode.INVALID_REQUEST, 'Duplicate topic name or id.') }
    if ('errorCode' in found) return { ...named, ...found }
    if (!rules.deleteTopicEnable) return { ...named, ...refused(ErrorCode.TOPIC_DELETION_DISABLED) }
    const protection = protectionRefusal(image, found.name)
    if (protection !== null) return { ...named, ...refused(ErrorCode.POLICY_VIOLATION, protection) }
    if (doomed.has(found.topicId)) {
      const message = 'The provided topic name maps to an ID that was already supplied.'
      return { ...named, ...refused(ErrorCode.INVALID_REQUEST, message) }
    }
    if (!admits(found.partitions.length)) return { ...named, ...THROTTLED }
    doomed.add(found.topicId)
    records.push(
      make('RemoveTopicRecord', { topicId: found.topicId }),
      ...MIRROR_STATE.removals(image, topicResource(found.topicId))
    )
    records.push(...storeDeletionRecords(image, found))
    return { name: found.name, topicId: found.topicId, ...DONE }
  })
  const deleted = Array.from(doomed, topicId => image.topicsById.get(topicId)!)
  const entries = [
    ...reusedNameRecords(image, deleted),
    ...softDeletionRecords(image, deleted, softDeletion, rules.voters)
  ]
  return { records: entries.concat(records), response }
}

function nameOrId({ name, topicId }: Wanted): string {
  return `${topicId} ${name ?? ''}`
}

function findTopic(image: MetadataImage, name: string | null, topicId: Uuid): Outcome | Topic {
  if (name !== null && topicId !== ZERO_UUID) {
    return refused(ErrorCode.INVALID_REQUEST, 'You may not specify both topic name and topic id.')
  }
  if (name === null && topicId === ZERO_UUID) {
    return refused(ErrorCode.INVALID_REQUEST, 'Neither topic name nor id were specified.')
  }
  const topic = name === null ? image.topicsById.get(topicId) : image.topicsByName.get(name)
  if (topic) return topic
  return refused(name === null ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
}

export interface GrownTopic extends Outcome {
  readonly name: string
}

type GrowingTopic = RequestOf<typeof createPartitions>['topics'][number]

export function decideCreatePartitions(
  image: MetadataImage,
  request: Pick<RequestOf<typeof createPartitions>, 'topics' | 'validateOnly'> & { readonly isOfMirror?: boolean },
  rules: Rules,
  admits: AdmitsPartitions = ALWAYS
): Decision<GrownTopic[]> {
  const isTooMany = additionalPartitions(image, request.topics) > RECORDS_MAX
  const place = placerOf(image, rules)
  const records: MetadataRecord[] = []
  const make = recordFor(image)
  const response = [...groupedBy(request.topics, nameOf)].map(([name, [asked, twice]]): GrownTopic => {
    if (twice) return { name, ...refused(ErrorCode.INVALID_REQUEST, 'Duplicate topic name.') }
    if (isTooMany) return { name, ...TOO_MANY }
    const topic = image.topicsByName.get(name)
    if (!topic) return { name, ...refused(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) }
    const mirror = request.isOfMirror ? null : writingMirrorOf(image, topic.topicId)
    if (mirror !== null) return { name, ...refused(ErrorCode.POLICY_VIOLATION, readOnlyMessage(name, mirror)) }
    const grown = grow(image, topic, asked, RECORDS_MAX - records.length, rules, place)
    if ('errorCode' in grown) return { name, ...grown }
    if (!admits(grown.length)) return { name, ...THROTTLED }
    const first = topic.partitions.length
    const configs = image.configs(ResourceType.TOPIC, name)
    for (const [index, partition] of withFirstElr(image, configs, grown, rules).entries()) {
      records.push(make('PartitionRecord', recordFieldsOf(topic.topicId, first + index, partition)))
    }
    if (asked.assignments !== null) records.push(...leaderChoice(image, topic.topicId))
    return { name, ...DONE }
  })
  return { records: request.validateOnly ? [] : records, response }
}

const nameOf = ({ name }: GrowingTopic): string => name

/** The number of partitions that a request adds to existing topics. */
function additionalPartitions(image: MetadataImage, topics: readonly GrowingTopic[]): number {
  let sum = 0
  for (const { name, count } of topics) {
    const present = image.topicsByName.get(name)?.partitions.length
    if (present !== undefined) sum += Math.max(0, count - present)
  }
  return sum
}

function grow(
  image: MetadataImage,
  topic: Topic,
  asked: GrowingTopic,
  countMax: number,
  rules: Rules,
  place: Place
): Outcome | Partition[] {
  const present = topic.partitions.length
  if (asked.count === present) {
    return refused(ErrorCode.INVALID_PARTITIONS, `Topic already has ${present} partition(s).`)
  }
  if (asked.count < present) {
    const message = `The topic ${topic.name} currently has ${present} partition(s); ${asked.count} would not be an increase.`
    return refused(ErrorCode.INVALID_PARTITIONS, message)
  }
  const additional = asked.count - present
  if (additional > countMax) return TOO_MANY
  const [first] = topic.partitions
  // During a reassignment, a partition has both its old and its new replicas.
  const factor = first === undefined ? 1 : first.replicas.length - first.removingReplicas.length
  if (asked.assignments === null) {
    const limit = replicationGoals.has(image, topic.topicId) ? defaultMachines(image, rules) : factor
    return place(additional, Math.min(factor, limit), topic.partitions)
  }
  if (asked.assignments.length !== additional) {
    const message = `Attempted to add ${additional} additional partition(s), but only ${asked.assignments.length} assignment(s) were specified.`
    return refused(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)
  }
  const partitions: Partition[] = []
  for (const [index, { brokerIds }] of asked.assignments.entries()) {
    const refusal = assignmentRefusal(image, brokerIds, factor, present + index)
    if (refusal) return refusal
    partitions.push(partitionOn(image, brokerIds, rules))
  }
  return partitions
}
