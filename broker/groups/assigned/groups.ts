// The consumer, share and streams groups in one partition of __consumer_offsets that this broker leads. An operation
// changes the tables of one group. This class appends the changes as one batch, or reverts them if the operation or the
// append fails.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { GroupConfigs } from '../../config/group-config.ts'
import type { CoordinatorClock, CoordinatorLogger } from '../../coordination/ports.ts'
import type { ClassicGroup, Now } from '../classic/group.ts'
import { Deadlines } from '../state/deadlines.ts'
import { noteCause } from '../state/history.ts'
import type { GroupMemory } from '../state/memory.ts'
import { decodeAssigned, encodeAssigned, type GroupRecord } from '../state/records.ts'
import { type Context, type Job, Refusal, type Result } from './context.ts'
import { type AssignedGroup, type GroupClass, ofOtherType } from './group.ts'
import { expireMembers, renewSession } from './sessions.ts'
import { lastChanges } from './table.ts'

/** What these groups need from the rest of the broker. */
export interface Surroundings extends Pick<Context, 'broker' | 'topics'>, Pick<Job, 'persister'> {
  readonly configOf: GroupConfigs
}

export interface AssignedGroupsOwner {
  readonly partition: number
  readonly logger: CoordinatorLogger
  readonly clock: CoordinatorClock
  readonly surroundings: Surroundings
  readonly memory: GroupMemory
  now(): Now
  /** Called before a member that has left or expired is removed. */
  removing(group: AssignedGroup, memberId: string): void
  highWatermark(): Offset
  /** Appends one batch and returns the log end offset after it. */
  append(groupId: string, records: readonly GroupRecord[]): Offset | Refusal
  /** Resolves with NONE when all appended records are committed, or with an error code for the client. */
  committed(): Promise<number>
  /** Returns null for a classic group that has only offsets, and undefined if there is no classic group. */
  classic(groupId: string): ClassicGroup | null | undefined
  /** Called after a batch has stored or deleted the record of a classic group. */
  classicChanged(groupId: string): void
  /** Called when `earliestMs` may have changed. */
  reschedule(): void
}

export type Operation<G, T> = (group: G, context: Context) => T

/** If the tombstones of expired members could not be appended, the removal of these members is retried after this
 *  delay. */
const RETRY_MS = 1_000
const STATE_REASONS: Readonly<Record<string, string>> = {
  Empty: 'the last member has left',
  Reconciling: 'not all members have their assignment yet',
  Stable: 'all members have their assignment',
  NotReady: 'topics of the topology are missing or have the wrong number of partitions'
}

export class AssignedGroups {
  readonly #owner: AssignedGroupsOwner
  readonly #groups = new Map<string, AssignedGroup>()
  readonly #deadlines = new Deadlines<AssignedGroup>()

  constructor(owner: AssignedGroupsOwner) {
    this.#owner = owner
  }

  get all(): ReadonlyMap<string, AssignedGroup> {
    return this.#groups
  }

  get earliestMs(): number {
    return this.#deadlines.earliestMs
  }

  /**
   * Restores a group from records below `endOffset`. These records may not be committed yet. The group is inactive
   * until `start` is called.
   */
  add(group: AssignedGroup, records: ReadonlyMap<string, string>, endOffset: Offset): void {
    for (const [key, value] of records) {
      const record = decodeAssigned(key, value)
      if (record) group.restore(record)
    }
    group.endOffset = endOffset
    this.#groups.set(group.groupId, group)
  }

  start(): void {
    for (const group of this.#groups.values()) {
      void this.run(group, (_, context) => {
        for (const memberId of group.members.all.keys()) renewSession(group, context, memberId)
        group.topicsMayBeGone(context)
      })
    }
  }

