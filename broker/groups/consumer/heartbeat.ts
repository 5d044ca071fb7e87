// ConsumerGroupHeartbeat (KIP-848). After a member has joined, a field that is null or -1 means "unchanged".
import { ErrorCode } from '../../../protocol/errors.ts'
import type { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { type Context, invalid, Refusal } from '../assigned/context.ts'
import { JOIN_EPOCH, MemberState } from '../assigned/group.ts'
import { admit, heartbeatRefusal, leave } from '../assigned/members.ts'
import { ownsOnly } from '../assigned/ownership.ts'
import { heartbeatIntervalMs, renewSession } from '../assigned/sessions.ts'
import { sortedNames } from '../assigned/subscriptions.ts'
import { isSame } from '../assigned/table.ts'
import { RECONNECT_MS } from '../classic/join.ts'
import type { Client } from '../classic/step-context.ts'
import { reconcile, updateMember, updateTarget } from './reconcile.ts'
import { type Resolver, resolveIfDue } from './regexes.ts'
import type { ConsumerState, Member } from './state.ts'

export type ConsumerRequest = Omit<RequestOf<typeof consumerGroupHeartbeat>, 'maxWaitMs' | 'handlerFailures'>
export type ConsumerResponse = ResponseDraft<typeof consumerGroupHeartbeat>

const SMALL_GROUP = 50

/** Validates the heartbeat as far as is possible without looking at the group. */
export function consumerRefusal(request: ConsumerRequest, assignors: readonly string[]): Refusal | null {
  const refusal = heartbeatRefusal(request)
  if (refusal) return refusal
  const { memberEpoch, serverAssignor } = request
  if (memberEpoch === JOIN_EPOCH && (!isComplete(request) || request.topicPartitions?.length !== 0)) {
    return invalid('to join, a member must send a rebalance timeout, a subscription and an empty list of partitions')
  }
  if (serverAssignor === null || assignors.includes(serverAssignor)) return null
  const message = `ServerAssignor ${serverAssignor} is not supported; this broker has ${assignors.join(', ')}`
  return new Refusal(ErrorCode.UNSUPPORTED_ASSIGNOR, message)
}

export function consumerHeartbeat(
  group: ConsumerState,
  context: Context,
  request: ConsumerRequest,
  client: Client,
  resolve: Resolver
): ConsumerResponse {
  if (request.memberEpoch < 0) {
    const response = leave(group, context, request)
    if (client.isKafkajs) assignAtOnce(group)
    return response
  }
  const { memberId } = request
  const before = group.currents.get(memberId)?.assignedPartitions ?? []
  admit(group, context, request, () => ownsOnly(request.topicPartitions, before))
  const member = memberFrom(request, client, group.members.get(memberId))
  const hasNewSubscription = updateMember(group, context, memberId, member)
  if (client.isKafkajs && hasNewSubscription && member.subscribedTopicNames.length === 0) assignAtOnce(group)
  const isResolving = resolveIfDue(group, context, memberId, resolve)
  updateTarget(group, context)
  const { memberEpoch, assignedPartitions } = reconcile(group, context, request, hasNewSubscription, client.isKafkajs)
  renewSession(group, context, memberId)
  if (request.memberEpoch === JOIN_EPOCH) expirePredecessors(group, client)
  const needsAssignment = isComplete(request) || !isSame(before, assignedPartitions)
  return {
    memberId,
    memberEpoch,
    heartbeatIntervalMs: heartbeatIntervalMs(group, context, memberId, isResolving),
    assignment: needsAssignment ? { topicPartitions: assignedPartitions } : null,
    ...(client.isKafkajs && { sessionTimeoutMs: context.config.get('consumer.session.timeout.ms') })
  }
}

/** True if the same heartbeat would tell the member nothing new. */
export function isSettled(group: ConsumerState, { memberId, memberEpoch, topicPartitions }: ConsumerRequest): boolean {
  const current = group.currents.get(memberId)
  if (current?.state !== MemberState.STABLE || current.memberEpoch !== memberEpoch) return false
  return memberEpoch === group.epoch && ownsOnly(current.assignedPartitions, topicPartitions ?? [])
}

/** A deploy stops a member right after it has started another. The partitions of the stopped one are not read until the
 *  next assignment, which in a small group is too cheap to wait for its interval. */
function assignAtOnce(group: ConsumerState): void {
  const { size, epoch, assignmentEpoch } = group
  if (size <= SMALL_GROUP && epoch > assignmentEpoch)
    group.targetHead.set('', { assignmentEpoch, assignmentTimestamp: 0 })
}

/** A program that was killed and started again would wait for the whole session of its former self. */
export function expirePredecessors(group: ConsumerState, { clientId }: Client): void {
  for (const [memberId, sinceMs] of group.disconnected) {
    const member = group.members.get(memberId)
    if (member?.clientId !== clientId || member.instanceId !== null) continue
    const atMs = Math.min(group.sessions.get(memberId) ?? Infinity, sinceMs + RECONNECT_MS)
    group.sessions.set(memberId, atMs)
    group.checkAtMs = Math.min(group.checkAtMs, atMs)
  }
}

/** Whether the heartbeat has all fields. Clients send all fields when they join, and after a request has failed. */
function isComplete(request: ConsumerRequest): boolean {
  const hasSubscription = request.subscribedTopicNames !== null || request.subscribedTopicRegex !== null
  return hasSubscription && request.rebalanceTimeoutMs !== -1 && request.topicPartitions !== null
}

function memberFrom(request: ConsumerRequest, { clientId, clientHost }: Client, stored: Member | undefined): Member {
  const { subscribedTopicNames: names, rebalanceTimeoutMs } = request
  // A joining member starts from the defaults. So a restarted static member inherits no fields from its previous member
  // record.
  const old = request.memberEpoch === JOIN_EPOCH ? undefined : stored
  return {
    instanceId: request.instanceId ?? old?.instanceId ?? null,
    rackId: request.rackId ?? old?.rackId ?? null,
    clientId,
    clientHost,
    subscribedTopicNames: names ? sortedNames(names) : (old?.subscribedTopicNames ?? []),
    subscribedTopicRegex: request.subscribedTopicRegex ?? old?.subscribedTopicRegex ?? '',
    rebalanceTimeoutMs: old && rebalanceTimeoutMs === -1 ? old.rebalanceTimeoutMs : rebalanceTimeoutMs,
    serverAssignor: request.serverAssignor ?? old?.serverAssignor ?? null,
    classicMemberMetadata: null
  }
}
