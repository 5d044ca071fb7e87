// Lists, describes and deletes groups.
import type { ConsumerGroupState, DeleteGroupsResult, GroupDescriptions } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import { describeGroups as describeGroupsApi } from '../../../protocol/messages/describe-groups.ts'
import type { Requests } from '../../cluster/requests.ts'
import { firstCode, groupsByBroker, requestGroupDeletion } from '../../remote/groups.ts'
import { errorOf, nonRetriable } from '../errors.ts'
import { kafkajs } from '../hooks/stock.ts'
import { adminErrorOf, keepWrapped, newError } from './failures.ts'

/** Later versions report an unknown group as an error, instead of with the state Dead. */
const DESCRIBE = { upTo: 5 }

export async function listGroups(requests: Requests) {
  const groups = (await groupsByBroker(requests)).flatMap(each => each.groups)
  return { groups: groups.map(({ groupId, protocolType }) => ({ groupId, protocolType })) }
}

/** Rejects with the errors of kafkajs. */
export async function describeGroups(requests: Requests, groupIds: readonly string[]): Promise<GroupDescriptions> {
  return { groups: await Promise.all(groupIds.map(groupId => describeGroup(requests, groupId))).catch(keepWrapped) }
}

async function describeGroup(requests: Requests, groupId: string) {
  const { groups } = await requests.toCoordinator(
    groupId,
    describeGroupsApi,
    { groups: [groupId] },
    firstCode,
    DESCRIBE
  )
  const { errorCode, groupState, protocolType, protocolData, members } = groups[0]!
  if (errorCode !== ErrorCode.NONE) throw nonRetriable(errorOf(errorCode))
  return {
    errorCode,
    groupId,
    state: groupState as ConsumerGroupState,
    protocolType,
    protocol: protocolData,
    members: members.map(({ groupInstanceId: _, ...member }) => member)
  }
}

export async function deleteGroups(requests: Requests, groupIds: string[]): Promise<DeleteGroupsResult[]> {
  const results = await Promise.all(
    Array.from(new Set(groupIds), async groupId => ({ groupId, errorCode: await deletionCode(requests, groupId) }))
  )
  const failed = results.filter(each => each.errorCode !== ErrorCode.NONE)
  if (failed.length === 0) return results
  throw newError(
    'KafkaJSDeleteGroupsError',
    'Error in DeleteGroups',
    failed.map(each => ({ ...each, error: errorOf(each.errorCode) }))
  )
}

async function deletionCode(requests: Requests, groupId: string): Promise<number> {
  try {
    return (await requestGroupDeletion(requests, groupId)).errorCode
  } catch (thrown) {
    const error = adminErrorOf(thrown)
    // Only a code that has outlasted the retries belongs in the results; a denied lookup fails the whole call.
    if (error !== thrown && error instanceof kafkajs.KafkaJSProtocolError) return error.code
    throw error
  }
}
