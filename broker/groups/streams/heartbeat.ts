// StreamsGroupHeartbeat (KIP-1071). After a member has joined, a field that is null or -1 means "unchanged".
import type { streamsGroupHeartbeat } from '../../../protocol/messages/streams-group-heartbeat.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { type Context, invalid, type Refusal } from '../assigned/context.ts'
import { JOIN_EPOCH, MemberState } from '../assigned/group.ts'
import { admit, heartbeatRefusal, leave, nameOf } from '../assigned/members.ts'
import { type Entry, ownsOnly } from '../assigned/ownership.ts'
import { heartbeatIntervalMs, renewSession } from '../assigned/sessions.ts'
import { isSame, type ValueOf } from '../assigned/table.ts'
import { assignIfDue, followTopics } from '../assigned/target.ts'
import type { Client } from '../classic/step-context.ts'
import { endpointsOf } from './describe.ts'
import { type Member, NO_TASKS, ROLES, STATE_BASE, type StreamsGroup } from './group.ts'
import { reconcile } from './reconcile.ts'
import { createMissingTopics, statusesOf, type TopicCreator } from './statuses.ts'
import { assignTasks } from './sticky-assignor.ts'
import { type Topology, topologyRefusal } from './topology.ts'

export type StreamsRequest = RequestOf<typeof streamsGroupHeartbeat>
export type StreamsResponse = ResponseDraft<typeof streamsGroupHeartbeat>

/** Validates the heartbeat as far as is possible without looking at the group. */
export function streamsRefusal(request: StreamsRequest): Refusal | null {
  const refusal = heartbeatRefusal(request)
  if (refusal) return refusal
  const { memberEpoch, topology, rebalanceTimeoutMs } = request
  if (memberEpoch !== JOIN_EPOCH) {
    if (topology !== null) return invalid('only a member that joins may send a topology')
    const isMixed = ROLES.some(role => (request[role] === null) !== (request.activeTasks === null))
    return isMixed ? invalid('the three lists of tasks must be all null or all given') : null
  }
  if (topology === null || rebalanceTimeoutMs === -1 || ROLES.some(role => request[role]?.length !== 0)) {
    return invalid('to join, a member must send a topology, a rebalance timeout and three empty lists of tasks')
  }
  return topologyRefusal(topology)
}

export function streamsHeartbeat(
  group: StreamsGroup,
  context: Context,
  request: StreamsRequest,
  client: Client,
  createTopics: TopicCreator
): StreamsResponse {
  const { memberId } = request
  const { config, topics } = context
  if (request.memberEpoch < 0) {
    const response = leave(group, context, request)
    if (request.shutdownApplication) group.shutdownBy ??= memberId
    return { ...response, status: [] }
  }
  const before = group.currents.get(memberId) ?? NO_TASKS
  admit(group, context, request, () => ROLES.every(role => ownsOnly(request[role], before[role])))
  if (request.topology) acceptTopology(group, context, request.topology)
  checkTasks(group, context, request)
  const member = updateMember(group, request, client)
  if (request.shutdownApplication) group.shutdownBy ??= memberId
  const reported = group.offsets.get(memberId)
  group.setOffsets(memberId, {
    taskOffsets: ofKnownTasks(group, context, request.taskOffsets) ?? reported?.taskOffsets ?? [],
    taskEndOffsets: ofKnownTasks(group, context, request.taskEndOffsets) ?? reported?.taskEndOffsets ?? []
  })
  updateTarget(group, context)
  const isCreating = createMissingTopics(group, context, createTopics)
  const current = reconcile(group, request)
  renewSession(group, context, memberId)
  // Also send the tasks if the member reports tasks that differ from its assignment, because the member may have missed
  // a response.
  const needsTasks =
    request.memberEpoch === JOIN_EPOCH ||
    ROLES.some(role => !isSame(before[role], current[role]) || differs(request[role], current[role]))
  // The endpoint epoch is not stored in the log, so an epoch that the member got from another coordinator is
  // meaningless here. A nonzero epoch is trusted only if the member has sent this coordinator a heartbeat before.
  const knowsEndpoints =
    request.endpointInformationEpoch === group.endpointEpoch && (reported !== undefined || group.endpointEpoch === 0)
  // Kafka Streams gives up if source topics are missing for two heartbeat intervals. So the interval is not shortened
  // while a problem with the topics blocks the assignment.
  const isBlocked = group.layout(topics).blockingStatus !== null && !isCreating
  return {
    memberId,
    memberEpoch: current.memberEpoch,
    heartbeatIntervalMs: isBlocked
      ? config.get('streams.heartbeat.interval.ms')
      : heartbeatIntervalMs(group, context, memberId, isCreating),
    taskOffsetIntervalMs: config.get('streams.task.offset.interval.ms'),
    acceptableRecoveryLag: Math.min(config.get('streams.acceptable.recovery.lag'), Number.MAX_SAFE_INTEGER),
    status: statusesOf(group, context, member, client.apiVersion),
    activeTasks: needsTasks ? current.activeTasks : null,
    standbyTasks: needsTasks ? current.standbyTasks : null,
    warmupTasks: needsTasks ? current.warmupTasks : null,
    endpointInformationEpoch: group.endpointEpoch,
    partitionsByUserEndpoint: knowsEndpoints ? null : endpointsOf(group, topics)
  }
}

/**
 * Throws if the request names a task that the topology does not have. An unknown task is tolerated while a member still
 * holds that task, which happens after a topic is recreated with fewer partitions.
 */
