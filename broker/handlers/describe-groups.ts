// DescribeGroups, versions 0-6.

import { OPERATIONS_NOT_ASKED } from '../../protocol/acls.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { describeGroups } from '../../protocol/messages/describe-groups.ts'
import { historyResponse } from '../groups/history.ts'
import { handler } from './handler.ts'

export const onDescribeGroups = handler(describeGroups, (request, context, { groups, authorizer }) => ({
  groups: groups.describeGroups(request.groups, context.apiVersion).map(group => ({
    ...group,
    authorizedOperations:
      request.includeAuthorizedOperations && group.errorCode === ErrorCode.NONE
        ? authorizer.operations(context, 'GROUP', group.groupId)
        : OPERATIONS_NOT_ASKED,
    ...(request.includeHistory && {
      history: historyResponse(groups.historyOf(group.groupId))
    })
  }))
}))
