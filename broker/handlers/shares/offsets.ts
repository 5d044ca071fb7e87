// DescribeShareGroupOffsets, versions 0-1, AlterShareGroupOffsets and DeleteShareGroupOffsets (KIP-932). Version 1 of
// DescribeShareGroupOffsets adds the lag: the number of offsets from the start offset on that are neither acknowledged
// nor archived (KIP-1226).
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { deleteShareGroupOffsets } from '../../../protocol/messages/delete-share-group-offsets.ts'
import { describeShareGroupOffsets } from '../../../protocol/messages/describe-share-group-offsets.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { refused } from '../../../replication/controller/decision.ts'
import type { Topic } from '../../../replication/metadata/partition.ts'
import { readFinished, storeFinished } from '../../features/shares/state/finished-ranges.ts'
import { Refusal } from '../../groups/assigned/context.ts'
import type { Operation } from '../../groups/assigned/groups.ts'
import { ShareGroup } from '../../groups/share/group.ts'
import { alterOffsets, type Begun, deleteOffsets } from '../../groups/share/offsets.ts'
import { type Check, divide, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { disabledRefusal } from '../groups/assigned.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'groups' | 'metadata' | 'config' | 'shareState'>
type AskedGroup = RequestOf<typeof describeShareGroupOffsets>['groups'][number]

/** Creates the group if it is missing, so that the group's first member starts at the given offsets. */
export const onAlterShareGroupOffsets = handler({
  api: alterShareGroupOffsets,
  permissions: { group: on('GROUP', 'READ'), topic: on('TOPIC', 'READ') },
  guard: async (request, check) => {
    const ofGroup = check.refusal('group', request.groupId)
    if (ofGroup !== ErrorCode.NONE) return refused(ofGroup)
    const { allowed, merged } = divide(
      request.topics,
      ({ topicName }) => check.refusal('topic', topicName),
      ({ topicName, partitions }, errorCode) => ({
        topicName,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...refused(errorCode) }))
      })
    )
    const response = await check.responseTo({ ...request, topics: allowed })
    return response.errorCode ? response : { responses: merged(response.responses) }
  },
  handle: async (request, _context, services: Needs) => {
    const response = await change(request.groupId, true, services, (group, ofGroup) =>
      alterOffsets(group, ofGroup, request)
    )
    if (response instanceof Refusal || response.errorCode || request.isInitial) return response
    return (await failureToStoreFinished(request, services)) ?? response
  }
})

async function failureToStoreFinished(
  { groupId, topics }: RequestOf<typeof alterShareGroupOffsets>,
  { metadata, shareState }: Needs
) {
  for (const { topicName, partitions } of topics) {
    const topicId = metadata.image.topicsByName.get(topicName)?.topicId ?? ''
    for (const { partitionIndex: partition, finished, delayed } of partitions) {
      if (finished.length + delayed.length === 0) continue
      const key = { groupId, topicId, partition }
      const { errorCode, errorMessage } = await storeFinished(shareState.persister, key, finished, delayed)
      if (errorCode !== ErrorCode.NONE) return { errorCode, errorMessage }
    }
  }
  return null
}

export const onDeleteShareGroupOffsets = handler({
  api: deleteShareGroupOffsets,
  permissions: { group: on('GROUP', 'DELETE'), topic: on('TOPIC', 'READ') },
  guard: async (request, check) => {
    const ofGroup = check.refusal('group', request.groupId)
    if (ofGroup !== ErrorCode.NONE) return refused(ofGroup)
    const { allowed, merged } = divide(
      request.topics,
      ({ topicName }) => check.refusal('topic', topicName),
      ({ topicName }, errorCode) => ({ topicName, ...refused(errorCode) })
    )
    const response = await check.responseTo({ ...request, topics: allowed })
    return response.errorCode ? response : { responses: merged(response.responses) }
  },
  handle: (request, _context, services: Needs) =>
    change(request.groupId, false, services, (group, ofGroup) => deleteOffsets(group, ofGroup, request))
})

async function change<T>(
  groupId: string,
  creates: boolean,
  services: Needs,
  operation: Operation<ShareGroup, Begun<T>>
): Promise<T | Refusal> {
  const begun =
    disabledRefusal('share', services) ?? (await services.groups.ask(ShareGroup, groupId, creates, operation))
  return begun instanceof Refusal ? begun : begun.response
}

