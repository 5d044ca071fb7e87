// The rules for changes of groups and their positions.
import { CONSUMER_OFFSETS } from '../../../protocol/constants.ts'
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { consumerGroupDescribe } from '../../../protocol/messages/consumer-group-describe.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { deleteShareGroupOffsets } from '../../../protocol/messages/delete-share-group-offsets.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../protocol/messages/offset-delete.ts'
import { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { partitionFor } from '../../coordination/placement.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Services } from '../base/services.ts'
import { resultOf } from './results.ts'
import { byPartition, codeOf, finderOf, ofPartitions, type ReadResponse, rule } from './rule.ts'

/** The default client id of Java's Admin, which Kafka's scripts use. */
const JAVA_ADMIN = /^adminclient-\d+$/

function ofGroup(action: string, name: string, { metadata, nodeId }: Services) {
  const partitions = metadata.image.topicsByName.get(CONSUMER_OFFSETS)?.partitions
  const isMisdirected = partitions?.[partitionFor(name, partitions.length)]?.leader !== nodeId
  return { resource: 'group', name, action, isMisdirected }
}

const forOffsetCommit = rule(offsetCommit, (request, context, services) =>
  request.generationIdOrMemberEpoch >= 0 && !request.removeMembers
    ? ofMember(request, context, services)
    : ofNonMember(request, context, services)
)

function ofMember(
  { groupId, topics }: RequestOf<typeof offsetCommit>,
  { signal }: RequestContext,
  services: Services
): ReadResponse<typeof offsetCommit> | null {
  const moved = services.audit.tools.movedBy(signal, groupId)
  if (moved === null) return null
  const change = ofGroup('set-offsets', groupId, services)
  return response => {
    const find = finderOf(response.topics, each => each.name)
    return topics.flatMap(({ name: topic, partitions }) => {
      const result = find(topic)
      const first = partitions.filter(each => !moved.has(`${topic}-${each.partitionIndex}`))
      for (const each of result?.partitions ?? []) if (!each.errorCode) moved.add(`${topic}-${each.partitionIndex}`)
      return ofPartitions(first, response, result, alike => ({
        ...change,
        details: { topic, mayBeConsumer: true, offsets: byPartition(alike, 'committedOffset') }
      }))
    })
  }
}

function ofNonMember(
  { groupId, topics, removeMembers }: RequestOf<typeof offsetCommit>,
  { clientId, signal }: RequestContext,
  services: Services
): ReadResponse<typeof offsetCommit> | null {
  const { commits } = services.audit
  const isAdministrator = removeMembers || JAVA_ADMIN.test(clientId ?? '')
  const logged = topics.filter(
    each => isAdministrator || !commits.continues(signal, groupId, each.name || each.topicId)
  )
  if (logged.length === 0) return null
  const change = ofGroup('set-offsets', groupId, services)
  return response => {
    const find = finderOf(response.topics, each => each.name || each.topicId)
    return logged.flatMap(({ name, topicId, partitions }) => {
      const key = name || topicId
      const topic = name || (services.metadata.image.topicsById.get(topicId)?.name ?? topicId)
      const attempts = ofPartitions(partitions, response, find(key), alike => ({
        ...change,
        details: {
          topic,
          ...(!isAdministrator && { mayBeConsumer: true }),
          offsets: byPartition(alike, 'committedOffset')
        }
      }))
      if (isAdministrator) return attempts
      return attempts.some(each => resultOf(each) !== null) && commits.begin(signal, groupId, key) ? attempts : []
    })
  }
}

/** Tools look at a group before they move it, and consumers do not. So the next commit of the connection is logged. */
const FOR_DESCRIPTIONS = [consumerGroupDescribe, streamsGroupDescribe].map(api =>
  rule(api, (_request, { signal }, { audit }) => {
    audit.commits.forget(signal)
    return null
  })
)

const forDescribeGroups = rule(describeGroups, ({ groups }, { signal }, { audit }) => {
  audit.commits.forget(signal)
  if (groups.length !== 1) return null
  return response => {
    const state = response.groups?.[0]?.groupState
    if (state === 'Empty' || state === 'Dead') audit.tools.sawEmpty(signal, groups[0]!)
    return []
  }
})

const forOffsetDelete = rule(offsetDelete, ({ groupId, topics }, _context, services) => {
  const change = ofGroup('delete-offsets', groupId, services)
  return response => {
    const find = finderOf(response.topics, each => each.name)
    return topics.flatMap(({ name, partitions }) =>
      ofPartitions(partitions, response, find(name), alike => ({
        ...change,
        details: { topic: name, partitions: alike.map(each => each.partitionIndex) }
      }))
    )
  }
})

const forDeleteGroups = rule(deleteGroups, ({ groupsNames }, _context, services) => {
  const changes = [...new Set(groupsNames)].map(name => ofGroup('delete', name, services))
  return response => {
    const find = finderOf(response.results, each => each.groupId)
    return changes.map(each => ({ ...each, errorCode: codeOf(response, find(each.name)) }))
  }
})

const forAlterShareOffsets = rule(alterShareGroupOffsets, ({ groupId, topics }, _context, services) => {
  const change = ofGroup('set-offsets', groupId, services)
  return response => {
    const find = finderOf(response.responses, each => each.topicName)
    return topics.flatMap(({ topicName, partitions }) =>
      ofPartitions(partitions, response, find(topicName), alike => ({
        ...change,
        details: { topic: topicName, offsets: byPartition(alike, 'startOffset') }
      }))
    )
  }
})

const forDeleteShareOffsets = rule(deleteShareGroupOffsets, ({ groupId, topics }, _context, services) => {
  const change = ofGroup('delete-offsets', groupId, services)
  return response => {
    const find = finderOf(response.responses, each => each.topicName)
    return topics.map(({ topicName: topic }) => ({
      ...change,
      details: { topic },
      errorCode: codeOf(response, find(topic))
    }))
  }
})

export const FOR_GROUPS = [
  forOffsetCommit,
  ...FOR_DESCRIPTIONS,
  forDescribeGroups,
  forOffsetDelete,
  forDeleteGroups,
  forAlterShareOffsets,
  forDeleteShareOffsets
]
