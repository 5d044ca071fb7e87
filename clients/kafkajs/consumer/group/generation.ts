// What a member owns from one join to the next: its partitions, their commits, and the heartbeats.
import type { TopicOffsets } from 'kafkajs'
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { Coordinator } from '../../../cluster/coordinator.ts'
import { ignore, Latch, pauseMsAfter } from '../../../cluster/waiting.ts'
import { pause } from '../../../pause.ts'
import { type ByKey, flatten, keyOf } from '../../by-topic.ts'
import type { Failure } from '../../errors.ts'
import { errorOf } from '../../errors.ts'
import type { MemberIdentity } from '../../siblings.ts'
import type { RunSettings } from '../settings.ts'
import { AssignedPartition } from './assigned-partition.ts'
import { Commits } from './commits.ts'
import { Heartbeats } from './heartbeats.ts'
import { type Joined, requiresRejoin } from './membership.ts'
import type { Positions } from './positions.ts'

/** The start of a generation waits for this many attempts, about a second, for partitions without a leader. */
const START_ATTEMPTS = 9
/** In a backlog, a commit after each batch would cost more CPU time than the batch itself. */
const BACKLOG_COMMIT_MS = 100
const BACKLOG_OFFSETS = 1000

export interface GenerationOwner {
  readonly settings: RunSettings
  readonly coordinator: Coordinator
  readonly positions: Positions
  readonly isIdle: boolean
  onLocated(partition: AssignedPartition): void
  /** Ends the member. */
  fail(error: Failure): void
}

export class Generation {
  readonly joined: Joined
  readonly member: MemberIdentity
  readonly partitions: readonly AssignedPartition[]
  readonly byKey: ByKey<AssignedPartition>
  readonly commits: Commits
  readonly heartbeats: Heartbeats
  /** The error that requires the member to join again. */
  rejoinCause: Failure | undefined
  readonly #owner: GenerationOwner
  readonly #ending = new Latch()
  #isLocating = false
  #isClosed = false
  /** True if the coordinator has removed the member during its session, as it does to reset the group's offsets. */
  #wasRemoved = false
  #autoCommitMs = Number.NEGATIVE_INFINITY
  #isCommitDeferred = false

