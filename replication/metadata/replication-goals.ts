// The topics that get more replicas when machines join, as entries in the metadata log (feature-state.ts). A topic has
// an entry only while it has fewer replicas than its goal.
import { DEFAULT_REPLICAS } from '../../protocol/constants.ts'
import type { Uuid } from '../../protocol/types.ts'
import { REPLICA_STATE } from './feature-state.ts'
import type { MetadataImage } from './image.ts'
import type { MetadataRecord } from './records.ts'

/** A number of replicas. 'default' is for a topic that has taken the cluster's default, which may still be lowered. */
export type ReplicationGoal = number | 'default'

const GOALS = 'goals'

/** By topic id. */
export const replicationGoals = REPLICA_STATE.table<ReplicationGoal>(GOALS)

export function hasReplicationGoals(image: MetadataImage): boolean {
  return REPLICA_STATE.texts(image, GOALS).size > 0
}

/** `defaultFactor` is default.replication.factor, if it is set. */
export function factorOfGoal(goal: ReplicationGoal, defaultFactor: number | null): number {
  return goal === 'default' ? Math.min(DEFAULT_REPLICAS, defaultFactor ?? DEFAULT_REPLICAS) : goal
}

export function goalRemoval(image: MetadataImage, topicId: Uuid): MetadataRecord[] {
  return replicationGoals.has(image, topicId) ? [replicationGoals.entry(topicId).record(image, null)] : []
}
