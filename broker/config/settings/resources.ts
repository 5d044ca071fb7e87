// Settings of a group (the GROUP resource) and of a client metrics subscription (CLIENT_METRICS, KIP-714), and the
// replication quotas of a broker. Names, types, defaults and bounds are Kafka's.
import { boolean, ignoredRows, int, LATER, list, long, NEVER, text, word } from './setting.ts'

export const groupSettings = {
  'consumer.assignor.offload.enable': boolean(true, 'Whether the assignor runs on its own thread.', {
    ignored: LATER.threads,
    internal: true
  }),
  'consumer.assignment.interval.ms': int(1000, 'The minimum time between two assignments.', { min: 0 }),
  'consumer.heartbeat.interval.ms': int(5000, 'How often members send a heartbeat.', { min: 1 }),
  'consumer.session.timeout.ms': int(45000, 'A member is removed if it sends no heartbeat for this long.', { min: 1 }),
  'errors.deadletterqueue.copy.record.enable': boolean(
    false,
    'Whether records in the dead-letter topic contain the key and the value of the original record.'
  ),
  'errors.deadletterqueue.topic.name': text(
    '',
    'The topic for records that the group could not process; empty: none (KIP-1191).',
    {
      pattern: { like: /^(?!__)/, says: 'the name of a topic that does not begin with __' }
    }
  ),
  'moldau.alerts.enable': boolean(
    true,
    'Whether moldau doctor, the console and the alert rules warn about this group.'
  ),
  'moldau.alerts.ignored.topics': list('', 'Topics in which this group is never reported as stuck or behind.', {
    pattern: { like: /^([\w.-]+(,[\w.-]+)*)?$/, says: 'topic names, comma-separated' }
  }),
  'moldau.share.not.before.enable': boolean(
    true,
    'Whether a record with the header moldau.not.before is held back until that time.'
  ),
  'moldau.share.order': word(
    'none',
    ['none', 'key'],
    'With key, a record is delivered only after the previous record with its key and partition is finished.'
  ),
  'moldau.share.partition.max.tracked.records': int(
    250000,
    'The maximum number of unfinished records of a partition that its leader tracks individually. Later records wait.',
    { min: 100, max: 1000000 }
  ),
  'moldau.share.paused': boolean(false, 'Whether delivery is paused. Members can still acknowledge their records.'),
  'moldau.share.retry.backoff.ms': int(
    0,
    'The pause before the second delivery of a record. It doubles with each further delivery; 0: no pause.',
    { min: 0 }
  ),
  'moldau.share.retry.backoff.max.ms': int(900000, 'The longest pause between two deliveries of a record.', { min: 0 }),
  'share.assignor.offload.enable': boolean(true, 'Whether the assignor runs on its own thread.', {
    ignored: LATER.threads,
    internal: true
  }),
  'share.assignment.interval.ms': int(1000, 'The minimum time between two assignments.', { min: 0 }),
  'share.auto.offset.reset': text(
    'latest',
    'Where a new share group starts to read: earliest, latest, or by_duration: followed by an ISO 8601 duration.',
    {
      pattern: {
        like: /^(latest|earliest|by_duration:P(?=[\dT])(\d+D)?(T(?=\d)(\d+H)?(\d+M)?(\d+(\.\d+)?S)?)?)$/i,
        says: 'latest, earliest, or by_duration:PnDTnHnMn.nS'
      }
    }
  ),
  'share.delivery.count.limit': int(5, 'The maximum number of deliveries of a record.', { min: 1 }),
  'share.heartbeat.interval.ms': int(5000, 'How often members send a heartbeat.', { min: 1 }),
  'share.isolation.level': word(
    'read_committed',
    ['read_committed', 'read_uncommitted'],
    "Whether records of open and aborted transactions are delivered. Kafka's default is read_uncommitted."
  ),
  'share.partition.max.record.locks': int(2000, 'The maximum number of locked records in one partition.', {
    min: 100
  }),
  'share.record.lock.duration.ms': int(30000, 'How long a delivered record stays locked.', { min: 1000 }),
  'share.renew.acknowledge.enable': boolean(true, 'Whether consumers may renew the lock of a record.'),
  'share.session.timeout.ms': int(45000, 'A member is removed if it sends no heartbeat for this long.', { min: 1 }),
  'streams.acceptable.recovery.lag': long(
    10000,
    "A member can run a task if its copy of the task's state lacks at most this many records.",
    {
      min: 0,
      internal: true
    }
  ),
  'streams.assignor.name': text(null, 'The assignor; default: the first in group.streams.assignors (KIP-1357).'),
  'streams.assignor.offload.enable': boolean(true, 'Whether the assignor runs on its own thread.', {
    ignored: LATER.threads,
    internal: true
  }),
  'streams.assignment.interval.ms': int(1000, 'The minimum time between two assignments.', { min: 0 }),
  'streams.heartbeat.interval.ms': int(5000, 'How often members send a heartbeat.', { min: 1 }),
  'streams.initial.rebalance.delay.ms': int(
    3000,
    'How long an empty group waits for more members before its first assignment.',
    { min: 0 }
  ),
  'streams.num.standby.replicas': int(0, 'The number of standby replicas of each task.', { min: 0 }),
  'streams.num.warmup.replicas': int(
    2,
    'The maximum number of warm-up replicas. A warm-up replica prepares a member to take over a task.',
    { ignored: LATER.warmup, min: 0, internal: true }
  ),
  'streams.rack.aware.assignment.tags': list('', 'Client tags that every member must have.'),
  'streams.session.timeout.ms': int(45000, 'A member is removed if it sends no heartbeat for this long.', { min: 1 }),
  'streams.task.offset.interval.ms': int(60000, 'How often members report the offsets of their tasks.', {
    min: 1,
    internal: true
  })
}

