// The records of a share group (KIP-932). In addition to its members, the group lists the partitions for which the
// share coordinator has or may have a state.
import type { Uuid } from '../../../protocol/types.ts'
import type { Topics } from '../assigned/context.ts'
import { AssignedGroup } from '../assigned/group.ts'
import { Subscriptions } from '../assigned/subscriptions.ts'
import type { ValueOf } from '../assigned/table.ts'

export type Target = ValueOf<'ShareGroupTargetAssignmentMember'>
export type PartitionLists = ValueOf<'ShareGroupStatePartitionMetadata'>
export type ListedTopic = PartitionLists['initializedTopics'][number]

const NO_PARTITIONS: PartitionLists = { initializingTopics: [], initializedTopics: [], deletingTopics: [] }

export abstract class ShareGroupState extends AssignedGroup {
  readonly type = 'share'
  readonly subscriptions = new Subscriptions(() => {
    this.topicsVersion = -1
    this.initializedVersion = -1
  })
  /** The partitions that may be assigned, by topic id. The map is replaced, never changed. */
  initialized: ReadonlyMap<Uuid, readonly number[]> = new Map()
  /** The `Topics.version` at which all subscribed partitions were last found to be initialized, or -1. */
  initializedVersion = -1
  #lastWork: Promise<unknown> = Promise.resolve()

  readonly head = this.table('ShareGroupMetadata')
  readonly #lists = this.table('ShareGroupStatePartitionMetadata', (_id, _before, after) => {
    this.initialized = new Map(after?.initializedTopics.map(({ topicId, partitions }) => [topicId, partitions]))
    this.initializedVersion = -1
  })
  readonly members = this.table('ShareGroupMemberMetadata', this.subscriptions.watch)
  readonly targetHead = this.table('ShareGroupTargetAssignmentMetadata')
  readonly targets = this.table('ShareGroupTargetAssignmentMember')
  readonly currents = this.table('ShareGroupCurrentMemberAssignment')

  /** A member takes its target at once, so a share group is either Empty or Stable, and never reconciling. */
  override get state(): string {
    return this.size === 0 ? 'Empty' : 'Stable'
  }

  get lists(): PartitionLists {
    return this.#lists.get('') ?? NO_PARTITIONS
  }

  /** The partitions that are initialized or being initialized. */
  get usedTopics(): ListedTopic[] {
    return changed(this.lists.initializedTopics, this.lists.initializingTopics, true)
  }

  /** Like `usedTopics`, without deleted topics, and with the names that undeleted ones have now. */
  existingTopics({ byId }: Topics): ListedTopic[] {
    return this.usedTopics.flatMap(each => {
      const topicName = byId.get(each.topicId)?.name
      return topicName === undefined ? [] : { ...each, topicName }
    })
  }

  /** The topics in any of the lists. */
  get listedTopicIds(): Set<Uuid> {
    const { initializingTopics, initializedTopics, deletingTopics } = this.lists
    return new Set([...initializingTopics, ...initializedTopics, ...deletingTopics].map(({ topicId }) => topicId))
  }

  subscribedTopics(): ReadonlySet<string> {
    return new Set([...this.subscriptions.all].flatMap(({ names }) => [...names]))
  }

  /** Adds partitions to the initializing list and removes them from the initialized list, or vice versa. */
  listAs(list: 'initializingTopics' | 'initializedTopics', topics: readonly ListedTopic[]): void {
    const { lists } = this
    this.#lists.set('', {
      initializingTopics: changed(lists.initializingTopics, topics, list === 'initializingTopics'),
      initializedTopics: changed(lists.initializedTopics, topics, list === 'initializedTopics'),
      deletingTopics: lists.deletingTopics
    })
  }

  listAsDeleting(topics: PartitionLists['deletingTopics']): void {
    this.unlist(topics.map(({ topicId }) => topicId))
    this.#lists.set('', { ...this.lists, deletingTopics: [...this.lists.deletingTopics, ...topics] })
  }

  /** Removes topics from all lists. */
  unlist(topicIds: readonly Uuid[]): void {
    if (topicIds.length === 0) return
    const removed = new Set(topicIds)
    const stays = ({ topicId }: { readonly topicId: Uuid }): boolean => !removed.has(topicId)
    const { lists } = this
    this.#lists.set('', {
      initializingTopics: lists.initializingTopics.filter(stays),
      initializedTopics: lists.initializedTopics.filter(stays),
      deletingTopics: lists.deletingTopics.filter(stays)
    })
  }

  /** Removes permanently deleted topics. One to which members subscribe stays until a new topic of its name is
   *  initialized, because it shows that the new one has to be read from its start. */
  unlistGone(topics: Topics): void {
    const subscribed = this.subscribedTopics()
    const awaitsSuccessor = ({ topicName }: ListedTopic): boolean =>
      subscribed.has(topicName) && !this.initialized.has(topics.byName.get(topicName)?.topicId ?? '')
    const kept = new Set(this.lists.initializedTopics.filter(awaitsSuccessor).map(each => each.topicId))
    this.unlist(
      [...this.listedTopicIds].filter(id => !topics.byId.has(id) && !topics.isSoftDeleted(id) && !kept.has(id))
    )
  }

  /** Runs `work` when the work of all earlier calls has ended. Initializations and deletions must not overlap. */
  inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#lastWork.then(work, work)
    this.#lastWork = result
    return result
  }
}

/** Returns a copy of the list with the partitions of `topics` added (`isAdded`) or removed. */
function changed(list: readonly ListedTopic[], topics: readonly ListedTopic[], isAdded: boolean): ListedTopic[] {
  const byId = new Map(list.map(each => [each.topicId, each]))
  for (const { topicId, topicName, partitions } of topics) {
    const named = new Set(partitions)
    const others = byId.get(topicId)?.partitions.filter(each => !named.has(each)) ?? []
    byId.set(topicId, {
      topicId,
      topicName,
      partitions: isAdded ? [...others, ...named].sort((a, b) => a - b) : others
    })
  }
  return [...byId.values()].filter(({ partitions }) => partitions.length > 0)
}
