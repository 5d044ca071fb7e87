// The APIs that create topics, add partitions to them, and delete them.
import { ErrorCode } from '../../../protocol/errors.ts'
import { createPartitions } from '../../../protocol/messages/create-partitions.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { refused } from '../../../replication/controller/decision.ts'
import { isTiered } from '../../../replication/controller/object-store/tiering-checks.ts'
import { topicDescriber, withMinIsr } from '../../config/describe.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { mutationsFor } from '../../quotas/mutations.ts'
import { divide, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** CreateTopics, versions 2-7. Responds when the topics can be used on this broker. Version 5 returns the settings
 *  of each topic (KIP-525), version 7 its id. */
export const onCreateTopics = handler({
  api: createTopics,
  forwards: 'whole',
  permissions: {
    topic: on('TOPIC', 'CREATE'),
    any: on('CLUSTER', 'CREATE', 'as an alternative'),
    node: on('CLUSTER', 'CLUSTER_ACTION', 'as an alternative on a controller listener'),
    configs: on('TOPIC', 'DESCRIBE_CONFIGS', 'to see its settings in the response')
  },
  guard: async (request, check) => {
    const { listener, isForwarded } = check.context
    // ClusterAction is enough for automatic topic creation, because the requesting broker has already checked its
    // client's permissions.
    const mayCreateAny = check.has('any') || (listener === 'controller' && !isForwarded && check.has('node'))
    const { allowed, merged } = divide(
      request.topics,
      ({ name }) => (mayCreateAny ? ErrorCode.NONE : check.refusal('topic', name)),
      ({ name }, errorCode) => ({ name, ...refused(errorCode) })
    )
    const response = await check.responseTo({ ...request, topics: allowed })
    const shown = response.topics?.map(topic => {
      const { name = '', topicId, errorCode } = topic
      if (errorCode !== ErrorCode.NONE || check.has('configs', name)) return topic
      return { name, topicId, errorCode, topicConfigErrorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }
    })
    return { ...response, topics: merged(shown) }
  },
  isCheckedFirst: ({ topics }) => topics.some(asksForTiering),
  // The guard may have taken the tiered topics out of a request that was not forwarded because of them.
  handle: (request, context, services) =>
    context.listener === 'broker' && (request.topics.some(asksForTiering) || !services.controller.isActive)
      ? checkAndForward(request, context, services)
      : create(request, context, services),
  refuse: ({ topics }, outcome) => ({ topics: topics.map(({ name }) => ({ name, ...outcome })) })
})

type Creation = RequestOf<typeof createTopics>
type Created = ResponseDraft<typeof createTopics>

async function create(request: Creation, context: RequestContext, services: Services): Promise<Created> {
  const { controller, config } = services
  const mutations = mutationsFor(createTopics, request, context, services)
  const topics = await controller.createTopics(request, mutations.admits)
  const describeTopic = topicDescriber(config)
  return {
    throttleTimeMs: mutations.finish(),
    topics: topics.map(({ name, topicId, errorCode, errorMessage, partitionCount, replicationFactor, configs }) => {
      if (errorCode !== ErrorCode.NONE) return { name, errorCode, errorMessage }
      const made = { name, topicId, errorCode, errorMessage, numPartitions: partitionCount, replicationFactor }
      const partition = { replicas: Array.from({ length: replicationFactor }, (_, id) => id), addingReplicas: [] }
      return { ...made, configs: withMinIsr(describeTopic(configs), controller.metadata.image, configs, [partition]) }
    })
  }
}

function asksForTiering({ configs }: Creation['topics'][number]): boolean {
  return isTiered(new Map(configs.map(({ name, value }) => [name, value ?? ''])))
}

/** The broker checks the store, because a controller may have no way to it. */
async function checkAndForward(request: Creation, context: RequestContext, services: Services): Promise<Created> {
  const why = request.topics.some(asksForTiering) ? await services.tiering.access.tieringRefusal() : null
  const { topicsByName } = services.metadata.image
  const { allowed, merged } = divide(
    request.topics,
    each =>
      why !== null && asksForTiering(each) && !topicsByName.has(each.name) ? ErrorCode.INVALID_CONFIG : ErrorCode.NONE,
    ({ name }, errorCode) => ({ name, errorCode, errorMessage: why })
  )
  const rest = { ...request, topics: allowed }
  const response = await services.channel.forwardRequest(createTopics, rest, context, () =>
    create(rest, context, services)
  )
  return { ...response, topics: merged(response.topics) }
}

/** CreatePartitions, versions 0-3: adds partitions to topics (KIP-195). */
export const onCreatePartitions = handler({
  api: createPartitions,
  forwards: 'whole',
  permissions: { topic: on('TOPIC', 'ALTER') },
  guard: async (request, check) => {
    const { allowed, merged } = divide(
      request.topics,
      ({ name }) => check.refusal('topic', name),
      ({ name }, errorCode) => ({ name, ...refused(errorCode) })
    )
    const response = await check.responseTo({ ...request, topics: allowed })
    return { ...response, results: merged(response.results) }
  },
  handle: async (request, context, services) => {
    const mutations = mutationsFor(createPartitions, request, context, services)
    const results = await services.controller.createPartitions(request, mutations.admits)
    return { throttleTimeMs: mutations.finish(), results }
  },
  refuse: ({ topics }, outcome) => ({ results: topics.map(({ name }) => ({ name, ...outcome })) })
})

type Request = RequestOf<typeof deleteTopics>

/** DeleteTopics, versions 1-6: deletes topics by name, and in version 6 also by id (KIP-516). Responds when the
 *  metadata does not contain the topics any more. Their files are kept for a while (../../features/undelete/). */
export const onDeleteTopics = handler({
  api: deleteTopics,
  forwards: 'whole',
  permissions: {
    topic: on('TOPIC', 'DELETE'),
    describe: on('TOPIC', 'DESCRIBE', 'to delete it by name'),
    any: on('CLUSTER', 'DELETE', 'as an alternative to both')
  },
  guard: async (request, check) => {
    if (check.has('any')) return check.responseTo(request)
    const { topicsByName } = check.services.metadata.image
    const { allowed, merged } = divide(
      [...request.topics, ...request.topicNames.map(name => ({ name, topicId: ZERO_UUID }))],
      ({ name, topicId }) => {
        if ((name === null) === (topicId === ZERO_UUID)) return ErrorCode.INVALID_REQUEST
        if (name === null) return check.refusalById('topic', check.nameOf(topicId))
        if (!topicsByName.has(name) && check.has('describe', name)) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return check.refusal('topic', name) || check.refusal('describe', name)
      },
      ({ name, topicId }, errorCode) => ({
        name: name ?? (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED ? check.nameOf(topicId) : null),
        topicId,
        ...refused(errorCode)
      })
    )
    const topicNames = allowed.flatMap(({ name }) => name ?? [])
    const response = await check.responseTo({ ...request, topics: allowed, topicNames })
    return { ...response, responses: merged(response.responses) }
  },
  handle: async (request, context, services) => {
    const mutations = mutationsFor(deleteTopics, request, context, services)
    const softDeletion = services.softDeletedTopics.softDeletionFor(context)
    const responses = await services.controller.deleteTopics(
      namedIn(request, context.apiVersion),
      mutations.admits,
      softDeletion
    )
    return { throttleTimeMs: mutations.finish(), responses }
  },
  refuse: (request, outcome, { apiVersion }) => ({
    responses: namedIn(request, apiVersion).map(each => ({ ...each, ...outcome }))
  })
})

function namedIn({ topics, topicNames }: Request, apiVersion: number): Request['topics'] {
  return apiVersion >= 6 ? topics : topicNames.map(name => ({ name, topicId: ZERO_UUID }))
}
