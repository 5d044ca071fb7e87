// Lists, describes and deletes groups.
import type { ConsumerGroupState, DeleteGroupsResult, GroupDescriptions } from 'kafkajs'
import { encodeAssignment, encodeSubscription } from '../../../protocol/cluster/consumer-protocol.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { consumerGroupDescribe } from '../../../protocol/messages/consumer-group-describe.ts'
import { describeGroups as describeGroupsApi } from '../../../protocol/messages/describe-groups.ts'
import type { Requests } from '../../cluster/requests.ts'
import { firstCode, groupsByBroker, requestGroupDeletion } from '../../operations/requests/groups.ts'
import { errorOf, nonRetriable } from '../errors.ts'
import { kafkajs } from '../hooks/stock.ts'
import { adminErrorOf, keepWrapped, newError } from './failures.ts'

const CLASSIC_STATES: Record<string, string> = { Assigning: 'PreparingRebalance', Reconciling: 'CompletingRebalance' }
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
  const incremental = groupState === 'Dead' ? await describeIncremental(requests, groupId) : undefined
  return (
    incremental ?? {
      errorCode,
      groupId,
      state: groupState as ConsumerGroupState,
      protocolType,
      protocol: protocolData,
      members: members.map(({ groupInstanceId: _, ...member }) => member)
    }
  )
}

/** DescribeGroups reports a group of KIP-848 as Dead. This describes it like a classic one. */
async function describeIncremental(requests: Requests, groupId: string) {
  const response = await requests
    .toCoordinator(groupId, consumerGroupDescribe, { groupIds: [groupId] }, firstCode)
    .catch(error => {
      if (error.name !== 'KafkaJSServerDoesNotSupportApiKey') throw error
    })
  const group = response?.groups[0]
  if (group?.errorCode !== ErrorCode.NONE) return undefined
  const userData = Buffer.alloc(0)
  const members = group.members.map(({ memberId, clientId, clientHost, subscribedTopicNames: topics, assignment }) => {
    const assignedPartitions = assignment.topicPartitions.map(each => ({
      topic: each.topicName,
      partitions: each.partitions
    }))
    return {
      memberId,
      clientId,
      clientHost,
      memberMetadata: encodeSubscription(0, { topics, userData }),
      memberAssignment: encodeAssignment(0, { assignedPartitions, userData })
    }
  })
  const state = (CLASSIC_STATES[group.groupState] ?? group.groupState) as ConsumerGroupState
  return { errorCode: ErrorCode.NONE, groupId, state, protocolType: 'consumer', protocol: group.assignorName, members }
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
