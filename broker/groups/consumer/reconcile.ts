// Stores what a member reports, and moves the member towards its target (CurrentAssignmentBuilder.java). A member first
// revokes the partitions that are not in its target, and gets a partition only when no other member has it.
import type { Context } from '../assigned/context.ts'
import { JOIN_EPOCH, MemberState, type TopicPartitions } from '../assigned/group.ts'
import { nameOf } from '../assigned/members.ts'
import { type Entry, entriesOf, mayOwnAny, type Owned, ownedOf, type Step, stepTowards } from '../assigned/ownership.ts'
import type { Subscription } from '../assigned/subscriptions.ts'
import { isSame } from '../assigned/table.ts'
import { assignIfDue, followTopics } from '../assigned/target.ts'
import { cohortsOf } from './assignor.ts'
import { assignRanges } from './range-assignor.ts'
import { dropUnusedRegexes } from './regexes.ts'
import type { ConsumerState, Current, Member } from './state.ts'
import { assignUniformly } from './uniform-assignor.ts'

const NEW: Current = {
  memberEpoch: JOIN_EPOCH,
  previousMemberEpoch: -1,
  state: MemberState.STABLE,
  assignedPartitions: [],
  partitionsPendingRevocation: []
}

/** Returns true if the member's subscription has changed. */
export function updateMember(group: ConsumerState, context: Context, memberId: string, member: Member): boolean {
  const before = group.subscriptions.of(memberId)
  const assignor = group.assignorName(context)
  if (!group.members.set(memberId, member)) return false
  const after = group.subscriptions.of(memberId) as Subscription
  if (before === undefined) {
    // A member that subscribes only to an unresolved regular expression needs no assignment yet. The group epoch is
    // raised when the expression has been resolved.
    if (after.names.size > 0 || group.regexes.get(after.regex)) group.bump(`${nameOf(group, memberId)} joined`)
  } else if (before !== after) {
    dropUnusedRegexes(group)
    group.bump(`${nameOf(group, memberId)} changed its subscription`)
  }
  if (assignor !== group.assignorName(context)) group.bump(`the assignor changed to ${group.assignorName(context)}`)
  return before !== after
}

export function updateTarget(group: ConsumerState, context: Context): void {
  followTopics(group, context)
  assignIfDue(group, context, () => {
    const assign = group.assignorName(context) === 'range' ? assignRanges : assignUniformly
    return assign(cohortsOf(group, context.topics))
  })
}

export interface Report {
  readonly memberId: string
  /**
   * The epoch in the member's request. This epoch is stored as the previous epoch, so that the member can keep using it
   * no matter how many responses are lost.
   */
  readonly memberEpoch: number
  /** The partitions that the member owns; null if the request does not report them. */
  readonly topicPartitions: readonly TopicPartitions[] | null
}

/** With `movesSingly`, the member reports each partition as soon as it has given it up, and can take new ones meanwhile.
 *  Otherwise all its changes wait for the last revocation, as in Apache Kafka. */
export function reconcile(
  group: ConsumerState,
  context: Context,
  report: Report,
  hasNewSubscription: boolean,
  movesSingly = false
): Current {
  const { memberId, memberEpoch: previousMemberEpoch, topicPartitions: owned } = report
  const current = group.currents.get(memberId) ?? NEW
  const isAtTarget = current.state === MemberState.STABLE && current.memberEpoch === group.assignmentEpoch
  if (isAtTarget && !hasNewSubscription) return current
  if (!movesSingly && mayOwnAny(owned, ownedOf(current.partitionsPendingRevocation))) return current
  const unrevoked = stillOwned(current.partitionsPendingRevocation, owned)
  const { kept, revoked, reached, isWaiting } = nextStep(group, context, memberId, unrevoked)
  const next = mayOwnAny(owned, revoked)
    ? {
        memberEpoch: current.memberEpoch,
        state: MemberState.UNREVOKED,
        assignedPartitions: entriesOf(movesSingly ? notAfter(reached, current.memberEpoch) : kept, 'topicId'),
        partitionsPendingRevocation: entriesOf(revoked, 'topicId')
      }
    : {
        memberEpoch: group.assignmentEpoch,
        state: isWaiting ? MemberState.UNRELEASED : MemberState.STABLE,
        assignedPartitions: entriesOf(reached, 'topicId'),
        partitionsPendingRevocation: []
      }
  if (isSame(current, next)) return current
  // Cancel the running rebalance timeout, so that the next revocation starts a new timeout.
  group.duties.delete(memberId)
  group.currents.set(memberId, { ...next, previousMemberEpoch })
  return group.currents.get(memberId) as Current
}

function stillOwned(pending: readonly Entry[], reported: Report['topicPartitions']): readonly Entry[] {
  if (reported === null || pending.length === 0) return pending
  return entriesOf(stepTowards(ownedOf(pending), ownedOf(reported), () => false).kept, 'topicId')
}

/** No partition is assigned in an epoch that its member has not reached. */
function notAfter(owned: Owned, memberEpoch: number): Owned {
  for (const epochs of owned.values()) {
    for (const [partition, epoch] of epochs) epochs.set(partition, Math.min(epoch, memberEpoch))
  }
  return owned
}

export function nextStep(
  group: ConsumerState,
  { topics }: Context,
  memberId: string,
  unrevoked: readonly Entry[] = []
): Step {
  const { assignedPartitions, memberEpoch } = group.currents.get(memberId) ?? NEW
  const subscribed = group.topicsOf(group.subscriptions.of(memberId) as Subscription)
  // The target may be older than the subscription, so leave out topics that the member no longer subscribes to.
  const target = (group.targets.get(memberId)?.topicPartitions ?? []).filter(({ topicId }) =>
    subscribed.has(topics.byId.get(topicId)?.name ?? '')
  )
  return stepTowards(
    ownedOf([...assignedPartitions, ...unrevoked], memberEpoch),
    ownedOf(target, group.assignmentEpoch),
    (topicId, partition) => group.owners.isFreeFor(memberId, topicId, partition)
  )
}
