// What OffsetCommit and TxnOffsetCommit have in common.

import type { TopicPartition } from '../../protocol/types.ts'
import { byName } from '../cluster/by-topic.ts'
import { decisiveCode } from '../cluster/errors.ts'

export interface CommittedOffset extends TopicPartition {
  readonly offset: string | number
  readonly metadata?: string | null | undefined
  /** Of the record before the offset, or -1. With it, the next reader detects a truncation (KIP-320). */
  readonly leaderEpoch: number
}

export function committedTopics(offsets: CommittedOffset[]) {
  return byName(offsets, ({ partition, offset, metadata, leaderEpoch }) => ({
    partitionIndex: Number(partition),
    committedOffset: BigInt(String(offset)),
    committedLeaderEpoch: leaderEpoch,
    committedMetadata: metadata ?? null
  }))
}

export function codeOfCommit({ topics }: { topics: { partitions: { errorCode: number }[] }[] }): number {
  return decisiveCode(topics.flatMap(each => each.partitions).map(each => each.errorCode))
}
