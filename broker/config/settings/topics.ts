// Settings of one topic. Names, types, defaults and bounds are Kafka's, except for those of schema-checks.ts and
// those that begin with `moldau.`.
import { schemaCheckSettings } from './schema-checks.ts'
import { boolean, double, int, list, long, NEVER, word } from './setting.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 3_600_000
const THROTTLED = {
  like: /^(\*|(\d+:\d+(,\d+:\d+)*)?)$/,
  says: 'partition:broker,partition:broker,... or *'
}

export const topicSettings = {
  'cleanup.policy': list(
    'delete',
    'What happens to old records: delete, compact, or both. If the list is empty, all records are kept (KIP-1161).',
    { oneOf: ['compact', 'delete'] }
  ),
  'compression.gzip.level': int(-1, 'The compression level if compression.type is gzip.', { min: 1, max: 9, or: -1 }),
  'compression.lz4.level': int(9, 'The compression level if compression.type is lz4.', {
    min: 1,
    max: 17,
    ignored: 'the lz4 library supports only one compression level'
  }),
  'compression.type': word(
    'producer',
    ['uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'],
    'How records are compressed on disk; producer: as the producer sent them.'
  ),
  'compression.zstd.level': int(3, 'The compression level if compression.type is zstd.', { min: -131072, max: 22 }),
  'delete.retention.ms': long(86400000, 'How long a compacted topic keeps tombstones and transaction markers.', {
    min: 0
  }),
  'errors.deadletterqueue.group.enable': boolean(
    false,
    'Whether share groups may use the topic as their dead-letter topic (KIP-1191).'
  ),
  'file.delete.delay.ms': long(60000, 'How long a deleted file stays on the disk, because readers may still use it.', {
    min: 0
  }),
  'flush.messages': long(NEVER, 'The log is fsynced after this many records.', { min: 1 }),
  'flush.ms': long(NEVER, 'The maximum time between an append and the fsync of the log.', { min: 0 }),
  'follower.replication.throttled.replicas': list(
    '',
    'The follower replicas whose fetch rate is limited while they are out of sync. Given as partition:broker, separated by commas; *: all.',
    { pattern: THROTTLED }
  ),
  'index.interval.bytes': int(4096, 'The number of bytes of records between two index entries.', { min: 0 }),
  'internal.segment.bytes': int(null, 'Replaces segment.bytes in tests that need very small segments.', {
    internal: true
  }),
  'leader.replication.throttled.replicas': list(
    '',
    'The leader replicas that limit the rate at which they send to out-of-sync followers. Given as partition:broker, separated by commas; *: all.',
    { pattern: THROTTLED }
  ),
  'local.retention.bytes': long(-2, 'How many bytes are kept on the local disk; -2: as retention.bytes.', {
    min: -2
  }),
  'local.retention.ms': long(-2, 'How long records are kept on the local disk; -2: as retention.ms.', {
    min: -2
  }),
  'max.compaction.lag.ms': long(NEVER, 'The maximum time before a record is compacted.', { min: 1 }),
  'max.decompressed.message.bytes': int(
    2147483639,
    'The maximum size of a record in a compressed batch, after decompression.',
    { min: 1, max: 2147483639 }
  ),
  'max.message.bytes': int(1048588, 'The maximum size of a record batch, after compression.', { min: 0 }),
  'message.timestamp.after.max.ms': long(3600000, "How far a record's timestamp may be in the future.", { min: 0 }),
  'message.timestamp.before.max.ms': long(NEVER, "How far a record's timestamp may be in the past.", { min: 0 }),
  'message.timestamp.type': word(
    'CreateTime',
    ['CreateTime', 'LogAppendTime'],
    "The source of record timestamps: the producer's clock (CreateTime) or the broker's (LogAppendTime)."
  ),
  'min.cleanable.dirty.ratio': double(
    '0.5',
    'A log is compacted when at least this fraction of its bytes has not been compacted yet.',
    { min: 0, max: 1 }
  ),
  'min.compaction.lag.ms': long(0, 'The minimum time before a record is compacted.', { min: 0 }),
  'min.insync.replicas': int(
    1,
    'The replicas that must have a record before acks=all is answered. Unless set here or for the brokers, 2 with three or more replicas.',
    { min: 1 }
  ),
  'moldau.remote.backup.enable': word(
    'auto',
    ['auto', 'true', 'false'],
    "Whether the topic's records are included in the backup, if the cluster has an object store.",
    { onlyIfSet: true }
  ),
  'moldau.deletion.protection': boolean(false, 'Whether requests to delete the topic are rejected.', {
    onlyIfSet: true
  }),
  'moldau.remote.upload.max.age.ms': long(
    3600000,
    'Records of a tiered topic that have waited this long are uploaded, even if their segment is not full; -1: no limit.',
    { min: 1, or: -1, onlyIfSet: true }
  ),
  preallocate: boolean(false, 'Whether the disk space for a segment is reserved when it is created.'),
  'remote.copy.lag.bytes': long(
    -1,
    'A closed segment is copied to remote storage when this many bytes of log follow it; -1: as local.retention.bytes.',
    {
      min: -1
    }
  ),
  'remote.copy.lag.ms': long(
    0,
    'A closed segment is copied to remote storage when it reaches this age; -1: as local.retention.ms (KIP-1241).',
    {
      min: -1
    }
  ),
  'remote.log.copy.disable': boolean(false, 'Whether the broker stops copying segments to remote storage.'),
  'remote.log.delete.on.disable': boolean(
    false,
    'Must be true to turn remote.storage.enable off, which deletes the records in the object store.'
  ),
  'remote.storage.enable': boolean(
    false,
    'Whether the topic is tiered: its segments are copied to moldau.remote.store, and deleted from the disk by local.retention.ms and local.retention.bytes.'
  ),
  'retention.bytes': long(-1, 'How many bytes of one partition are kept; -1: no limit.'),
  'retention.ms': long(604800000, 'How long records are kept; -1: forever.', { min: -1 }),
  'segment.bytes': int(1073741824, 'The maximum size of a segment, in bytes.', { min: 1048576 }),
  'segment.index.bytes': int(
    10485760,
    'The maximum size of an index, in bytes. When the index is full, a new segment is rolled.',
    {
      min: 4
    }
  ),
  'segment.jitter.ms': long(
    0,
    'The maximum random time that is subtracted from segment.ms, so that not all logs roll at the same time.',
    {
      min: 0
    }
  ),
  'segment.ms': long(604800000, 'A new segment is rolled when the current one reaches this age.', { min: 1 }),
  'unclean.leader.election.enable': boolean(
    false,
    'Whether a replica that may lack acknowledged records can become the leader.'
  ),
  ...schemaCheckSettings
}

