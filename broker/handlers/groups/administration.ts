// The APIs that describe, list and delete groups.

import { OPERATIONS_NOT_ASKED } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { listGroups } from '../../../protocol/messages/list-groups.ts'
import { verdictsOf } from '../../features/group-checks/verdicts.ts'
import { type DescribedGroup, type ListedGroup, undescribed } from '../../groups/describe.ts'
import { historyResponse } from '../../groups/state/history.ts'
import type { Verdict } from '../../groups/troubles/facts.ts'
import { ResponseEntries } from '../../limits/response-entries.ts'
import { inSlices } from '../../runtime/slices.ts'
import { divide, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { entriesIn, NO_TROUBLES, withVisibleTopics } from './troubles.ts'

/** DescribeGroups, versions 0-6. */
export const onDescribeGroups = handler({
  api: describeGroups,
  permissions: {
    group: on('GROUP', 'DESCRIBE'),
    topic: on('TOPIC', 'DESCRIBE', 'to see it in the problems reported for a group'),
    records: on('TOPIC', 'READ', "to see a handler's error in these problems")
  },
  guard: async (request, check) => {
    const { allowed, merged } = divide(
      request.groups,
      groupId => check.refusal('group', groupId),
      (groupId, errorCode) => ({ groupId, errorCode })
    )
    const { groups } = await check.responseTo({ ...request, groups: allowed })
    const isVisible = (topic: string): boolean => check.has('topic', topic)
    const isReadable = (topic: string): boolean => check.has('records', topic)
    return { groups: merged(groups?.map(each => withVisibleTopics(each, isVisible, isReadable))) }
  },
  handle: (request, context, services) => {
    const { groups, authorizer, limits } = services
    const entries = new ResponseEntries(limits, 'at once')
    const respond = (verdicts?: ReadonlyMap<string, Verdict>) => ({
      groups: request.groups.map(groupId => {
        const history = request.includeHistory ? groups.historyOf(groupId) : []
        const verdict = verdicts?.get(groupId) ?? NO_TROUBLES
        const noRoom = entries.take(groups.sizeOf(groupId) + history.length + entriesIn(verdict))
        if (noRoom !== null) return { ...undescribed(groupId, noRoom.errorCode), ...noRoom }
        const [group] = groups.describeGroups([groupId], context.apiVersion) as [DescribedGroup]
        return {
          ...group,
          authorizedOperations:
            request.includeAuthorizedOperations && group.errorCode === ErrorCode.NONE
              ? authorizer.operations(context, 'GROUP', groupId)
              : OPERATIONS_NOT_ASKED,
          ...(request.includeHistory && { history: historyResponse(history) }),
          ...(verdicts && { verdict: [verdict] })
        }
      })
    })
    return request.includeVerdict ? verdictsOf(request.groups, services).then(respond) : respond()
  }
})

/** ListGroups, versions 0-5: lists the groups that this broker coordinates. */
export const onListGroups = handler({
  api: listGroups,
  // The filters are applied to each partition of a coordinator.
  elementsMax: 1000,
  permissions: {
    group: on('GROUP', 'DESCRIBE', 'to see it in the response'),
    all: on('CLUSTER', 'DESCRIBE', 'to see all groups')
  },
  guard: async (request, check) => {
    const response = await check.responseTo(request)
    if (check.has('all')) return response
    return { ...response, groups: response.groups?.filter(({ groupId = '' }) => check.has('group', groupId)) }
  },
  handle: (request, _context, services) => {
    const response = services.groups.listGroups(request)
    return request.marksIdle ? withIdleMarks(response, services) : response
  }
})

async function withIdleMarks(
  response: { readonly errorCode: number; readonly groups: readonly ListedGroup[] },
  { groups, clock }: Pick<Services, 'groups' | 'clock'>
) {
  const marked: (ListedGroup & { isIdle: boolean })[] = []
  await inSlices(clock, response.groups, each => marked.push({ ...each, isIdle: groups.isIdle(each.groupId) }))
  return { errorCode: response.errorCode, groups: marked }
}

/** DeleteGroups, versions 0-3: deletes empty groups with their offsets (KIP-229). Version 3 adds an error message
 *  for failures of plug-ins. This broker has no plug-ins, so the message is always null. */
export const onDeleteGroups = handler({
  api: deleteGroups,
  permissions: { group: on('GROUP', 'DELETE') },
  guard: async (request, check) => {
    const { allowed, merged } = divide(
      request.groupsNames,
      groupId => check.refusal('group', groupId),
      (groupId, errorCode) => ({ groupId, errorCode })
    )
    const { results } = await check.responseTo({ groupsNames: allowed })
    return { results: merged(results) }
  },
  handle: async (request, _context, { groups }) => ({
    results: await groups.deleteGroups(request.groupsNames)
  })
})
