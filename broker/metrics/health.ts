// Metrics of this node's syncs and links, and of the brokers that are degraded.
import { SYNC_BUCKETS_MS } from '../../storage/files/sync-times.ts'
import type { Services } from '../handlers/base/services.ts'
import { escaped, gauge, headOf, histogramLines } from './exposition.ts'

export type HealthSources = Pick<Services, 'health'>

export function healthLines({ health }: HealthSources): string[] {
  const { syncTimes, disks, links, ownDegradation } = health
  const gauges = <T>(name: string, help: string, items: readonly T[], lineOf: (item: T) => string): string[] =>
    items.length === 0 ? [] : [...headOf(name, 'gauge', help), ...items.map(each => name + lineOf(each))]
  return [
    ...headOf('moldau_sync_duration_seconds', 'histogram', 'Durations of syncs, with their wait for a thread.'),
    ...histogramLines(
      'moldau_sync_duration_seconds',
      '',
      SYNC_BUCKETS_MS,
      syncTimes?.counts ?? [],
      syncTimes?.totalMs ?? 0
    ),
    ...gauge(
      'moldau_oldest_pending_sync_seconds',
      'Age of the oldest sync that has not ended.',
      health.oldestSyncMs / 1000
    ),
    ...gauges(
      'moldau_disk_probe_seconds',
      'Median time of the last small writes with a sync, by log directory.',
      disks,
      each => `{directory="${escaped(each.directory)}"} ${each.medianMs / 1000}`
    ),
    ...gauges(
      'moldau_link_round_trip_seconds',
      'Median time of the last pings of another broker.',
      links,
      each => `{peer="${each.brokerId}"} ${each.medianMs / 1000}`
    ),
    ...gauges(
      'moldau_link_unanswered_seconds',
      'For how long another broker has not answered pings.',
      links,
      each => `{peer="${each.brokerId}"} ${each.waitMs / 1000}`
    ),
    ...gauge('moldau_degraded', '1 while the controller keeps this broker from leading.', ownDegradation ? 1 : 0),
    ...gauges(
      'moldau_degraded_broker',
      '1 for each broker that is degraded, as this broker last heard from the controller.',
      health.degraded,
      each => `{broker="${each.brokerId}",cause="${escaped(each.cause)}"} 1`
    )
  ]
}
