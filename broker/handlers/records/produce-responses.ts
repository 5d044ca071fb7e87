// Builds the parts of a Produce response.
import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { produce } from '../../../protocol/messages/produce.ts'
import type { AppendResult } from '../../../storage/log/log.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { PartitionResponse, ProduceRequest } from '../../partitions/produce-checks.ts'
import type { Response } from '../base/answer.ts'
import { endpointOf, type NodeEndpoint } from '../base/endpoints.ts'
import type { Services } from '../base/services.ts'

type Needs = Pick<Services, 'nodeId' | 'config' | 'hostGateway' | 'metadata' | 'measures'>

export type TopicRequest = ProduceRequest['topicData'][number]

export interface TopicResponse {
  readonly name: string
  readonly topicId: string
  readonly partitionResponses: PartitionResponse[]
}

const WITHOUT_LOG_START: ReadonlySet<number> = new Set([
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.KAFKA_STORAGE_ERROR
])

const NO_ERRORS: PartitionResponse['recordErrors'] = []
const NO_COPIES: PartitionResponse['copies'] = []
const NO_LEADER: PartitionResponse['currentLeader'] = { leaderId: -1, leaderEpoch: -1 }
const NO_ENDPOINTS: NodeEndpoint[] = []

/** Counts the failed partitions in the topic metrics. NOT_LEADER_OR_FOLLOWER is not counted, because the client just
 *  retries at the new leader. */
export function countFailures(responses: readonly TopicResponse[], { metadata, measures }: Needs): void {
  for (const { name, topicId, partitionResponses } of responses) {
    for (const { errorCode } of partitionResponses) {
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER) continue
      const { topicsByName, topicsById } = metadata.image
      const topic = name === '' ? topicsById.get(topicId) : topicsByName.get(name)
      if (topic !== undefined) measures.topic(topic.name).failedProduceRequests++
    }
  }
}

/** Fills in the response for a refused batch. The response includes the log start offset, which an idempotent producer
 *  needs (KIP-360). The offset is -1 if the batch was refused before it reached the log
 *  (ReplicaManager.appendToLocalLog). */
export function refused(
  response: PartitionResponse,
  result: AppendResult & { kind: 'refused' },
  partition: Partition
): PartitionResponse {
  response.recordErrors = result.recordErrors.map(each => ({ ...each }))
  fail(response, result.errorCode, result.errorMessage ?? undefined)
  if (!WITHOUT_LOG_START.has(result.errorCode)) response.logStartOffset = partition.logStartOffset
  return response
}

/** `leader` is the new leader, if this broker knows it. */
export function fail(
  response: PartitionResponse,
  errorCode: number,
  message?: string,
  leader?: { readonly leaderId: number; readonly leaderEpoch: number }
): PartitionResponse {
  response.errorCode = errorCode
  response.baseOffset = -1
  response.logAppendTimeMs = -1
  response.logStartOffset = -1
  response.errorMessage = message ?? errorMessage(errorCode)
  if (errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER && leader) {
    response.currentLeader = { leaderId: leader.leaderId, leaderEpoch: leader.leaderEpoch }
  }
  return response
}

export function emptyResponse(index: number): PartitionResponse {
  return {
    index,
    errorCode: ErrorCode.NONE,
    baseOffset: -1,
    logAppendTimeMs: -1,
    logStartOffset: -1,
    recordErrors: NO_ERRORS,
    errorMessage: null,
    currentLeader: NO_LEADER,
    copies: NO_COPIES
  }
}

/** With acks=0 there is no response, so an error is signalled by closing the connection. That makes the client refresh
 *  its metadata. */
export function unacknowledged(responses: readonly { partitionResponses: readonly PartitionResponse[] }[]): null {
  const failed = responses.flatMap(topic => topic.partitionResponses).find(each => each.errorCode !== ErrorCode.NONE)
  if (failed) throw new MoldauError('ERR_CLOSED', `a produce with acks=0 failed: ${failed.errorMessage}`)
  return null
}

export function refusedTopic({ name, topicId, partitionData }: TopicRequest, errorCode: number): TopicResponse {
  return { name, topicId, partitionResponses: partitionData.map(each => fail(emptyResponse(each.index), errorCode)) }
}

export function refuseAll(request: ProduceRequest, errorCode: number): Response<typeof produce> {
  const responses = request.topicData.map(topic => refusedTopic(topic, errorCode))
  return request.acks === 0 ? unacknowledged(responses) : { responses }
}

/** Returns the addresses of the new leaders that the response names. */
export function leadersOf(
  responses: readonly TopicResponse[],
  context: RequestContext,
  services: Needs
): NodeEndpoint[] {
  let ids: Set<number> | null = null
  for (const { partitionResponses } of responses) {
    for (const { currentLeader } of partitionResponses) {
      if (currentLeader.leaderId >= 0) ids = (ids ?? new Set()).add(currentLeader.leaderId)
    }
  }
  return ids === null ? NO_ENDPOINTS : [...ids].flatMap(id => endpointOf(id, context, services) ?? [])
}
