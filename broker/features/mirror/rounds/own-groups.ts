// Decides which of the source's offsets a group of this cluster takes, and stores them. An offset is stored without a
// leader epoch, because the source's epochs mean nothing here, and without a topic id, by which the mirror tells its own
// offsets from those that clients have committed.

import { ErrorCode } from '../../../../protocol/errors.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import { type Offset, type TimestampMs, ZERO_UUID } from '../../../../protocol/types.ts'
import { Refusal } from '../../../groups/assigned/context.ts'
import { ShareGroup } from '../../../groups/share/group.ts'
import { alterOffsets } from '../../../groups/share/offsets.ts'
import type { CommittedOffset } from '../../../groups/state/records.ts'
import type { MirrorContext } from '../context.ts'
import type { MirrorParts } from '../parts.ts'
import type { SourceOffset } from './source-groups.ts'

export interface OwnGroup {
  /** Where the group stands here; -1 if nowhere. */
  offsetOf(wanted: SourceOffset): Offset
  /** Null if the group is to stay where it is. `end` is the high watermark here. */
  toCommit(wanted: SourceOffset, end: Offset): Offset | null
  /** Returns the first error code. */
  commit(offsets: readonly SourceOffset[]): Promise<number>
}

const COMMIT_VERSION = 8
/** An unchanged offset is committed again after this share of offsets.retention.minutes, so that it does not expire soon
 *  after a promotion. */
const RENEWED_AFTER = 0.25

/** An offset of a client only moves forward, because its consumers
 *  may have moved to this cluster, and have left an old offset behind. */
function offsetToCommit(
  wanted: Pick<SourceOffset, 'offset' | 'metadata'>,
  present: CommittedOffset | undefined,
  end: Offset,
  renewsBeforeMs: TimestampMs
): Offset | null {
  const offset = Math.min(wanted.offset, end)
  if (present === undefined) return offset
  if (present.topicId !== ZERO_UUID) return offset > present.offset ? offset : null
  const isSame = present.offset === offset && present.metadata === wanted.metadata
  return isSame && present.commitTimestamp >= renewsBeforeMs ? null : offset
}

export function groupOf(context: Pick<MirrorContext, 'parts' | 'topics'>, groupId: string): OwnGroup {
  const { groups, clock, config } = context.parts
  const presentOf = ({ topic, partition }: SourceOffset): CommittedOffset | undefined => {
    const present = groups.offsetOf(groupId, topic, partition)
    if (present === undefined || present.topicId === ZERO_UUID) return present
    // What a client has committed before its topic moved away does not show that the group consumes here.
    const { isReversed, createdMs = 0 } = context.topics().get(topic) ?? {}
    return isReversed && present.commitTimestamp <= createdMs ? undefined : present
  }
  const renewsBeforeMs = clock.nowMs() - config.get('offsets.retention.minutes') * 60_000 * RENEWED_AFTER
  return {
    offsetOf: wanted => groups.offsetOf(groupId, wanted.topic, wanted.partition)?.offset ?? -1,
    toCommit: (wanted, end) => offsetToCommit(wanted, presentOf(wanted), end, renewsBeforeMs),
    async commit(offsets) {
      const topics = Array.from(
        groupedBy(offsets, each => each.topic),
        ([name, some]) => ({
          name,
          topicId: ZERO_UUID,
          partitions: some.map(({ partition, offset, metadata }) => ({
            partitionIndex: partition,
            committedOffset: offset,
            committedLeaderEpoch: -1,
            committedMetadata: metadata
          }))
        })
      )
      const outsider = { generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null, retentionTimeMs: -1 }
      const { errorCode, response } = await groups.commitOffsets({ ...outsider, groupId, topics }, COMMIT_VERSION)
      if (errorCode !== ErrorCode.UNKNOWN_MEMBER_ID) return errorCode || firstCode(response ?? [])
      // The members here may read only other topics, such as promoted ones.
      const outcomes = await Promise.all(
        topics.map(each => groups.commitBesideMembers({ ...outsider, groupId, topics: [each] }, COMMIT_VERSION))
      )
      return outcomes.map(each => each.errorCode || firstCode(each.response ?? [])).find(Boolean) ?? ErrorCode.NONE
    }
  }
}

/** A share group takes only the start offsets, and only forward, since nothing tells who has set them. Records above
 *  them are delivered again, even if they were finished. */
export async function shareGroupOf(
  o: MirrorParts,
  groupId: string,
  offsets: readonly SourceOffset[]
): Promise<OwnGroup> {
  const used = await o.groups.ask(ShareGroup, groupId, false, (group, context) => group.existingTopics(context.topics))
  const starts = new Map<SourceOffset, Offset>()
  let failure: number =
    used instanceof Refusal && used.errorCode !== ErrorCode.GROUP_ID_NOT_FOUND ? used.errorCode : ErrorCode.NONE
  const reads = offsets.map(async each => {
    const topic = used instanceof Refusal ? undefined : used.find(({ topicName }) => topicName === each.topic)
    if (!topic?.partitions.includes(each.partition)) return
    const { errorCode, startOffset } = await o.persister.summary({
      groupId,
      topicId: topic.topicId,
      partition: each.partition
    })
    if (errorCode === ErrorCode.NONE) starts.set(each, startOffset)
    else failure = ErrorCode.COORDINATOR_NOT_AVAILABLE
  })
  await Promise.all(reads)
  return {
    offsetOf: wanted => starts.get(wanted) ?? -1,
    toCommit: (wanted, end) =>
      Math.min(wanted.offset, end) > (starts.get(wanted) ?? -1) ? Math.min(wanted.offset, end) : null,
    async commit(moved) {
      if (failure !== ErrorCode.NONE) return failure
      const topics = Array.from(
        groupedBy(moved, each => each.topic),
        ([topicName, some]) => ({
          topicName,
          partitions: some.map(each => ({
            partitionIndex: each.partition,
            startOffset: each.offset,
            finished: [],
            delayed: []
          }))
        })
      )
      const begun = await o.groups.ask(ShareGroup, groupId, true, (group, context) =>
        alterOffsets(group, context, { groupId, topics, isInitial: false, isRewind: false })
      )
      if (begun instanceof Refusal) return begun.errorCode
      const { errorCode, responses = [] } = await begun.response
      return errorCode || firstCode(responses)
    }
  }
}

type Results = readonly { readonly errorCode?: number | undefined }[]

function firstCode(topics: readonly { readonly partitions?: Results | undefined }[]): number {
  return topics.flatMap(each => each.partitions ?? []).find(each => each.errorCode)?.errorCode ?? ErrorCode.NONE
}
