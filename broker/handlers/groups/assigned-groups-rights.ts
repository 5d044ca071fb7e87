// The guards that consumer, share and streams groups have in common. The right on the group is checked first.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Api, RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { refused } from '../../../replication/controller/decision.ts'
import { divide, type Guard } from '../base/check.ts'

/** A member needs the right on its group, and the `topic` right on every topic that its heartbeat names. */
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
