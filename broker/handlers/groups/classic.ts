// The APIs for the members of classic groups.
import { ErrorCode } from '../../../protocol/errors.ts'
import { heartbeat } from '../../../protocol/messages/heartbeat.ts'
import { joinGroup } from '../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../protocol/messages/leave-group.ts'
import { syncGroup } from '../../../protocol/messages/sync-group.ts'
import type { KafkajsContext } from '../../features/kafkajs/clients/client.ts'
import type { Client } from '../../groups/classic/step-context.ts'
import type { Refuse } from '../base/answer.ts'
import { on } from '../base/check.ts'
import { handler } from '../base/handler.ts'

/** The first version in which clients accept null as the protocol name. */
const NULLABLE_PROTOCOL_NAME_SINCE = 7

const refuseJoin: Refuse<typeof joinGroup> = (_request, { errorCode }, { apiVersion }) => ({
  errorCode,
  protocolName: apiVersion >= NULLABLE_PROTOCOL_NAME_SINCE ? null : ''
})

/** JoinGroup, versions 0-9. The response is sent when the next generation begins, which may take minutes. */
export const onJoinGroup = handler({
  api: joinGroup,
  permissions: { group: on('GROUP', 'READ') },
  guard: (request, check) => check.passOrRefuse(request, 'group', request.groupId, refuseJoin),
  handle: async (request, context, { groups }) => {
    const response = await groups.joinGroup(request, clientOf(context))
    if (context.apiVersion >= NULLABLE_PROTOCOL_NAME_SINCE) return response
    return { ...response, protocolName: response.protocolName ?? '' }
  }
})

/** The host begins with a slash, because Java prints an address without a host name in this way. */
export function clientOf({ clientId, clientHost, apiVersion, kafkajs }: KafkajsContext): Client {
  return { clientId: clientId ?? '', clientHost: `/${clientHost}`, apiVersion, isKafkajs: kafkajs !== undefined }
}

/** The first version in which members must send their protocol (KIP-559). */
const PROTOCOL_REQUIRED_SINCE = 5

/** SyncGroup, versions 0-5. The response is sent when the leader's assignment is stored. */
export const onSyncGroup = handler({
  api: syncGroup,
  permissions: { group: on('GROUP', 'READ') },
  guard: (request, check) => check.passOrRefuse(request, 'group', request.groupId),
  handle: (request, { apiVersion }, { groups }) => {
    const isSilent = request.protocolType === null || request.protocolName === null
    if (apiVersion >= PROTOCOL_REQUIRED_SINCE && isSilent) return { errorCode: ErrorCode.INCONSISTENT_GROUP_PROTOCOL }
    return groups.syncGroup(request)
  }
})

/** Heartbeat, versions 0-4. */
export const onHeartbeat = handler({
  api: heartbeat,
  permissions: { group: on('GROUP', 'READ') },
  guard: (request, check) => check.passOrRefuse(request, 'group', request.groupId),
  handle: (request, { kafkajs }: KafkajsContext, { groups }) => {
    groups.noteFailures(request.groupId, request.groupInstanceId ?? request.memberId, request.handlerFailures)
    return groups.heartbeat(request, kafkajs !== undefined)
  }
})

const SEVERAL_MEMBERS_SINCE = 3

/** LeaveGroup, versions 0-5. Before version 3, a request contains only one member. The response then has only one
 *  error code, the error code of that member. */
export const onLeaveGroup = handler({
  api: leaveGroup,
  permissions: { group: on('GROUP', 'READ') },
  guard: (request, check) => check.passOrRefuse(request, 'group', request.groupId),
  handle: async (request, { apiVersion }, { groups }) => {
    if (apiVersion >= SEVERAL_MEMBERS_SINCE) return groups.leaveGroup(request.groupId, request.members)
    const only = { memberId: request.memberId, groupInstanceId: null, reason: null }
    const { errorCode, members } = await groups.leaveGroup(request.groupId, [only])
    return { errorCode: errorCode === ErrorCode.NONE ? (members[0]?.errorCode ?? ErrorCode.NONE) : errorCode }
  }
})
