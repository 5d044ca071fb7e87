// One partition on this broker: its log, and whether the broker leads it, follows it, or neither. On the leader,
// applies the decisions of replication/leader.ts; for followers see following.ts. Wakes waiting requests: Produce when
// the high watermark rises, consumers when there are new readable records, followers after each append, coordinators
// when their records are committed. An idle partition runs no code.

import { strict as assert } from 'node:assert'
import type { RemoteLog } from '../../../protocol/cluster/remote-log.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailedAssertion, MoldauError } from '../../../protocol/failure.ts'
import { producerId } from '../../../protocol/records/batch.ts'
import type { BrokerId, LeaderEpoch, Offset, TopicPartition, Uuid } from '../../../protocol/types.ts'
import type { CopySource, LogVersion } from '../../../replication/gap-rule.ts'
import {
  type Effect,
  hasTooFewWritableReplicas,
  highWatermarkOnceSynced,
  type Input,
  isUnderMinIsr,
  type Leader,
  lead,
  lowWatermark,
  step
} from '../../../replication/leader.ts'
import { type AppendKind, USUAL_RULES, type WriteRules, writeRefusal } from '../../../replication/write-rules.ts'
import type { AppendResult, Log, RemoteEnd } from '../../../storage/log/log.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Traffic } from '../../runtime/load.ts'
import type { Logger } from '../../runtime/logger.ts'
import { PacedWaiters, Waiters } from '../../runtime/waiters.ts'
import { Following } from './following.ts'
import { type IsrProposal, inputOf, type PartitionAnswer } from './isr-updates.ts'
import { OffsetWaiters, type Waiter } from './offset-waiters.ts'
import type { FollowerRole, LeaderRole } from './roles.ts'

export interface PartitionOptions {
  readonly nodeId: number
  readonly topicId: Uuid
  readonly log: Log
  readonly clock: Clock
  /** Monotonic time that does not include pauses of this process. Used to measure the lag of followers. */
  readonly lagMs: () => number
  /** The checkpointed high watermark, or the log start offset if there is no checkpoint. */
  readonly highWatermark: Offset
  readonly logger?: Logger
  readonly onHighWatermark: (partition: Partition) => void
  /** Called before a leader takes the first append of its epoch, or the first after it was read-only. */
  readonly onWritable: (partition: Partition) => void
  /** Called when the log of a follower has to be replaced by an empty one. */
  readonly onOutdated?: (partition: Partition) => void
  /** Called when an invariant of replication is violated. The broker must stop. */
  readonly onFailedAssertion: (error: unknown) => void
  /** Proposes an in-sync set to the controller. Missing on a single broker. */
  readonly proposeIsr?: (
    partition: Partition,
    proposal: IsrProposal,
    answered: (answer: PartitionAnswer) => void
  ) => void
}

/** What the replicas of tiered partitions need of the object store. */
export interface ReplicaStore {
  /** follower.fetch.last.tiered.offset.enable */
  readonly isPreferred: boolean
  /** Reads the end of the partition's remote log. Resolves with null if that fails. */
  readEnd(partition: Partition): Promise<RemoteEnd | null>
  /** Returns whether the log knows the epochs of its remote records. If not, they are read from the store. */
  checkEpochs(partition: Partition): boolean
}

