// The groups of one partition of __consumer_offsets. On the leader, this class runs the groups' steps and decisions,
// and answers requests. coordination/shard.ts loads the state and appends the records.

import type { SoftDeletedPositions } from '../../protocol/calls/undelete.ts'
import type { Marker } from '../../protocol/cluster/marker.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { groupedBy } from '../../protocol/grouped.ts'
import type { MemoryLimit } from '../../protocol/memory-limit.ts'
import type { Offset, Uuid } from '../../protocol/types.ts'
import { expiryMs, latestMs } from '../../storage/files/storage-clock.ts'
import { type Outcome, refuse } from '../coordination/pending-writes.ts'
import { type Load, Shard, type ShardParts } from '../coordination/shard.ts'
import { checkMemberCommit, checkMemberFetch, checkMemberTransaction, seek } from './assigned/commits.ts'
import { Refusal } from './assigned/context.ts'
import { CommittingGroup } from './assigned/group.ts'
import { AssignedGroups, type Surroundings } from './assigned/groups.ts'
import { AfterSeek, type AfterSeekParts } from './classic/after-seek.ts'
import { type ClassicGroup, hasPendingSeek, type Now, type Token } from './classic/group.ts'
import { LiveGroups } from './classic/live-groups.ts'
import type { HeartbeatResponse, Input } from './classic/step-context.ts'
import { ConsumerGroup } from './consumer/group.ts'
import { type DescribedGroup, describeGroup, type ListedGroup, listGroups } from './describe.ts'
import type { IdleGroup } from './eviction.ts'
import { KafkajsGroups } from './kafkajs-groups.ts'
import {
  type AgedOffset,
  checkCommit,
  checkTransactionalCommit,
  type Decision,
  type DeletedTopic,
  type DeletedTopicId,
  type DeleteRequest,
  decideCommit,
  decideDelete,
  type FetchedTopic,
  fetchOffsets,
  isRead,
  isSeek,
  offsetsOfDeleted,
  offsetTombstone,
  type TopicCodes
} from './offsets.ts'
import { OffsetRetention } from './retention.ts'
import { ShareGroup } from './share/group.ts'
import { isSoftDeletedName, offsetMoves, softDeletedName } from './soft-deleted-offsets.ts'
import { StalePositions } from './stale-positions.ts'
import { withdrawalAsStart } from './start-offsets.ts'
import { batchOf, type GroupChange, inTransaction, type Producer } from './state/changes.ts'
import { EXCESS, GroupMemory, pendingBytes } from './state/memory.ts'
import { type CommitRequest, type FetchRequest, isFromOutside } from './state/offset-requests.ts'
import type { CommittedOffset } from './state/records.ts'
import { type GroupRecord, groupTypeOf } from './state/records.ts'
import type { GroupSettings } from './state/settings.ts'
import { GroupsState } from './state/state.ts'
import { storedGroups } from './state/stored-state.ts'
import { StreamsGroup } from './streams/group.ts'
import { Examination } from './troubles/examination.ts'
import { readsTopics } from './troubles/members.ts'
import { GroupWatch, type WatchParts } from './troubles/watch.ts'

export interface GroupShardParts extends ShardParts, AfterSeekParts, Pick<WatchParts, 'evidence' | 'localBounds'> {
  readonly settings: GroupSettings
  readonly surroundings: Surroundings
  readonly limit: MemoryLimit
  beforeGrowth(bytes: number): void
}

/** The maximum number of tombstones in one batch. This limit keeps a batch far below max.message.bytes. */
const TOMBSTONES_PER_BATCH = 2_000
/** The number of groups, and the number of records, that the shard processes before it yields to the event loop. */
const GROUPS_PER_SLICE = 256
const RECORDS_PER_SLICE = 1_000
/** A no-op record: a tombstone for an offset that cannot exist, because no topic has an empty name. */
const NO_CHANGE = offsetTombstone('', '', 0)
const CLASSES = { consumer: ConsumerGroup, share: ShareGroup, streams: StreamsGroup }

const latestOf = (aged: readonly AgedOffset[]): number => aged.reduce((max, each) => Math.max(max, each.sinceMs), 0)

