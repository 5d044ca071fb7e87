// Share groups (KIP-932) and their coordinator. Names, types, defaults and bounds are Kafka's, except those of the
// delivery limit.
import { DELIVERY_LIMIT_MAX } from '../../../protocol/delivery-limit.ts'
import { boolean, int, LATER, list, short, text } from './setting.ts'

export const sharesSettings = {
  'errors.deadletterqueue.auto.create.topics.enable': boolean(
    false,
    'Whether a missing dead-letter topic is created at the first failure (KIP-1191). Unless this is set to false, a starting queue() worker has it created.',
    { update: 'cluster-wide' }
  ),
  'errors.deadletterqueue.topic.name.prefix': text('dlq.', 'The prefix of the names of dead-letter topics.', {
    update: 'cluster-wide'
  }),
  'group.share.assignment.interval.ms': int(1000, 'The minimum time between two assignments of one group.', {
    update: 'cluster-wide',
    min: 0
  }),
  'group.share.assignor.offload.enable': boolean(true, 'Whether assignors run on their own thread.', {
    update: 'cluster-wide',
    internal: true,
    ignored: LATER.threads
  }),
  'group.share.assignors': list('simple', 'The assignors of share groups.', { ignored: 'simple is the only assignor' }),
  'group.share.delivery.count.limit': int(5, 'The maximum number of deliveries of a record.', {
    min: 2,
    max: 10
  }),
  'group.share.dlq.manager.class.name': text(
    'org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager',
    'The class that writes to dead-letter topics.',
    { internal: true, ignored: LATER.jvm }
  ),
  'group.share.heartbeat.interval.ms': int(5000, 'How often members send a heartbeat.', { min: 1 }),
  'group.share.initialize.retry.interval.ms': int(
    30000,
    'The pause before the broker tries again to initialise the state of a share partition.',
    { min: 1, internal: true, ignored: 'a failed initialization is retried at the next heartbeat' }
  ),
  'group.share.max.assignment.interval.ms': int(15000, 'The longest assignment interval that a group may set.', {
    min: 0
  }),
  'group.share.max.delivery.count.limit': int(
    DELIVERY_LIMIT_MAX,
    "The highest share.delivery.count.limit that a group may set. Kafka's default is 10; it allows up to 25.",
    { min: 5, max: DELIVERY_LIMIT_MAX }
  ),
  'group.share.max.heartbeat.interval.ms': int(15000, 'The longest heartbeat interval that a group may set.', {
    min: 1
  }),
  'group.share.max.partition.max.record.locks': int(
    4000,
    'The highest share.partition.max.record.locks that a group may set.',
    {
      min: 2000,
      max: 10000
    }
  ),
  'group.share.max.record.lock.duration.ms': int(60000, 'The longest record lock that a group may set.', {
    min: 30000,
    max: 3600000
  }),
  'group.share.max.session.timeout.ms': int(60000, 'The longest session timeout that a group may set.', { min: 1 }),
  'group.share.max.share.sessions': int(2000, 'The maximum number of share sessions.', { min: 1 }),
  'group.share.max.size': int(200, 'The maximum number of members of a group.', { min: 1, max: 1000 }),
  'group.share.min.assignment.interval.ms': int(0, 'The shortest assignment interval that a group may set.', {
    min: 0
  }),
  'group.share.min.delivery.count.limit': int(
    1,
    "The lowest share.delivery.count.limit that a group may set. Kafka's default is 2; it does not allow 1.",
    { min: 1, max: 5 }
  ),
  'group.share.min.heartbeat.interval.ms': int(5000, 'The shortest heartbeat interval that a group may set.', {
    min: 1
  }),
  'group.share.min.partition.max.record.locks': int(
    100,
    'The lowest share.partition.max.record.locks that a group may set.',
    {
      min: 100,
      max: 2000
    }
  ),
  'group.share.min.record.lock.duration.ms': int(15000, 'The shortest record lock that a group may set.', {
    min: 1000,
    max: 30000
  }),
  'group.share.min.session.timeout.ms': int(45000, 'The shortest session timeout that a group may set.', { min: 1 }),
  'group.share.partition.max.record.locks': int(2000, 'The maximum number of locked records in one partition.', {
    min: 100,
    max: 10000
  }),
  'group.share.persister.class.name': text(
    'org.apache.kafka.server.share.persister.DefaultStatePersister',
    'The class that stores the state of share groups.',
    { internal: true, ignored: LATER.jvm }
  ),
  'group.share.record.lock.duration.ms': int(30000, 'How long a delivered record stays locked.', {
    min: 1000,
    max: 3600000
  }),
  'group.share.session.timeout.ms': int(45000, 'A member is removed if it sends no heartbeat for this long.', {
    min: 1
  }),
  'share.coordinator.append.linger.ms': int(
    -1,
    'How long the coordinator collects records before it writes them; -1: chosen automatically.',
    {
      min: -1,
      ignored: 'records are written without a delay'
    }
  ),
  'share.coordinator.cached.buffer.max.bytes': int(
    1048588,
    'The maximum size of a write buffer that the coordinator keeps for reuse.',
    {
      update: 'cluster-wide',
      min: 524288,
      ignored: 'buffers are not kept between writes'
    }
  ),
  'share.coordinator.cold.partition.snapshot.interval.ms': int(
    300000,
    'How often the coordinator writes a snapshot of each idle share partition.',
    { min: 1, internal: true }
  ),
  'share.coordinator.load.buffer.size': int(
    5242880,
    'The number of bytes in one read while the coordinator loads its state.',
    {
      min: 1,
      ignored: 'the size of reads is chosen automatically'
    }
  ),
  'share.coordinator.snapshot.update.records.per.snapshot': int(
    500,
    "The number of updates between two snapshots of one partition's state.",
    { min: 0, max: 500 }
  ),
  'share.coordinator.state.topic.compression.codec': int(0, 'The compression of the state topic, as a number.', {
    ignored: 'the records are small, and old ones are deleted'
  }),
  'share.coordinator.state.topic.min.isr': short(
    2,
    'The min.insync.replicas of the state topic. Unless set, 1 below three replicas.',
    { min: 1 }
  ),
  'share.coordinator.state.topic.num.partitions': int(50, 'Partitions of the state topic.', { min: 1 }),
  'share.coordinator.state.topic.prune.interval.ms': int(300000, 'How often old state is deleted.', {
    min: 1,
    internal: true
  }),
  'share.coordinator.state.topic.replication.factor': short(3, 'Replicas of the state topic.', { min: 1 }),
  'share.coordinator.state.topic.segment.bytes': int(104857600, 'Size of a segment of the state topic.', { min: 1 }),
  'share.coordinator.threads': int(1, 'Threads of the share coordinator.', { min: 1, ignored: LATER.threads }),
  'share.coordinator.write.timeout.ms': int(5000, 'Timeout for writing the state of a share group.', { min: 1 }),
  'share.fetch.purgatory.purge.interval.requests': int(
    1000,
    'The purge interval of the share fetch purgatory, in requests.',
    { ignored: 'a request is removed as soon as it completes' }
  )
}
