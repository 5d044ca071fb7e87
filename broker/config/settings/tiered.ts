// Tiered storage (KIP-405). The names that do not begin with `moldau.` are Kafka's, with its types, defaults and bounds.
import { parseEndpoint, parseRegion, parseStoreUrl } from '../../../storage/store/address.ts'
import { boolean, double, ignoredRows, int, LATER, long, NEVER, password, text, word } from './setting.ts'

const LIVE = { update: 'cluster-wide' } as const

const storeSettings = {
  'moldau.remote.store': text(
    '',
    'The object store for tiered topics and for the backup of the cluster: s3://BUCKET/PREFIX or file:///DIRECTORY. An s3 URL takes the parameters endpoint, region, path-style and ca, which take precedence over the settings below.',
    { ...LIVE, parsed: { by: parseStoreUrl, says: 's3://BUCKET/PREFIX or file:///DIRECTORY' } }
  ),
  'moldau.remote.store.endpoint': text(
    '',
    "The URL of the S3 server. Default: the variable AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL, else Amazon's server for the region.",
    { ...LIVE, parsed: { by: parseEndpoint, says: 'https://HOST:PORT or http://HOST:PORT' } }
  ),
  'moldau.remote.store.region': text(
    '',
    'The region of the bucket. Default: the variable AWS_REGION or AWS_DEFAULT_REGION, else us-east-1.',
    { ...LIVE, parsed: { by: parseRegion, says: 'the name of a region' } }
  ),
  'moldau.remote.store.path.style': word(
    'auto',
    ['auto', 'true', 'false'],
    "Whether requests specify the bucket in the path instead of the host name. auto: in the path, except on Amazon's servers.",
    LIVE
  ),
  'moldau.remote.store.ssl.truststore.location': text(
    '',
    "A PEM file with the S3 server's certificate authority. Default: the variable AWS_CA_BUNDLE, else the public CAs.",
    LIVE
  ),
  'moldau.remote.store.access.key.id': password(
    "The access key for S3. Default: the variable AWS_ACCESS_KEY_ID, a profile with keys, web identity, or the container's endpoint, in this order.",
    LIVE
  ),
  'moldau.remote.store.secret.access.key': password('The secret of moldau.remote.store.access.key.id.', LIVE),
  'moldau.remote.store.session.token': password('The session token, if the access key is a temporary one.', LIVE),
  'moldau.remote.store.instance.metadata.enable': boolean(
    false,
    'Whether the metadata service of an EC2 instance is asked for credentials if there are no others.',
    LIVE
  ),
  'moldau.remote.store.encryption': word(
    'auto',
    ['auto', 'AES256', 'aws:kms', 'aws:kms:dsse'],
    "The server-side encryption that uploads ask for. auto: aws:kms if a key is configured, else the bucket's default.",
    LIVE
  ),
  'moldau.remote.store.encryption.key.id': text(
    '',
    'The id, ARN or alias of the KMS key for server-side encryption.',
    LIVE
  ),
  'moldau.remote.store.request.timeout.ms': int(
    60000,
    'The timeout of an object store request, including its body and all retries. An attempt is retried after a third of this time without progress.',
    { ...LIVE, min: 1 }
  ),
  'moldau.remote.upload.max.age.ms': long(
    3600000,
    'Records of tiered topics that have waited this long are uploaded, even if their segment is not full; -1: no limit. A longer remote.copy.lag.ms takes precedence. If this setting is set, the backup also writes a segment for non-tiered topics after this time, instead of after a day.',
    { ...LIVE, min: 1, or: -1 }
  ),
  'moldau.remote.backup.interval.ms': long(
    60000,
    'How often a backup snapshot of the cluster is saved to the object store, if anything has changed; -1: never.',
    { ...LIVE, min: 1, or: -1 }
  ),
  'moldau.remote.backup.history.ms': long(
    86400000,
    'How long the object store retains earlier backup snapshots, including records and topics that have since ' +
      'been deleted.',
    { ...LIVE, min: 0 }
  ),
  'moldau.remote.backup.enable': word(
    'auto',
    ['auto', 'true', 'false'],
    "The default of the topic setting. auto: all topics are backed up, but only tiered and compacted ones if moldau 0.3.0 has used the cluster's object store.",
    LIVE
  ),
  'moldau.remote.sweep.interval.ms': long(
    21600000,
    'How often the object store is searched for the objects that failed uploads and deletions have left behind.',
    { ...LIVE, min: 1 }
  ),
  'moldau.remote.cache.bytes': long(
    134217728,
    'The maximum memory for records, segment lists and indexes that were read from the object store. The default is at most 1/16 of the process memory.',
    {
      ...LIVE,
      min: 0
    }
  )
}