export class Partition {
  readonly topicPartition: TopicPartition
  readonly topicId: Uuid
  readonly log: Log
  /** Counted since this process opened the partition. */
  readonly traffic: Traffic = { bytesIn: 0, bytesOut: 0, requests: 0 }
  readonly #o: PartitionOptions
  #minIsrFor: LeaderRole['minIsrFor'] | null = null
  #leader: Leader | null = null
  #following: Following | null = null
  /** Resolves when a truncation that began in an earlier leader epoch is finished. */
  #settled: Promise<void> = Promise.resolve()
  #isSettled = true
  #leaderEpoch: LeaderEpoch = -1
  #leaderId = -1
  #firstLedEpoch: LeaderEpoch = -1
  /** Kept between two epochs as a follower, so that a copy continues if its leader stays. */
  #copySource: CopySource | null = null
  /** True after a failed assertion. The partition then never leads again in this process. */
  #isHalted = false
  /** The last high watermark that this broker knew. The value is kept while this broker does not lead, so that a later
   *  leadership does not start below it. */
  #highWatermark: Offset
  readonly #committed = new OffsetWaiters()
  readonly #written = new OffsetWaiters()
  readonly #removed = new OffsetWaiters()
  /** Waiting consumers. They are woken when the high watermark, the log start offset or the leadership changes. */
  readonly consumers: PacedWaiters
  /** Waiting followers. They are woken after each append, and when the log start offset or the leadership changes. */
  readonly followers = new Waiters()
  #commitListeners: Set<() => void> | null = null
  #writeRules = USUAL_RULES
  #areReadsPaused = false
  /** Where the log ended after the last call of `onWritable`. */
  writableFromOffset: Offset = 0
  /** True once this process has been in the in-sync set with this log, which proves that the disk was not outdated. */
  wasInSync = false

  constructor(options: PartitionOptions) {
    this.topicPartition = options.log.topicPartition
    this.topicId = options.topicId
    this.log = options.log
    this.log.isLed = false
    this.#o = options
    this.consumers = new PacedWaiters(options.clock)
    this.#highWatermark = this.#withinLog(options.highWatermark)
    this.log.onSynced(syncedEndOffset => {
      if (this.#following) this.#following.synced(syncedEndOffset)
      else this.#step({ kind: 'synced', syncedEndOffset })
    })
    this.log.onRetention = () => this.followers.wake()
    this.log.onWritten(() => {
      if (!this.#written.isEmpty) this.#written.release(this.log.writtenEndOffset)
    })
  }

  /** Only committed records leave the disk. */
  #withinLog(highWatermark: Offset): Offset {
    return Math.max(this.log.localStartOffset, Math.min(highWatermark, this.log.logEndOffset))
  }

  /** The part of the log that is in the object store. It can be newer than the role. */
  get remote(): RemoteLog {
    return this.log.remote
  }

  remoteChanged(remote: RemoteLog): void {
    this.log.remote = remote
    this.#skipMissingRecords()
  }

  /** On the leader, raises the log start offset above the records that neither tier has. */
  #skipMissingRecords(): void {
    const start = Math.min(Math.max(this.log.firstStoredOffset, this.remote.startOffset), this.highWatermark)
    if (this.isLeader && start > this.logStartOffset) this.deleteRecordsBefore(start)
  }

  get writeRules(): WriteRules {
    return this.#writeRules
  }

  set writeRules(rules: WriteRules) {
    const wasReadOnly = this.isReadOnly
    this.#writeRules = rules
    if (wasReadOnly && !this.isReadOnly && this.isLeader) this.#beginWrites()
  }

  get isReadOnly(): boolean {
    return this.#writeRules.readOnlyReason !== null
  }

