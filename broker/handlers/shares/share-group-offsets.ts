// DescribeShareGroupOffsets, versions 0-1, AlterShareGroupOffsets and DeleteShareGroupOffsets (KIP-932). Version 1 of
// DescribeShareGroupOffsets adds the lag: the number of offsets from the start offset on that are neither acknowledged
// nor archived (KIP-1226).
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { deleteShareGroupOffsets } from '../../../protocol/messages/delete-share-group-offsets.ts'
import { describeShareGroupOffsets } from '../../../protocol/messages/describe-share-group-offsets.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { Topic } from '../../../replication/metadata/partition.ts'
import { Refusal } from '../../groups/assigned/context.ts'
import type { Operation } from '../../groups/assigned/groups.ts'
import { ShareGroup } from '../../groups/share/group.ts'
import { alterOffsets, type Begun, deleteOffsets } from '../../groups/share/offsets.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { disabledFault } from '../groups/assigned-groups.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'groups' | 'metadata' | 'config' | 'shareState'>
export type AskedGroup = RequestOf<typeof describeShareGroupOffsets>['groups'][number]

/** Creates the group if it is missing, so that the group's first member starts at the given offsets. */
export const onAlterShareGroupOffsets = handler(alterShareGroupOffsets, (request, _context, services: Needs) =>
  change(request.groupId, true, services, (group, ofGroup) => alterOffsets(group, ofGroup, request))
)

export const onDeleteShareGroupOffsets = handler(deleteShareGroupOffsets, (request, _context, services: Needs) =>
  change(request.groupId, false, services, (group, ofGroup) => deleteOffsets(group, ofGroup, request))
)

async function change<T>(
  groupId: string,
  creates: boolean,
  services: Needs,
  operation: Operation<ShareGroup, Begun<T>>
): Promise<T | Refusal> {
  const begun = disabledFault('share', services) ?? (await services.groups.ask(ShareGroup, groupId, creates, operation))
  return begun instanceof Refusal ? begun : begun.response
}

export const onDescribeShareGroupOffsets = handler(
  describeShareGroupOffsets,
  async (request, _context, services: Needs) => ({
    groups: await Promise.all(distinctGroups(request.groups).map(asked => describeGroup(asked, services)))
  })
)

/** A repeated group is described once, so that a small request cannot cause a huge response. */
export function distinctGroups(groups: readonly AskedGroup[]): AskedGroup[] {
  return [...new Map(groups.map(each => [each.groupId, each])).values()]
}

/** As in Kafka, an unknown group or topic is not an error; it just has no offsets. */
async function describeGroup({ groupId, topics }: AskedGroup, services: Needs) {
  const found =
    disabledFault('share', services) ??
    (await services.groups.ask(ShareGroup, groupId, false, group => group.usedTopics))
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
      ...(topic && usedIds.has(topic.topicId) ? await progressOf(groupId, topic, partitionIndex, services) : {})
    }))
    return { topicName, topicId: topic?.topicId, partitions: await Promise.all(results) }
  })
  return { groupId, topics: await Promise.all(described) }
}

/** The lag is -1 if the partition has no leader, or if the leader does not respond. */
async function progressOf(groupId: string, topic: Topic, partition: number, { shareState }: Needs) {
  const summary = await shareState.persister.summary({ groupId, topicId: topic.topicId, partition })
  const { startOffset, deliveryCompleteCount } = summary
  const endOffset =
    startOffset < 0 || deliveryCompleteCount < 0 ? null : await shareState.endOffsets.of(topic, partition)
  return { ...summary, lag: endOffset === null ? -1 : Math.max(0, endOffset - startOffset - deliveryCompleteCount) }
}