const kafkaSettings = {
  'remote.log.storage.system.enable': boolean(
    false,
    'Whether topics can be tiered. It is true if moldau.remote.store is set, unless this setting is set to false.'
  ),
  'remote.fetch.max.wait.ms': int(
    500,
    'A fetch that has no other records waits at least this long for the object store, even if it asks for a ' +
      'shorter wait.',
    { ...LIVE, min: 1 }
  ),
  'remote.list.offsets.request.timeout.ms': long(30000, 'Timeout of ListOffsets requests that need remote data.', {
    ...LIVE,
    min: 1
  }),
  'remote.log.index.file.cache.total.size.bytes': long(
    1073741824,
    'The maximum memory for segment lists and indexes from the object store. They also take at most 1/8 of ' +
      'moldau.remote.cache.bytes.',
    { ...LIVE, min: 1 }
  ),
  'remote.log.manager.copier.thread.pool.size': int(10, 'How many partitions a broker uploads at the same time.', {
    ...LIVE,
    min: 1
  }),
  'remote.log.manager.copy.max.bytes.per.second': long(
    NEVER,
    'The maximum number of bytes per second that are copied to remote storage.',
    { ...LIVE, min: 1 }
  ),
  'remote.log.manager.copy.quota.window.num': int(11, 'The number of samples from which the copy rate is computed.', {
    min: 1,
    ignored: 'uploads are paced evenly, so their rate needs no samples'
  }),
  'remote.log.manager.copy.quota.window.size.seconds': int(1, 'The time span of one sample of the copy rate.', {
    min: 1
  }),
  'remote.log.manager.expiration.thread.pool.size': int(
    10,
    'For how many partitions a broker deletes remote segments at the same time.',
    { ...LIVE, min: 1 }
  ),
  'remote.log.manager.fetch.max.bytes.per.second': long(
    NEVER,
    'The maximum number of bytes per second that are fetched from remote storage.',
    { ...LIVE, min: 1 }
  ),
  'remote.log.manager.fetch.quota.window.num': int(11, 'The number of samples from which the fetch rate is computed.', {
    min: 1
  }),
  'remote.log.manager.fetch.quota.window.size.seconds': int(1, 'The time span of one sample of the fetch rate.', {
    min: 1
  }),
  'remote.log.manager.task.interval.ms': long(
    30000,
    'How often the broker checks which segments must be copied or deleted.',
    { min: 1 }
  ),
  'remote.log.reader.max.pending.tasks': int(100, 'The maximum number of queued remote reads.', {
    min: 1
  }),
  'remote.log.reader.threads': int(10, 'How many reads of remote data run at the same time.', { ...LIVE, min: 1 }),
  'remote.log.index.file.cache.ttl.ms': long(900000, 'How long remote indexes stay cached.', {
    min: -1,
    internal: true,
    ignored: 'an index stays cached until its memory is needed'
  })
}

const threadSettings = ignoredRows(LATER.threads, {
  'remote.log.manager.follower.thread.pool.size': int(
    2,
    'Threads for the remote storage tasks of the follower replicas on this broker.',
    { ...LIVE, min: 1 }
  ),
  'remote.log.manager.thread.pool.size': int(2, 'Threads that schedule tasks.', { min: 1 })
})

const retrySettings = ignoredRows('a failed task is retried after remote.log.manager.task.interval.ms', {
  'remote.log.manager.task.retry.backoff.max.ms': long(30000, 'The maximum wait before a failed task is retried.', {
    min: 1,
    internal: true
  }),
  'remote.log.manager.task.retry.backoff.ms': long(500, 'The wait after the first failure of a task.', {
    min: 1,
    internal: true
  }),
  'remote.log.manager.task.retry.jitter': double(
    '0.2',
    'The random part of the wait before a failed task is retried.',
    { min: 0, max: 0.5, internal: true }
  )
})

const pluginSettings = ignoredRows('tiered storage needs no plug-in; moldau.remote.store specifies the object store', {
  'remote.log.metadata.custom.metadata.max.bytes': int(
    128,
    'The maximum size of the data that a plug-in stores with a remote segment, in bytes.',
    { min: 0 }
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
  'remote.log.storage.manager.class.name': text(null, 'The class that stores remote segments.'),
  'remote.log.storage.manager.class.path': text(null, 'The class path for remote.log.storage.manager.class.name.'),
  'remote.log.storage.manager.impl.prefix': text(
    'rsm.config.',
    'Settings with this prefix are for the class in remote.log.storage.manager.class.name.'
  )
})

export const tieredSettings = {
  ...storeSettings,
  ...kafkaSettings,
  ...threadSettings,
  ...retrySettings,
  ...pluginSettings
}
