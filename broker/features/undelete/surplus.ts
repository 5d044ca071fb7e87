// Decides which kept topics have to go. The first deletion always goes first.

import type { TimestampMs } from '../../../protocol/types.ts'
import { KEPT_PARTITIONS_MAX, type KeptTopic } from '../../../replication/metadata/kept-topics.ts'
import { marginOf } from '../../../storage/files/disk-space.ts'
import type { DiskUsage } from '../../../storage/files/files.ts'

export function expired(kept: readonly KeptTopic[], nowMs: TimestampMs, retentionMs: number): KeptTopic[] {
  return kept.filter(each => each.isTimeAgreed && nowMs - each.deletedMs >= retentionMs)
}

export function tooMany(kept: readonly KeptTopic[], topicsMax: number): KeptTopic[] {
  let partitions = kept.reduce((sum, each) => sum + each.partitionCount, 0)
  let count = 0
  while (kept.length - count > topicsMax || partitions > KEPT_PARTITIONS_MAX)
    partitions -= kept[count++]!.partitionCount
  return kept.slice(0, count)
}

/** How much is to be freed. A disk that is low in spite of free bytes has reached a quota, or has no inodes. */
export function missingBytes(usage: DiskUsage & { readonly reserveBytes: number }, isLow: boolean): number {
  const missing = usage.reserveBytes + marginOf(usage) - usage.freeBytes
  return Math.max(missing, isLow ? 1 : 0)
}
