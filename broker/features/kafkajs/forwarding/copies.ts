// The copies of a batch without a producer id that former leaders have appended. No sequence number would reveal a
// second one. A copy that one leader lacks can return: a replica that has not truncated its log yet may lead next. So a
// batch takes all its copies along until one is committed, and each leader is asked about all of them.

import { LATEST } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import { offsetForLeaderEpoch } from '../../../../protocol/messages/offset-for-leader-epoch.ts'
import type { produce } from '../../../../protocol/messages/produce.ts'
import type { RequestOf } from '../../../../protocol/schema.ts'
import type { TopicPartition } from '../../../../protocol/types.ts'
import { type AppendValid, appendNow } from '../../../partitions/client-appends.ts'
import { CONSUMER } from '../../../partitions/local-replica.ts'
import type { Client } from '../clients/client.ts'
import type { Leader } from '../clients/surroundings.ts'

export type Copy = RequestOf<typeof produce>['topicData'][number]['partitionData'][number]['copies'][number]

/** The first version of ListOffsets with the current leader epoch. */
const LISTS_WITH_EPOCH = 4

/** An offset never gets other bytes in the same leader epoch, so a log has the copy if that epoch reaches far enough in
 *  it (KIP-101). */
function isWithin(copy: Copy, { leaderEpoch, endOffset }: Pick<Copy, 'leaderEpoch' | 'endOffset'>): boolean {
  return leaderEpoch === copy.leaderEpoch && endOffset >= copy.endOffset
}

/** The copy that the leader has committed. 'unknown' if it does not answer, or has a copy that is not committed yet. */
export async function findCopy(
  { leader, leaderEpoch: currentLeaderEpoch }: Leader,
  client: Client,
  { topic, partition }: TopicPartition,
  copies: readonly Copy[]
): Promise<Copy | 'missing' | 'unknown'> {
  const role = { leader, partitions: [{ topic, partition }] }
  for (const copy of copies) {
    if (currentLeaderEpoch < copy.leaderEpoch) return 'unknown'
    const epochs = await client.ask(role, offsetForLeaderEpoch, {
      topics: [{ topic, partitions: [{ partition, currentLeaderEpoch, leaderEpoch: copy.leaderEpoch }] }]
    })
    const epoch = epochs?.topics[0]?.partitions[0]
    if (epoch?.errorCode !== ErrorCode.NONE) return 'unknown'
    if (!isWithin(copy, epoch)) continue
    const topics = [{ name: topic, partitions: [{ partitionIndex: partition, currentLeaderEpoch, timestamp: LATEST }] }]
    const ends = await client.ask(role, listOffsets, { replicaId: CONSUMER, topics }, { version: LISTS_WITH_EPOCH })
    const end = ends?.topics[0]?.partitions[0]
    return end?.errorCode === ErrorCode.NONE && end.offset >= copy.endOffset ? copy : 'unknown'
  }
  return 'missing'
}

/** The leadership may have gone and returned, with a copy, since the sender has asked. The refusal makes it ask again. */
export function appendUnlessCopied(copies: readonly Copy[]): AppendValid {
  return (partition, batch) => {
    const { epochs, logEndOffset } = partition.log
    if (copies.some(copy => isWithin(copy, epochs.endOffsetFor(copy.leaderEpoch, logEndOffset)))) {
      throw new MoldauError('ERR_NOT_LEADER', `${partition} has the batch from an earlier leader`)
    }
    return appendNow(partition, batch)
  }
}
