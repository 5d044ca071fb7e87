// Settings for logs on disk. Most of these settings are the defaults of topic settings. Names, types, defaults and
// bounds are Kafka's.
import { boolean, double, int, LATER, list, long, NEVER, word } from './setting.ts'

export const logSettings = {
  'log.dir': list('/tmp/kafka-logs', 'The data directory, if it is set and log.dirs is not.'),
  'log.dirs': list(null, 'The directories for partitions, usually one for each disk.'),
  'cordoned.log.dirs': list('', 'Directories that receive no new replicas; * means all.', {
    update: 'per-broker'
  }),
  'log.segment.bytes': int(1073741824, 'The maximum size of a segment, in bytes.', {
    update: 'cluster-wide',
    min: 1048576
  }),
  'log.roll.ms': long(
    null,
    'A new segment is rolled when the current one reaches this age. Takes precedence over log.roll.hours.',
    {
      update: 'cluster-wide'
    }
  ),
  'log.roll.hours': int(168, 'A new segment is rolled when the current one reaches this age, in hours.', { min: 1 }),
  'log.roll.jitter.ms': long(
    null,
    'The maximum random time that is subtracted from log.roll.ms, so that not all logs roll at the same time. Takes precedence over log.roll.jitter.hours.',
    { update: 'cluster-wide' }
  ),
  'log.roll.jitter.hours': int(0, 'Like log.roll.jitter.ms, in hours.', { min: 0 }),
  'log.retention.ms': long(
    null,
    'How long records are kept (-1: forever); takes precedence over log.retention.minutes and log.retention.hours.',
    {
      update: 'cluster-wide',
      min: 1,
      or: -1
    }
  ),
  'log.retention.minutes': int(
    null,
    'How long records are kept, in minutes (-1: forever); takes precedence over log.retention.hours.',
    { min: 1, or: -1 }
  ),
  'log.retention.hours': int(168, 'How long records are kept, in hours (-1: forever).', { min: 1, or: -1 }),
  'log.retention.bytes': long(-1, 'How many bytes of one partition are kept; -1: no limit.', {
    update: 'cluster-wide'
  }),
  'log.retention.check.interval.ms': long(300000, 'How often old segments are deleted.', { min: 1 }),
  'log.initial.task.delay.ms': long(
    30000,
    'The time between the start of the broker and the first check for old segments.',
    {
      min: 0,
      internal: true
    }
  ),
  'log.segment.delete.delay.ms': long(
    60000,
    'How long a deleted file stays on the disk, because readers may still use it.',
    {
      update: 'cluster-wide',
      min: 0
    }
  ),
  'log.index.size.max.bytes': int(
    10485760,
    'The maximum size of an index, in bytes. When the index is full, a new segment is rolled.',
    {
      update: 'cluster-wide',
      min: 4
    }
  ),
  'log.index.interval.bytes': int(4096, 'The number of bytes of records between two index entries.', {
    update: 'cluster-wide',
    min: 0
  }),
  'log.preallocate': boolean(false, 'Whether the disk space for a segment is reserved when it is created.', {
    update: 'cluster-wide'
  }),
  'log.flush.interval.messages': long(NEVER, 'A log is fsynced after this many records.', {
    update: 'cluster-wide',
    min: 1
  }),
  'log.flush.interval.ms': long(
    null,
    'The maximum time between an append and the fsync of the log; default: log.flush.scheduler.interval.ms.',
    { update: 'cluster-wide' }
  ),
  'log.flush.scheduler.interval.ms': long(NEVER, 'How often logs are checked for log.flush.interval.ms.'),
  'log.flush.offset.checkpoint.interval.ms': int(60000, 'How often recovery points are written to the disk.', {
    min: 0
  }),
  'log.flush.start.offset.checkpoint.interval.ms': int(60000, 'How often log start offsets are written to the disk.', {
    min: 0
  }),
  'log.cleanup.policy': list(
    'delete',
    'What happens to old records: delete, compact, or both. If the list is empty, all records are kept (KIP-1161).',
    { update: 'cluster-wide', oneOf: ['compact', 'delete'] }
  ),
  'log.cleaner.enable': boolean(
    true,
    'Whether topics with cleanup.policy=compact are compacted. Deprecated: with false, __consumer_offsets grows without limit.'
  ),
  'log.cleaner.threads': int(1, 'The number of log cleaner threads.', {
    update: 'cluster-wide',
    min: 0,
    ignored: LATER.threads
  }),
  'log.cleaner.backoff.ms': long(15000, 'How long the cleaner waits when there is nothing to compact.', {
    update: 'cluster-wide',
    min: 0
  }),
  'log.cleaner.dedupe.buffer.size': long(
    134217728,
    'Memory for the keys of one compaction, in bytes. The default is at most 1/16 of the process memory.',
    {
      update: 'cluster-wide'
    }
  ),
  'log.cleaner.io.buffer.size': int(524288, 'Bytes that compaction reads at a time.', {
    update: 'cluster-wide',
    min: 0
  }),
  'log.cleaner.io.buffer.load.factor': double(
    '0.9',
    'The maximum load factor of the hash table in which compaction stores keys.',
    {
      update: 'cluster-wide'
    }
  ),
  'log.cleaner.io.max.bytes.per.second': double(
    '1.7976931348623157E308',
    'The maximum number of bytes per second that compaction reads and writes.',
    { update: 'cluster-wide' }
  ),
  'log.cleaner.min.cleanable.ratio': double(
    '0.5',
    'A log is compacted when at least this fraction of its bytes has not been compacted yet.',
    { update: 'cluster-wide', min: 0, max: 1 }
  ),
  'log.cleaner.min.compaction.lag.ms': long(0, 'The minimum time before a record is compacted.', {
    update: 'cluster-wide',
    min: 0
  }),
  'log.cleaner.max.compaction.lag.ms': long(NEVER, 'The maximum time before a record is compacted.', {
    update: 'cluster-wide',
    min: 1
  }),
  'log.cleaner.delete.retention.ms': long(
    86400000,
    'How long compacted topics keep tombstones and transaction markers.',
    {
      update: 'cluster-wide',
      min: 0
    }
  ),
  'log.message.timestamp.type': word(
    'CreateTime',
    ['CreateTime', 'LogAppendTime'],
    "The source of record timestamps: the producer's clock (CreateTime) or the broker's (LogAppendTime).",
    { update: 'cluster-wide' }
  ),
  'log.message.timestamp.before.max.ms': long(NEVER, "How far a record's timestamp may be in the past.", {
    update: 'cluster-wide',
    min: 0
  }),
  'log.message.timestamp.after.max.ms': long(3600000, "How far a record's timestamp may be in the future.", {
    update: 'cluster-wide',
    min: 0
  }),
  'log.dir.failure.timeout.ms': long(
    30000,
    'The broker stops if it cannot report a failed directory to the controller within this time.',
    {
      min: 1
    }
  ),
  'max.decompressed.message.bytes': int(
    2147483639,
    'The maximum size of a record in a compressed batch, after decompression.',
    { update: 'cluster-wide', min: 1, max: 2147483639 }
  ),
  'message.max.bytes': int(1048588, 'The maximum size of a record batch, after compression.', {
    update: 'cluster-wide',
    min: 0
  }),
  'compression.type': word(
    'producer',
    ['uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'],
    'How records are compressed on disk; producer: as the producer sent them.',
    { update: 'cluster-wide' }
  ),
  'compression.gzip.level': int(-1, 'The compression level of gzip.', {
    update: 'cluster-wide',
    min: 1,
    max: 9,
    or: -1
  }),
  'compression.lz4.level': int(9, 'The compression level of lz4.', {
    update: 'cluster-wide',
    min: 1,
    max: 17,
    ignored: 'the lz4 library supports only one compression level'
  }),
  'compression.zstd.level': int(3, 'The compression level of zstd.', { update: 'cluster-wide', min: -131072, max: 22 }),
  'num.recovery.threads.per.data.dir': int(2, 'The number of logs that are recovered concurrently.', {
    update: 'cluster-wide',
    min: 1,
    ignored: LATER.threads
  }),
  'num.replica.alter.log.dirs.threads': int(
    null,
    'How many replicas are copied between directories at the same time; default: the number of directories.'
  ),
  'producer.id.expiration.ms': int(
    86400000,
    'The broker forgets a producer id if its producer appends nothing for this long.',
    {
      update: 'cluster-wide',
      min: 1
    }
  ),
  'producer.id.expiration.check.interval.ms': int(600000, 'How often expired producer ids are removed.', {
    min: 1,
    internal: true
  }),
  'log.remote.copy.lag.bytes': long(
    -1,
    'A closed segment is copied to remote storage when this many bytes of log follow it.',
    {
      update: 'cluster-wide',
      min: -1
    }
  ),
  'log.remote.copy.lag.ms': long(
    0,
    'A closed segment is copied to remote storage when it reaches this age (KIP-1241).',
    {
      update: 'cluster-wide',
      min: -1
    }
  ),
  'log.local.retention.bytes': long(-2, 'How many bytes are kept on the local disk.', {
    update: 'cluster-wide',
    min: -2
  }),
  'log.local.retention.ms': long(-2, 'How long records are kept on the local disk.', {
    update: 'cluster-wide',
    min: -2
  }),
  'follower.fetch.last.tiered.offset.enable': boolean(false, 'New followers start at the last tiered offset.', {
    update: 'cluster-wide'
  })
}
