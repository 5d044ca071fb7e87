// Fetch, API key 1. Version 7 adds incremental sessions (KIP-227), version 11 the rack of the reader (KIP-392), version
// 12 the epoch at which the logs of leader and follower diverge (KIP-595), version 13 topic ids (KIP-516), version 15
// the follower's state (KIP-903), version 16 node endpoints (KIP-951), version 17 directory ids (KIP-853), version 18
// the follower's high watermark (KIP-1166).

import { committedMetadata } from '../committed-metadata.ts'
import { api, array, bool, INT64_MAX, i8, i16, i32, i64, i64max, records, struct, text, uuid } from '../schema.ts'

/** A consumer or a follower reads record batches. */
export const fetch = api({
  key: 1,
  name: 'Fetch',
  versions: [4, 18],
  flexibleFrom: 12,
  listeners: ['broker', 'controller'],
  request: {
    clusterId: text.orNull().tag(0, 12).default(null),
    replicaId: i32.until(14).default(-1),
    replicaState: struct({
      replicaId: i32.default(-1),
      replicaEpoch: i64.default(-1)
    }).tag(1, 15),
    /** moldau's own: any controller answers with the metadata that it knows to be committed
     *  (broker/quorum/read-ahead.ts). */
    readsCommittedMetadata: bool.tag(1000, 18),
    /** moldau's own: a follower asks for a continued session, or fetches in one (broker/fetch/README.md). */
    isContinued: bool.tag(1001, 18),
    committedMetadata: committedMetadata.tag(1002, 18),
    maxWaitMs: i32,
    minBytes: i32,
    maxBytes: i32.default(2147483647),
    isolationLevel: i8,
    sessionId: i32.since(7),
    sessionEpoch: i32.since(7).default(-1),
    topics: array({
      topic: text.until(12),
      topicId: uuid.since(13),
      partitions: array({
        partition: i32,
        currentLeaderEpoch: i32.since(9).default(-1),
        fetchOffset: i64,
        lastFetchedEpoch: i32.since(12).default(-1),
        logStartOffset: i64.since(5).default(-1),
        partitionMaxBytes: i32,
        replicaDirectoryId: uuid.tag(0, 17),
        highWatermark: i64max.tag(1, 18).default(INT64_MAX),
        /** moldau's own. In a continued session: the leader stops sending when this much is not reported as synced. */
        windowBytes: i32.tag(1000, 18)
      })
    }),
    forgottenTopicsData: array({
      topic: text.until(12),
      topicId: uuid.since(13),
      partitions: array(i32)
    }).since(7),
    rackId: text.since(11)
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16.since(7),
    sessionId: i32.since(7),
    responses: array({
      topic: text.until(12),
      topicId: uuid.since(13),
      partitions: array({
        partitionIndex: i32,
        errorCode: i16,
        highWatermark: i64,
        lastStableOffset: i64.default(-1),
        logStartOffset: i64.since(5).default(-1),
        divergingEpoch: struct({
          epoch: i32.default(-1),
          endOffset: i64.default(-1)
        }).tag(0, 12),
        currentLeader: struct({
          leaderId: i32.default(-1),
          leaderEpoch: i32.default(-1)
        }).tag(1, 12),
        snapshotId: struct({
          endOffset: i64.default(-1),
          epoch: i32.default(-1)
        }).tag(2, 12),
        abortedTransactions: array({
          producerId: i64,
          firstOffset: i64
        }).orNull(),
        preferredReadReplica: i32.since(11).default(-1),
        records: records,
        /** moldau's own. With KAFKA_STORAGE_ERROR: the records from the first offset to before the second are damaged. */
        damageStartOffset: i64.tag(1000, 12).default(-1),
        damageEndOffset: i64.tag(1001, 12).default(-1),
        /** moldau's own. With records in a continued session: the offset at which the next response will go on. */
        nextOffset: i64.tag(1002, 18).default(-1),
        /** moldau's own. With records for a follower: the version of the log that they are from (replication/gap-rule.ts). */
        logVersion: struct({
          removalEndOffset: i64.default(-1),
          firstLedEpoch: i32.default(-1),
          removalCount: i64.default(-1)
        }).tag(1007, 18),
        /** moldau's own. With OFFSET_OUT_OF_RANGE for a follower: how new the leader's deleted records were. */
        deletedTime: struct({
          endOffset: i64.default(-1),
          maxTimestamp: i64.default(-1)
        }).tag(1008, 18)
      })
    }),
    nodeEndpoints: array({
      nodeId: i32,
      host: text,
      port: i32,
      rack: text.orNull().default(null)
    }).tag(0, 16),
    /** moldau's own: the session is a continued one. */
    isContinued: bool.tag(1000, 18)
  }
})
