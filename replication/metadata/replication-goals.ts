// The topics whose number of replicas follows the machines, as entries in the metadata log (feature-state.ts).
import { DEFAULT_REPLICAS, ResourceType } from '../../protocol/constants.ts'
import type { Uuid } from '../../protocol/types.ts'
import { type EntryTable, REPLICA_STATE } from './feature-state.ts'
import type { MetadataImage } from './image.ts'
import type { MetadataRecord } from './records.ts'

/** A number of replicas. 'default' is for a topic that has taken the cluster's default, which may still be lowered. */
export type ReplicationGoal = number | 'default'

const GOALS = 'goals'
const REACHED = 'reached-goals'
const LEADERS = 'chosen-leaders'

/** The setting that lists the partitions which the controller or a command is moving. */
export const MOVED_PARTITIONS = 'moldau.balance.partitions'

/** By topic id, while the topic has fewer replicas than its goal. */
export const replicationGoals = REPLICA_STATE.table<ReplicationGoal>(GOALS)
/** By topic id, from when the topic has had all its replicas. The table is separate so that a cluster in which no topic
 *  is short has nothing to look through, and because the previous release removes a goal that is reached. */
export const reachedGoals = REPLICA_STATE.table<ReplicationGoal>(REACHED)
/** The topics with a goal in which someone has placed a partition. They get further replicas, but keep their leaders. */
export const chosenLeaders = REPLICA_STATE.table<true>(LEADERS)

const TABLES: readonly EntryTable<unknown>[] = [replicationGoals, reachedGoals, chosenLeaders]

export function hasReplicationGoals(image: MetadataImage): boolean {
  return REPLICA_STATE.texts(image, GOALS).size > 0
}

/** The ids of the topics that have an entry, some of them twice. */
export function* topicsWithEntries(image: MetadataImage): Generator<Uuid> {
  for (const table of [GOALS, REACHED, LEADERS]) yield* REPLICA_STATE.texts(image, table).keys()
}

/** Null if someone has chosen the topic's factor, or if that is not known. */
export function goalOf(image: MetadataImage, topicId: Uuid): ReplicationGoal | null {
  return replicationGoals.entry(topicId).read(image) ?? reachedGoals.entry(topicId).read(image)
}

/** `defaultFactor` is default.replication.factor, if it is set. */
export function factorOfGoal(goal: ReplicationGoal, defaultFactor: number | null): number {
  return goal === 'default' ? Math.min(DEFAULT_REPLICAS, defaultFactor ?? DEFAULT_REPLICAS) : goal
}

/** For a topic that has lost replicas together with their machines. */
export function goalRenewal(image: MetadataImage, topicId: Uuid): MetadataRecord[] {
  const goal = reachedGoals.entry(topicId).read(image)
  return goal === null || replicationGoals.has(image, topicId)
    ? []
    : [replicationGoals.entry(topicId).record(image, goal)]
}

/** After these records, the topic no longer follows the machines. */
export function goalRemoval(image: MetadataImage, topicId: Uuid): MetadataRecord[] {
  return TABLES.filter(table => table.has(image, topicId)).map(table => table.entry(topicId).record(image, null))
}

/** For a topic in which someone has placed a partition. */
export function leaderChoice(image: MetadataImage, topicId: Uuid): MetadataRecord[] {
  if (goalOf(image, topicId) === null || chosenLeaders.has(image, topicId)) return []
  return [chosenLeaders.entry(topicId).record(image, true)]
}

/** As topic:partition. */
export function movedPartitionsOf(image: MetadataImage): string[] {
  const list = image.configs(ResourceType.BROKER, '').get(MOVED_PARTITIONS) ?? ''
  return list.split(',').filter(name => name !== '')
}
