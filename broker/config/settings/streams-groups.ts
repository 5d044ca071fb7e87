// Streams groups (KIP-1071). Names, types, defaults and bounds are Kafka's.
import { boolean, className, int, LATER, list, long } from './setting.ts'

export const streamsGroupsSettings = {
  'group.streams.acceptable.recovery.lag': long(
    10000,
    "A member can run a task if its copy of the task's state lacks at most this many records.",
    {
      min: 0,
      internal: true
    }
  ),
  'group.streams.assignment.interval.ms': int(1000, 'The minimum time between two assignments of one group.', {
    update: 'cluster-wide',
    min: 0
  }),
  'group.streams.assignor.offload.enable': boolean(true, 'Whether assignors run on their own thread.', {
    ignored: LATER.threads,
    update: 'cluster-wide',
    internal: true
  }),
  'group.streams.assignors': list('sticky', 'The assignors, starting with the default one (KIP-1357).', {
    oneOf: ['sticky']
  }),
  'group.streams.heartbeat.interval.ms': int(5000, 'How often members send a heartbeat.', { min: 1 }),
  'group.streams.initial.rebalance.delay.ms': int(
    3000,
    'How long an empty group waits for more members before its first assignment.',
    {
      min: 0
    }
  ),
  'group.streams.max.assignment.interval.ms': int(15000, 'The longest assignment interval that a group may set.', {
    min: 0
  }),
  'group.streams.max.heartbeat.interval.ms': int(15000, 'The longest heartbeat interval that a group may set.', {
    min: 1
  }),
  'group.streams.max.session.timeout.ms': int(60000, 'The longest session timeout that a group may set.', { min: 1 }),
  'group.streams.max.size': int(2147483647, 'The maximum number of members of a group.', { min: 1 }),
  'group.streams.max.standby.replicas': int(2, 'The highest number of standby replicas that a group may set.', {
    min: 0
  }),
  'group.streams.max.warmup.replicas': int(20, 'The highest number of warm-up replicas that a group may set.', {
    min: 0,
    internal: true
  }),
  'group.streams.min.assignment.interval.ms': int(0, 'The shortest assignment interval that a group may set.', {
    min: 0
  }),
  'group.streams.min.heartbeat.interval.ms': int(5000, 'The shortest heartbeat interval that a group may set.', {
    min: 1
  }),
  'group.streams.min.session.timeout.ms': int(45000, 'The shortest session timeout that a group may set.', { min: 1 }),
  'group.streams.min.task.offset.interval.ms': int(
    15000,
    'The shortest offset-reporting interval that a group may set.',
    {
      min: 1,
      internal: true
    }
  ),
  'group.streams.num.standby.replicas': int(0, 'The number of standby replicas of each task.', { min: 0 }),
  'group.streams.num.warmup.replicas': int(
    2,
    'The maximum number of warm-up replicas. A warm-up replica prepares a member to take over a task.',
    { ignored: LATER.warmup, min: 0, internal: true }
  ),
  'group.streams.rack.aware.assignment.tags': list('', 'Client tags that every member must have.'),
  'group.streams.session.timeout.ms': int(45000, 'A member is removed if it sends no heartbeat for this long.', {
    min: 1
  }),
  'group.streams.task.offset.interval.ms': int(60000, 'How often members report the offsets of their tasks.', {
    min: 1,
    internal: true
  }),
  'group.streams.topology.description.plugin.class': className(
    null,
    'A Java class that stores descriptions of topologies (KIP-1331).',
    { ignored: LATER.jvm }
  )
}
