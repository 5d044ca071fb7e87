// DescribeGroups, API key 15. Version 3 adds authorised operations (KIP-430), version 4 static members (KIP-345),
// version 6 GROUP_ID_NOT_FOUND with a message (KIP-1043). Fields from tag 1000 are moldau's own. Kafka skips them.

import { api, array, bool, bytes, i16, i32, i64, text } from '../schema.ts'

/** The recent state transitions of a group, oldest first. Only moldau has this field. The coordinator keeps the
 *  transitions in memory, so the list begins when this broker became the coordinator. */
export const groupHistory = array({
  atMs: i64,
  generationId: i32,
  state: text,
  reason: text
})

/** One entry if it was asked for, also for a group of another type (broker/groups/troubles/facts.ts). */
const verdict = array({
  troubles: array({
    kind: text,
    partitions: array({ topic: text, partition: i32, offset: i64, records: i64, skipped: i64 }),
    clients: array({ name: text, topics: array(text) }),
    times: i32,
    forMs: i64,
    limitMs: i64,
    isReported: bool.tag(0, 5),
    error: text.tag(1, 5)
  }),
  uncommitted: array({ topic: text, partition: i32, offset: i64, records: i64 }),
  isExcused: bool.tag(0, 5),
  ignoredTopics: array(text).tag(1, 5)
})

/** Describes classic groups and their members. */
export const describeGroups = api({
  key: 15,
  name: 'DescribeGroups',
  versions: [0, 6],
  flexibleFrom: 5,
  listeners: ['broker'],
  request: {
    groups: array(text),
    includeAuthorizedOperations: bool.since(3),
    /** Asks for the recent state transitions of each group, with their causes. */
    includeHistory: bool.tag(1000, 5),
    /** Asks whether each group is stuck, and why. */
    includeVerdict: bool.tag(1001, 5)
  },
  response: {
    throttleTimeMs: i32.since(1),
    groups: array({
      errorCode: i16,
      errorMessage: text.since(6).orNull().default(null),
      groupId: text,
      groupState: text,
      protocolType: text,
      protocolData: text,
      members: array({
        memberId: text,
        groupInstanceId: text.since(4).orNull().default(null),
        clientId: text,
        clientHost: text,
        memberMetadata: bytes,
        memberAssignment: bytes
      }),
      authorizedOperations: i32.since(3).default(-2147483648),
      history: groupHistory.tag(1000, 5),
      verdict: verdict.tag(1001, 5)
    })
  }
})
