// Where the tests of kafkajs do not apply to `moldau/kafkajs` as they are.

/** The tests that fail on purpose or by chance, by a part of their names. */
export const DIFFERENCES: readonly string[] = [
  // Snappy, lz4 and zstd work.
  'compression not configured throws an error',
  // It expects no heartbeat while a handler awaits.
  'heartbeats are exposed in the eachMessage handler',
  // Its two sends share a request, so none is queued.
  'Producer emits the request queue size event',
  // These pass only if a response takes longer than 1 ms. test/clients/kafkajs/timeout-events.test.ts covers the event.
  'emits request timeout events',
  'emits the request timeout event',
  // These need an admin that creates the topics that it looks up, which `kafka.admin()` never returns.
  'fetchTopicMetadata creates a new topic',
  'remove deleted topics from the cluster target group',
  // Only a timeout that the application has set is final. test/clients/kafkajs/admin/admin.test.ts covers both cases.
  'deleteTopics interrupts on REQUEST_TIMED_OUT',
  // These replace or count calls between private methods that look up brokers and metadata, which are mended.
  'Cluster > findBroker',
  'Cluster > addTargetTopic refresh metadata',
  'Cluster > addMultipleTargetTopics refresh metadata'
]

/** An assigner's cluster passes these methods to a stock cluster, whose private fields the tests replace. */
export const ON_STOCK_CLUSTER = /find(ControllerBroker|GroupCoordinator)\.spec/

/** Assertions about private details, in tests that otherwise apply. */
export const RELAXED: readonly { file: RegExp; text: RegExp; replacement: string }[] = [
  // The mocks return values and errors that no response can contain.
  {
    file: /(alter|describe)Configs/,
    text: /toEqual\(brokerResponse\)/,
    replacement: "toHaveProperty('resources.length', 1)"
  },
  {
    file: /deleteTopicRecords/,
    text: /new KafkaJS\w+\('(non)?retriable'\),$/gm,
    replacement: "expect.objectContaining({ retriable: '$1' === '' }),"
  },
  // A spy on kafkajs's transaction manager. The test goes on to check the committed offsets.
  { file: /producer.index/, text: /expect\(sendOffsetsSpy\)[^)]*\)/, replacement: '' },
  // Only a leader with the assigner of stock kafkajs gives a member topics to which it does not subscribe.
  {
    file: /consumer.*instrumentationEvents/,
    text: /subscribes to topicNames\s+consumer = createTestConsumer\(\{/,
    replacement: "$& partitionAssigners: [context => require('../assigners').roundRobin(context)],"
  },
  // The wording of a warning.
  { file: /deleteTopicRecords/, text: /'The requested offset .*'/, replacement: 'expect.any(String)' },
  // No cached metadata has to be refreshed after a deletion.
  { file: /deleteTopics/, text: /CalledTimes\(3\)/, replacement: 'CalledTimes(2)' }
]