function checkTasks(group: StreamsGroup, { topics }: Context, request: StreamsRequest): void {
  const { blockingStatus, subtopologies } = group.layout(topics)
  if (blockingStatus !== null) return
  for (const { subtopologyId: id, partitions } of ROLES.flatMap(role => request[role] ?? [])) {
    const taskCount = subtopologies?.get(id)?.taskCount ?? 0
    const unknown = partitions.find(each => (each < 0 || each >= taskCount) && group.holders.of(id, each).length === 0)
    if (unknown !== undefined) throw invalid(`the topology has no task ${id}_${unknown}`)
  }
}

/** Keeps at most one offset for each known task, so that a member cannot make the coordinator use unbounded memory. */
function ofKnownTasks(
  group: StreamsGroup,
  { topics }: Context,
  offsets: StreamsRequest['taskOffsets']
): StreamsRequest['taskOffsets'] {
  if (offsets === null) return null
  const { subtopologies } = group.layout(topics)
  const known = offsets.filter(
    ({ subtopologyId, partition }) => partition >= 0 && partition < (subtopologies?.get(subtopologyId)?.taskCount ?? 0)
  )
  return [...new Map(known.map(each => [`${each.partition} ${each.subtopologyId}`, each])).values()]
}

function differs(reported: readonly Entry[] | null, assigned: readonly Entry[]): boolean {
  return reported !== null && !(ownsOnly(reported, assigned) && ownsOnly(assigned, reported))
}

function acceptTopology(group: StreamsGroup, { now, config }: Context, { epoch, subtopologies }: Topology): void {
  const sorted = (list: Topology['subtopologies']) =>
    [...list].sort((a, b) => (a.subtopologyId < b.subtopologyId ? -1 : 1))
  const stored = group.topologies.get('')
  if (!stored) group.topologies.set('', { epoch, subtopologies })
  else if (
    epoch > stored.epoch ||
    (epoch === stored.epoch && !isSame(sorted(stored.subtopologies), sorted(subtopologies)))
  ) {
    throw invalid(
      "the topology differs from the group's, and updates are not supported yet: delete the group, or use another application.id"
    )
  }
  // Forget the shutdown request once every member has shut down. Static members stay in the group after they have shut
  // down, so the members' epochs are checked instead of the group's size.
  if (group.shutdownBy !== null && [...group.currents.all.values()].every(each => each.memberEpoch <= JOIN_EPOCH)) {
    group.shutdownBy = null
  }
  if (group.size > 0) return
  group.assignFromMs = now.monotonicMs + config.get('streams.initial.rebalance.delay.ms')
}

function updateMember(group: StreamsGroup, request: StreamsRequest, { clientId, clientHost }: Client): Member {
  const { memberId, rebalanceTimeoutMs } = request
  const stored = group.members.get(memberId)
  const old = request.memberEpoch === JOIN_EPOCH ? undefined : stored
  const forAssignor = {
    topologyEpoch: request.topology?.epoch ?? old?.topologyEpoch ?? 0,
    processId: request.processId ?? old?.processId ?? memberId
  }
  const member = {
    instanceId: request.instanceId ?? old?.instanceId ?? null,
    rackId: request.rackId ?? old?.rackId ?? null,
    clientId,
    clientHost,
    rebalanceTimeoutMs: old && rebalanceTimeoutMs === -1 ? old.rebalanceTimeoutMs : rebalanceTimeoutMs,
    userEndpoint: request.userEndpoint ?? old?.userEndpoint ?? null,
    clientTags: request.clientTags ?? old?.clientTags ?? [],
    ...forAssignor
  }
  group.members.set(memberId, member)
  if (isSame(stored, forAssignor)) return member
  group.bump(`${nameOf(group, memberId)} ${stored ? 'has another process id or topology epoch' : 'joined'}`)
  const current = group.currents.get(memberId)
  if (current) {
    // The member must revoke all its tasks, because another member of its new process may have a copy of the same
    // tasks.
    group.currents.set(memberId, { ...current, state: STATE_BASE + MemberState.UNREVOKED })
    group.revokeAll(memberId)
  }
  return member
}

function updateTarget(group: StreamsGroup, context: Context): void {
  followTopics(group, context)
  const { blockingStatus, subtopologies } = group.layout(context.topics)
  const { epoch } = group.topology
  const standbys = context.config.get('streams.num.standby.replicas')
  const basis = {
    validatedTopologyEpoch: blockingStatus === null ? epoch : -1,
    lastAssignmentConfigs: [{ key: 'num.standby.replicas', value: String(standbys) }]
  }
  if (!isSame(group.head.get(''), basis)) {
    if (group.reasons.length === 0) group.bump(`streams.num.standby.replicas changed to ${standbys}`)
    group.head.set('', { ...(group.head.get('') as ValueOf<'StreamsGroupMetadata'>), ...basis })
  }
  assignIfDue(group, context, () => {
    const usable = blockingStatus === null && subtopologies ? [...subtopologies.values()] : []
    const members = []
    for (const [memberId, { processId, topologyEpoch }] of group.members.all) {
      const previous = group.targets.get(memberId) ?? NO_TASKS
      if (topologyEpoch < epoch) group.targets.set(memberId, NO_TASKS)
      else members.push({ memberId, processId, previous, taskOffsets: group.offsets.get(memberId)?.taskOffsets ?? [] })
    }
    return assignTasks(
      members,
      usable.map(each => ({ ...each, hasState: each.stateChangelogTopics.length > 0 })),
      standbys
    )
  })
}
