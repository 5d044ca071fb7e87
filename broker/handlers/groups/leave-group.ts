// LeaveGroup, versions 0-5. Before version 3, a request contains only one member. The response then has only one error
// code, the error code of that member.
import { ErrorCode } from '../../../protocol/errors.ts'
import { leaveGroup } from '../../../protocol/messages/leave-group.ts'
import { handler } from '../base/handler.ts'

const SEVERAL_SINCE = 3

export const onLeaveGroup = handler(leaveGroup, async (request, { apiVersion }, { groups }) => {
  if (apiVersion >= SEVERAL_SINCE) return groups.leaveGroup(request.groupId, request.members)
  const only = { memberId: request.memberId, groupInstanceId: null, reason: null }
  const { errorCode, members } = await groups.leaveGroup(request.groupId, [only])
  return { errorCode: errorCode === ErrorCode.NONE ? (members[0]?.errorCode ?? ErrorCode.NONE) : errorCode }
})
