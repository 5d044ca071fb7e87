// Guards of the APIs that describe, create and delete topics.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { createPartitions } from '../../../protocol/messages/create-partitions.ts'
import type { createTopics } from '../../../protocol/messages/create-topics.ts'
import type { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import type { describeTopicPartitions } from '../../../protocol/messages/describe-topic-partitions.ts'
import type { metadata } from '../../../protocol/messages/metadata.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { refused } from '../../../replication/controller/decision.ts'
import { divide, type Guard } from '../base/check.ts'
import { hasBadCursor } from './describe-topic-partitions.ts'
import { asksForAll, createsTopics, hasUnsupportedIds, isById } from './metadata.ts'

export const guardMetadata: Guard<typeof metadata, 'topic' | 'create' | 'createAny'> = async (request, check) => {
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
}

/** The handler gets a list of names even if the client has asked for all topics. Otherwise the cursor for the next page
 *  could name a topic that the caller may not describe. */
export const guardTopicPartitions: Guard<typeof describeTopicPartitions, 'topic'> = async (request, check) => {
  if (hasBadCursor(request)) return check.responseTo(request)
  const first = request.cursor?.topicName ?? ''
  const names =
    request.topics.length > 0
      ? request.topics.map(({ name }) => name)
      : [...check.services.metadata.image.topicsByName.keys()].filter(name => check.has('topic', name))
  const { allowed, merged } = divide(
    names.filter(name => name >= first),
    name => check.refusal('topic', name),
    (name, errorCode) => ({ name, errorCode })
  )
  if (allowed.length === 0) return { topics: merged([]) }
  const cursor = allowed.includes(first) ? request.cursor : null
  const response = await check.responseTo({ ...request, cursor, topics: allowed.map(name => ({ name })) })
  return { ...response, topics: merged(response.topics) }
}

export const guardCreateTopics: Guard<typeof createTopics, 'topic' | 'any' | 'node' | 'configs'> = async (
  request,
  check
) => {
  const { listener, isForwarded } = check.context
  // ClusterAction is enough for automatic topic creation, because the requesting broker has already checked its
  // client's rights.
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
}

export const guardCreatePartitions: Guard<typeof createPartitions, 'topic'> = async (request, check) => {
  const { allowed, merged } = divide(
    request.topics,
    ({ name }) => check.refusal('topic', name),
    ({ name }, errorCode) => ({ name, ...refused(errorCode) })
  )
  const response = await check.responseTo({ ...request, topics: allowed })
  return { ...response, results: merged(response.results) }
}

export const guardDeleteTopics: Guard<typeof deleteTopics, 'topic' | 'describe' | 'any'> = async (request, check) => {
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
}
