// Deletes the offsets that a mirror has committed, and that the source has deleted or let expire. A group that was deleted
// for a replay would otherwise skip the records here.
import { groupedBy } from '../../../../protocol/grouped.ts'
import { type TopicPartition, ZERO_UUID } from '../../../../protocol/types.ts'
import type { MirrorContext } from '../context.ts'
import type { MirrorParts } from '../parts.ts'
import { matcherOfList } from '../patterns.ts'
import { offsetsAtCoordinators, type SourceOffset } from './source-groups.ts'
import { isSameTopic } from './topic-plan.ts'

export type GroupOffset = SourceOffset & { readonly groupId: string }

/** `known` is what the source has listed. */
export async function deleteGoneOffsets(
  context: MirrorContext,
  known: (groupId: string) => readonly SourceOffset[]
): Promise<void> {
  const { parts } = context
  const isOfMirror = ({ groupId, topic, partition }: GroupOffset): boolean =>
    parts.groups.offsetOf(groupId, topic, partition)?.topicId === ZERO_UUID
  const all = await offsetsHere(context)
  // A group that has moved here still needs the copied offsets of the partitions in which it has not committed yet.
  const moved = new Set(all.filter(each => !isOfMirror(each)).map(each => each.groupId))
  const suspects = without(
    all.filter(each => !moved.has(each.groupId)),
    known
  )
  if (suspects.length === 0) return
  // A list lacks the groups of a broker that is down, and those that the user may not describe.
  const source = await context.source()
  const told = await offsetsAtCoordinators(source, [...new Set(suspects.map(each => each.groupId))])
  const missing = without(
    suspects.filter(each => told.has(each.groupId)),
    groupId => told.get(groupId)!
  )
  // The copy of a deleted topic stays, with its offsets.
  const living = await livingTopics(
    context,
    missing.map(each => each.topic)
  )
  for (const [groupId, ofGroup] of groupedBy(missing, each => each.groupId)) {
    const own = context.topics()
    const gone = ofGroup.filter(each => living.has(each.topic) && own.has(each.topic) && isOfMirror(each))
    if (gone.length > 0 && context.isRunning) await deleteOffsets(parts, groupId, gone)
  }
}

/** Those of the mirrored topics among `names` that the source still has. */
export async function livingTopics(context: MirrorContext, names: readonly string[]): Promise<Set<string>> {
  const own = context.topics()
  const asked = [...new Set(names)].filter(name => own.has(name))
  if (asked.length === 0) return new Set()
  const { topics } = await (await context.source()).metadata(asked)
  const living = topics.filter(
    ({ name, topicId, partitions }) => partitions.length > 0 && own.has(name!) && isSameTopic(own.get(name!)!, topicId)
  )
  return new Set(living.map(each => each.name!))
}

/** The committed offsets in mirrored topics, of the chosen groups that this broker coordinates. */
export async function offsetsHere(context: MirrorContext): Promise<GroupOffset[]> {
  const { groups } = context.parts
  const isChosen = matcherOfList(context.mirror.settings.groups)
  const own = context.topics()
  const listed = groups.listGroups({ statesFilter: [], typesFilter: [] }).groups.filter(each => isChosen(each.groupId))
  const all = listed.map(async ({ groupId }) => {
    const { response } = await groups.fetchOffsets({ groupId, topics: null, requireStable: false })
    return (response ?? [])
      .filter(each => own.has(each.name))
      .flatMap(({ name: topic, partitions }) =>
        partitions.map(each => ({
          groupId,
          topic,
          partition: each.partitionIndex,
          offset: each.committedOffset,
          metadata: each.metadata
        }))
      )
  })
  return (await Promise.all(all)).flat().filter(each => each.offset >= 0)
}

export function without(
  offsets: readonly GroupOffset[],
  others: (groupId: string) => readonly TopicPartition[]
): GroupOffset[] {
  return [...groupedBy(offsets, each => each.groupId)].flatMap(([groupId, ofGroup]) => {
    const names = new Set(others(groupId).map(each => `${each.topic}-${each.partition}`))
    return ofGroup.filter(each => !names.has(`${each.topic}-${each.partition}`))
  })
}

/** The coordinator refuses while members here read the topic. */
async function deleteOffsets({ groups }: MirrorParts, groupId: string, gone: readonly TopicPartition[]): Promise<void> {
  const topics = Array.from(
    groupedBy(gone, each => each.topic),
    ([name, some]) => ({ name, partitions: some.map(each => ({ partitionIndex: each.partition })) })
  )
  await groups.deleteOffsets({ groupId, topics })
}
