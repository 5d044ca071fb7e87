// ShareGroupHeartbeat (KIP-932). Several members may read one partition, so a member takes its target at once, and has
// nothing to revoke. After a member has joined, a field that is null means "unchanged".
import type { shareGroupHeartbeat } from '../../../protocol/messages/share-group-heartbeat.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { type Context, invalid, type Refusal } from '../assigned/context.ts'
import { JOIN_EPOCH, MemberState } from '../assigned/group.ts'
import { admit, heartbeatRefusal, leave, nameOf } from '../assigned/members.ts'
import { heartbeatIntervalMs, renewSession } from '../assigned/sessions.ts'
import { sortedNames } from '../assigned/subscriptions.ts'
import { isSame } from '../assigned/table.ts'
import { assignIfDue, followTopics } from '../assigned/target.ts'
import type { Client } from '../classic/step-context.ts'
import { initializeIfDue } from './partition-states.ts'
import { assignSimply, cohortsOf } from './simple-assignor.ts'
import type { ShareGroupState } from './state.ts'

type Request = RequestOf<typeof shareGroupHeartbeat>

/** The length of a UUID as text. ShareFetch refuses longer member ids. */
export const MEMBER_ID_MAX = 36

/** Validates the heartbeat as far as is possible without looking at the group. */
export function shareRefusal(request: Request): Refusal | null {
  const { memberId, memberEpoch, subscribedTopicNames } = request
  if (memberId.length > MEMBER_ID_MAX) return invalid(`the member id is longer than ${MEMBER_ID_MAX} characters`)
  if (memberEpoch === JOIN_EPOCH && !subscribedTopicNames?.length)
    return invalid('to join, a member must subscribe to a topic')
  return heartbeatRefusal(request)
}

export function shareHeartbeat(
  group: ShareGroupState,
  context: Context,
  request: Request,
  client: Client
): ResponseDraft<typeof shareGroupHeartbeat> {
  if (request.memberEpoch < 0) return leave(group, context, request)
  const { memberId } = request
  admit(group, context, request, () => true)
  const before = group.currents.get(memberId)
  const hasNewSubscription = updateMember(group, request, client)
  followTopics(group, context)
  const isInitializing = initializeIfDue(group, context)
  assignIfDue(group, context, () => assignSimply(cohortsOf(group, context.topics), group.initialized))
  const isAtTarget = before?.memberEpoch === group.assignmentEpoch && !hasNewSubscription
  const { memberEpoch, assignedPartitions } = isAtTarget ? before : takeTarget(group, context, request)
  renewSession(group, context, memberId)
  // A request with the previous epoch means that the response with the last assignment was lost.
  const mayLackAssignment = request.subscribedTopicNames !== null || request.memberEpoch !== before?.memberEpoch
  const needsAssignment = mayLackAssignment || !isSame(before?.assignedPartitions, assignedPartitions)
  return {
    memberId,
    memberEpoch,
    heartbeatIntervalMs: heartbeatIntervalMs(group, context, memberId, isInitializing),
    assignment: needsAssignment ? { topicPartitions: assignedPartitions } : null
  }
}

/** Returns true if the member's subscription has changed. */
function updateMember(group: ShareGroupState, request: Request, { clientId, clientHost }: Client): boolean {
  const { memberId, subscribedTopicNames: names } = request
  const old = group.members.get(memberId)
  const subscribedTopicNames = names ? sortedNames(names) : (old?.subscribedTopicNames ?? [])
  group.members.set(memberId, {
    rackId: request.rackId ?? old?.rackId ?? null,
    clientId,
    clientHost,
    subscribedTopicNames
  })
  if (isSame(old?.subscribedTopicNames, subscribedTopicNames)) return false
  group.bump(`${nameOf(group, memberId)} ${old ? 'changed its subscription' : 'joined'}`)
  return true
}

function takeTarget(group: ShareGroupState, { topics }: Context, { memberId, memberEpoch }: Request) {
  const names = group.subscriptions.of(memberId)?.names
  const target = group.targets.get(memberId)?.topicPartitions ?? []
  const current = {
    memberEpoch: group.assignmentEpoch,
    // Store the epoch that the member has sent, so that the member can keep using it no matter how many responses are
    // lost.
    previousMemberEpoch: memberEpoch,
    state: MemberState.STABLE,
    // The target may be older than the subscription, so leave out topics that the member no longer subscribes to.
    assignedPartitions: target.filter(({ topicId }) => names?.has(topics.byId.get(topicId)?.name ?? ''))
  }
  group.currents.set(memberId, current)
  return current
}
