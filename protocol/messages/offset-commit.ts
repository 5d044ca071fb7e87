// OffsetCommit, API key 8. Versions 2-4 carry a retention time, version 6 adds leader epochs (KIP-320), version 7
// static members (KIP-345), version 9 member epochs (KIP-848), version 10 topic ids. The field with tag 1000 is
// moldau's own. Kafka skips this field, and so do releases of moldau that do not know it.

import { api, array, bool, i16, i32, i64, text, uuid } from '../schema.ts'

/** Stores the positions of a group, or of a consumer without a group. */
export const offsetCommit = api({
  key: 8,
  name: 'OffsetCommit',
  versions: [2, 10],
  flexibleFrom: 8,
  listeners: ['broker'],
  request: {
    groupId: text,
    generationIdOrMemberEpoch: i32.default(-1),
    memberId: text,
    groupInstanceId: text.since(7).orNull().default(null),
    retentionTimeMs: i64.until(4).default(-1),
    topics: array({
      name: text.until(9),
      topicId: uuid.since(10),
      partitions: array({
        partitionIndex: i32,
        committedOffset: i64,
        committedLeaderEpoch: i32.since(6).default(-1),
        committedMetadata: text.orNull()
      })
    }),
    /** Allows a client that is not a member to set the offsets of a group that has members. In the same step the
     *  coordinator removes the members. The members then join again and continue from the new offsets. Without this
     *  field, the coordinator refuses the request. */
    removeMembers: bool.tag(1000, 8)
  },
  response: {
    throttleTimeMs: i32.since(3),
    topics: array({
      name: text.until(9),
      topicId: uuid.since(10),
      partitions: array({
        partitionIndex: i32,
        errorCode: i16
      })
    })
  }
})