  close(): void {
    for (const { groupId, hintBytes } of this.#groups.values()) this.#owner.memory.add(groupId, -hintBytes)
    this.#groups.clear()
  }

  /** Runs an operation on the group with this id. The group must be an instance of the class `of`. */
  ask<G extends AssignedGroup, T>(
    of: GroupClass<G>,
    groupId: string,
    creates: boolean,
    operation: Operation<G, T>
  ): Result<T> {
    const known = this.#groups.get(groupId)
    if (known instanceof of) return this.#run(known, operation)
    const group = new of(groupId)
    const classic = this.#owner.classic(groupId)
    if (known || (!creates && classic !== undefined)) return ofOtherType(groupId, group.type)
    if (!creates) return new Refusal(ErrorCode.GROUP_ID_NOT_FOUND, `Group ${groupId} not found.`)
    return this.#run(group, (_, context) => {
      if (classic !== undefined) group.replace(classic, context)
      if (classic) context.records.push({ kind: 'group', group: groupId, value: null })
      return operation(group, context)
    })
  }

  run<G extends AssignedGroup, T>(group: G, operation: Operation<G, T>): Result<T> {
    return this.#groups.get(group.groupId) === group
      ? this.#run(group, operation)
      : new Refusal(ErrorCode.NOT_COORDINATOR)
  }

  jobOf(group: AssignedGroup): Job {
    return {
      persister: this.#owner.surroundings.persister,
      run: operation => this.run(group, (_, context) => operation(context)),
      pause: () => new Promise(resolve => this.#owner.clock.endOfTurn(resolve))
    }
  }

  judge(nowMs: number): void {
    for (const group of this.#deadlines.takeDue(nowMs)) {
      if (!(this.#run(group, expireMembers) instanceof Refusal)) continue
      group.checkAtMs = nowMs + RETRY_MS
      this.#deadlines.set(group, group.checkAtMs)
    }
  }

  #run<G extends AssignedGroup, T>(group: G, operation: Operation<G, T>): Result<T> {
    const owner = this.#owner
    const { broker, topics, configOf } = owner.surroundings
    const context: Context = {
      now: owner.now(),
      config: configOf(group.groupId),
      broker,
      topics,
      removing: memberId => owner.removing(group, memberId),
      records: [],
      jobs: []
    }
    const { state: stateBefore, hintBytes } = group
    let response: T
    try {
      response = operation(group, context)
      if (group.journal.length > 0 || context.records.length > 0) this.#store(group, context, stateBefore)
    } catch (error) {
      for (const change of group.journal.splice(0).reverse()) change.revert()
      group.reasons.length = 0
      group.topicsVersion = -1
      if (error instanceof Refusal) return error
      throw error
    } finally {
      if (owner.memory.refusalOf(group.groupId, group.hintBytes - hintBytes) !== null) group.dropHints()
      owner.memory.add(group.groupId, group.hintBytes - hintBytes)
      this.#deadlines.set(group, group.exists ? group.checkAtMs : Infinity)
      owner.reschedule()
    }
    for (const { name, work } of context.jobs) this.#begin(group, name, work)
    if (group.endOffset <= owner.highWatermark()) return response
    return owner.committed().then(errorCode => (errorCode === ErrorCode.NONE ? response : new Refusal(errorCode)))
  }

  #store(group: AssignedGroup, context: Context, stateBefore: string): void {
    const { groupId, exists } = group
    const own = lastChanges(group.journal).map(({ type, id, value }) => encodeAssigned(groupId, type, id, value))
    // When a group changes its type, the tombstones of the old type come first.
    const endOffset = this.#owner.append(groupId, exists ? [...context.records, ...own] : [...own, ...context.records])
    if (endOffset instanceof Refusal) throw endOffset
    group.journal.length = 0
    group.endOffset = endOffset
    if (exists) this.#groups.set(groupId, group)
    else this.#groups.delete(groupId)
    if (exists) this.#report(group, context, stateBefore)
    if (context.records.some(({ kind }) => kind === 'group')) this.#owner.classicChanged(groupId)
  }

  #report(group: AssignedGroup, { now }: Context, stateBefore: string): void {
    const { partition, logger } = this.#owner
    const { groupId, epoch: generationId, size: members, state } = group
    let from = stateBefore
    const note = (to: string, why: string): void => {
      const { reason } = noteCause(group.history, { atMs: now.wallMs, generationId, from, to, reason: why })
      logger.info({ partition, groupId, generationId, members, from, to, reason }, 'group-changed')
      from = to
    }
    if (group.reasons.length > 0) note(members === 0 ? 'Empty' : 'Assigning', group.reasons.splice(0).join('; '))
    if (state !== from) note(state, STATE_REASONS[state] ?? 'an assignment is pending')
  }

  #begin(group: AssignedGroup, name: string, work: (job: Job) => Promise<void>): void {
    group.runningJobs.add(name)
    void work(this.jobOf(group))
      .catch(error => this.#owner.logger.error({ groupId: group.groupId, job: name, err: error }, 'group-job-failed'))
      .finally(() => group.runningJobs.delete(name))
  }
}
