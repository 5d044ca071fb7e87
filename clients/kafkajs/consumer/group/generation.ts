// What a member owns from one join to the next: its partitions, their commits, and the heartbeats. A classic member
// joins at each rebalance. With KIP-848, partitions come and go, and a member joins again only if it was removed.
import type { TopicOffsets } from 'kafkajs'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { flatten, keyOf } from '../../../cluster/by-topic.ts'
import type { Coordinator } from '../../../cluster/coordinator.ts'
import { pause } from '../../../cluster/pause.ts'
import { ignore, Latch, pauseMsAfter } from '../../../cluster/waiting.ts'
import type { Failure } from '../../errors.ts'
import { errorOf, means } from '../../errors.ts'
import type { MemberIdentity } from '../../siblings.ts'
import { realTimers } from '../real-timers.ts'
import type { RunSettings } from '../settings.ts'
import type { AssignedPartition } from './assigned-partition.ts'
import { Commits } from './commits.ts'
import { releasedClaim, stoppedClaim } from './former-claims.ts'
import { Heartbeats } from './heartbeats.ts'
import { requiresRejoin, type Session } from './membership.ts'
import type { Positions } from './positions.ts'

/** The start of a generation waits for this many attempts, about a second, for partitions without a leader. */
const START_ATTEMPTS = 9
/** The shortest time between two automatic commits. A commit costs the broker as much as a small send and its fetch. */
const AUTO_COMMIT_MS = 50
/** While handlers run, finished records are committed at this interval, unless `autoCommitInterval` is set. */
const PROGRESS_COMMIT_MS = 1000
/** A third of the shortest `offsets.retention.minutes`. */
const RENEWAL_MS = 20_000

export interface GenerationOwner {
  readonly settings: RunSettings
  readonly coordinator: Coordinator
  readonly positions: Positions
  readonly isIdle: boolean
  /** True if the application has stopped the member, and nothing has failed. */
  readonly isStopped: boolean
  onLocated(partition: AssignedPartition): void
  onHeartbeat(): void
  /** Ends the member. */
  fail(error: Failure): void
}

export class Generation {
  readonly session: Session
  partitions: readonly AssignedPartition[] = []
  readonly byKey = new Map<string, AssignedPartition>()
  /** With KIP-848, a member that stops gives up each partition as soon as it can. */
  isLeaving = false
  /** True once the member has its first partitions, or has stopped waiting for them. */
  hasStarted = false
  /** Stands for the commit or heartbeat that the application awaits. Another object after each response. */
  applicationRequest: object | undefined
  /** The partitions that were given up because the generation ended, and not because the coordinator asked for them. */
  readonly heldToEnd: AssignedPartition[] = []
  readonly commits: Commits
  readonly heartbeats: Heartbeats
  /** The error that requires the member to join again. */
  rejoinCause: Failure | undefined
  readonly #owner: GenerationOwner
  readonly #ending = new Latch()
  /** Set while positions are being looked up. */
  #locating: Latch | undefined
  /** The error that says that the member's partitions may have another owner. */
  #lossCause: Failure | undefined
  #isClosed = false
  /** True if the coordinator has removed the member during its session, as it does to reset the group's offsets. */
  #wasRemoved = false
  #autoCommitMs = performance.now() - AUTO_COMMIT_MS
  #deferredCommit: NodeJS.Timeout | undefined
  #renewalDueMs = 0

  constructor(owner: GenerationOwner, session: Session) {
    this.#owner = owner
    this.session = session
    this.commits = new Commits(owner.settings, owner.coordinator, this)
    this.heartbeats = new Heartbeats(owner, this)
  }

  get member(): MemberIdentity {
    return this.session.member
  }

  get isLost(): boolean {
    return this.#lossCause !== undefined || this.heartbeats.mayHaveExpired
  }

  /** False once the partition is given up. About the commits of a classic member, the coordinator decides. */
  owns(partition: AssignedPartition): boolean {
    return (
      this.byKey.get(partition.key) === partition && !(this.heartbeats.isStopped && this.#owner.settings.isIncremental)
    )
  }

  onHeartbeat(): void {
    this.#owner.onHeartbeat()
  }

  add(partitions: readonly AssignedPartition[]): void {
    for (const each of partitions) this.byKey.set(each.key, each)
    this.partitions = [...this.byKey.values()]
    this.#renewalDueMs = 0
  }

  /** Commits what has been handled, and tells the coordinator that the partitions are free. */
  async remove(partitions: readonly AssignedPartition[]): Promise<void> {
    const { positions } = this.#owner
    await this.#commitLast(partitions)
    await this.commits.inOrder(async () => {
      for (const each of partitions) {
        this.byKey.delete(each.key)
        if (each.buffer.isInUse) positions.noteOverdue(each, this.commits.baseOf(each))
      }
      this.partitions = [...this.byKey.values()]
      this.#noteReleased(partitions)
    })
    this.heartbeats.sendNow().catch(ignore)
  }

  #noteReleased(partitions: readonly AssignedPartition[]): void {
    const { settings, isStopped } = this.#owner
    const isKept = ({ isRevoked }: AssignedPartition): boolean => isStopped && !this.isLost && !isRevoked
    for (const each of partitions) if (!each.isRevoked) this.heldToEnd.push(each)
    const stopped = stoppedClaim(settings.cluster.siblings, this.member)
    const released = releasedClaim(this.member)
    for (const each of partitions) {
      const hasUncommitted =
        each.buffer.isInUse || (each.progressAt !== null && each.position > this.commits.baseOf(each))
      settings.cluster.siblings.noteRelease(each, isKept(each) ? stopped : released, hasUncommitted)
    }
  }

