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

export const RETENTION_LIMITS = ['retention.ms', 'retention.bytes'] as const

/** The settings with which a new topic keeps records as long as the topics that have the settings `others`, and never
 *  for less than its defaults. Beside an unknown default, only an unlimited retention is certain to be longer. */
export function raisedRetention(
  others: readonly { readonly name: string; readonly value: string | null }[],
  defaultOf: (name: (typeof RETENTION_LIMITS)[number]) => string | null | undefined
): { name: string; value: string }[] {
  const limitOf = (text: string | null): number => (Number(text) < 0 ? Number.POSITIVE_INFINITY : Number(text))
  // A topic that is only compacted loses no record by age, whatever its retention.ms.
  const isAgeless = others.some(each => each.name === 'cleanup.policy' && each.value?.includes('delete') === false)
  const limits = isAgeless ? [...others, { name: 'retention.ms', value: '-1' }] : others
  return RETENTION_LIMITS.flatMap(name => {
    const values = limits.flatMap(each => (each.name === name && each.value !== null ? each.value : []))
    const [longest] = values.sort((a, b) => limitOf(b) - limitOf(a) || 0)
    const usual = limitOf(defaultOf(name) ?? String(Number.MAX_VALUE))
    return longest !== undefined && limitOf(longest) > usual ? { name, value: longest } : []
  })
}
