// Metrics of this node's syncs and links, and of the brokers that are degraded.
import { SYNC_BUCKETS_MS } from '../../storage/files/sync-times.ts'
import type { Services } from '../handlers/base/services.ts'
import { escaped, gauge, headOf, histogramLines, metricOf } from './exposition.ts'

export type HealthSources = Pick<Services, 'health'>

export function* healthPieces({ health }: HealthSources): Generator<string> {
  const { syncTimes, disks, links, ownDegradation } = health
  const syncs = 'moldau_sync_duration_seconds'
  const lines = [
    ...headOf(syncs, 'histogram', 'Duration of fsyncs, including the wait for a thread.'),
    ...histogramLines(syncs, '', SYNC_BUCKETS_MS, syncTimes?.counts ?? [], syncTimes?.totalMs ?? 0),
    ...gauge(
      'moldau_oldest_pending_sync_seconds',
      'Age of the oldest pending fsync. Several seconds indicate a stalled disk.',
      health.oldestSyncMs / 1000
    ),
    ...gauge('moldau_degraded', '1 while the controller keeps this broker from leading.', ownDegradation ? 1 : 0)
  ]
  yield `${lines.join('\n')}\n`
  yield* metricOf(
    {
      name: 'moldau_disk_probe_seconds',
      type: 'gauge',
      help: 'Median time of the last small writes with an fsync, by log directory. Compare it between the brokers of a cluster.'
    },
    disks,
    each => `{directory="${escaped(each.directory)}"} ${each.medianMs / 1000}\n`
  )
  yield* metricOf(
    {
      name: 'moldau_link_round_trip_seconds',
      type: 'gauge',
      help: 'Median round-trip time of recent pings to another broker.'
    },
    links,
    each => `{peer="${each.brokerId}"} ${each.medianMs / 1000}\n`
  )
  yield* metricOf(
    {
      name: 'moldau_link_unanswered_seconds',
      type: 'gauge',
      help: 'How long another broker has not responded to pings.'
    },
    links,
    each => `{peer="${each.brokerId}"} ${each.waitMs / 1000}\n`
  )
  yield* metricOf(
    {
      name: 'moldau_degraded_broker',
      type: 'gauge',
      help: '1 for each broker that is degraded, as this broker last heard from the controller.'
    },
    health.degraded,
    each => `{broker="${each.brokerId}",cause="${escaped(each.cause)}"} 1\n`
  )
}
