// AlterShareGroupOffsets and DeleteShareGroupOffsets (KIP-932). Both need a group without members, except for
// the first offsets of a topic, and for those of a staged topic.
import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import type { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import type { deleteShareGroupOffsets } from '../../../protocol/messages/delete-share-group-offsets.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { StateResult } from '../../coordination/share-persister.ts'
import { type Context, invalid, type Job, Refusal, type Topic } from '../assigned/context.ts'
import { followTopics } from '../assigned/target.ts'
import {
  BY_RESET_POLICY,
  deleteStates,
  type Failures,
  initialize,
  requireEmpty,
  requireResettable,
  type TopicStart
} from './partition-states.ts'
import type { ShareGroupState } from './state.ts'

type Alter = typeof alterShareGroupOffsets
type Delete = typeof deleteShareGroupOffsets
type AskedStart = RequestOf<Alter>['topics'][number]['partitions'][number]

/** The result of an operation that has started a background job. The job produces the response. */
export interface Begun<T> {
  readonly response: Promise<T>
}

const UNKNOWN = new Refusal(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
const NO_OFFSETS = new Refusal(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 'the group has no offsets in this topic')

export function alterOffsets(
  group: ShareGroupState,
  context: Context,
  request: RequestOf<Alter>
): Begun<ResponseDraft<Alter>> {
  // If the group is new, `followTopics` writes its first record and so creates it.
  followTopics(group, context)
  const starts = new Map<Topic, Map<number, Offset>>()
  const checked = request.topics.map(({ topicName, partitions }) => {
    const topic = context.topics.byName.get(topicName)
    const results = partitions.map(asked => {
      const refusal = startRefusal(topic, asked)
      if (topic && !refusal)
        starts.set(topic, (starts.get(topic) ?? new Map()).set(asked.partitionIndex, asked.startOffset))
      return { partitionIndex: asked.partitionIndex, ...refusal }
    })
    return { topicName, topicId: topic?.topicId, partitions: results }
  })
  if (!request.isInitial)
    requireResettable(
      group,
      request.topics.map(each => each.topicName)
    )
  return begin<ResponseDraft<Alter>>(group, context, async job => {
    const asked = Array.from(starts, ([topic, offsets]) => ({ topic, offsets }))
    const failures = await (request.isInitial
      ? setInitial(group, job, asked)
      : initialize(group, job, asked, 'reset', request.isRewind))
    if (failures instanceof Refusal) return failures
    const responses = checked.map(topic => ({
      ...topic,
      partitions: topic.partitions.map(each => ({ ...failures.get(topic.topicId ?? ''), ...each }))
    }))
    return { responses }
  })
}

async function setInitial(
  group: ShareGroupState,
  job: Job,
  starts: readonly TopicStart[]
): Promise<Failures | Refusal> {
  // Only a reset reaches a partition that has a state without a start offset. A member can join while it runs.
  const reset = await initialize(group, job, starts, 'reset')
  if (!(reset instanceof Refusal) || reset.errorCode !== ErrorCode.NON_EMPTY_GROUP) return reset
  const unread = starts.filter(({ topic }) => !group.initialized.has(topic.topicId))
  return await initialize(group, job, unread, 'subscription')
}

function startRefusal(topic: Topic | undefined, { partitionIndex, startOffset }: AskedStart): StateResult | null {
  if (!topic || partitionIndex < 0 || partitionIndex >= topic.partitions.length) return UNKNOWN
  return startOffset >= BY_RESET_POLICY && Number.isSafeInteger(startOffset)
    ? null
    : invalid(`${startOffset} is not a start offset`)
}

export function deleteOffsets(
  group: ShareGroupState,
  context: Context,
  request: RequestOf<Delete>
): Begun<ResponseDraft<Delete>> {
  const asked = request.topics.map(({ topicName }) => ({
    topicName,
    topicId: context.topics.byName.get(topicName)?.topicId
  }))
  requireEmpty(group)
  return begin<ResponseDraft<Delete>>(group, context, async job => {
    const listed = group.listedTopicIds
    const failures = await deleteStates(
      group,
      job,
      new Set(asked.map(({ topicId = '' }) => topicId).filter(id => listed.has(id)))
    )
    if (failures instanceof Refusal) return failures
    const responses = asked.map(({ topicName, topicId }) => {
      if (topicId === undefined) return { topicName, ...UNKNOWN }
      return listed.has(topicId) ? { topicName, topicId, ...failures.get(topicId) } : { topicName, ...NO_OFFSETS }
    })
    return { responses }
  })
}

function begin<T>(group: ShareGroupState, { jobs }: Context, respond: (job: Job) => Promise<T>): Begun<T> {
  const response = new Promise<T>((resolve, reject) => {
    jobs.push({ name: 'offsets', work: job => group.inTurn(() => respond(job)).then(resolve, reject) })
  })
  return { response }
}
