// Moves a member of a streams group towards its target. The member first revokes the tasks that are not in its target.
// The member gets an active task only when no other member runs that task. The member gets no task, active or standby,
// while another member of the same process has that task, because the members of a process share the state directory.
import { JOIN_EPOCH, MemberState } from '../assigned/group.ts'
import { type Entry, entriesOf, mayOwnAny, ownedOf, stepTowards } from '../assigned/ownership.ts'
import { isSame } from '../assigned/table.ts'
import { type Current, NO_TASKS, NOTHING_PENDING, ROLES, type Role, STATE_BASE, type StreamsGroup } from './group.ts'

/** The task lists are null if the request does not report the member's tasks. */
type Report = { readonly memberId: string; readonly memberEpoch: number } & Readonly<
  Record<Role, readonly Entry[] | null>
>

const NEW: Current = {
  memberEpoch: JOIN_EPOCH,
  previousMemberEpoch: -1,
  state: STATE_BASE,
  ...NO_TASKS,
  ...NOTHING_PENDING
}

export function reconcile(group: StreamsGroup, report: Report): Current {
  const { memberId } = report
  const { assignmentEpoch } = group
  const current = group.currents.get(memberId) ?? NEW
  if (group.stateOf(current) === MemberState.STABLE && current.memberEpoch === assignmentEpoch) return current
  if (ROLES.some(role => mayOwnAny(report[role], ownedOf(current[`${role}PendingRevocation`])))) return current
  const target = group.targets.get(memberId) ?? NO_TASKS
  const steps = ROLES.map(role => {
    const held = ownedOf(current[role], current.memberEpoch)
    const isFree = (id: string, partition: number): boolean =>
      (role !== 'activeTasks' || group.activeOwners.isFreeFor(memberId, id, partition)) &&
      !isInProcess(group, memberId, id, partition)
    return { role, ...stepTowards(held, ownedOf(target[role], assignmentEpoch), isFree) }
  })
  const mustRevoke = steps.some(({ role, revoked }) => mayOwnAny(report[role], revoked))
  const reachedState = steps.some(each => each.isWaiting) ? MemberState.UNRELEASED : MemberState.STABLE
  const next = {
    ...current,
    memberEpoch: mustRevoke ? current.memberEpoch : assignmentEpoch,
    state: STATE_BASE + (mustRevoke ? MemberState.UNREVOKED : reachedState)
  }
  for (const { role, kept, revoked, reached } of steps) {
    next[role] = entriesOf(mustRevoke ? kept : reached, 'subtopologyId')
    next[`${role}PendingRevocation`] = mustRevoke ? entriesOf(revoked, 'subtopologyId') : []
  }
  if (isSame(current, next)) return current
  next.previousMemberEpoch = report.memberEpoch
  // Cancel the running rebalance timeout, so that the next revocation starts a new timeout.
  group.duties.delete(memberId)
  group.currents.set(memberId, next)
  return next
}

function isInProcess({ holders, members }: StreamsGroup, memberId: string, id: string, partition: number): boolean {
  const processId = members.get(memberId)?.processId
  return holders
    .of(id, partition)
    .some(other => other.memberId !== memberId && members.get(other.memberId)?.processId === processId)
}
