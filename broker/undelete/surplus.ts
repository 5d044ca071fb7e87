// Decides which kept topics have to go. The first deletion always goes first.
import type { TimestampMs } from '../../protocol/types.ts'
import { KEPT_PARTITIONS_MAX, type KeptTopic } from '../../replication/metadata/kept-topics.ts'
import type { DiskUsage } from '../../storage/files/files.ts'

/** Kept topics leave this much free above the reserve, so that they go before a producer is refused. */
const MARGIN_SHARE = 0.05
const MARGIN_BYTES_MAX = 2 * 1024 ** 3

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
export function missingBytes(
  { freeBytes, totalBytes, reserveBytes }: DiskUsage & { readonly reserveBytes: number },
  isLow: boolean
): number {
  const missing = reserveBytes + Math.min(MARGIN_BYTES_MAX, totalBytes * MARGIN_SHARE) - freeBytes
  return Math.max(missing, isLow ? 1 : 0)
}
