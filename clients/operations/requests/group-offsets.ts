// Reads, sets and deletes the committed offsets of a group, without being a member.

import { ErrorCode } from '../../../protocol/errors.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../protocol/messages/offset-delete.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { withBigint } from '../../cluster/bigints.ts'
import { byName, flattenNamed } from '../../cluster/by-topic.ts'
import { decisiveCode, ResponseError } from '../../cluster/errors.ts'
import type { Requests } from '../../cluster/requests.ts'

export interface StoredOffset extends TopicPartition {
  /** A coordinator stores any int64. -1 if nothing is committed. */
  readonly offset: bigint
  readonly metadata: string | null
}

interface Response {
  readonly errorCode?: number
  readonly topics: readonly {
    readonly name: string
    readonly partitions: readonly { readonly partitionIndex: number; readonly errorCode: number }[]
  }[]
}

const wideFetch = withBigint(offsetFetch, 'committedOffset')
const wideCommit = withBigint(offsetCommit, 'committedOffset')
const FETCH_OF_ONE_GROUP = { from: 2, upTo: 7 }
const COMMIT_BY_NAME = { upTo: 9 }

/** Without `partitions`, returns all offsets of the group. */
export async function storedOffsets(
  remote: Requests,
  groupId: string,
  partitions?: readonly TopicPartition[]
): Promise<StoredOffset[]> {
  const topics = partitions && byName(partitions, each => each.partition)
  // requireStable would hide the committed offset of each partition with a pending transactional commit.
  const request = {
    groupId,
    topics: topics?.map(each => ({ name: each.name, partitionIndexes: each.partitions })) ?? null,
    requireStable: false
  }
  const response = await remote.toCoordinator(groupId, wideFetch, request, codeOf, FETCH_OF_ONE_GROUP)
  if (codeOf(response) !== ErrorCode.NONE) throw new ResponseError(codeOf(response), `group ${groupId}`)
  return flattenNamed(response.topics).map(({ topic, partition, committedOffset, metadata }) => {
    return { topic, partition, offset: committedOffset, metadata }
  })
}

/** Rejects with UNKNOWN_MEMBER_ID while the group has members. With `removeMembers`, moldau instead makes them join again
 *  and continue at the new offsets. */
export async function storeOffsets(
  remote: Requests,
  groupId: string,
  offsets: readonly StoredOffset[],
  { removeMembers = false } = {}
): Promise<void> {
  const topics = byName(offsets, ({ partition, offset, metadata }) => {
    return { partitionIndex: partition, committedOffset: offset, committedMetadata: metadata }
  })
  const response = await remote.toCoordinator(
    groupId,
    wideCommit,
    { groupId, topics, removeMembers },
    codeOf,
    COMMIT_BY_NAME
  )
  const failed = flattenNamed(response.topics).find(each => each.errorCode !== ErrorCode.NONE)
  if (failed === undefined) return
  throw new ResponseError(
    failed.errorCode,
    `group ${groupId}, topic ${failed.topic}, partition ${failed.partition}`,
    null,
    'READ'
  )
}

/** Returns the error codes of the response; the topic is null for that of the whole group. */
export async function removeOffsets(remote: Requests, groupId: string, partitions: readonly TopicPartition[]) {
  const topics = byName(partitions, each => ({ partitionIndex: each.partition }))
  const response = await remote.toCoordinator(groupId, offsetDelete, { groupId, topics }, each => each.errorCode)
  return [{ topic: null, errorCode: response.errorCode }, ...flattenNamed(response.topics)]
}

function codeOf(response: Response): number {
  return response.errorCode || decisiveCode(flattenNamed(response.topics).map(each => each.errorCode))
}
