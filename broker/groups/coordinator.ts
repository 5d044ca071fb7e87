// The group coordinator of this broker. Each partition of __consumer_offsets has a shard (shard.ts), which handles the
// groups of that partition. For each request, this class finds the shard, or returns an error if this broker does not
// coordinate the group. The error codes follow GroupCoordinatorService.java.

import type { SoftDeletedPositions } from '../../protocol/calls/undelete.ts'
import type { Marker } from '../../protocol/cluster/marker.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { MemoryLimit } from '../../protocol/memory-limit.ts'
import type { Uuid } from '../../protocol/types.ts'
import { Coordinator } from '../coordination/coordinator.ts'
import { type Outcome, refuse } from '../coordination/pending-writes.ts'
import type { CoordinatorClock, CoordinatorLogger, Snapshots } from '../coordination/ports.ts'
import { Refusal, type Result, responseOf } from './assigned/context.ts'
import { type AssignedGroup, CommittingGroup, type GroupClass } from './assigned/group.ts'
import type { Operation, Surroundings } from './assigned/groups.ts'
import { leaveGroup } from './assigned/members.ts'
import { NO_ASSIGNMENT, type Token } from './classic/group.ts'
import {
  type Client,
  type HeartbeatRequest,
  type HeartbeatResponse,
  type Input,
  type JoinRequest,
  type JoinResponse,
  type LeaveResponse,
  type LeavingMember,
  refusedJoin,
  type SyncRequest,
  type SyncResponse
} from './classic/step-context.ts'
import { checkHeartbeat } from './classic/sync.ts'
import { classicHeartbeat, classicJoin, classicSync } from './consumer/classic-members.ts'
import { ConsumerGroup } from './consumer/group.ts'
import { type ConsumerRequest, isSettled } from './consumer/heartbeat.ts'
import { type DescribedGroup, type ListedGroup, undescribed } from './describe.ts'
import { Eviction } from './eviction.ts'
import type { NamedMember } from './kafkajs-groups.ts'
import type { DeletedTopic, DeletedTopicId, DeleteRequest, FetchedTopic, TopicCodes } from './offsets.ts'
import { GroupShard } from './shard.ts'
import { ShareGroup } from './share/group.ts'
import type { StartOf, StartOffset } from './start-offsets.ts'
import type { Producer } from './state/changes.ts'
import type { Cause } from './state/history.ts'
import type { CommitRequest, FetchRequest } from './state/offset-requests.ts'
import type { CommittedOffset } from './state/records.ts'
import type { GroupSettings } from './state/settings.ts'
import { Evidence } from './troubles/evidence.ts'
import type { Examination } from './troubles/examination.ts'
import type { GroupWatch, WatchParts } from './troubles/watch.ts'

export interface CoordinatorParts extends Pick<WatchParts, 'localBounds'> {
  readonly settings: GroupSettings
  readonly surroundings: Surroundings
  readonly clock: CoordinatorClock
  /** A monotonic clock that does not advance while this process is stalled, so that a stall cannot expire members. */
  readonly awakeMs: () => number
  readonly random: { uuid(): string }
  readonly logger: CoordinatorLogger
  /** The number of partitions of __consumer_offsets; 0 while the topic does not exist. */
  numPartitions(): number
  readonly snapshots: Snapshots
  /** The limit on the memory of all groups on this broker. */
  readonly limit: MemoryLimit
  /** Answers all consumer fetches that are waiting on this broker for records of this partition (after-seek.ts). */
  endFetches(topic: string, partition: number): void
}

export class GroupCoordinator extends Coordinator<GroupShard> {
  readonly #parts: CoordinatorParts

  constructor(parts: CoordinatorParts) {
    const evidence = new Evidence()
    const activeShards = () => [...this.shards.values()].filter(each => each.status === 'active')
    const eviction: Eviction = new Eviction({ ...parts, activeShards })
    const beforeGrowth = (bytes: number): void => eviction.beforeGrowth(bytes)
    super({
      clock: parts.clock,
      numPartitions: () => parts.numPartitions(),
      expiryIntervalMs: () => parts.settings.retentionCheckIntervalMs,
      afterExpiry: () => eviction.run(),
      createShard: place => new GroupShard({ ...parts, ...place, evidence, beforeGrowth })
    })
    this.#parts = parts
  }

