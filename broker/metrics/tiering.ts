// Metrics of tiered storage: Kafka's RemoteStorageMetrics, and the state of the store. A broker without a store has none.

import { REQUEST_KINDS } from '../features/tiering/access/watched-store.ts'
import type { RemoteCount } from '../features/tiering/counts.ts'
import type { TierFigures } from '../features/tiering/figures.ts'
import type { Services } from '../handlers/base/services.ts'
import { backupAgeOf } from '../handlers/calls/store-status.ts'
import { counter, gauge, metricOf } from './exposition.ts'

export type TieringSources = Pick<Services, 'tiering' | 'backup' | 'clock'> & {
  readonly catalog: Pick<Services['catalog'], 'online'>
}

type Figures = NonNullable<ReturnType<TierFigures['of']>>

const COUNTERS: Readonly<Record<RemoteCount, readonly [name: string, help: string]>> = {
  copyBytes: ['kafka_server_brokertopicmetrics_remotecopybytes_total', 'Bytes uploaded to the object store.'],
  copyRequests: ['kafka_server_brokertopicmetrics_remotecopyrequests_total', 'Attempts to upload a segment.'],
  copyErrors: ['kafka_server_brokertopicmetrics_remotecopyerrors_total', 'Failed uploads.'],
  fetchBytes: [
    'kafka_server_brokertopicmetrics_remotefetchbytes_total',
    'Bytes of records read from the object store.'
  ],
  fetchRequests: [
    'kafka_server_brokertopicmetrics_remotefetchrequests_total',
    'Reads of records from the object store.'
  ],
  fetchErrors: ['kafka_server_brokertopicmetrics_remotefetcherrors_total', 'Failed reads from the object store.'],
  deleteRequests: ['kafka_server_brokertopicmetrics_remotedeleterequests_total', 'Deletions of remote segments.'],
  deleteErrors: ['kafka_server_brokertopicmetrics_remotedeleteerrors_total', 'Failed deletions of remote segments.'],
  buildAuxStateRequests: [
    'kafka_server_brokertopicmetrics_buildremotelogauxstaterequests_total',
    'Attempts to initialize a replica at the end of its remote log.'
  ],
  buildAuxStateErrors: [
    'kafka_server_brokertopicmetrics_buildremotelogauxstateerrors_total',
    'Failed attempts to initialize a replica at the end of its remote log.'
  ]
}

const sum = (a: number, b: number): number => a + b

/** Of the partitions that this broker leads. */
const GAUGES: readonly (readonly [name: string, help: string, value: (of: Figures) => number, join?: typeof sum])[] = [
  [
    'kafka_server_brokertopicmetrics_remotecopylagbytes',
    'Bytes of closed segments that are not uploaded.',
    of => of.status?.lagBytes ?? 0
  ],
  [
    'kafka_server_brokertopicmetrics_remotecopylagsegments',
    'Closed segments that are not uploaded.',
    of => of.status?.lagSegments ?? 0
  ],
  [
    'kafka_server_brokertopicmetrics_remotedeletelagbytes',
    'Bytes of expired remote segments that are not deleted.',
    of => of.status?.deleteLagBytes ?? 0
  ],
  [
    'kafka_server_brokertopicmetrics_remotedeletelagsegments',
    'Expired remote segments that are not deleted.',
    of => of.status?.deleteLagSegments ?? 0
  ],
  ['kafka_server_brokertopicmetrics_remotelogsizebytes', 'Bytes of records in the object store.', of => of.remoteBytes],
  ['kafka_server_brokertopicmetrics_remotelogmetadatacount', 'Segments in the object store.', of => of.remoteSegments],
  ['moldau_upload_lag_bytes', 'Bytes that are not uploaded, including the active segments.', of => of.pendingBytes],
  [
    'moldau_upload_lag_seconds',
    'How long the oldest bytes have been waiting for upload.',
    of => of.pendingMs / 1000,
    Math.max
  ],
  [
    'moldau_upload_failing_partitions',
    'Partitions whose last upload or deletion has failed. moldau doctor gives the cause.',
    of => Number(of.failure !== null)
  ]
]

