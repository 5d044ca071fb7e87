// WriteShareGroupState, API key 85 (KIP-932). Version 1 adds the count of deliveries that completed (KIP-1226).

import { api, array, bool, bytes, i8, i16, i32, i64, text, uuid } from '../schema.ts'

/** Ranges of offsets with the same delivery state. Also used by ReadShareGroupState and the share coordinator's
 *  records. */
export const stateBatches = array({
  firstOffset: i64,
  lastOffset: i64,
  deliveryState: i8,
  deliveryCount: i16,
  /** The records must not be delivered before this time. Only moldau has this field. */
  notBeforeMs: i64.tag(1000, 0),
  /** The worker has chosen `notBeforeMs`, so the group's backoff settings do not shorten it. */
  isOwnDelay: bool.tag(1001, 0)
})

/** moldau's additions to the state of a share partition. broker/features/shares/state/README.md describes them. */
export const stateExtensions = {
  pagesVersion: i64.tag(1000, 0),
  pagesBase: i64.tag(1001, 0),
  pages: array({ id: i64, content: bytes }).tag(1002, 0),
  /** At most one entry: the records that have failed without a dead letter, and the latest of them. */
  discards: array({ count: i64, offset: i64, timeMs: i64 }).tag(1003, 0)
}

/** Writes the durable state of share partitions. */
export const writeShareGroupState = api({
  key: 85,
  name: 'WriteShareGroupState',
  versions: [0, 1],
  flexibleFrom: 0,
  listeners: ['broker'],
  request: {
    groupId: text,
    topics: array({
      topicId: uuid,
      partitions: array({
        partition: i32,
        stateEpoch: i32,
        leaderEpoch: i32,
        startOffset: i64,
        deliveryCompleteCount: i32.since(1).default(-1),
        stateBatches,
        ...stateExtensions
      })
    })
  },
  response: {
    results: array({
      topicId: uuid,
      partitions: array({
        partition: i32,
        errorCode: i16,
        errorMessage: text.orNull().default(null),
        pagesVersion: stateExtensions.pagesVersion
      })
    })
  }
})