  /** Runs an operation on a consumer, share or streams group. With `creates`, a missing group is created. */
  ask<G extends AssignedGroup, T>(
    of: GroupClass<G>,
    groupId: string,
    creates: boolean,
    operation: Operation<G, T>
  ): Result<T> {
    const shard = this.#shardOf(groupId)
    return typeof shard === 'number' ? new Refusal(shard) : shard.assigned.ask(of, groupId, creates, operation)
  }

  joinGroup(request: JoinRequest, client: Client): JoinResponse | Promise<JoinResponse> {
    const { groupId, memberId, sessionTimeoutMs } = request
    const { settings } = this.#parts
    const shard = this.#shardOf(groupId)
    if (typeof shard === 'number') return refusedJoin(memberId, shard)
    shard.watch.heardFrom(groupId, memberId)
    if (sessionTimeoutMs < settings.minSessionTimeoutMs || sessionTimeoutMs > settings.maxSessionTimeoutMs) {
      return refusedJoin(memberId, ErrorCode.INVALID_SESSION_TIMEOUT)
    }
    const assigned = shard.assigned.all.get(groupId)
    if (assigned instanceof ConsumerGroup && assigned.size > 0) {
      const newMemberId = this.#newMemberId(request, client)
      const joined = shard.assigned.run(assigned, (group, context) =>
        classicJoin(group, context, request, client, newMemberId)
      )
      return responseOf(joined, ({ errorCode }) => refusedJoin(memberId, errorCode))
    }
    if (assigned && (assigned.size > 0 || assigned.type === 'share'))
      return refusedJoin('', ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    if (memberId !== '' && !shard.group(groupId)) return refusedJoin(memberId, ErrorCode.UNKNOWN_MEMBER_ID)
    // A classic group takes the place of an empty consumer or streams group, and keeps that group's offsets.
    const erased = assigned && shard.assigned.run(assigned, () => assigned.erase())
    if (erased instanceof Refusal) return refusedJoin(memberId, erased.errorCode)
    const newMemberId = this.#newMemberId(request, client)
    if (client.isKafkajs) shard.kafkajs.beforeJoin(groupId)
    const keepsAssignment = client.isKafkajs === true && shard.kafkajs.keepsAssignment(groupId, memberId)
    const join = (token: Token): Input => ({ kind: 'join', token, request, client, newMemberId, keepsAssignment })
    return shard.admits(groupId, join)
      ? shard.ask(groupId, join)
      : refusedJoin(memberId, ErrorCode.GROUP_MAX_SIZE_REACHED)
  }

  syncGroup(request: SyncRequest): SyncResponse | Promise<SyncResponse> {
    const shard = this.#shardWith(request.groupId)
    const refused = (errorCode: number): SyncResponse => ({
      errorCode,
      protocolType: null,
      protocolName: null,
      assignment: NO_ASSIGNMENT
    })
    // A rebalance does not survive a change of the coordinator, and Java's consumer fails if SyncGroup reports a load.
    if (shard === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) return refused(ErrorCode.REBALANCE_IN_PROGRESS)
    if (typeof shard === 'number') return refused(shard)
    if (!shard.group(request.groupId)) {
      const synced = this.ask(ConsumerGroup, request.groupId, false, (group, context) =>
        classicSync(group, context, request)
      )
      return responseOf(synced, ({ errorCode }) => refused(errorCode))
    }
    const sync = (token: Token): Input => ({ kind: 'sync', token, request })
    return shard.admits(request.groupId, sync)
      ? shard.ask(request.groupId, sync)
      : refused(ErrorCode.GROUP_MAX_SIZE_REACHED)
  }

  heartbeat(request: HeartbeatRequest, isKafkajs = false): HeartbeatResponse | Promise<HeartbeatResponse> {
    const shard = this.#shardWith(request.groupId)
    // A heartbeat succeeds while the group is being loaded, so that the member does not join again. The member's
    // session begins when the group has been loaded.
    if (shard === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) return { errorCode: ErrorCode.NONE }
    if (typeof shard === 'number') return { errorCode: shard }
    shard.watch.heardFrom(request.groupId, request.memberId)
    if (!shard.group(request.groupId)) {
      return this.ask(ConsumerGroup, request.groupId, false, (group, context) =>
        classicHeartbeat(group, context, request)
      )
    }
    if (isKafkajs) shard.kafkajs.beforeHeartbeat(request.groupId)
    return shard.ask(request.groupId, token => ({ kind: 'heartbeat', token, request }))
  }

  /** The error code that a heartbeat would get, without its effects. The session timeout is missing if only a real
   *  heartbeat can tell: in a consumer group, and while the group is being loaded. */
  checkHeartbeat(request: HeartbeatRequest): { errorCode: number; sessionTimeoutMs?: number | undefined } {
    const shard = this.#shardWith(request.groupId)
    if (shard === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) return { errorCode: ErrorCode.NONE }
    if (typeof shard === 'number') return { errorCode: shard }
    const group = shard.group(request.groupId)
    return {
      errorCode: group ? checkHeartbeat(group, request) : ErrorCode.NONE,
      sessionTimeoutMs: group?.members.get(request.memberId)?.sessionTimeoutMs
    }
  }

  /** True if this heartbeat of KIP-848, which was handled, would tell the member nothing new if it were repeated. */
  isSettled(request: ConsumerRequest): boolean {
    const shard = this.#shardOf(request.groupId)
    const group = typeof shard === 'number' ? undefined : shard.assigned.all.get(request.groupId)
    return group instanceof ConsumerGroup && isSettled(group, request)
  }

  leaveGroup(groupId: string, members: readonly LeavingMember[]): LeaveResponse | Promise<LeaveResponse> {
    const shard = this.#shardWith(groupId, CommittingGroup)
    if (shard === ErrorCode.UNKNOWN_MEMBER_ID) {
      return {
        errorCode: ErrorCode.NONE,
        members: members.map(({ memberId, groupInstanceId }) => ({ memberId, groupInstanceId, errorCode: shard }))
      }
    }
    if (typeof shard === 'number') return { errorCode: shard, members: [] }
    const assigned = shard.assigned.all.get(groupId)
    if (assigned) {
      const left = shard.assigned.run(assigned, (group, context) => leaveGroup(group, context, members))
      return responseOf(left, ({ errorCode }) => ({ errorCode, members: [] }))
    }
    return shard.ask(groupId, token => ({ kind: 'leave', token, members }))
  }

  /** The caller has removed unknown topics from the request. The remaining topics have both a name and an id. */
  commitOffsets(request: CommitRequest, apiVersion: number): Promise<Outcome<TopicCodes[]>> {
    const shard = this.#shardOf(request.groupId, true)
    if (typeof shard === 'number') return refuse(shard)
    return shard.commitOffsets(request, apiVersion)
  }

  /** For staged topics, and for a mirror, whose source may still have the group's members for these topics. */
  commitBesideMembers(request: CommitRequest, apiVersion: number): Promise<Outcome<TopicCodes[]>> {
    const shard = this.#shardOf(request.groupId, true)
    return typeof shard === 'number' ? refuse(shard) : shard.commitBesideMembers(request, apiVersion)
  }

  /** The offsets take effect when the producer's transaction is committed. The caller has verified that the group's
   *  partition belongs to the transaction. */
  commitInTransaction(request: CommitRequest, producer: Producer, apiVersion: number): Promise<Outcome<TopicCodes[]>> {
    const shard = this.#shardOf(request.groupId)
    return typeof shard === 'number' ? refuse(shard) : shard.commitInTransaction(request, producer, apiVersion)
  }

  /** Returns NONE if this broker can serve the group, otherwise the error code for requests about the group. */
  refusalOf(groupId: string): number {
    const shard = this.#shardOf(groupId)
    return typeof shard === 'number' ? shard : ErrorCode.NONE
  }

  /** Appends a marker to a partition of __consumer_offsets. Resolves with NONE when the marker is committed. */
  async endTransaction(index: number, marker: Marker): Promise<number> {
    const shard = this.shards.get(index)
    return shard ? (await shard.endTransaction(marker)).errorCode : ErrorCode.NOT_COORDINATOR
  }

  fetchOffsets(request: FetchRequest): Promise<Outcome<FetchedTopic[]>> {
    const shard = this.#shardOf(request.groupId, true)
    if (typeof shard === 'number') return refuse(shard)
    return shard.fetchOffsets(request)
  }

  startOffsetsOf(groupId: string): StartOf {
    const shard = this.#shardOf(groupId)
    return typeof shard === 'number' ? () => null : shard.kafkajs.startOffsetsOf(groupId)
  }

  storeStartOffsets(groupId: string, starts: readonly StartOffset[]): void {
    const shard = this.#shardOf(groupId)
    if (typeof shard !== 'number') shard.kafkajs.storeStartOffsets(groupId, starts)
  }

  /** The members with this client id, and the partitions of __consumer_offsets that were searched. */
  membersNamed(clientId: string): { shards: number[]; members: NamedMember[] } {
    const active = [...this.shards].filter(([, shard]) => shard.status === 'active')
    return {
      shards: active.map(([index]) => index),
      members: active.flatMap(([, shard]) => shard.kafkajs.membersNamed(clientId))
    }
  }

  /** The topics for which a share group may have a state. Null unless its shard is active here. */
  topicsOfQueue(groupId: string): ReadonlySet<Uuid> | null {
    const shard = this.#shardOf(groupId, true)
    if (typeof shard === 'number') return null
    const group = shard.assigned.all.get(groupId)
    return group instanceof ShareGroup ? group.listedTopicIds : new Set()
  }

  hasSoftDeletedOffsets(groupId: string): boolean {
    const shard = this.#shardOf(groupId, true)
    return typeof shard !== 'number' && shard.hasSoftDeletedOffsets(groupId)
  }

  hasUnstableOffsets(groupId: string, topics: readonly { name: string; partitionIndexes: number[] }[]): boolean {
    const shard = this.#shardOf(groupId)
    if (typeof shard === 'number') return false
    return topics.some(each => each.partitionIndexes.some(index => shard.kafkajs.isUnstable(groupId, each.name, index)))
  }

  topicGrew(topic: string, before: number, count: number): void {
    for (const shard of this.shards.values())
      if (shard.status === 'active') shard.kafkajs.topicGrew(topic, before, count)
  }

  topicRecreated(topic: string, deletedId: Uuid): void {
    for (const shard of this.shards.values())
      if (shard.status === 'active') shard.kafkajs.topicRecreated(topic, deletedId)
  }

  nameTakenOver(topic: string): void {
    for (const shard of this.shards.values())
      if (shard.status === 'active') shard.stalePositions.removeAllReaders(topic)
  }

  /** Whether members may still have positions from before `nameTakenOver`. */
  awaitsMembers(topic: string): boolean {
    const shards = this.activeShards()
    return typeof shards === 'number' || shards.some(shard => shard.stalePositions.awaitsMembers(topic))
  }

  /** Null while a shard is loading. */
  readersOfSoftDeleted(topicId: Uuid): SoftDeletedPositions[] | null {
    const shards = this.activeShards()
    return typeof shards === 'number' ? null : shards.flatMap(shard => shard.readersOfSoftDeleted(topicId))
  }

  memberDisconnected(groupId: string, memberId: string): void {
    const shard = this.#shardOf(groupId)
    if (typeof shard !== 'number') shard.kafkajs.memberDisconnected(groupId, memberId)
  }

  deleteOffsets(request: DeleteRequest): Promise<Outcome<{ errorCode: number; topics: DeletedTopic[] }>> {
    const shard = this.#shardOf(request.groupId)
    if (typeof shard === 'number') return refuse(shard)
    return shard.deleteOffsets(request)
  }

  describeGroups(groupIds: readonly string[], apiVersion: number): DescribedGroup[] {
    return groupIds.map(groupId => {
      const shard = this.#shardOf(groupId, true)
      return typeof shard === 'number' ? undescribed(groupId, shard) : shard.describe(groupId, apiVersion)
    })
  }

  /** Lists the groups of all partitions that this broker leads. If one of these partitions is still being loaded,
   *  returns a retriable error. */
  listGroups(filters: { statesFilter: readonly string[]; typesFilter: readonly string[] }): {
    errorCode: number
    groups: ListedGroup[]
  } {
    const shards = this.activeShards()
    if (typeof shards === 'number') return { errorCode: shards, groups: [] }
    return { errorCode: ErrorCode.NONE, groups: shards.flatMap(shard => shard.list(filters)) }
  }

  /** The groups of one partition of __consumer_offsets; null unless this broker has loaded it and leads it. */
  groupsIn(index: number): ListedGroup[] | null {
    const shard = this.shards.get(index)
    return shard?.status === 'active' ? shard.list({ statesFilter: [], typesFilter: [] }) : null
  }

  deleteGroups(groupIds: readonly string[]): Promise<{ groupId: string; errorCode: number }[]> {
    return Promise.all(
      [...new Set(groupIds)].map(async groupId => {
        const shard = this.#shardOf(groupId, true)
        return { groupId, errorCode: typeof shard === 'number' ? shard : await shard.deleteGroup(groupId) }
      })
    )
  }

  /** Called after topics were deleted. Removes the offsets of these topics. Otherwise the offsets would apply to a new
   *  topic of the same name. If the new topic exists already, the offsets committed for the new topic are kept. */
  async forgetTopics(topics: readonly DeletedTopicId[]): Promise<void> {
    await Promise.all([...this.shards.values()].map(shard => shard.forgetTopics(topics)))
  }

  /** Called when topics were deleted, undeleted or given up (soft-deleted-offsets.ts). */
  moveOffsets(deletedIds: ReadonlyMap<string, Uuid>): void {
    for (const shard of this.shards.values()) shard.moveOffsets(deletedIds)
  }

  /** The latest changes of the group's state, beginning with the oldest. */
  historyOf(groupId: string): readonly Cause[] {
    const shard = this.#shardOf(groupId, true)
    return typeof shard === 'number' ? [] : (shard.group(groupId)?.history ?? [])
  }

  /** Notes where a member has begun partitions without a commit, so that their lag counts from there. */
  noteBeginnings(groupId: string, starts: Parameters<GroupWatch['began']>[1]): void {
    const shard = this.#shardOf(groupId)
    if (typeof shard !== 'number') shard.watch.began(groupId, starts)
  }

  noteFailures(groupId: string, id: string, failures: Parameters<GroupWatch['reported']>[2]): void {
    const shard = this.#shardOf(groupId)
    if (typeof shard !== 'number') shard.watch.reported(groupId, id, failures)
  }

  /** Begins to look for the troubles of a group. Null if there is nothing to examine on this broker. */
  examine(groupId: string): Examination | null {
    const shard = this.#shardOf(groupId, true)
    return typeof shard === 'number' ? null : shard.examine(groupId)
  }

  /** The newest one, which may not be committed yet. */
  offsetOf(groupId: string, topic: string, partition: number): CommittedOffset | undefined {
    const shard = this.#shardOf(groupId, true)
    return typeof shard === 'number' ? undefined : shard.offsetOf(groupId, topic, partition)
  }

  /** Whether the group is kept only because there is memory for it (retention.ts). */
  isIdle(groupId: string): boolean {
    const shard = this.#shardOf(groupId, true)
    return typeof shard !== 'number' && shard.isIdle(groupId)
  }

  idleTopicsOf(groupId: string): ReadonlySet<string> {
    const shard = this.#shardOf(groupId, true)
    return typeof shard === 'number' ? new Set() : shard.idleTopicsOf(groupId)
  }

  offsetCountOf(groupId: string): number {
    const shard = this.#shardOf(groupId, true)
    return typeof shard === 'number' ? 0 : shard.offsetCountOf(groupId)
  }

  /** The number of members of a group of any type. */
  sizeOf(groupId: string): number {
    const shard = this.#shardOf(groupId, true)
    if (typeof shard === 'number') return 0
    return shard.assigned.all.get(groupId)?.size ?? shard.group(groupId)?.members.size ?? 0
  }

  /** Returns the group's shard if that shard accepts requests, otherwise the error code. */
  #shardOf(groupId: string, mayBeEmpty = false): GroupShard | number {
    return groupId === '' && !mayBeEmpty && !this.isClosed ? ErrorCode.INVALID_GROUP_ID : this.activeShardOf(groupId)
  }

  /**
   * Like #shardOf, but for requests that only members send. Returns UNKNOWN_MEMBER_ID unless the group is a classic
   * group or an instance of `also`.
   */
  #shardWith(groupId: string, also: typeof CommittingGroup = ConsumerGroup): GroupShard | number {
    const shard = this.#shardOf(groupId)
    if (typeof shard === 'number' || shard.group(groupId)) return shard
    return shard.assigned.all.get(groupId) instanceof also ? shard : ErrorCode.UNKNOWN_MEMBER_ID
  }

  /** Returns the instance id or the client id, followed by a uuid, as in ClassicGroup.generateMemberId. */
  #newMemberId(request: JoinRequest, client: Client): string {
    const hex = Buffer.from(this.#parts.random.uuid(), 'base64url').toString('hex')
    const uuid = [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-')
    return `${request.groupInstanceId ?? client.clientId}-${uuid}`
  }
}
