// The tests of kafkajs that fail through `moldau/kafkajs` on purpose, by a part of their names.
export const DIFFERENCES: readonly string[] = [
  // Snappy, lz4 and zstd work.
  'compression not configured throws an error',
  // These replace or count calls between private methods that look up brokers and metadata, which are mended.
  'Cluster > findBroker',
  'Cluster > findGroupCoordinator refresh the metadata and try again',
  'Cluster > addTargetTopic refresh metadata',
  'Cluster > addMultipleTargetTopics refresh metadata'
]
