// Decides which soft-deleted topics have to go. The first deletion always goes first.

import type { TimestampMs } from '../../../protocol/types.ts'
import {
  SOFT_DELETED_PARTITIONS_MAX,
  type SoftDeletedTopic
} from '../../../replication/metadata/soft-deleted-topics.ts'
import { marginOf } from '../../../storage/files/disk-space.ts'
import type { DiskUsage } from '../../../storage/files/files.ts'

export function expired(
  softDeleted: readonly SoftDeletedTopic[],
  nowMs: TimestampMs,
  retentionMs: number
): SoftDeletedTopic[] {
  return softDeleted.filter(each => each.isTimeAgreed && nowMs - each.deletedMs >= retentionMs)
}

export function tooMany(softDeleted: readonly SoftDeletedTopic[], topicsMax: number): SoftDeletedTopic[] {
  let partitions = softDeleted.reduce((sum, each) => sum + each.partitionCount, 0)
  let count = 0
  while (softDeleted.length - count > topicsMax || partitions > SOFT_DELETED_PARTITIONS_MAX)
    partitions -= softDeleted[count++]!.partitionCount
  return softDeleted.slice(0, count)
}

/** How much is to be freed. A disk that is low in spite of free bytes has reached a quota, or has no inodes. */
export function missingBytes(usage: DiskUsage & { readonly reserveBytes: number }, isLow: boolean): number {
  const missing = usage.reserveBytes + marginOf(usage) - usage.freeBytes
  return Math.max(missing, isLow ? 1 : 0)
}