export class GroupShard extends Shard<GroupChange> {
  assigned: AssignedGroups
  readonly watch: GroupWatch
  readonly #parts: GroupShardParts
  readonly #state: GroupsState
  readonly #afterSeek: AfterSeek
  readonly kafkajs: KafkajsGroups
  readonly stalePositions = new StalePositions({ live: () => this.#live, assigned: () => this.assigned })
  #live: LiveGroups
  /** Topics that were deleted while the state was loading. */
  readonly #toForget: DeletedTopicId[] = []
  /** The log end offset after the last move of offsets. */
  #movedUpto: Offset = 0
  readonly #movedGroups = new Set<string>()
  #movesAfterMarker = false
  readonly #retention: OffsetRetention

  constructor(parts: GroupShardParts) {
    const state = new GroupsState(new GroupMemory(parts.limit, parts.beforeGrowth))
    super(parts, state, storedGroups(state))
    this.#parts = parts
    this.#state = state
    this.#retention = new OffsetRetention({
      ...parts,
      state,
      topics: parts.surroundings.topics,
      expiryMs: () => expiryMs(parts.clock),
      latestMs: () => latestMs(parts.clock)
    })
    this.watch = new GroupWatch({
      ...parts,
      state,
      topics: parts.surroundings.topics,
      nowMs: () => parts.clock.nowMs(),
      append: (groupId, records) => {
        if (this.status === 'active' && this.#refusalOf(groupId, records) === null) void this.#appendAll(records)
      }
    })
    this.#afterSeek = new AfterSeek(state, parts)
    this.#live = this.#newLive()
    this.assigned = this.#newAssigned()
    this.kafkajs = new KafkajsGroups({
      state,
      topics: parts.surroundings.topics,
      live: () => this.#live,
      assigned: () => this.assigned.all,
      stalePositions: this.stalePositions,
      now: () => this.#now(),
      append: (groupId, records) => {
        if (this.#refusalOf(groupId, records) === null) void this.#appendAll(records)
      }
    })
  }

  override close(errorCode: number): void {
    super.close(errorCode)
    this.#afterSeek.close()
    this.#state.memory.release()
  }

  /** Runs a step of one group. The response comes from this step or from a later one. */
  ask<T extends object>(groupId: string, makeInput: (token: Token) => Input): T | Promise<T> {
    return this.#live.ask(groupId, makeInput)
  }

  /** Whether there is memory for what the input of `ask` would add to the group. */
  admits(groupId: string, makeInput: (token: Token) => Input): boolean {
    return this.#live.admits(groupId, makeInput(0))
  }

  group(groupId: string): ClassicGroup | undefined {
    return this.#live.get(groupId)
  }

  commitOffsets(request: CommitRequest, apiVersion: number): Promise<Outcome<TopicCodes[]>> {
    const { clock, settings } = this.#parts
    const { groupId, memberId } = request
    const group = this.#live.get(groupId)
    this.watch.heardFrom(groupId, memberId)
    const decision = decideCommit(request, latestMs(clock), settings.offsetMetadataMax)
    if (this.#refusalOf(groupId, decision.records) !== null) return refuse(ErrorCode.INVALID_COMMIT_OFFSET_SIZE)
    if (request.removeMembers && isFromOutside(request)) this.watch.committing(group, request)
    if (group && isSeek(group, request, this.#state.metadata.get(groupId))) return this.#seek(groupId, decision)
    const assigned = this.assigned.all.get(groupId)
    if (request.removeMembers && assigned instanceof CommittingGroup && assigned.size > 0 && isFromOutside(request)) {
      return this.#seekAssigned(assigned, decision)
    }
    const refused = assigned
      ? checkMemberCommit(assigned, request, apiVersion)
      : checkCommit(group, request, apiVersion, this.#state.hasOffsets(groupId))
    if (refused !== ErrorCode.NONE) return refuse(refused)
    this.watch.committing(assigned ?? group, request)
    for (const { name } of request.topics) this.kafkajs.resolveDeferredStart(groupId, name)
    if (group) this.#live.run(group, { kind: 'committed-offsets', memberId })
    // Only a classic group forgets its starts with its members.
    if (isFromOutside(request) || assigned) return this.write(() => decision)
    return this.write(() => ({
      ...decision,
      records: decision.records.map(each => withdrawalAsStart(this.#state, each))
    }))
  }

  /** Members are no obstacle unless they subscribe to one of the topics, as for the deletion of offsets. */
  commitBesideMembers(request: CommitRequest, apiVersion: number): Promise<Outcome<TopicCodes[]>> {
    const { clock, settings } = this.#parts
    const { groupId, topics } = request
    const assigned = this.assigned.all.get(groupId)
    const group = assigned instanceof CommittingGroup ? assigned : this.#live.get(groupId)
    if (!group || topics.some(each => isRead(group, each.name))) return this.commitOffsets(request, apiVersion)
    const decision = decideCommit(request, latestMs(clock), settings.offsetMetadataMax)
    if (this.#refusalOf(groupId, decision.records) !== null) return refuse(ErrorCode.INVALID_COMMIT_OFFSET_SIZE)
    return this.write(() => decision)
  }

  commitInTransaction(request: CommitRequest, producer: Producer, apiVersion: number): Promise<Outcome<TopicCodes[]>> {
    const { clock, settings } = this.#parts
    const { groupId } = request
    const assigned = this.assigned.all.get(groupId)
    const refused = assigned
      ? checkMemberTransaction(assigned, request, apiVersion)
      : checkTransactionalCommit(this.#live.get(groupId), request, apiVersion, this.#state.hasOffsets(groupId))
    if (refused !== ErrorCode.NONE) return refuse(refused)
    const { records, response } = decideCommit(request, latestMs(clock), settings.offsetMetadataMax)
    const bytes = records.reduce((sum, each) => sum + (each.kind === 'offset' ? pendingBytes(each) : 0), 0)
    // A running application needs this memory again for each transaction, and frees it at the end.
    const refusal = this.#state.memory.refusalOf(groupId, bytes, EXCESS) ?? this.#refusalOf(groupId, records)
    if (refusal !== null) return refuse(ErrorCode.INVALID_COMMIT_OFFSET_SIZE)
    if (!isFromOutside(request)) this.watch.committing(assigned ?? this.#live.get(groupId), request)
    return this.write(() => ({ records: inTransaction(records, producer), response }))
  }

  endTransaction(marker: Marker): Promise<Outcome<null>> {
    const written = this.write(() => ({ records: [{ kind: 'marker', ...marker }], response: null }))
    if (this.#movesAfterMarker) this.moveOffsets()
    return written
  }

  async #seek(groupId: string, { records, response }: Decision<TopicCodes[]>): Promise<Outcome<TopicCodes[]>> {
    // With too few in-sync replicas, the new offsets cannot be committed. Refuse the seek before any member is removed.
    if (this.log.hasTooFewReplicas) return refuse(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    if (records.length === 0) return { errorCode: ErrorCode.NONE, response }
    const makeInput = (token: Token): Input => ({ kind: 'seek', token, offsets: records })
    const { errorCode } = await this.#live.ask<HeartbeatResponse>(groupId, makeInput)
    return errorCode === ErrorCode.NONE ? { errorCode, response } : refuse(errorCode)
  }

  async #seekAssigned(
    group: CommittingGroup,
    { records, response }: Decision<TopicCodes[]>
  ): Promise<Outcome<TopicCodes[]>> {
    const result = records.length > 0 && (await this.assigned.run(group, (_, context) => seek(group, context, records)))
    return result instanceof Refusal ? refuse(result.errorCode) : { errorCode: ErrorCode.NONE, response }
  }

  /** Answers OffsetFetch. Waits until pending records are committed if the client requires stable offsets, or if a seek
   *  is pending. Below min.insync.replicas, waits only if a transaction marker is pending, because consumers may
   *  already see that transaction's records. If there is no need to wait, returns the offsets that are committed
   *  now. */
  fetchOffsets(request: FetchRequest): Promise<Outcome<FetchedTopic[]>> {
    const { requireStable, groupId } = request
    const group = this.#live.get(groupId)
    const assigned = this.assigned.all.get(groupId)
    const refused = assigned ? checkMemberFetch(assigned, request) : ErrorCode.NONE
    if (refused !== ErrorCode.NONE) return refuse(refused)
    const newest = (): FetchedTopic[] => fetchOffsets(this.#state, this.#state.offsets.get(groupId), request)
    if (requireStable && this.log.hasReplicatedTransactions) {
      // Confirm the leadership by committing a no-op record, which a stale coordinator cannot do. A stale coordinator
      // would otherwise return old offsets, and a transactional application would process records twice.
      if (this.log.hasTooFewReplicas) return refuse(ErrorCode.NOT_COORDINATOR)
      return this.submit(() => ({ records: [NO_CHANGE], response: newest() }), ErrorCode.NOT_COORDINATOR)
    }
    // Without the offsets of an undeleted topic, a consumer would apply its reset policy.
    if (this.#movedUpto > this.log.highWatermark && this.#movedGroups.has(groupId))
      return this.submit(() => ({ records: [], response: newest() }), ErrorCode.NOT_COORDINATOR)
    const mustWait = requireStable || (group !== undefined && hasPendingSeek(group))
    if (mustWait && (!this.log.hasTooFewReplicas || this.#state.hasUncommittedMarker(groupId))) {
      // Fail with NOT_COORDINATOR, because consumers before Kafka 3.9 do not expect COORDINATOR_NOT_AVAILABLE in an
      // OffsetFetch response (GroupCoordinatorService.java, handleOffsetFetchException).
      return this.submit(() => ({ records: [], response: newest() }), ErrorCode.NOT_COORDINATOR)
    }
    if (this.status !== 'active') return refuse(ErrorCode.NOT_COORDINATOR)
    const committed = this.#state.committedOffsets(groupId, this.log.highWatermark)
    return Promise.resolve({ errorCode: ErrorCode.NONE, response: fetchOffsets(this.#state, committed, request) })
  }

  offsetOf(groupId: string, topic: string, partition: number): CommittedOffset | undefined {
    return this.#state.offset(groupId, topic, partition)
  }

  /** The offsets of share groups are left out, because the share coordinator has them. */
  readersOfSoftDeleted(topicId: Uuid): SoftDeletedPositions[] {
    const readers: SoftDeletedPositions[] = []
    for (const [groupId, group] of this.assigned.all)
      if (group instanceof ShareGroup && group.initialized.has(topicId))
        readers.push({ groupId, isShare: true, offsets: [] })
    for (const [groupId, topics] of this.#state.offsets) {
      const offsets = Array.from(topics.get(softDeletedName(topicId)) ?? [], ([partition, { offset }]) => ({
        partition,
        offset
      }))
      if (offsets.length > 0) readers.push({ groupId, isShare: false, offsets })
    }
    return readers
  }

  hasSoftDeletedOffsets(groupId: string): boolean {
    return [...(this.#state.offsets.get(groupId)?.keys() ?? [])].some(isSoftDeletedName)
  }

  offsetCountOf(groupId: string): number {
    let count = 0
    for (const { size } of this.#state.offsets.get(groupId)?.values() ?? []) count += size
    return count
  }

  deleteOffsets(request: DeleteRequest): Promise<Outcome<{ errorCode: number; topics: DeletedTopic[] }>> {
    return this.write(() => decideDelete(this.#state, this.#committing(request.groupId), request))
  }

  /** Writes tombstones for all data of a group. Only a group without members can be deleted. */
  async deleteGroup(groupId: string): Promise<number> {
    const assigned = this.assigned.all.get(groupId)
    if (assigned?.beforeDeletion && assigned.size === 0) {
      const errorCode = await assigned.beforeDeletion(this.assigned.jobOf(assigned))
      if (errorCode !== ErrorCode.NONE) return errorCode
      if (this.assigned.all.get(groupId) !== assigned) return ErrorCode.NOT_COORDINATOR
    }
    const group = assigned ?? this.#live.get(groupId)
    const isKnown = this.#state.metadata.has(groupId) || this.#state.hasOffsets(groupId)
    if (!group && !isKnown) return ErrorCode.GROUP_ID_NOT_FOUND
    if (group && group.state !== 'Empty') return ErrorCode.NON_EMPTY_GROUP
    const offsets = [...this.#state.offsetsOf(groupId), ...this.#state.pending.of(groupId)]
    const records = offsets.map(({ topic, partition }) => offsetTombstone(groupId, topic, partition))
    return this.#bury(records, groupId)
  }

  describe(groupId: string, apiVersion: number): DescribedGroup {
    return describeGroup(this.#state, this.#live.get(groupId), groupId, apiVersion)
  }

  /** Null if there is no such group, if it is idle, or if it does not read topics with committed offsets. */
  examine(groupId: string): Examination | null {
    if (this.isIdle(groupId)) return null
    const group = this.assigned.all.get(groupId) ?? this.#live.get(groupId)
    const exists = group !== undefined || this.#state.hasOffsets(groupId)
    return exists && readsTopics(group) ? new Examination(groupId, group, this.watch, this.idleTopicsOf(groupId)) : null
  }

  list(filters: { statesFilter: readonly string[]; typesFilter: readonly string[] }): ListedGroup[] {
    return listGroups(this.#state, this.#live.all, this.assigned.all.values(), filters)
  }

  /** Deletes the committed offsets of deleted topics, including offsets that have no topic id. */
  async forgetTopics(topics: readonly DeletedTopicId[]): Promise<void> {
    if (this.status === 'loading') this.#toForget.push(...topics)
    if (this.status !== 'active') return
    for (const group of this.assigned.all.values())
      void this.assigned.run(group, (_, context) => group.topicsMayBeGone(context))
    await this.#appendAll(offsetsOfDeleted(this.#state, topics))
  }

  moveOffsets(deletedIds: ReadonlyMap<string, Uuid> = new Map()): void {
    if (this.status !== 'active') return
    const { topics } = this.#parts.surroundings
    const { records, awaitsMarker } = offsetMoves(this.#state, topics, deletedIds)
    this.#movesAfterMarker = awaitsMarker
    if (records.length === 0) return
    // The removals come first in the log, so that every coordinator that has the moved offsets refuses stale commits.
    const takenOver = records.filter(({ value }) => value !== null && topics.hasTakenOverName(value.topicId))
    for (const [group, moves] of groupedBy(takenOver, each => each.group))
      for (const topic of new Set(moves.map(each => each.topic))) this.stalePositions.removeReaders(group, topic)
    if (this.#movedUpto <= this.log.highWatermark) this.#movedGroups.clear()
    for (const { group } of records) this.#movedGroups.add(group)
    void this.#appendAll(records)
    this.#movedUpto = this.log.logEndOffset
  }

  /** Deletes expired offsets, and deletes groups that have no data left. */
  expire(): Promise<void> {
    return this.#eachCommitting(groupId =>
      this.#deleteAged(groupId, this.#retention.check(groupId, this.#committing(groupId)))
    )
  }

  get usedBytes(): number {
    return this.#state.memory.bytes
  }

  idleTopicsOf(groupId: string): ReadonlySet<string> {
    return this.#retention.idleTopics(groupId, this.#committing(groupId))
  }

  /** Whether the group has no members, and only idle offsets. */
  isIdle(groupId: string): boolean {
    const topics = this.#state.offsets.get(groupId)
    return topics !== undefined && this.#isUnused(groupId) && this.idleTopicsOf(groupId).size === topics.size
  }

  async idleGroups(): Promise<IdleGroup[]> {
    const idle: IdleGroup[] = []
    await this.#eachCommitting(groupId => {
      const aged = this.#retention.aged(groupId, this.#committing(groupId))
      if (aged.length > 0) idle.push({ groupId, sinceMs: latestOf(aged) })
    })
    return idle
  }

  evict(groupId: string): number {
    const aged = this.status === 'active' ? this.#retention.aged(groupId, this.#committing(groupId)) : []
    if (aged.length === 0) return 0
    const before = this.usedBytes
    void this.#deleteAged(groupId, aged)
    // Tombstones are applied when they are appended, so nothing is freed if the append has failed.
    const freed = before - this.usedBytes
    const about = { groupId, offsets: aged.length, idleSinceMs: latestOf(aged) }
    if (freed > 0) this.#parts.logger.warn(about, 'idle-offsets-evicted')
    return freed
  }

  /** Yields to the event loop every few hundred groups. */
  async #eachCommitting(visit: (groupId: string) => unknown): Promise<void> {
    let inSlice = 0
    for (const groupId of new Set([...this.#state.groupIds(), ...this.assigned.all.keys()])) {
      if (this.status !== 'active') return
      // A share group has no offsets here, and stays until it is deleted.
      if (this.assigned.all.get(groupId)?.type === 'share') continue
      await visit(groupId)
      if (++inSlice % GROUPS_PER_SLICE === 0) await new Promise<void>(resolve => this.#parts.clock.endOfTurn(resolve))
    }
  }

  #deleteAged(groupId: string, aged: readonly AgedOffset[]): Promise<number> {
    const records = aged.map(({ topic, partition }) => offsetTombstone(groupId, topic, partition))
    const isOver = aged.length === this.offsetCountOf(groupId) && this.#isUnused(groupId)
    return isOver ? this.#bury(records, groupId) : this.#appendAll(records)
  }

  #isUnused(groupId: string): boolean {
    const group = this.#committing(groupId)
    if (this.#state.pending.hasGroup(groupId)) return false
    return !group || (group.state === 'Empty' && !this.#live.get(groupId)?.pendingJoins.size)
  }

  #committing(groupId: string): ClassicGroup | CommittingGroup | undefined {
    const assigned = this.assigned.all.get(groupId)
    return assigned instanceof CommittingGroup ? assigned : this.#live.get(groupId)
  }

  #newAssigned(): AssignedGroups {
    const { index, logger, clock, surroundings } = this.#parts
    return new AssignedGroups({
      partition: index,
      logger,
      clock,
      surroundings,
      now: () => this.#now(),
      removing: (group, memberId) => this.watch.removing(group, memberId, this.awakeMs()),
      highWatermark: () => this.log.highWatermark,
      memory: this.#state.memory,
      append: (groupId, records) => this.#append(groupId, records),
      committed: async () => (await this.write(() => ({ records: [], response: null }))).errorCode,
      classic: groupId => this.#live.get(groupId) ?? (this.#state.hasOffsets(groupId) ? null : undefined),
      classicChanged: groupId => this.#live.reload(groupId),
      reschedule: () => this.schedule()
    })
  }

  /** Returns why there is no memory for these records of a group, or null. */
  #refusalOf(groupId: string, records: readonly GroupRecord[], excess = 1): string | null {
    return this.#state.memory.refusalOf(groupId, this.#state.growthOf(groupId, records), excess)
  }

  #append(groupId: string, records: readonly GroupRecord[]): Offset | Refusal {
    if (this.log.hasTooFewReplicas) return new Refusal(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    // While partitions move between members, records grow and shrink again. That must go on when new members are
    // refused already.
    const known = this.#state.assigned.get(groupId)
    const addsRecords = records.some(each => each.kind === 'assigned' && each.value !== null && !known?.has(each.key))
    const refusal = this.#refusalOf(groupId, records, addsRecords ? 1 : EXCESS)
    if (refusal !== null) return new Refusal(ErrorCode.GROUP_MAX_SIZE_REACHED, refusal)
    const before = this.log.logEndOffset
    void this.submit(() => ({ records, response: null }))
    if (this.log.logEndOffset > before) return this.log.logEndOffset
    const { length } = this.encode(records)
    if (length <= this.#parts.surroundings.broker.get('message.max.bytes'))
      return new Refusal(ErrorCode.NOT_COORDINATOR)
    const message = `the group update is too large (${length} bytes): raise max.message.bytes of __consumer_offsets`
    return new Refusal(ErrorCode.UNKNOWN_SERVER_ERROR, message)
  }

  #newLive(): LiveGroups {
    return new LiveGroups({
      partition: this.#parts.index,
      logger: this.#parts.logger,
      settings: this.#parts.settings,
      memory: this.#state.memory,
      now: () => this.#now(),
      beforeStep: (group, input, now) => this.watch.beforeStep(group, input, now.monotonicMs),
      stored: groupId => this.#state.metadata.get(groupId),
      store: async (groupId, value, offsets) => {
        this.kafkajs.beforeGeneration(groupId, value)
        const records: GroupRecord[] = [...offsets, { kind: 'group', group: groupId, value }]
        return (await this.write(() => ({ records, response: null }))).errorCode
      },
      reschedule: () => this.schedule()
    })
  }

  protected override async prepare(): Promise<void> {
    const { leadership } = this
    const { clock } = this.#parts
    for (const [groupId, stored] of this.#state.metadata) {
      if (leadership !== this.leadership) return
      if (this.#state.assigned.has(groupId)) continue
      this.#live.add(groupId, stored)
      if (this.#live.size % GROUPS_PER_SLICE === 0) await new Promise<void>(resolve => clock.endOfTurn(resolve))
    }
    let inSlice = 0
    for (const [groupId, records] of this.#state.assigned) {
      if (leadership !== this.leadership) return
      const type = groupTypeOf(records.keys())
      if (type) this.assigned.add(new CLASSES[type](groupId), records, this.log.logEndOffset)
      inSlice += records.size
      if (inSlice < RECORDS_PER_SLICE) continue
      inSlice = 0
      await new Promise<void>(resolve => clock.endOfTurn(resolve))
    }
  }

  protected activated(load: Load | null): void {
    const { logger, index } = this.#parts
    this.watch.loadedAtMs = this.#parts.clock.nowMs()
    this.assigned.start()
    this.#live.start()
    this.moveOffsets()
    if (this.#toForget.length > 0) void this.forgetTopics(this.#toForget.splice(0))
    if (load)
      logger.info({ partition: index, groups: this.#live.size + this.assigned.all.size, ...load }, 'groups-loaded')
  }

  protected resigned(errorCode: number): void {
    this.#toForget.length = 0
    this.#movedUpto = 0
    for (const { groupId } of this.list({ statesFilter: [], typesFilter: [] })) this.#parts.evidence.forget(groupId)
    this.assigned.close()
    this.assigned = this.#newAssigned()
    this.#live.close(errorCode)
    this.#live = this.#newLive()
  }

  protected encode(changes: readonly GroupChange[]): Buffer {
    return batchOf(changes, this.log.leaderEpoch, this.#parts.clock.nowMs())
  }

  protected get earliestMs(): number {
    return Math.min(this.#live.earliestMs, this.assigned.earliestMs)
  }

  protected judge(nowMs: number): void {
    this.#live.judge(nowMs)
    this.assigned.judge(nowMs)
  }

  #now(): Now {
    return { wallMs: latestMs(this.#parts.clock), monotonicMs: this.awakeMs() }
  }

  /** Writes tombstones for the offsets in batches, and then a tombstone for the group itself. */
  #bury(offsets: readonly GroupRecord[], groupId: string): Promise<number> {
    const own: GroupRecord[] = this.#state.metadata.has(groupId) ? [{ kind: 'group', group: groupId, value: null }] : []
    this.#parts.evidence.forget(groupId)
    const done = this.#appendAll([...offsets, ...own])
    // Tombstones are applied when they are appended. If the metadata still exists, the append has failed.
    if (!this.#state.metadata.has(groupId)) this.#live.remove(groupId)
    const assigned = this.assigned.all.get(groupId)
    if (!assigned) return done
    return Promise.all([done, this.assigned.run(assigned, () => assigned.erase())]).then(([errorCode, erased]) =>
      erased instanceof Refusal ? erased.errorCode : errorCode
    )
  }

  async #appendAll(records: readonly GroupRecord[]): Promise<number> {
    const outcomes: Promise<Outcome<null>>[] = []
    for (let i = 0; i < records.length; i += TOMBSTONES_PER_BATCH) {
      const batch = records.slice(i, i + TOMBSTONES_PER_BATCH)
      outcomes.push(this.submit(() => ({ records: batch, response: null })))
    }
    const failed = (await Promise.all(outcomes)).find(({ errorCode }) => errorCode !== ErrorCode.NONE)
    return failed?.errorCode ?? ErrorCode.NONE
  }
}