const PARTITIONS_AT_ONCE = 64
const YEAR_MS = 365 * 86_400_000

export function* tieringPieces(sources: TieringSources): Generator<string> {
  const { access, counts } = sources.tiering
  if (access.health === null) return
  const counted = [
    [' ', counts.total] as const,
    ...[...counts.byTopic].map(([topic, all]) => [labelOf(topic), all] as const)
  ]
  for (const [key, [name, help]] of Object.entries(COUNTERS))
    yield* metricOf(
      { name, type: 'counter', help },
      counted,
      ([labels, all]) => `${labels}${all[key as RemoteCount]}\n`
    )
  yield* gaugePieces(sources.tiering.figures)
  const { sent, failed } = access.requests
  for (const [name, help, values] of [
    ['moldau_store_requests_total', 'Requests to the object store, by kind: put, get, list or delete.', sent],
    ['moldau_store_failed_requests_total', 'Requests to the object store that failed in all attempts.', failed]
  ] as const)
    yield* metricOf({ name, type: 'counter', help }, REQUEST_KINDS, kind => `{kind="${kind}"} ${values[kind]}\n`)
  yield `${[...storeLines(sources), ...backupLines(sources)].join('\n')}\n`
}

function* gaugePieces(figures: TierFigures): Generator<string> {
  const rows = new Map([[' ', GAUGES.map(() => 0)]])
  let count = 0
  for (const partition of [...figures.tiered()]) {
    const found = partition.isLeader ? figures.of(partition) : null
    if (found === null) continue
    for (const labels of [' ', labelOf(partition.topicPartition.topic)]) {
      const before = rows.get(labels)
      rows.set(
        labels,
        GAUGES.map(([, , value, join = sum], index) => join(before?.[index] ?? 0, value(found)))
      )
    }
    if (++count % PARTITIONS_AT_ONCE === 0) yield ''
  }
  for (const [index, [name, help]] of GAUGES.entries())
    yield* metricOf({ name, type: 'gauge', help }, [...rows], ([labels, values]) => `${labels}${values[index]}\n`)
}

function storeLines({ tiering: { access, figures, reads }, catalog }: TieringSources): string[] {
  const fullInMs = Math.min(figures.diskOutlook(catalog.online)?.fullInMs ?? YEAR_MS, YEAR_MS)
  return [
    ...gauge(
      'moldau_store_up',
      '1 while the object store is available and owned by this cluster. Otherwise the log event store-unusable gives the cause.',
      access.health?.failure ? 0 : 1
    ),
    ...gauge(
      'moldau_store_disk_full_seconds',
      'Time until the disks would be full without uploads, at the current throughput; at most a year.',
      Math.round(fullInMs / 1000)
    ),
    ...counter(
      'moldau_store_retries_total',
      'Retries of S3 requests. If it grows, the server is throttling or the network is unreliable.',
      access.requests.retries
    ),
    ...gauge('moldau_store_cache_bytes', 'The used part of moldau.remote.cache.bytes.', reads.cacheBytes),
    ...gauge(
      'kafka_storage_remotestoragethreadpool_remotelogreadertaskqueuesize',
      'Queued reads from the object store. If it stays above 0, raise remote.log.reader.threads.',
      reads.queueSize
    )
  ]
}

function backupLines({ backup: { status }, clock }: TieringSources): string[] {
  if (status === null || status.intervalMs < 0) return []
  const ageMs = backupAgeOf(status, clock.nowMs())
  return [
    ...gauge('moldau_backup_age_seconds', "Time since the last complete backup of this broker's data.", ageMs / 1000),
    ...gauge('moldau_backup_interval_seconds', 'moldau.remote.backup.interval.ms.', status.intervalMs / 1000)
  ]
}

function labelOf(topic: string): string {
  return `{topic="${topic}"} `
}
