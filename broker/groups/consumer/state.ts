// The records of a consumer group (KIP-848), and the indexes derived from them.
import type { Context, Topic } from '../assigned/context.ts'
import { CommittingGroup } from '../assigned/group.ts'
import { entriesOf, Owners, ownedOf } from '../assigned/ownership.ts'
import { type Subscription, Subscriptions } from '../assigned/subscriptions.ts'
import { count, type ValueOf } from '../assigned/table.ts'

export type Member = ValueOf<'ConsumerGroupMemberMetadata'>
export type Current = ValueOf<'ConsumerGroupCurrentMemberAssignment'>
export type Target = ValueOf<'ConsumerGroupTargetAssignmentMember'>

export abstract class ConsumerState extends CommittingGroup {
  readonly type = 'consumer'
  readonly owners = new Owners()
  readonly subscriptions = new Subscriptions(() => this.#topicsChanged())
  /** The number of classic members, and the number of classic members that support each protocol. */
  classicCount = 0
  readonly protocolCounts = new Map<string, number>()
  /** For each regular expression: when this coordinator last resolved it, and `Topics.namesVersion` at that time. */
  readonly resolutions = new Map<string, { readonly atMs: number; readonly namesVersion: number }>()
  /** The group epoch in which the group was found too large to become a classic group. */
  tooLargeInEpoch = -1
  readonly #votes = new Map<string, number>()
  #topics: Set<string> | null = null

  readonly head = this.table('ConsumerGroupMetadata')
  /** Only Kafka 4.0 writes this record. The table exists so that `erase` deletes it. */
  readonly oldTopics = this.table('ConsumerGroupPartitionMetadata')
  readonly regexes = this.table('ConsumerGroupRegularExpression', regex => {
    this.resolutions.delete(regex)
    this.#topicsChanged()
  })
  readonly members = this.table(
    'ConsumerGroupMemberMetadata',
    this.watchInstances,
    this.subscriptions.watch,
    (_, before, after) => {
      if (before) this.#count(before, -1)
      if (after) this.#count(after, 1)
    }
  )
  readonly targetHead = this.table('ConsumerGroupTargetAssignmentMetadata')
  readonly targets = this.table('ConsumerGroupTargetAssignmentMember')
  readonly currents = this.table(
    'ConsumerGroupCurrentMemberAssignment',
    this.watchProgress,
    (memberId, before, after) => {
      if (before) this.owners.remove(memberId, [...before.assignedPartitions, ...before.partitionsPendingRevocation])
      if (after)
        this.owners.add(
          memberId,
          [...after.assignedPartitions, ...after.partitionsPendingRevocation],
          after.memberEpoch
        )
    }
  )

  subscribedTopics(): ReadonlySet<string> {
    this.#topics ??= new Set([...this.subscriptions.all].flatMap(each => [...this.topicsOf(each)]))
    return this.#topics
  }

  topicsOf({ names, regex }: Subscription): ReadonlySet<string> {
    const matched = this.regexes.get(regex)?.topics
    return matched ? new Set([...names, ...matched]) : names
  }

  /**
   * The assignor that most members have requested. A tie goes to the assignor that comes first in
   * group.consumer.assignors.
   */
  assignorName({ broker }: Context): string {
    const votesOf = (name: string): number => this.#votes.get(name) ?? 0
    return broker.get('group.consumer.assignors').reduce((best, name) => (votesOf(name) > votesOf(best) ? name : best))
  }

  /** The partitions that are assigned to the member, and those that it still has to revoke. */
  heldBy(memberId: string): Current['assignedPartitions'] {
    const { assignedPartitions, partitionsPendingRevocation } = this.currents.get(memberId) as Current
    return entriesOf(ownedOf([...assignedPartitions, ...partitionsPendingRevocation]), 'topicId')
  }

  override classicSessionMs(memberId: string): number | null {
    return this.members.get(memberId)?.classicMemberMetadata?.sessionTimeoutMs ?? null
  }

  ownedSince(memberId: string, { topicId }: Pick<Topic, 'topicId'>, partition: number): number | undefined {
    return this.owners.since(memberId, topicId, partition)
  }

  endRevocation(memberId: string): void {
    this.currents.set(memberId, { ...(this.currents.get(memberId) as Current), partitionsPendingRevocation: [] })
  }

  revokeAll(memberId: string): void {
    const current = this.currents.get(memberId) as Current
    this.currents.set(memberId, {
      ...current,
      assignedPartitions: [],
      partitionsPendingRevocation: this.heldBy(memberId)
    })
  }

  #topicsChanged(): void {
    this.#topics = null
    this.topicsVersion = -1
  }

  #count({ serverAssignor, classicMemberMetadata: classic }: Member, by: number): void {
    if (serverAssignor !== null) count(this.#votes, serverAssignor, by)
    if (classic === null) return
    this.classicCount += by
    for (const name of new Set(classic.supportedProtocols.map(each => each.name))) count(this.protocolCounts, name, by)
  }
}
