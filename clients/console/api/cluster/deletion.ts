// Computes when the oldest records of a topic will be deleted, and which setting causes the deletion.
import type { TimestampMs } from '../../../../protocol/types.ts'
import { ageText, bytesText } from '../../../operations/quantities.ts'
import type { Topic } from '../../contract/contract.ts'

export interface Retention {
  readonly policy: string
  /** For both `ms` and `bytes`, -1 means no limit. */
  readonly ms: number
  readonly bytes: number
}

export interface OldestSegment {
  /** Size of the whole partition. */
  readonly partitionBytes: number
  readonly segmentBytes: number
  readonly newestTimestamp: TimestampMs
}

/** Retention deletes whole segments: by age when the segment's newest record is too old, and by size when the remaining
 *  segments still reach retention.bytes. */
export function deletionOf(
  retention: Retention,
  segments: readonly OldestSegment[],
  nowMs: number
): NonNullable<Topic['deletion']> {
  const { policy, ms, bytes } = retention
  if (!policy.includes('delete')) {
    const why = policy.includes('compact')
      ? 'the last record of each key stays (cleanup.policy=compact)'
      : 'no record is deleted (cleanup.policy is empty)'
    return { atMs: null, why }
  }
  if (segments.length === 0) return { atMs: null, why: 'the topic has no records' }
  const isTooLarge = bytes >= 0 && segments.some(each => each.partitionBytes - each.segmentBytes >= bytes)
  if (isTooLarge) return { atMs: nowMs, why: `a partition has more than retention.bytes=${bytesText(bytes)}` }
  const size = bytes < 0 ? '' : `, or earlier if a partition grows beyond retention.bytes=${bytesText(bytes)}`
  if (ms < 0) {
    const why = bytes < 0 ? 'no record is deleted (retention.ms=-1)' : 'retention.ms has no limit'
    return { atMs: null, why: `${why}${size.replace(', or earlier if', '; records are deleted when')}` }
  }
  const atMs = Math.max(nowMs, Math.min(...segments.map(each => each.newestTimestamp)) + ms)
  return { atMs, why: `${ageText(ms)} (retention.ms) after the newest record of their segment${size}` }
}