export const onDescribeShareGroupOffsets = handler({
  api: describeShareGroupOffsets,
  permissions: {
    group: on('GROUP', 'DESCRIBE'),
    topic: on('TOPIC', 'DESCRIBE')
  },
  guard: async (request, check) => ({
    groups: await Promise.all(distinctGroups(request.groups).map(asked => allowedOffsetsOf(asked, check)))
  }),
  handle: async (request, _context, services: Needs) => ({
    groups: await Promise.all(distinctGroups(request.groups).map(asked => describeGroup(asked, services)))
  })
})

/** A repeated group is described once, so that a small request cannot cause a huge response. */
function distinctGroups(groups: readonly AskedGroup[]): AskedGroup[] {
  return [...new Map(groups.map(each => [each.groupId, each])).values()]
}

/** As in Kafka, an unknown group or topic is not an error; it just has no offsets. */
async function describeGroup({ groupId, topics, includeFinished }: AskedGroup, services: Needs) {
  const found =
    disabledRefusal('share', services) ??
    (await services.groups.ask(ShareGroup, groupId, false, (group, context) => group.existingTopics(context.topics)))
  if (found instanceof Refusal && found.errorCode !== ErrorCode.GROUP_ID_NOT_FOUND) return { groupId, ...found }
  const used = found instanceof Refusal ? [] : found
  const usedIds = new Set(used.map(({ topicId }) => topicId))
  // Each partition is read once, because these reads share a queue with the writes of acknowledgements.
  const asked = new Map<string, Set<number>>()
  for (const { topicName, partitions } of topics ?? used) {
    const indexes = asked.get(topicName) ?? new Set()
    for (const index of partitions) indexes.add(index)
    asked.set(topicName, indexes)
  }
  const described = [...asked].map(async ([topicName, partitions]) => {
    const topic = services.metadata.image.topicsByName.get(topicName)
    const results = [...partitions].map(async partitionIndex => ({
      partitionIndex,
      startOffset: -1,
      ...(topic && usedIds.has(topic.topicId)
        ? await progressOf(groupId, topic, partitionIndex, services, includeFinished)
        : {})
    }))
    return { topicName, topicId: topic?.topicId, partitions: await Promise.all(results) }
  })
  return { groupId, topics: await Promise.all(described) }
}

/** The lag is -1 if the partition has no leader, or if the leader does not respond. */
async function progressOf(
  groupId: string,
  topic: Topic,
  partition: number,
  { shareState }: Needs,
  includeFinished: boolean
) {
  const key = { groupId, topicId: topic.topicId, partition }
  const summary = await shareState.persister.summary(key)
  const { startOffset, deliveryCompleteCount } = summary
  const endOffset =
    startOffset < 0 || deliveryCompleteCount < 0 ? null : await shareState.endOffsets.of(topic, partition)
  const finished =
    includeFinished && startOffset >= 0 && (await readFinished(shareState.persister, key, summary.leaderEpoch))
  return {
    ...summary,
    ...finished,
    lag: endOffset === null ? -1 : Math.max(0, endOffset - startOffset - deliveryCompleteCount)
  }
}

/** If the request names no topics, the response leaves out the topics that the caller may not describe. */
async function allowedOffsetsOf(
  { groupId, topics, includeFinished }: AskedGroup,
  check: Check<typeof describeShareGroupOffsets, 'group' | 'topic'>
) {
  const ofGroup = check.refusal('group', groupId)
  if (ofGroup !== ErrorCode.NONE) return { groupId, ...refused(ofGroup) }
  const { allowed, merged } = divide(
    topics ?? [],
    ({ topicName }) => check.refusal('topic', topicName),
    ({ topicName, partitions }, errorCode) => ({
      topicName,
      partitions: partitions.map(partitionIndex => ({ partitionIndex, startOffset: -1, ...refused(errorCode) }))
    })
  )
  const { groups } = await check.responseTo({ groups: [{ groupId, includeFinished, topics: topics && allowed }] })
  const group = groups?.[0] ?? {}
  if (group.errorCode) return group
  if (topics !== null) return { groupId, topics: merged(group.topics) }
  return { groupId, topics: group.topics?.filter(({ topicName = '' }) => check.has('topic', topicName)) }
}
