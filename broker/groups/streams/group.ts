// The records of a streams group (KIP-1071), and the indexes derived from them. A task is one partition of all inputs
// of a subtopology. One member runs the task (active), and other members may keep a copy of the task's state (standby).
import type { Context, Topic, Topics } from '../assigned/context.ts'
import { CommittingGroup, MemberState, type Progress } from '../assigned/group.ts'
import { entriesOf, Owners, ownedOf } from '../assigned/ownership.ts'
import type { ValueOf } from '../assigned/table.ts'
import type { ClassicGroup } from '../classic/group.ts'
import { inputsOf, type Layout, layoutOf, type Topology, topicsIn } from './topology.ts'

export type Member = ValueOf<'StreamsGroupMemberMetadata'>
export type Current = ValueOf<'StreamsGroupCurrentMemberAssignment'>
export type Target = ValueOf<'StreamsGroupTargetAssignmentMember'>

export const ROLES = ['activeTasks', 'standbyTasks', 'warmupTasks'] as const
export type Role = (typeof ROLES)[number]
export const NO_TASKS = { activeTasks: [], standbyTasks: [], warmupTasks: [] }
export const NOTHING_PENDING = {
  activeTasksPendingRevocation: [],
  standbyTasksPendingRevocation: [],
  warmupTasksPendingRevocation: []
}
/** In the records of streams groups, the states of a member are numbered from 1. */
export const STATE_BASE = 1

export interface TaskOffset {
  readonly subtopologyId: string
  readonly partition: number
  readonly offset: number
}

/** The changelog offsets that a member's local state has reached, and the end offsets of these changelogs. */
export interface Offsets {
  readonly taskOffsets: readonly TaskOffset[]
  readonly taskEndOffsets: readonly TaskOffset[]
}

const TASK_OFFSET_BYTES = 100
const NO_TOPOLOGY: Topology = { epoch: 0, subtopologies: [] }

export class StreamsGroup extends CommittingGroup {
  readonly type = 'streams'
  readonly activeOwners = new Owners()
  /** The members that have a task in any role. */
  readonly holders = new Owners()
  /** The task offsets by member id. Each member that has sent a heartbeat to this coordinator has an entry. */
  readonly offsets = new Map<string, Offsets>()
  /** Incremented when an endpoint for interactive queries changes, or when the tasks served at an endpoint change. */
  endpointEpoch = 0
  /** The member that has asked all members to shut down. Reset to null when all members have left. */
  shutdownBy: string | null = null
  /** When the creation of internal topics was last attempted, on the monotonic clock, and the error if it failed. */
  creation: { readonly atMs: number; readonly failure: string | null } = { atMs: -Infinity, failure: null }
  #layout: (Layout & { readonly version: number }) | null = null
  #topics: ReadonlySet<string> = new Set()
  /** Input topic -> subtopology id. */
  #readers: ReadonlyMap<string, string> = new Map()

  readonly head = this.table('StreamsGroupMetadata')
  readonly topologies = this.table('StreamsGroupTopology', (_id, _before, topology = NO_TOPOLOGY) => {
    this.#layout = null
    this.topicsVersion = -1
    this.#topics = topicsIn(topology)
    this.#readers = new Map(
      topology.subtopologies.flatMap(each => inputsOf(each).map(name => [name, each.subtopologyId]))
    )
  })
  readonly members = this.table('StreamsGroupMemberMetadata', this.watchInstances, (memberId, before, after) => {
    if (before?.userEndpoint || after?.userEndpoint) this.endpointEpoch++
    if (!after) this.setOffsets(memberId, null)
  })
  readonly targetHead = this.table('StreamsGroupTargetAssignmentMetadata')
  readonly targets = this.table('StreamsGroupTargetAssignmentMember')
  readonly currents = this.table('StreamsGroupCurrentMemberAssignment', this.watchProgress, (memberId, before, after) =>
    this.#index(memberId, before, after)
  )

  setOffsets(memberId: string, offsets: Offsets | null): void {
    const countOf = (of: Offsets | null | undefined): number =>
      of ? of.taskOffsets.length + of.taskEndOffsets.length : 0
    this.hintBytes += (countOf(offsets) - countOf(this.offsets.get(memberId))) * TASK_OFFSET_BYTES
    if (offsets === null) this.offsets.delete(memberId)
    else this.offsets.set(memberId, offsets)
  }

  override dropHints(): void {
    for (const memberId of this.offsets.keys()) this.setOffsets(memberId, { taskOffsets: [], taskEndOffsets: [] })
  }

  get topology(): Topology {
    return this.topologies.get('') ?? NO_TOPOLOGY
  }

  override get state(): string {
    const isReady = this.head.get('')?.validatedTopologyEpoch === this.topology.epoch
    return this.size === 0 || isReady ? super.state : 'NotReady'
  }

  layout(topics: Topics): Layout {
    const { version } = topics
    if (this.#layout?.version !== version) this.#layout = { ...layoutOf(this.topology, topics), version }
    return this.#layout
  }

  subscribedTopics(): ReadonlySet<string> {
    return this.#topics
  }

  override stateOf({ state }: Progress): number {
    return state === MemberState.MUST_REJOIN ? state : state - STATE_BASE
  }

  /**
   * A streams group may replace a classic group only if the classic group is empty. So an application switches
   * protocols while it is stopped, and keeps its offsets.
   */
  override replace(classic: ClassicGroup | null, context: Context): void {
    if (classic && classic.members.size > 0) super.replace(classic, context)
  }

  ownedSince(memberId: string, { name }: Pick<Topic, 'name'>, partition: number): number | undefined {
    const subtopologyId = this.#readers.get(name)
    return subtopologyId === undefined ? undefined : this.activeOwners.since(memberId, subtopologyId, partition)
  }

  endRevocation(memberId: string): void {
    this.currents.set(memberId, { ...(this.currents.get(memberId) as Current), ...NOTHING_PENDING })
  }

  revokeAll(memberId: string): void {
    const current = this.currents.get(memberId) as Current
    const next = { ...current, ...NO_TASKS }
    for (const role of ROLES)
      next[`${role}PendingRevocation`] = entriesOf(ownedOf(heldAs(current, role)), 'subtopologyId')
    this.currents.set(memberId, next)
  }

  #index(memberId: string, before: Current | undefined, after: Current | undefined): void {
    if (this.members.get(memberId)?.userEndpoint) this.endpointEpoch++
    if (before) {
      this.activeOwners.remove(memberId, heldAs(before, 'activeTasks'))
      for (const role of ROLES) this.holders.remove(memberId, heldAs(before, role))
    }
    if (after) {
      this.activeOwners.add(memberId, heldAs(after, 'activeTasks'), after.memberEpoch)
      for (const role of ROLES) this.holders.add(memberId, heldAs(after, role), after.memberEpoch)
    }
  }
}

function heldAs(current: Current, role: Role): Current[Role] {
  return [...current[role], ...current[`${role}PendingRevocation`]]
}
