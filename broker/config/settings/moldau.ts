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
    'With group-commit, a write counts as durable when it is synced to disk. With page-cache, it counts as durable when it is written to the file, as in Kafka.'
  ),
  'moldau.log.journal.bytes': long(
    67108864,
    'The size of the journal in each log directory, at most one hundredth of the disk. With group-commit, one sync of the journal makes the small appends of all partitions durable. 0: each partition syncs its own file.',
    { min: 0, max: 1073741824 }
  ),
  'moldau.log.blocking.syncs': boolean(
    true,
    'Whether a node with one directory syncs its journal without a thread while the syncs take less than a millisecond. This saves processor time, but if the disk hangs in such a sync, the node answers nothing until the sync has ended.'
  ),
  'moldau.log.check.reads': boolean(
    true,
    'Whether the batches that are read from the disk are checked before they are sent. Without this check, reads of old records need less processor time, but damaged records reach clients that compare no checksums, such as kafkajs.',
    { update: 'cluster-wide' }
  ),
  'moldau.log.scrub.bytes.per.second': long(
    4194304,
    'How fast a broker reads all its logs in the background to find damage. 0 turns this scrub off.',
    { min: 65536, or: 0, update: 'cluster-wide' }
  ),
  'moldau.log.scrub.interval.ms': long(
    604800000,
    'The longest time between the beginnings of two rounds of the scrub, if its rate allows. Small logs are read more often: the scrub works for a hundredth of the time, and rests for a minute at least.',
    { min: 1000, update: 'cluster-wide' }
  ),
  'moldau.deleted.topics.retention.ms': long(
    86400000,
    "How long a deleted topic stays on the disks, so that 'moldau topic undelete' can bring it back. It goes earlier if a disk gets short. 0: deleted topics are not kept.",
    { min: 0, max: 315360000000, update: 'cluster-wide' }
  ),
  'moldau.deleted.topics.max': int(
    1000,
    'How many deleted topics are kept. Beyond this, those that were deleted first go.',
    { min: 1, max: 5000, update: 'cluster-wide' }
  ),
  'moldau.log.give.up.damaged': list(
    '',
    'Damaged ranges whose records are given up if no good copy is found, each as TOPIC:PARTITION@FIRST-LAST/ID, with the first 8 characters of the topic id. Readers then skip these offsets.',
    { update: 'cluster-wide' }
  ),
  'moldau.mirror.refresh.interval.ms': int(
    2000,
    'How often a mirror asks its source for topics, settings, ACLs and the offsets of groups. A large source is asked less often.',
    { min: 10, update: 'cluster-wide' }
  ),
  'moldau.mirror.secret': password(
    'Encrypts the credentials of mirrors in the metadata log. It must be the same on all brokers. Without it, whoever can read that log can recover them.'
  ),
  'moldau.check.compressed.batches': boolean(
    true,
    'Whether compressed batches of clients are decompressed and checked. Without this check, the broker needs less processor time, but it accepts damaged batches that consumers cannot read.',
    { update: 'cluster-wide' }
  ),
  'moldau.decompressed.batch.max.bytes': int(
    104857600,
    'The maximum size of a batch of a client after decompression. The default is at most 1/16 of the memory of the process.',
    { min: 1048576, max: 104857600 }
  ),
  'moldau.disk.reserve.bytes': long(
    -1,
    'Clients may not append records while the disk has fewer free bytes than this; -1: one hundredth of the disk, at most 256 MiB.',
    { min: -1 }
  ),
  'moldau.group.rebalance.heartbeat.interval.ms': int(
    100,
    'The heartbeat interval while a member of a consumer, share or streams group waits for partitions. For a minute after a member has left, the remaining members use five times this value. 0: always the usual interval, as in Kafka.',
    { min: 0, update: 'cluster-wide' }
  ),
  'moldau.tail.cache.bytes': long(
    67108864,
    'The maximum memory for the newest records of all partitions. The default is at most 1/16 of the memory of the process.',
    { min: 0 }
  ),
  'moldau.brokers': text(
    '1',
    'The number of broker processes that moldau start runs on this machine; auto: one for each core. Limits on memory apply to each process.',
    { pattern: { like: /^(auto|[1-9]|[12]\d|3[0-2])$/, says: 'auto, or a number from 1 to 32' } }
  ),
  'moldau.kafkajs.workarounds.enable': boolean(
    true,
    'Whether the broker keeps kafkajs from losing and skipping records when leaders move: it forwards the requests of kafkajs, and sends these clients to the other brokers before it stops. Give all brokers the same value.'
  ),
  'moldau.sendfile': boolean(
    true,
    'Whether large fetches of consumers go from the page cache to the socket without a copy, and small reads from the page cache skip the thread pool. This needs 64-bit Linux, and for Fetch a listener without TLS.',
    { update: 'cluster-wide' }
  ),
  'moldau.memory.bytes': long(
    268435456,
    'The maximum memory for the newest records and for all requests and responses that the broker is processing. The default is at most 1/4 of the memory of the process.',
    { min: 0 }
  ),
  'moldau.heap.bytes': long(
    -1,
    'The size of the JavaScript heap from which the limits on clients are derived. -1: the heap limit of Node.js, but at most half of the memory of the process.',
    { min: 1048576, or: -1 }
  ),
  'moldau.transactions.memory.bytes': long(
    268435456,
    'The maximum memory for transactional ids and their open transactions on one broker. An id takes 240 bytes and two more bytes for each character. New ids are refused when 90% of this memory is used. The default is at most 1/16 of the heap.',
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
    'Whether a directory that was secured may be served without authentication. After one start with this setting, the directory counts as open.'
  ),
  'moldau.topics': text(
    '',
    'Topics that the broker creates when it starts, separated by commas. Each has the form NAME:PARTITIONS:REPLICAS:POLICY:SETTING=VALUE, where only the name is required. Example: orders:3, payments:6:compact,delete:retention.ms=7d. Other values with commas or colons go in square brackets. A topic whose name is a number needs a colon or a line of its own. Existing topics are not changed.'
  ),
  'moldau.topics.file': text(null, 'A file with further topics in the form of moldau.topics, one on each line.'),
  'moldau.http.listener': text('off', 'The address of /livez, /readyz and /metrics: host:port, or off.', {
    pattern: { like: /^(off|\[[\da-fA-F:.]+\]:\d+|[^\s:]*:\d+)$/, says: 'host:port or off' }
  }),
  'moldau.http.max.connections': int(
    1024,
    'The maximum number of connections to moldau.http.listener; fewer if the process has little memory or few file descriptors. A further connection replaces the longest idle one of the address that has the most.',
    { min: 1 }
  ),
  'moldau.http.tls.listener': text(
    null,
    'The name of an SSL or SASL_SSL listener. If set, moldau.http.listener serves HTTPS with the certificate and the TLS settings of that listener.'
  ),
  'moldau.console': word(
    'auto',
    ['auto', 'on', 'off'],
    'Whether the browser console and its API (/api) are available at moldau.http.listener. Callers log in as on the listeners for clients, and have the same permissions. On a broker without security, everyone who can reach that address can read and change everything. auto: available only if moldau.http.listener is a loopback address.'
  ),
  'moldau.console.hosts': list(
    '',
    'Further host names under which browsers may open the console, for example the name of a proxy. localhost, the host of moldau.http.listener, and the address of this machine are always allowed.'
  ),
  'moldau.console.schema.registry.url': password(
    "The URLs of a schema registry that the console uses instead of the broker's own, separated by commas. Hidden like a password, because a URL may contain a login."
  ),
  'moldau.console.schema.registry.basic.auth.user.info': password(
    'USER:PASSWORD for the registry at moldau.console.schema.registry.url.'
  ),
  'moldau.console.schema.registry.bearer.auth.token': password(
    'A token for the registry at moldau.console.schema.registry.url.'
  ),
  'moldau.console.schema.registry.ssl.truststore.location': text(
    null,
    'A PEM file with the certificate authority of the registry at moldau.console.schema.registry.url. By default, the public authorities are trusted.'
  ),
  'moldau.log.level': word(
    'info',
    ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'],
    'The lowest level of log lines that are written.',
    { update: 'per-broker' }
  )
}