/** For each setting of a group, the broker setting that applies if the group has no value. */
export const GROUP_SYNONYMS: Readonly<Record<string, string>> = {
  'consumer.assignment.interval.ms': 'group.consumer.assignment.interval.ms',
  'consumer.assignor.offload.enable': 'group.consumer.assignor.offload.enable',
  'consumer.heartbeat.interval.ms': 'group.consumer.heartbeat.interval.ms',
  'consumer.session.timeout.ms': 'group.consumer.session.timeout.ms',
  'share.assignment.interval.ms': 'group.share.assignment.interval.ms',
  'share.assignor.offload.enable': 'group.share.assignor.offload.enable',
  'share.delivery.count.limit': 'group.share.delivery.count.limit',
  'share.heartbeat.interval.ms': 'group.share.heartbeat.interval.ms',
  'share.partition.max.record.locks': 'group.share.partition.max.record.locks',
  'share.record.lock.duration.ms': 'group.share.record.lock.duration.ms',
  'share.session.timeout.ms': 'group.share.session.timeout.ms',
  'streams.acceptable.recovery.lag': 'group.streams.acceptable.recovery.lag',
  'streams.assignment.interval.ms': 'group.streams.assignment.interval.ms',
  'streams.assignor.name': 'group.streams.assignors',
  'streams.assignor.offload.enable': 'group.streams.assignor.offload.enable',
  'streams.heartbeat.interval.ms': 'group.streams.heartbeat.interval.ms',
  'streams.initial.rebalance.delay.ms': 'group.streams.initial.rebalance.delay.ms',
  'streams.num.standby.replicas': 'group.streams.num.standby.replicas',
  'streams.num.warmup.replicas': 'group.streams.num.warmup.replicas',
  'streams.rack.aware.assignment.tags': 'group.streams.rack.aware.assignment.tags',
  'streams.session.timeout.ms': 'group.streams.session.timeout.ms',
  'streams.task.offset.interval.ms': 'group.streams.task.offset.interval.ms'
}

export const clientMetricsSettings = ignoredRows('requesting metrics from clients is not supported yet', {
  'interval.ms': int(300000, 'How often clients push metrics, in milliseconds.', { min: 100, max: 3600000 }),
  match: list('', 'Which clients push metrics: name=pattern, comma-separated.'),
  metrics: list('', 'Clients push the metrics whose names begin with one of these prefixes.')
})

/** Broker settings that only an admin request can change. They cannot be set in a settings file
 *  (server-common/.../config/QuotaConfig.java). */
export const brokerQuotaSettings = {
  'leader.replication.throttled.rate': long(
    NEVER,
    'The maximum number of bytes per second that leaders send to throttled replicas.',
    {
      update: 'cluster-wide',
      min: 0
    }
  ),
  'follower.replication.throttled.rate': long(
    NEVER,
    'The maximum number of bytes per second that throttled followers fetch.',
    {
      update: 'cluster-wide',
      min: 0
    }
  ),
  'replica.alter.log.dirs.io.max.bytes.per.second': long(
    NEVER,
    'The maximum number of bytes per second that are moved between directories.',
    {
      update: 'cluster-wide',
      min: 0
    }
  )
}
