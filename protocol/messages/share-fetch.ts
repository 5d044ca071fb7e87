// ShareFetch, API key 78 (KIP-932). Version 2 adds lock renewal (KIP-1222) and the acquire mode (KIP-1206).

import { api, array, bool, i8, i16, i32, i64, records, struct, text, uuid } from '../schema.ts'
import { acknowledgementBatches } from './share-acknowledge.ts'

/** The highest value of `withdrawnFetches`. */
export const WITHDRAWN_FETCHES_MAX = 2

/** A member of a share group acquires records and acknowledges records that it acquired earlier. */
export const shareFetch = api({
  key: 78,
  name: 'ShareFetch',
  versions: [1, 2],
  flexibleFrom: 0,
  listeners: ['broker'],
  request: {
    groupId: text.orNull().default(null),
    memberId: text.orNull(),
    shareSessionEpoch: i32,
    maxWaitMs: i32,
    minBytes: i32,
    maxBytes: i32.default(2147483647),
    maxRecords: i32,
    batchSize: i32,
    shareAcquireMode: i8.since(2),
    isRenewAck: bool.since(2),
    topics: array({
      topicId: uuid,
      partitions: array({
        partitionIndex: i32,
        acknowledgementBatches
      })
    }),
    forgottenTopicsData: array({
      topicId: uuid,
      partitions: array(i32)
    }),
    /** moldau's own: asks for `groupRules`, `isIsolated` and `deletedRecords`. */
    wantsRules: bool.tag(1000, 1),
    /** moldau's own: the member wants no records unless the leader orders them by key. */
    requiresOrder: bool.tag(1001, 1),
    /** moldau's own: the response does not wait until the acknowledgements are stored, and the next request ends the
     *  wait for records. With MaxRecords 0, the request waits until `hasBacklog` becomes true. */
    isPipelined: bool.tag(1002, 1),
    /** With `isPipelined`: the wait also ends when there are `results`. */
    awaitsResults: bool.tag(1003, 1),
    /** With `isPipelined`: the member ignores the records in the responses to this many preceding fetches. The leader
     *  undoes these deliveries. */
    withdrawnFetches: i8.tag(1004, 1)
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    errorMessage: text.orNull().default(null),
    acquisitionLockTimeoutMs: i32,
    responses: array({
      topicId: uuid,
      partitions: array({
        partitionIndex: i32,
        errorCode: i16,
        errorMessage: text.orNull().default(null),
        acknowledgeErrorCode: i16,
        acknowledgeErrorMessage: text.orNull().default(null),
        currentLeader: struct({
          leaderId: i32,
          leaderEpoch: i32
        }),
        records: records,
        acquiredRecords: array({
          firstOffset: i64,
          lastOffset: i64,
          deliveryCount: i16
        }),
        /** These records are delivered on their own, because they may have crashed earlier members. */
        isIsolated: bool.tag(1000, 1),
        /** The number of unfinished records that were deleted from the log. One member is told of them. */
        deletedRecords: i64.tag(1001, 1)
      })
    }),
    nodeEndpoints: array({
      nodeId: i32,
      host: text,
      port: i32,
      rack: text.orNull().default(null)
    }),
    /** One entry. A leader that sends it also applies the delays in ShareAcknowledge. */
    groupRules: array({
      deliveryLimit: i16,
      hasDeadLetters: bool,
      obeysNotBefore: bool,
      isOrdered: bool,
      /** The leader obeys `keepsAttempt` in ShareAcknowledge. */
      keepsAttempts: bool.tag(1010, 1),
      /** The leader obeys `isPipelined`. */
      pipelines: bool.tag(1011, 1)
    }).tag(1000, 1),
    /** With `isPipelined`, in place of AcknowledgeErrorCode: the acknowledgements that were stored or refused since the
     *  previous response, by the epoch of their request. */
    results: array({
      shareSessionEpoch: i32,
      topicId: uuid,
      partitionIndex: i32,
      errorCode: i16,
      errorMessage: text.orNull().default(null)
    }).tag(1001, 1),
    /** With `isPipelined`: further records are probably available. */
    hasBacklog: bool.tag(1002, 1)
  }
})
