// ListOffsets, API key 2. Version 4 adds leader epochs (KIP-320), version 7 the offset of the largest timestamp
// (KIP-734), version 8 the local log start (KIP-405), version 9 the last tiered offset (KIP-1005), version 10 a
// timeout for remote storage, version 11 the earliest offset not yet uploaded (KIP-1023). Fields with tag
// 1000 are moldau's own. Kafka skips them.

import { api, array, bool, bytes, i8, i16, i32, i64, text } from '../schema.ts'

/** The state of a share group in one partition, as held by the partition leader. */
const sharePartitions = array({
  /** If this is not 0, the other fields have no meaning. */
  errorCode: i16,
  /** The share group has finished all records before this offset. -1 if the group has not begun to read the
   *  partition. */
  startOffset: i64.default(-1),
  /** The leader has not examined the records from this offset on. They count as waiting. */
  endOffset: i64.default(-1),
  // The current number of offsets in each state.
  waiting: i64,
  delayed: i64,
  acquired: i64,
  archiving: i64,
  /** When the first delayed record is due, or -1. */
  nextDueMs: i64.default(-1),
  /** Why dead letters cannot be written. Empty if there is no problem. */
  deadLetterFault: text,
  /** The time since which the totals below have been counted. The leader keeps the totals only in memory. */
  countedSinceMs: i64,
  accepted: i64,
  released: i64,
  rejected: i64,
  /** The number of record locks that ended without an acknowledgement, because they timed out or their share session
   *  ended. */
  expired: i64,
  /** Records that have reached the limit of deliveries. */
  exhausted: i64,
  deadLettered: i64,
  /** The unfinished records below `endOffset`, in ascending order: the first 250 ranges of each state. */
  ranges: array({
    firstOffset: i64,
    lastOffset: i64,
    /** waiting, delayed, acquired, or archiving (waiting for the dead-letter topic). */
    state: text,
    deliveryCount: i16,
    // Only for acquired records.
    memberId: text,
    heldMs: i64,
    lockLeftMs: i64,
    /** Only for delayed records: when the first record of the range is due. */
    notBeforeMs: i64.default(-1),
    /** Why records are archiving ('rejected' or 'exhausted') or delayed ('header', 'backoff' or 'worker'). */
    cause: text
  }),
  /** The number of records that wait for an earlier record of their key. They do not count as waiting. */
  blocked: i64.tag(1000, 6),
  /** Up to 20 keys with such records: first those whose own first record is not with a worker, then by backlog. */
  blockedKeys: array({
    /** Null without Read on the topic. */
    key: bytes.orNull(),
    /** `key` is only the beginning of a long key. */
    isTruncated: bool,
    backlog: i64,
    // The record for which the others wait.
    offset: i64,
    state: text,
    deliveryCount: i16,
    notBeforeMs: i64.default(-1)
  }).tag(1001, 6),
  /** Why waiting records are not delivered: paused, locks, tracked-records, memory, unreadable, state, or empty. */
  stall: text.tag(1002, 6),
  stalledMs: i64.tag(1003, 6),
  /** The first record that contributes to the stall, or -1. */
  stallOffset: i64.tag(1004, 6).default(-1),
  /** The records that have ended without a dead letter since the last offset reset. Unlike the totals, this is stored. */
  discards: array({ count: i64, offset: i64, timeMs: i64 }).tag(1005, 6),
  /** What workers have last reported about up to 250 unfinished records. Empty without Read on the topic. */
  lastErrors: array({ offset: i64, error: text }).tag(1010, 6),
  /** All brokers know `isRewind` of AlterShareGroupOffsets. */
  canRewind: bool.tag(1020, 6)
})

/** What a reader of a time range needs to know about one partition. */
const timeRanges = array({
  /** False only if no record below the log start offset had a timestamp in the range. */
  mayBeDeleted: bool,
  /** Whether that rests on the timestamp of a deleted record, and not only on a lack of knowledge. */
  isDeletionKnown: bool,
  /** The search has run out of time, so another request may find more to skip. */
  isPartial: bool,
  /** Offsets that certainly have no data record in the range: ascending, disjoint, on batch boundaries and below the
   *  high watermark. `to` is exclusive. The list need not be complete. */
  skipped: array({ from: i64, to: i64 })
})

/** Asks for the offset at a timestamp, or at either end of a log. */
export const listOffsets = api({
  key: 2,
  name: 'ListOffsets',
  versions: [1, 11],
  flexibleFrom: 6,
  listeners: ['broker'],
  request: {
    replicaId: i32,
    isolationLevel: i8.since(2),
    topics: array({
      name: text,
      partitions: array({
        partitionIndex: i32,
        currentLeaderEpoch: i32.since(4).default(-1),
        timestamp: i64
      })
    }),
    timeoutMs: i32.since(10),
    /** Asks for the state of this share group in each partition. */
    shareGroupId: text.tag(1000, 6),
    /** At most one entry. Asks where each partition can have records with `since <= timestamp < before`. */
    timeRange: array({ since: i64, before: i64 }).tag(1001, 6),
    /** Asks for the `lastErrors` of the share group. */
    includeLastErrors: bool.tag(1010, 6)
  },
  response: {
    throttleTimeMs: i32.since(2),
    topics: array({
      name: text,
      partitions: array({
        partitionIndex: i32,
        errorCode: i16,
        timestamp: i64.default(-1),
        offset: i64.default(-1),
        leaderEpoch: i32.since(4).default(-1),
        /** One entry if the request has a `shareGroupId` and the partition has no error. */
        sharePartitions: sharePartitions.tag(1000, 6),
        /** One entry if the request has a `timeRange` and the partition has no error. */
        timeRanges: timeRanges.tag(1001, 6)
      })
    })
  }
})
