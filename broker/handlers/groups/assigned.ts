// What the handlers of consumer, share and streams groups have in common.

import { OPERATIONS_NOT_ASKED } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Api, RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { refused } from '../../../replication/controller/decision.ts'
import { Refusal } from '../../groups/assigned/context.ts'
import type { AssignedGroup, GroupClass } from '../../groups/assigned/group.ts'
import type { Operation } from '../../groups/assigned/groups.ts'
import { historyResponse } from '../../groups/state/history.ts'
import type { GroupType } from '../../groups/state/records.ts'
import { ResponseEntries } from '../../limits/response-entries.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { divide, type Guard } from '../base/check.ts'
import type { Services } from '../base/services.ts'

/** A described member, with its subscription and its assignments. */
const MEMBER_ENTRIES = 8
const FEATURES = { consumer: 'group.version', share: 'share.version', streams: 'streams.version' } as const

/** Returns a refusal if groups of this type are switched off. */
export function disabledRefusal(
  type: GroupType,
  { metadata, config }: Pick<Services, 'metadata' | 'config'>
): Refusal | null {
  const feature = FEATURES[type]
  if (!metadata.image.features.get(feature)) {
    const message = `${type} groups are off, because the cluster has ${feature}=0: run moldau features upgrade`
    return new Refusal(ErrorCode.UNSUPPORTED_VERSION, message)
  }
  if (type === 'share' || config.get('group.coordinator.rebalance.protocols').includes(type)) return null
  return new Refusal(ErrorCode.UNSUPPORTED_VERSION, `group.coordinator.rebalance.protocols does not include ${type}`)
}

interface DescribeRequest {
  readonly groupIds: readonly string[]
  readonly includeAuthorizedOperations: boolean
  readonly includeHistory: boolean
}

/** `describe` returns the fields that only this type of group has. */
export async function describeEach<G extends AssignedGroup, T extends object>(
  kind: { readonly type: G['type']; readonly of: GroupClass<G>; readonly describe: Operation<G, T> },
  request: DescribeRequest,
  context: RequestContext,
  services: Pick<Services, 'metadata' | 'config' | 'groups' | 'authorizer' | 'limits'>
) {
  const disabled = disabledRefusal(kind.type, services)
  const describe: Operation<G, T> = (group, ofGroup) => ({
    groupState: group.state,
    groupEpoch: group.epoch,
    assignmentEpoch: group.assignmentEpoch,
    authorizedOperations: request.includeAuthorizedOperations
      ? services.authorizer.operations(context, 'GROUP', group.groupId)
      : OPERATIONS_NOT_ASKED,
    history: request.includeHistory ? historyResponse(group.history) : [],
    ...kind.describe(group, ofGroup)
  })
  // A group id that the request repeats is described only once, so that a small request cannot cause a huge response.
  const entries = new ResponseEntries(services.limits, 'may wait')
  const groups = [...new Set(request.groupIds)].map(async groupId => ({
    ...(disabled ??
      entries.take(MEMBER_ENTRIES * services.groups.sizeOf(groupId)) ??
      (await services.groups.ask(kind.of, groupId, false, describe))),
    groupId
  }))
  return { groups: await entries.during(Promise.all(groups)) }
}

/** A member needs the permission on its group, and the `topic` permission on every topic that its heartbeat names. */
export function heartbeatGuard<A extends Api>(
  topicsIn: (request: RequestOf<A>) => Iterable<string>
): Guard<A, 'group' | 'topic'> {
  return (request, check) => {
    let errorCode = check.refusal('group', (request as unknown as { groupId: string }).groupId)
    for (const name of topicsIn(request)) errorCode ||= check.refusal('topic', name)
    return errorCode === ErrorCode.NONE ? check.pass(request) : check.refuse(request, errorCode)
  }
}

type GroupIn<A extends Api> = ResponseDraft<A> extends { groups?: readonly (infer G)[] | undefined } ? G : never

/** A group is not described if the description names a topic that the caller may not see. */
export function describeGuard<A extends Api>(
  topicsIn: (group: GroupIn<A>) => (string | undefined)[]
): Guard<A, 'group' | 'topic'> {
  return async (request, check) => {
    const { allowed, merged } = divide(
      (request as unknown as { groupIds: string[] }).groupIds,
      groupId => check.refusal('group', groupId),
      (groupId, errorCode) => ({ groupId, errorCode })
    )
    const response = await check.responseTo({ ...request, groupIds: allowed })
    const groups = (response as unknown as { groups: (GroupIn<A> & { groupId: string })[] }).groups.map(group => {
      const isVisible = [...new Set(topicsIn(group))].every(name => check.refusal('topic', name) === ErrorCode.NONE)
      return isVisible ? group : { groupId: group.groupId, ...refused(ErrorCode.TOPIC_AUTHORIZATION_FAILED) }
    })
    return { groups: merged(groups) } as ResponseDraft<A>
  }
}
