// The consumer group protocol (KIP-848). Names, types, defaults and bounds are Kafka's.
import { boolean, int, LATER, list, text } from './setting.ts'

export const consumerGroupsSettings = {
  'group.consumer.assignment.interval.ms': int(1000, 'The minimum time between two assignments of one group.', {
    update: 'cluster-wide',
    min: 0
  }),
  'group.consumer.assignor.offload.enable': boolean(true, 'Whether assignors run on their own thread.', {
    ignored: LATER.threads,
    update: 'cluster-wide',
    internal: true
  }),
  'group.consumer.assignors': list('uniform,range', 'The assignors, starting with the default one.', {
    oneOf: ['uniform', 'range'],
    pattern: { like: /./, says: 'a list of uniform, range' }
  }),
  'group.consumer.heartbeat.interval.ms': int(5000, 'How often members send a heartbeat.', { min: 1 }),
  'group.consumer.max.assignment.interval.ms': int(15000, 'The longest assignment interval that a group may set.', {
    min: 0
  }),
  'group.consumer.max.heartbeat.interval.ms': int(15000, 'The longest heartbeat interval that a group may set.', {
    min: 1
  }),
  'group.consumer.max.session.timeout.ms': int(60000, 'The longest session timeout that a group may set.', { min: 1 }),
  'group.consumer.max.size': int(2147483647, 'The maximum number of members of a group.', { min: 1 }),
  'group.consumer.migration.policy': text(
    'bidirectional',
    'Whether groups may move between the classic and the consumer protocol, and in which direction.',
    { ignoreCase: true, oneOf: ['DISABLED', 'DOWNGRADE', 'UPGRADE', 'BIDIRECTIONAL'] }
  ),
  'group.consumer.min.assignment.interval.ms': int(0, 'The shortest assignment interval that a group may set.', {
    min: 0
  }),
  'group.consumer.min.heartbeat.interval.ms': int(5000, 'The shortest heartbeat interval that a group may set.', {
    min: 1
  }),
  'group.consumer.min.session.timeout.ms': int(45000, 'The shortest session timeout that a group may set.', {
    min: 1
  }),
  'group.consumer.regex.refresh.interval.ms': int(600000, 'How often subscriptions by pattern are resolved again.', {
    min: 10000,
    internal: true
  }),
  'group.consumer.session.timeout.ms': int(45000, 'A member is removed if it sends no heartbeat for this long.', {
    min: 1
  })
}
