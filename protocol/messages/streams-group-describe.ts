// StreamsGroupDescribe, API key 89 (KIP-1071). Version 1 adds the description of the topology (KIP-1331) and the
// assignor (KIP-1357).

import { api, array, bool, i8, i16, i32, i64max, struct, text, u16 } from '../schema.ts'
import { groupHistory } from './describe-groups.ts'
import { topologyDescription } from './streams-topology.ts'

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

const taskIds = {
  subtopologyId: text,
  partitions: array(i32)
}

const assignment = {
  activeTasks: array(taskIds),
  standbyTasks: array(taskIds),
  warmupTasks: array(taskIds)
}

/** Describes streams groups. */
export const streamsGroupDescribe = api({
  key: 89,
  name: 'StreamsGroupDescribe',
  versions: [0, 1],
  flexibleFrom: 0,
  listeners: ['broker'],
  request: {
    groupIds: array(text),
    includeAuthorizedOperations: bool,
    includeTopologyDescription: bool.since(1),
    includeHistory: bool.tag(1000, 0)
  },
  response: {
    throttleTimeMs: i32,
    groups: array({
      errorCode: i16,
      errorMessage: text.orNull().default(null),
      groupId: text,
      groupState: text,
      groupEpoch: i32,
      assignmentEpoch: i32,
      topology: struct({
        epoch: i32,
        subtopologies: array({
          subtopologyId: text,
          sourceTopics: array(text),
          repartitionSinkTopics: array(text),
          stateChangelogTopics: array(topicInfo),
          repartitionSourceTopics: array(topicInfo)
        })
          .orNull()
          .default(null)
      })
        .orNull()
        .default(null),
      members: array({
        memberId: text,
        memberEpoch: i32,
        instanceId: text.orNull().default(null),
        rackId: text.orNull().default(null),
        clientId: text,
        clientHost: text,
        topologyEpoch: i32,
        processId: text,
        userEndpoint: struct(endpoint).orNull().default(null),
        clientTags: array(keyValue),
        taskOffsets: array(taskOffset),
        taskEndOffsets: array(taskOffset),
        assignment: struct(assignment),
        targetAssignment: struct(assignment),
        isClassic: bool
      }),
      authorizedOperations: i32.default(-2147483648),
      topologyDescription: struct(topologyDescription).since(1).orNull().default(null),
      topologyDescriptionStatus: i8.since(1),
      assignorName: text.since(1).orNull().default(null),
      history: groupHistory.tag(1000, 0)
    })
  }
})