  constructor(owner: GenerationOwner, joined: Joined) {
    const { settings, coordinator } = owner
    const member = { groupId: settings.groupId, memberId: joined.memberId, groupGenerationId: joined.generationId }
    this.#owner = owner
    this.joined = joined
    this.member = member
    this.partitions = joined.assignment.flatMap(({ topic, partitions }) =>
      [...new Set(partitions)]
        .sort((one, other) => one - other)
        .map(partition => new AssignedPartition({ topic, partition }))
    )
    this.byKey = new Map(this.partitions.map(each => [each.key, each]))
    this.commits = new Commits(settings, coordinator, member, this.byKey)
    this.heartbeats = new Heartbeats(owner, member, this.fail)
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
    if (requiresRejoin(error)) this.rejoinCause ??= error
    else if (!this.#isClosed) this.#owner.fail(error)
    this.end()
  }

  /** Finds the missing positions. If that takes long, it resolves earlier and continues in the background. */
  locate(): Promise<void> {
    return new Promise(resolve => {
      if (this.#isLocating) resolve()
      else void this.#locateAll(resolve).catch(this.fail).then(resolve)
    })
  }

  async #locateAll(onDelay: () => void): Promise<void> {
    const { positions, settings } = this.#owner
    const missing = () => this.partitions.filter(each => each.needsPosition && !each.buffer.isInUse)
    this.#isLocating = true
    for (let failures = 0; !this.isEnding && missing().length > 0; ) {
      const partitions = missing()
      await this.commits.inOrder(() => positions.locate(partitions, this.commits))
      const found = partitions.filter(each => !each.needsPosition)
      for (const each of found) this.#owner.onLocated(each)
      if (found.length === partitions.length || this.isEnding) continue
      if (++failures === START_ATTEMPTS) onDelay()
      await pause(pauseMsAfter(failures))
      if (!this.isEnding) await settings.cluster.refresh().catch(ignore)
    }
    this.#isLocating = false
  }

  /** Handlers do not wait for this commit. Progress during it is merged into the next one. */
  autoCommit(): void {
    this.#autoCommitMs = performance.now()
    this.#isCommitDeferred = false
    if (this.#owner.settings.autoCommit && !this.#isClosed) this.commits.commitPositions().catch(this.fail)
  }

  /** Called periodically, because the next batch may take long. */
  commitDeferred(): void {
    if (this.#isCommitDeferred && performance.now() >= this.#autoCommitMs + BACKLOG_COMMIT_MS) this.autoCommit()
  }

  /** If this fails, the initial offsets stay, which can only repeat records. */
  withdrawIfDue(isStopped: boolean): void {
    const { commits, partitions } = this
    const { initial } = this.#owner.positions
    if (initial.isWithdrawalDue(partitions, isStopped))
      commits.inOrder(() => initial.withdraw(partitions, commits)).catch(ignore)
  }

  /** Called when a handler has returned. Its transaction may have made the application's first commit. */
  afterTask(partition: AssignedPartition): void {
    const { commits, partitions } = this
    partition.hasManualCommit = false
    this.#isCommitDeferred = true
    if (partition.buffer.highWatermark - partition.position > BACKLOG_OFFSETS) this.commitDeferred()
    else this.autoCommit()
    const start = partition.uncommittedStart
    if (start === undefined || start === commits.baseOf(partition) || this.#isClosed) return
    partition.uncommittedStart = undefined
    // A commit for a partition that another transaction is working on could replace the offset of that transaction.
    const untouched = () => partitions.filter(each => each.position === each.uncommittedStart && !each.buffer.isInUse)
    commits.inOrder(() => this.#owner.positions.initial.confirm(untouched(), commits)).catch(this.fail)
  }

  /** A commit that the application has asked for, by default of the positions. */
  async commit(given?: TopicOffsets[]): Promise<void> {
    const { commits } = this
    const ownedOf = (topics: TopicOffsets[]) => flatten(topics).flatMap(each => this.byKey.get(keyOf(each)) ?? [])
    for (const each of ownedOf(given ?? [])) each.hasManualCommit = true
    try {
      await commits.inOrder(async () => {
        const topics = given ?? commits.uncommitted().topics
        await commits.commit(topics)
        for (const each of ownedOf(topics)) each.uncommittedStart = undefined
        if (topics.length > 0) await this.#owner.positions.initial.confirm(this.partitions, commits).catch(this.fail)
      })
    } catch (error) {
      if (requiresRejoin(error)) this.fail(error as Failure)
      throw error
    }
  }

  /** The `heartbeat()` of a handler. As in kafkajs, it rejects during a rebalance, which ends a long batch early. */
  async checkMembership(): Promise<void> {
    await this.heartbeats.sendIfDue()
    if (this.rejoinCause !== undefined) throw this.rejoinCause
    if (this.#isClosed) throw errorOf(ErrorCode.ILLEGAL_GENERATION)
  }

  /** Commits what has been handled. Handlers that are still running cannot add to that. */
  async close(isStopped: boolean): Promise<void> {
    const { positions, settings } = this.#owner
    const { commits, heartbeats } = this
    const overdue = this.partitions.filter(each => heartbeats.mayHaveExpired || each.buffer.isInUse)
    this.#isClosed = true
    // A seek that is not applied yet must reach the partition's next owner.
    const sought = this.partitions.filter(each => each.seek !== undefined && !each.buffer.isInUse)
    if (settings.autoCommit) {
      await commits.inOrder(() => positions.locate(sought, commits)).catch(ignore)
      await commits.commitPositions().catch(error => {
        const message = `The last offsets were not committed, so records may be delivered again: ${error.message}`
        settings.logger.namespace('Consumer').warn(message, { groupId: settings.groupId })
      })
    }
    this.withdrawIfDue(isStopped)
    await commits.idle()
    heartbeats.stop()
    positions.afterGeneration(this.partitions, this.joined.sizes)
    if (!this.#wasRemoved) for (const each of overdue) positions.noteOverdue(each, commits.baseOf(each))
  }
}