  #beginWrites(): void {
    this.#o.onWritable(this)
    this.writableFromOffset = this.log.logEndOffset
  }

  /** While this is true, consumers get no records. */
  get areReadsPaused(): boolean {
    return this.#areReadsPaused
  }

  set areReadsPaused(arePaused: boolean) {
    const resumes = this.#areReadsPaused && !arePaused
    this.#areReadsPaused = arePaused
    if (resumes) this.consumers.endWaits()
  }

  get isLeader(): boolean {
    return this.#leader !== null
  }

  get isFollower(): boolean {
    return this.#following !== null
  }

  /** The state of this replica in the current leader epoch, while this broker follows. */
  get following(): Following | null {
    return this.#following
  }

  get leaderEpoch(): LeaderEpoch {
    return this.#leaderEpoch
  }

  /** The leader's node id, or -1 if there is no leader. */
  get leaderId(): number {
    return this.#leaderId
  }

  get highWatermark(): Offset {
    return this.#leader?.highWatermark ?? this.#following?.highWatermark ?? this.#highWatermark
  }

  /** The value that the high watermark will have once this broker has synced all records written so far. */
  get acknowledgedEnd(): Offset {
    return this.#leader ? highWatermarkOnceSynced(this.#leader, this.log.writtenEndOffset) : this.highWatermark
  }

  get lastStableOffset(): Offset {
    return this.log.lastStableOffset(this.highWatermark)
  }

  get logStartOffset(): Offset {
    return this.log.logStartOffset
  }

  get logEndOffset(): Offset {
    return this.log.logEndOffset
  }

  /** Sent to followers with their records. */
  get logVersion(): LogVersion {
    const { endOffset, count } = this.log.removals
    // A read-only copy gets the gaps of its original, which in-sync followers must be able to pass.
    const removalEndOffset = this.isReadOnly ? Math.min(endOffset, this.highWatermark) : endOffset
    return { removalEndOffset, firstLedEpoch: this.#firstLedEpoch, removalCount: count }
  }

  get lowWatermark(): Offset {
    return this.#leader ? lowWatermark(this.#leader) : this.log.logStartOffset
  }

  get hasTooFewReplicas(): boolean {
    return this.#leader !== null && isUnderMinIsr(this.#leader)
  }

  /** Like `hasTooFewReplicas`, but replicas with a full disk do not count, because they cannot accept records. */
  get hasTooFewWritableReplicas(): boolean {
    return this.#leader !== null && hasTooFewWritableReplicas(this.#leader)
  }

  get hasFollowers(): boolean {
    return (this.#leader?.followers.size ?? 0) > 0
  }

  /** The state of the leadership, while this broker leads. */
  get leadership(): Readonly<Leader> | null {
    return this.#leader
  }

  /** Called for each fetch or report of a follower. The follower has synced everything before `from`, and its log
   *  agrees with this log up to there. */
  followerFetched(fetched: Omit<Extract<Input, { kind: 'fetched' }>, 'kind' | 'nowMs'>): void {
    const { by, from, sentEndOffset, logStartOffset, brokerEpoch, takesRecords } = fetched
    const nowMs = this.#o.lagMs()
    this.#step({ kind: 'fetched', by, from, sentEndOffset, logStartOffset, brokerEpoch, takesRecords, nowMs })
    if (!this.#removed.isEmpty) this.#removed.release(this.lowWatermark)
  }

  /** The offset at which the current leader epoch began. Null if this broker is not the leader. */
  get epochStartOffset(): Offset | null {
    return this.#leader?.epochStartOffset ?? null
  }

  /** Resolves when no truncation is in progress. A leadership must not begin before that. */
  get settled(): Promise<void> {
    return this.#following?.settled ?? this.#settled
  }

  /** True if the partition has no leader, and its log will not change until it has one. */
  get awaitsElection(): boolean {
    return this.#leaderId < 0 && this.#isSettled
  }

  #settleAfter(change: Promise<void>): void {
    this.#settled = change
    this.#isSettled = false
    void change.finally(() => {
      if (this.#settled === change) this.#isSettled = true
    })
  }

  /** Changes the log while the partition has no role. The next role waits for this. */
  changeLog<T>(work: (log: Log) => Promise<T>): Promise<T> {
    assert(!this.isLeader && !this.isFollower)
    const done = work(this.log).finally(() => {
      this.#highWatermark = this.#withinLog(this.#highWatermark)
    })
    this.#settleAfter(Promise.allSettled([this.#settled, done]).then(() => {}))
    return done
  }

  /** Begins a leadership, or applies a new in-sync set within the current one. */
  becomeLeader(role: LeaderRole): void {
    assert(role.leaderEpoch >= this.#leaderEpoch, 'leader epochs never decrease')
    if (this.#isHalted) return
    const nowMs = this.#o.lagMs()
    this.#minIsrFor = role.minIsrFor
    if (this.#leader !== null && this.#leaderEpoch === role.leaderEpoch) {
      this.#configureLeader(role.replicaLagTimeMaxMs)
      const { isr, partitionEpoch, replicas, isRecovering = false } = role
      this.#step({ kind: 'isr-decided', isr, partitionEpoch, replicas, isRecovering, nowMs })
      // Fetches must not skip this partition for a follower that has to rejoin the in-sync set.
      this.followers.wakeOutside(isr)
      if (!this.#removed.isEmpty) this.#removed.release(this.lowWatermark)
      // Notify the coordinator of the new in-sync set: a loading coordinator waits for commits only if enough replicas
      // are in sync.
      this.#tellCoordinator()
      return
    }
    const goesOn = this.#leader !== null
    this.#endRole(role.leaderEpoch, this.#o.nodeId)
    if (this.#firstLedEpoch < 0) this.#firstLedEpoch = role.leaderEpoch
    this.#copySource = null
    this.log.epochs.assign(role.leaderEpoch, this.log.logEndOffset)
    // The log start offset of an earlier leader has passed only committed records.
    this.#highWatermark = this.#withinLog(Math.max(this.#highWatermark, this.remote.startOffset))
    this.log.confirmLogStart()
    this.log.isLed = true
    this.#leader = lead({
      nodeId: this.#o.nodeId,
      minInsyncReplicas: role.minIsrFor(this.log.config.minInsyncReplicas),
      logStartOffset: this.log.logStartOffset,
      logEndOffset: this.log.logEndOffset,
      syncedEndOffset: this.log.syncedEndOffset,
      highWatermark: this.#highWatermark,
      nowMs,
      // V8 builds the object several times as fast if no property follows the spread.
      ...role
    })
    // If this broker also led the previous epoch, it still has all appended records and will acknowledge them, so
    // pending Produce requests need not fail.
    if (goesOn) this.#wakeAll()
    else this.#fail(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.#step({ kind: 'synced', syncedEndOffset: this.log.syncedEndOffset })
    this.#skipMissingRecords()
    if (!this.isReadOnly) this.#beginWrites()
  }

  /** Begins to follow another broker. Changes nothing if this broker already follows that broker in this leader
   *  epoch. */
  becomeFollower(
    { leaderId, leaderEpoch, uncleanEpoch = -1, lossEpoch = uncleanEpoch, restoredEnd = 0 }: FollowerRole,
    store: ReplicaStore | null = null
  ): Following {
    assert(leaderEpoch >= this.#leaderEpoch, 'leader epochs never decrease')
    const present = this.#following
    if (present !== null && present.leaderEpoch === leaderEpoch && present.leaderId === leaderId) return present
    this.#endRole(leaderEpoch, leaderId)
    this.log.confirmLogStart()
    const following = new Following({
      log: this.log,
      leaderId,
      leaderEpoch,
      highWatermark: this.#highWatermark,
      uncleanEpoch,
      lossEpoch,
      restoredEnd,
      copySource: this.#copySource,
      logger: this.#o.logger ?? null,
      store: store && { isPreferred: () => store.isPreferred, readEnd: () => store.readEnd(this) },
      onHighWatermark: () => this.#advanced(following.highWatermark),
      onLogStart: () => this.consumers.wake(),
      onOutdated: () => this.#o.onOutdated?.(this),
      onStepFailed: error => this.#stepFailed(error)
    })
    this.#following = following
    this.#fail(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    return following
  }

  /** Stops leading or following the partition. Answers all waiting requests at once. */
  resign(leaderEpoch: LeaderEpoch, leaderId: number, errorCode: number = ErrorCode.NOT_LEADER_OR_FOLLOWER): void {
    this.#endRole(leaderEpoch, leaderId)
    this.#fail(errorCode)
  }

  #endRole(leaderEpoch: LeaderEpoch, leaderId: BrokerId): void {
    this.#highWatermark = this.highWatermark
    if (this.#following) this.#copySource = this.#following.copySource
    this.#leader = null
    this.log.isLed = false
    if (this.#following) {
      this.#settleAfter(this.#following.settled)
      this.#following.end()
      this.#following = null
    }
    this.#leaderEpoch = Math.max(this.#leaderEpoch, leaderEpoch)
    this.#leaderId = leaderId
  }

  /** Called when registrations of brokers have changed. `eligible` contains each broker that may be in an in-sync set,
   *  with its broker epoch. */
  brokersChanged(eligible: ReadonlyMap<number, number>): void {
    this.#step({ kind: 'brokers-changed', eligible, nowMs: this.#o.lagMs() })
    if (!this.#removed.isEmpty) this.#removed.release(this.lowWatermark)
  }

  /** `degraded` are the brokers that the controller keeps out of in-sync sets. */
  degradedChanged(degraded: ReadonlySet<BrokerId>): void {
    if (this.#leader === null || this.#leader.degraded === degraded) return
    this.#step({ kind: 'degraded-changed', degraded })
    this.followers.wake()
    if (!this.#removed.isEmpty) this.#removed.release(this.lowWatermark)
  }

  /** Called when a follower's fetches stop skipping this partition. The last one that skipped it came at `untilMs`. */
  followerIdled(by: BrokerId, untilMs: number): void {
    this.#step({ kind: 'idled', by, untilMs })
  }

  /** Removes followers with too much lag from the in-sync set. */
  tick(): void {
    this.#step({ kind: 'ticked', nowMs: this.#o.lagMs() })
  }

  /** Applies changed topic settings. */
  configured(replicaLagTimeMaxMs: number): void {
    this.#configureLeader(replicaLagTimeMaxMs)
    this.#tellCoordinator()
  }

  #configureLeader(replicaLagTimeMaxMs: number): void {
    const minInsyncReplicas = this.#minIsrFor?.(this.log.config.minInsyncReplicas) ?? 1
    this.#step({ kind: 'configured', minInsyncReplicas, replicaLagTimeMaxMs })
  }

  /** Appends one batch of a client or a coordinator. The batch gets its offsets at once, but its bytes are written to
   *  the file at the end of the turn. */
  appendAsLeader(
    records: Buffer,
    origin: 'client' | 'coordinator',
    isValid = false,
    ignoresSequence = false
  ): AppendResult {
    assert(this.#leader !== null, 'only a leader appends')
    const rules = this.#writeRules
    const refusal = rules === USUAL_RULES ? null : writeRefusal(rules, this.#kindOf(records, origin))
    if (refusal !== null) return { kind: 'refused', recordErrors: [], ...refusal }
    const result = this.log.appendAsLeader(records, {
      leaderEpoch: this.#leaderEpoch,
      origin,
      nowMs: this.#o.clock.nowMs(),
      isValid,
      ignoresSequence,
      takeoverEpoch: rules.takeoverEpoch
    })
    if (result.kind === 'appended') this.#appended(result.bytes)
    return result
  }

  #kindOf(batch: Buffer, origin: 'client' | 'coordinator'): AppendKind {
    if (origin === 'coordinator') return 'continuation'
    const transactionStart = this.log.producers.get(producerId(batch, 0))?.currentTxnFirstOffset ?? -1
    return transactionStart >= 0 ? 'continuation' : 'new'
  }

  /** Appends checked batches that have their offsets and this leader epoch, whatever the write rules say. Throws
   *  ERR_LOG_OFFLINE. */
  appendWithOffsets(records: Buffer): void {
    assert(this.#leader !== null, 'only a leader appends')
    try {
      this.log.noteDiskUse(records.length)
      this.log.appendAsFollower(records, this.#leaderEpoch, true)
    } finally {
      this.#appended(records.length)
    }
  }

  #appended(bytes: number): void {
    this.traffic.bytesIn += bytes
    this.traffic.requests++
    this.#step({ kind: 'appended', logEndOffset: this.log.logEndOffset })
    this.followers.wake()
  }

  /** Calls back when the high watermark reaches `endOffset`, or with an error if the high watermark can no longer reach
   *  that offset on this broker. */
  whenCommitted(endOffset: Offset, waiter: Waiter): void {
    if (this.#leader === null) waiter.done(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    else if (this.log.isOffline) waiter.done(ErrorCode.KAFKA_STORAGE_ERROR)
    else if (endOffset <= this.highWatermark) waiter.done(ErrorCode.NONE)
    else this.#committed.add(endOffset, waiter)
  }

  /** Like `whenCommitted`, but for acks=1: calls back once the bytes are written to the file, even if they are not
   *  synced yet. */
  whenWritten(endOffset: Offset, waiter: Waiter): void {
    if (this.log.isOffline) waiter.done(ErrorCode.KAFKA_STORAGE_ERROR)
    else if (endOffset <= this.log.writtenEndOffset) waiter.done(ErrorCode.NONE)
    else this.#written.add(endOffset, waiter)
  }

  /** DeleteRecords: calls back once the logs of all live replicas begin at `offset` or later. */
  whenRemoved(offset: Offset, waiter: Waiter): void {
    if (this.#leader === null) waiter.done(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    else if (this.lowWatermark >= offset) waiter.done(ErrorCode.NONE)
    else this.#removed.add(offset, waiter)
  }

  /** DeleteRecords: everything below `offset` may be deleted. Throws ERR_OUT_OF_RANGE above the high watermark. */
  deleteRecordsBefore(offset: Offset): void {
    if (offset < 0 || offset > this.highWatermark) {
      throw new MoldauError('ERR_OUT_OF_RANGE', `offset ${offset} is above the high watermark ${this.highWatermark}`)
    }
    this.log.advanceLogStartOffset(offset)
    this.#step({ kind: 'start-offset', logStartOffset: this.log.logStartOffset })
    this.#wakeAll()
  }

  /** Called when the log has failed. The log stays offline until a new leader epoch (storage/README.md, rule 1), and
   *  waiting requests are answered with an error. */
  storageFailed(): void {
    this.#following?.storageFailed()
    this.#fail(ErrorCode.KAFKA_STORAGE_ERROR)
  }

  // The interface of the log for a coordinator (broker/coordination/shard.ts).

  /** Appends a batch of the coordinator. Throws a MoldauError if that is not possible. */
  append(batch: Buffer): Offset {
    if (this.#leader === null) throw new MoldauError('ERR_NOT_LEADER', `this broker is not the leader of ${this}`)
    const result = this.appendAsLeader(batch, 'coordinator')
    if (result.kind === 'refused') {
      throw new MoldauError('ERR_LOG_OFFLINE', `${this} rejected records: ${result.errorMessage ?? result.errorCode}`)
    }
    return this.log.logEndOffset
  }

  onHighWatermark(listener: () => void): () => void {
    this.#commitListeners ??= new Set()
    this.#commitListeners.add(listener)
    return () => this.#commitListeners?.delete(listener)
  }

  toString(): string {
    return this.log.name
  }

  #step(input: Input): void {
    const leader = this.#leader
    if (leader === null) return
    let effects: Effect[]
    try {
      effects = step(leader, input)
    } catch (error) {
      this.#stepFailed(error)
      throw error
    }
    for (const effect of effects) {
      if (effect.kind === 'advance-high-watermark') this.#advanced(effect.to)
      else this.#propose(leader, effect)
    }
  }

  /** A step changes its state before it checks the invariants, and the caller may be a request handler or a fetch loop
   *  that survives errors. So the role ends here, with the last high watermark that has passed the checks. */
  #stepFailed(error: unknown): void {
    if (!isFailedAssertion(error)) return
    const highWatermark = this.#highWatermark
    this.#isHalted = true
    this.#endRole(this.#leaderEpoch, -1)
    this.#highWatermark = highWatermark
    this.#o.onFailedAssertion(error)
    this.#fail(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }

  #propose(leader: Leader, proposal: IsrProposal): void {
    this.#o.proposeIsr?.(this, proposal, answer => {
      const input = inputOf(proposal, answer, this.#o.lagMs())
      if (this.#leader === leader && input !== null) this.#step(input)
    })
  }

  #advanced(to: Offset): void {
    this.#highWatermark = to
    // Frees the state of ended transactions. Fetches free that state too, but a follower may never serve a fetch.
    this.log.forgetEndedTransactions(to)
    this.#committed.release(to)
    this.#tellCoordinator()
    this.consumers.moved(to)
    this.#o.onHighWatermark(this)
  }

  #tellCoordinator(): void {
    if (this.#commitListeners !== null) for (const listener of this.#commitListeners) listener()
  }

  #fail(errorCode: number): void {
    this.#committed.fail(errorCode)
    this.#written.fail(errorCode)
    this.#removed.fail(errorCode)
    this.#wakeAll()
  }

  #wakeAll(): void {
    this.consumers.wake()
    this.followers.wake()
  }
}
