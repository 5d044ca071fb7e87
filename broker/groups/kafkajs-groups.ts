// What a shard does for groups with members of kafkajs, so that they skip no record and rebalance only when
// their partitions change.
import { decodeAssignment } from '../../protocol/cluster/consumer-protocol.ts'
import type { findConsumers } from '../../protocol/cluster/kafkajs-messages.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import type { TimestampMs, Uuid } from '../../protocol/types.ts'
import type { Topics } from './assigned/context.ts'
import type { AssignedGroup } from './assigned/group.ts'
import { AddedPartitions, isAssignmentCurrent, partitionsAddedSince } from './classic/added-partitions.ts'
import { type ClassicGroup, isLeader, type Now } from './classic/group.ts'
import type { LiveGroups } from './classic/live-groups.ts'
import { ConsumerGroup } from './consumer/group.ts'
import { isRead } from './offsets.ts'
import { softDeletedName } from './soft-deleted-offsets.ts'
import type { StalePositions } from './stale-positions.ts'
import {
  decideStarts,
  deferredStart,
  forgottenStarts,
  hasCommit,
  isDeferredStart,
  isStart,
  lastCommitMs,
  offsetOfStart,
  type StartOf,
  type StartOffset,
  startOffsetsOf
} from './start-offsets.ts'
import { type GroupMetadata, type GroupRecord, orNull } from './state/records.ts'
import type { GroupsState } from './state/state.ts'

export type NamedMember = ResponseOf<typeof findConsumers>['members'][number]

export interface KafkajsGroupsOwner {
  readonly state: GroupsState
  readonly topics: Topics
  live(): LiveGroups
  assigned(): ReadonlyMap<string, AssignedGroup>
  now(): Now
  readonly stalePositions: StalePositions
  /** Does nothing if there is no memory for the records. */
  append(groupId: string, records: readonly GroupRecord[]): void
}

export class KafkajsGroups {
  readonly #owner: KafkajsGroupsOwner
  /** Has each group for which this coordinator has got a request of kafkajs. */
  readonly #added = new WeakMap<ClassicGroup, AddedPartitions>()

  constructor(owner: KafkajsGroupsOwner) {
    this.#owner = owner
  }

  /** A member that a Fetch has told of added partitions joins with nothing changed, which by itself starts no rebalance. */
  beforeJoin(groupId: string): void {
    this.#rebalanceIfAdded(groupId, 'atJoin')
  }

