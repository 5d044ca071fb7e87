// AlterShareGroupOffsets, API key 91 (KIP-932).

import { api, array, bool, i16, i32, i64, text, uuid } from '../schema.ts'

/** Sets the start offsets of a share group. */
export const alterShareGroupOffsets = api({
  key: 91,
  name: 'AlterShareGroupOffsets',
  versions: [0, 0],
  flexibleFrom: 0,
  listeners: ['broker'],
  request: {
    groupId: text,
    topics: array({
      topicName: text,
      partitions: array({
        partitionIndex: i32,
        startOffset: i64,
        /** moldau's own: later records that count as finished. `to` is exclusive. */
        finished: array({ from: i64, to: i64 }).tag(1010, 0),
        /** moldau's own: later records that wait for their next delivery. */
        delayed: array({ from: i64, to: i64, deliveryCount: i16, notBeforeMs: i64, isOwnDelay: bool }).tag(1011, 0)
      })
    }),
    /** moldau's own: the group may have members. In that case, topics that it already reads are left as they are. */
    isInitial: bool.tag(1000, 0),
    /** moldau's own: the records below the offsets keep their state. Requires `canRewind` of ListOffsets. */
    isRewind: bool.tag(1001, 0)
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    errorMessage: text.orNull().default(null),
    responses: array({
      topicName: text,
      topicId: uuid,
      partitions: array({
        partitionIndex: i32,
        errorCode: i16,
        errorMessage: text.orNull().default(null)
      })
    })
  }
})
