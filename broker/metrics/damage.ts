// Metrics of damaged records, their repair, and the scrub.
import type { Services } from '../handlers/base/services.ts'
import { counter, gauge } from './exposition.ts'

export type DamageSources = Pick<Services, 'repairs' | 'catalog'>

export function damageLines({ repairs: { counts, damage, scrub }, catalog }: DamageSources): string[] {
  const endedSeconds = Math.max(0, scrub.endedMs) / 1000
  const quarantined = catalog.online.reduce(
    (sum, directory) => sum + directory.parts.truncatedRecords.count() + directory.supersededLogs.size,
    0
  )
  return [
    ...gauge(
      'moldau_set_aside_directories',
      'Directories of truncated or superseded records that may have been acknowledged. They count until you remove them with moldau quarantine.',
      quarantined
    ),
    ...gauge(
      'moldau_damaged_ranges',
      'Offset ranges on this broker that are currently corrupt. If above 0 for minutes, no intact copy is known; run moldau doctor.',
      damage.length
    ),
    ...counter(
      'moldau_damage_found_total',
      'Corrupt ranges that reads and the scrub have found. If it grows, check the disk and the memory.',
      counts.found
    ),
    ...counter('moldau_damage_repaired_total', 'Corrupt ranges that were replaced by intact copies.', counts.repaired),
    ...counter('moldau_damage_given_up_total', 'Corrupt ranges whose records were discarded.', counts.givenUp),
    ...counter('moldau_scrub_bytes_total', 'Bytes that the scrub has checked.', scrub.checkedBytes),
    ...gauge('moldau_scrub_progress_ratio', 'Progress of the current scrub pass, from 0 to 1.', scrub.progress),
    ...gauge(
      'moldau_scrub_last_round_timestamp_seconds',
      'When the last scrub pass finished; 0 if none has.',
      endedSeconds
    )
  ]
}
