// Reads and sets the start offsets of a share group. The group has finished all records before a start offset.
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { describeShareGroupOffsets } from '../../../protocol/messages/describe-share-group-offsets.ts'
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import { ResponseError, throwIfError } from '../../cluster/errors.ts'
import type { Requests } from '../../cluster/requests.ts'
import type { Gap } from '../ranges.ts'

export interface ShareOffset extends TopicPartition {
  readonly errorCode: number
  /** -1 after an error, or if the leader has not applied share.auto.offset.reset yet. */
  readonly offset: Offset
  /** The number of unfinished records; null if the coordinator does not know it. */
  readonly lag: number | null
  /** The finished records after `offset`, if they were asked for and the coordinator reports them. */
  readonly finished?: readonly Gap[]
}

/** Jobs that have been delivered, and wait for their next delivery. `isOwnDelay`: the worker has chosen the time. */
export interface DelayedJobs extends Gap {
  readonly deliveryCount: number
  readonly notBeforeMs: number
  readonly isOwnDelay: boolean
}

type NewOffset = Pick<ShareOffset, 'topic' | 'partition' | 'offset' | 'finished'> & {
  readonly delayed?: readonly DelayedJobs[]
}

/** By default, returns all partitions that the group reads. A missing group is not an error. */
export async function shareOffsets(
  remote: Requests,
  groupId: string,
  topics: readonly { topicName: string; partitions: readonly number[] }[] | null = null,
  includeFinished = false
): Promise<readonly ShareOffset[]> {
  const request = { groups: [{ groupId, topics, includeFinished }] }
  const { groups } = await remote.toCoordinator(groupId, describeShareGroupOffsets, request, response => {
    return response.groups[0]?.errorCode ?? ErrorCode.NONE
  })
  const [found] = groups
  if (found === undefined || found.errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return []
  throwIfError(found.errorCode, `group ${groupId}`, found.errorMessage)
  return found.topics.flatMap(({ topicName: topic, partitions }) =>
    partitions.map(({ partitionIndex: partition, startOffset, lag, errorCode, finished }) => {
      const isKnown = errorCode === ErrorCode.NONE
      return {
        topic,
        partition,
        errorCode,
        offset: isKnown ? startOffset : -1,
        lag: isKnown && lag >= 0 ? lag : null,
        ...(finished && { finished })
      }
    })
  )
}

/** Creates the group if it does not exist. For these partitions, the group forgets the delivery counts and which
 *  records are finished. Fails with NON_EMPTY_GROUP while the group has members, unless `isInitial` is set and the
 *  coordinator knows that field. With `isRewind`, the records below the offsets keep their state. */
export async function setShareOffsets(
  remote: Requests,
  groupId: string,
  offsets: readonly NewOffset[],
  { isInitial = false, isRewind = false } = {}
): Promise<void> {
  const topics = [...groupedBy(offsets, each => each.topic)].map(([topicName, partitions]) => ({
    topicName,
    partitions: partitions.map(({ partition, offset, finished = [], delayed = [] }) => ({
      partitionIndex: partition,
      startOffset: offset,
      finished,
      delayed
    }))
  }))
  await remote.persist(async () => {
    const response = await remote.toCoordinator(
      groupId,
      alterShareGroupOffsets,
      { groupId, topics, isInitial, isRewind },
      each => each.errorCode
    )
    throwIfError(response.errorCode, `group ${groupId}`, response.errorMessage, 'READ')
    for (const { topicName, partitions } of response.responses) {
      const failed = partitions.find(each => each.errorCode !== ErrorCode.NONE)
      if (failed !== undefined)
        throw new ResponseError(failed.errorCode, `topic ${topicName}`, failed.errorMessage, 'READ')
    }
  })
}
