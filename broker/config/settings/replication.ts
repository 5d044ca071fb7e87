// Replicas, elections, and connections between brokers. Names, types, defaults and bounds are Kafka's.
import { boolean, int, list, long, NEVER, text, word } from './setting.ts'

const RACK_AWARE_SELECTOR = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

/** Whether this value of replica.selector.class makes leaders redirect consumers to followers. */
export function selectsReplicas(selector: string | null): boolean {
  return selector === RACK_AWARE_SELECTOR
}

export const replicationSettings = {
  'min.insync.replicas': int(
    1,
    'The replicas that must have a record before acks=all is answered. Unless this is set, 2 for partitions with three or more replicas. The cluster has one value (KIP-966), which a starting node raises to its own. To lower it: moldau config set broker min.insync.replicas=N.',
    { update: 'cluster-wide', min: 1 }
  ),
  'unclean.leader.election.enable': boolean(
    false,
    'Whether a replica that may lack acknowledged records can become the leader.',
    {
      update: 'cluster-wide'
    }
  ),
  'unclean.leader.election.interval.ms': long(
    300000,
    'How often the controller checks whether partitions need an unclean election.',
    {
      min: 1,
      internal: true
    }
  ),
  'replica.high.watermark.checkpoint.interval.ms': long(5000, 'How often high watermarks are written to the disk.'),
  'replica.lag.time.max.ms': long(
    30000,
    'A follower is removed from the in-sync replicas if it has not caught up for this long.'
  ),
  'moldau.progress.timeout.ms': int(
    1500,
    'A broker is marked as degraded if its disk, or a network link to it, does not respond for this long while the other brokers are healthy. A degraded broker transfers partition leadership and leaves the in-sync replicas. 0 disables this detection, including that of slow disks.',
    { min: 0, update: 'cluster-wide' }
  ),
  'moldau.replica.fetch.continued': word(
    'slow-disk',
    ['slow-disk', 'always', 'never'],
    'When a follower continues to fetch records while it fsyncs earlier ones. This lowers produce latency, but costs CPU time. With slow-disk, it does so while fsyncs take about a millisecond or more. The value always also helps with fast disks and high network latency between brokers.',
    { update: 'cluster-wide' }
  ),
  'replica.fetch.backoff.ms': int(1000, 'How long a follower waits after a failed fetch.', {
    min: 0
  }),
  'replica.fetch.max.bytes': int(
    1048576,
    'The maximum number of bytes that a follower fetches from one partition at a time.',
    {
      min: 0
    }
  ),
  'replica.fetch.min.bytes': int(
    1,
    "The leader responds to a follower's fetch when it has at least this many new bytes."
  ),
  'replica.fetch.response.max.bytes': int(
    10485760,
    "The maximum number of bytes in the response to a follower's fetch.",
    {
      min: 0
    }
  ),
  'replica.fetch.wait.max.ms': int(500, "How long a follower's fetch may wait for new records."),
  'replica.socket.receive.buffer.bytes': int(65536, "SO_RCVBUF of a follower's socket.", {
    ignored: 'Node.js has no API to set this buffer size; the operating system chooses it'
  }),
  'replica.socket.timeout.ms': int(30000, "Timeout of a follower's request."),
  'replica.selector.class': text(
    null,
    `With ${RACK_AWARE_SELECTOR}, a consumer reads from an in-sync replica whose broker.rack equals the client.rack of the consumer. With any other value, consumers read from the leader.`
  ),
  'moldau.machine': text(
    null,
    'The name of the machine on which this broker runs. Replicas of a partition share a machine only if there are fewer machines than replicas. A broker without this setting counts as a machine of its own.',
    { pattern: { like: /^\S{1,255}$/, says: 'a name of at most 255 characters without blanks' } }
  ),
  'moldau.applied.users': list('', 'The users that moldau apply has added. The command sets this value.', {
    update: 'cluster-wide'
  }),
  'moldau.applied.principals': list(
    '',
    'The principals whose ACLs moldau apply manages. The command sets this value.',
    {
      update: 'cluster-wide'
    }
  ),
  'moldau.ready.when.in.sync': boolean(
    false,
    'Whether /readyz of a starting broker also waits until its replicas are in sync and the other brokers have reached it. A rolling restart can then continue as soon as the broker is ready.'
  ),
  'moldau.balance.run': text(
    null,
    'The id of the running balance, drain or replace command of moldau cluster, which sets this value.',
    {
      update: 'cluster-wide'
    }
  ),
  'moldau.balance.partitions': list(
    '',
    'The partitions that a moldau cluster command is moving, as topic:partition. The command sets this value.',
    {
      update: 'cluster-wide'
    }
  ),
  'moldau.balance.cordoned': list(
    '',
    'The brokers that a running moldau cluster command has cordoned, each with its earlier cordoned.log.dirs. The command sets this value.',
    { update: 'cluster-wide' }
  ),
  'moldau.balance.rate': long(
    NEVER,
    'The limit, in bytes per second, on what each broker sends and on what it fetches for the new replicas of moldau.balance.partitions. The moldau cluster commands set this value.',
    { update: 'cluster-wide', min: 0 }
  ),
  'num.replica.fetchers': int(
    1,
    'The number of connections from a follower to each leader. The partition number selects the connection. ' +
      'A change applies only to partitions that the broker begins to follow afterwards.',
    { update: 'cluster-wide', min: 1 }
  ),
  'auto.leader.rebalance.enable': boolean(true, 'Whether leaderships are moved back to the preferred replicas.'),
  'leader.imbalance.check.interval.seconds': long(
    300,
    'How often leaderships are moved back to the preferred replicas.',
    {
      min: 1
    }
  ),
  'controller.socket.timeout.ms': int(30000, 'Timeout of requests between broker and controller.', {
    ignored: 'request.timeout.ms and broker.session.timeout.ms limit requests to the controller'
  })
}
