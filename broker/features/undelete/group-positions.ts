// Reads the positions of groups in a soft-deleted topic, and marks records of a staged topic as finished for a share group.

import type { PartitionRange } from '../../../protocol/calls/replacement.ts'
import type { SoftDeletedPositions } from '../../../protocol/calls/undelete.ts'
import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { Uuid } from '../../../protocol/types.ts'
import { softDeletedTopicOf } from '../../../replication/metadata/soft-deleted-topics.ts'
import { storeFinished } from '../shares/state/finished-ranges.ts'
import type { UndeleteParts } from './parts.ts'

/** Of the groups that this broker coordinates. */
export async function ownPositions(o: UndeleteParts, topicId: Uuid): Promise<SoftDeletedPositions[]> {
  const { groups, persister } = o.coordinators()
  const readers = groups.readersOfSoftDeleted(topicId)
  if (readers === null) throw new MoldauError('ERR_REQUEST_FAILED', 'a group coordinator is loading')
  const length = softDeletedTopicOf(o.metadata.image, topicId)?.partitionCount ?? 0
  const withStarts = async (groupId: string): Promise<SoftDeletedPositions> => {
    const starts = Array.from({ length }, async (_, partition) => {
      return { partition, offset: checked(await persister.summary({ groupId, topicId, partition })).startOffset }
    })
    return { groupId, isShare: true, offsets: await Promise.all(starts) }
  }
  return await Promise.all(readers.map(each => (each.isShare ? withStarts(each.groupId) : each)))
}

/** The leader loads the state anew after the rename. */
export async function markFinished(
  o: UndeleteParts,
  groupId: string,
  topicId: Uuid,
  range: PartitionRange
): Promise<void> {
  checked(await storeFinished(o.coordinators().persister, { groupId, topicId, partition: range.partition }, [range]))
}

function checked<Result extends { readonly errorCode: number }>(result: Result): Result {
  if (result.errorCode === ErrorCode.NONE) return result
  throw new MoldauError('ERR_REQUEST_FAILED', `the state of a share group: ${errorMessage(result.errorCode)}`)
}
