// The base class of consumer, share and streams groups. The group epoch grows when a new assignment is needed. The
// assignment epoch is the group epoch for which the target assignment was computed. A member's epoch is the assignment
// epoch that the member has reached (KIP-848). The tables are stored in the log; all other fields are only in memory.
import type { OffsetsRecord } from '../../../protocol/cluster/offsets.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Offset, Uuid } from '../../../protocol/types.ts'
import type { ClassicGroup } from '../classic/group.ts'
import type { Cause } from '../state/history.ts'
import type { GroupType } from '../state/records.ts'
import { type Context, type Job, Refusal, type Topic } from './context.ts'
import { type Change, count, createTable, type RecordType, type Table, type ValueOf, type Watcher } from './table.ts'

/**
 * Member states, numbered as for consumer groups in MemberState.java. MUST_REJOIN is Kafka's UNKNOWN, a state in which
 * Kafka also fences the member.
 */
export const MemberState = { STABLE: 0, UNREVOKED: 1, UNRELEASED: 2, MUST_REJOIN: 127 } as const

export const JOIN_EPOCH = 0
/**
 * The epoch of a static member that has left temporarily. The member's partitions are kept for the next member that
 * joins with the same instance id.
 */
export const AWAY_EPOCH = -2
/**
 * A member that joins before the first assignment gets this epoch, because epoch 0 means that a member has not joined.
 */
const FIRST_EPOCH = 1

export interface Identity {
  readonly clientId: string
  readonly instanceId?: string | null
  readonly rebalanceTimeoutMs?: number
}

export interface Progress {
  readonly memberEpoch: number
  readonly previousMemberEpoch: number
  readonly state: number
}

/**
 * An action that a member must complete within its rebalance timeout. The duty is cancelled if the member's epoch
 * changes.
 */
export interface Duty {
  readonly what: 'revoke' | 'rejoin' | 'sync'
  readonly memberEpoch: number
  readonly atMs: number
}

export abstract class AssignedGroup {
  abstract readonly type: GroupType
  abstract readonly head: Table<{ readonly epoch: number; readonly metadataHash: bigint }>
  abstract readonly members: Table<Identity>
  abstract readonly targetHead: Table<{ readonly assignmentEpoch: number; readonly assignmentTimestamp: number }>
  abstract readonly targets: Table<unknown>
  abstract readonly currents: Table<Progress>

  readonly groupId: string
  /** The changes that the running operation has made, and the reasons why it has raised the group epoch. */
  readonly journal: Change[] = []
  readonly reasons: string[] = []
  readonly history: Cause[] = []
  readonly runningJobs = new Set<string>()
  /** Instance id -> member id. */
  readonly instances = new Map<string, string>()
  /**
   * Member id -> the time at which its session expires, on the monotonic clock. The map may still contain removed
   * members.
   */
  readonly sessions = new Map<string, number>()
  /** When the connections of members of `moldau/kafkajs` ended, for those that have not been heard from since. */
  readonly disconnected = new Map<string, number>()
  readonly duties = new Map<string, Duty>()
  /** No session and no rebalance timeout (`duties`) expires before this time. */
  checkAtMs = Infinity
  /** When the last removal of a member happened, on the monotonic clock. */
  lastRemovalMs = -Infinity
  /** No assignment is computed before this time, on the monotonic clock. */
  assignFromMs = -Infinity
  /** The log end offset after the group's last record. */
  endOffset: Offset = 0
  /**
   * The `Topics.version` from which the metadata hash was computed. This field is reset to -1 when the subscribed
   * topics change.
   */
  topicsVersion = -1
  /** The memory of what members have reported to improve assignments. These hints are not in records. */
  hintBytes = 0
  readonly #tables = new Map<RecordType, Table<unknown>>()
  /** Member epoch -> the number of members in that epoch whose state is STABLE, because they have their whole target
   *  assignment. */
  readonly #stableCounts = new Map<number, number>()

  constructor(groupId: string) {
    this.groupId = groupId
  }

  /** Called if there is no memory for the hints. */
  dropHints(): void {}

  /** The names of the topics on which the assignment depends. */
  abstract subscribedTopics(): ReadonlySet<string>

  get epoch(): number {
    return this.head.get('')?.epoch ?? FIRST_EPOCH
  }

  get assignmentEpoch(): number {
    return this.targetHead.get('')?.assignmentEpoch ?? FIRST_EPOCH
  }

  get size(): number {
    return this.members.all.size
  }

