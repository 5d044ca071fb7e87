// Guards of the APIs for consumer groups and their offsets. The right on the group is checked before the rights on
// topics.

import { ErrorCode } from '../../../protocol/errors.ts'
import type { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import type { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import type { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import type { joinGroup } from '../../../protocol/messages/join-group.ts'
import type { listGroups } from '../../../protocol/messages/list-groups.ts'
import type { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import type { offsetDelete } from '../../../protocol/messages/offset-delete.ts'
import type { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { type Check, divide, type Guard, partitionErrors, wholeRequest } from '../base/check.ts'
import type { Refuse } from '../base/handler.ts'
import { noCoordinator, SEVERAL_KEYS_SINCE } from './find-coordinator.ts'
import { NULLABLE_PROTOCOL_NAME_SINCE } from './join-group.ts'
import { SEVERAL_GROUPS_SINCE, TOPIC_IDS_SINCE, withCode } from './offset-fetch.ts'

/** The resource to authorize, indexed by the key type of FindCoordinator. The handler refuses all other key types. */
const KEY_TYPES = ['group', 'transaction', 'node'] as const

/**
 * The handler is called only if at least one key is allowed, because the handler may create the coordinator's topic.
 */
export const guardFindCoordinator: Guard<typeof findCoordinator, (typeof KEY_TYPES)[number]> = async (
  request,
  check
) => {
  const type = KEY_TYPES[request.keyType]
  if (type === undefined) return check.responseTo(request)
  const refusalOf = (key: string): number => (type === 'node' ? check.refusal(type) : check.refusal(type, key))
  if (check.context.apiVersion < SEVERAL_KEYS_SINCE) {
    const errorCode = refusalOf(request.key)
    return errorCode === ErrorCode.NONE ? check.responseTo(request) : noCoordinator(errorCode)
  }
  const { allowed, merged } = divide(request.coordinatorKeys, refusalOf, (key, errorCode) => ({
    key,
    ...noCoordinator(errorCode)
  }))
  if (allowed.length === 0) return { coordinators: merged([]) }
  const { coordinators } = await check.responseTo({ ...request, coordinatorKeys: allowed })
  return { coordinators: merged(coordinators) }
}

const refuseJoin: Refuse<typeof joinGroup> = (_request, { errorCode }, { apiVersion }) => ({
  errorCode,
  protocolName: apiVersion >= NULLABLE_PROTOCOL_NAME_SINCE ? null : ''
})

export const guardJoinGroup: Guard<typeof joinGroup, 'group'> = wholeRequest('group', each => each.groupId, refuseJoin)

export const guardDescribeGroups: Guard<typeof describeGroups, 'group'> = async (request, check) => {
  const { allowed, merged } = divide(
    request.groups,
    groupId => check.refusal('group', groupId),
    (groupId, errorCode) => ({ groupId, errorCode })
  )
  const { groups } = await check.responseTo({ ...request, groups: allowed })
  return { groups: merged(groups) }
}

export const guardListGroups: Guard<typeof listGroups, 'group' | 'all'> = async (request, check) => {
  const response = await check.responseTo(request)
  if (check.has('all')) return response
  return { ...response, groups: response.groups?.filter(({ groupId = '' }) => check.has('group', groupId)) }
}

export const guardDeleteGroups: Guard<typeof deleteGroups, 'group'> = async (request, check) => {
  const { allowed, merged } = divide(
    request.groupsNames,
    groupId => check.refusal('group', groupId),
    (groupId, errorCode) => ({ groupId, errorCode })
  )
  const { results } = await check.responseTo({ groupsNames: allowed })
  return { results: merged(results) }
}

export function uncommitted(
  { name, topicId, partitions }: RequestOf<typeof offsetCommit>['topics'][number],
  errorCode: number
) {
  return { name, topicId, partitions: partitionErrors(partitions, errorCode) }
}

/** `removeMembers` needs no further right, because Read on the group also allows removing members with LeaveGroup. */
export const guardOffsetCommit: Guard<typeof offsetCommit, 'group' | 'topic'> = async (request, check) => {
  const ofGroup = check.refusal('group', request.groupId)
  const { allowed, merged } = divide(
    request.topics,
    each => ofGroup || check.topicRefusal('topic', each, TOPIC_IDS_SINCE),
    uncommitted
  )
  if (allowed.length === 0) return { topics: merged([]) }
  const { topics } = await check.responseTo({ ...request, topics: allowed })
  return { topics: merged(topics) }
}

export const guardOffsetDelete: Guard<typeof offsetDelete, 'group' | 'topic'> = async (request, check) => {
  const ofGroup = check.refusal('group', request.groupId)
  if (ofGroup !== ErrorCode.NONE) return { errorCode: ofGroup }
  const { allowed, merged } = divide(
    request.topics,
    ({ name }) => check.refusal('topic', name),
    ({ name, partitions }, errorCode) => ({ name, partitions: partitionErrors(partitions, errorCode) })
  )
  const response = await check.responseTo({ ...request, topics: allowed })
  return response.errorCode ? response : { topics: merged(response.topics) }
}

type OffsetsCheck = Check<typeof offsetFetch, 'group' | 'topic'>
type AskedGroup = RequestOf<typeof offsetFetch>['groups'][number]
type FetchedGroup = NonNullable<ResponseDraft<typeof offsetFetch>['groups']>[number]

export async function guardOffsetFetch(request: RequestOf<typeof offsetFetch>, check: OffsetsCheck) {
  const { apiVersion } = check.context
  if (apiVersion >= SEVERAL_GROUPS_SINCE) {
    const groups = request.groups.map(group =>
      offsetsOf(group, check, async topics => {
        const response = await check.responseTo({ ...request, groups: [{ ...group, topics }] })
        return response.groups?.[0] as FetchedGroup
      })
    )
    return { groups: await Promise.all(groups) }
  }
  const asked = request.topics?.map(each => ({ ...each, topicId: ZERO_UUID })) ?? null
  const response = await offsetsOf({ ...request, topics: asked }, check, topics =>
    check.responseTo({ ...request, topics })
  )
  const { errorCode } = response
  // Version 1 has no error code for the whole request.
  return apiVersion === 1 && errorCode ? { topics: asked?.map(each => withCode(each, errorCode)) } : response
}

async function offsetsOf(
  { groupId, topics }: Pick<AskedGroup, 'groupId' | 'topics'>,
  check: OffsetsCheck,
  read: (topics: AskedGroup['topics']) => Promise<FetchedGroup>
): Promise<FetchedGroup> {
  const errorCode = check.refusal('group', groupId)
  if (errorCode !== ErrorCode.NONE) return { groupId, errorCode }
  if (topics === null) {
    const all = await read(null)
    return { ...all, topics: all.topics?.filter(({ name = '' }) => check.has('topic', name)) }
  }
  const { allowed, merged } = divide(topics, each => check.topicRefusal('topic', each, TOPIC_IDS_SINCE), withCode)
  const group = await read(allowed)
  return group.errorCode ? group : { ...group, topics: merged(group.topics) }
}
