// Forecasts what retention will delete, for everything that writes old records or brings them back. Retention deletes
// whole segments from the start of a log, each when its newest record is older than retention.ms.
import type { Offset, TimestampMs } from './types.ts'

/** The value of a topic's setting, with the brokers' defaults. */
export type TopicSettings = (name: 'retention.ms' | 'cleanup.policy') => string | null | undefined

export interface AgedSegment {
  readonly baseOffset: Offset
  readonly maxTimestamp: TimestampMs
}

/** How long a topic keeps a record, counted from its timestamp. Infinite if age deletes nothing. */
export function keptMsOf(settings: TopicSettings): number {
  const retentionMs = Number(settings('retention.ms') ?? -1)
  return retentionMs >= 0 && settings('cleanup.policy')?.includes('delete') ? retentionMs : Number.POSITIVE_INFINITY
}

export function hasExpiredAt(nowMs: TimestampMs, timestamp: TimestampMs, keptMs: number): boolean {
  return nowMs - timestamp > keptMs
}

/** The first offset that stays. `segments` ascend. */
export function expiredEnd(
  segments: readonly AgedSegment[],
  endOffset: Offset,
  nowMs: TimestampMs,
  keptMs: number
): Offset {
  return segments.find(each => !hasExpiredAt(nowMs, each.maxTimestamp, keptMs))?.baseOffset ?? endOffset
}
