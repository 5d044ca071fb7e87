// The identity and the roles of this node. Names, types, defaults and bounds are Kafka's.
import { DEFAULT_REPLICAS } from '../../../protocol/constants.ts'
import { boolean, className, int, LATER, list, long, NEVER, text } from './setting.ts'

const NO_POLICIES = 'there is no JVM, so the broker does not start if a policy is set'

export const nodeSettings = {
  'node.id': int(
    1,
    'The id of this node in its cluster. Kafka always requires this setting. moldau requires it only if the settings specify a controller on another node.',
    { min: 0 }
  ),
  'broker.id': int(-1, 'The older name of node.id.'),
  'broker.rack': text(null, 'The rack of this broker. Clients see it, and new replicas are spread over the racks.'),
  'process.roles': list(
    'broker,controller',
    'The roles of this node. A broker stores partitions and serves clients. A controller can vote in the metadata quorum. Kafka always requires this setting. In moldau, a node has both roles by default.',
    { oneOf: ['broker', 'controller'] }
  ),
  'broker.heartbeat.interval.ms': int(
    500,
    "How often a broker sends a heartbeat to the controller. Kafka's default is 2000; a shorter interval allows a shorter session timeout."
  ),
  'broker.session.timeout.ms': int(
    6000,
    "A broker is fenced if it sends no heartbeat for this long. Kafka's default is 9000; moldau needs less, because a broker sends twelve heartbeats in this time, and the controller notices immediately if the broker process exits."
  ),
  'initial.broker.registration.timeout.ms': int(
    60000,
    'How long a starting broker tries to register before it gives up.',
    { ignored: 'a starting broker retries until it is stopped' }
  ),
  'controlled.shutdown.enable': boolean(
    true,
    'Whether a broker transfers partition leadership to other brokers before it shuts down.',
    {
      ignored: 'a broker always transfers leadership during a graceful shutdown'
    }
  ),
  'server.max.startup.time.ms': long(NEVER, 'A start that takes longer than this fails.', {
    min: 0,
    internal: true,
    ignored: 'broker startup has no timeout'
  }),
  'auto.create.topics.enable': boolean(true, 'Create a topic when a client asks for one that does not exist.'),
  'delete.topic.enable': boolean(true, 'Whether topics can be deleted.'),
  'num.partitions': int(1, 'The number of partitions of a new topic if the request does not specify it.', { min: 1 }),
  'default.replication.factor': int(
    DEFAULT_REPLICAS,
    "The replicas of a new topic if the request names none. Unless set, capped at the number of machines, also of those that join later. Kafka's default is 1; one lost disk then loses records."
  ),
  'create.topic.policy.class.name': className(null, 'A Java class that can reject new topics.', {
    ignored: NO_POLICIES
  }),
  'alter.config.policy.class.name': className(null, 'A Java class that can reject changes of settings.', {
    ignored: NO_POLICIES
  }),
  'config.providers': list(
    '',
    'Names of providers that replace placeholders in the settings at the start. config.providers.NAME.class must be FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider of Kafka.',
    {
      update: 'cluster-wide'
    }
  ),
  'kafka.metrics.polling.interval.secs': int(10, "How often Kafka's own reporters poll.", {
    min: 1,
    ignored: LATER.jvm
  }),
  'kafka.metrics.reporters': list('', 'Java classes that report metrics.', { ignored: LATER.jvm }),
  'metric.reporters': list('org.apache.kafka.common.metrics.JmxReporter', 'Java classes that report metrics.', {
    update: 'cluster-wide',
    ignored: LATER.jvm
  }),
  'metrics.num.samples': int(2, 'The number of samples from which a metric is computed.', {
    min: 1,
    ignored: LATER.metrics
  }),
  'metrics.recording.level': text('INFO', 'The highest level of metrics that are recorded.', {
    ignored: LATER.metrics
  }),
  'metrics.sample.window.ms': long(30000, 'The time span of one sample of a metric.', {
    min: 1,
    ignored: LATER.metrics
  }),
  'unstable.api.versions.enable': boolean(false, 'Whether clients may use API versions that are not final yet.', {
    internal: true,
    ignored: 'there are none here'
  }),
  'unstable.feature.versions.enable': boolean(false, 'Whether feature levels that are not final yet may be used.', {
    internal: true,
    ignored: 'there are none here'
  }),
  'client.quota.callback.class': className(null, 'A Java class that determines the quotas of clients.', {
    ignored: LATER.jvm
  })
}
