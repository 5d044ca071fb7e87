// DescribeGroups, versions 0-6.

import { OPERATIONS_NOT_ASKED } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { type DescribedGroup, undescribed } from '../../groups/describe.ts'
import { historyResponse } from '../../groups/state/history.ts'
import { ResponseEntries } from '../../limits/response-entries.ts'
import { handler } from '../base/handler.ts'

export const onDescribeGroups = handler(describeGroups, (request, context, { groups, authorizer, limits }) => {
  const entries = new ResponseEntries(limits, 'at once')
  return {
    groups: request.groups.map(groupId => {
      const history = request.includeHistory ? groups.historyOf(groupId) : []
      const noRoom = entries.take(groups.sizeOf(groupId) + history.length)
      if (noRoom !== null) return { ...undescribed(groupId, noRoom.errorCode), ...noRoom }
      const [group] = groups.describeGroups([groupId], context.apiVersion) as [DescribedGroup]
      return {
        ...group,
        authorizedOperations:
          request.includeAuthorizedOperations && group.errorCode === ErrorCode.NONE
            ? authorizer.operations(context, 'GROUP', groupId)
            : OPERATIONS_NOT_ASKED,
        ...(request.includeHistory && { history: historyResponse(history) })
      }
    })
  }
})
