// Classic consumer groups, and the offsets that groups commit. Names, types, defaults and bounds are Kafka's.
import { int, LATER, list, long, short } from './setting.ts'

export const groupsSettings = {
  'group.min.session.timeout.ms': int(6000, 'The shortest session timeout that a member may request.'),
  'group.max.session.timeout.ms': int(1800000, 'The longest session timeout that a member may request.'),
  'group.initial.rebalance.delay.ms': int(
    3000,
    'How long an empty group waits for more members before its first rebalance.'
  ),
  'group.max.size': int(2147483647, 'The maximum number of members of a group.', { min: 1 }),
  'group.coordinator.append.linger.ms': int(
    -1,
    'How long the coordinator collects records before it writes them; -1: chosen automatically.',
    { min: -1, ignored: 'records are written without a delay' }
  ),
  'group.coordinator.threads': int(4, 'Threads of the group coordinator.', { min: 1, ignored: LATER.threads }),
  'group.coordinator.background.threads': int(2, 'Threads of the group coordinator for long jobs.', {
    min: 1,
    ignored: LATER.threads
  }),
  'group.coordinator.cached.buffer.max.bytes': int(
    1048588,
    'The maximum size of a write buffer that the coordinator keeps for reuse.',
    {
      update: 'cluster-wide',
      min: 524288,
      ignored: 'buffers are not kept between writes'
    }
  ),
  'group.coordinator.rebalance.protocols': list('classic,consumer,streams', 'The supported group protocols.', {
    oneOf: ['consumer', 'classic', 'share', 'streams']
  }),
  'offset.metadata.max.bytes': int(
    4096,
    'The maximum length of the metadata text that a client can commit with an offset.'
  ),
  'offsets.commit.timeout.ms': int(5000, 'A commit fails if it is not replicated within this time.', { min: 1 }),
  'offsets.load.buffer.size': int(5242880, 'The number of bytes in one read while the coordinator loads offsets.', {
    min: 1,
    ignored: 'the size of reads is chosen automatically'
  }),
  'offsets.retention.check.interval.ms': long(600000, 'How often expired offsets are deleted.', { min: 1 }),
  'offsets.retention.minutes': int(
    10080,
    'If set, offsets are deleted this long after their last commit or reader. Otherwise they are then idle, and deleted only to free memory.',
    { min: 1 }
  ),
  'offsets.topic.compression.codec': int(
    0,
    'The compression of the offsets topic: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.',
    { min: 0, max: 4, ignored: 'commits are small, and compaction keeps only the newest ones' }
  ),
  'offsets.topic.num.partitions': int(50, 'The number of partitions with which the offsets topic is created.', {
    min: 1
  }),
  'offsets.topic.replication.factor': short(3, 'Replicas of the offsets topic, at most one on each machine.', {
    min: 1
  }),
  'offsets.topic.segment.bytes': int(104857600, 'Size of a segment of the offsets topic.', { min: 1 })
}