  /** With KIP-848, a heartbeat can raise the epoch while a commit is on its way. */
  readonly withCurrentEpoch = async (request: () => Promise<void>): Promise<void> => {
    for (;;) {
      const { groupGenerationId } = this.member
      try {
        return await request()
      } catch (error) {
        if (!this.#owner.settings.isIncremental || !requiresRejoin(error)) throw error
        await this.heartbeats.sendNow()
        if (this.member.groupGenerationId === groupGenerationId) throw error
      }
    }
  }

  /** Once true, no further record is given to a handler. */
  get isEnding(): boolean {
    return this.#ending.isOpen
  }

  get ending(): Promise<void> {
    return this.#ending.opened
  }

  end(): void {
    this.#ending.open()
  }

  readonly fail = (error: Failure): void => {
    this.#wasRemoved ||= error.type === 'UNKNOWN_MEMBER_ID' && !this.heartbeats.mayHaveExpired
    const isReplaced = error.type === 'FENCED_INSTANCE_ID'
    if (isReplaced || (means(error, 'rejoin') && error.type !== 'REBALANCE_IN_PROGRESS')) this.#lossCause ??= error
    if (requiresRejoin(error)) this.rejoinCause ??= error
    else if (!this.#isClosed) this.#owner.fail(error)
    this.end()
  }

  /** Finds the missing positions. If that takes long, it resolves earlier and continues in the background. */
  locate(): Promise<void> {
    if (this.#locating !== undefined) return this.#locating.opened
    const latch = new Latch()
    const open = (): void => latch.open()
    this.#locating = latch
    void this.#locateAll(open).catch(this.fail).then(open)
    return latch.opened
  }

  async #locateAll(onDelay: () => void): Promise<void> {
    const { positions, settings } = this.#owner
    const missing = () => this.partitions.filter(each => each.needsPosition && !each.isRevoked && !each.buffer.isInUse)
    for (let failures = 0; !this.isEnding && missing().length > 0;) {
      const partitions = missing()
      await this.commits.inOrder(() => positions.locate(partitions, this.commits))
      const found = partitions.filter(each => !each.needsPosition)
      for (const each of found) this.#owner.onLocated(each)
      if (found.length === partitions.length || this.isEnding) continue
      if (++failures === START_ATTEMPTS) onDelay()
      await pause(pauseMsAfter(failures))
      if (!this.isEnding) await settings.cluster.refresh().catch(ignore)
    }
    this.#locating = undefined
  }

  /** Handlers do not wait for this commit. Progress during it is merged into the next one. */
  autoCommit(): void {
    if (!this.#owner.settings.autoCommit || this.#isClosed || this.#deferredCommit !== undefined) return
    const commit = (): void => {
      this.#deferredCommit = undefined
      this.#autoCommitMs = performance.now()
      this.commits.commitPositions().catch(this.fail)
    }
    const waitMs = this.#autoCommitMs + AUTO_COMMIT_MS - performance.now()
    if (waitMs > 0) this.#deferredCommit = realTimers.setTimeout(commit, Math.ceil(waitMs))
    else commit()
  }

  /** A task of `eachMessage` has up to 1,000 records, so one with 100 ms for each would commit nothing for 100 s. */
  commitProgressIfDue(): void {
    const { autoCommitInterval } = this.#owner.settings
    const intervalMs = Number.isFinite(autoCommitInterval) ? autoCommitInterval : PROGRESS_COMMIT_MS
    if (performance.now() >= this.#autoCommitMs + intervalMs) this.autoCommit()
  }

  /** If this fails, the initial offsets stay, which can only repeat records. */
  withdrawIfDue(isStopped: boolean): void {
    const { commits } = this
    const { initial } = this.#owner.positions
    if (initial.isWithdrawalDue(this.partitions, isStopped))
      commits.inOrder(() => initial.withdraw(this.partitions, commits)).catch(ignore)
  }

  /** With KIP-848, Apache Kafka deletes the offset of a quiet partition as soon as the group is empty. */
  renewIfDue(): void {
    if (this.session.keepsOffsets || performance.now() < this.#renewalDueMs) return
    this.#renewalDueMs = performance.now() + RENEWAL_MS
    this.commits.inOrder(async () => (this.isEnding ? undefined : this.commits.renew())).catch(ignore)
  }

  /** Called when a handler has returned. Its transaction may have made the application's first commit. */
  afterTask(partition: AssignedPartition): void {
    const { commits } = this
    partition.hasManualCommit = false
    if (partition.sought?.base !== commits.baseOf(partition)) partition.sought = undefined
    this.autoCommit()
    const start = partition.uncommittedStart
    if (start === undefined || start === commits.baseOf(partition) || this.#isClosed) return
    partition.uncommittedStart = undefined
    // A commit for a partition that another transaction is working on could replace the offset of that transaction.
    const untouched = () =>
      this.partitions.filter(each => each.position === each.uncommittedStart && !each.buffer.isInUse)
    commits.inOrder(() => this.#owner.positions.initial.confirm(untouched(), commits)).catch(this.fail)
  }

  /** A commit that the application has asked for, by default of the positions. */
  async commit(given?: TopicOffsets[]): Promise<void> {
    const { commits } = this
    const ownedOf = (topics: TopicOffsets[]) => flatten(topics).flatMap(each => this.byKey.get(keyOf(each)) ?? [])
    const named = ownedOf(given ?? [])
    for (const each of named) each.hasManualCommit = true
    this.#owner.positions.initial.noteAttempt()
    this.applicationRequest ??= {}
    try {
      await commits.inOrder(async () => {
        if (named.some(each => !this.owns(each))) throw errorOf(ErrorCode.REBALANCE_IN_PROGRESS)
        const topics = given ?? commits.uncommitted().topics
        await commits.commit(topics)
        for (const each of ownedOf(topics)) {
          each.uncommittedStart = undefined
          each.sought = undefined
        }
        if (topics.length > 0) await this.#owner.positions.initial.confirm(this.partitions, commits).catch(this.fail)
      })
    } catch (error) {
      this.noteRefusal(error)
      throw error
    } finally {
      this.applicationRequest = undefined
    }
  }

  /** For the errors of the application's commits. With KIP-848, only the coordinator ends a generation. */
  noteRefusal(error: unknown): void {
    if (requiresRejoin(error) && !this.#owner.settings.isIncremental) this.fail(error as Failure)
  }

  /** The `heartbeat()` of a handler. It rejects if the partition is lost. For `eachBatch` it also rejects during a
   *  rebalance, as in kafkajs, which ends a long batch early. A single record is worth finishing, and with KIP-848 so
   *  is a batch that would be repeated as a whole. */
  async checkMembership(partition: AssignedPartition, isResumable: boolean): Promise<void> {
    this.applicationRequest ??= {}
    try {
      await this.heartbeats.sendIfDue()
    } catch (error) {
      if (!requiresRejoin(error)) throw error
    } finally {
      this.applicationRequest = undefined
    }
    if (this.#lossCause !== undefined) throw this.#lossCause
    if (this.#isClosed || !this.owns(partition)) throw errorOf(ErrorCode.ILLEGAL_GENERATION)
    if (!this.#owner.settings.eachMessage && ((partition.isRevoked && isResumable) || this.rejoinCause !== undefined))
      throw this.rejoinCause ?? errorOf(ErrorCode.REBALANCE_IN_PROGRESS)
  }

  async #commitLast(partitions: readonly AssignedPartition[]): Promise<void> {
    const { positions, settings } = this.#owner
    const { commits } = this
    await commits.inOrder(() => commits.repeatEndangered(partitions))
    if (!settings.autoCommit) return
    // A seek that is not applied yet must reach the partition's next owner.
    const sought = partitions.filter(each => each.seek !== undefined && !each.buffer.isInUse)
    await commits.inOrder(() => positions.locate(sought, commits)).catch(ignore)
    await commits.commitPositions().catch(error => {
      const message = `The last offsets were not committed, so records may be delivered again: ${error.message}`
      settings.logger.namespace('Consumer').warn(message, { groupId: settings.groupId })
    })
  }

  /** Commits what has been handled. Handlers that are still running cannot add to that. */
  async close(): Promise<void> {
    const { positions, isStopped } = this.#owner
    const { commits, heartbeats } = this
    const overdue = this.partitions.filter(each => heartbeats.mayHaveExpired || each.buffer.isInUse)
    this.#isClosed = true
    realTimers.clearTimeout(this.#deferredCommit)
    await this.#commitLast(this.partitions)
    this.withdrawIfDue(isStopped)
    await commits.idle()
    heartbeats.stop()
    this.#noteReleased(this.partitions)
    positions.afterGeneration(this.heldToEnd, this.session.shapes, this.#wasRemoved)
    if (!this.#wasRemoved) for (const each of overdue) positions.noteOverdue(each, commits.baseOf(each))
  }
}
