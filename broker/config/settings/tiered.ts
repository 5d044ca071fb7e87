// Tiered storage (KIP-405). Names, types, defaults and bounds are Kafka's.
import { boolean, double, ignoredRows, int, LATER, long, NEVER, text } from './setting.ts'

export const tieredSettings = ignoredRows(LATER.tiered, {
  'remote.fetch.max.wait.ms': int(500, 'How long a fetch may wait for remote data.', {
    update: 'cluster-wide',
    min: 1
  }),
  'remote.list.offsets.request.timeout.ms': long(30000, 'Timeout of ListOffsets requests that need remote data.', {
    update: 'cluster-wide',
    min: 1
  }),
  'remote.log.index.file.cache.total.size.bytes': long(
    1073741824,
    'The size of the cache for remote indexes, in bytes.',
    {
      update: 'cluster-wide',
      min: 1
    }
  ),
  'remote.log.index.file.cache.ttl.ms': long(900000, 'How long remote indexes stay cached.', {
    min: -1,
    internal: true
  }),
  'remote.log.manager.copier.thread.pool.size': int(10, 'Threads that copy segments to remote storage.', {
    update: 'cluster-wide',
    min: 1
  }),
  'remote.log.manager.copy.max.bytes.per.second': long(
    NEVER,
    'The maximum number of bytes per second that are copied to remote storage.',
    {
      update: 'cluster-wide',
      min: 1
    }
  ),
  'remote.log.manager.copy.quota.window.num': int(11, 'The number of samples from which the copy rate is computed.', {
    min: 1
  }),
  'remote.log.manager.copy.quota.window.size.seconds': int(1, 'The time span of one sample of the copy rate.', {
    min: 1
  }),
  'remote.log.manager.expiration.thread.pool.size': int(10, 'Threads that delete remote segments.', {
    update: 'cluster-wide',
    min: 1
  }),
  'remote.log.manager.fetch.max.bytes.per.second': long(
    NEVER,
    'The maximum number of bytes per second that are fetched from remote storage.',
    {
      update: 'cluster-wide',
      min: 1
    }
  ),
  'remote.log.manager.fetch.quota.window.num': int(11, 'The number of samples from which the fetch rate is computed.', {
    min: 1
  }),
  'remote.log.manager.fetch.quota.window.size.seconds': int(1, 'The time span of one sample of the fetch rate.', {
    min: 1
  }),
  'remote.log.manager.follower.thread.pool.size': int(
    2,
    'Threads for the remote storage tasks of the follower replicas on this broker.',
    {
      update: 'cluster-wide',
      min: 1
    }
  ),
  'remote.log.manager.task.interval.ms': long(
    30000,
    'How often the broker checks which segments must be copied or deleted.',
    { min: 1 }
  ),
  'remote.log.manager.task.retry.backoff.max.ms': long(30000, 'The maximum wait before a failed task is repeated.', {
    min: 1,
    internal: true
  }),
  'remote.log.manager.task.retry.backoff.ms': long(500, 'The wait after the first failure of a task.', {
    min: 1,
    internal: true
  }),
  'remote.log.manager.task.retry.jitter': double(
    '0.2',
    'The random part of the wait before a failed task is repeated.',
    {
      min: 0,
      max: 0.5,
      internal: true
    }
  ),
  'remote.log.manager.thread.pool.size': int(2, 'Threads that schedule tasks.', { min: 1 }),
  'remote.log.metadata.custom.metadata.max.bytes': int(
    128,
    'The maximum size of the data that a plug-in stores with a remote segment, in bytes.',
    {
      min: 0
    }
  ),
  'remote.log.metadata.manager.class.name': text(
    'org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager',
    'The class that stores the metadata of remote segments.'
  ),
  'remote.log.metadata.manager.class.path': text(null, 'The class path for remote.log.metadata.manager.class.name.'),
  'remote.log.metadata.manager.impl.prefix': text(
    'rlmm.config.',
    'Settings with this prefix are for the class in remote.log.metadata.manager.class.name.'
  ),
  'remote.log.metadata.manager.listener.name': text(
    null,
    'The listener that the class in remote.log.metadata.manager.class.name connects to.'
  ),
  'remote.log.reader.max.pending.tasks': int(
    100,
    'The maximum number of reads of remote data that wait for a thread.',
    { min: 1 }
  ),
  'remote.log.reader.threads': int(10, 'Threads that read remote data.', { update: 'cluster-wide', min: 1 }),
  'remote.log.storage.manager.class.name': text(null, 'The class that stores remote segments.'),
  'remote.log.storage.manager.class.path': text(null, 'The class path for remote.log.storage.manager.class.name.'),
  'remote.log.storage.manager.impl.prefix': text(
    'rsm.config.',
    'Settings with this prefix are for the class in remote.log.storage.manager.class.name.'
  ),
  'remote.log.storage.system.enable': boolean(false, 'Whether tiered storage is enabled.')
})