  /** The time of the empty assignment, on the wall clock. 0 if the group has members, or the time was not stored. */
  get emptySinceMs(): number {
    return this.size === 0 ? (this.targetHead.get('')?.assignmentTimestamp ?? 0) : 0
  }

  /** False before the first record of a new group, and after `erase`. */
  get exists(): boolean {
    return this.head.all.size > 0
  }

  get state(): string {
    if (this.size === 0) return 'Empty'
    if (this.epoch > this.assignmentEpoch) return 'Assigning'
    return this.#stableCounts.get(this.assignmentEpoch) === this.size ? 'Stable' : 'Reconciling'
  }

  /**
   * Raises the group epoch, so that a new assignment is computed. Several calls in one operation raise the epoch only
   * once.
   */
  bump(reason: string, metadataHash = this.head.get('')?.metadataHash ?? 0n): void {
    const isRaised = this.reasons.length > 0 && this.epoch > this.assignmentEpoch
    this.reasons.push(reason)
    this.head.set('', { ...this.head.get(''), epoch: this.epoch + (isRaised ? 0 : 1), metadataHash })
  }

  restore({ type, key, value }: OffsetsRecord): void {
    const id = 'memberId' in key ? key.memberId : 'regularExpression' in key ? key.regularExpression : ''
    this.#tables.get(type)?.restore(id, value)
  }

  /** Deletes all records, from the last table to the first. Kafka's loader needs this order. */
  erase(): void {
    for (const table of [...this.#tables.values()].reverse()) {
      for (const id of [...table.all.keys()]) table.delete(id)
    }
  }

  /** Converts the state in a member's record to a MemberState. */
  stateOf({ state }: Progress): number {
    return state
  }

  /** The session timeout that a member of the classic protocol has chosen. Null for all other members. */
  classicSessionMs(_memberId: string): number | null {
    return null
  }

  /**
   * Called before the first operation if the group id belongs to a classic group. Throws unless this group may replace
   * the classic group. `classic` is null if the classic group has only offsets.
   */
  replace(_classic: ClassicGroup | null, _context: Context): void {
    throw ofOtherType(this.groupId, this.type)
  }

  /** Called at the end of an operation that has removed members. */
  membersRemoved(_context: Context): void {}

  /** Called after the group was loaded, and after topics of the cluster were deleted. */
  topicsMayBeGone(_context: Context): void {}

  /** Called before DeleteGroups erases the empty group. An error code prevents the deletion. */
  beforeDeletion?(job: Job): Promise<number>

  /**
   * Creates a table. Subclasses must create their tables in the order head, members, targetHead, targets, currents,
   * because `erase` depends on this order.
   */
  protected table<T extends RecordType>(type: T, ...watchers: Watcher<ValueOf<T>>[]): Table<ValueOf<T>> {
    const table = createTable(type, this.journal, watchers)
    this.#tables.set(type, table)
    return table
  }

  protected readonly watchInstances: Watcher<Identity> = (memberId, before, after) => {
    if (before?.instanceId) this.instances.delete(before.instanceId)
    if (after?.instanceId) this.instances.set(after.instanceId, memberId)
  }

  protected readonly watchProgress: Watcher<Progress> = (_memberId, before, after) => {
    if (before && this.stateOf(before) === MemberState.STABLE) count(this.#stableCounts, before.memberEpoch, -1)
    if (after && this.stateOf(after) === MemberState.STABLE) count(this.#stableCounts, after.memberEpoch, 1)
  }
}

/**
 * A group in which each partition has one owner, and the owner commits the partition's offsets: a consumer group or a
 * streams group.
 */
export abstract class CommittingGroup extends AssignedGroup {
  /** The member epoch in which the member got the partition, or undefined if the member does not own it (KIP-1251). */
  abstract ownedSince(memberId: string, topic: Pick<Topic, 'name' | 'topicId'>, partition: number): number | undefined
  /** Notes that the member has given up everything that it had to revoke. */
  abstract endRevocation(memberId: string): void
  /** Marks the member's whole assignment as pending revocation. */
  abstract revokeAll(memberId: string): void

  isSubscribedTo(topic: string): boolean {
    return this.size > 0 && this.subscribedTopics().has(topic)
  }
}

export interface GroupClass<G extends AssignedGroup = AssignedGroup> {
  new (groupId: string): G
}

export function ofOtherType(groupId: string, expected: GroupType): Refusal {
  return new Refusal(ErrorCode.GROUP_ID_NOT_FOUND, `Group ${groupId} is not a ${expected} group.`)
}

export interface TopicPartitions {
  readonly topicId: Uuid
  readonly partitions: number[]
}
