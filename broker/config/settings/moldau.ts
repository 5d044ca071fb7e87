// Settings that exist only in moldau; their names begin with `moldau.`.
import { boolean, int, list, long, password, text, word } from './setting.ts'

/** Kafka takes any text for a cluster id. Spaces and backslashes would need escapes in meta.properties. */
export const CLUSTER_ID_FORM = {
  like: /^[!-[\]-~]{1,255}$/,
  says: "letters, digits and punctuation without \\, preferably 22 characters as in Kafka's ids"
}

export const ownSettings = {
  'moldau.log.flush.policy': word(
    'group-commit',
    ['group-commit', 'page-cache'],
    'With group-commit, a write counts as durable when it is fsynced to disk. With page-cache, it counts as durable when it is written to the file, as in Kafka.'
  ),
  'moldau.log.journal.bytes': long(
    536870912,
    'The maximum size of the journal (a write-ahead log shared by all partitions) in each log directory, at most 1% of the disk. It exceeds 64 MiB only under heavy load. With group-commit, one fsync of the journal makes the small appends of all partitions durable. 0: each partition fsyncs its own file.',
    { min: 0, max: 1073741824 }
  ),
  'moldau.log.blocking.syncs': boolean(
    true,
    'Whether a node with one log directory fsyncs its journal on the main thread while fsyncs take less than a millisecond. This saves CPU time, but if the disk stalls during such an fsync, the node does not respond until the fsync completes.'
  ),
  'moldau.log.check.reads': boolean(
    true,
    'Whether the batches that are read from the disk are checked before they are sent. Without this check, reads of old records need less CPU time, but corrupt records reach clients that compare no checksums, such as kafkajs.',
    { update: 'cluster-wide' }
  ),
  'moldau.log.scrub.bytes.per.second': long(
    4194304,
    'The rate limit of the scrub, a background task that reads all logs to detect corruption. 0 disables the scrub.',
    { min: 65536, or: 0, update: 'cluster-wide' }
  ),
  'moldau.log.scrub.interval.ms': long(
    604800000,
    "The maximum time between the starts of two scrub passes, if the scrub's rate limit allows. Small logs are checked more often: the scrub is active 1% of the time, and pauses for at least a minute between passes.",
    { min: 1000, update: 'cluster-wide' }
  ),
  'moldau.deleted.topics.retention.ms': long(
    86400000,
    "The retention period of a soft-deleted topic, during which 'moldau topic undelete' can recover it. The topic is removed from the disks earlier if disk space runs low. 0 disables soft delete.",
    { min: 0, max: 315360000000, update: 'cluster-wide' }
  ),
  'moldau.deleted.topics.max': int(
    1000,
    'The maximum number of soft-deleted topics. Above this limit, the topics that were deleted first are removed from the disks.',
    { min: 1, max: 5000, update: 'cluster-wide' }
  ),
  'moldau.log.give.up.damaged': list(
    '',
    'Corrupt offset ranges to discard if no intact copy is found. Each has the form TOPIC:PARTITION@FIRST-LAST/ID, where ID is the first 8 characters of the topic id. Consumers then skip these offsets.',
    { update: 'cluster-wide' }
  ),
  'moldau.mirror.refresh.interval.ms': int(
    2000,
    'How often a mirror polls its source cluster for topics, settings, ACLs and group offsets. A large source cluster is polled less often.',
    { min: 10, update: 'cluster-wide' }
  ),
  'moldau.mirror.secret': password(
    'Encrypts the credentials of mirrors in the metadata log. It must be the same on all brokers. Without it, whoever can read that log can recover them.'
  ),
  'moldau.check.compressed.batches': boolean(
    true,
    'Whether compressed batches of clients are decompressed and checked. Without this check, the broker needs less CPU time, but it accepts corrupt batches that consumers cannot read.',
    { update: 'cluster-wide' }
  ),
  'moldau.decompressed.batch.max.bytes': int(
    104857600,
    'The maximum size of a produced batch after decompression. The default is at most 1/16 of the process memory.',
    { min: 1048576, max: 104857600 }
  ),
  'moldau.disk.reserve.bytes': long(
    -1,
    'Clients may not append records while the disk has fewer free bytes than this; -1: 1% of the disk, at most 256 MiB.',
    { min: -1 }
  ),
  'moldau.disk.shared': boolean(
    false,
    'All brokers of the cluster use the same drive, so they do not probe it periodically to compare their disks. If it is not set, it is assumed when all have the same moldau.machine. moldau dev and the test kit set it.'
  ),
  'moldau.group.rebalance.heartbeat.interval.ms': int(
    100,
    'The heartbeat interval while a member of a consumer, share or streams group waits for partitions. For a minute after a member has left, the remaining members use five times this value. 0: always the usual interval, as in Kafka.',
    { min: 0, update: 'cluster-wide' }
  ),
  'moldau.tail.cache.bytes': long(
    67108864,
    'The maximum memory for the newest records of all partitions. The default is at most 1/16 of the process memory.',
    { min: 0 }
  ),
  'moldau.brokers': text(
    '1',
    'The number of broker processes that moldau start runs on this machine; auto: one for each core. Limits on memory apply to each process.',
    { pattern: { like: /^(auto|[1-9]|[12]\d|3[0-2])$/, says: 'auto, or a number from 1 to 32' } }
  ),
  'moldau.kafkajs.workarounds.enable': boolean(
    true,
    'Whether the broker prevents kafkajs from losing or skipping records when leaders change. A kafkajs producer writes to one broker, which forwards its records to their leaders. Brokers also redirect kafkajs clients to other brokers before a graceful shutdown. Use the same value on all brokers.'
  ),
  'moldau.sendfile': boolean(
    true,
    'Whether large consumer fetches use zero-copy transfer from the page cache to the socket, and small reads from the page cache skip the thread pool. This needs 64-bit Linux, and for Fetch a listener without TLS.',
    { update: 'cluster-wide' }
  ),
  'moldau.memory.bytes': long(
    268435456,
    'The maximum memory for the newest records and for all requests and responses that the broker is processing. The default is at most 1/4 of the process memory.',
    { min: 0 }
  ),
  'moldau.heap.bytes': long(
    -1,
    'The size of the JavaScript heap from which the limits on clients are derived. -1: the heap limit of Node.js, but at most half of the process memory.',
    { min: 1048576, or: -1 }
  ),
  'moldau.transactions.memory.bytes': long(
    268435456,
    'The maximum memory for transactional ids and their open transactions on one broker. An id takes 240 bytes and two more bytes for each character. New ids are rejected when 90% of this memory is used. The default is at most 1/16 of the heap.',
    { min: 0, update: 'cluster-wide' }
  ),
  'moldau.transaction.max.partitions': int(20000, 'The maximum number of partitions in one transaction.', {
    min: 1,
    update: 'cluster-wide'
  }),
  'moldau.cluster.id': text(null, 'The cluster id of a new data directory; default: a random one.', {
    pattern: CLUSTER_ID_FORM
  }),
  'moldau.allow.unsecured': boolean(
    false,
    'Whether a node may serve a directory, or restore a backup, without the authentication or the authorizer that protected it. A directory needs this for one start.'
  ),
  'moldau.topics': text(
    '',
    'Topics that the broker creates when it starts, separated by commas. Each has the form NAME:PARTITIONS:REPLICAS:POLICY:SETTING=VALUE, where only the name is required. Example: orders:3, payments:6:compact,delete:retention.ms=7d. Other values with commas or colons go in square brackets. A topic whose name is a number needs a colon or a line of its own. Existing topics are not changed.'
  ),
  'moldau.topics.file': text(null, 'A file with additional topics in the form of moldau.topics, one on each line.'),
  'moldau.http.listener': text('off', 'The address of /livez, /readyz and /metrics: host:port, or off.', {
    pattern: { like: /^(off|\[[\da-fA-F:.]+\]:\d+|[^\s:]*:\d+)$/, says: 'host:port or off' }
  }),
  'moldau.http.max.connections': int(
    1024,
    'The maximum number of connections to moldau.http.listener; fewer if the process has little memory or few file descriptors. At the limit, a new connection replaces the longest-idle connection of the address with the most connections.',
    { min: 1 }
  ),
  'moldau.http.tls.listener': text(
    null,
    'The name of an SSL or SASL_SSL listener. If set, moldau.http.listener serves only HTTPS, with the TLS settings of that listener.'
  ),
  'moldau.console': word(
    'auto',
    ['auto', 'on', 'off'],
    'Whether the browser console and its API (/api) are available at moldau.http.listener. Callers authenticate as on the client listeners, and have the same permissions. On a broker without security, everyone who can reach that address can read and change everything. auto: available only if moldau.http.listener is a loopback address.'
  ),
  'moldau.console.hosts': list(
    '',
    'Additional host names under which browsers may open the console, for example the name of a proxy. localhost, the host of moldau.http.listener, and the address of this machine are always allowed.'
  ),
  'moldau.console.schema.registry.url': password(
    "The URLs of a schema registry that the console uses instead of the broker's own, separated by commas. Hidden like a password, because a URL may contain credentials."
  ),
  'moldau.console.schema.registry.basic.auth.user.info': password(
    'USER:PASSWORD for the registry at moldau.console.schema.registry.url.'
  ),
  'moldau.console.schema.registry.bearer.auth.token': password(
    'A token for the registry at moldau.console.schema.registry.url.'
  ),
  'moldau.console.schema.registry.ssl.truststore.location': text(
    null,
    'A PEM file with the certificate authority of the registry at moldau.console.schema.registry.url. By default, the public CAs are trusted.'
  ),
  'moldau.log.level': word(
    'info',
    ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'],
    'The lowest level of log lines that are written.',
    { update: 'per-broker' }
  )
}
