// The tests of kafkajs that fail through `moldau/kafkajs` on purpose or by chance, by a part of their names.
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
  // These replace or count calls between private methods that look up brokers and metadata, which are mended.
  'Cluster > findBroker',
  'Cluster > findGroupCoordinator refresh the metadata and try again',
  'Cluster > addTargetTopic refresh metadata',
  'Cluster > addMultipleTargetTopics refresh metadata'
]