export type TopicKey = keyof typeof topicSettings

/** For each topic setting, the broker settings that supply its default. The first broker setting that has a value is
 *  used, multiplied by a factor that converts the unit (ServerTopicConfigSynonyms.java). A topic setting that is
 *  missing here has no broker-wide default. */
export const TOPIC_SYNONYMS = {
  'cleanup.policy': [['log.cleanup.policy', 1]],
  'compression.gzip.level': [['compression.gzip.level', 1]],
  'compression.lz4.level': [['compression.lz4.level', 1]],
  'compression.type': [['compression.type', 1]],
  'compression.zstd.level': [['compression.zstd.level', 1]],
  'delete.retention.ms': [['log.cleaner.delete.retention.ms', 1]],
  'file.delete.delay.ms': [['log.segment.delete.delay.ms', 1]],
  'flush.messages': [['log.flush.interval.messages', 1]],
  'flush.ms': [
    ['log.flush.interval.ms', 1],
    ['log.flush.scheduler.interval.ms', 1]
  ],
  'index.interval.bytes': [['log.index.interval.bytes', 1]],
  'local.retention.bytes': [['log.local.retention.bytes', 1]],
  'local.retention.ms': [['log.local.retention.ms', 1]],
  'max.compaction.lag.ms': [['log.cleaner.max.compaction.lag.ms', 1]],
  'max.decompressed.message.bytes': [['max.decompressed.message.bytes', 1]],
  'max.message.bytes': [['message.max.bytes', 1]],
  'message.timestamp.after.max.ms': [['log.message.timestamp.after.max.ms', 1]],
  'message.timestamp.before.max.ms': [['log.message.timestamp.before.max.ms', 1]],
  'message.timestamp.type': [['log.message.timestamp.type', 1]],
  'min.cleanable.dirty.ratio': [['log.cleaner.min.cleanable.ratio', 1]],
  'min.compaction.lag.ms': [['log.cleaner.min.compaction.lag.ms', 1]],
  'min.insync.replicas': [['min.insync.replicas', 1]],
  'moldau.remote.backup.enable': [['moldau.remote.backup.enable', 1]],
  'moldau.remote.upload.max.age.ms': [['moldau.remote.upload.max.age.ms', 1]],
  preallocate: [['log.preallocate', 1]],
  'remote.copy.lag.bytes': [['log.remote.copy.lag.bytes', 1]],
  'remote.copy.lag.ms': [['log.remote.copy.lag.ms', 1]],
  'retention.bytes': [['log.retention.bytes', 1]],
  'retention.ms': [
    ['log.retention.ms', 1],
    ['log.retention.minutes', MINUTE_MS],
    ['log.retention.hours', HOUR_MS]
  ],
  'segment.bytes': [['log.segment.bytes', 1]],
  'segment.index.bytes': [['log.index.size.max.bytes', 1]],
  'segment.jitter.ms': [
    ['log.roll.jitter.ms', 1],
    ['log.roll.jitter.hours', HOUR_MS]
  ],
  'segment.ms': [
    ['log.roll.ms', 1],
    ['log.roll.hours', HOUR_MS]
  ],
  'unclean.leader.election.enable': [['unclean.leader.election.enable', 1]]
} as const satisfies Partial<Record<TopicKey, readonly (readonly [string, number])[]>>