  /** kafkajs also joins again to change its coordinator, and after an error of a fetch. */
  keepsAssignment(groupId: string, memberId: string): boolean {
    const group = this.#owner.live().get(groupId)
    if (group === undefined) return false
    return group.state === 'Stable' && isLeader(group, memberId) && isAssignmentCurrent(group, this.#owner.topics)
  }

  beforeHeartbeat(groupId: string): void {
    this.#rebalanceIfAdded(groupId, 'atHeartbeat')
  }

  memberDisconnected(groupId: string, memberId: string): void {
    const group = this.#owner.live().get(groupId)
    if (group) this.#owner.live().run(group, { kind: 'disconnected', memberId })
    const assigned = this.#owner.assigned().get(groupId)
    if (assigned?.members.get(memberId)) assigned.disconnected.set(memberId, this.#owner.now().monotonicMs)
  }

  /** Called before a generation is stored. All records of an added partition are newer than the subscription. */
  beforeGeneration(groupId: string, { members }: GroupMetadata): void {
    const { state, topics, live } = this.#owner
    const group = live().get(groupId)
    const before = state.metadata.get(groupId)?.members ?? []
    if (group?.protocolType === 'consumer' && this.#added.has(group)) {
      const added = partitionsAddedSince(before, topics)
      this.#store(
        groupId,
        added.map(each => ({ ...each, offset: 0 }))
      )
    }
    const memberIds = new Set(members.map(each => each.memberId))
    if (!before.some(each => memberIds.has(each.memberId))) this.#append(groupId, forgottenStarts(state, groupId))
  }

  /** Called when a topic has got the partitions from `before` on. A stopped group does not show which client it uses, but
   *  only kafkajs is given a start. */
  topicGrew(topic: string, before: number, count: number): void {
    const { state, live } = this.#owner
    const starts = Array.from({ length: count - before }, (_, at) => ({ topic, partition: before + at, offset: 0 }))
    const stopped = [...live().all.values()].filter(each => each.members.size === 0).map(each => each.groupId)
    for (const groupId of [...stopped, ...this.#consumerGroupsWith(topic)]) {
      const offsets = state.offsets.get(groupId)?.get(topic)
      if (offsets && !isDeferredStart(offsets.get(0))) this.#store(groupId, starts, this.#startMsOf(groupId, topic))
    }
  }

  /** Called when a new topic has got the name of a soft-deleted one. All its records are newer than the subscription.
   *  Members would skip the first ones, either from their old positions or by a reset to the end. */
  topicRecreated(topic: string, deletedId: Uuid): void {
    const { state, live, stalePositions } = this.#owner
    const start = (groupId: string): void =>
      this.#isReading(groupId, topic)
        ? this.#store(groupId, this.#beginningsOf(topic), this.#startMsOf(groupId, topic))
        : this.#append(groupId, deferredStart(state, groupId, topic))
    for (const [groupId, group] of live().all) {
      if (!state.offsets.get(groupId)?.has(softDeletedName(deletedId))) continue
      if (this.#added.has(group)) stalePositions.removeReaders(groupId, topic)
      start(groupId)
    }
    for (const groupId of this.#consumerGroupsWith(softDeletedName(deletedId))) start(groupId)
  }

  /** Gives each partition a start of its own. Called before the group reads the topic, and before a commit could take the
   *  place of the deferred start. */
  resolveDeferredStart(groupId: string, topic: string): void {
    const { state, topics } = this.#owner
    if (!isDeferredStart(state.offset(groupId, topic, 0))) return
    const topicId = topics.byName.get(topic)?.topicId
    // The records of a topic that has replaced another one are not newer than the subscription.
    if (topicId && !topics.hasTakenOverName(topicId)) this.#store(groupId, this.#beginningsOf(topic))
  }

  #beginningsOf(topic: string): StartOffset[] {
    const length = this.#owner.topics.byName.get(topic)?.partitions.length ?? 0
    return Array.from({ length }, (_, partition) => ({ topic, partition, offset: 0 }))
  }

  #isReading(groupId: string, topic: string): boolean {
    const assigned = this.#owner.assigned().get(groupId)
    const group = assigned instanceof ConsumerGroup ? assigned : this.#owner.live().get(groupId)
    return group !== undefined && group.state !== 'Empty' && isRead(group, topic)
  }

  #startMsOf(groupId: string, topic: string): TimestampMs {
    return this.#isReading(groupId, topic) ? this.#owner.now().wallMs : lastCommitMs(this.#owner.state, groupId)
  }

  /** The groups of KIP-848 that have offsets under this name. Also those with members, whose successors could not tell
   *  that a partition is new. */
  #consumerGroupsWith(topic: string): string[] {
    const groups = [...this.#owner.assigned().values()].filter(each => each.type === 'consumer')
    return groups.map(each => each.groupId).filter(each => this.#owner.state.offsets.get(each)?.has(topic))
  }

  /** Whether a transaction has an offset for the partition that OffsetFetch does not show yet. */
  isUnstable(groupId: string, topic: string, partition: number): boolean {
    const { state } = this.#owner
    return state.isUnstable(groupId, topic, partition) || state.hasUncommittedMarker(groupId)
  }

  /** Called when a member asks for its offsets. */
  startOffsetsOf(groupId: string): StartOf {
    const { state, topics, now } = this.#owner
    const startOf = startOffsetsOf(state, groupId, topics, now().wallMs)
    return (topic, partition) => {
      this.resolveDeferredStart(groupId, topic)
      return startOf(topic, partition)
    }
  }

  storeStartOffsets(groupId: string, starts: readonly StartOffset[]): void {
    if (this.#owner.live().get(groupId)?.members.size) this.#store(groupId, starts)
  }

  /** The members with this client id that use the classic protocol, in groups of either type. */
  membersNamed(clientId: string): NamedMember[] {
    const { live, assigned, topics } = this.#owner
    const found: NamedMember[] = []
    for (const { groupId, generationId, members } of live().all.values()) {
      for (const [memberId, member] of members) {
        if (member.clientId !== clientId) continue
        const owned = orNull(() => decodeAssignment(member.assignment).assignment.assignedPartitions) ?? []
        found.push({ generationId, memberId, clientHost: member.clientHost, ...this.#offsetsOf(groupId, owned) })
      }
    }
    for (const [groupId, group] of assigned()) {
      if (!(group instanceof ConsumerGroup) || group.classicCount === 0) continue
      for (const [memberId, member] of group.members.all) {
        const current = group.currents.get(memberId)
        if (member.clientId !== clientId || member.classicMemberMetadata === null || !current) continue
        const owned = [...current.assignedPartitions, ...current.partitionsPendingRevocation].map(each => ({
          topic: topics.byId.get(each.topicId)?.name ?? '',
          partitions: each.partitions
        }))
        const generationId = current.memberEpoch
        found.push({ generationId, memberId, clientHost: member.clientHost, ...this.#offsetsOf(groupId, owned) })
      }
    }
    return found
  }

  #offsetsOf(groupId: string, owned: readonly { topic: string; partitions: readonly number[] }[]) {
    const { state, now } = this.#owner
    const resumed = (topic: string, partition: number) => {
      const stored = state.offset(groupId, topic, partition)
      if (stored && stored.offset >= 0)
        return { topic, partition, offset: stored.offset, committedAgoMs: now().wallMs - stored.commitTimestamp }
      const offset = stored && isStart(stored) ? offsetOfStart(stored) : 0
      return { topic, partition, offset, committedAgoMs: Number.POSITIVE_INFINITY }
    }
    const partitions = owned.flatMap(({ topic, partitions }) => partitions.map(each => resumed(topic, each)))
    return { groupId, hasCommits: hasCommit(state, groupId), partitions }
  }

  #rebalanceIfAdded(groupId: string, occasion: 'atJoin' | 'atHeartbeat'): void {
    const { live, topics, now } = this.#owner
    const group = live().get(groupId)
    const reason = group && this.#addedOf(group)[occasion](group, topics, now().monotonicMs)
    if (reason) live().run(group, { kind: 'partitions-added', reason })
  }

  #store(groupId: string, starts: readonly StartOffset[], atMs = this.#owner.now().wallMs): void {
    const { state, topics } = this.#owner
    this.#append(groupId, decideStarts(state, groupId, starts, topics, atMs))
  }

  #append(groupId: string, records: readonly GroupRecord[]): void {
    if (records.length > 0) this.#owner.append(groupId, records)
  }

  #addedOf(group: ClassicGroup): AddedPartitions {
    const added = this.#added.get(group) ?? new AddedPartitions()
    this.#added.set(group, added)
    return added
  }
}
