// Listeners, sockets, and limits for clients. Names, types, defaults and bounds are Kafka's.
import { int, LATER, list, long, text } from './setting.ts'

export const connectionsSettings = {
  listeners: list(
    'PLAINTEXT://:9092',
    'Where to listen: NAME://host:port, comma-separated. An empty host means all addresses, including IPv6; port 0 means any free port.'
  ),
  'moldau.second.port': int(null, 'An additional port for the first listener. It is opened only if it is free.', {
    min: 1,
    max: 65535,
    internal: true
  }),
  'advertised.listeners': list(
    null,
    "The addresses that clients use and, in a cluster, the other brokers; default: those of listeners. If an address has no host, a single node returns the address to which the client has connected, and a node of a cluster returns this machine's host name. If clients or brokers cannot resolve that name, set a host."
  ),
  'listener.security.protocol.map': text(
    'SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT',
    'The security protocol of each listener name.'
  ),
  'controller.listener.names': list(
    '',
    'The listeners that serve controllers; they are not advertised to clients. Kafka always requires this setting. moldau requires it only in a cluster of several nodes. On a broker-only node, it specifies the listener to which it connects.'
  ),
  'inter.broker.listener.name': text(
    null,
    'The listener for traffic between brokers; default: the first listener whose protocol is security.inter.broker.protocol.'
  ),
  'early.start.listeners': list(null, 'Listeners that open before the node has joined its cluster.', {
    ignored: 'moldau opens all listeners at the same time'
  }),
  'socket.listen.backlog.size': int(50, 'How many connections may wait to be accepted.', {
    min: 1,
    ignored: '1024 connections may wait'
  }),
  'socket.request.max.bytes': int(104857600, 'The maximum size of a request; a larger one closes its connection.', {
    min: 1
  }),
  'socket.receive.buffer.bytes': int(102400, "SO_RCVBUF of server sockets, -1 for the system's default.", {
    ignored: 'Node.js has no API to set this buffer size; the operating system chooses it'
  }),
  'socket.send.buffer.bytes': int(102400, "SO_SNDBUF of server sockets, -1 for the system's default.", {
    ignored: 'Node.js has no API to set this buffer size; the operating system chooses it'
  }),
  'connections.max.idle.ms': long(600000, 'A connection is closed if no request arrives on it for this long.'),
  'max.connections': int(
    2147483647,
    'The maximum number of open connections. Additional connections of clients are closed; nodes and moldau doctor have a reserve. With a heap below 1 GiB, the default is one connection per 64 KiB of heap.',
    {
      update: 'cluster-wide',
      min: 0
    }
  ),
  'max.connections.per.ip': int(2147483647, 'The maximum number of open connections from one address.', {
    update: 'cluster-wide',
    min: 0
  }),
  'max.connections.per.ip.overrides': text(
    '',
    'Values that replace max.connections.per.ip for certain addresses: host:count, comma-separated.',
    {
      pattern: { like: /^(\s*[^\s,]+:\d+\s*(,\s*[^\s,]+:\d+\s*)*)?$/, says: 'host:count,host:count,...' },
      update: 'cluster-wide'
    }
  ),
  'max.connection.creation.rate': int(2147483647, 'The maximum number of new connections per second.', {
    update: 'cluster-wide',
    min: 0
  }),
  'queued.max.requests': int(500, 'The maximum number of requests that wait for a request thread.', {
    min: 1,
    ignored: LATER.threads
  }),
  'queued.max.request.bytes': long(
    -1,
    'The maximum total size of the requests that were received but not completed yet, in bytes; -1: no limit.',
    { ignored: 'moldau.memory.bytes limits responses too' }
  ),
  'num.network.threads': int(3, 'Threads that read and write sockets.', {
    update: 'cluster-wide',
    min: 1,
    ignored: LATER.threads
  }),
  'num.io.threads': int(8, 'Threads that handle requests.', {
    update: 'cluster-wide',
    min: 1,
    ignored: LATER.threads
  }),
  'background.threads': int(10, 'Threads for small jobs.', { update: 'cluster-wide', min: 1, ignored: LATER.threads }),
  'request.timeout.ms': int(
    30000,
    'The timeout for requests from this broker to the active controller. It applies to requests of the broker itself (ISR changes, producer ids, new topics) and to forwarded client requests.'
  ),
  'socket.connection.setup.timeout.ms': long(
    10000,
    'The first timeout for a connection to another broker. It grows with each failure.',
    {
      ignored: 'the timeout of a request includes the time to connect'
    }
  ),
  'socket.connection.setup.timeout.max.ms': long(30000, 'The maximum timeout for a connection to another broker.', {
    ignored: 'the timeout of a request includes the time to connect'
  }),
  'connections.max.reauth.ms': long(0, 'A SASL connection must authenticate again within this time; 0: no limit.'),
  'connection.failed.authentication.delay.ms': int(
    100,
    'If the authentication of a connection fails, the connection is closed after this time.',
    { min: 0 }
  ),
  'fetch.max.bytes': int(57671680, 'The maximum size of a Fetch response, whatever the client asks for.', {
    min: 1024
  }),
  'max.incremental.fetch.session.cache.slots': int(1000, 'The maximum number of fetch sessions (KIP-227).', {
    min: 0
  }),
  'max.request.partition.size.limit': int(
    2000,
    'The maximum number of partitions in one DescribeTopicPartitions response.',
    { min: 1 }
  ),
  'fetch.purgatory.purge.interval.requests': int(1000, 'The purge interval of the fetch purgatory, in requests.', {
    ignored: 'a waiting request is removed as soon as it completes'
  }),
  'producer.purgatory.purge.interval.requests': int(1000, 'The purge interval of the produce purgatory, in requests.', {
    ignored: 'a waiting request is removed as soon as it completes'
  }),
  'delete.records.purgatory.purge.interval.requests': int(
    1,
    'The purge interval of the DeleteRecords purgatory, in requests.',
    {
      ignored: 'a waiting request is removed as soon as it completes'
    }
  ),
  'telemetry.max.bytes': int(1048576, 'The maximum size of a telemetry push (KIP-714), after compression.', { min: 1 })
}
