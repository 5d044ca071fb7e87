// Metadata, versions 0-13: returns brokers, topics, partitions and leaders. If allowed, missing topics are created, and
// the response is sent when the new topics can be used. Clients then succeed at the first attempt; kafkajs does not try
// again after UNKNOWN_TOPIC_OR_PARTITION. Versions 8-10 can return the authorized operations of the cluster (KIP-430).
// Version 10 adds topic ids (KIP-516).

import { OPERATIONS_NOT_ASKED } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { topicNameRefusal } from '../../../protocol/topic-names.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import type { Topic } from '../../../replication/metadata/partition.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { isInternalTopic } from '../../partitions/partitions.ts'
import { autoCreationLog } from '../audit/auto-creation.ts'
import type { Response } from '../base/answer.ts'
import { divide, on } from '../base/check.ts'
import { liveEndpoints, offlineReplicas } from '../base/endpoints.ts'
import { ALL_THAT_FIT, handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<
  Services,
  | 'nodeId'
  | 'clusterId'
  | 'config'
  | 'hostGateway'
  | 'metadata'
  | 'controller'
  | 'channel'
  | 'mirrors'
  | 'authorizer'
  | 'quotas'
  | 'audit'
>

type Request = RequestOf<typeof metadata>
type Asked = NonNullable<Request['topics']>[number]
type TopicResponse = NonNullable<ResponseDraft<typeof metadata>['topics']>[number]

const NOTHING: ReadonlyMap<string, number> = new Map()

export const onMetadata = handler({
  api: metadata,
  elementsMax: ALL_THAT_FIT,
  permissions: {
    topic: on('TOPIC', 'DESCRIBE'),
    create: on('TOPIC', 'CREATE', 'to create it on first use'),
    createAny: on('CLUSTER', 'CREATE', 'to create any topic on first use')
  },
  guard: async (request, check) => {
    const { context, services } = check
    if (hasUnsupportedIds(request, context)) return check.responseTo(request)
    if (asksForAll(request, context)) {
      const response = await check.responseTo(request)
      return { ...response, topics: response.topics?.filter(({ name }) => check.has('topic', name ?? '')) }
    }
    const needsCreate = (name: string): boolean =>
      !services.metadata.image.topicsByName.has(name) && createsTopics(request, services) && !check.has('createAny')
    const refusalOf = (name: string): number =>
      check.refusal('topic', name) || (needsCreate(name) ? check.refusal('create', name) : ErrorCode.NONE)
    const { allowed, merged } = divide(
      request.topics ?? [],
      each => (isById(each) ? check.refusalById('topic', check.nameOf(each.topicId)) : refusalOf(each.name ?? '')),
      (each, errorCode) => ({ ...each, errorCode })
    )
    // If no topic is allowed, the list is empty, which in version 0 makes the handler return all topics. The topics do
    // not leak to the caller, because `merged` takes at most one result for each allowed topic.
    const response = await check.responseTo({ ...request, topics: allowed })
    return { ...response, topics: merged(response.topics) }
  },
  handle: (request, context, services: Needs) => {
    if (hasUnsupportedIds(request, context)) {
      return {
        errorCode: ErrorCode.INVALID_REQUEST,
        // In versions 10 and 11, a topic name in the response must not be null, so the empty string is used.
        topics: request.topics?.map(each => refused({ ...each, name: each.name ?? '' }, ErrorCode.INVALID_REQUEST))
      }
    }
    const missing = toCreate(request, context, services)
    if (missing === null) return response(request, NOTHING, context, services)
    return autoCreate(missing, context, services).then(created => response(request, created, context, services))
  }
})

/** A topic that a mirror is about to copy counts as being created. */
async function autoCreate(
  names: readonly string[],
  context: RequestContext,
  services: Needs
): Promise<ReadonlyMap<string, number>> {
  const reserved = new Map(
    (await services.mirrors.reservedAmong(names)).map(name => [name, ErrorCode.TOPIC_ALREADY_EXISTS])
  )
  const free = names.filter(name => !reserved.has(name))
  const created =
    free.length === 0 ? NOTHING : await services.channel.autoCreate(free, autoCreationLog(metadata, context, services))
  return new Map([...created, ...reserved])
}

/** Versions 10 and 11 have a field for topic ids, but topics can be looked up by id only since version 12. */
function hasUnsupportedIds({ topics }: Request, { apiVersion }: RequestContext): boolean {
  return apiVersion < 12 && (topics ?? []).some(isById)
}

function asksForAll({ topics }: Request, { apiVersion }: RequestContext): boolean {
  return topics === null || (apiVersion === 0 && topics.length === 0)
}

function createsTopics(request: Request, { config }: Needs): boolean {
  return request.allowAutoTopicCreation && config.get('auto.create.topics.enable')
}

function response(
  request: Request,
  created: ReadonlyMap<string, number>,
  context: RequestContext,
  services: Needs
): Response<typeof metadata> {
  const brokers = liveEndpoints(context, services)
  const isReachable = new Set(brokers.map(each => each.nodeId))
  const describe = (topic: Topic): TopicResponse => topicResponse(topic, request, context, isReachable, services)
  const { image } = services.metadata
  const topics = asksForAll(request, context)
    ? Array.from(image.topicsByName.values(), describe)
    : distinct(request.topics ?? []).map(asked => {
        const topic = isById(asked) ? image.topicsById.get(asked.topicId) : image.topicsByName.get(asked.name ?? '')
        if (topic) return describe(topic)
        const missing = refused(asked, missingCode(asked, created))
        if (isById(asked)) return { ...missing, name: null }
        if (!request.includeTopicAuthorizedOperations) return missing
        return {
          ...missing,
          topicAuthorizedOperations: services.authorizer.operations(context, 'TOPIC', asked.name ?? '')
        }
      })
  return {
    brokers,
    clusterId: services.clusterId,
    controllerId: adminNode(isReachable, services),
    topics,
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
      ? services.authorizer.clusterOperations(context)
      : OPERATIONS_NOT_ASKED
  }
}

/** Returns the controller id for the response. The id is that of the active controller if the client can reach that
 *  node as a broker. Otherwise this broker's id is returned, because every broker forwards admin requests to the
 *  controller. */
function adminNode(isReachable: ReadonlySet<number>, { controller, nodeId }: Needs): number {
  const { activeControllerId } = controller
  if (isReachable.has(activeControllerId)) return activeControllerId
  return isReachable.has(nodeId) ? nodeId : -1
}

/** Returns the topics that must be created, or null if there are none. */
function toCreate(request: Request, context: RequestContext, services: Needs): string[] | null {
  if (!createsTopics(request, services)) return null
  const { topicsByName } = services.metadata.image
  const missing = new Set<string>()
  for (const asked of request.topics ?? []) {
    if (asked.name === null || isById(asked) || topicsByName.has(asked.name)) continue
    missing.add(asked.name)
  }
  if (missing.size === 0) return null
  const admitted = services.quotas.mayAutoCreate(context, [...missing])
  return admitted.length === 0 ? null : admitted
}

function distinct(topics: readonly Asked[]): readonly Asked[] {
  if (topics.length < 2) return topics
  // The Java client sends an empty name with each topic id, so the name cannot identify such an entry.
  const keyOf = (each: Asked): string => (isById(each) ? `id ${each.topicId}` : `name ${each.name}`)
  return [...new Map(topics.map(each => [keyOf(each), each])).values()]
}

/** Whether the topic is looked up by its id. If the request contains an id and a name, the id is used. */
function isById({ name, topicId }: Asked): boolean {
  return name === null || topicId !== ZERO_UUID
}

function missingCode(asked: Asked, created: ReadonlyMap<string, number>): number {
  if (asked.name === null || isById(asked)) return ErrorCode.UNKNOWN_TOPIC_ID
  if (topicNameRefusal(asked.name) !== null) return ErrorCode.INVALID_TOPIC_EXCEPTION
  const errorCode = created.get(asked.name) ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  // The topic has been created, but this broker cannot use it yet. All clients retry after LEADER_NOT_AVAILABLE.
  return errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS
    ? ErrorCode.LEADER_NOT_AVAILABLE
    : errorCode
}

function refused(asked: Asked, errorCode: number): TopicResponse {
  return {
    errorCode,
    name: asked.name,
    topicId: asked.topicId,
    isInternal: asked.name !== null && isInternalTopic(asked.name)
  }
}

function topicResponse(
  topic: Topic,
  request: Request,
  context: RequestContext,
  isReachable: ReadonlySet<number>,
  services: Needs
): TopicResponse {
  const { brokers } = services.metadata.image
  const isAlive = (id: number): boolean => brokers.get(id)?.fenced === false
  return {
    name: topic.name,
    topicId: topic.topicId,
    isInternal: isInternalTopic(topic.name),
    partitions: topic.partitions.map((partition, partitionIndex) => ({
      errorCode: leaderError(partition.leader, isAlive, isReachable, context.apiVersion),
      partitionIndex,
      leaderId: isReachable.has(partition.leader) ? partition.leader : -1,
      leaderEpoch: partition.leaderEpoch,
      replicaNodes: partition.replicas,
      isrNodes: partition.isr,
      offlineReplicas: offlineReplicas(partition, context, services)
    })),
    topicAuthorizedOperations: request.includeTopicAuthorizedOperations
      ? services.authorizer.operations(context, 'TOPIC', topic.name)
      : OPERATIONS_NOT_ASKED
  }
}

/** LISTENER_NOT_FOUND means that the leader is alive but does not have the client's listener (KIP-103). */
function leaderError(
  leader: number,
  isAlive: (id: number) => boolean,
  isReachable: ReadonlySet<number>,
  apiVersion: number
): number {
  if (isReachable.has(leader)) return ErrorCode.NONE
  if (isAlive(leader) && apiVersion >= 6) return ErrorCode.LISTENER_NOT_FOUND
  return ErrorCode.LEADER_NOT_AVAILABLE
}
