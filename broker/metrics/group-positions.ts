// Reads how far a group has consumed each of its partitions, for the metrics of groups.

import { REDRIVE_SUFFIX, ResourceType } from '../../protocol/constants.ts'
import { DEAD_LETTER_TOPIC } from '../../protocol/dead-letters.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { Refusal } from '../groups/assigned/context.ts'
import { ShareGroup } from '../groups/share/group.ts'
import type { ListedTopic } from '../groups/share/state.ts'
import type { Services } from '../handlers/base/services.ts'
import { systemClock } from '../runtime/clock.ts'

type Sources = Pick<Services, 'groups' | 'shareState' | 'metadata'>

/**
 * The timeout for reading a share group's start offsets. Offsets that arrive after the timeout are left out, so that
 * /metrics responds even while a share coordinator is unavailable.
 */
const START_OFFSETS_MS = 2000

export interface Position {
  readonly topic: string
  readonly index: number
  /** Negative if the group has no offset. */
  readonly offset: number
  /** For a share group: the number of offsets after `offset` that are already finished (acknowledged or archived). */
  readonly finished: number
}

export async function committedOffsets(groupId: string, { groups }: Sources): Promise<Position[]> {
  const { response } = await groups.fetchOffsets({ groupId, topics: null, requireStable: false })
  return (response ?? []).flatMap(({ name, partitions }) =>
    partitions.map(each => ({ topic: name, index: each.partitionIndex, offset: each.committedOffset, finished: 0 }))
  )
}

export async function startOffsets(groupId: string, sources: Sources): Promise<Position[]> {
  const { groups } = sources
  const topics = await groups.ask(ShareGroup, groupId, false, (group, context) => group.existingTopics(context.topics))
  return topics instanceof Refusal ? [] : await storedStarts(groupId, topics, sources)
}

/** How far the dead letters of a share group have been redriven or dismissed. */
export async function redriveOffsets(groupId: string, sources: Sources): Promise<Position[]> {
  const { image } = sources.metadata
  const topic = image.topicsByName.get(image.configs(ResourceType.GROUP, groupId).get(DEAD_LETTER_TOPIC) ?? '')
  if (topic === undefined) return []
  const listed = { topicId: topic.topicId, topicName: topic.name, partitions: [...topic.partitions.keys()] }
  const starts = await storedStarts(groupId + REDRIVE_SUFFIX, [listed], sources)
  return starts.map(each => ({ ...each, offset: Math.max(0, each.offset) }))
}

function storedStarts(groupId: string, topics: readonly ListedTopic[], sources: Sources): Promise<Position[]> {
  const found: Position[] = []
  return new Promise((resolve, reject) => {
    const timer = systemClock.after(START_OFFSETS_MS, () => resolve([...found]))
    collectStartOffsets(groupId, topics, sources, found)
      .finally(() => timer.cancel())
      .then(() => resolve(found), reject)
  })
}

async function collectStartOffsets(
  groupId: string,
  topics: readonly ListedTopic[],
  { shareState }: Sources,
  found: Position[]
): Promise<void> {
  const reading = topics.flatMap(({ topicId, topicName, partitions }) =>
    partitions.map(async index => {
      const summary = await shareState.persister.summary({ groupId, topicId, partition: index })
      if (summary.errorCode !== ErrorCode.NONE) return
      const finished = Math.max(0, summary.deliveryCompleteCount)
      found.push({ topic: topicName, index, offset: summary.startOffset, finished })
    })
  )
  await Promise.all(reading)
}
