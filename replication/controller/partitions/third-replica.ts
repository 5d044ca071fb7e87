// Ends the reassignments that give a growing partition its third replica. From then on a write needs two replicas
// (../../metadata/min-isr.ts), so these reassignments do not complete by themselves (election.ts).
//
// Invariant: growth raises the minimum of a partition, and moves its leader, only while three replicas are in sync on
// brokers that have run at the same time. Until then, the first machine can write alone and keeps leading.
import assert from 'node:assert/strict'
import { DEFAULT_REPLICAS } from '../../../protocol/constants.ts'
import type { BrokerId, Offset } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { settledReplicasOf } from '../../metadata/min-isr.ts'
import { changed, type Partition, type Topic } from '../../metadata/partition.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { chosenLeaders, replicationGoals } from '../../metadata/replication-goals.ts'
import { isRunning, type Rules } from '../decision.ts'
import { type DesiredChange, isReassigning } from './election.ts'
import { LeaderShares } from './leader-shares.ts'
import { partitionChange } from './partition-change.ts'

export interface ListedPartition {
  /** As in moldau.balance.partitions. */
  readonly name: string
  readonly topic: Topic
  readonly partitionId: number
}

interface Situation {
  /** The last heartbeats. */
  readonly reports: ReadonlyMap<BrokerId, { readonly currentMetadataOffset: Offset }>
  /** A command has taken over the moves, and expects the replicas that it has planned. */
  readonly keepsReplicas: boolean
}

/** Returns the records of the reassignments that end now, by name. */
export function decideThirdReplicas(
  image: MetadataImage,
  listed: readonly ListedPartition[],
  { reports, keepsReplicas }: Situation,
  rules: Rules
): Map<string, MetadataRecord> {
  const ended = new Map<string, MetadataRecord>()
  let shares: LeaderShares | undefined
  for (const { name, topic, partitionId } of listed) {
    const partition = topic.partitions[partitionId]!
    if (settledReplicasOf(partition) >= DEFAULT_REPLICAS || !isCopied(partition)) continue
    // A factor that someone has chosen meanwhile waits for nothing, but only a change of the partition completes it.
    const isUnasked = replicationGoals.has(image, topic.topicId)
    const mayRearrange = isUnasked && !keepsReplicas && partition.removingReplicas.length === 0
    let desired: DesiredChange = { election: 'online' }
    if (hasThreeTogether(image, partition, reports, rules)) {
      desired = { ...desired, grantsThirdReplica: true }
      if (mayRearrange && rules.movesLeaders !== false && !chosenLeaders.has(image, topic.topicId)) {
        shares ??= new LeaderShares(image, rules)
        desired = { ...desired, election: 'preferred', replicas: shares.withNextLeader(topic, partition) }
      }
    } else if (mayRearrange && partition.isr.filter(id => isRunning(image, id, rules)).length > 1) {
      // The new replica takes the place of a stopped one, which is added again if it returns.
      desired = { ...desired, replicas: partition.replicas.filter(id => !isAbandoned(image, partition, id)) }
    }
    const record = partitionChange(image, topic, partitionId, desired, rules)
    if (record === null) continue
    const after = changed(partition, record.record)
    if (isReassigning(after)) continue
    const isRaised = isUnasked && after.replicas.length >= DEFAULT_REPLICAS
    assert(!isRaised || after.isr.length >= DEFAULT_REPLICAS, 'a third replica counts only with three in sync')
    ended.set(name, record)
  }
  return ended
}

function isCopied({ isr, addingReplicas, removingReplicas }: Partition): boolean {
  return addingReplicas.every(id => isr.includes(id) || removingReplicas.includes(id))
}

/** Whether the replica is on a stopped broker, and nothing relies on its records. */
export function isAbandoned(image: MetadataImage, { isr, elr }: Partition, id: BrokerId): boolean {
  return !isr.includes(id) && !elr.includes(id) && (image.brokers.get(id)?.fenced ?? true)
}

/** A broker that has lost power stays in sync for some seconds, so each must have read the others' registrations. */
function hasThreeTogether(
  image: MetadataImage,
  { isr, removingReplicas }: Partition,
  reports: Situation['reports'],
  rules: Rules
): boolean {
  const running = isr.filter(id => !removingReplicas.includes(id) && isRunning(image, id, rules))
  const newest = Math.max(...running.map(id => image.brokers.get(id)!.brokerEpoch))
  return running.filter(id => (reports.get(id)?.currentMetadataOffset ?? -1) >= newest).length >= DEFAULT_REPLICAS
}
