// StreamsGroupHeartbeat, API key 88 (KIP-1071). Version 1 asks for a description of the topology (KIP-1331).

import { api, array, bool, i8, i16, i32, i64, i64max, struct, text, u16 } from '../schema.ts'

const keyValue = {
  key: text,
  value: text
}

const topicInfo = {
  name: text,
  partitions: i32,
  replicationFactor: i16,
  topicConfigs: array(keyValue)
}

const taskIds = {
  subtopologyId: text,
  partitions: array(i32)
}

const endpoint = {
  host: text,
  port: u16
}

const taskOffset = {
  subtopologyId: text,
  partition: i32,
  /** Kafka Streams sends 2^63-1 for some tasks. That exceeds the safe integers of a plain i64, so the type is
   *  i64max. */
  offset: i64max
}

const status = {
  statusCode: i8,
  statusDetail: text
}

const topicPartition = {
  topic: text,
  partitions: array(i32)
}

/** A member of a streams group reports its topology and tasks, and receives its assignment. */
export const streamsGroupHeartbeat = api({
  key: 88,
  name: 'StreamsGroupHeartbeat',
  versions: [0, 1],
  flexibleFrom: 0,
  listeners: ['broker'],
  request: {
    groupId: text,
    memberId: text,
    memberEpoch: i32,
    endpointInformationEpoch: i32,
    instanceId: text.orNull().default(null),
    rackId: text.orNull().default(null),
    rebalanceTimeoutMs: i32.default(-1),
    topology: struct({
      epoch: i32,
      subtopologies: array({
        subtopologyId: text,
        sourceTopics: array(text),
        sourceTopicRegex: array(text),
        stateChangelogTopics: array(topicInfo),
        repartitionSinkTopics: array(text),
        repartitionSourceTopics: array(topicInfo),
        copartitionGroups: array({
          sourceTopics: array(i16),
          sourceTopicRegex: array(i16),
          repartitionSourceTopics: array(i16)
        })
      })
    })
      .orNull()
      .default(null),
    activeTasks: array(taskIds).orNull().default(null),
    standbyTasks: array(taskIds).orNull().default(null),
    warmupTasks: array(taskIds).orNull().default(null),
    processId: text.orNull().default(null),
    userEndpoint: struct(endpoint).orNull().default(null),
    clientTags: array(keyValue).orNull().default(null),
    taskOffsets: array(taskOffset).orNull().default(null),
    taskEndOffsets: array(taskOffset).orNull().default(null),
    shutdownApplication: bool
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    errorMessage: text.orNull().default(null),
    memberId: text,
    memberEpoch: i32,
    heartbeatIntervalMs: i32,
    acceptableRecoveryLagLegacy: i32.until(0),
    taskOffsetIntervalMs: i32,
    acceptableRecoveryLag: i64.since(1).default(-1),
    status: array(status).orNull(),
    activeTasks: array(taskIds).orNull().default(null),
    standbyTasks: array(taskIds).orNull().default(null),
    warmupTasks: array(taskIds).orNull().default(null),
    topologyDescriptionRequired: bool.since(1),
    endpointInformationEpoch: i32,
    partitionsByUserEndpoint: array({
      userEndpoint: struct(endpoint),
      activePartitions: array(topicPartition),
      standbyPartitions: array(topicPartition)
    })
      .orNull()
      .default(null)
  }
})
